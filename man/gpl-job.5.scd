gpl-job(5)

# NAME

gpl-job - a job as a file

# SYNOPSIS

*gpl run* [_OPTIONS_] _JOB.toml_++
*gpl submit* [_OPTIONS_] _JOB.toml_

# DESCRIPTION

A file in TOML 1.0 whose name ends in _.toml_. Its keys are the long options of *gpl-run*(1), with *\_* for
*-*, and *command*. An unknown key is an error that names the line and the nearest known key; so is a value of
the wrong type. A file larger than 1 MiB is refused.

Paths and patterns are relative to the folder that *gpl run* is started in, not to the file.

# KEYS

*command* = [_WORD_, ...]
	The command and its arguments. Required. For a shell: ["sh", "-c", "..."].

*name* = _STRING_
	As *--name*.

*env* = { _K_ = "_V_", ... }, or *env* = ["_K_=_V_", "_K_", ...]
	As *--env*. In the list form a name without a value takes the caller's.

*stdin* = true|false
	As *--stdin*.

*tty* = true|false
	As *--tty*.

*time_limit* = "_DUR_"
	As *--time-limit*.

*out* = [_PATTERN_, ...]
	As *--out*.

*stage* = [_PATH_, ...]
	As *--stage*.

*checkpoint* = "_DIR_"
	As *--checkpoint*.

*checkpoint_every* = "_DUR_"
	As *--checkpoint-every*.

*no_git* = true|false
	As *--no-git*.

*no_stage* = true|false
	As *--no-stage*.

*gpus* = _N_
	As *--gpus*.

*gpu* = "_KIND_"
	As *--gpu*.

*gpu_memory* = "_SIZE_"
	As *--gpu-memory*.

*gpu_share* = true|false
	As *--gpu-share*.

*gpu_model* = "_GLOB_"
	As *--gpu-model*.

*compute_capability* = "_V_"
	As *--compute-capability*.

*cpus* = _N_
	As *--cpus*.

*memory* = "_SIZE_"
	As *--memory*.

*framework* = ["_SPEC_", ...]
	As *--framework*.

*integration* = ["_NAME_", ...]
	As *--integration*.

*environment* = "_NAME_"
	As *--environment*.

*on* = "_PEER_"
	As *--on*.

*label* = ["_K=V_", ...]
	As *--label*.

*retries* = _N_
	As *--retries*.

*retry_on* = "_CODES_"
	As *--retry-on*.

*on_loss* = "wait"|"retry"|"fail"
	As *--on-loss*.

*priority* = _N_
	As *--priority*.

*after* = ["_JOB_[:ok|any|fail]", ...]
	As *--after*.

*secret* = ["_K_", ...]
	As *--secret*: names only, the values are the caller's.

*data* = ["_PATH_[=_NAME_]", "_JOB_:_PATH_[=_NAME_]", ...]
	As *--data*.

*array* = "_TASKS_[%_N_]"
	As *--array*.

*each_line* = "_FILE_"
	As *--each-line*.

*nodes* = _N_ | "_N_-_M_"
	As *--nodes*.

*ranks_per_node* = _N_
	As *--ranks-per-node*.

*launcher* = "_NAME_"
	As *--launcher*.

*start_timeout* = "_DUR_"
	As *--start-timeout*.

*max_failures* = _N_
	As *--max-failures*.

*output_dir* = "_DIR_"
	As *--output-dir*.

*allow_pending* = true|false
	As *--allow-pending*.

Options on the command line come on top: *--env*, *--out*, *--stage*, *--framework*, *--label*, *--after*,
*--secret* and *--data* are added, the others replace.

# EXAMPLE

```
name = "render"
command = ["bash", "render.sh"]
env = { SIZE = "64x48" }
out = ["frames/*.png"]
time_limit = "30m"
```

# SEE ALSO

*gpl-run*(1)
