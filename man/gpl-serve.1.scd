gpl-serve(1)

# NAME

gpl-serve - run a server as a service that is kept running

# SYNOPSIS

*gpl serve --name* _NAME_ [_OPTIONS_] [*--*] _COMMAND_ [_ARG_...]++
*gpl serve* [_OPTIONS_] _FILE.toml_

# DESCRIPTION

A _service_ is a named job that runs a TCP server until it is cancelled. Its tasks are
called _replicas_, and are restarted when they end. It gets its files, Python environment
and resources as in *gpl-run*(1). Without a cluster, it starts a private queue; see *gpl*(1). For
_FILE.toml_, see *gpl-job*(5).

Each attempt of a replica gets a free port in *{port}*, *PORT* and *GPL_PORT*; see PORTS
in *gpl-run*(1). The server should listen on that port of 127.0.0.1. Connect to it with
*gpl-forward*(1), or from another job with *--service*.

*gpl serve* waits until one replica is ready, or until an update is complete, and shows
what it is waiting for. It gives up on a new service when a replica fails three times in a
row, cannot be started, or exceeds *--start-timeout*. It then prints the replica's last
lines, and the service keeps restarting. Ctrl-C also ends only the wait.

Commands that take a _JOB_ accept a service. See *gpl-status*(1) for its states,
*gpl-modify*(1) to change the number of replicas, and *gpl-cancel*(1) to stop it or to
restart one replica.

# OPTIONS

## Service

*--name* _NAME_
	Name the service. Required. If a service has this name, it is updated. See NAMES AND
	PERMISSIONS.

*--replicas* _N_
	Run _N_ copies of the server, numbered from 0 in *GPL_TASK_ID*. Default: 1. A queued
	replica prefers a machine that has none yet.

*--ready* _/PATH_
	Consider a replica ready when an HTTP GET of _/PATH_ returns 200 to 399. The request
	uses no TLS or credentials, and redirects are not followed. By default a replica is
	ready when it accepts a TCP connection.

*--start-timeout* _DUR_
	Restart a replica that is not ready within _DUR_ of the start of its command. At least
	1s. Default: 20m.

*--min-ready* _DUR_
	Complete an update only when its replicas have been ready for _DUR_, and roll it back if
	one ends sooner. At most 1h; 0 turns this off. Default: 5s.

*--update-timeout* _DUR_
	Roll an update back unless it is complete _DUR_ after its submission. At least 1s, and
	longer than *--min-ready*. Default: no limit.

*--port* _N_
	Give the fixed port of a server that cannot use *{port}* or *PORT*. A machine then runs
	at most one replica with that port. If another program has the port, the replica waits
	for up to 15 seconds and then fails to start.

*--idle* _DUR_
	Free the service's resources after _DUR_ without a connection. At least 1s. See IDLE
	SERVICES.

*--time-limit* _DUR_
	End the whole service once one attempt of a replica has run for _DUR_. Default: no
	limit, unless *gpl-quota*(1) sets *--max-time*.

*--on-loss* _POLICY_
	*wait*, *restart*, *retry* or *fail*. See LOST AND DRAINED MACHINES.

## Job

*gpl-run*(1) describes these options in full. They apply to each replica.

; @options flags serve@

## General

*--everyone*
	Update the service even if it belongs to another user. See NAMES AND PERMISSIONS.

*--detach*
	Print the job number and return, without waiting for a replica.

*--json*
	Print {"schema": 1, "job": 12} as soon as the job is queued. Only the exit code shows
	whether it became ready.

*--quiet*
	Print only errors and warnings.

*--peers* _HOST_[:_PORT_],...
	Connect through these peers. See *--peers* in *gpl-run*(1).

*-h*, *--help*
	Print the common options on one screen (*-h*), or all options (*--help*).

# HEALTH

A probe checks that a process of the replica listens on its port, connects to it, and
sends the request of *--ready*, if any. A probe times out after 30 seconds. The next one
starts 5 seconds after a success, and within a second after a failure.

One successful probe makes a replica ready. Three consecutive failures make it _unready_:
it keeps its open connections and gets no new ones. A replica that stays unready for 5
minutes, or for *--start-timeout* if that is shorter, is terminated and restarted.

Without *--ready*, a server that is still loading or has hung counts as ready while its
port accepts connections.

# RESTARTS

A replica is restarted whenever its command exits, even with code 0, so the server must
stay in the foreground. Its leftover processes first receive SIGTERM, and SIGKILL 300 ms
later.

The first restart is immediate. Consecutive failures then wait 1, 2, 4 seconds and so on,
up to a minute. The count starts over when an attempt lasts 30 seconds after becoming
ready. The number of restarts is not limited.

From its second consecutive failure on, a replica moves to a free machine or GPU on which
the service has not failed. So does a replica whose GPU is faulty or drained. Otherwise it
keeps its machine and GPUs for five consecutive failures. After that it
releases them between attempts and waits in the queue. A service that is held with
*gpl-hold*(1) keeps its running replicas and starts no others, except in a rollback.

# UPDATES

Serving an existing name creates a new _version_, which is a new job. It inherits no
options from the previous version, including the number of replicas. *gpl rerun* _NAME_
makes an update that keeps the options; see *gpl-rerun*(1).

- With spare capacity, new replicas start beside the old ones.
- Without it, old replicas are drained to make room for one new replica at a time. No
  queued job can take their resources in between. New connections wait while no replica
  is ready.

Ready replicas of both versions get connections. The update is complete when all new
replicas, or all those for which the cluster has room, have been ready for *--min-ready*.
The old version is then drained. It ends as cancelled, which *gpl wait* and *--after* also see, and is
listed as *replaced*.

A _draining_ replica gets no new connections. It is terminated when its last connection
closes, or after 30 seconds.

The update is rolled back if a new replica exits or exceeds *--start-timeout* before it
has been ready for *--min-ready*, at *--update-timeout*, or if you cancel the new job by its
number. The new version ends, and the
old replicas that made room start again. A complete update is never rolled back. While an
update waits for a machine, the old replicas that made room for it stay
stopped. An update cannot name the previous version in *--after* or *--data*.

A version that was never ready is replaced immediately by the next *gpl serve*. During an
unfinished update, so is the version with fewer ready replicas, or the newer one in a tie.

# IDLE SERVICES

With *--idle*, all replicas stop once no ready replica has had a connection for _DUR_. An
open connection counts even if it is silent. Probes, and connections made directly to the
server's port, do not count.

The next connection, or the submission of a job with *--service*, queues the replicas
again. The connection waits until one is ready. Other jobs may have taken the resources by
then, and are not preempted. A job with *--service* does not take the last room of its idle
service, so it stays queued if the two do not fit together.

# LOST AND DRAINED MACHINES

By default, a replica is replaced when its machine has been silent for about 20 seconds,
provided that another machine has room. If the first machine is only disconnected, the
old replica keeps running there until it reconnects. *--on-loss* changes this:

*wait*, *restart*
	The replica stays assigned. It is restarted if the machine returns without it, or is
	removed with *gpl peers forget*.

*retry*
	The machine stops the replica when its lease expires after 3 minutes, and the replica
	starts elsewhere.

*fail*
	The whole service ends.

*gpl peers drain* moves ready replicas to other machines, one at a time. Each serves
until its replacement is ready or has failed twice. It is instead drained first if the service has *--on-loss*
or *--checkpoint*, or if a quota does not allow both. A replica for which there is no room keeps running, and
*gpl peers drain* keeps waiting. With *--deadline*, and for maintenance, it is stopped and
waits for room instead.

# LOGS

Each attempt keeps up to 64 MiB of output: the first 1 MiB and the most recent part. The
server never waits for a slow reader or for disk space. A worker keeps the last five ended
attempts of each replica, and older ones that have the newest version of an output file.
With several replicas, *gpl-logs*(1) prefixes each line with the replica's number.

# NAMES AND PERMISSIONS

A name starts with a letter and consists of letters, digits, dashes, underscores and dots.
It must not look like a job ID, such as last, all or L1.

All users of a cluster share one set of service names. As a _JOB_, a name selects the
newest version in use, or every version for a change such as *gpl cancel*. An unfinished
ordinary job of yours with that name takes precedence. A suffix selects a replica, as in
*llm.0* or *12.0*.

A service belongs to the user who submitted its first version. Only that user, the owner
of the peer and holders of the cluster key can update it, forward to it or use it with
*--service*. The name is free again once the service is cancelled.

To update another user's service, pass *--everyone*. Your own account on another machine
counts as another user. The service keeps its owner, who can read the files and secrets
of the new version.

# LIMITS

- Each attempt starts from a fresh copy of the submitted files. Keep notebooks, caches and
  other state in a *--checkpoint* directory or outside the job's directory. A new version
  does not inherit the checkpoint, and *gpl serve* says where it is.
- Restarts, updates, changes of readiness and the start of an idle service need a leader.
  A replica is not restarted in place while its peer is down.
- The listening socket must belong to a process of the job, in the worker's network
  namespace. A port that a Docker daemon publishes never becomes ready. Nor does a setuid
  or setcap server, whose descriptors the worker cannot inspect.
- Every user of the worker's machine can connect to the server's own port. So can other
  machines if the server does not listen on a loopback address; *gpl* then warns. Use the
  server's own authentication where this matters.
- The number of replicas does not follow the load.

See also LIMITS in *gpl-forward*(1) and *gpl*(1).

The tests run llama.cpp b9222 with a tiny generated model, JupyterLab 4.6.4 and
TensorBoard 2.20.0, on CPUs.

# EXIT STATUS

*0*
	The service is ready or, with *--detach*, queued.

*1*
	The service did not become ready, or the update was rolled back or replaced.

*2*
	Usage error.

*125*
	The service was rejected, or no peer is reachable.

*130*
	Ctrl-C ended the wait. The service keeps starting.

# EXAMPLES

```
gpl serve --name web -- python3 -m http.server --bind 127.0.0.1 {port}
gpl run --service web -- sh -c 'curl "http://$GPL_SERVICE_WEB/"'
gpl modify web --replicas 3
gpl cancel web
```

# SEE ALSO

*gpl-forward*(1), *gpl-run*(1), *gpl-status*(1), *gpl-job*(5), *gpulayer*(3)
