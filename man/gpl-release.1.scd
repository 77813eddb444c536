gpl-release(1)

# NAME

gpl-release - allow held jobs to start

# SYNOPSIS

*gpl release* [_OPTIONS_] _JOB_...

# DESCRIPTION

*gpl release* undoes *gpl-hold*(1). An error for one job does not affect the others.
Only an administrator can undo *gpl hold --lock*. That also removes the lock.

_JOB_ is a job number, a list such as *1-3,8*, a job name, *last*, or *all* for your jobs
that have not ended. See JOBS in *gpl*(1).

# OPTIONS

*--everyone*
	Make *last* and *all* include other users' jobs.

*--quiet*
	Print only errors.

*--local*
	Use the private queue of this machine, not a cluster.

*--peers* _HOST_[:_PORT_],...
	Connect through these peers. See *--peers* in *gpl-run*(1).

*--json*
	Print the list *jobs* of those that were released, each with *job*.

*-h*, *--help*
	Print the common options on one screen (*-h*), or all options (*--help*).

# EXIT STATUS

The same as for *gpl-hold*(1).

# EXAMPLES

```
gpl release 12
gpl release all
```

# SEE ALSO

*gpl-hold*(1)
