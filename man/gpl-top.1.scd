gpl-top(1)

# NAME

gpl-top - show GPU load, machines and jobs, updated every second

# SYNOPSIS

*gpl top* [_OPTIONS_] [_JOB_...]

# DESCRIPTION

*gpl top* shows a table of GPUs, then the screen of *gpl-status*(1) with the numbers of jobs
that wait, and that were submitted and ended in the last minute. It updates every second. If standard
output is not a terminal, or *TERM* is *dumb*, everything is printed once.

Running jobs come first in the job table. With _JOB_, that table shows only the named jobs.
See JOBS in *gpl*(1).

```
GPU          MODEL     UTIL                  MEMORY  JOB
lab1 cuda:0  RTX 4090  ########..  83%  21.4/24 GiB  15 llm (ana)
lab2 cuda:0  RTX 4090  ..........   0%   0.4/24 GiB  12 train (bob), idle 3m
lab2 cuda:1  RTX 4090  ..........   0%   0.0/24 GiB  free
```

Workers sample each whole card every 2 seconds. *?* is an unknown value. A wide terminal also
shows temperature and power. A shared card has a row for each job, with its reserved memory
or its MIG slice. *unreserved, but busy* is a card at 10% or more that no job holds. The
table of peers shows reservations, not measurements.

A card that a private queue or another cluster on the machine has held for 2 seconds shows that
holder, such as "job 38 of ana in another cluster". Jobs are scheduled around it.
Clusters that have jobs for the same card take turns, of one job or 10
seconds. Cards are not collected for a job that needs several. Overlapping shares do not give
way, and neither does a Python interpreter that keeps getting calls.

*busy* is a card of which programs outside gpl hold more than half the memory. *faulty*,
*unavailable* and *drained* cards take no new jobs; see *gpl-status*(1). The reasons for the
first two are printed below the table.

*idle* marks a job whose GPU has stayed at 2% or less for the worker's *gpu_idle_after*; see
*gpl.toml*(5).

On a terminal, the jobs get at least half of the rows if they need them. The table of peers is
omitted first, and then GPUs. Faulty and unavailable GPUs stay longest, then idle ones, then the
other held ones. Utilization is green from 50%, and yellow from 5%. *NO_COLOR* turns colours off.

# KEYS

*Up*, *Down*, *k*, *j*
	Select the previous or next job, or scroll by a line.

*PgUp*, *PgDn*, *b*, *Space*
	Move by a screen.

*Home*, *End*, *g*, *G*
	Move to the start or the end.

*Enter*
	Show the end of the selected job's log, and follow it. Scrolling up pauses it, and *End*
	resumes. It starts with the last 256 KiB of each stream, which an array's tasks share. It keeps
	5,000 lines of up to 2,000 bytes, without their colours. *gpl-logs*(1) prints the whole log.

*Tab*
	Show the complete tables of GPUs and peers, or return to the jobs.

*q*, *Esc*
	Return to the jobs. There, *q* quits.

*Ctrl-C*
	Quit.

# MEASUREMENTS

Utilization is that of the busiest engine, including video encoders and decoders if the
driver reports them.

NVIDIA
	One long-lived *nvidia-smi*. A card in MIG mode reports no utilization.

AMD
	sysfs. An APU's power includes its CPU.

Intel
	sysfs. Memory use is unknown. Utilization is the time outside the sleep state, which is
	an upper bound.

Apple
	Not measured.

If a driver hangs, its readings become unknown after 10 seconds, and *gpl top* shows the
cause. Its cards then become unavailable, and the worker keeps running other jobs. An
unusable card needs a change of its configuration; *gpl devices* on that machine gives the
reason.

# OPTIONS

*--everyone*
	Make *last* and *all* include other users' jobs. At most 100 jobs can be selected.

*--local*
	Use the private queue of this machine, not a cluster.

*--peers* _HOST_[:_PORT_],...
	Connect to these peers. See *gpl-run*(1).

*--json*
	Print the object of *gpl status --json* once.

*-h*, *--help*
	Print the common options on one screen (*-h*), or all options (*--help*).

# EXIT STATUS

0 on success; 2 for a usage error; 125 if no peer responds.

# EXAMPLES

```
gpl top
gpl top train
```

# SEE ALSO

*gpl-status*(1), *gpl-logs*(1), *gpl-web*(1), *gpl-metrics*(1), *gpl-peers*(1)
