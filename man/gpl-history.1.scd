gpl-history(1)

# NAME

gpl-history - list local runs that have output files

# SYNOPSIS

*gpl history* [_OPTIONS_]

# DESCRIPTION

A local run is a job that ran without a cluster. *gpl history* lists your ended local runs
on this machine that have output files available to *gpl get*, oldest first. It shows the
ID, end time, outcome, number and size of files, and name or command. IDs start with L, as
in *L3*, to distinguish them from cluster jobs.

The outcome is "exited N", "signalled N", "timed out", "cancelled", "failed to start" or
"lost". A run is lost if its *gpl* process was killed. It has no end time, and the files
written until then are kept.

Files are kept for at least a week. After that they are deleted, oldest first, while less
than 10% of the file system is free. *gpl run* checks this at most once an hour.

# OPTIONS

*--json*
	Print one JSON object, described under JSON.

*--quiet*
	Print only the run IDs, one per line.

*-h*, *--help*
	Print the common options on one screen (*-h*), or all options (*--help*).

# JSON

The object is {"schema": 1, "jobs": [...]}, in the order of the table. Each element has:

*job*
	The number of the run.

*name*
	Its name, or null.

*command*
	The command and its arguments, as a list of strings.

*source_folder*
	The directory in which it was started.

*started_ms*, *ended_ms*
	Milliseconds since 1970-01-01 UTC. *ended_ms* is null for a lost run.

*outcome*
	The outcome, as in the table.

*files*
	The output files, as a list of {"path", "bytes"}. *bytes* is null for a symbolic link.

# EXIT STATUS

*0*
	Success, even if the list is empty.

*1*
	The state directory cannot be read.

*2*
	Usage error.

# SEE ALSO

*gpl-run*(1), *gpl-get*(1)
