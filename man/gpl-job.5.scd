gpl-job(5)

# NAME

gpl-job - job file format of gpl

# SYNOPSIS

*gpl run* [_OPTIONS_] _JOB.toml_ [*--* _ARG_...]++
*gpl submit* [_OPTIONS_] _JOB.toml_ [*--* _ARG_...]++
*gpl serve* [_OPTIONS_] _JOB.toml_ [*--* _ARG_...]

# DESCRIPTION

A job file holds a command and its options. It uses TOML 1.0, and its name must end in
_.toml_. The keys are *command* and the long options of *gpl-run*(1), with underscores for
dashes. The options under General in that page have no keys.

An unknown key or a value of the wrong type is an error, with exit code 2. The message
gives the line and the closest known key. A file that cannot be read gives exit code 125.
For the size limit, see LIMITS in *gpl*(1).

Paths and patterns are relative to the current directory, not to the job file. A leading
~/ stands for your home directory in the program of *command*, and in *data*, *stage*,
*each_line*, *each_file*, *grid_file*, *env_file*, *output_dir* and *launcher*. It is not expanded in the command's
arguments.

Repeatable options, whose keys take a list, are added to those in the file.
Other options override the file, and so do the
variables of *--env* and *--env-file*.

# KEYS

*command* = [_ARG_, ...]
	The command and its arguments. Arguments after *--* are appended to it. Without this
	key, they are the command. For a shell, use ["sh", "-c", "..."].

*env* = { _K_ = "_V_", ... }, or *env* = ["_K_=_V_", "_K_", ...]
	Same as *--env*. In the list form a name without a value copies the variable from
	your environment.

*on_loss* = "wait"|"restart"|"retry"|"fail"
	Same as *--on-loss*.

*gpu_idle_limit* = "_DUR_"
	Same as *--gpu-idle-limit*. A service cannot have it.

*stall_limit* = "_DUR_"
	Same as *--stall-limit*. A service cannot have it.

*preemptible* = true|false
	Same as *--preemptible*. A service cannot have it.

*after* = ["_JOB_[:ok|any|fail|each]", ...]
	Same as *--after*.

*secret* = ["_K_", ...]
	Same as *--secret*. List only names; the values are read from your environment.

*data* = ["_PATH_[=_NAME_]", "_JOB_:_PATH_[=_NAME_]", ...]
	Same as *--data*.

*array* = "_RANGE_[%_N_]"
	Same as *--array*.

*grid* = ["_NAME_=_VALUES_", ...]
	Same as *--grid*. It may also be a table of strings: *{ lr = "0.1,0.01" }*. A flag
	replaces the job file's parameter of the same name.

*nodes* = _N_ | "_N_-_M_"
	Same as *--nodes*.

*forward* = _PORT_ | "[_ADDR_:]_PORT_"
	Same as *--forward*. *gpl submit* gives the job its port, but forwards nothing.

; @options keys run@

# SERVICES

A file for *gpl serve* has *command* and the options of *gpl-serve*(1) as its keys, except
those under General. This adds the numbers *replicas* and *port*, and the strings *ready*,
*idle*, *min_ready* and *update_timeout*.

# PROJECT DEFAULTS

A project file is a _.gpl.toml_, or else a _pyproject.toml_ with a table [tool.gpl]. gpl
uses the nearest one, from the current directory up to the top of the git work tree or
your home directory. It ignores another user's file in a directory such as _/tmp_, and a
_pyproject.toml_ that is unreadable or larger than 1 MiB. Commands inside a job use no
project file, and *gpl rerun* keeps the job's options.

The keys are those above, without *command*, and *peers* = ["_ADDRESS_", ...]. That key
applies to every command that connects to a cluster, unless *--peers* or *GPL_PEERS* is
set. A Python program reads it, and copies its own variables, at its first call.

Local paths start at the directory of the project file. *out*, *checkpoint* and the values
of variables refer to the job's directory, which is a copy of the current one.

Flags, a job file and #SBATCH lines override the project. Repeatable options add up, but a
variable, label, framework or data set replaces the default of the same name. A flag that
is false in a job file or in Python turns its default off. These defaults are skipped too:

- Those for which the command has no option, and those named by *--no-default*.
- All GPU options, with *--gpus 0* or *--no-default gpus*.
- Those that a given option rules out, such as *environment* with *--image*, *label* with
  *--on*, *on* with *--local*, and *nodes* or *array* with *--tty*.
- Those that need a missing option, such as *retry_on* without *retries*.
- *stage* paths in another part of the project that do not exist.
- For a batch script, *cpus*, *array*, *each_line*, *each_file*, *grid*, *grid_file*,
  *nodes*, *no_stage* and *tty*.
- For a call from Python, *no_stage*. For an actor, also *retries*.
- For all calls and actors, *image*, *checkpoint* and *checkpoint_every*.

*--dry-run* of *gpl run*, *gpl call*, *gpl map* and *gpl dev* lists the skipped defaults.

## Permissions

A job is refused with exit code 2 if it would use one of these defaults before you have run
*gpl run --trust-project*:

- *peers*, *on*, *exclude*, *secret*, *notify* and *forward*.
- A name without a value in *env*, or in a file of *env_file*.
- _JOB_:_PATH_ in *data*.
- A local path that leads out of the project, also in PYTHONPATH. For *data* and
  *output_dir*, this includes the symbolic links below the path, and one permission covers all of them.

An upload from outside the project also needs permission if a link, a Python environment or
a pixi manifest leads there that is part of the repository or that a job returned. Its key is *upload*.
*gpl* resolves links before every upload, including those of *gpl rerun* and *gpl dev --sync*. A path
that you type needs no permission, and neither does your own untracked environment or link. git
determines what is part of the repository, so a _.venv_ from an archive counts as your own. Delete it
first.

A job file needs no permission. *gpl* prints once which outside paths, secrets and variables
it takes, and once that a default of *label* chooses machines.

Each permission is a line in _~/.config/gpl/trusted-projects_, with the project's directory,
the key and the value, separated by tabs. The file may have up to 16 MiB. A changed value needs a new
permission. To withdraw one, delete its line.

# EXAMPLE

```
name = "render"
command = ["bash", "render.sh"]
env = { SIZE = "64x48" }
out = ["frames/*.png"]
time_limit = "30m"
```

# SEE ALSO

*gpl-run*(1), *gpl-serve*(1)
