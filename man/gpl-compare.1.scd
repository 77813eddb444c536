gpl-compare(1)

# NAME

gpl-compare - compare the settings and metrics of jobs

# SYNOPSIS

*gpl compare* [_OPTIONS_] _JOB_...

*gpl compare* *--diff* _JOB_ _JOB_

# DESCRIPTION

*gpl compare* prints a row for each run, with the columns in which the runs differ. A run
is a job, a task of an array or grid, a replica of a service, or a local run such as *L3*.
Node 0 represents a distributed job, unless _JOB_._N_ selects another node. See JOBS in
*gpl*(1).

Only a job's owner or an administrator can compare it. *gpl-web*(1) shows the same table
and plots the metrics.

# OPTIONS

*--metrics* _FILE_
	Add columns from this output file of each run, even if it is still running. See
	METRICS.

*--sort* _COLUMN_
	Sort by this column, lowest first. Numbers precede text. NaN and missing values come
	last in both directions, and equal rows keep the order of their numbers. Failed and
	running runs are sorted by the values that they have.

*--reverse*
	Sort highest first.

*--limit* _N_
	Print only the first _N_ rows. All runs are still read and checked.

*--all-columns*
	Also print the columns in which the runs agree, and every package.

*--diff*
	Instead of the table, print a unified diff from the first job's submitted directory
	to the second one's, including uncommitted changes. It needs *git* or *diff*, and
	fails if a job's input files have expired. Files in a grid's result directories, such
	as *0_lr=0.1*, are only counted.

*--json*
	Print one JSON object, described under JSON.

*--csv*
	Print CSV in UTF-8. The first two columns are *job* and *task*, and *time* is in
	seconds. Text that starts with *=*, *+*, *-* or *@* gets a leading apostrophe, so that a
	spreadsheet does not evaluate it. Finite numbers are unchanged.

*--quiet*
	Suppress warnings.

*--everyone*
	Make *last* and *all* include other users' jobs.

*--peers* _HOST_[:_PORT_],...
	Connect through these peers. See *--peers* in *gpl-run*(1).

*-h*, *--help*
	Print the common options on one screen (*-h*), or all options (*--help*).

# COLUMNS

The _values_ come first: the parameters of a grid, or *line* for *--each-line*. The
_metrics_ follow, including those that do not differ. The _details_ come last:

*command*, *arg.*_NAME_
	The command, split at each option and each _NAME_=_VALUE_. An option without a value
	shows *yes*.

*commit*, *source*
	The git commit, with *+edits* if tracked files were modified, and the hash of the
	submitted files and their modification times.

*environment*, *python*, *package.*_NAME_, *packages*
	The job's environment. The hash *packages* replaces the versions if more than eight
	differ, or if they come from a lock file.

*data.*_NAME_, *env.*_NAME_, *name*, *directory*
	The hash or origin of each data set, the variables except secrets, the job's name,
	and the directory from which it was submitted.
	A value that *gpl-status*(1) hides is shown as "(hidden _N_)". Equal values have the same _N_.

*gpu*, *driver*, *worker_environment*, *worker_frameworks*
	The machine of the latest attempt, as it was then. Local runs lack these columns.

*outcome*
	Omitted if several runs have all succeeded.

*time*
	The run time of the latest attempt. For a task of an array, only its worker knows it,
	and only while it keeps output or files of the task. For its last 20,000 tasks that left
	neither, it knows the time until it restarts.

If names collide, a metric keeps its name. The prefixes *value.*, *metric.* and *detail.*
distinguish the others, and always work in *--sort*.

The table rounds long metrics to six digits, cuts cells at 60 characters, and shows *-* for
a missing or empty value. *--json* and *--csv* do not.

# METRICS

_FILE_ is relative to the job's directory. It may be a pattern as in *--out*, which must
match one file of each run. gpl reads the version that *gpl get* would download. A
submitted file that the job has not changed does not count. If *--out* names the file, its
second copy is read when the worker is gone.

The file is a JSON object, a JSON array of objects, JSON Lines, or CSV with a header. Its
last record counts. Up to eight final records with the same *step* are combined, because
some loggers write training and validation metrics separately. Nested keys are joined by
dots. Null and empty cells are missing values.

A CSV file with a *step* column may have several kinds of rows that fill different columns,
as Lightning's does. The newest row of each kind then supplies the metrics that the last step
lacks, with a warning. gpl searches at most the last 1,000 rows, and in a large file the last
MiB. A row that only lacks cells of an earlier row replaces it, because they may stand for NaN.

TABLES in *gpl*(1) lists the accepted dialects. An incomplete last record is skipped. A CSV
row without a line end counts only if the run has succeeded, and causes a warning.

# JSON

The object has *schema* (1), *total* (the number of runs before *--limit*), *problems* and
*warnings* (lists of messages), and *runs*. Each run has:

*id*, *job*, *task*
	The argument for other commands, such as "12.7" or "L3", and its numbers. *task* is
	null for a single job.

*outcome*
	As in *gpl-run*(1), or null if the run has not ended.

*values*, *metrics*, *details*
	Objects with the table's columns. A missing value is null. Finite metrics and *time*
	(in seconds) are numbers. Everything else is a string, including "NaN", "Infinity"
	and "-Infinity".

*problem*
	Why the metrics are incomplete, or null.

# EXIT STATUS

*0*
	Success, even if runs have failed or *--diff* found changes.

*1*
	A job does not exist or may not be read, or no peer is reachable. Also if the table
	was printed, but may be misleading:

	- A metrics file is unreachable, deleted, damaged or malformed.
	- A run has succeeded without a record, or without the metric to sort by.
	- That metric is text in some run, or no run has a number for it.

*2*
	Usage error.

# LIMITS

- A comparison has at most 100,000 runs and 10 million cells.
- _FILE_ has at most 1024 bytes, and must not name a symbolic link.
- A record has at most 32 KiB of names and values. A value is cut after 200 bytes.
- A file over 16 MiB must be UTF-8 with one record on each line.
- Of a file with one record on each line, gpl parses only the start and the end.
- A CSV file must not change its header. gpl scans all of it for that.
- Jobs with *--no-stage* have no metrics, because gpl does not store their files.
- A local run is known only while it has files that *--out* has not delivered.
- Every peer that holds a metrics file needs gpl 0.3.0, and has 12 seconds to respond.

# EXAMPLES

```
gpl compare last --metrics metrics.json --sort loss --limit 1
gpl compare 12-15 --metrics 'logs/*/metrics.csv' --csv > runs.csv
gpl compare 12 15 --diff
```

# SEE ALSO

*gpl-run*(1), *gpl-get*(1), *gpl-status*(1), *gpl-web*(1)
