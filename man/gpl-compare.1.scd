gpl-compare(1)

# NAME

gpl-compare - compare the settings and metrics of jobs

# SYNOPSIS

*gpl compare* [_OPTIONS_] _JOB_...

*gpl compare* *--diff* _JOB_ _JOB_

# DESCRIPTION

*gpl compare* prints a row for each run, with the columns in which the runs differ. A run
is a job, a task of an array or grid, or a replica of a service. *L3* is job 3 of the private queue.
Node 0 represents a distributed job, unless _JOB_._N_ selects another node. See JOBS in
*gpl*(1).

Only a job's owner or an administrator can compare it. *gpl-web*(1) shows the same table
and plots the metrics.

# OPTIONS

*--metrics* _FILE_
	Add columns from this output file of each run, even if it is still running. *stdout*
	reads the log instead, and *./stdout* a file of that name. Without this option, gpl finds
	the file if it prints a table to a terminal, or if *--sort* names a metric. See METRICS.

*--sort* _COLUMN_
	Sort by this column, lowest first. _METRIC_*.min* and _METRIC_*.max* add a column with
	the lowest or highest value of a series. Numbers precede text. Diverged runs, NaN and
	missing values come last in both directions, and equal rows keep the order of their
	numbers. Failed and running runs are sorted by the values that they have.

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

*--local*
	Use the private queue of this machine, not a cluster.

*--peers* _HOST_[:_PORT_],...
	Connect through these peers. See *--peers* in *gpl-run*(1).

*-h*, *--help*
	Print the common options on one screen (*-h*), or all options (*--help*).

# COLUMNS

The _values_ come first: the parameters of a grid, or *line* for *--each-line*. The
_metrics_ follow, including those that do not differ. The _details_ come last:

*command*, *arg.*_NAME_
	The command, split at each option and each _NAME_=_VALUE_. An option without a value
	shows *yes*. Hydra's *+*_NAME_=_VALUE_ counts too, and its last value wins.

*commit*, *source*
	The git commit, with *+edits* if tracked files were modified, and the hash of the
	submitted files and their modification times.

*environment*, *python*, *package.*_NAME_, *packages*
	The job's environment. The hash *packages* replaces the versions if more than eight
	differ, or if they come from a lock file.

*data.*_NAME_, *env.*_NAME_, *name*, *directory*
	The hash or origin of each data set, the variables except secrets, the job's name,
	and the directory from which it was submitted.
	Inherited variables count only among your own jobs, and not if they describe your session.
	A value that *gpl-status*(1) hides is shown as "(hidden _N_)". Equal values have the same _N_.

*gpu*, *driver*, *worker_environment*, *worker_frameworks*
	The machine of the latest attempt, as it was then.

*diverged*
	The metric that shows that the run has diverged. Omitted if no run has.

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

On a terminal, numbers are aligned at the decimal point, and NaN, infinite values and failed
runs are red. Metrics that are JSON arrays are omitted. If the table is too wide, so are the
columns that are equal in all runs, and then a trainer's speeds and settings, such as
*eval_runtime* and *max_steps*. The others continue in blocks below. The job, the
values, the sort column and the outcome then come first. A line counts the omitted columns,
and *--all-columns* shows them. Output to a pipe has every column, and one line for each run.

# METRICS

_FILE_ is relative to the job's directory, and may be a pattern as in *--out*. gpl reads the
version that *gpl get* would download. A submitted file that the job has not changed does not
count. If *--out* names the file, its second copy is read when the worker is gone.

To find a file, gpl searches up to 16 jobs or 3,750 tasks for event files, and for names that
end in *.json*, *.jsonl*, *.ndjson*, *.csv* or *.tsv*. If none has numbers, it tries the first logs.
It prints the pattern that it uses. In a pipe, it only suggests up to five patterns.

## Formats

A file is a set of series, and the table shows the last value of each. The content determines
the format. TABLES in *gpl*(1) lists the dialects of CSV and JSON.

Records
	CSV with a header, JSON Lines, a JSON array of objects, or one object. Each column is a
	series, and nested keys are joined by dots. Records may have different metrics, as
	Lightning's do. A warning says if a value is from an earlier step than the last.
	Beside a step or an epoch, a column *split* adds series such as *val/loss*.

Long form
	A column *value*, and one named *metric*, *name*, *key*, *tag* or *variable*. Each name
	is a series. A column *split*, *phase*, *stage*, *mode* or *subset* becomes
	its prefix, as in *val/loss*. An empty value is NaN. The newest row may come first, if
	there is a *step* column and no *epoch*.

Histories
	One JSON object with arrays. An array of numbers, such as Keras's *loss*, adds the column
	*loss.last*, which *--sort loss* selects too. So does an object with numbered keys, as
	pandas writes it. An array of objects adds a column
	_ARRAY_._KEY_ for each key. For *log_history* in Hugging Face's _trainer_state.json_, the
	column is just _KEY_, such as *eval_loss*, and the Trainer's internal state is omitted.

TensorBoard
	The floating-point scalars of an event file.

Log
	The named numbers in stdout, and those that only stderr has. They may be written as
	*loss=0.3*, *loss: 0.3* or a Python dictionary. *loss 0.3* counts for a loss, an accuracy,
	or on a line with a step or an epoch. Names have up to three words, in lower case and joined
	by *\_*. A word such as *train* or *val* is a prefix for the rest of its line. So
	"step 100: train loss 2.59, val loss 2.60" gives *step*, *train_loss* and *val_loss*.

pandas writes NaN as an empty cell or as null. A series therefore has no last value if it
ends with more empty cells than its last two intervals had. Two kinds of rows do not count:
those of the same *step* and *epoch*, and CSV rows with a *step* that have a number in a column
that the series' last row left empty. A row of bare delimiters counts, except in a
spreadsheet's file with semicolons and CRLF.

An incomplete last record is skipped. A CSV row without a line end counts only if the run has
succeeded, and causes a warning. YAML, space-separated columns and other formats are refused.

## Axes

Each series has its own x axis: the first of *global_step*, *step* or *iter*, *epoch* and
*batch* that its rows have, in any case. A column that restarts with each epoch does not
count. Several values of one epoch are spread over it. Without such a column, the axis is
*index*, which counts the values.

If the axis goes back, the run has resumed from a checkpoint. As in TensorBoard, the new values
replace the earlier ones from that step on, also for *.min* and *.max*. A column that returns to its
first value, as in a second fold or phase, is not an axis, and all values count.

A job of *gpl rerun --resume* has earlier values only in the files of its checkpoint. Otherwise, sorting
by *.min* or *.max* gives exit code 1.

## Several files

A pattern may match several event files, or several files of one name. Directories such as
*version_1* and *checkpoint-500*, and times in names, do not distinguish them: they are joined
in the order of writing. Of several _trainer_state.json_, the newest counts. Any other
directory in which the files differ becomes a prefix, as in *validation/epoch_loss* and
*fold0/acc*. The files and logs of earlier attempts count if the job has *--checkpoint*.

## Divergence

A run has diverged if a loss, or the metric to sort by, ends with NaN or infinity. A loss is a
metric with *loss*, *mse*, *nll* or *perplexity* in its name. A series that ends with empty
cells, or that was never finite, counts only if another run has a finite value. Hugging Face's
Trainer logs a NaN loss as 0, so that counts beside a *grad_norm* of NaN.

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

*diverged*
	Whether the run has diverged.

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
	- That metric is text in some run, or only diverged runs have a number for it.

*2*
	Usage error.

# LIMITS

- A comparison has at most 100,000 runs and 10 million cells.
- _FILE_ has at most 1024 bytes, and must not name a symbolic link.
- The last values have at most 32 KiB of names and values. A value is cut after 200 bytes.
- A file over 16 MiB must be UTF-8 with one record on each line.
- A pattern matches at most 1,000 files of a run. A run has at most 256 curves.
- Of a file or log over 256 MiB, gpl reads 64 MiB, and warns that the best values are unknown.
  After four seconds, the remaining files of up to 250 runs share those 64 MiB. A worker
  remembers the values of finished runs, so repeating the command reads more.
- In a file over 8 KiB, up to 100 invalid lines are skipped, with a warning. A metric that
  such a line names needs a later value. With more, or with over 4,096 keys, only the last
  lines are read. An invalid line in the first or the last 2 KiB is an error.
- The long form, histories and event files add at most 2,048 series. An event file has at
  most 20 million events.
- A CSV file must not change its header. gpl scans all of it for that.
- Jobs with *--no-stage* have only the metrics of their log, because gpl does not store their files.
- Every peer that holds a metrics file has 12 seconds to respond.

# EXAMPLES

```
gpl compare sweep --sort val_loss.min --limit 1
gpl compare last --metrics stdout
gpl compare 12-15 --metrics 'logs/*/metrics.csv' --csv > runs.csv
gpl compare last --metrics '**/*tfevents*' --sort val/accuracy --reverse
gpl compare 12 15 --diff
```

# SEE ALSO

*gpl-run*(1), *gpl-get*(1), *gpl-status*(1), *gpl-web*(1)
