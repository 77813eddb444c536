gpl-leave(1)

# NAME

gpl-leave - take this machine's peer out of its cluster for good

# SYNOPSIS

*gpl leave* [_OPTIONS_]

# DESCRIPTION

The peer of this machine leaves its cluster and its process ends. What it keeps is removed from the state folder: the
queue, what is known of its jobs, their output, and the files that they made. The cluster's key, the
configuration and the runs of *gpl run --local* stay; of a cluster that never had another machine, the key goes too. The
other peers go on with the queue; of the last one, the next *gpl worker* founds a new cluster.

It is refused while jobs run here (of the last peer: while any has not ended), unless they are to be ended. Clients
that are attached to an array get up to 10 seconds to read what its tasks have written here.

To stop the peer and keep all that, send its process SIGTERM, *gpl-worker*(1).

# OPTIONS

*--end-jobs*
	Cancels the jobs that have not ended, and leaves once they have.

*--quiet*
	Says nothing but errors.

*--help*
	Prints a summary.

# EXIT STATUS

0; 1: it is refused, or the peer's process did not end; 2: usage; 125: this machine has no peer, or it does not answer.

# EXAMPLES

```
gpl peers drain && gpl leave
gpl leave --end-jobs
```

# SEE ALSO

*gpl-worker*(1), *gpl-peers*(1)
