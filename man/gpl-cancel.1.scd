gpl-cancel(1)

# NAME

gpl-cancel - cancel jobs

# SYNOPSIS

*gpl cancel* [_OPTIONS_] _JOB_...

# DESCRIPTION

A job that waits never runs. One that runs is ended: every process of it, also one that made itself a daemon, gets
SIGTERM, and SIGKILL 10 seconds later if it is still there; *gpl status* tells which signal ended it. It is not tried
again, whatever its *--retries*.

Returns at once, as soon as a crash of the peer cannot undo the cancelling; with *--wait*, once the jobs have ended.
Of a job that had ended before a line says so; that is no failure.

_JOB_ is a number, a name (*gpl*(1)), a list (*1-3,8*), *last* (your newest one) or *all*: those of yours that have not ended. All of
them are tried, whatever becomes of the others. Only who submitted a job, and the owner of the peer, can cancel it.
_JOB_._TASK_ and _JOB_._FIRST-LAST_ are tasks of an array (*14.17*, *14.100-199*).

# OPTIONS

*--wait*
	Returns once they have ended.

*--everyone*
	*last* and *all* mean everyone's jobs, not yours alone.

*--quiet*
	Says nothing but errors.

*--peers* _HOST_[:_PORT_],...
	Asks these peers, as *--peers* of *gpl-run*(1) does.

*--help*
	Prints a summary.

# EXIT STATUS

0; 1: there is no such job, or it is another one's; 2: usage; 125: no peer answers. Of several jobs the highest.

# EXAMPLES

```
gpl cancel 12
gpl cancel --wait last
gpl cancel all
```

# SEE ALSO

*gpl-hold*(1), *gpl-status*(1), *gpl-rerun*(1)
