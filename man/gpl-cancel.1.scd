gpl-cancel(1)

# NAME

gpl-cancel - cancel queued or running jobs

# SYNOPSIS

*gpl cancel* [_OPTIONS_] _JOB_...

# DESCRIPTION

A cancelled job that is still queued never starts. If it is running, all its processes
receive SIGTERM, including those that daemonized. SIGKILL follows after the job's grace
period; see *--grace* in *gpl-run*(1). Cancel the job a second time to kill it at once. *gpl
status* shows which signal ended it. A cancelled job is not retried, regardless of
*--retries*.

The command returns once the cancellation is stored durably. Cancelling a job that has
already ended prints a notice and is not an error. An error for one job does not affect
the others. Only a job's owner and administrators can cancel it. *gpl-status*(1) and an
attached *gpl run* show who cancelled another person's job.

_JOB_ is a job number, a list such as *1-3,8*, a job name, *last*, or *all* for your jobs
that have not ended. See JOBS in *gpl*(1). _JOB_._TASK_ and _JOB_._FIRST-LAST_ select
tasks of an array, as in *14.17* and *14.100-199*. In a grid, that does not fail the job; see
SWEEPS in *gpl*(1).

The name of a service cancels all its versions, without waiting for open connections. A
job number cancels one version. Cancelling one replica, as in *12.0*, restarts it, and
cannot be combined with *--wait*. See *gpl-serve*(1).

# OPTIONS

*--wait*
	Wait until the jobs have ended.

*--everyone*
	Make *last* and *all* include other users' jobs.

*--quiet*
	Print only errors.

*--local*
	Use the private queue of this machine, not a cluster.

*--peers* _HOST_[:_PORT_],...
	Connect through these peers. See *--peers* in *gpl-run*(1).

*--json*
	Print the list *jobs* of those that were cancelled. Each has *job*, and *tasks* with the
	first and last task if only some were selected.

*-h*, *--help*
	Print the common options on one screen (*-h*), or all options (*--help*).

# EXIT STATUS

With several jobs, the highest code applies.

*0*
	Success.

*1*
	A job does not exist or belongs to another user.

*2*
	Usage error.

*125*
	No peer is reachable.

# EXAMPLES

```
gpl cancel 12
gpl cancel --wait last
gpl cancel all
```

# SEE ALSO

*gpl-hold*(1), *gpl-status*(1), *gpl-rerun*(1)
