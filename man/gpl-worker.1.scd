gpl-worker(1)

# NAME

gpl-worker - start, stop or restart this machine's worker

# SYNOPSIS

*gpl worker* [_OPTIONS_]++
*gpl worker stop*|*restart*

# DESCRIPTION

*gpl worker* runs this machine's peer and offers the machine's resources to jobs. The
peers of a cluster share one queue, start jobs where resources are free, and store their
output. Commands run by the same user or by root connect to the peer through a socket in
the state directory.

By default the whole machine is offered. *gpl.toml*(5) can restrict this, and options
override that file. Jobs run as the user who started the worker. The worker prints a
warning if that user is root. The system worker uses other accounts; see ISOLATION.

Jobs and their outcomes are written to disk before they are acknowledged. A crash or power
loss does not lose an acknowledged job or run it twice. If the disk is full, running jobs
continue, and new ones are rejected unless *gpl* can make room; see *gpl-data*(1).

# CREATING AND JOINING A CLUSTER

If the state directory already belongs to a cluster, the worker rejoins it. Otherwise:

*gpl worker*
	Creates a cluster, and a key if there is none; see *gpl-key*(1). If a peer with the
	same key responds within 2 seconds, the command fails and suggests *--join*.

*gpl worker --join*
	Searches the local network by mDNS until it finds a peer with the same key. It never
	creates a cluster.

*gpl worker --join*=_HOST_:_PORT_,...
	Also contacts the listed peers. Use this where multicast is blocked.

Peers listen on TCP port 7457. If it is taken, they use another port, unless *--listen* or
the configuration specifies one. Every permanent peer keeps a connection to every other. It uses the
addresses that their connections come from, and never an address that is valid only on the
other machine.

Every peer has a full copy of the cluster state. A cluster of one or two peers has one
voter, a cluster of three to six has three, and a larger cluster has five. Machines
without a battery, with a wired connection and with the longest uptime are preferred. The
cluster operates while a majority of the voters is reachable, so three peers tolerate the
loss of any one. A peer that is asked to stop first transfers leadership and gives up its
vote.

# GPUS

The worker samples its GPUs every 2 seconds. A card that is faulty, or whose driver fails,
gets no new tasks. It returns by itself when it has been healthy for a few seconds, or for
longer if it has failed repeatedly. The log and *gpl doctor* give the driver's reason. With
*sample_gpus = false* in *gpl.toml*(5), the worker probes the cards every 30 seconds, and
after a task on one of them has failed. Events that *nvidia-smi* prints between samples,
such as Xid errors, go to the log, at most one line a minute.

Jobs wait for a card that has worked before, even before a restart of the worker, and for
one that *--offer* or *devices* names. They are refused if they need any other unusable
card. To make the worker forget a card that was removed, restart it while the driver
works, or uninstall *nvidia-smi*. *--offer* can also leave the card out.

If the driver has not listed the GPUs 4 seconds after the start, the worker offers its
CPUs, and GPU jobs wait. Below feature level 4, the whole worker waits instead.

When a card vanishes, the driver may renumber the others. NVIDIA cards keep their IDs until
the worker has forgotten the missing card and no job uses a GPU. Other renumbered cards
get no new tasks until no job uses a GPU, and then take the driver's numbers.

A card is _busy_ when programs outside *gpl* hold more than half of its memory; see
*busy_gpus* in *gpl.toml*(5). The memory of jobs, warm interpreters and local runs never
counts, whoever started them. While one of these has the card, further outside use is
noticed only if the driver lists its processes, which it may not do in a container or in
WSL. There, a card that stays full for two samples while commands of under a second follow
each other on it counts as busy until it has been seen without a job. If that turns out to
be wrong, the rule is off for an hour.

If *CUDA_VISIBLE_DEVICES* is set and not empty, the worker offers only the NVIDIA cards
that it selects, unless *--offer* or *devices* is given.

To take one card out of service, see *drain* in *gpl-peers*(1).

# EPHEMERAL WORKERS

*gpl worker --ephemeral* serves one batch job, container or spot machine. *gpl-pool*(1)
starts such workers automatically.

It joins with a single-use ticket for the role worker, and never votes. It tries to reach
the cluster for its idle timeout, but for at least 10 and at most 60 seconds.

It offers only its allocation: the GPUs in *CUDA_VISIBLE_DEVICES* or its equivalent, and
the CPUs and memory that its cpuset, its cgroup and Slurm's variables allow. Jobs do not
inherit the engine's variables. It ignores the settings of *gpl.toml*(5) for resources,
hours and networking, because a shared home directory may have those of another machine.
If *CUDA_VISIBLE_DEVICES* names GPUs and the driver fails, it waits up to 3 minutes for the
driver before it joins.

Its state is in a new directory, which it deletes at exit. Several can run on one machine.
It reports the end of a task only after a permanent peer has stored the task's log and
output files.

A job with a time limit is assigned to it only if that limit ends before the handover. The
handover begins a tenth of *--time-limit* before the end: at least 20 seconds and at most
5 minutes, but no more than half of the limit. SIGTERM, SIGUSR1, SIGINT and SIGHUP also
begin it. The worker then stops its jobs, saves their checkpoints, requeues them and
leaves the cluster. It gives up after 10 minutes, or at a second SIGINT.

*gpl worker stop* and *restart* do not apply to an ephemeral worker. *--detach* is refused
inside a Slurm job, which could end while the worker still runs.

# COPIED STATE DIRECTORIES

The worker rejects a state directory that was copied, restored or moved to another disk,
because running it beside the original would run jobs twice. If the original is
permanently gone, delete _peer/inode_ in the directory. On a file system with unstable
inode numbers, such as FAT or sshfs, write *any* into that file.

A copy of a whole disk is detected only when the two peers meet. The later one then exits
and prints both addresses. A copy taken while an array was running may repeat the tasks
that were running at that time.

# THE KEEPER

A separate process, the keeper, supervises jobs and records their output and exit codes.
If the peer stops, crashes or is killed, jobs keep running under the keeper. The next *gpl
worker* reattaches to them, even if it is a newer version. Attached clients see only a
pause. The keeper exits when it has neither a peer nor a started job.

If the keeper is killed, each job's guard (see *gpl-run*(1)) terminates the job, which is
reported as lost. If the keeper and a guard are killed at the same time, that job's
processes may keep running.

# RESTARTING AND UPGRADING

*gpl worker restart* replaces the running worker with the binary that runs the command.
The worker keeps its options, environment and working directory, and its jobs keep
running. If the options or the configuration are no longer valid, the command fails and
leaves the worker running. A problem that shows only at the start, such as a port in use,
leaves it stopped; the command then prints the reason.

The worker executes the new binary itself, so it keeps its user, limits and cgroup, and in
the foreground also its process ID. A worker of *gpl* 0.1.0 cannot do that. If a systemd
unit named _gpl\*_ runs it, the command runs *systemctl restart*, which starts the unit's
own binary. Otherwise it stops the worker and starts a new one in the background. Under
any other supervisor, restart a 0.1.0 worker through that supervisor instead.

To upgrade a cluster, install the new binary and run *gpl worker restart* on one machine
at a time. The keeper of the old release is replaced the first time that it has no running
job. Once every peer supports a new _feature level_, the cluster moves to it, and older
releases can no longer be peers. To prevent that, set *max_feature_level* in
*gpl.toml*(5).

# OTHER USERS

The system unit runs one worker for all members of the group _gpl_, with the options in
*GPL_WORKER_OPTIONS* of _/etc/default/gpl_. *systemctl reload gpl-worker* restarts it. See
SYSTEM WORKER in *gpl*(1).

Several users can each run a worker on one machine. A worker reports the others when it
starts. The workers share one account of devices, CPUs and memory. A job waits for
resources held by another user's jobs, and *gpl explain* names that user. The queues are
separate, so one user's long queue can keep another user waiting until it is empty. Local
runs, and jobs whose worker is stopped, reserve only their devices.

# ISOLATION

The system worker runs each owner's jobs under a separate account without capabilities.
This needs the capabilities of its unit, Linux 5.12, and _/var/lib/gpl_ on a file system
with ID-mapped mounts, such as ext4 or XFS. Otherwise jobs fail to start, unless
*isolate_jobs* is false in *gpl.toml*(5). See _docs/isolation.md_.

An owner gets a generated account unless _/etc/gpl-accounts_ has a line for them:

	_OWNER_ _ACCOUNT_ [_UID_ _GID_,... _HOME_]

_OWNER_ is *member:*_NAME_, *client:*_KEY_, or *local:*_USER_ with the name or ID of a user
who submits on this machine. The file _/var/lib/gpl/accounts/UID/owner_ shows the key of a
client that has run a job. Without the last three fields, the account must be in
_/etc/passwd_. The accounts root and gpl are refused. *#* starts a comment.

The table must be a regular file that the worker can read and only root can write to. Its
limits are 1 MiB, and 4096 bytes per line. Changes apply to jobs that start afterwards. No
job starts while the table is invalid.

# LIMITS

A task's processes may together use the memory that its job requested with *--memory*.
Their number is limited by *--max-processes*. A task that exceeds a limit gets a warning on
its standard error, or SIGKILL with *--limits enforce*.

The worker enforces limits with cgroup v2 if its unit delegates one, which needs systemd
254. Otherwise it samples the processes every 0.1 to 5 seconds, and counts shared pages
once. If the machine runs out of memory, the kernel kills jobs before the worker.

# SIGNALS

SIGTERM, SIGINT, SIGHUP
	The peer exits, and its jobs keep running under the keeper. *gpl worker stop* sends
	SIGTERM and waits for the exit. To let the jobs finish first, use *gpl peers drain*.

SIGUSR1
	The worker executes the file that it was started from again, with the same options.

# OPTIONS

*--offer* _DEVICES_
	Offer only these devices: a comma-separated list of IDs and kinds such as
	*cuda:0,rocm*, or *all* or *none*. Default: all; see GPUS. A device that does not exist
	is an error. If NVIDIA's driver fails or takes more than 10 seconds, the worker starts
	and waits for the named cards.

*--cpus* _N_
	Offer at most _N_ CPUs. Default: all that the worker may use.

*--memory* _SIZE_
	Offer at most this much memory, such as 24Gi. Default: all.

*--limits* *warn*|*enforce*
	Warn about or kill a job that exceeds a limit. Default: *warn*, but *enforce* for the
	system worker.

*--max-processes* _N_
	Allow each task this many processes and threads, at most 4194304. 0 means no limit.
	Default: 16384.

*--ephemeral*
	See EPHEMERAL WORKERS. The next four options need it.

*--ticket-file* _FILE_
	Read the output of *gpl invite* _NAME_ *--role worker* from _FILE_, or from standard
	input if it is *-*. By default, the worker requests a ticket with this account's key,
	from the peers in *--join* if there are any. If that fails, it reads standard input.

*--time-limit* _DUR_
	Hand back the jobs before _DUR_ has passed. At least 1s. Slurm's limit applies if it is
	shorter. Default: Slurm's limit, or none.

*--idle-timeout* _DUR_
	Leave after _DUR_ without jobs. At least 1s. Default: 5m.

*--scratch-dir* _DIR_
	Create the state directory in _DIR_. Default: *SLURM_TMPDIR* or *TMPDIR* if it is on a
	local file system, or else _/tmp_.

*--join*[=_HOST_[:_PORT_],...]
	Join the cluster on the local network, or that of the listed peers. Install the
	cluster key first with *gpl key set*. The worker searches until it finds the cluster,
	also with *--detach*. Ctrl-C ends the search and the worker.

*--listen* _ADDR_:_PORT_
	Accept peers and clients only at this address. Default: all addresses, on port 7457,
	or on a free port if that one is taken.

*--detach*
	Run in the background. The command returns once the peer is ready or has failed to
	start. The default log is _peer.log_ in the state directory.

*--log* _FILE_
	Append the log to _FILE_ instead of standard error. At 8 MiB the log is renamed to
	_FILE_.old and a new one is started. The same applies to _peer.log_.

*--log-level* _LEVEL_
	*trouble*, the default, logs warnings and errors. *info* also logs normal events.

*-h*, *--help*
	Print a usage summary.

The option *--system* is reserved, and this version rejects it.

# EXIT STATUS

*0*
	The worker was stopped or left its cluster. With *--detach*, it is ready.

*1*
	The worker cannot run, for example because another one is running, the log file cannot
	be opened, or a cluster with this key exists and *--join* was not given. For *stop*
	and *restart*, no worker is running or the operation failed. An ephemeral worker could
	not join, was removed, or left without reaching its cluster.

*2*
	The usage is invalid, *--join* was given without a cluster key, or the offer exceeds
	the machine's resources.

# FILES

These files are in the state directory, _~/.local/state/gpl/MACHINE_. See *gpl*(1).

_peer.sock_
	The socket for local clients, with mode 0600. If the path is too long for a socket,
	one in _/tmp/gpl-UID_ is used.

_peer/_
	The peer's identity, its write-ahead log (see *gpl-wal*(5)), its known and drained
	GPUs, and the last 256 Python environments that jobs selected by path.

_attempts/_
	The logs and output files of jobs that ran here.

_mirrors/_
	Copies of the logs of jobs that run or ran on other machines.

_copies/_
	Second copies of the output files of jobs that ran on other machines.

_pools/_
	The tickets and logs of the workers of the pools that this peer drives.

_store/_
	The staged input files of jobs.

_peer.log_
	The default log with *--detach*.

# NOTES

systemd ends a user's processes and services at the last logout, unless lingering is
enabled with *loginctl enable-linger*. *gpl worker --detach* and *gpl doctor* warn if it
is disabled.

As process 1 of a container, the worker reaps orphaned processes.

# EXAMPLES

```
gpl worker --detach
gpl worker --join --detach
gpl worker --offer cuda:0 --cpus 8 --memory 24Gi
```

# SEE ALSO

*gpl*(1), *gpl-coordinator*(1), *gpl-key*(1), *gpl-status*(1), *gpl-peers*(1),
*gpl-pool*(1), *gpl-leave*(1), *gpl-doctor*(1), *gpl.toml*(5)
