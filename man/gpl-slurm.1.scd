gpl-slurm(1)

# NAME

gpl-slurm - run Slurm's commands on a gpl cluster

# SYNOPSIS

*gpl slurm* [_OPTIONS_] *install*|*uninstall* _DIR_

*sbatch* [_OPTIONS_] [_SCRIPT_ [_ARG_...]]

*srun* [_OPTIONS_] _COMMAND_ [_ARG_...]

*squeue*|*sacct*|*sinfo* [_OPTIONS_]

*scancel* [_OPTIONS_] [_JOB_...]

*scontrol* [_OPTIONS_] _COMMAND_ [_ARG_...]

# DESCRIPTION

*gpl slurm install* links *sbatch*, *srun*, *squeue*, *sacct*, *scancel*, *sinfo*, *scontrol* and
*sacctmgr* in _DIR_ to gpl. With _DIR_ on the *PATH*, tools that were written for Slurm use
your gpl cluster.

The command creates _DIR_ if necessary, and can be repeated. It changes nothing if another
program in _DIR_ has one of those names. It reports if _DIR_ is not on the *PATH*, or hides
a real Slurm. The links name the path by which gpl was started, so they survive an upgrade
that keeps this path. *gpl slurm uninstall* removes them.

A pool skips the links, and uses a real Slurm later on its *PATH*.

The commands use the cluster of *GPL_PEERS*, or else your default cluster. They ignore
project files. Their *--version* prints the version of Slurm that they follow.

# OPTIONS

*--quiet*
	Print only errors.

*--json*
	Print an object that reports success or failure. See JSON in *gpl*(1).

*-h*, *--help*
	Print the help.

# JOBS

A job from *sbatch* or *srun* runs in the current directory, or in that of *--chdir*, which
must exist on the submitting machine. It runs only on machines that share this directory.
Only the script is uploaded, and nothing is downloaded.

The job gets all of the caller's variables, including *PATH* and exported shell functions.
The exceptions are *TMPDIR*, *HOSTNAME*, variables that select GPUs, those that an enclosing
job has set, and names that start with *SLURM\_* or *GPL\_*, other than *GPL_PEERS*. To pass
one of those, name it in *--export*. A job that a system worker isolates keeps the *HOME* and
the XDG directories of its account.

The variables are limited to 1 MiB. They are stored like a *--secret* of *gpl-run*(1):
encrypted on two peers, until the job ends. *gpl rerun* therefore refuses these jobs. A job
fails to start if neither peer is reachable for a minute after it is assigned.

A job runs under the worker's account, or under a generated one on a system worker. That
account needs access to the directory. To run jobs as their submitters, add the line
*shared-accounts* to _/etc/gpl-accounts_ on each system worker.

Inside a job from *sbatch* or *srun*, the commands act for its owner. New jobs belong to that
owner, and *--me*, *-u $USER* and *-u $(whoami)* select the jobs under that owner's name,
including those of another user with the same name. A job cannot submit
others from a pool's worker or from a machine with the role worker.

# SBATCH

*sbatch* reads _SCRIPT_, or else standard input. The script must start with *#!* and have LF
line ends. Every directive of *gpl-sbatch*(7) is also an option. Options override variables
such as *SBATCH_TIMELIMIT*, which override directives. The highest array index is 999,999.

An option also overrides its alternatives. *--gres*, *--gpus* and *--gpus-per-node* replace
each other, as do the memory options, *--cpus-per-task* and *--cpus-per-gpu*, and *--exclusive*
and *--oversubscribe*. *--ntasks-per-gpu* is an alternative to *--gpus-per-task* and to
*--ntasks-per-node*.

[[ *Option*
:< *Effect*
|  *--wrap*=_COMMAND_
:  Run _COMMAND_ with /bin/sh, instead of a script.
|  *--export*=_LIST_
:  Pass *ALL* variables (the default), *NONE*, or each _NAME_ and _NAME_=_VALUE_.
|  *-H*, *--hold*
:  Do not start before *scontrol release*.
|  *--parsable*
:  Print only the job ID.
|  *-Q*, *--quiet*
:  Print only errors.
|  *-W*, *--wait*
:  Return the highest exit code of the job's tasks. A killed or cancelled task counts as 1.
|  *--test-only*
:  Check the options, resources and quota, but not the directory. The printed job ID is 0.

If the job is assigned at once, *sbatch* waits up to 3 seconds for its start. It exits with 1
if the job fails to start, for example because no machine shares the directory. A later
failure leaves no output file: see *gpl status* _JOB_ and *gpl logs* _JOB_. If one task of an
array fails to start during the wait, *sbatch* cancels the others.

*--test-only* can underestimate the quota that *--exclusive* needs on several nodes. Inside a
job that is not isolated, it checks the quota of the worker's account.

Warnings go to stderr. They are omitted if stderr and stdout are the same
pipe, because a tool would read them as the job ID.

A job that no machine is large enough for is refused, unless you pass gpl's own
*--allow-pending*.

The exit code is 255 for an unknown option and for most invalid values, and 1 for other errors.
It is 125 if *--wait* loses contact with the cluster. The job may then still run.

# SRUN

Inside a batch script, *srun* starts a step: see *gpl-sbatch*(7). Elsewhere it submits a job
with one step, passes standard input to it, and streams its output. It takes the resource
options of *sbatch* and the options of a step, and reads variables such as *SLURM_NTASKS*.
*--pty* runs one task in a terminal.

The exit code is the highest of the tasks. It is 143 after *scancel* or the time limit.
A missing program gives 127, where Slurm gives 2.

Ctrl-C, SIGTERM or closing the terminal cancels the job. Ctrl-\\ detaches from it.

A job on several nodes has neither standard input nor a terminal. *srun* then refuses
*--pty* and piped data.

# JOB IDS AND STATES

A job ID is gpl's job number, and the commands also apply to jobs from *gpl run*. *7\_3* and
*7000003* are task 3 of job 7, and *7\_[0-2,5]* names several tasks. Only *sacct* takes step IDs.
A command takes at most 50,000 IDs.

[[ *State*
:< *Meaning*
|  PENDING (PD)
:  Queued, held, requeued or preempted.
|  RUNNING (R)
:  Assigned to a machine, even if that machine is unreachable.
|  COMPLETING (CG)
:  Being cancelled, preempted or requeued. *sacct* prints RUNNING.
|  COMPLETED (CD)
:  Exited with code 0.
|  FAILED (F)
:  Exited with another code, was killed by a signal, or could not start.
|  CANCELLED (CA)
:  Cancelled by a user, or because a dependency failed.
|  TIMEOUT (TO)
:  Reached its time limit.
|  OUT_OF_MEMORY (OOM)
:  Exceeded its memory limit.
|  NODE_FAIL (NF)
:  Lost with its machine.

A listing includes every change that was acknowledged before the command started. If the
cluster's leader does not confirm this within 5 seconds, the command exits with 1. So does
an option or field that is not listed below. *--help* lists the long options.

Every partition name is valid, and stands for all machines. The default is *main*. The
partition, account, QOS and comment of a job are only labels, and are cut to 1,024 bytes.
Only the owner and administrators see its comment, directory and output paths. Your own
jobs appear under your login name. *--clusters* has no effect.

Control characters in values are escaped. A column is at most 10,000 characters wide.

# SQUEUE

*squeue* lists unfinished jobs. With *-t*, it also knows those that ended within 5 minutes.
If the cluster is unreachable, its error starts with Slurm's "Unable to contact slurm
controller" line.

Filters
	*-j*, *-u*, *--me*, *-n*, *-t*, *-p*, *-A*, *-w*

Output
	*-o*, *-O*, *-l*, *--start*, *-h*, *-r*, *-S*, and the variables *SQUEUE_FORMAT*,
	*SQUEUE_FORMAT2* and *SQUEUE_SORT*

Fields of *-O*, with their letters for *-o* and *-S*
	Account (a), ArrayJobID (F), ArrayTaskID (K), BatchFlag, BatchHost (B), Cluster,
	Command (o), Comment (k), cpus-per-task, Dependency (E), EligibleTime, EndTime (e),
	exit_code, JobArrayID (i), JobID (A), MinCpus (c), MinMemory (m), Name (j), NodeList (N),
	NumCPUs (C), NumNodes (D), NumTasks, Partition (P), Priority (p), PriorityLong (Q),
	QOS (q), Reason (r), ReasonList (R), Requeue, RestartCnt, SchedNodes (Y), StartTime (S),
	State (T), StateCompact (t), StdErr, StdOut, SubmitTime (V), system_comment, TimeLeft (L),
	TimeLimit (l), TimeUsed (M), tres-alloc, tres-per-node (b), UserName (u), WorkDir (Z)

The priority is that of *gpl run --priority*. CPUs and memory are the requested amounts,
but an *--exclusive* job that has started shows all CPUs of its nodes. It shows the request
again if a node has left the cluster with the job's measurements.
StartTime and SchedNodes of a pending job are estimated from time limits, as described in
*gpl-explain*(1). That command gives a more precise reason for waiting.

# SACCT

*sacct* lists the jobs in the cluster's history, by default those since midnight. It prints
the latest attempt of each job or task, and no steps, as Slurm does with *-X*. A step
such as *-j 7.0* therefore matches nothing, and *7.batch* is refused.

Filters
	*-j*, *-u*, *-a*, *--name*, *-s*, *-r*, *-A*, *-N*, *-S*, *-E*

Output
	*-o*, *-b*, *-n*, *-p*, *-P*, *--delimiter*, *--array*, and the variable *SACCT_FORMAT*

Fields
	Account, AllocCPUS, AllocTRES, Cluster, Comment, Elapsed, ElapsedRaw, Eligible, End,
	ExitCode, JobID, JobIDRaw, JobName, MaxRSS, NCPUS, NNodes, NodeList, NTasks, Partition,
	Priority, QOS, Reason, ReqCPUS, ReqMem, ReqTRES, Restarts, Start, State, StdErr, StdOut,
	Submit, SystemComment, Timelimit, TotalCPU, User, WorkDir

SystemComment explains why a job could not start or was lost. AveCPU, AveRSS and MaxVMSize
are fields of steps, and are empty.

MaxRSS is the job's peak memory on one node, including earlier attempts there. TotalCPU
is the CPU time of all its nodes and attempts, in whole seconds. Both are empty
for the tasks of an array, and if a node of the job is unreachable.

The times of an array's ended tasks come from their workers. They are Unknown or INVALID for
another user's tasks, and if the worker is unreachable or has deleted the task's output.
A worker keeps the times of its last 20,000 tasks without output until it restarts.
*-S* and *-E* treat consecutive tasks with the same outcome as if all had ended with the
last one.

# SINFO

*sinfo* lists the peers. An unreachable peer is down, and one that accepts no jobs is
drained. One in maintenance is *maint*. Peers share a line only if their values are equal, as with *-e* in Slurm.

Filters
	*-p*, *-n*, *-t*, *-d*, *-r*

Output
	*-o*, *-O*, *-l*, *-N*, *-s*, *-R*, *-h*, *-S*, and the variable *SINFO_FORMAT*

Fields of *-O*, with their letters for *-o* and *-S*
	AllocMem, Available (a), CPUs (c), CPUsState (C), DefaultTime (L), Disk (d), Features (f),
	Gres (G), GresUsed, Groups (g), Memory (m), NodeAI (A), NodeAIOT (F), NodeHost (n),
	NodeList (N), Nodes (D), OverSubscribe (h), Partition (P), PartitionName (R),
	PriorityTier (p), Reason (E),
	Root (r), Size (s), SocketCoreThread (z), StateCompact (t), StateLong (T), Time (l),
	TimeStamp (H), User (u), Weight (w)

# SCANCEL

*scancel* cancels the jobs that match its IDs and the filters *-u*, *--me*, *-n*, *-t*, *-p*,
*-A* and *-w*. Without an ID or *-u*, it selects only your own jobs, including services and
sessions. An ID that is unknown or has ended is not an error; *-v* reports it.

Outside a job, *--me* and your own name never select another user with the same name.
*scancel* warns if it skips such jobs.

*-s* _SIGNAL_ signals the steps of a running job instead. With *-b* it signals the batch
shell, and with *-f* both. KILL cancels the job.
Signalling a job whose process has not started is an error.

# SCONTROL

*show* *job*|*node*|*partition* [_NAME_], *show config*
	Print the subset of Slurm's fields that applies to gpl. *-o* prints one line for each
	record.

*show* *hostnames*|*hostlist*|*hostlistsorted* _LIST_
	Expand or compress a host list. *hostnames* defaults to *SLURM_JOB_NODELIST*. Unlike in
	Slurm, an empty or invalid list exits with 1.

*hold*|*uhold*|*release* _JOB_...
	Keep a job from starting, or let it start.

*requeue*|*requeuehold* _JOB_...
	Stop a running batch job or task and queue it again: see REQUEUE in *gpl-sbatch*(7).

*update* JobId=_JOB_ [TimeLimit=[+|-]_TIME_] [JobName=_NAME_] [ArrayTaskThrottle=_COUNT_]
	Change a job, as *gpl-modify*(1) does.

*ping*
	Print the cluster's leader.

Holds and updates apply to a whole array, and are refused for a part of one. *requeuehold*
of a task holds its whole array, with a warning.

In a script from *gpl run* or *gpl submit*, *scontrol show* exits with 0 even after an error,
because such a job may have no cluster.

# SACCTMGR

Only Snakemake's query is supported: *sacctmgr* [*-n*] [*-s*] *list user* _NAME_
*format=account*[%_WIDTH_]. It prints the accounts of that user's jobs, and *SBATCH_ACCOUNT*.

# TOOLS

Put the links on your *PATH*, and keep the working directory and the Python environment on the
shared file system. _docs/internals/testing.md_ lists the tested versions.

submitit
	*AutoExecutor* chooses Slurm, because it finds *srun*.

Snakemake
	Pass *--slurm*, or *--executor slurm* from version 8. If the workflow sets *slurm_account*,
	export the same name as *SBATCH_ACCOUNT*. The efficiency report lists job steps, which gpl does
	not record; use *sacct -o JobID,Elapsed,TotalCPU,MaxRSS*.

dask-jobqueue
	Use *SLURMCluster*. Its workers connect back through its *interface*.

Parsl
	Use *SlurmProvider*, with *SrunLauncher* for several nodes. A block takes whole machines unless
	you pass *exclusive=False*.

Nextflow
	Set *process.executor* to slurm in _nextflow.config_.

Toil, batchtools and batchspawner can also read the output of these commands.

# SEE ALSO

*gpl-sbatch*(7), *gpl-run*(1), *gpl-pool*(1)
