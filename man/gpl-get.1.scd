gpl-get(1)

# NAME

gpl-get - bring back files that a run made

# SYNOPSIS

*gpl get* [_OPTIONS_] _JOB_... [_PATTERN_...]

# DESCRIPTION

Copies the files that a run made, and that its *--out* did not bring, to the current folder, under the
paths that they had in the job's folder.

They can be fetched as often as one likes, until *gpl-forget*(1), and at least until the date that *gpl status* names.
Of a job that runs it brings what that has made so far; a line says so when a file changed on the way. Where the job's
machine is gone, it brings its latest checkpoint (*gpl-run*(1)).

gpl does not sync these files. Where the command has not either, a power loss within half a minute of their writing may
leave them empty or take them away, as it would without gpl, though the job counts as it ended.

_JOB_ is a number of *gpl status*, a list (*1-3,8*), *last* (your newest job) or *all*; or *L3*, a local run of
*gpl history*. Without a cluster, and with *--local*, every word is of local runs, and *last* the newest that has files.
The first word that is no _JOB_ begins the patterns: a file named *12* is *./12*.

Of one job the files go to the current folder; of several, each job's go below a folder with its number. Of an array
_JOB_._TASK_ takes the files of one task (*14.17*). Where several tasks have made a file of one name, one comes, and a
line names the others.

_PATTERN_ chooses files, as *--out* of *gpl-run*(1) does; without one all are taken.

A file that was changed here after the submit is not replaced: the job's comes beside it as _NAME.gpl-JOB_, a line
says so, and the exit code is 1. The same file fetched before counts as unchanged, and so does one that was
brought while the job ran. Each file is replaced in one step, and nothing is
ever written outside of the target folder.

# OPTIONS

*--into* _DIR_
	Writes below _DIR_, which is made when missing, instead of the current folder.

*--force*
	Replaces files that were changed here since the run began, too.

*--everyone*
	*last* and *all* are of everyone's jobs.

*--local*
	Looks at the runs of this machine that no peer knew, though there is one.

*--peers* _HOST_[:_PORT_],...
	Asks these peers, as *--peers* of *gpl-run*(1) does.

*--json*
	Prints what was written as one object.

*--quiet*
	Says nothing but errors.

*--help*
	Prints a summary.

# JSON

{"schema": 1, "jobs": [...]}: for each job *job*, its number, and *files*, a list of {"path", "bytes"},
the files that were written; *bytes* is null for a link. It is printed, too, when some files could not be
written, and not when no kept file matches.

# EXIT STATUS

0: every file that was asked for is here. 1: none matches, something could not be written, or a machine that ran tasks
of the array cannot be reached. 2: usage.

# EXAMPLES

```
gpl get last
gpl get 12 'ckpt/*' --into results
```

# SEE ALSO

*gpl-run*(1), *gpl-submit*(1), *gpl-status*(1), *gpl-history*(1)
