gpl-explain(1)

# NAME

gpl-explain - show why a job is waiting

# SYNOPSIS

*gpl explain* [_OPTIONS_] _JOB_...

# DESCRIPTION

The first line gives one of these verdicts, or reports that the job is running or has
ended. It also reports a coming drain or maintenance, and who cancelled the job.

*fits*
	The job could start now.

*waiting*
	Other jobs hold the resources. The line shows who holds them, for how long, and how
	many jobs are ahead. It also names a person who goes first by fair share
	(*gpl-usage*(1)), or the cap that the job would exceed (*gpl-quota*(1)).
	If free resources are reserved for another job, it names that job. It also reports
	when the job that submitted this one holds the GPUs that it needs, alone or with the
	parents of other queued jobs.

*never*
	No known peer could run the job, even when idle.

*held*
	The job is held until *gpl release*. The line names the administrator who locked it.

*blocked*
	The job is waiting for a job given to *--after*, or for a *--service*. A service is
	also blocked while an update hands over its resources, and while it is idle. In the
	latter case the line starts with *idle*.

The following lines list every reason why each peer cannot run the job: what was
requested, what the peer has, and who is using it. A machine or GPU that is
reserved for other people or for maintenance has the reason code *reserved*; see
*gpl-peers*(1). The closest match follows. The
reasons come from the same rules that the scheduler uses. For a service, the state of each
replica and the last failure follow.

_JOB_ is a job number, a job name or *last*. See JOBS in *gpl*(1). To check a job without
submitting it, use *gpl run --explain*.

# ESTIMATED START

The line *estimated start* shows when the job, or the next task of an array, starts if
every job runs until its *--time-limit*, and uses its *--grace* and *--retries*. Jobs that end early
or meet a worker's *max_grace*, and new workers, bring the start forward. Later submissions,
fair share, preempted or lost attempts and transfers can delay it.

There is no estimate for a job that is held or blocked, or that must wait for a job
without a time limit. Only the first 100 queued jobs are examined, and fewer behind a
large array or in a large cluster.

# OPTIONS

*--everyone*
	Make *last* include other users' jobs.

*--json*
	Print one object per job, in the format of *gpl run --explain --json*; see
	*gpl-run*(1). Here *verdict* can also be *held* or *blocked*. *reason* names a quota,
	share or reservation as in *gpl-status*(1), or is null.
	*estimated_start_ms* is in milliseconds since the epoch, or null. *blocking_job* is the
	holder of the reservation or the submitting job, or null.

*--local*
	Use the private queue of this machine, not a cluster.

*--peers* _HOST_[:_PORT_],...
	Connect through these peers. See *--peers* in *gpl-run*(1).

*-h*, *--help*
	Print the common options on one screen (*-h*), or all options (*--help*).

# EXIT STATUS

*0*
	The explanation was printed.

*1*
	The job does not exist.

*2*
	Usage error.

*125*
	No peer is reachable.

# EXAMPLES

```
gpl explain 12
gpl explain last --json | jq -r .verdict
```

# SEE ALSO

*gpl-run*(1), *gpl-status*(1), *gpl-hold*(1)
