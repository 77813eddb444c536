gpl-init(1)

# NAME

gpl-init - set up a cluster on your servers through ssh

# SYNOPSIS

*gpl init* [_OPTIONS_] [[*ssh://*][_USER_*@*]_HOST_[*:*_PORT_]...]

# DESCRIPTION

*gpl init* finds or creates one cluster on up to 64 hosts, and makes it your default. It
needs an ssh login on each, but no root access. This machine stays a client: it gets no key,
and the queue continues while it is offline. SSH in *gpl*(1) describes the addresses.

. On each host without this release of gpl, it copies a binary to _~/.local/bin/gpl_.
  Only *--upgrade* replaces a file, or accepts a peer of an earlier release.
. It looks for your account's peer on each host, or else for a system worker that you may
  use. A running peer is left as it is. Your stopped peer is started. If no
  host has a peer, the first one creates a cluster. Peers of different clusters are an error.
. It adds the remaining hosts as *gpl peers add* does; see *gpl-peers*(1). You must be an
  administrator of the cluster. For hosts that cannot reach its TCP port, see LINKS.
. It lists the machines, and runs *uname -n* as the job *gpl-init*. If the cluster is too
  busy to run it within 15 seconds, the job stays queued. A cluster without workers gets no job.
. It reports whether each host's peer survives logout and reboot, and which peers run an
  older gpl. For a new cluster, it names other users who already run a worker on the hosts.
. It sets *peers* in your *gpl.toml*(5).

Repeat the command after a failure, or to start stopped workers. To add a host, name it
together with a host of the cluster. Named alone, it gets a cluster of its own. An
unreachable host is skipped if another one has a peer.

Without hosts, the command uses the ssh:// entries of *peers* in your _gpl.toml_. Those omit
hosts with the role worker. It refuses that form while *GPL_PEERS* is set. In that form, and
with *--upgrade*, the job *gpl-init* runs only if a host is added.

# LINKS

Rented containers often have the same private address, and only mapped ports. A host that
cannot reach the cluster is linked to each earlier host in one of two ways. The links belong
to the hosts.

A public address
	*--address* names the address and port that the provider maps to a host's port 7457. The
	host remembers it, and puts it into its tickets.

ssh
	The new host creates a key, and connects to the user, host name and port that *ssh -G*
	prints on your machine. Your jump hosts and proxies do not apply. It needs *ssh* and
	*ssh-keygen*. A line that ends with "gpl-link" in the earlier host's
	_~/.ssh/authorized_keys_ limits the key to one command, which connects to the peer's port.
	ssh's host key is not checked, because the peers authenticate each other there.

A new host must reach the first one, so do not start a cluster on a host behind NAT. Hosts
that were never named together use a relay. *--remove* refuses to take a host's last link.
Multi-node jobs do not run across links. Use a provider's full ssh login, not its terminal proxy.

If a host's address or ssh port changes, correct your ssh configuration or *--address*, and
repeat *gpl init*. That also restores a lost line in _authorized_keys_. *gpl init* and
*--remove* delete the keys of hosts that have left the cluster or were forgotten.

# UPGRADING

*--upgrade* has three steps. Jobs keep running, and the command can be repeated after an
interruption. It cannot be undone; _docs/upgrading.md_ has the whole procedure.

. It copies the binary to _~/.local/bin/.gpl.next_ on each host, and checks the host with it.
  If any check fails, it deletes the copies, and changes nothing.
. It renames each copy to _~/.local/bin/gpl_.
. It runs *gpl worker restart* on all hosts at the same time, starts stopped peers, and
  waits up to 30 seconds for a leader.

Each host must be reachable, the new gpl must accept its configuration and its worker's
options, and a machine older than 0.4.0 must be idle. Unless only the last digit of the
version changes, the hosts must include every reachable peer. Pause pools, and stop the
workers of other accounts.

Another build of the same version counts as an upgrade, but keeps the running keeper. An older version is never installed.
A gpl at another path, or behind a symbolic link, is not replaced; once you have upgraded
it, the command restarts its worker. The system worker is upgraded with its package, and
restarted by root.

_~/.local/share/gpl/init_ has hard links to the copied binary and to the one that it
replaced, which machines with the same home directory may still be running.

# REMOVING

*--remove* runs *gpl-leave*(1) on each host that has a peer of your account, whoever started
it. The remaining machines take over its data. The command then deletes the worker's
service, the state directory, the cluster key, and the binary if *gpl init* has copied it.
It turns lingering off if *gpl init* has turned it on. Finally it removes the hosts from *peers*. Removing all hosts ends the cluster, and deletes
its history and logs.

Stopped peers are started first. Nothing is removed if a host is unreachable, runs a job or has
another release, if only machines with the role worker would remain, or if the cluster would
end with unfinished jobs. Repeat the command after an interruption.

Results that nobody has downloaded, and that no other machine takes, move to the private queue of
their host. That host leaves the cluster, but keeps gpl, and the exit status is 1. Log in
and use *gpl history* and *gpl get* there. Then repeat the command with *--force*.

These stay: a system worker, the host's _gpl.toml_, a membership with the role
user or observer, the key of another cluster, and the ssh settings of *gpl-dev*(1). Machines that share a home directory
keep the binary and the key until the last of their peers is removed.

# LOGOUT AND REBOOT

A worker is started in the first of these ways that the host allows:

An installed service
	It keeps its options.

*gpl worker install*
	With systemd, this is used if lingering is on or your account may turn it on. The worker
	then survives logout and reboot. On a Mac, it runs while you are logged in at the screen.

*gpl worker --detach*
	The worker does not start at boot. It survives logout unless systemd has
	*KillUserProcesses=yes*.

Under WSL2, the worker stops with its jobs after the last WSL terminal closes. Start WSL, and repeat
*gpl init*.

A stopped peer without a service gets its last options and CUDA_VISIBLE_DEVICES again, and a
coordinator stays one. An installed service has its own options.

gpl cannot detect other site policies, such as a script that ends long-running processes or
a home directory that is available only during a login.

# THE DEFAULT CLUSTER

*peers* lists the named hosts, except those with the role worker. An earlier value stays in
the file as a comment. All other lines, the file's mode and a symbolic link to it are kept.
The file is saved as UTF-8 with LF line ends. A read-only file is not changed.

If your commands already reach this cluster, they keep that route. With a key or a ticket, the file is unchanged. With ssh, new hosts are appended.

*GPL_PEERS* and a peer on this machine both take precedence over the file. If they lead to
another cluster, the former causes a warning and the latter an error. A private queue does
neither; see *gpl*(1). On the first host, it becomes the cluster.

# OPTIONS

*--upgrade*
	Install this gpl, or that of *--binary*, on the hosts. See UPGRADING.

*--remove*
	Take the hosts out of their cluster, and delete gpl there. See REMOVING.

*--force*
	With *--remove*, cancel the jobs on the hosts, and delete all data that no other machine
	takes: output files, also those of the private queue, and the inputs and checkpoints of unfinished
	jobs. An unreachable host is only removed from *peers*. The hosts must be named.

*--binary* _FILE_
	Copy _FILE_ to the hosts of its platform that need gpl. Without it, this binary is
	copied, which requires the same operating system and architecture. _FILE_ is the program
	itself, for Linux or macOS on x86-64 or ARM64, of at most 1 GiB. To get one, run
	*scripts/build* in gpl's source on such a machine, or unpack a package. May be repeated.

*--role* _ROLE_
	The role of the hosts that join. With *admin*, the default, they may vote and keep second
	copies, and your account there administers the cluster. With *worker*, they only run jobs.

*--address* _HOST_*=*_ADDRESS_*:*_PORT_
	The public address of the peer on _HOST_, which is one of the hosts as you named it, with
	or without ssh://. See LINKS. May be repeated.

*--quiet*
	Print only warnings and errors.

*--json*
	Print the cluster's machines, as *gpl peers --json* does. With *--remove*, report only
	success or failure.

*-h*, *--help*
	Print the common options on one screen (*-h*), or all options (*--help*).

# EXIT STATUS

*0*
	All hosts are in the cluster, and it is configured as your default. With *--upgrade*, no
	reachable peer runs an older gpl. With *--remove*, the removal is complete.

*1*
	A step failed. Completed steps remain. A host that cannot join does not stop the others.

*2*
	Usage error, or an invalid _gpl.toml_.

# SEE ALSO

*gpl*(1), *gpl-leave*(1), *gpl-peers*(1), *gpl-worker*(1), *gpl.toml*(5)
