gpl-sbatch(7)

# NAME

gpl-sbatch - run Slurm batch scripts with gpl

# SYNOPSIS

*gpl submit* [_OPTIONS_] _SCRIPT_ [_ARG_...]++
*gpl run* [_OPTIONS_] _SCRIPT_ [_ARG_...]

# DESCRIPTION

This page describes scripts under *gpl run* and *gpl submit*. The later sections also apply to
the *sbatch* of *gpl-slurm*(1), which runs a script in place, and name the differences.

_SCRIPT_ is a file that has #SBATCH lines, or whose name ends in _.sbatch_ or _.slurm_. It
is read at submission, may be outside the current directory, and need not be executable.
It runs with the interpreter on its #! line, or with bash if it has none. _OPTIONS_ are
those of *gpl-run*(1), and override the #SBATCH lines.

Arguments after _SCRIPT_ go to the script, unless the first is a long option of *gpl*. To
pass such an option to the script, put *--* in front of it.

Like any job, the script runs in a private copy of the project. All its output
files are selected, as with *--out .*, unless you pass your own *--out*. *gpl run*
downloads them. After *gpl submit*, use *gpl get* or *gpl attach*. A job does not see the
files of the jobs that it depends on, unless you pass *--data* _JOB_:_PATH_. On a shared
file system, *--no-stage* runs the script in place, as Slurm does.

After *--*, as in *gpl run -- bash job.sbatch*, a script is an ordinary command. Its
directives are then comments, and it lacks most Slurm variables.

# DIRECTIVES

As in Slurm, an #SBATCH line counts only if it is not indented and precedes the first
command. *gpl* reports other #SBATCH lines. Short options and abbreviations are accepted.

*--job-name*, *--array*
	Same as *--name* and *--array*.

*--time*
	The time limit, in Slurm's formats, rounded up to whole minutes. 0 means no limit.

*--ntasks*, *--ntasks-per-node*, *--cpus-per-task*, *--cpus-per-gpu*
	The number of tasks that *srun* starts, and the CPUs to reserve for them.

	Without *--nodes*, the job uses one machine if any is large enough, even a busy one.
	Otherwise it uses the fewest machines that fit equal shares of the tasks. The number is
	chosen at submission. Arrays and jobs with *--allow-pending* or *--cpus* are not spread.

*--overcommit*
	Reserves the CPUs of one task on each node. All tasks and steps share them.

*--ntasks-per-gpu*
	The number of tasks that share a GPU. It determines the tasks from the GPUs, or the
	GPUs from *--ntasks*.

*--nodes*
	The number of machines. For a range, the minimum is used. The script runs on the first
	machine. Unless the job runs in place, each machine has its own copy of the directory,
	so the others do not see files that the script writes. In an array, each task gets that many nodes.

*--mem*, *--mem-per-cpu*, *--mem-per-gpu*
	The memory to reserve. Units are powers of 1024, and the default unit is MiB. 0
	reserves nothing, unless *gpl-quota*(1) sets a default memory.

*--gres*=gpu[:_MODEL_][:_N_], *--gpus*, *--gpus-per-node*, *--gpus-per-task*
	The GPUs to reserve. _MODEL_ must occur in the GPU's name; *--gpu-model* overrides it.
	A count for each node takes precedence, with a warning if another option needs more.

*--dependency*
	*afterok*, *afterany*, *afternotok*, *aftercorr* and *after* are the conditions *ok*,
	*any*, *fail*, *each* and *start* of *--after*. *singleton* waits for your earlier jobs
	with the same name, at most 1,024. Other types, delays with +, alternatives with ? and
	single array tasks are refused.

*--begin*
	The earliest start, within 100 years: *now+*_N_ with an optional unit from *seconds* to
	*weeks*, or a date, a time of day or both. Dates are _YYYY-MM-DD_, _MM/DD_[/_YY_],
	_MMDD_[_YY_], *today* and *tomorrow*. Times are _HH:MM_[:_SS_] [*AM*|*PM*], *midnight*,
	*elevenses*, *noon*, *fika* and *teatime*, in your time zone. The leader's clock decides
	when the time has come. *gpl rerun* keeps the original time.

*--exclusive*
	Each node or array task waits for an empty machine and gets all CPUs that it offers.
	Memory must still be requested. The values *user* and *mcs* mean the same.
	A CPU quota must cover the job's largest machine times the number of nodes. A run
	without a worker reserves nothing.

	Without a GPU option, each node gets as many GPUs as every suitable machine has
	available at submission. *--gres=gpu:0* requests none.

*--exclude*, *--nodelist*
	The machines to avoid, or to choose from: a list such as _n[01-03,7],login_, or a path
	with a slash to a file that holds one. The expanded names may take 16 KiB. An invalid
	list is an error. *--on* and a plain run
	override both options.

	*--nodelist* applies only under *gpl-slurm*(1). It must name at least *--nodes*
	machines, and its length is the default for that option.

*--requeue*, *--no-requeue*
	Allow or forbid a requeue. It is allowed by default. An explicit *--requeue* also
	requeues the job after its machine restarts. See REQUEUE.

*--output*, *--error*, *--open-mode*
	The files that receive the script's output. The default is _slurm-%j.out_, or
	_slurm-%A\_%a.out_ for an array. The symbols are %j, %J, %A, %a, %x, %u, %N, %n, %t, %s
	and %%, with an optional width as in %4a. Missing directories in a relative path are
	created. The output is also streamed, and kept for *gpl logs*. If both streams go to one
	file, both appear on standard output. The error file also records a SIGTERM.

	The tasks of an array cannot share a file in the job's directory without *--no-stage*.
	If a name has no %a or %j, \_%a is added before its extension. The private queue and a cluster
	number their jobs separately, so one can replace the other's _slurm-1.out_.

	Under *gpl-slurm*(1), names are never changed, and absolute directories are created
	too. A job that cannot open or write a file fails with exit code 1. A requeued job appends.

*--input*
	The file that the script reads as standard input, with the same symbols.

*--signal*=[*B:*]_SIGNAL_[@_SECONDS_]
	Sends a signal before the time limit. See SIGNALS.

*--chdir*
	The directory in which the script starts. A missing one is created in the job's copy.
	A path inside the current directory refers to the job's copy, also in *--output* and
	*--error*. So does a path elsewhere in the project, with *--same-path* or on a machine
	that does not have the project. Any other path refers to the job's machine, and files
	there are neither uploaded nor downloaded. Under *gpl-slurm*(1), the directory must exist.

*--export*
	For *sbatch*, see JOBS in *gpl-slurm*(1) instead.

	Without this option, the script inherits your variables like any job; see *gpl-run*(1).
	*ALL* also passes your credentials. Without *ALL*, the script gets only the variables
	that the list names as _NAME_[=_VALUE_], and none with *NONE*.

	A credential that is copied from your environment is passed as with *--secret*. A job
	with secrets cannot be rerun with *--as-it-was*.

Options for a site's policy, placement or tuning are skipped, and listed in one message.
They include *--partition*, *--account*, *--qos*, *--constraint* and *--mail-type*. Any
other option, such as *--deadline*, is refused with its line number and exit code 2.
*sbatch* exits with 255 instead, and keeps the partition, account and QOS without a message.

# ENVIRONMENT

Batch scripts and all arrays of commands receive these variables:

SLURM_SUBMIT_DIR
	The job's copy of the directory, or the directory itself if the job runs in place.

SLURM_JOB_NAME, SLURMD_NODENAME, SLURM_TMPDIR
	The job's name or else its program, the machine's name, and TMPDIR.

SLURM_CPUS_PER_TASK, SLURM_CPUS_ON_NODE, SLURM_JOB_CPUS_PER_NODE
	The reserved CPUs.

SLURM_MEM_PER_NODE, SLURM_GPUS_ON_NODE
	The reserved memory in MiB, and the number of GPUs. Set only if requested.

SLURM_ARRAY_JOB_ID, SLURM_ARRAY_TASK_ID
	In arrays only. So are SLURM_ARRAY_TASK_MIN, SLURM_ARRAY_TASK_MAX,
	SLURM_ARRAY_TASK_STEP and SLURM_ARRAY_TASK_COUNT.

Batch scripts also receive SLURM_JOB_NODELIST, SLURM_JOB_NUM_NODES, SLURM_NNODES and
SLURM_NTASKS_PER_NODE. See NODE NAMES.

SLURM_SUBMIT_HOST and SLURM_JOB_USER name the submitter of a batch script. These variables
repeat its directives, unless *--memory* or *--gpus* overrides them: SLURM_JOB_PARTITION,
SLURM_JOB_ACCOUNT, SLURM_JOB_QOS, SLURM_MEM_PER_CPU, SLURM_MEM_PER_GPU, SLURM_GPUS,
SLURM_GPUS_PER_NODE, SLURM_GPUS_PER_TASK and SLURM_CPUS_PER_GPU. Slurm variables that are
not on this page are unset.

Lightning, JAX, Open MPI and MPICH detect Slurm by the following variables. Under
*gpl run* and *gpl submit*, they are therefore shell variables that are not exported.
A shell script, its bash processes and
the shells that *srun* starts can use them. Other programs and arrays of commands do not
see them. If a program needs one, pass it as an argument, or export it in the script.

SLURM_JOB_ID, SLURM_JOBID
	The job number. In an array, the job number times 1,000,000 plus the task number.

SLURM_NTASKS, SLURM_NPROCS, SLURM_TASKS_PER_NODE, SLURM_NODELIST
	As in Slurm.

## Under gpl-slurm(1)

All these variables are exported, and lists have Slurm's short forms, such as _lab[1-3]_
and _2,1(x2)_. As in Slurm, the script itself has SLURM_NTASKS and SLURM_NPROCS only with an
option that sets the tasks, and SLURM_NTASKS_PER_NODE only with its own option.

The script also gets ENVIRONMENT, HOSTNAME, SLURM_CLUSTER_NAME, SLURM_GTIDS, SLURM_JOB_UID,
SLURM_JOB_GID, SLURM_JOB_GPUS, SLURM_JOB_START_TIME, SLURM_NODE_ALIASES, SLURM_PRIO_PROCESS,
SLURM_TASK_PID, SLURM_TOPOLOGY_ADDR and SLURM_TOPOLOGY_ADDR_PATTERN.

Tasks also get SLURM_STEP_ID, SLURM_STEPID, SLURM_STEP_NODELIST, SLURM_STEP_NUM_NODES,
SLURM_STEP_NUM_TASKS, SLURM_STEP_TASKS_PER_NODE, SLURM_STEP_GPUS, SLURM_DISTRIBUTION,
SLURM_LAUNCH_NODE_IPADDR, SLURM_SRUN_COMM_HOST and SLURM_UMASK. The two lists of GPUs repeat
CUDA_VISIBLE_DEVICES or its equivalent, so they can hold UUIDs. A single MPI task lacks
SLURM_STEP_ID, with which Open MPI would not start.

# NODE NAMES

Every entry of the node list works as an address on all nodes of the job. Under *gpl run*
and *gpl submit*, several nodes are listed by address, with commas, and a single node is
*localhost* if _/etc/hosts_ does not list its host name. Under *gpl-slurm*(1), nodes have their
workers' names, as in *sinfo*.

If those names do not resolve to the nodes' addresses, the job gets a private _/etc/hosts_.
Unless the job runs as root, that needs a user namespace, in which setuid programs do not
work and other users' files belong to _nobody_. The job uses addresses instead if a node
cannot create the namespace, or with *--export=ALL,GPL_SLURM_ADDRESSES=1*. A single node
avoids the namespace by using its host name, if _/etc/hosts_ has that.

In a job, *hostname --ip-address* prints the node's address if the real command fails, or
prints a loopback address in a job with several nodes.

# SIGNALS

*--signal* sends its signal _SECONDS_ before the SIGTERM of the time limit, of preemption,
and of a pool worker's withdrawal. _SECONDS_ is 60 by default, and at most 65535. If the time
limit is not longer than that, the signal comes 30 seconds after the start, or after half
of a limit below a minute. KILL and STOP are refused. The prefix *R:* has no effect.

With *B:*, or *scancel --batch*, only the batch shell gets the signal. Without,
only the tasks of *srun* get it, on all nodes. *scancel --full* signals the tasks, the shell
and the shell's other descendants.

Within a task, the signal goes to the outermost processes that handle it, so a wrapper
script survives. If none does, and always on macOS, it goes to all processes of the task.
In an MPI step it goes to *mpirun*, which passes USR1 and USR2 on.

# MODULES AND PYTHON ENVIRONMENTS

A shell continues after a failed *module load*, *conda activate* or activation of a virtual
environment, and then runs the wrong programs. Start the script with *set -e* to stop there.

Under the *sbatch* of *gpl-slurm*(1), the lines work as in Slurm: a bash script inherits
*module*, and *conda activate* needs conda's shell hook. Under *gpl run* and *gpl submit* in a cluster, the
script must initialize *module* itself, and the job's copy contains no virtual environment.
Activate it before you submit, or pass *--environment*.

For the name of the first node, use *$(scontrol show hostnames | head -n 1)*. The node list
has no fixed format, and other nodes may not resolve the output of *hostname*.

# SRUN

Inside a script, *srun* starts a command once for each task, on the job's machines, and
returns the highest exit code. It passes on the variables that the script has exported.
Each task also gets SLURM_PROCID, SLURM_LOCALID and SLURM_NODEID. If there are several
tasks, they get RANK, WORLD_SIZE, LOCAL_RANK, LOCAL_WORLD_SIZE, NODE_RANK, MASTER_ADDR and
MASTER_PORT too, as under torchrun. A job from *gpl-slurm*(1) gets Slurm's variables instead.
Steps can be started only on the first node. While a task starts on another node, *ps* briefly
shows the variables that the script has changed, and exported functions.

A step waits until the script's other steps leave enough CPUs and GPUs free, unless it has
*--overlap*. A task that requests fewer GPUs than its machine has reserved sees only its
own.

Several tasks of an MPI program are started with *mpirun*. *gpl* recognizes a program that
is linked with MPI or imports mpi4py. For a wrapper script, pass *--mpi=pmix*. You can also
call *mpirun* directly; it starts one rank for each task. All ranks get the script's exported
variables. A single task needs *--mpi=pmix* only if Open MPI reports that it was started by srun.

On Linux, *srun* also samples the tasks on the first node, and warns if one loads an MPI
library without a launcher. *--mpi=none* silences the warning. A short-lived process can
escape it. A process with PyTorch counts only if it also loads mpi4py. *srun* warns likewise
if a task loads JAX without the variables that connect it.

*srun* honours *--ntasks* (at most 65,536), *--nodes*, *--ntasks-per-node*,
*--ntasks-per-gpu*, *--cpus-per-task*, the GPU options, *--overcommit*, *--time*, *--chdir*,
*--output*, *--error*, *--open-mode*, *--label*, *--kill-on-bad-exit*, *--preserve-env* and
these options:

*--nodelist*, *--exclude*, *--relative*
	The nodes that the step must include or avoid, by name or address, or the number of its
	first node. To use a single node, add *-N1 -n1*. A file of names is refused.

*--wait*=_SECONDS_
	Kills the remaining tasks this long after the first one exits.
	0 means never.

*--export*
	With *NONE*, tasks keep only PATH, TMPDIR and the variables that describe the job. Under
	*gpl-slurm*(1), a list without *ALL* adds to those.

*--input*
	*all*, *none*, the rank that gets standard input, or a file for each task to read.

*--multi-prog*
	The command is a file of at most 1 MiB, with ranks and their command on each line. %t
	is the rank, and %o its position in the line's ranks. The first program decides
	whether the step uses MPI.

*--distribution=cyclic*, *--jobid*
	Under *gpl-slurm*(1), ranks alternate between the nodes, and another job's ID is refused.

All MPI ranks write to the files of task 0, and *--wait* and *--distribution* do not apply to
them. *srun* ignores site, memory and binding options, *--exact* and *--exclusive*. Any other
option ends it with a message and exit code 2, or 1 under *gpl-slurm*(1).

Each task gets a copy of standard input. Under *mpirun* only rank 0 gets it. If the input is a
pipe, a task waits when it is 256 MiB ahead of another. It stops waiting for a task on another
machine that has read nothing for 30 seconds. The step fails if that task resumes reading.

Under *gpl run* and *gpl submit*, tasks on other machines get no input from a pipe that the
calling shell also reads, as in a *while read* loop. *srun* warns of that.

*scontrol show hostnames* lists the job's machines. A job from *gpl-slurm*(1) has all its
commands on the PATH of every node. Other jobs have *srun* and *scontrol*.

# REQUEUE

*scontrol requeue* _JOB_ stops a running script or array task with SIGTERM, and queues it
again under the same number, whatever its exit code. All nodes stop. The next run has the
full time limit and uses no retry. SLURM_RESTART_COUNT holds the number of earlier runs,
including retries and preemptions. The pause before a run doubles from about a second to
a minute. *scontrol requeuehold* also holds the job, or the whole array of a task.

A job can requeue itself, also while it handles the SIGTERM of its time limit. A
cancellation overrides a requeue. If the machine is lost, *--on-loss* decides.

*--requeue* implies *--on-loss restart*, unless another policy is set. The job is then
requeued when its machine returns from a reboot. Unlike in Slurm, this needs the explicit
option, and a job on a machine that is merely unreachable is not requeued.

A job cannot be requeued if it is waiting, has ended, reads your standard input, runs
without a worker, or has *--no-requeue*. Under *gpl-slurm*(1), that option also ends a job
whose pool worker is withdrawn.

Under *gpl run* and *gpl submit*, each run starts in a new copy of the directory. Pass
*--checkpoint* _DIR_ to carry one directory over, or *--no-stage* on a shared file system.
Without either option, *gpl* warns, and cancels a job that requeues itself in its fourth
run. An output file outside _DIR_ holds only the last run.

# SHARED DIRECTORY

A job from *gpl-slurm*(1) starts only where its path leads to the submitter's own
directory. Each machine checks that before each task, without writing to the directory. A
machine that fails the check is not tried again for that job while another could run it.
The job waits for machines that are busy or down, and for one worker of a pool.
If none is left, the job fails to start, and *gpl status* _JOB_ shows the reason.

A local directory that was deleted and created again counts as another one. The server of
an sshfs mount is not recognized as sharing it. To skip the check, use
*gpl submit --no-stage*.

# EXAMPLES

```
gpl submit job.sbatch
gpl run --array 1-3 --time-limit 10m job.sbatch input.txt
first=$(gpl submit --no-stage align.sbatch)
gpl submit --no-stage --after "$first:each" count.sbatch
```

# SEE ALSO

*gpl-run*(1), *gpl-submit*(1), *gpl-slurm*(1), *gpl-launcher*(5), LIMITS in *gpl*(1)
