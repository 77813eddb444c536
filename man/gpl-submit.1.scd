gpl-submit(1)

# NAME

gpl-submit - queue a job and print its number

# SYNOPSIS

*gpl submit* [_OPTIONS_] *--* _COMMAND_ [_ARG_...]++
*gpl submit* [_OPTIONS_] _FILE.toml_++
*gpl submit* [_OPTIONS_] _SCRIPT_ [_ARG_...]

# DESCRIPTION

*gpl submit* queues the same kind of job as *gpl-run*(1), but does not wait for it. It
needs a cluster; see *gpl-worker*(1).

The job number is printed once the peer has stored the job and its files durably. From
then on the job survives a crash, a power loss and the closing of your terminal. *gpl submit*
does not wait for the jobs that *--after* or *--data* name, so you can queue a whole
pipeline and disconnect.

The job gets the files as they were at submission. Its output is kept for *gpl logs*, and
its output files are kept for *gpl get* for at least a week.

People take turns by fair share; see *gpl-usage*(1). One person's jobs start by
priority, then in submission order. A smaller job may start earlier if that
delays no job ahead of it. A job that no known machine could run even when idle is
rejected, with the reasons, unless *--allow-pending* is given.

_SCRIPT_ is a Slurm batch script with #SBATCH lines; see *gpl-sbatch*(7).

# OPTIONS

*gpl-run*(1) describes each option in full. There is no *--forward*; use *gpl-forward*(1).

## Job

*--name* _NAME_
	Name the job.

*--env* _K_[=_V_]
	Set an environment variable.

*--env-file* _FILE_
	Set the environment variables in _FILE_.

*--secret* _K_
	Copy an environment variable to the job as a secret.

*--time-limit* _DUR_
	Terminate the job after it has run for _DUR_.

*--grace* _DUR_
	Allow _DUR_ between SIGTERM and SIGKILL.

*--signal* _SIG_[@_DUR_]
	Send _SIG_ this long before SIGTERM.

*--retries* _N_
	Restart a failed job up to _N_ times.

*--retry-on* _CODES_
	Retry only after these exit codes.

*--on-loss* _POLICY_
	*wait*, *restart*, *retry* or *fail* if the job's machine becomes unreachable.

*--priority* _N_
	Set the queue priority. Higher priorities start first.

*--gpu-idle-limit* _DUR_
	Stop the job if its GPUs are idle for this long and another job waits for them.

*--preemptible*
	Run on idle capacity, and yield it to regular jobs.

*--assign-ahead*
	Let a short job wait on a worker behind similar ones.

*--after* _JOB_[:_COND_]
	Start only after _JOB_ has ended.

*--allow-pending*
	Queue the job even if no current machine can run it.

*--service* _NAME_
	Start once this service is ready, and give the job a local address for it.

## Arrays

*--array* _RANGE_[%_N_]
	Run one task for each number in _RANGE_, at most _N_ at a time.

*--grid* _NAME_=_VALUES_
	Run one task for each combination of values. See GRIDS in *gpl-run*(1).

*--grid-file* _FILE_
	Run one task for each row of a CSV or JSON Lines file.

*--each-line* _FILE_
	Run one task for each line of _FILE_.

*--max-failures* _N_
	Cancel the remaining tasks once _N_ have failed.

## Multi-node jobs

*--nodes* _N_[-_M_]
	Run on _N_ machines at once, or on up to _M_ if they are free.

*--ranks-per-node* _N_
	Start _N_ processes on each machine.

*--launcher* _NAME_
	Name the launcher that the command calls. See *gpl-launcher*(5).

*--start-timeout* _DUR_
	Fail if the assigned machines are not all ready within _DUR_.

## Files

*--out* _PATTERN_
	Select the output files that *gpl attach* downloads.

*--stage* _PATH_
	Stage _PATH_ regardless of ignore rules.

*--data* _PATH_[=_NAME_]
	Copy a file or directory, or another job's output, into the job's directory.

*--checkpoint* _DIR_
	Preserve _DIR_ across attempts and machines.

*--checkpoint-every* _DUR_
	Save the checkpoint at this interval.

*--no-git*
	Do not give the job any git metadata.

*--worker-data* _PATH_[=_NAME_]
	Run on a machine that already has _PATH_.

*--no-stage*
	Run in the current directory instead of a copy.

## Resources

*--gpus* _N_
	Reserve _N_ whole GPUs of one kind.

*--gpu* _KIND_
	Require this kind of GPU.

*--gpu-memory* _SIZE_
	Require this much memory on each GPU.

*--gpu-share*
	Reserve only the *--gpu-memory* amount of a GPU.

*--gpu-model* _GLOB_
	Require a GPU whose name matches.

*--compute-capability* _V_
	Require at least this NVIDIA compute capability.

*--no-build-check*
	Allow GPUs that the job's framework build does not support.

*--cpus* _N_
	Reserve _N_ CPUs. Default: 1.

*--memory* _SIZE_
	Reserve this much main memory.

*--framework* _SPEC_
	Require a Python framework.

*--integration* _NAME_
	Require a build of this framework that supports the job's GPU.

*--environment* _NAME_
	Use this Python environment instead of the active one.

*--on* _PEER_
	Run on this machine.

*--image* _IMAGE_
	Run the command in a container.

*--platform* _OS_/_ARCH_
	Require an operating system, an architecture or both.

*--exclude* _PEER_
	Do not run on this machine.

*--label* _K=V_
	Require a machine with this label.

## General

*--peers* _HOST_[:_PORT_],...
	Connect through these peers. See *--peers* in *gpl-run*(1).

*--json*
	Print the job number as {"schema": 1, "job": 12}.

*--no-default* _KEY_[,...]
	Ignore these defaults of the project, or *all* of them. May be repeated. See PROJECT
	DEFAULTS in *gpl-job*(5).

*--quiet*
	Suppress gpl's own messages, except errors.

*-h*, *--help*
	Print the common options on one screen (*-h*), or all options (*--help*).

# EXIT STATUS

*0*
	The job is queued.

*2*
	Usage error.

*125*
	The job was rejected, the job file is unreadable, or no peer is reachable.

# EXAMPLES

```
gpl submit --gpus 1 -- python train.py
gpl submit --after 12 --retries 2 -- ./evaluate.sh
job=$(gpl submit -- make) && gpl wait "$job"
```

# SEE ALSO

*gpl-run*(1), *gpl-status*(1), *gpl-explain*(1), *gpl-logs*(1), *gpl-wait*(1),
*gpl-attach*(1), *gpl-get*(1), *gpl-cancel*(1), *gpl-job*(5), *gpl-sbatch*(7)
