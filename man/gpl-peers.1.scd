gpl-peers(1)

# NAME

gpl-peers - list, add, drain, reserve or remove peers, or recover a cluster

# SYNOPSIS

*gpl peers* [_OPTIONS_]++
*gpl peers* [_OPTIONS_] *add* ssh://[_USER_@]_HOST_[:_PORT_]++
*gpl peers* [_OPTIONS_] *drain*|*resume* [_PEER_] [_GPU_]++
*gpl peers* [_OPTIONS_] *reserve* _PEER_ [_GPU_]++
*gpl peers* [_OPTIONS_] *unreserve* _PEER_ [_NUMBER_]++
*gpl peers* [_OPTIONS_] *forget* _PEER_++
*gpl peers* [_OPTIONS_] *recover*

# DESCRIPTION

Without a subcommand, *gpl peers* lists the machines of the cluster with their state and
reserved resources, as *gpl-status*(1) does. With several machines, it also shows each
one's consensus role (leader, voter or learner), its labels, and the address at which the
queried peer is connected to it, if any. The role is in the PART column. A narrow
terminal omits columns, starting with the memory. A second table lists any reservations.

```
PEER  STATE    PART     ADDRESS        GPUS IN USE  LABELS  VERSION
lab1  up 3h    leader   10.0.0.7:7457  1/2 cuda     -       0.5.1
lab2  drained  learner  10.0.0.8:7457  -            rack=2  0.5.0
```

_VERSION_ is the release of each peer, followed by that of its keeper while an older one
still runs jobs.

_PEER_ is a name, or an ID if several peers have that name. The default is the queried
peer: this machine's, or else the one that *gpl-run*(1) would connect to. The subcommands
require the cluster key or ownership of the queried peer. With *--peers* ssh://_HOST_,
_PEER_ has no default.

_TIME_ is *now*, a duration such as *2h*, or a local time: _YYYY-MM-DD_, _HH:MM_[:_SS_] of
today, or both. It must not be in the past. A duration is at most 36,500 days.

# COMMANDS

*add*
	Make _HOST_ a worker of the cluster, using *ssh*(1). Only administrators can add a
	machine. _HOST_ must be able to connect to the queried peer's port.

	_HOST_ needs a *gpl* on its PATH or in _~/.local/bin_. Its version may differ from this
	one only in the last digit. If there is none, this binary is
	copied to _~/.local/bin/gpl_. That requires the same operating system and architecture,
	or *--binary*.
	The copy is checked with *sha256sum*(1) and then renamed. An existing file is not
	replaced.

	The machine joins under its host name and does not get the cluster key; see
	*gpl-invite*(1). With the default role, worker, it never votes and stores no second copies,
	and its jobs cannot submit jobs or make remote Python calls. The command warns if the
	queue then still depends on one machine. Its ticket is valid for 10 minutes and is
	passed on standard input. The command then runs *gpl worker --detach* there, and waits
	up to 30 seconds for the peer to be up. A machine that is already a peer keeps its
	role, and its worker is started if it is down.

*drain*
	Stop starting jobs on the peer, and wait until none is running there. Use it before
	maintenance or removal. The command lists up to 20 of those jobs, and their owners get
	a notice. Without *--deadline*, they finish normally, and each slot of an array may
	still start its next task. The peer keeps draining if you interrupt the command, and
	stays drained across restarts until *resume*. Replicas of services move to machines that
	have room; see LOST AND DRAINED MACHINES in *gpl-serve*(1).

	With a _GPU_, such as *cuda:1*, drain only that card. The command returns when the card
	has no tasks and the worker has stopped sampling it, so that it can be reset. Jobs that
	fit only on that card wait.

	Root and the worker's account can always drain their own machine, even if it has the
	role worker.

*resume*
	Allow jobs to start on the peer and on all of its GPUs again, or only on _GPU_. The
	worker probes its GPUs at once. This also cancels the deadline.

*reserve*
	Keep the peer, or one of its GPUs, for the people in *--for*, or for *--maintenance*.
	Only administrators can change reservations. See RESERVATIONS.

*unreserve*
	Remove a reservation. If the peer has several, give a _NUMBER_ from *gpl peers*.

*forget*
	Remove an unreachable peer from the cluster. Its attempts end as lost, or are retried
	elsewhere if they have *--on-loss retry* or belong to a service.

	If the cluster has no majority and _PEER_ is its only unreachable voter, the command
	offers to run *recover* first; see RECOVERY. It fails if you decline, if there is no
	terminal, or if you may not run *recover* there.

	If any of its attempts holds a lease, removal waits until the lease expires, which
	takes 3 minutes. Until then the peer is listed as "being removed", or as "given up" in
	JSON. A change of leader does not cancel the removal, but a response from the peer
	does. A peer that returns after removal joins as a new member and terminates the jobs
	that it was still running.

*recover*
	Make this machine's peer the only voter, so that the cluster continues with this
	peer's copy of the queue. Use it only when the other voters are switched off or lost: the
	leader of two machines, or two of three machines. It is refused while there is a
	leader, unless that is this peer, which was restored from a backup within the last day
	and is connected to no other. Read RECOVERY first.

# RESERVATIONS

A job starts only where the reservations admit it for its whole *--time-limit* and
*--grace*. A job without a time limit is therefore kept out by every future reservation that
excludes its owner. This also applies to administrators' jobs.

A reservation for people admits their jobs, and everybody's *--preemptible* jobs. The
regular jobs of those people preempt the latter. Their jobs prefer the reserved machine, and
other jobs prefer unreserved ones. Other people's regular jobs that already run there continue;
stop them with *drain --deadline*. Replicas of services move if another machine has room,
from 10 minutes before the start.

Maintenance admits no job. A preemptible job may start until its grace period no longer
fits before it. The leader stops the remaining jobs early enough for their grace periods to end
at the start.

A job that no reservation will ever admit is refused, unless it has *--allow-pending*.
Maintenance without an end only makes jobs wait. A reservation of a GPU does not affect
jobs without GPUs.

Where reservations overlap, only one applies. These rules decide, in order:

. Maintenance comes first.
. The one that ends first applies, so a loan overrides a permanent reservation.
. That of a GPU overrides that of its machine.
. The newest applies.

A new reservation replaces one for the same machine or GPU if both have the same start, and
the same people or the same end. Starts in the past count as equal. Maintenance replaces
only maintenance.

A machine has at most 32 reservations, and loses them when it leaves the cluster.

# STOPPED JOBS

A drain's deadline and maintenance stop a job as its time limit would, with its *--signal*,
*--grace* and *--checkpoint*. These jobs are then queued again without using a retry:

- Jobs with *--preemptible*.
- Replicas of services. Their connections get up to 30 seconds first.
- Batch scripts, unless they have *--no-requeue*.
- Other jobs with *--checkpoint*, *--on-loss retry* or *--on-loss restart*, except sessions
  and jobs that read standard input.

Any other attempt ends as timed out, with exit code 124, and *--retries* applies. An attempt
that exits after its *--signal* counts as stopped, whatever its exit code, and a stop that has
started cannot be called off.

The default grace period is 30 seconds. It is extended to at most 5 minutes while the job
writes to its checkpoint.

A drain starts the stop at its deadline. Maintenance starts it early enough to end on time,
except for a job whose time limit ends it first. On any machine, *max_grace* in *gpl.toml*
limits how long a stop takes, and so how long a guest can keep the owner waiting (default: 1h).

*gpl-status*(1) shows the time of the stop. A job that is not preemptible also gets a notice
on its standard error. Maintenance is announced up to 24 hours ahead.

A deadline uses the drained machine's clock, and survives a restart. It also applies
while the cluster has no leader, but preemptible jobs then run until the deadline too.

# RECOVERY

Recovery can discard accepted jobs and can run jobs twice.

- Revocations and a key rotation that the recovered peer had missed are undone, so check
  *gpl members*. A returning peer repeats the revocations that it knows, except those of
  machines with the role admin. Peers that have retired the key do not follow a peer that
  the rotation excluded. A machine with the role worker cannot recover a cluster.
- Peers that return, or that were only disconnected, follow the recovered peer. Changes
  that only they had accepted are discarded. Their old log is kept as
  _peer/log-before-..._ in their state directory. The unfetched output files, checkpoints
  and spawned values of discarded jobs move to the private queue there; see *gpl-history*(1). So do
  those of jobs that were deleted while that peer was away.
- Make sure that the other voters are gone. If a majority of them restarts and does not
  reach the recovered peer within 5 seconds, it continues on its own and may run queued
  jobs a second time.
- Recovery skips one million job numbers, so that new jobs are not confused with those of
  the former voters.
- Run *recover* on one machine only. If two peers recover, one yields when they meet, and
  both will have used the same job numbers.
- Tasks that were assigned to a returning peer continue, keep the outcome that they had
  there, or are lost. Only *--on-loss retry* runs them again.
- In a cluster of two, the leader continues alone if the other peer does not respond for
  one second. If the leader dies before the other has caught up, the survivor does not
  know the latest assignments. It considers those tasks queued and runs them a second
  time.

With exactly two machines of the role admin, a machine of the role worker may hold the
only second copy of the latest changes to the queue. Recovery then loses those changes.
Three admin machines avoid this.

# OPTIONS

*--role* *worker*|*admin*
	With *add*, the machine's role. An admin machine is fully trusted: it may vote and store
	second copies. To change a worker to admin, first run *gpl leave* on it, and *gpl revoke*
	with its name. Default: worker.

*--binary* _FILE_
	With *add*, a build of gpl for the platform of _HOST_, as in *gpl-init*(1).

*--no-wait*
	With *drain*, return without waiting for running jobs.

*--deadline* _TIME_
	With *drain*, stop preemptible jobs now, and all others at _TIME_. Their grace periods
	start then. See STOPPED JOBS. A later *drain* keeps the deadline unless it gives a new one.

*--for* _NAME_,...
	With *reserve*, the people, as *gpl-usage*(1) names them. May be repeated, up to 2,048
	bytes in all, with a separator for each name. An unknown name causes a warning.

*--maintenance*
	With *reserve*, admit nobody, and stop the remaining jobs.

*--from* _TIME_
	With *reserve*, the start. Default: now.

*--until* _TIME_
	With *reserve*, the end, before the year 2900. A duration counts from the start.
	Default: none.

*--reason* _TEXT_
	With *reserve*, up to 200 bytes that everybody can read.

*--json*
	Print {"schema": 1, "feature_level": N, "peers": [...]}. Each element has *peer*,
	*id*, *state*, *part* (the consensus role), *address*, *labels* and the other keys
	described in *gpl-status*(1).

*--quiet*
	Print only the peers' names, one per line, and errors.

*--peers* _HOST_[:_PORT_],...
	Connect through these peers. See *--peers* in *gpl-run*(1).

*-h*, *--help*
	Print the common options on one screen (*-h*), or all options (*--help*).

# EXIT STATUS

*0*
	Success.

*1*
	The peer does not exist, permission was denied, or the peer was resumed while *drain*
	was waiting. For *add*, one of its steps failed. For *reserve* and *unreserve*, the
	change was refused.

*2*
	Usage error.

*125*
	No peer is reachable.

# EXAMPLES

```
gpl peers
gpl peers add ssh://ana@lab2
gpl peers drain && sudo reboot
gpl peers resume
gpl peers drain lab2 cuda:1 --deadline 30m
gpl peers reserve lab2 --for ana,bob
gpl peers reserve lab2 --maintenance --from '2027-03-01 08:00' --until 4h
gpl peers forget old-desktop
gpl peers recover
```

# SEE ALSO

*gpl-status*(1), *gpl-worker*(1), *gpl-leave*(1)
