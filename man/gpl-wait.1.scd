gpl-wait(1)

# NAME

gpl-wait - wait for jobs and exit with their exit code

# SYNOPSIS

*gpl wait* [_OPTIONS_] _JOB_...

# DESCRIPTION

*gpl wait* returns when all the given jobs have ended. It keeps waiting across a restart
of the peer. If another user cancelled a job, or if a drain or maintenance stopped it, a line
on standard error names the author or the cause.

_JOB_ is a job number, a list such as *1-3,8*, a job name, *last*, or *all* for your jobs
that have not ended. See JOBS in *gpl*(1). It is not an error if *all* selects no jobs.
_JOB_._TASK_ and _JOB_._FIRST-LAST_ select tasks of an array, as in *14.17* and
*14.100-199*.

A peer without a leader may not know all jobs. With *all*, the command therefore first waits
for a leader. That time counts towards *--timeout*, but it is given at least 3 seconds.

# OPTIONS

*--timeout* _DUR_
	Stop waiting after _DUR_ and exit with 1. The jobs keep running. Default: no limit.

*--everyone*
	Make *last* and *all* include other users' jobs.

*--json*
	Print one JSON object, described under JSON.

*--quiet*
	Print only errors.

*--local*
	Use the private queue of this machine, not a cluster.

*--peers* _HOST_[:_PORT_],...
	Connect through these peers. See *--peers* in *gpl-run*(1).

*-h*, *--help*
	Print the common options on one screen (*-h*), or all options (*--help*).

# JSON

The object is {"schema": 1, "jobs": [...]}. Each element has *job*, the job number, and
*outcome* and *exit_status* as in *gpl-run*(1). Both are null for a job that had not ended
at the timeout. If tasks were selected, *tasks* lists the first and the last task number.

# EXIT STATUS

The exit code that *gpl run* would have returned; see *gpl*(1). With several jobs, it is
that of the lowest-numbered failed job, or 0 if none failed. In addition:

*1*
	The timeout expired.

*2*
	Usage error.

*125*
	A job does not exist, no peer is reachable, or the peer has reached no leader since it
	started and does not know the job.

# EXAMPLES

```
gpl wait 1-3,8 && echo all succeeded
gpl wait all --timeout 1h
```

# SEE ALSO

*gpl-submit*(1), *gpl-status*(1), *gpl-attach*(1)
