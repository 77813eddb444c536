gpl-key(1)

# NAME

gpl-key - show, create, install, derive or retire a cluster key

# SYNOPSIS

*gpl key show*|*new*|*rotate*++
*gpl key set* [*--force*]++
*gpl key derive* *client*|*observer*

# DESCRIPTION

Machines use the cluster key to find and authenticate each other. Keep it secret. Anyone
who has it can run any command on the cluster's machines, as the users who run their
workers. *gpl* never accepts a key as an argument, because other users can see command
lines.

Messages identify a key by its _fingerprint_, which is not secret. A cluster key and the
keys derived from it have the same fingerprint. It differs from the cluster's ID in
*gpl-status*(1), because a key exists before its cluster does.

Everyone shares this key, so it cannot be revoked for one holder. For individual access, use
*gpl-invite*(1).

# COMMANDS

*show*
	Print this machine's key. On a terminal, a warning comes first.

*new*
	Create a key. The first *gpl worker* does this automatically. The command fails if a
	key exists.

*set*
	Install the key on the first non-empty line of standard input. Installing the same key
	again succeeds. Replacing a different key needs *--force*. While the machine is a
	member of a cluster, run *gpl-leave*(1) first.

*derive client*
	Print a key that can submit jobs and manage its own jobs.

*derive observer*
	Print a key that can view jobs, peers and devices, but cannot run anything.

*rotate*
	Permanently retire the key and its derived keys, without stopping jobs. No new shared key
	replaces it. The connected peers become members with the role admin, so check *gpl
	peers* first. So does the calling device, under its login name, if it connects with the
	key. Members keep their access. Everyone else needs a ticket, including unreachable
	peers, which the command names. Only administrators can rotate, and a majority of the
	voters must be reachable. Leave the key file on the peers: they still derive the
	cluster's identity from it.

	The queried peer needs a link to every peer that is up. With more than 16 permanent peers,
	run the command on the leader or another voter.

# DERIVED KEYS

Derived keys are for users whose machines are not cluster members. The user installs one
with *gpl key set*, and passes *--peers* if no peer is found automatically.

Deriving a key always gives the same result. A derived key does not reveal the cluster key
and cannot be used to impersonate a peer. However, a job under a rootless worker can
read the cluster key. A client key therefore guards against mistakes and accidental loss,
but not against a malicious client.

All clients share the same client key. Job ownership comes from a separate key pair that
each client machine generates. On a peer's own machine, access is controlled by the
permissions of a Unix socket, and ownership by user ID.

# OPTIONS

*--force*
	With *set*, overwrite a different key or a damaged key file.

*--quiet*
	Suppress gpl's own messages, except errors.

*--peers* _HOST_[:_PORT_][,...]
	With *rotate*, connect through these peers.

*--json*
	With *show* and *derive*, print the key as the string *key*. Otherwise report only success
	or failure.

*-h*, *--help*
	Print the common options on one screen (*-h*), or all options (*--help*).

# EXIT STATUS

*0*
	Success.

*1*
	There is no key, the existing key was not replaced, the input is not a key, the key is
	retired, or the rotation was refused or could not be saved.

*2*
	Usage error.

*125*
	*rotate* reached no peer.

# FILES

_~/.config/gpl/cluster.key_
	The key, on one line: its type (_gpl-cluster-key-1_, _gpl-client-key-1_ or
	_gpl-observer-key-1_), a space, and the data described in *gpl-protocol*(7). The file
	is rejected if other users can read or write it. If *XDG_CONFIG_HOME* is an absolute
	path, it replaces _~/.config_.

_/etc/gpl/cluster.key_
	The key of the system worker (see *gpl*(1)). Use *sudo -u gpl gpl key* to show or set
	it.

# EXAMPLES

```
gpl key show | ssh lab2 gpl key set && ssh lab2 gpl worker --join --detach
gpl key derive client > ana.key
gpl key set < ana.key
```

# SEE ALSO

*gpl-invite*(1), *gpl-worker*(1), *gpl-leave*(1), *gpl-peers*(1), *gpl-protocol*(7)
