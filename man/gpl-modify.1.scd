gpl-modify(1)

# NAME

gpl-modify - change a job's priority, time limit, name or replicas

# SYNOPSIS

*gpl modify* [_OPTIONS_] _JOB_...

# DESCRIPTION

*gpl modify* changes queued or running jobs. A change to an array applies to all its
tasks. *gpl-status*(1) shows who changed another person's job.

_JOB_ is a job number, a list such as *1-3,8*, a job name, *last*, or *all* for your jobs
that have not ended. See JOBS in *gpl*(1).

# OPTIONS

*--priority* _N_
	Set the queue priority. Higher priorities start first. A higher priority does not
	stop running jobs.

*--time-limit* _DUR_
	Set the time limit, counted from the start of the job. A job that has already run
	longer is terminated immediately. *none* or *0s* removes the limit. +_DUR_ extends an
	existing limit. Only an administrator can extend it beyond *--max-time* of
	*gpl-quota*(1), or into a reservation that excludes the job; see *gpl-peers*(1).

*--name* _NAME_
	Rename the job, even if it has ended. A service cannot be renamed.

*--array* %_N_
	Run at most _N_ tasks of an array at a time. %0 removes the limit. Tasks that are
	already assigned to a machine are not affected.

*--gpus* _N_, *--gpu-memory* _SIZE_
	Change the GPUs of a job that is waiting for GPUs and has no running task. The job is
	held during the change, and keeps its place in the queue. For any other job, a service
	or a batch script, use *gpl-rerun*(1).

*--replicas* _N_
	Set the number of replicas of a service, at least 1. A lower number drains the
	highest-numbered replicas; see UPDATES in *gpl-serve*(1).

*--lock*
	Keep the job's owner from raising the new *--time-limit*, *--priority*, *--array* or
	*--replicas*. The owner can still lower them. An administrator's later change of a value
	without *--lock* unlocks it. Only administrators can update a locked service. A new job,
	also from *gpl-rerun*(1), has no locks. Only for administrators.

*--everyone*
	Make *last* and *all* include other users' jobs.

*--quiet*
	Print only errors.

*--local*
	Use the private queue of this machine, not a cluster.

*--peers* _HOST_[:_PORT_],...
	Connect through these peers. See *--peers* in *gpl-run*(1).

*--json*
	Print the list *jobs* of those that were changed, each with *job*.

*-h*, *--help*
	Print the common options on one screen (*-h*), or all options (*--help*).

# EXIT STATUS

*0*
	Success.

*1*
	A job does not exist or has ended, or the change does not apply to it or is not permitted.

*2*
	Usage error.

*125*
	No peer is reachable.

# EXAMPLES

```
gpl modify 12 --time-limit +2h
gpl modify 13 14 --priority 10
gpl modify llm --replicas 3
```

# SEE ALSO

*gpl-hold*(1), *gpl-cancel*(1), *gpl-run*(1)
