gpl-history(1)

# NAME

gpl-history - list the runs whose files are kept

# SYNOPSIS

*gpl history* [_OPTIONS_]

# DESCRIPTION

Lists this user's runs on this machine that made files which were not brought back, the oldest first: the
job's number (*L3*, for local: no job of a cluster is called so), when it ended, how, how many files it has and their size, and its name or command. A run
that is going on, and one that left nothing, is not listed.

How is "exited 3", "signalled 9", "timed out", "cancelled", "failed to start" or "lost". "lost" is a run
whose *gpl* was killed: it has no end time, and what the command had made by then is kept.

Files are kept for a week at least. After that they are removed, the oldest first, while less than a tenth
of the file system is free; *gpl run* looks at most once an hour.

# OPTIONS

*--json*
	Prints one object.

*--quiet*
	Prints just the jobs' numbers, a line each.

*--help*
	Prints a summary.

# JSON

{"schema": 1, "jobs": [...]}, the jobs in the order of the table:

*job*
	the job's number

*name*
	its name, else null

*command*
	its words, a list of strings

*source_folder*
	the folder that it was started in

*started_ms*, *ended_ms*
	milliseconds since 1970-01-01 UTC; *ended_ms* is null for a run whose *gpl* was killed

*outcome*
	how it ended, as in the table

*files*
	what is kept, a list of {"path", "bytes"}; *bytes* is null for a link

# EXIT STATUS

0, also when there is none; 1: the state folder cannot be read; 2: usage.

# SEE ALSO

*gpl-run*(1), *gpl-get*(1)
