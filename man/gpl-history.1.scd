gpl-history(1)

# NAME

gpl-history - list private jobs that have output files, or set how long jobs are kept

# SYNOPSIS

*gpl history* [_OPTIONS_]

# DESCRIPTION

*gpl history* lists the ended jobs of the private queue that have output files for *gpl get*,
oldest first. They include the results that *gpl-leave*(1) has kept. It shows the ID, end time,
outcome, number and size of files, and name or command. IDs such as *L3* select these jobs in
every command, also while a cluster is in use. *gpl status --all --local* lists all jobs of the
private queue.

The outcome is "exited N", "signalled N", "timed out", "cancelled", "failed to start" or "lost".

# CLUSTER HISTORY

*gpl status --all* lists a cluster's jobs. The cluster keeps an ended job, with its logs and
input files, until it exceeds *--keep-jobs*, or *--keep* if an administrator has set that. Otherwise
a job that is over a week old is deleted when a machine with its data needs the room: when that is out
of disk space, or is the leader and has less than 10% and less than 10 GiB free. Both limits are stored
in the cluster, and also apply to jobs that have already ended. Lowering one deletes history permanently.
The private queue has its own limits.

A job is kept beyond these limits while it has output files that *gpl run* has not delivered.
Output files that were never downloaded are safe for *--keep* or a week, whichever is longer,
even on a full disk. *gpl-forget*(1) deletes them earlier.

A job with a checkpoint, or with a spawned value that nobody has read, is kept for *--keep*, or else
a week, whatever *--keep-jobs* says. This applies to the newest 200,000 such jobs. Lowering
*--keep-jobs* deletes those that exceed the new limit at that moment.

Ages count a machine's uptime, and are checked once an hour. Every peer holds a summary of
each job in memory.

# OPTIONS

*--limits*
	Print the cluster's limits instead of the jobs.

*--keep* _DUR_
	Keep ended jobs for _DUR_, from 1h to 3650d. By default, age alone deletes nothing. Only for administrators.

*--keep-jobs* _N_
	Keep a job until _N_ later jobs have ended, from 1000 to 200000. The default is 20000.
	An array counts as one job, and so does a Python call. A call
	that was not spawned counts only against other such calls. Only for administrators.

*--peers* _HOST_[:_PORT_],...
	Connect through these peers for the three options above. See *gpl-run*(1).

*--json*
	Print one JSON object, described under JSON.

*--quiet*
	Print only the job IDs, one per line.

*-h*, *--help*
	Print the common options on one screen (*-h*), or all options (*--help*).

# JSON

The object is {"schema": 1, "jobs": [...]}, in the order of the table. Each element has:

*job*
	The number of the job.

*name*
	Its name, or null.

*command*
	The command and its arguments, as a list of strings.

*source_folder*
	The directory in which it was started.

*started_ms*, *ended_ms*
	Milliseconds since 1970-01-01 UTC.

*outcome*
	The outcome, as in the table.

*files*
	The output files, as a list of {"path", "bytes"}. *bytes* is null for a symbolic link.

With *--limits*, *--keep* or *--keep-jobs*, the object has *keep_ms*, *keep_jobs* and
*keep_files_ms* instead of *jobs*. Without an administrator's age, *keep_ms* is the week that a
full disk leaves.

# EXIT STATUS

*0*
	Success, even if the list is empty.

*1*
	The state directory cannot be read, or the cluster refused the change.

*2*
	Usage error.

*125*
	No peer is reachable.

# SEE ALSO

*gpl-run*(1), *gpl-get*(1)
