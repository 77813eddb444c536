gpl-logs(1)

# NAME

gpl-logs - print what a job has written

# SYNOPSIS

*gpl logs* [*-f*] [_OPTIONS_] _JOB_

# DESCRIPTION

Prints the job's standard output to standard output and its standard error to standard error, byte for byte, from the
start. Of a job with several attempts each one's output follows the other's; what an attempt with _--on-loss retry_
repeats after one that was lost is printed once.

Output is kept until the job is forgotten. What nobody follows is capped at 1 GiB a job: then its head and its tail
are kept, and a line tells where how much is left out. While *gpl run*, *gpl attach* or *gpl logs -f* follows it,
nothing is ever left out: at the cap the job waits, as on any pipe.

Of an array all tasks are printed, one after the other, each line after its task's number: *[17] done*. _JOB_._TASK_ is
one of them, printed as it is.

_JOB_ is a number, or *last*: your newest one.

# OPTIONS

*--follow*
	Goes on with what it writes, until it has ended. Also *-f*.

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
