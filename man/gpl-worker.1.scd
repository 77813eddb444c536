gpl-worker(1)

# NAME

gpl-worker - start, stop or restart this machine's worker

# SYNOPSIS

*gpl worker* [_OPTIONS_]++
*gpl worker install* [_OPTIONS_]++
*gpl worker stop*|*restart*|*uninstall*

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

If the state directory already belongs to a cluster, the worker rejoins it. It also continues
a private queue, unless it joins another cluster; see *gpl*(1). Otherwise:

*gpl worker*
	Creates a cluster, and a key if there is none; see *gpl-key*(1). If a peer with the
	same key responds within 2 seconds, the command fails and suggests *--join*.

*gpl worker --join*
	Searches the local network by mDNS until it finds a peer with the same key. It never
	creates a cluster.

*gpl worker --join*=_HOST_:_PORT_,...
	Also contacts the listed peers. Use this where multicast is blocked.

Peers listen on TCP port 7457. If it is taken, they use another port, unless *--listen* or
the configuration specifies one. They use the addresses that each other's connections come
from, and never an address that is valid only on the
other machine.

Every peer has a full copy of the cluster state. A cluster of one or two peers has one
voter, a cluster of three to six has three, and a larger cluster has five. The cluster
operates while a majority of the voters is reachable, so three peers tolerate the loss of
any one. A peer that is asked to stop first transfers leadership and gives up its vote.

Voters need direct links to each other, so a cluster may have fewer. Machines are preferred
that have no battery, accept connections, are wired and have the longest uptime, in that
order. A voter with a battery loses its vote after 3 seconds of silence, unless the leader
has a battery too or needs it for a majority. See also *vote* in *gpl.toml*(5).

## Links

Two peers have a direct link if either can connect to the other. Otherwise a permanent peer
that both can connect to relays their encrypted traffic. A relay carries at most 1,024
connections, 256 of them from one peer, and buffers 64 KiB in each direction of each. The
nodes of a job with *--nodes* are never relayed.

A relay may have the role worker. It sees which peers communicate, when and how much, and can delay
or cut their connections. It cannot read or change their traffic. It relays only between peers that
have a direct link to it, and never to another address.

With up to 16 permanent peers, each keeps a link to every other. In a larger cluster,
only the voters and two _standbys_ do. The others connect to each other on
demand, and receive changes of the cluster state late unless they need them. A command on
such a peer may wait up to 2 seconds for it to catch up.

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
CPUs, and GPU jobs wait.

When a card vanishes, the driver may renumber the others. NVIDIA cards keep their IDs until
the worker has forgotten the missing card and no job uses a GPU. Other renumbered cards
get no new tasks until no job uses a GPU, and then take the driver's numbers.

A card is _busy_ when programs outside *gpl* hold more than half of its memory; see
*busy_gpus* in *gpl.toml*(5). The memory of jobs, warm interpreters and private queues never
counts, whoever started them. While one of these has the card, further outside use is
noticed only if the driver lists its processes, which it may not do in a container or in
WSL. There, a card that stays full for two samples while commands of under a second follow
each other on it counts as busy until it has been seen without a job. If that turns out to
be wrong, the rule is off for an hour.

On a GH200 or GB200, the driver counts the file cache of Linux as used memory. On a GB10, it reports
no total. On these cards, *gpl* counts only the processes that nvidia-smi lists, so a worker in a
container misses those outside it.

A card is unavailable until its NVLink fabric is ready. Older cards and drivers do not report that
state, so start the worker after _nvidia-fabricmanager.service_, as the system unit does.

If *CUDA_VISIBLE_DEVICES* is set and not empty, the worker offers only the NVIDIA cards
that it selects, unless *--offer* or *devices* is given.

To take one card out of service, see *drain* in *gpl-peers*(1).

## Faults

faulty
	NVIDIA's driver reports the card as lost or as needing a reset, cannot get its handle, or
	no longer lists it. Since driver 570, its recovery action also counts. An AMD or Intel
	card has left sysfs, or its device node is gone.

unavailable
	*nvidia-smi* fails, takes over a minute to start, or stops responding for 15 seconds. For
	AMD and Intel, a read of sysfs hangs for 15 seconds.

Missing sensors, ECC counts, a pending row remap and a suspended card are not faults. A
driver that was upgraded without a reboot is noticed within about 30 seconds.

While a card has a fault, the worker runs *nvidia-smi* only briefly every 2 seconds, so
that the card can be reset or the driver reloaded. If *nvidia-smi -r* still finds the card
in use, try again or drain the machine. Without *nvidia-persistenced*, the driver of a
large machine can take tens of seconds to start for each program.

## Hiding other cards

This section applies to a worker with *hide_other_gpus*; see *gpl.toml*(5). Other cards
are hidden if all of these hold:

- The worker can create a mount namespace. Unless it is root, this needs unprivileged user
  namespaces, which Ubuntu 24.04 and most containers deny.
- The driver reports the device node of the job's own card. WSL2 has no node for each
  card.

Otherwise the job runs with the variables alone, and the worker logs "hide_other_gpus has
no effect" once.

When its keeper starts, the worker runs *nvidia-smi -L* with all cards but one hidden. If
that fails only there, jobs with NVIDIA GPUs run without hiding. The worker's log and the
next such job report it.

Hiding prevents accidents and is not a security boundary. It does not separate the MIG
slices of one card or jobs that use *--gpu-share*, and it does not affect programs outside
gpl. A job of a root worker can undo it. Under any other worker, the job runs in a user
namespace, where *sudo* does not work and other users' files appear to belong to nobody.

_/dev/nvidiaN_ stays visible but cannot be opened. The render nodes of AMD cards and
discrete Intel cards are left out of _/dev/dri_. Display nodes and NVIDIA's render nodes
stay. If _/dev/nvidia-uvm_ is missing, a worker runs *nvidia-modprobe -u -c=0*, because
CUDA cannot load that module from a user namespace.

## Special cards

AMD integrated GPU
	Offered with the memory that HIP can allocate. Beside a discrete card, a job gets it only
	with a *--gpu-model* that selects it alone. *--gpu rocm* or a ROCm build is enough if the
	discrete card is another vendor's.

Partitioned AMD card, such as an MI300X
	Each partition is a GPU. If they share one ID, they have no UUID and are named by index.
	That works only if the worker offers all AMD GPUs before them.

Intel integrated GPU
	Not offered.

NVIDIA card in MIG mode
	Assigned by slice, one per job.

Compute mode Exclusive Process
	Runs one job at a time, even with *--gpu-share*, unless an MPS daemon is running.

Compute mode Prohibited
	Unusable.

Cards are named by index. A card in MIG mode and a faulty card make later indexes
uncertain, so the cards after them are named by UUID. So does a card that is outside an
ephemeral worker's allocation or the inherited *CUDA_VISIBLE_DEVICES*. DeepSpeed's launcher
and older versions of vLLM do not accept UUIDs. With *--offer*, the worker also samples the
cards before the offered ones, to notice such a fault.

## Locks

Each assigned GPU has a lock file below _/run/lock_, or else _/tmp_. While the job runs,
systemd-tmpfiles skips these files and the job's *TMPDIR*. Exclude _/tmp/gpl-\*_ from any
other cleaner.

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
handover begins a tenth of *--time-limit* before the end: at least 1 minute and at most
10 minutes, but no more than half of the limit. SIGTERM, SIGUSR1, SIGINT and SIGHUP also
begin it. The worker then stops its jobs, saves their checkpoints, requeues them and
leaves the cluster. It gives up after 10 minutes, or at a second SIGINT.

*gpl worker stop* and *restart* do not apply to an ephemeral worker. *--detach* is refused
inside a Slurm job, which could end while the worker still runs.

# COPIED STATE DIRECTORIES

The worker rejects a state directory that was copied, restored or moved to another disk,
because running it beside the original would run jobs twice. If the original is
permanently gone, delete _peer/inode_ in the directory. On a file system with unstable
inode numbers, such as FAT or sshfs, write *any* into that file. See _docs/operating.md_.

A copy of a whole disk is detected only when the two peers meet. The later one then exits
and prints both addresses. A copy taken while an array was running may repeat the tasks
that were running at that time.

# RESTORING A CLUSTER

_docs/operating.md_ has the commands that back up and restore one machine. In a cluster, that
machine's queue replaces those of the others, which keep their identities, logs and output files.

. Stop the worker on every machine.
. Restore the machine with the newest backup.
. Run *gpl peers recover* there as an administrator, even if it is the leader. The other workers
  must still be stopped.
. Start the other workers. First restore those whose state is damaged from their own backups.
. Remove each machine that has neither its state nor a backup with *gpl peers forget*, and add it
  again.

The queue lacks the jobs that were submitted after the backup, and their numbers can be used again.
If they have ended, their unfetched output files go to the private queues of the machines that store them;
see *gpl-history*(1).

The worker, *gpl status* and *gpl doctor* warn for a day that revocations and key rotations must be
repeated. *gpl* cannot notice that a whole disk or virtual machine was rolled back.

# THE KEEPER

A separate process, the keeper, supervises jobs and records their output and exit codes.
If the peer stops, crashes or is killed, jobs keep running under the keeper. The next *gpl
worker* reattaches to them, even if it is a newer version. Attached clients see only a
pause. The keeper exits when it has neither a peer nor a started job.

If the keeper is killed, each job's guard (see *gpl-run*(1)) terminates the job, which is
reported as lost. If the keeper and a guard are killed at the same time, that job's
processes may keep running. *--on-loss restart* then looks for survivors, and misses one that has
both cleared its environment and left the job's directory.

# RESTARTING AND UPGRADING

*gpl worker restart* replaces the running worker with the binary that runs the command.
The worker keeps its options, environment and working directory, and its jobs keep
running. If the options or the configuration are no longer valid, the command fails and
leaves the worker running. A problem that shows only at the start, such as a port in use,
leaves it stopped; the command then prints the reason.

The worker executes the new binary itself, so it keeps its user, limits and cgroup, and in
the foreground also its process ID.
A private queue that is running is restarted too.

Peers of different releases do not connect to each other, which counts as a loss of contact.
So install the new binary everywhere, and then restart all workers together.
_docs/upgrading.md_ has the steps. A new keeper gets all new jobs. The earlier one finishes
its own, and exits. A keeper older than 0.4.0 must be idle.

The Debian package restarts the system worker, with two exceptions that it reports:

- The new gpl rejects the worker's options or configuration, or the keeper is too old.
- The release changes, and the machine runs a service or a job with *--on-loss retry* or *fail*.

## Stored data

A worker converts the state directory of any earlier release when it starts. That release
cannot open it afterwards. After *kill -9*, a power failure or a full disk, start the worker
again, which repeats or finishes the conversion.

Commit 78f5371, which prints the version 0.1.0 but has no *gpl top*, used another format.
These limits apply only to it:

- The conversion needs free space for a second copy of the log, and for the files of all
  remembered jobs without compression. Cached files that no job needs are dropped.
- If a log entry is too large for the new format, the directory is unchanged. Run one job
  with the old release, then upgrade again.
- *gpl logs --timestamps* and *--since* have no times for its output.
- *gpl status* may omit where and when a job ran, if it ended before the last snapshot.
  *GPL_ATTEMPT* does not count the attempts that were lost before that snapshot.
- It locks GPUs in another place. If several users run workers on one machine, upgrade
  them together.

# STARTING AT BOOT

*gpl worker install* writes the systemd user unit
_~/.config/systemd/user/gpl-worker.service_, enables and starts it, and turns lingering on.
If lingering is denied, the worker runs, and the command prints what an administrator must
run and exits with 1. On macOS it installs an agent; see LAUNCHD.

The unit records this binary's path, the options, and the current *PATH*, *LANG*,
*CUDA_VISIBLE_DEVICES*, *XDG_CONFIG_HOME* and *XDG_STATE_HOME*. None may contain a control
character or invalid UTF-8. Repeating the command replaces the unit and restarts the worker.

A running worker is stopped first, and its jobs continue. Without options, the command
keeps that worker's options. Jobs stay in the login session of a detached worker until its
keeper exits, so a logout or shutdown can still signal them directly.

On a network home directory, the unit is named gpl-worker-_HOST_.service, and starts only
on that host.

*gpl worker uninstall* stops the worker and removes the unit. Running jobs continue, and
lingering stays on. Run it after *gpl leave* too, or the next boot creates or joins a cluster.

# SHUTDOWN

When systemd stops the worker because the machine shuts down, or because the user's service
manager exits, each running job gets one SIGTERM and its *--grace* period. It gets no warning
signal. The job is lost whatever its exit code, and *--on-loss* decides whether it runs again.
Tasks that have not started return to the queue.

The worker then takes up to a minute to store the last checkpoints and to copy them to another
machine. If that fails, for example without a quorum, it does so after the reboot. That also
happens if the worker was not running and its keeper gets SIGTERM.

The units allow 10 minutes for all of this. systemd ends a user's units after 2 minutes, unless
*TimeoutStopSec* of user@.service is raised. A job that is killed then resumes from its
previous checkpoint. Jobs of a detached worker are signalled by systemd too, and may get
SIGTERM twice.

# OTHER USERS

The system unit runs one worker for all members of the group _gpl_, with the options in
*GPL_WORKER_OPTIONS* of _/etc/default/gpl_. *systemctl reload gpl-worker* restarts it. See
SYSTEM WORKER in *gpl*(1).

Several users can each run a worker on one machine. A worker reports the others when it
starts. The workers share one account of devices, CPUs and memory. A job waits for
resources held by another user's jobs, and *gpl explain* names that user. The queues are
separate, so one user's long queue can keep another user waiting until it is empty. Local
runs, and jobs whose worker is stopped, reserve only their devices.

# LAUNCHD

On macOS, *gpl worker install* writes the agent _~/Library/LaunchAgents/gpl.worker.plist_
and starts it. macOS has no system worker.

Restart or upgrade the worker
	*gpl worker restart*.

Stop it until the next login
	*gpl worker stop*.

Start it again
	*launchctl kickstart gui/$(id -u)/gpl.worker*.

Remove the agent
	*gpl worker uninstall*.

Jobs keep running when the worker stops or restarts. Logging out may end them. The log is
_~/Library/Logs/gpl-worker.log_. launchd restarts a failing worker every 10 seconds, even
if its configuration is invalid. The agent's file also sets the jobs' *PATH*.

launchd does not tell the worker why it is stopped. At shutdown, a job may therefore be killed
before its grace period ends, and then resumes from its last periodic checkpoint.

A running job or a warm Python interpreter prevents idle sleep, but closing the lid still suspends
the Mac. If macOS 15 blocks the agent's access to the local network, start the worker from Terminal
or ssh.

# ISOLATION

The system worker runs each owner's jobs under a separate account without capabilities.
This needs _gpl-helper.socket_, Linux 5.12, and _/var/lib/gpl_ on a file system with
ID-mapped mounts, such as ext4 or XFS. Otherwise the worker takes no jobs, unless
*isolate_jobs* is false in *gpl.toml*(5). It checks again every few seconds. The
kernel must allow user namespaces, and NFS and overlayfs have no ID-mapped mounts.

A generated account is named gpl-_NUMBER_, and has a user ID from 2,100,000,000 to 2,109,999,999.
Keep that range free. Its jobs have these rights:

- They can write to their private copy, to *TMPDIR*, and to their home in
  _/var/lib/gpl/accounts/UID/home_. *gpl* never deletes a home by itself, even in *gpl leave*; see
  *gpl-data*(1).
- They have the groups of the user *gpl*, including video and render. To share data with all jobs,
  add *gpl* to a group and restart the worker.
- They can run *gpl* as their owner, but never as an administrator.
- They cannot read the worker's keys and state, or other owners' files, output, secrets and memory.
  Set-user-ID programs gain no privileges.
- They run at their project's path without a user namespace; see ABSOLUTE PATHS in *gpl-run*(1).
  Their files can thus appear at any path outside _/proc_ and _/sys_, but only to themselves.
- They share the network, _/tmp_, _/dev/shm_, disk space and the process list.

Jobs run in an instance of _gpl-helper@.service_, the only part that runs as root. Settings
that restrict all jobs together, such as *MemoryMax=* or *DeviceAllow=*, belong in that
unit: run *sudo systemctl edit gpl-helper@.service*. Limits of the control group apply at
once, and settings such as *ProtectHome=* after a reboot. *gpl doctor* and the worker's log
name restrictions that only _gpl-worker.service_ has.

Jobs get the worker's CPU affinity, niceness, umask and resource limits. The worker
refuses to start under a unit that grants it capabilities.

While a job runs under an existing account, the helper keeps a login session of that account
open, so that a logout does not delete the job's shared memory.

An owner gets a generated account unless _/etc/gpl-accounts_ has a line for them:

	_OWNER_ _ACCOUNT_ [_UID_ _GID_,... _HOME_]

_OWNER_ is *member:*_NAME_, *client:*_KEY_, or *local:*_USER_ with the name or ID of a user
who submits on this machine. The file _/var/lib/gpl/accounts/UID/owner_ shows the key of a
client that has run a job. Without the last three fields, the account is
looked up. The accounts root and gpl are refused. *#* starts a comment.

The table must be a regular file that the worker can read and only root can write to. Its
limits are 1 MiB, and 4096 bytes per line. Changes apply to jobs that start afterwards. While
the table is invalid, the worker takes no jobs. If only one owner's account cannot be found,
that owner's jobs wait.

The owner of a job is a member, otherwise a client key, otherwise a user of one machine.
Overlays of large directories need Linux 5.19; older kernels copy the files. To move _/var/lib/gpl_ to another disk, use a
bind mount instead of a symbolic link.

With *isolate_jobs = false* in _/etc/gpl/gpl.toml_, the worker runs all jobs as *gpl*,
without cgroups. They can then read the key, and can use the helper to act as any job
account. To prevent that, run *sudo systemctl mask --now gpl-helper.socket*.

## Shared accounts

The line *shared-accounts* in _/etc/gpl-accounts_ states that the cluster's system workers
have the same users. The worker then records the name and ID of each user who submits on
its socket, and runs jobs that have such a record under that account. Users with the same
name and ID are one owner. A *local:* line takes precedence on the submitting machine.

Nothing is recorded by a rootless worker, or by a machine with the role *worker*.
Nothing is recorded for an ID below *UID_MIN* of
*login.defs*(5), from 61184 to 65535, or in gpl's own range. A name must have at most 64
letters, digits and characters of *.\_@-*. Jobs without a record, and all jobs on a machine
without the line, get generated accounts.

A job under a shared account has that account's groups except root, and the groups of the
user *gpl*.

## Directory users

An account in _/etc/passwd_ has the groups in _/etc/group_. Any other is looked up with
_/usr/bin/getent_, which may take 5 seconds for each query. Results are kept for 10 seconds.
While a machine cannot find an account, or has another ID for a shared one, the job returns
to the queue, and *gpl explain* gives the reason. With shared accounts, a user whose name the
worker has not been able to look up since its start cannot submit.

## Limitations

- If the path of *--environment* exists only on the worker, only root may be able to write
  to it and its parents, or the worker must already offer it. gpl does not check the files
  inside.
- A job under an account from _/etc/gpl-accounts_ runs *gpl* as that local user, who needs
  the group *gpl* and is not affected by *gpl revoke*. On a machine with the role
  *worker*, jobs can only view status.
- A daemon that a conda activation script starts outlives the job, under the owner's
  account.
- A *--checkpoint* directory is not saved if it is a link to a place outside the job's
  directory.
- Only a job's own copy of _/etc/passwd_ lists its account. If a program such as *useradd*
  replaces the machine's file, the entry is missing for a moment, until the helper adds it again.

# LIMITS

A task's processes may together use the memory that its job requested with *--memory*.
Their number is limited by *--max-processes*. A task that exceeds a limit gets a warning on
its standard error, or SIGKILL with *--limits enforce*.

The system worker and the user unit enforce limits with cgroup v2. Other workers sample
the processes every 0.1 to 5 seconds, and count shared pages once. If the machine runs out
of memory, the kernel kills jobs before the worker.

Under cgroup v2, a job cannot exceed the limit, and does not swap. Its CPU weight is 100
for each of its *--cpus*, up to 10,000. Sampling counts
anonymous, shared and swapped memory. It misses files in _/dev/shm_ that no process has
mapped. Each *gpl exec* command gets the task's limits separately. Conda
activation scripts have no limits. A job's oom_score_adj is 100 above the worker's, within
100 to 1000. It is 1000 while the job exceeds its *--memory*, so the kernel kills that job first.

A job inherits the resource limits of its worker, or of your shell in a plain run, with
two changes:

- The soft limit on locked memory is raised to the hard limit.
- A soft limit of 1024 open files, which is Linux's default, is raised to 65,536 or the
  hard limit. On macOS, 256 becomes 10,240. Any other value is kept.

gpl's systemd units request 65,536 files and unlimited locked memory. A user's unit cannot
exceed the hard limits of that user's service manager. Changed limits take effect when the
worker's keeper starts, so stop the worker while it has no jobs, wait a second, and start
it.

# SIGNALS

SIGTERM, SIGINT, SIGHUP
	The peer exits, and its jobs keep running under the keeper. *gpl worker stop* sends
	SIGTERM and waits for the exit. To let the jobs finish first, use *gpl peers drain*.
	See also SHUTDOWN.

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
	Run in the background. The command returns once the worker can take a job, or has failed
	to start. Without a leader, it returns after 15 seconds, and the log has a warning. The default log is _peer.log_ in the state directory.

*--log* _FILE_
	Append the log to _FILE_ instead of standard error. At 8 MiB the log is renamed to
	_FILE_.old and a new one is started. The same applies to _peer.log_.

*--log-level* _LEVEL_
	*trouble*, the default, logs warnings and errors. *info* also logs normal events.

*--json*
	Print an object that reports success or failure when the command exits. See JSON in
	*gpl*(1).

*-h*, *--help*
	Print the common options on one screen (*-h*), or all options (*--help*).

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
	the machine's resources. Under systemd 248 or newer, also: the state directory is a copy.

# FILES

These files are in the state directory, _~/.local/state/gpl/MACHINE_. See *gpl*(1).

_peer.sock_
	The socket for local clients, with mode 0600. If the path is too long for a socket,
	one in _/tmp/gpl-UID_ is used.

_peer/_
	The peer's identity, its write-ahead log (see *gpl-wal*(5)), its known and drained
	GPUs, the deadlines of drains (_deadlines_), its last options, and the last 256 Python environments that jobs selected by path.

_attempts/_
	The logs and output files of jobs that ran here. Logs of up to 16 KiB share the
	files in _records/_, here and in _mirrors/_.

_caches/_
	The cache directories of jobs; see *gpl-data*(1).

_mirrors/_
	Copies of the logs of jobs that run or ran on other machines.

_copies/_
	Second copies of the output files of jobs that ran on other machines.

_pools/_
	The tickets and logs of the workers of the pools that this peer drives.

_links/_
	The routes and the ssh key of LINKS in *gpl-init*(1).

_store/_
	The staged input files of jobs.

_peer.log_
	The default log with *--detach*.

# NOTES

systemd ends a user's processes and services at the last logout, unless lingering is
enabled, which *gpl worker install* does. *gpl worker --detach* and *gpl doctor* warn if it
is disabled.

As process 1 of a container, the worker reaps orphaned processes.

To try a cluster on one machine, give each further worker its own *XDG_CONFIG_HOME* and
*XDG_STATE_HOME*.

# EXAMPLES

```
gpl worker --detach
gpl worker --join --detach
gpl worker --offer cuda:0 --cpus 8 --memory 24Gi
gpl worker --ephemeral --join=login1 --idle-timeout 10m
gpl invite spot --role worker |
  ssh spot1 gpl worker --ephemeral --ticket-file - --detach
```

# SEE ALSO

*gpl*(1), *gpl-coordinator*(1), *gpl-key*(1), *gpl-status*(1), *gpl-peers*(1),
*gpl-pool*(1), *gpl-leave*(1), *gpl-doctor*(1), *gpl.toml*(5)
