gpl-logs(1)

# NAME

gpl-logs - print what a job has written

# SYNOPSIS

*gpl logs* [*-f*] [_OPTIONS_] _JOB_...

# DESCRIPTION

Prints the job's standard output to standard output and its standard error to standard error, byte for byte, from the
start. Of a job with several attempts each one's output follows the other's; what an attempt with _--on-loss retry_
repeats after one that was lost is printed once. Of a Python function it prints what that printed: its standard output
holds the answers for its caller, and comes only with *--stdout*.

Both streams come in the order of their writing. Neighbouring lines of the two may change places in a flood, where the job
opens _/dev/stderr_ anew, and among the ranks of *--nodes*.

With *--tail*, *--since*, *--timestamps* or several jobs it is read as lines: one that a progress bar has written over
comes once, as it was in the end. Of several jobs each line has its job's number in front.

Output is kept until the job is forgotten. What nobody follows is capped at 1 GiB a job: then its head and its tail
are kept, and a line tells where how much is left out. The same at a full disk. The last 64 KiB of each stream are not
among it, unless the disk takes nothing at all for a minute after the job's end, or its file system has no holes.
While *gpl run* or *gpl attach* follows it,
nothing is ever left out: at the cap the job waits, as on any pipe.

Of an array all tasks are printed, machine by machine as they began, each line after its task's number: *[17] done*. _JOB_._TASK_ is
one of them, printed as it is.

_JOB_ is a number, a name (*gpl*(1)), a list (*1-3,8*), *last* (your newest one) or *all*.

# OPTIONS

*--follow*
	Goes on with what it writes, until it has ended. Also *-f*. Of a job that waits it says what for. Ctrl-C leaves
	(exit 130), and the job goes on.

*--tail* _N_
	Only the last _N_ lines. Also *-n*.

*--since* _WHEN_
	Only lines that were ended since then: *10m* ago, or *'2026-03-01 14:00'* by the time here.

*--timestamps*
	Puts before each line when it was ended, by the clock of the job's machine. Also *-t*.

*--stdout*
	Prints only what it wrote to its standard output.

*--stderr*
	Prints only what it wrote to its standard error.

*--rank* _N_
	Of a job of *--nodes*: only the lines of that rank, without their tag.

*--everyone*
	*last* is of everyone's jobs.

*--quiet*
	Says nothing of gpl's own but errors.

*--peers* _HOST_[:_PORT_],...
	Asks these peers, as *--peers* of *gpl-run*(1) does.

*--help*
	Prints a summary.

# EXIT STATUS

0; 1: there is no such job, or no peer answers; 2: usage; 125: some of the output is missing, since a machine that has
it cannot be reached, or it is not kept any more; 141: the reader of the output is gone. The job's own exit code is that
of *gpl-wait*(1).

# EXAMPLES

```
gpl logs -f last
gpl logs 12 --stdout > result.csv
gpl logs 14.17
```

# SEE ALSO

*gpl-attach*(1), *gpl-wait*(1), *gpl-status*(1)
