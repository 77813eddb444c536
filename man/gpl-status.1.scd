gpl-status(1)

# NAME

gpl-status - show machines and jobs

# SYNOPSIS

*gpl status* [_OPTIONS_] [_JOB_...]

# DESCRIPTION

Without _JOB_, *gpl status* prints a summary of the cluster, a table of its peers, and a
table of its active and recently ended jobs. It reads this from the peer that
*gpl-run*(1) would connect to. The table has up to 200 active jobs and the 10 that ended
last, ordered by job number.

```
Cluster 7f3a: 3 of 4 peers up, leader lab1. Tolerates the loss of 1 machine.

PEER  STATE           CPUS  MEMORY      GPUS IN USE
lab1  up 12d          8/32  31/125 GiB  1/3 cuda (1 unusable)
lab2  up 12d          4/16  20/64 GiB   1/2 cuda
lab3  up 3h           0/8   0/31 GiB    -
old   unreachable 1h  -     -           -

JOB  STATE        TIME  WHERE        USER  COMMAND
11   failed (3)   12s   lab1         ana   pytest -x
12   running      3m    lab2 cuda:1  ana   python train.py
13   queued (#1)  40s   -            bob   ./render.sh  (waiting for 4 GPUs)
```

With _JOB_, it prints the details of each job. _JOB_ is a job number, a list such as
*1-3,8*, a job name, *last* (your newest job) or *all* (all your jobs). A number can
select any user's job.

## The summary

The first line gives the cluster's ID, its leader, and how many machines can fail without
the loss of an acknowledged job or its outcome. This covers the queue only. The
line *copies* of *gpl status* _JOB_ shows how many machines hold a job's logs and files.

The cluster tolerates no loss if it has one peer, if the second of two peers is down or
behind, or if only a bare majority of the voters is reachable. Only direct links between
voters count, not relayed ones. Without a leader, running jobs continue and no job starts. The
summary then says how to recover.

The status includes everything that an earlier command has reported, on any machine. If no
leader confirms that within 5 seconds, *gpl status* shows what its peer knows, with a message.
*gpl run* and *gpl wait* then wait for the leader, which has to record the job's end.

A peer that has reached no leader since it started does not know the jobs. The overview then
says so, and every list of jobs fails, including *--json* and *--quiet*.

The cluster's ID is unrelated to the key fingerprint that *gpl-key*(1) prints.

## The table of peers

CPUS, MEMORY and GPUS IN USE show what jobs have reserved, out of what the peer offers.
They are not measurements of load, and a terminal labels MEMORY as RESERVED MEM. GPUS IN USE also counts these cards, as in
"2/3 cuda (1 faulty)":

- *busy*: programs outside gpl hold more than half of its memory.
- *faulty*: the driver reports a fault, or no longer lists it.
- *unavailable*: the driver fails or does not respond.
- *drained*: see *gpl-peers*(1).
- *unusable*: see *gpl-devices*(1).

The reason for the first faulty or unavailable card follows the row. "waiting for driver"
means that the peer's GPUs are not known yet. A drain's deadline and up to two reservations
also follow the row; *gpl-peers*(1) lists them all.

The states of a peer are:

*up*
	The peer is reachable. *closed* is added, with the reason, if it accepts no jobs now.

*unreachable*
	The peer has not responded for 10 seconds.

*draining*, *drained*
	The peer accepts no new jobs. A drained peer also has no running jobs.

*being removed*
	*gpl peers forget* was run, and the leases of the peer's jobs have not expired yet.

## The table of jobs

STATE is *queued* with the position in the queue, *held* (*gpl-hold*(1)), *blocked* (by
*--after* or *--service*), *starting* (assigned to a machine, where it may wait behind other
short jobs), *running*, *succeeded*, *failed* with the exit code
or signal, *interrupted* (by Ctrl-C), *timed out*, *cancelled*, *failed to start* or
*lost*. For an array in progress, it includes the number of ended tasks and of all tasks.

TIME is the run time of a job that has started, and the waiting time of one that has not.
It is *-* for a job that ended without a recorded start.

USER is the submitter. A job from another machine has that machine's name too:
_ana@lab2_. A client without a local peer reports this name itself, and the name is not
verified. Permissions depend on the client's key, which the details of the job show. The
key is shown instead of the name if the job was submitted while a peer still ran gpl 0.1.0.

A note after the command gives the reason for a wait or a loss, the progress of an array,
and the number of output files that *gpl get* can fetch. That number includes files that
*gpl get* has already downloaded.

On a terminal, a command that is too long loses the arguments that it shares with similar
commands in the table, and then its middle. USER and then WHERE are omitted if they leave fewer
than 16 columns for the commands. If the jobs do not fit the height, ended and waiting jobs are
omitted before running ones. Running jobs are green, waiting ones yellow and failed ones red,
unless *NO_COLOR* is set or *TERM* is *dumb*. Output to a pipe has every column, uncut.

*--all* and the filters add the columns SUBMITTED and DIRECTORY, and show the command after a
job's name. A terminal shows only the last part of the directory. Four or more successful
Python calls in a row share one line, except with _JOB_ or *--search*.

## Changes

With _JOB_, the lines *change* show the last 8 actions of people other than the job's owner,
with their names and times. The line *locked* shows the values that *gpl modify --lock* has
set.

## Provenance

With _JOB_, these lines show what produced the job's results. Only its owner and
administrators see them. They last as long as the job's record; see *gpl-history*(1).

*commit*
	The git commit, and whether there were uncommitted changes. A job with *--no-git* has
	none.

*python*
	The Python environment. For your own environment, *--json* lists every package, unless
	the list exceeds 32 KiB. For a worker's environment, only the frameworks are known. For
	a lock file, the versions are in the job's copy of that file.

*data*
	Each *--data* and *--worker-data*, with the size and hash of what was uploaded.

*variable*
	Each variable that was given, except secrets. Inherited ones are not listed. The value is
	"(hidden)" in another user's job and for a credential. It is "(unavailable)" if the job's
	source was deleted, or its holders are unreachable.

*withheld*
	The credentials that the job did not inherit.

*hardware*
	The GPU models and driver version when each attempt started. Up to 1,024 different
	combinations are recorded for a job.

## Services

A service (see *gpl-serve*(1)) has these additional states. The first four are followed by
the numbers of ready and requested replicas, as in *serving 1/2*.

*serving*
	At least one replica is ready.

*failing*
	No replica is ready, and one has failed at least twice in a row.

*starting*
	No replica is ready, and one is starting.

*unready*
	All assigned replicas are unready, draining or unreachable.

*idle*
	*--idle* has stopped the service until the next connection.

*stopping*, *replaced*
	This version is ending, or has ended because of an update.

With _JOB_, each replica is listed with its port and connections, or with the reason why
it is not ready. For up to three services that have recently failed, the last lines of the
failed attempt follow: 3 below the table, or 10 with _JOB_.

## Resource use

For arrays, grids and sweeps, a table follows the details, with the state, machine, values and
latest line of output of the first 1,000 selected tasks. The name of a sweep with several jobs lists them without
details. See SWEEPS in *gpl*(1).

With _JOB_, the job's average CPU and GPU use and its peak memory are shown beside its
reservation, during and after the run. A warning names each GPU that it holds without using
it. Averages and peaks cover all attempts, and describe one task, node or replica.
For an array or grid with *--nodes*, they describe one node, and the line *nodes* gives the
number of nodes per task.

- CPU and memory cover all of the job's processes, except those of *gpl exec*. Shared
  pages count once.
- When a task ends, the kernel's totals fill the gaps between samples. They omit processes
  that the command did not wait for. Their memory peak can include mapped files, which the
  samples exclude.
- GPU use is unknown for a MIG slice, in a job's first seconds on a card, and while
  another job shares the card.
- Python calls share an interpreter, so a call's CPU figures cover only the time from its
  first sample to its last.
- A job that ends while its worker is stopped has only the samples taken before.

Measurements stay on the machine that took them, and are unknown while it is unreachable.
An ephemeral worker sends those of its jobs to a permanent peer.

Each worker keeps:

- One hour of GPU samples, then means per minute up to 24 hours. A restart loses them.
- The last 10,000 jobs that were sampled, each with up to 120 points over its run. They
  survive a restart, and a crash loses up to 30 seconds.
- The totals of the last 10,000 shorter jobs. A restart loses them.

The details of an ended Python call include its _result_: a summary of the value, or the
exception. Nothing is unpickled. The line is omitted for more than 10 jobs, and for output
that exceeds 2 MiB or does not arrive within a second.

# OPTIONS

*--all*
	List all your jobs, including those that ended long ago.

*--failed*
	List jobs that failed or have a failed task. A job that was cancelled or interrupted
	with Ctrl-C has not failed. With *--quiet*, an array is printed as its failed tasks,
	including those that *--max-failures* cancelled.

*--running*
	List jobs that are starting or running.

*--queued*
	List jobs that are queued, held or blocked. *--failed*, *--running* and *--queued*
	add up; the following filters narrow the result.

*--name* _GLOB_
	List jobs whose name matches _GLOB_.

*--dir* _DIR_
	List jobs that were submitted in _DIR_ or below it. _DIR_ need not exist.

*--search* _TEXT_
	List jobs that have _TEXT_ in their name, command, directory, environment path, data
	paths, variables or listed grid values (both as NAME=VALUE). ASCII case is ignored. Four
	or more digits also match the start of a commit. May be repeated; all texts must occur.
	For a job whose details you may not read, only the name and the listed part of the
	command are searched.

*--since* _DUR_
	List jobs that are still active or that ended within the last _DUR_. A date is also
	accepted, in the format described in *gpl-logs*(1).

*--everyone*
	Include other users' jobs in a list, *last* or *all*.

*--json*
	Print the result as JSON.

*--quiet*
	Print only job numbers, one per line. Without *--all* and _JOB_, these are the active
	jobs. With a filter, print one argument that other commands accept, such as
	*3-5,9,14.17*, or nothing if no job matches.

*--local*
	Use the private queue of this machine, not a cluster.

*--peers* _HOST_[:_PORT_],...
	Connect to these peers. See *gpl-run*(1).

*-h*, *--help*
	Print the common options on one screen (*-h*), or all options (*--help*).

# JSON

The output is one object with *"schema": 1*. An unknown or inapplicable value is null.
Times are milliseconds since 1970-01-01 UTC. With _JOB_, *--all* or a filter, the object
has the list *jobs*. Otherwise it has these keys:

*cluster*, *leader*
	The cluster's ID and the leader's name.

*voters*, *can_lose*
	The number of voters, and of machines that can fail without a loss.

*single_copies*
	The number of items that should be on two machines and are on one: the inputs of an
	unfinished job, a checkpoint, or one task's output or *--out* files. It lags by a few
	seconds, and is 0 in a cluster of one machine.

*unprotected*
	True if there are two peers, and the second is down or behind.

*feature_level*
	The protocol number, which all peers and clients of a cluster share.

*peers*
	A list of peers.

*active*, *more_active*
	The jobs that have not ended, and the number of those that are not listed.

*ended*
	The most recently ended jobs, newest first.

## Keys of a job

*job*, *name*, *command*
	The job's number, its name, and its command as a list of arguments.

*state*
	queued, held, blocked, starting, running or ended.

*reason*
	held, dependency, retry_delay, peer_unavailable, resources,
	lost_contact, max_failures, service (a *--service* is not ready), idle, update
	(resources are passing between two versions of a service), quota (a cap of its owner),
	fair_share (another person goes first), preempted, pool (see *gpl-pool*(1)),
	environment (it is being built from a lock file),
	begin_time and requeued (see *gpl-sbatch*(7)),
	gpu_idle (past its *--gpu-idle-limit*), reserved (a reservation keeps it from a machine),
	drain (its machine or GPU is draining, or is due for maintenance) or null. Later releases may
	add values.

*why*
	The reason as text. The wording may change.

*position*
	The position in the queue, from 1. It is null beyond the first 10,000 jobs.

*user*, *by*, *uid*
	For a member, *user* and *by* are the name from *gpl-members*(1). For others:
	The submitter. *user* is the value in the USER column. For a client without a local
	peer, *by* identifies its key and *uid* is null. Otherwise *by* equals *user*, and
	*uid* is the numeric user ID.

*where*
	A list of peers with their GPUs, such as "lab2 cuda:1".

*submitted_ms*, *started_ms*, *ended_ms*
	The times of submission, start and end.

*outcome*
	An object with *kind*, *exit_code*, *signal* and *message*, as in *gpl-run*(1). For a
	job that timed out or was cancelled, *signal* is the signal that ended it.

	A job that was killed for exceeding a limit has the kind *signalled*, signal 9 and three
	more keys. *reason* is *out of memory*, with *peak_memory_bytes* and *max_memory_bytes*,
	or *too many processes*, with *peak_processes* and *max_processes*. *max_memory_bytes*
	is null if the job had no limit. See LIMITS in *gpl-worker*(1).

	A job that was stopped for idle GPUs has the kind *timed out* and the *reason*
	*GPU idle limit*. After *--stall-limit*, the *reason* is *stall limit*. It is *drain* or
	*maintenance* for the STOPPED JOBS of *gpl-peers*(1).

*exit_status*
	The exit code of *gpl run* for this job.

*sweep*
	The first job of the job's sweep, which may be the job itself.

*tasks*, *waiting*, *under_way*, *succeeded*, *failed*, *cancelled*
	The number of tasks, in total and in each state. A service counts as one task.

*service*
	An object with the keys of a service, or null for any other job.

*failing_places*
	The places where the job kept failing although it works elsewhere: a list of objects
	with *peer*, *device* (null for the whole machine) and *failures*.

*changes*
	A list of objects with *by*, *action*, *detail* and *at_ms*, oldest first. The actions
	are cancel, hold, release, modify, requeue, exec, signal, forget, rerun, drain and
	maintenance. *detail* has the tasks, the new values or the machine, in up to 200 bytes.

*locks*
	An object with *hold* (true after *gpl hold --lock*), and the locked *time_limit_ms*,
	*priority*, *task_limit* and *replicas*.

*checkpoint_state*
	disabled, not_saved or saved.

*client_gone*
	True if *gpl run* or *gpl attach* was attached to the job and has disconnected.

*kept_files*, *kept_bytes*, *kept_until_ms*
	The output files on all reachable machines that *gpl run* has not delivered.

*output_copies*, *file_copies*
	The smallest number of cluster members that hold the output, or the files, of any one
	ended task. Only complete copies count. 0 means that some are
	lost. The value is null if no task left any, if the files were deleted, or if the job
	was submitted before the whole cluster ran gpl 0.2.0.

*left_out_bytes*
	The bytes of output that were not stored; see *gpl-logs*(1). It is reported only with
	_JOB_, and covers the last 64 attempts.

With _JOB_, a job also has *asked* (as in *gpl run --explain*), *folder*, *no_stage*,
*same_path*, *stage*, *out*, *stdin*, *env* (names only), *secrets* (names only), *time_limit_ms*,
*gpu_idle_limit_ms*, *stall_limit_ms*, *grace_ms*, *signal* (a number), *signal_lead_ms* (each null unless given), *checkpoint*, *retries*, *on_loss* ("replace" for the default of a service),
*priority*, *notify* (the command, or null), *notifies* (the job that a notification is
about, or null), *services* (the names given to
*--service*), and *after*, a list of objects with *job* and *how* (ok, any, fail or each).
*grid* is null, or has *parameters*, *tasks* and *truncated*. Its *tasks* are the first
10,000 selected ones, each with *task*, *values* and *directory*. *task_rows* has the rows of
the table of tasks, each with *task*, *state* (waiting, running or ended), *outcome*, *machine* and
*latest_line*.
*command_truncated* is true if *command* is only the
beginning of a command of about 64 KiB or more. The rest is among the job's input files,
which may be deleted, unreachable or another user's.

With _JOB_ and no filter, a queued job has *estimated_start_ms*, shown as *starts* in text.
It is null if unknown, and after the first ten jobs. See ESTIMATED START in *gpl-explain*(1).

## Keys of provenance

With _JOB_ and no filter, a job has the object *provenance*, or null if you may not read it.

*commit*, *dirty*
	The git commit, and whether there were uncommitted changes.

*environment*, *environment_digest*, *python_version*
	The environment's directory, name, lock file or image; a hash of its package versions
	or its lock file; and its Python version.

*packages*, *packages_complete*
	An object with versions by name, and whether it has more than the frameworks.

*data*
	A list of objects with *name*, *source*, *content* (a hash, which also covers modes and
	modification times), *bytes* and *on_worker*.

*variables*
	An object with values by name.

*machines*, *machines_complete*
	A list of objects with *peer*, *gpus*, *driver*, the worker's *environment* and its
	*frameworks*, and *tasks*. That is a list of [FIRST, LAST], for the tasks whose latest
	attempt ran there. The lists are incomplete beyond 100,000 ranges.

## Keys of used

With _JOB_ and no filter, a job has the object *used*.

*cpu_ms*, *mean_cpus*, *peak_memory_bytes*
	The measured CPU time of all attempts, and the average CPUs and the peak memory of one.

*mean_gpu_percent*, *peak_gpu_memory_bytes*
	The average utilization and the peak memory of one GPU.

*reserved*
	*cpus*, *memory_bytes* and *gpus* of one task, and *gpu_memory_bytes* of one GPU.

*current*
	The latest sample of all running tasks: the sums *cpu_percent* (100 for each CPU),
	*memory_bytes* and *gpu_memory_bytes*, and the mean *gpu_percent*.

*machines*
	A list with *peer* and the keys above for each machine.

*idle_gpus*
	A list of objects with *peer*, *device* and *idle_ms*.

*unreachable*
	The machines that ran the job and sent no measurements. The figures exclude them.

## Keys of a service

*state*
	waiting (no replica is assigned), starting, serving, unready, failing, idle, stopping or
	ended.

*wanted*, *ready*, *restarts*
	The numbers of requested replicas, of ready ones, and of restarts after a failure.

*replaces*, *replaced_by*
	The job numbers of the previous and the next version. *replaces* becomes null when the
	update is complete, and stays set after a rollback.

*last_failure*, *last_lines*
	The outcome of the last failed attempt, and its last lines. The list is empty without
	_JOB_, and once the replica has recovered.

*replicas*
	The assigned replicas. Each has *replica* (its number), *peer* and *state* (starting,
	ready, unready, draining or unreachable). *why* (the reason why it is not ready),
	*port*, *connections* (of all forwards) and *exposed* (true if it listens on an address
	other than loopback) are null without _JOB_.

## Keys of a peer

*peer*, *id*
	The peer's name, and its ID as 16 hexadecimal digits.

*state*
	up, unreachable, draining, drained, or "given up" for a peer that is being removed.

*part*
	The peer's Raft role: leader, voter, learner or null. A learner has a copy of the
	queue, but no vote.

*address*
	The address at which the queried peer reaches this one.

*version*, *keeper_version*, *feature_level*
	The versions of the peer and its oldest keeper, and the protocol number.

*platform*, *container_runtimes*
	A string such as "linux/x86_64", and a list that may have apptainer, singularity, podman
	and docker.

*labels*
	An object with the peer's labels.

*closed*
	The reason why the peer accepts no new jobs.

*up_since_ms*, *unreachable_since_ms*
	The times at which the peer came up and became unreachable.

*cpus*, *cpus_held*, *memory_bytes*, *memory_held_bytes*
	The offered and the reserved CPUs and memory.

*devices*
	A list of objects with *id*, *name*, *usable*, *problems*, *withdrawn* (faulty,
	unavailable, drained or null), *drained*, *busy* and *outside_bytes*, the memory that
	programs outside gpl hold. A faulty or unavailable card is not *usable*, and the first of
	its *problems* is the reason.

*awaits_gpus*
	True while the peer waits for its driver to list its GPUs.

*holds*
	The GPUs that jobs hold: a list of objects with *device*, *slice*,
	*shared_memory_bytes*, *holder*, *since_ms* and *ends_by_ms*.

*reservations*
	Those of *gpl peers reserve* that have not ended: a list of objects with *number*,
	*device* (null for the whole machine), *for* (a list of people), *maintenance*, *from_ms*,
	*until_ms*, *reason* and *by*.

*drain_deadlines*
	A list of objects with *device*, *at_ms* and *by*.

# EXIT STATUS

0 on success; 1 if there is no such job, the peer does not know the jobs yet, or this machine
is not in a cluster; 2 for a usage error; 125 if no peer responds.

# EXAMPLES

```
gpl status
gpl status 12
gpl status --dir . --search 'lr 0.01' --since 7d
gpl status --all --json | jq '.jobs[] | select(.failed > 0) | .job'
```

# SEE ALSO

*gpl-explain*(1), *gpl-logs*(1), *gpl-peers*(1), *gpl-submit*(1), *gpl-wait*(1)
