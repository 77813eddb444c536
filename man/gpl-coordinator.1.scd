gpl-coordinator(1)

# NAME

gpl-coordinator - start a cluster member that runs no jobs

# SYNOPSIS

*gpl coordinator* [_OPTIONS_]++
*gpl coordinator stop*|*restart*

# DESCRIPTION

A coordinator is a peer that offers no CPUs, memory or devices. It accepts and stores
jobs, and it can be a voter or the leader. It suits a machine that is always on. It
creates or joins a cluster, stops and restarts as described in *gpl-worker*(1).

# OPTIONS

*--join*[=_HOST_[:_PORT_],...]
	Join the cluster on the local network, or that of the listed peers.

*--listen* _ADDR_:_PORT_
	Accept peers and clients only at this address. Default: all addresses, on port 7457,
	or on a free port if that one is taken.

*--detach*
	Run in the background. The command returns once the peer is ready or has failed to
	start. The default log is _peer.log_ in the state directory.

*--log* _FILE_
	Append the log to _FILE_ instead of standard error. At 8 MiB the log is renamed to
	_FILE_.old and a new one is started. The same applies to _peer.log_.

*--log-level* _LEVEL_
	*trouble*, the default, logs warnings and errors. *info* also logs normal events.

*-h*, *--help*
	Print the common options on one screen (*-h*), or all options (*--help*).

# EXIT STATUS

The same as for *gpl-worker*(1).

# EXAMPLES

```
gpl coordinator --detach
gpl coordinator --join --detach
```

# SEE ALSO

*gpl-worker*(1)
