gpl-logs(1)

# NAME

gpl-logs - print a job's standard output and standard error

# SYNOPSIS

*gpl logs* [*-f*] [_OPTIONS_] _JOB_...

# DESCRIPTION

*gpl logs* copies a job's standard output and standard error to its own, byte for byte,
from the start. The output of several attempts is printed in sequence. Output that an
attempt repeats after *--on-loss retry* is printed once.

The two streams are interleaved in the order in which they were written. Adjacent lines
can be reordered during a burst of output, when the job reopens _/dev/stderr_, and between
the ranks of a multi-node job.

With *--tail*, *--since*, *--timestamps* or several jobs, output is processed as lines. A
line that a progress bar overwrote is printed once, in its final form. With several jobs,
each line is prefixed with its job number, and up to 4 MiB of each of the next nine jobs are
read ahead.

The tasks of an array are printed machine by machine, in the order in which they started.
Each line is prefixed with its task number, as in *[17] done*. _JOB_._TASK_ prints one
task without a prefix.

For a Python function, *gpl logs* shows what the function printed. The job's standard
output carries the return values, and is shown only with *--stdout*.

_JOB_ is a job number, a list such as *1-3,8*, a job name, *last* or *all*. See JOBS in
*gpl*(1).

# RETENTION

Output is kept until the job's record expires or *gpl forget --everything* deletes it.
Output that *gpl run* or *gpl attach* has printed may be deleted sooner. Each machine
keeps it for the last 1,000 such jobs, and an array counts as one job.

Soon after a task ends, a second machine stores a copy of its output, if its disk has
room. *gpl logs* uses the copy when the first machine is unreachable or has been removed.
A machine that is short of disk space deletes its copies of output from reachable
machines.

If the disk has no room for the output (see LIMITS in *gpl*(1)),
the beginning and the end are kept. A message marks the position and size of the
gap. The last 64 KiB of each stream are always kept, unless the disk accepts no writes for
a minute after the job ends or the file system does not support sparse files.

While *gpl run* or *gpl attach* follows a job, it gets all output. At the limit the job
blocks, as on any pipe. A service's output rotates instead; see LOGS in *gpl-serve*(1).

# MISSING OUTPUT

If some output is unavailable, *gpl logs* prints the rest and exits with 125. A message
names the affected tasks and one of these causes:

- The machines that have the output are unreachable. *gpl logs* first waits for 5 seconds,
  or with *--follow* for a minute after the job has ended.
- The output was lost with a removed machine, and had no copy.
- The output was deleted, or cannot be read.

A gap also gives 125, including that of a service's rotated log. A gap before the lines
that *--tail* or *--since* selects does not count.

For a task that ran more than once, only the last attempt counts. Earlier attempts are
printed if they are available.

# OPTIONS

*--follow*
	Also *-f*. Stream new output until the job ends. For a queued job, show what it is
	waiting for. Ctrl-C exits with 130 and leaves the job running.

*--tail* _N_
	Also *-n*. Print only the last _N_ lines.

*--per-task*
	Apply *--tail* to each task of an array, and print the tasks in order.

*--since* _WHEN_
	Print only lines completed since _WHEN_. _WHEN_ is an age such as *10m*, or a local
	date or time such as *2026-03-01*, *'2026-03-01 14:00'* or *14:00:30*.

*--timestamps*
	Also *-t*. Prefix each line with the time at which it was completed, by the clock of
	the job's machine.

*--stdout*
	Print only the job's standard output.

*--stderr*
	Print only the job's standard error.

*--rank* _N_
	Print only rank _N_ of a multi-node job, without its prefix.

*--everyone*
	Make *last* and *all* include other users' jobs.

*--quiet*
	Suppress gpl's own messages, except errors.

*--local*
	Use the private queue of this machine, not a cluster.

*--peers* _HOST_[:_PORT_],...
	Connect through these peers. See *--peers* in *gpl-run*(1).

*--json*
	Print the list *lines*. Each has *job*, *task*, *stream* (stdout or stderr), *time_ms* and
	*text*, which is the line's last state without its newline. With *--follow*, print such an
	object for each line, and one without lines at the end.

*-h*, *--help*
	Print the common options on one screen (*-h*), or all options (*--help*).

# EXIT STATUS

To get the job's own exit code, use *gpl-wait*(1).

*0*
	Success.

*1*
	The job does not exist, or no peer is reachable.

*2*
	Usage error.

*125*
	Some output is missing. See MISSING OUTPUT.

*141*
	The output pipe was closed.

# EXAMPLES

```
gpl logs -f last
gpl logs 12 --stdout > result.csv
gpl logs 14.17
```

# SEE ALSO

*gpl-attach*(1), *gpl-wait*(1), *gpl-status*(1)
