gpl-join(1)

# NAME

gpl-join - join a cluster with a ticket

# SYNOPSIS

*gpl join* [_OPTIONS_]

# DESCRIPTION

*gpl join* reads a ticket of *gpl-invite*(1) from standard input, and registers this device's
public key with the cluster. The input may have up to 16 KiB. Line breaks in the ticket and
text around it are ignored.

The peer that issued the ticket must be reachable, and the cluster must have a leader. The
ticket contains that peer's addresses. Afterwards, commands use any machine with the role
admin, and keep their list of those machines current.

An ssh:// address in *GPL_PEERS*, or in *peers* of _gpl.toml_, takes precedence over the
membership, and *gpl join* warns of that.

The membership takes precedence over a shared key. Jobs that this device submitted with such
a key stay its own. *gpl-leave*(1) removes the membership from the device.

With a ticket for the role worker or admin, *gpl worker* then adds the machine without
*--join*. A machine that was a peer of this cluster keeps its jobs and results. For the
system worker, run *sudo -u gpl gpl join* while it is stopped and belongs to no other cluster.

To submit jobs from a machine with the role worker, also join with a ticket in your own
name. On any other peer, that makes the jobs of the peer's account yours.

# OPTIONS

*--force*
	Join although this device has the key or membership of another cluster. It also repeats
	a join that could not store its files.

*--quiet*
	Print only errors.

*--peers* _HOST_[:_PORT_][,...]
	Another address of the peer that issued the ticket.

*--json*
	Print the new member's *name* and *role*.

*-h*, *--help*
	Print the common options on one screen (*-h*), or all options (*--help*).

# EXIT STATUS

*0*
	Success.

*1*
	The ticket is used, expired, revoked or altered, its peer is unreachable, or this device
	uses another cluster.

*2*
	Usage error.

# FILES

These are in the state directory, _~/.local/state/gpl/MACHINE_. Machines that share a home
directory therefore join separately.

_membership_
	The cluster and the name.

_client.key_, _peer/static.key_
	The secret keys of the device and of its peer. They never leave the machine.

_known-machines_
	The public keys and addresses of the machines that this device trusts. A device needs a
	new ticket if all of them are gone.

_peer/roster_
	A peer's copy of the list of members.

# SEE ALSO

*gpl-invite*(1), *gpl-members*(1), *gpl-leave*(1), *gpl-worker*(1)
