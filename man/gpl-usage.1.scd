gpl-usage(1)

# NAME

gpl-usage - show GPU-hours and current use by person

# SYNOPSIS

*gpl usage* [_OPTIONS_]

# DESCRIPTION

*gpl usage* prints one row for each person with usage, queued jobs or a quota. Observers
can run it too.

*USER*
	The member's name, or else the submitter's login name. Jobs with neither share the
	row *(unnamed)*.

*GPU-HOURS*, *CPU-HOURS*
	The totals of reserved resources, including running jobs. They do not decay. If a job ends or
	is lost while its worker is down, the time that it did not run is refunded.

*BUSY*
	The mean utilization of the person's GPUs, or *-* if none was measured. Workers report it once
	a minute and when a job ends.
	It leaves out shared cards, MIG slices, the time before a command has run for a
	few seconds, and the time before all machines ran gpl 0.4.0.

*RECENT*
	The person's part of the recent usage, which halves every seven days. A GPU counts
	as 16 CPUs. Memory counts instead of CPUs where it exceeds 8 GiB for each CPU.

*SHARE*
	The share from *gpl-quota*(1). A free slot goes to the person with the lowest recent
	usage divided by share.

*QUEUED*
	The number of jobs with queued tasks, without held and blocked jobs.

*GPUS*, *CPUS*, *MEMORY*
	The current use. *2/4+1* means 2 in use under a cap of 4, and 1 more in preemptible
	jobs.

The cluster keeps the usage of 10,000 people. Beyond that, it drops the idle person without
a quota who has the least recent usage.

With *--since* or *--until*, the hours and BUSY cover that period, and the other columns are
omitted. They come from daily totals in UTC, which
outlive the jobs' records. The cluster keeps 50,000 totals, one for each person
and day of use, and then drops the oldest day. The command fails if the period may include
usage from before the first day on record.

A GPU job's resources are free, and are no longer charged, once its last process is gone. The
job counts as running until its results are stored. A machine does this for at most twice as many
attempts as it has GPUs; further attempts keep their resources. So do services, failed tasks of
arrays, and calls that were assigned ahead.
A job also keeps them for its own retry or requeue, for the next task of an array at its limit, and
for a GPU job that depends on it, which would otherwise lose their turn.

A service counts for its owner. A job that is submitted from inside
another job counts for that job's owner, also under a rootless worker. A MIG slice or a *--gpu-share* job
counts as a whole GPU, and all GPU models count the same.

A large or multi-node job reserves machines when its turn comes, and moves to others that
are likely to be free sooner. Jobs whose time limit and *--grace* end first still run there. So do preemptible
jobs, unless *--grace* and the lead of *--signal* add up to more than a minute. The waiting job
reserves no machine on which a service or a session without a time limit is
in its way. Each person with less usage can start one task ahead of it. Queue
positions are estimates, because the order changes with usage.

# OPTIONS

*--since* _DAY_
	Count from this day. _DAY_ is a date in UTC from 1970 on, such as *2027-03-01*, or an
	age such as *30d*.

*--until* _DAY_
	Count up to and including this day. Default: today.

*--csv*
	Print the columns user, gpu_hours, gpu_measured_hours, gpu_busy_hours and cpu_hours,
	with four decimals. A name that a spreadsheet could take for a formula, a number, a date or a
	truth value gets a leading apostrophe. Not with *--json*.

*--json*
	Print an object with *schema* and the list *people*. Each person has *name*,
	*gpu_hours*, *gpu_measured_hours* (those with a known load), *gpu_busy_hours*,
	*cpu_hours*, *recent_fraction* (0 to 1), *share*, *queued_jobs*, *caps*,
	*in_use* and *preemptible*. The last three are objects with *gpus*, *cpus* and
	*memory_bytes*. An absent cap is null. *in_use* excludes preemptible jobs.
	With a period, the object also has the dates *since* and *until*, and the hours cover it.

*--peers* _HOST_[:_PORT_],...
	Connect through these peers. See *--peers* in *gpl-run*(1).

*-h*, *--help*
	Print the common options on one screen (*-h*), or all options (*--help*).

# EXIT STATUS

*0*
	Success.

*2*
	Usage error.

*125*
	No peer is reachable, or the period is not fully on record.

# EXAMPLES

```
gpl usage
gpl usage --since 2027-01-01 --until 2027-01-31 --csv
```

# SEE ALSO

*gpl-quota*(1), *gpl-status*(1)
