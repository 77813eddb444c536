gpl-wait(1)

# NAME

gpl-wait - wait until jobs have ended

# SYNOPSIS

*gpl wait* [_OPTIONS_] _JOB_...

# DESCRIPTION

Returns once every job has ended, with the exit code that *gpl run* would have had. It goes on when the peer is
restarted meanwhile.

_JOB_ is a number, a name (*gpl*(1)), a list (*1-3,8*), *last* (your newest one) or *all*: those of yours that have not ended yet. There
may be none of these.
_JOB_._TASK_ and _JOB_._FIRST-LAST_ are tasks of an array (*14.17*, *14.100-199*).

# OPTIONS

*--timeout* _DUR_
	Waits no longer than this: 90s, 10m, 1h30m. The jobs go on; exit 1.

*--everyone*
	*last* and *all* are of everyone's jobs.

*--json*
	Prints one object.

*--quiet*
	Says nothing but errors.

*--peers* _HOST_[:_PORT_],...
	Asks these peers, as *--peers* of *gpl-run*(1) does.

*--help*
	Prints a summary.

# JSON

{"schema": 1, "jobs": [...]}: for each job *job*, its number, *outcome*, as of *gpl-run*(1), and *exit_status*; both
are null for one that had not ended when *--timeout* came.

# EXIT STATUS

The job's own, as of *gpl run*; of several jobs that of the failing one of lowest number, else 0. 1 also when
*--timeout* came first. 2: usage. 125 also when no peer answers or there is no such job.

# EXAMPLES

```
gpl wait 1-3,8 && echo all went well
gpl wait all --timeout 1h
```

# SEE ALSO

*gpl-submit*(1), *gpl-status*(1), *gpl-attach*(1)
