gpl-hold(1)

# NAME

gpl-hold - prevent queued jobs from starting

# SYNOPSIS

*gpl hold* [_OPTIONS_] _JOB_...

# DESCRIPTION

A held job starts no tasks until *gpl-release*(1). Tasks that are already running
continue. A job that is shown as starting is already assigned to a machine, and may start
despite the hold; the command says so. If it was assigned ahead (*--assign-ahead* in
*gpl-run*(1)), it returns to the queue as soon as that machine's worker learns of the hold.

The job keeps its position in the submission order. An error for one job does
not affect the others.

*gpl-status*(1) shows who held another person's job. Its owner can release it, unless the
hold has *--lock*.

_JOB_ is a job number, a list such as *1-3,8*, a job name, *last*, or *all* for your jobs
that have not ended. See JOBS in *gpl*(1).

# OPTIONS

*--lock*
	Allow only administrators to release or update the job. Its owner can still cancel it,
	and submit or rerun it as a new job; *gpl-quota*(1) limits a person. Only for administrators.

*--everyone*
	Make *last* and *all* include other users' jobs.

*--quiet*
	Print only errors.

*--local*
	Use the private queue of this machine, not a cluster.

*--peers* _HOST_[:_PORT_],...
	Connect through these peers. See *--peers* in *gpl-run*(1).

*--json*
	Print the list *jobs* of those that were held, each with *job*.

*-h*, *--help*
	Print the common options on one screen (*-h*), or all options (*--help*).

# EXIT STATUS

With several jobs, the highest code applies.

*0*
	Success, even if the job was already in the requested state.

*1*
	A job does not exist, belongs to another user, or has ended. Also if someone who is not an
	administrator sets or releases a lock.

*2*
	Usage error.

*125*
	No peer is reachable.

# EXAMPLES

```
gpl hold 12
gpl hold all
```

# SEE ALSO

*gpl-release*(1), *gpl-status*(1), *gpl-explain*(1), *gpl-cancel*(1)
