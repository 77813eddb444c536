gpl-peers(1)

# NAME

gpl-peers - list the cluster's peers, drain, resume and forget them, take the cluster over

# SYNOPSIS

*gpl peers* [_OPTIONS_]++
*gpl peers* [_OPTIONS_] *drain*|*resume* [_PEER_]++
*gpl peers* [_OPTIONS_] *forget* _PEER_++
*gpl peers* [_OPTIONS_] *recover*

# DESCRIPTION

Lists the machines of the cluster with their state and what of them is held, as *gpl-status*(1) does. Where there are
several: with their part in the consensus (_leader_, _voter_, _learner_), the address at which the peer that is asked
reaches them (_not linked_: it does not), and their labels.

```
PEER  STATE    PART     ADDRESS        CPUS  MEMORY      DEVICES        LABELS
lab1  up 3h    leader   10.0.0.7:7457  8/32  31/125 GiB  cuda 2/3 held  -
lab2  drained  learner  10.0.0.8:7457  0/8   0/31 GiB    -              rack=2
```

*drain* keeps new jobs from being started on a peer, and returns once none is left there: before an upgrade of the
machine, or its end. What runs there goes on to its end; of an array a slot may yet begin the task whose turn it is. Interrupted, it drains all the same. It lasts until *resume*,
a restart of the peer included.

*resume* lets new jobs be started there again.

*forget* gives a peer up that is unreachable: its attempts end as lost (or are tried elsewhere, with _--on-loss retry_),
and it is no member any more. Where it has attempts with a lease, that happens only once the lease is over (3
minutes): a line says so, and until then the peer shows as _given up_, whoever leads. If it answers
again before that, it stays. One that comes back later joins anew, and ends what it still ran.

*recover* makes the peer of this machine go on alone, with all that it knows of the queue, when the others that vote are
gone for good: of two machines the one that led, of three two. It is refused while there is a leader. Peers that come
back, or that were only cut off, follow the one that has taken over: what they alone had accepted since is void, and is
left in _peer/log-before-..._ of their state folder. So make sure that the others are gone: a majority of
the former voters, started again, goes on by itself if it does not meet this peer within 5 s, and may then run queued jobs a
second time. So that their jobs are not taken for new ones, a million job numbers are left out. Say it on one machine only: of two that
take over, one gives way when they meet, and its jobs had the numbers of the other's. What was
placed on such a peer before goes on, ends as it did there, or is lost; only *--on-loss retry* runs it again.
But of two machines the one that leads goes on alone when the other does not answer for a second. If it dies before that one
has caught up, what it has placed meanwhile is not known there: such tasks are queued still, and run a second time.

_PEER_ is its name, or its id where several have the name; without one it is the peer that is asked: that of this
machine, or where it has none the one that *gpl-run*(1) would ask. It takes the cluster's key, or to be the owner of the
peer that is asked.

# OPTIONS

*--no-wait*
	Of *drain*: returns at once.

*--json*
	Prints {"schema": 1, "peers": [...]}, the list of *gpl status --json*: *peer*, *id*, *state*, *part*, *address*,
	*labels* and more, *gpl-status*(1).

*--quiet*
	Prints just the peers' names, a line each; says nothing but errors.

*--peers* _HOST_[:_PORT_],...
	Asks these peers, as *--peers* of *gpl-run*(1) does.

*--help*
	Prints a summary.

# EXIT STATUS

0; 1: there is no such peer, or the caller may not, or it was told to resume while *drain* waited; 2: usage; 125: no
peer answers.

# EXAMPLES

```
gpl peers
gpl peers drain && sudo reboot
gpl peers resume
gpl peers forget old-desktop
gpl peers recover
```

# SEE ALSO

*gpl-status*(1), *gpl-worker*(1), *gpl-leave*(1)
