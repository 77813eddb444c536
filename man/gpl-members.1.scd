gpl-members(1)

# NAME

gpl-members - list the people and machines that have access to the cluster

# SYNOPSIS

*gpl members* [_OPTIONS_]

# DESCRIPTION

*gpl members* prints one row for each device of a person and for each machine.
Administrators also see unused tickets. The states are:

*active*, *revoked*, *expired*
	A current or former member.

*invited*
	An unused ticket.

*shared key*
	A peer that joined with the shared key. *gpl key rotate* makes it a member.

*needs ticket*
	A peer that was unreachable when the shared key was retired.

# HISTORY

*--history* lists the last 10,000 events of each kind:

*membership*
	invite, join, enrol (an administrator's machine), revoke and rotate.

*cluster*
	drain, resume, reserve, unreserve, forget and recover for peers; remove, when a peer has
	left a cluster that has members; pin, unpin and remove for data; remove for another
	person's home; quota; and serve with *--everyone*.

*job*
	cancel, hold, release, modify, forget, signal, exec and rerun, if an administrator
	applies them to another person's job, including that of a local user. Reading is not recorded.

Membership events are part of the change itself. The others are recorded afterwards, and are
lost if the peer stops at that moment or has no leader for a minute. For a holder of the
shared key, the name is what their client reported.

# JSON

The object has *schema* (1), *you* (your name, or null), *key_retired_ms* (or null) and
*members*. Each member has *name*, *kind* (person, machine or ticket), *role*, *host*, *id*,
*state*, *since_ms* and *until_ms*. Values that do not apply are null.

With *--history*, it has *schema* and *events*. Each event has *at_ms*, *by* (or null),
*kind*, *action* and *subject*, which is text of at most 512 bytes.

# OPTIONS

*--all*
	Include revoked and expired members.

*--history*
	List membership changes and administrative actions instead. Only for administrators.

*--json*
	Print the list as JSON.

*--peers* _HOST_[:_PORT_][,...]
	Connect through these peers. See *gpl*(1).

*-h*, *--help*
	Print the common options on one screen (*-h*), or all options (*--help*).

# EXIT STATUS

*0*
	Success.

*1*
	The request was refused.

*2*
	Usage error.

*125*
	No peer is reachable, or none admits this device.

# SEE ALSO

*gpl-invite*(1), *gpl-revoke*(1), *gpl-peers*(1)
