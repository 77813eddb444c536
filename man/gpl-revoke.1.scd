gpl-revoke(1)

# NAME

gpl-revoke - end the access of a person, device or machine

# SYNOPSIS

*gpl revoke* [_OPTIONS_] _NAME_|_ID_

# DESCRIPTION

*gpl revoke* ends the access of all devices, machines and tickets of _NAME_, or of the one
device or machine with that _ID_ in *gpl-members*(1). It also cancels the unused tickets that
this member has issued. Only administrators can revoke. A new ticket restores access.

An administrator's device and the machine that was enrolled from it are revoked together.
The command lists what it has revoked, and warns of other members on the same hosts.

Every peer closes the member's connections, including forwards, and refuses new ones. An
unreachable peer learns of it when it reconnects; the command names such peers. Until *gpl
key rotate* has been run, the shared key still admits anyone who has a copy.

A person's jobs continue. The command lists up to 20 of them for *gpl-cancel*(1).

A login on a machine with the system worker can submit jobs there without a membership. If
the person has one, lock it too. The command prints a reminder when it runs on such a machine.

A revoked machine's peer exits, and is removed as with *gpl peers forget*. Its jobs count as
lost, although their processes keep running there. Results without a second copy are lost
too, so drain the machine first if you can. To use it without the cluster afterwards, delete
its state directory.

The command refuses to revoke a machine if no majority of the voters would remain.

# OPTIONS

*--quiet*
	Print only warnings and errors.

*--peers* _HOST_[:_PORT_][,...]
	Connect through these peers. See *gpl*(1).

*--json*
	Print an object that reports success or failure. See JSON in *gpl*(1).

*-h*, *--help*
	Print the common options on one screen (*-h*), or all options (*--help*).

# EXIT STATUS

*0*
	Success.

*1*
	The request was refused, or the peer could not save the revocation to its disk.

*2*
	Usage error.

*125*
	No peer is reachable, or none admits this device.

# SEE ALSO

*gpl-invite*(1), *gpl-members*(1), *gpl-key*(1), *gpl-peers*(1)
