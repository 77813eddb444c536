gpl-peers(1)

# NAME

gpl-peers - list, add, drain, resume or remove peers, or recover a cluster

# SYNOPSIS

*gpl peers* [_OPTIONS_]++
*gpl peers* [_OPTIONS_] *add* ssh://[_USER_@]_HOST_[:_PORT_]++
*gpl peers* [_OPTIONS_] *drain*|*resume* [_PEER_] [_GPU_]++
*gpl peers* [_OPTIONS_] *forget* _PEER_++
*gpl peers* [_OPTIONS_] *recover*

# DESCRIPTION

Without a subcommand, *gpl peers* lists the machines of the cluster with their state and
reserved resources, as *gpl-status*(1) does. With several machines, it also shows each
one's consensus role (leader, voter or learner), its labels, and the address at which the
queried peer is connected to it, if any. The role is in the PART column. A narrow
terminal omits columns, starting with MEMORY.

```
PEER  STATE    PART     ADDRESS        GPUS IN USE  LABELS  VERSION
lab1  up 3h    leader   10.0.0.7:7457  1/2 cuda     -       0.2.0
lab2  drained  learner  10.0.0.8:7457  -            rack=2  0.1.0
```

_VERSION_ is the release of each peer, followed by that of its keeper while an older one
still runs jobs. A peer of *gpl* 0.1.0 reports no versions ("-"). At feature level 1, the
versions of unreachable peers and of other machines' keepers are not known either.

_PEER_ is a name, or an ID if several peers have that name. The default is the queried
peer: this machine's, or else the one that *gpl-run*(1) would connect to. The subcommands
require the cluster key or ownership of the queried peer. With *--peers* ssh://_HOST_,
_PEER_ has no default.

# COMMANDS

*add*
	Make _HOST_ a worker of the cluster, using *ssh*(1). Only administrators can add a
	machine. _HOST_ must be able to connect to the queried peer's port.

	_HOST_ needs a *gpl* on its PATH or in _~/.local/bin_. It must be 0.2.0 or newer, and
	support the cluster's feature level. If there is none, this binary is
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
	maintenance or removal. Running jobs finish normally, and each slot of an array may
	still start its next task. The peer keeps draining if you interrupt the command, and
	stays drained across restarts until *resume*. Replicas of services move to machines that
	have room; see LOST AND DRAINED MACHINES in *gpl-serve*(1).

	With a _GPU_, such as *cuda:1*, drain only that card. The command returns when the card
	has no tasks and the worker has stopped sampling it, so that it can be reset. Jobs that
	fit only on that card wait. This needs feature level 4.

*resume*
	Allow jobs to start on the peer and on all of its GPUs again, or only on _GPU_. The
	worker probes its GPUs at once.

*forget*
	Remove an unreachable peer from the cluster. Its attempts end as lost, or are retried
	elsewhere if they have *--on-loss retry* or belong to a service.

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

# RECOVERY

Recovery can discard accepted jobs and can run jobs twice.

- Revocations and a key rotation that the recovered peer had missed are undone, so check
  *gpl members*. A returning peer repeats the revocations that it knows, except those of
  machines with the role admin. Peers that have retired the key do not follow a peer that
  the rotation excluded. A machine with the role worker cannot recover a cluster.
- Peers that return, or that were only disconnected, follow the recovered peer. Changes
  that only they had accepted are discarded. Their old log is kept as
  _peer/log-before-..._ in their state directory. The unfetched output files, checkpoints
  and spawned values of discarded jobs become local runs there; see *gpl-history*(1). So do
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
	was waiting. For *add*, one of its steps failed.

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
gpl peers forget old-desktop
gpl peers recover
```

# SEE ALSO

*gpl-status*(1), *gpl-worker*(1), *gpl-leave*(1)
