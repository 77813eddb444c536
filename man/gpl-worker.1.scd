gpl-worker(1)

# NAME

gpl-worker - lend this machine to jobs

# SYNOPSIS

*gpl worker* [_OPTIONS_]++
*gpl worker stop*++
*gpl coordinator* [_OPTIONS_]

# DESCRIPTION

Runs the peer of this machine: with the other peers of its cluster it queues jobs, starts them where there is room, and
keeps what they write and make. *gpl run* and the other commands of the same user, and of root, ask it through a socket
in the state folder. *gpl coordinator* is the same and lends nothing: it queues and remembers.

It lends what *gpl.toml*(5) says, else all of the machine; options count for more. Jobs run as the user who started
it: as root if that is root, which a line says.

The queue, and how each job ended, are on disk before anybody is told: a crash or a power loss forgets no job that
was acknowledged, and runs none twice. Where the disk is full new jobs are refused, and those that run go on.

# ITS CLUSTER

A state folder that belongs to a cluster takes it up again. One that does not:

*gpl worker*
	Founds a cluster, and makes its key, *gpl-key*(1), if there is none. When a peer with this key answers within 2
	seconds it is an error: *--join* was meant.

*gpl worker --join*
	Looks for a peer with this key on the local network, by mDNS, and goes on looking until it has found one. It never
	founds a second cluster.

*gpl worker --join*=_HOST_:_PORT_,...
	The same, and asks these peers too, which it needs where multicast is blocked.

Peers listen on TCP port 7457 (another one, if that is taken, unless *--listen* or the configuration names it) and keep
a link with each other, at the addresses that their connections come from: never at one that only a machine itself has.
Every peer has the cluster's whole state. Of one or two peers one votes, of three or more three, of seven or more five;
machines without a battery, on a wire, and longest up are chosen. With a majority of the voters the cluster goes on:
with three peers any one may be lost.

When the process is told to end it hands over what it leads and gives up its vote first.

A state folder that is a copy, or was moved to another disk or restored, is refused: beside the original it would run jobs
twice. If that is gone for good, remove _peer/inode_ in it; on a file system whose inode numbers change (FAT, sshfs) write
*any* into that file. A copy of a whole disk is noticed only when the two meet: the
later one ends, and names both addresses. A copy that was taken while an array ran may run tasks of that moment again.

# HOW JOBS OUTLIVE IT

A small process of its own, the keeper, holds the jobs, what they write and their exit codes; each job has a guard,
*gpl-run*(1). When the peer ends, by a signal, a crash or *kill -9*, the jobs go on with the keeper; the next
*gpl worker*, also one of a newer version, takes them up, and whoever followed one sees a pause. The keeper ends when
there is neither a peer nor a job that has begun.

When the keeper is killed the guards end their jobs, which are told as lost. Keeper and guard killed at the same
moment is not covered: the processes of that job may go on.

# OTHER USERS

Several users may each run a worker on one machine; the later one says so when it starts. Devices, processors and memory
are counted once for all: a job waits for what another user's jobs hold, and *gpl explain* names that user. There is no
common queue: one user's long queue can keep another waiting until it is empty. Runs without a worker, and jobs whose worker is stopped, hold their devices only.

# SIGNALS

*gpl worker stop* sends the worker SIGTERM, and waits for its end; exit 1 when none runs.

SIGTERM, SIGINT, SIGHUP
	The peer ends, and leaves its jobs to the keeper. To let them end first: *gpl peers drain*.

# OPTIONS

*--join*[=_HOST_[:_PORT_],...]
	Joins the cluster on this network, or of these peers; see above.

*--listen* _ADDR_:_PORT_
	Listens for other peers and clients at this address alone.

*--offer* _DEVICES_
	The devices that it lends: ids and kinds with commas between (*cuda:0,rocm*), *all* or *none*.

*--cpus* _N_
	Lends at most so many processors.

*--memory* _SIZE_
	Lends at most so much memory: 24Gi.

*--detach*
	Goes on in the background: returns once it serves, or cannot. Its log is _peer.log_ in the state folder.

*--log* _FILE_
	Appends its log to _FILE_, instead of standard error. At 8 MiB it is renamed to _FILE_.old, and begun anew, as
	_peer.log_ is.

*--log-level* _LEVEL_
	*trouble*: what went wrong, the default. *info*: what happens, too.

*--help*
	Prints a summary.

*gpl coordinator* has no *--offer*, *--cpus* and *--memory*. An option of a later version is refused by name:
*--system*.

# EXIT STATUS

0: it was told to end, or to leave; with *--detach*: it serves. 1: it cannot serve, as when another one runs here
already, or a cluster with this key is there and it was to found one; standard error says why. 2: usage, no key to join
with, or it was to lend more than there is.

# FILES

In _~/.local/state/gpl/MACHINE_ (_XDG_STATE_HOME_ takes the place of _~/.local/state_):

_peer.sock_
	Where it listens, mode 0600. A path that is too long for a socket is replaced by one in _/tmp/gpl-UID_.

_peer_
	Who it is, and the log of the cluster, *gpl-wal*(5).

_attempts_, _mirrors_
	What jobs write and make; copies of what those write that run elsewhere.

_store_
	The files that jobs run on.

_peer.log_
	The log of *--detach*.

# NOTES

systemd ends what a user has started at the user's last logout, user services included. *loginctl enable-linger*
keeps them; *gpl worker --detach* and *gpl doctor* say when that is off.

As process 1 of a container it waits for orphans, as an init does.

# EXAMPLES

```
gpl worker
gpl worker --detach
gpl worker --join --detach
gpl worker --offer cuda:0 --cpus 8 --memory 24Gi
```

# SEE ALSO

*gpl*(1), *gpl-key*(1), *gpl-status*(1), *gpl-peers*(1), *gpl-leave*(1), *gpl-doctor*(1), *gpl.toml*(5),
*gpl-architecture*(7)
