gpl-init(1)

# NAME

gpl-init - set up a cluster on your servers through ssh

# SYNOPSIS

*gpl init* [_OPTIONS_] *ssh://*[_USER_*@*]_HOST_[*:*_PORT_]...

# DESCRIPTION

*gpl init* finds or creates one cluster on up to 64 hosts, and makes it your default. It
needs an ssh login on each, but no root access. This machine stays a client: it gets no key,
and the queue continues while it is offline. SSH in *gpl*(1) describes the addresses.

. On each host without gpl 0.2.0 or newer, it copies a binary to _~/.local/bin/gpl_. It
  never replaces a file, so it does not upgrade a running cluster.
. It looks for your account's peer on each host, or else for a system worker that you may
  use. A running peer is left as it is. Your stopped peer is started as a worker. If no
  host has a peer, the first one creates a cluster. Peers of different clusters are an error.
. It adds the remaining hosts as *gpl peers add* does; see *gpl-peers*(1). They must reach
  the cluster's TCP port, and you must be an administrator of the cluster.
. It lists the machines, and runs *uname -n* as the job *gpl-init*. If the cluster is too
  busy to run it within 15 seconds, the job stays queued. A cluster without workers gets no job.
. It reports whether each host's peer survives logout and reboot.
. It sets *peers* in your *gpl.toml*(5).

Repeat the command after a failure, or to start stopped workers. To add a host, name it
together with a host of the cluster. Named alone, it gets a cluster of its own.

# LOGOUT AND REBOOT

A worker is started in the first of these ways that the host allows:

An installed service
	It keeps its options.

*gpl worker install*
	With systemd, this is used if lingering is on or your account may turn it on. The worker
	then survives logout and reboot. On a Mac, it runs while you are logged in at the screen.

*gpl worker --detach*
	The worker does not start at boot. It survives logout unless systemd has
	*KillUserProcesses=yes*. The options of an earlier detached worker are not remembered, so
	keep limits in the host's _gpl.toml_.

gpl cannot detect other site policies, such as a script that ends long-running processes or
a home directory that is available only during a login.

# THE DEFAULT CLUSTER

*peers* lists the named hosts, except those with the role worker. An earlier value stays in
the file as a comment. All other lines, the file's mode and a symbolic link to it are kept.
The file is saved as UTF-8 with LF line ends. A read-only file is not changed.

If your commands already reach this cluster, they keep that route, so that your jobs keep
their owner. With a key or a ticket, the file is unchanged. With ssh, new hosts are appended.

*GPL_PEERS* and a peer on this machine both take precedence over the file. If they lead to
another cluster, the former causes a warning and the latter an error.

# OPTIONS

*--binary* _FILE_
	Copy _FILE_ to the hosts of its platform that need gpl. Without it, this binary is
	copied, which requires the same operating system and architecture. _FILE_ is the program
	itself, for Linux or macOS on x86-64 or ARM64, of at most 1 GiB. To get one, run
	*scripts/build* in gpl's source on such a machine, or unpack a package. May be repeated.

*--role* _ROLE_
	The role of the hosts that join. With *admin*, the default, they may vote and keep second
	copies, and your account there administers the cluster. With *worker*, they only run jobs.

*--quiet*
	Print only warnings and errors.

*-h*, *--help*
	Print the common options on one screen (*-h*), or all options (*--help*).

# EXIT STATUS

*0*
	All hosts are in the cluster, and it is configured as your default.

*1*
	A step failed. Completed steps remain. A host that cannot join does not stop the others.

*2*
	Usage error, or an invalid _gpl.toml_.

# SEE ALSO

*gpl*(1), *gpl-peers*(1), *gpl-worker*(1), *gpl.toml*(5)
