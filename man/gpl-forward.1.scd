gpl-forward(1)

# NAME

gpl-forward - connect a local port to a service or job

# SYNOPSIS

*gpl forward* [_OPTIONS_] _NAME_|_JOB_ [_ADDR_:]_PORT_

# DESCRIPTION

*gpl forward* listens on a local TCP port and relays each connection to a service (see
*gpl-serve*(1)) or a cluster job. It passes bytes, half-closes and back-pressure unchanged,
and has no idle timeout. Traffic between machines is encrypted. It goes straight to the
job's peer if that is reachable, and otherwise through the peer that *gpl* is connected to.

_JOB_ is a job number, a job name or *last*. See JOBS in *gpl*(1). A suffix, as in
*12.1*, selects a replica, a task or a node. An array needs one, and a multi-node job
defaults to node 0.

_ADDR_ is *localhost* or an IP address of this machine, in brackets for IPv6. The default
is both 127.0.0.1 and ::1. A _PORT_ of 0 selects any free port.

A forward to an ordinary job exits when the job ends, after giving open connections up to
5 seconds to receive their data. A forward to a service follows its name through updates,
even if you gave a job number, and runs until Ctrl-C. If the service ends, connections
fail until the name is served again. A forward that loses its peer keeps reconnecting.

To start a job and forward to it with one command, see *--forward* in *gpl-run*(1).

# OPTIONS

*--remote-port* _N_
	Connect to this port of the job. The default is the port that *gpl* gave a service or a
	job with *--forward*, and _PORT_ for any other job.

*--until-eof*
	Exit when standard input is closed. It must be a pipe or a terminal.

*--everyone*
	Make *last* include other users' jobs.

*--json*
	Print one line once the port is bound: an object with *schema* (1), *job*, *host*,
	*port* and *address* (_HOST_:_PORT_). The server may not be ready yet.

*--quiet*
	Print only errors, and the warning about an _ADDR_ that other machines can reach.

*--local*
	Use the private queue of this machine, not a cluster.

*--peers* _HOST_[:_PORT_],...
	Connect through these peers. See *--peers* in *gpl-run*(1).

*-h*, *--help*
	Print the common options on one screen (*-h*), or all options (*--help*).

# CONNECTIONS

Each new connection goes to the ready replica that has the fewest. If that replica does
not accept it within 2 seconds, another one is tried. An open connection is never moved or
repeated.

A new connection waits for up to an hour while the job is queued, starting or restarting.
The forward prints the reason after 3 seconds. With *--remote-port*, or a job to which
*gpl* gave no port, it waits for a listener only during the attempt's first 30 seconds.
After that it is reset.

# PERMISSIONS

Only the owner of the job, the owner of the peer and holders of the cluster key can
forward to a job. A client key is sufficient for your own jobs.

A forward reaches only ports on which a process of the job listens. That includes a
command started by *gpl-exec*(1).

On a loopback address, only the user who started the forward can connect; even root is
refused. On any other _ADDR_, anyone who can reach the port can connect, without a key or
encryption.

# LIMITS

- Only TCP is forwarded. The server sees every connection as coming from its own machine.
- Open connections are reset when the job's own peer restarts, although the job keeps
  running. The same applies to a peer that relays them. A change of leader alone does not
  affect them.
- Each forward counts only its own connections when it chooses a replica. All requests on
  one connection go to the same replica, and two connections of one client may not.
- On a loopback address, a program that connects, writes and closes at once loses its data
  unless the kernel still reports its user. Linux does so from 6.17, for about 40 ms.
  Otherwise the forward prints a warning, and so does each job on the machine that uses the
  address through *--service*. A program that waits for a response, or only half-closes, is
  not affected.

For the number of connections, see LIMITS in *gpl*(1).

# EXIT STATUS

*0*
	The job ended, or standard input was closed with *--until-eof*.

*1*
	The job does not exist or had already ended, permission was denied, or the local port is
	not available.

*2*
	Usage error.

*125*
	No peer is reachable at the start.

# EXAMPLES

```
gpl forward llm 8000
gpl forward 12 16006 --remote-port 6006
gpl forward llm 0 --json
```

# SEE ALSO

*gpl-serve*(1), *gpl-run*(1), *gpl-exec*(1), *gpulayer*(3)
