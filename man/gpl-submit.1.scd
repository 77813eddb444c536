gpl-submit(1)

# NAME

gpl-submit - queue a job and print its number

# SYNOPSIS

*gpl submit* [_OPTIONS_] [*--*] _COMMAND_ [_ARG_...]++
*gpl submit* [_OPTIONS_] _FILE.toml_++
*gpl submit* [_OPTIONS_] _SCRIPT_ [_ARG_...]

# DESCRIPTION

*gpl submit* queues the same kind of job as *gpl-run*(1), but does not wait for it.
Without a cluster, it starts a private queue; see *gpl*(1).

The job number is printed once the peer has stored the job and its files durably. From
then on the job survives a crash, a power loss and the closing of your terminal. *gpl submit*
does not wait for the jobs that *--after* or *--data* name, so you can queue a whole
pipeline and disconnect.

The job gets the files as they were at submission. Its output is kept for *gpl logs*, and
its output files are kept for *gpl get* for at least a week.

People take turns by fair share; see *gpl-usage*(1). One person's jobs start by
priority, then in submission order. A smaller job may start earlier if that
delays no job ahead of it. A job that no known machine could run even when idle is
rejected, with the reasons, unless *--allow-pending* is given.

_SCRIPT_ is a Slurm batch script with #SBATCH lines; see *gpl-sbatch*(7).

# OPTIONS

*gpl-run*(1) describes each option in full. There is no *--forward*; use *gpl-forward*(1).

; @options flags submit@

## General

*--local*
	Use the private queue of this machine, not a cluster, and print the number as in *L3*.

*--peers* _HOST_[:_PORT_],...
	Connect through these peers. See *--peers* in *gpl-run*(1).

*--dry-run*
	Show which files would be uploaded, as *gpl run --dry-run* does, and queue nothing.

*--json*
	Print the job number as {"schema": 1, "job": 12}.

*--no-default* _KEY_[,...]
	Ignore these defaults of the project, or *all* of them. May be repeated. See PROJECT
	DEFAULTS in *gpl-job*(5).

*--quiet*
	Suppress gpl's own messages, except errors.

*-h*, *--help*
	Print the common options on one screen (*-h*), or all options (*--help*).

# EXIT STATUS

*0*
	The job is queued.

*2*
	Usage error.

*125*
	The job was rejected, the job file is unreadable, or no peer is reachable.

# EXAMPLES

```
gpl submit --gpus 1 -- python train.py
gpl submit --after 12 --retries 2 -- ./evaluate.sh
job=$(gpl submit -- make) && gpl wait "$job"
```

# SEE ALSO

*gpl-run*(1), *gpl-status*(1), *gpl-explain*(1), *gpl-logs*(1), *gpl-wait*(1),
*gpl-attach*(1), *gpl-get*(1), *gpl-cancel*(1), *gpl-job*(5), *gpl-sbatch*(7)
