gpl-status(1)

# NAME

gpl-status - show the cluster, its peers and its jobs

# SYNOPSIS

*gpl status* [_OPTIONS_] [_JOB_...]

# DESCRIPTION

Without _JOB_: the cluster on one screen. The first line tells its name, which peer leads it, how many vote, and
whether it is protected: so many machines may be lost, and no job that was acknowledged is, nor how it ended. (What ran
there is, and the files that jobs made there and the output of arrays stay with a machine.) Then a table of its peers
and a table of its jobs: those that have not ended and the most recent ends, the newest last. It asks the peer that *gpl-run*(1) would ask, which tells what it knows itself: the same as any other.

```
cluster 7f3a · leader lab1 · 1 voter of 2 peers · protected against the loss
of 1 machine
PEER  STATE  CPUS  MEMORY      DEVICES
lab1  up 3h  8/32  31/125 GiB  cuda 2/3 held, 1 unusable
lab2  up 3h  0/8   0/31 GiB    -
JOB  STATE         FOR  WHERE        BY   COMMAND
11   ended 3       1m   lab1         ana  make  2 files kept until 2026-12-07
12   running       3m   lab1 cuda:1  ana  python train.py
13   queued (1st)  40s  -            bob  ./render.sh  waits for 1 cuda
```

*unprotected* is said where a loss would lose something: of two peers the second does not keep up, or is away; or of
the voters just a majority answers, and one less could not go on. A peer that is alone never is protected. Without a
leader what runs goes on, and nothing new starts.

Of a peer, CPUS, MEMORY and DEVICES are what jobs have of what it lends. Its state is *up*, *unreachable* (it has been
silent for 10 seconds), *given up* (by *gpl peers forget*, which waits for leases), *draining* (it takes no new job) or
*drained* (and none is left there), and why it takes none now.

Of a job, FOR is how long it has been in its state. The states are *queued* with the place in the queue, *held*
(gpl-hold(1)), *blocked* (by jobs that *--after* names), *starting*, *running*, and how it ended: *ended* with the
exit code, the signal that killed it, *timed out*, *cancelled*, *not started*, *lost*. Behind the command stands what
it waits for, or why it is lost; that its client is gone, where *gpl run* was left; and what it made and is kept.

BY is the user; of a job that another peer took with that peer: _root@lab2_; of one that was submitted over
the network _key_ and the first digits of the client's own, gpl-protocol(7).

On a terminal a command is cut where the line would be too long. A number, a name or a reason never is. Below 70 columns MEMORY
and BY are left out. Where not all jobs fit its height, those that run come first, then the front of the queue, and a
last line counts the others.

With _JOB_: all that is known of each, a line a thing. _JOB_ is a number, whosever the job is; a list (*1-3,8*);
*last*, your newest one; or *all*, all of yours.

# OPTIONS

*--all*
	Lists all of your jobs in one table, those that ended long ago too.

*--failed*
	Those of your jobs, or of those named, that have failed or have a task that has. One that was cancelled or ended by
	Ctrl-C has not. With *--quiet*, of an array its failed tasks, with those that *--max-failures* has cancelled.

*--running*
	Those that run or are starting.

*--queued*
	Those that are queued, held or blocked. Of these three options any may hold; the next two must.

*--name* _GLOB_
	Those whose name matches.

*--since* _DUR_
	Those that had not ended so long ago; or by a date, as of *gpl-logs*(1).

*--everyone*
	With any of these, *last* or *all*: everyone's jobs.

*--json*
	Prints one object.

*--quiet*
	Prints just numbers of jobs, a line each: without *--all* and _JOB_, of those that have not ended.
	With *--failed* and its like it is one word that all commands take, *3-5,9,14.17*, or nothing.

*--peers* _HOST_[:_PORT_],...
	Asks these peers, as *--peers* of *gpl-run*(1) does.

*--help*
	Prints a summary.

# JSON

Without _JOB_ and *--all* {"schema": 1, ...} with

*cluster*, *leader*
	its name and who leads it; null: none

*voters*, *can_lose*
	how many peers decide, and how many machines may be lost without losing anything

*unprotected*
	there are two peers, and the second does not keep up with the first, or is away

*peers*
	a list, below

*active*, *more_active*
	the jobs that have not ended, and how many more there are than are listed

*ended*
	the jobs that ended last, the newest first

else {"schema": 1, "jobs": [...]}. What is not known or does not apply is null; times are milliseconds since
1970-01-01 UTC.

Of a job:

*job*, *name*, *command*
	its number, its name, its words

*state*
	queued, held, blocked, starting, running or ended

*why*, *position*
	what it waits for, in words, and its place in the queue from 1; null behind the first 10,000

*by*, *uid*
	who submitted it

*where*
	a list: "lab2 cuda:1"

*submitted_ms*, *started_ms*, *ended_ms*
	when

*outcome*
	how it ended: *kind*, *exit_code*, *signal*, *message* as of *gpl-run*(1); of one that timed out or was cancelled
	*signal* is what ended it

*exit_status*
	what *gpl run* exited with, or would have

*tasks*, *waiting*, *under_way*, *succeeded*, *failed*, *cancelled*
	how many tasks it has, and how these are

*client_gone*
	*gpl run* or *gpl attach* was with it, and is no more

*kept_files*, *kept_bytes*, *kept_until_ms*
	what it made and *gpl get* can bring

*left_out_bytes*
	of its output, which were not kept: see *gpl-logs*(1). Told with _JOB_ only, of its last 64 attempts

With _JOB_ also: *asked* as of *gpl run --explain*, *folder*, *no_stage*, *stage*, *out*, *stdin*, *env* (the
names), *secrets* (the names), *time_limit_ms*, *checkpoint*, *retries*, *on_loss*, *priority* and *after*, a list of {"job",
"how"}.

Of a peer: *peer*, its name; *id*, 16 hex digits; *state*; *part* in deciding: leader, voter, learner (it has
everything, and no vote), or null; *address*, where the peer that is asked reaches it, null: it does not; *labels*, an
object; *closed*, why it takes no new job; *up_since_ms*; *unreachable_since_ms*;
*cpus*, *cpus_held*, *memory_bytes*, *memory_held_bytes*; *devices*, a list of {"id", "name", "usable", "problems"};
*holds*, a list of what jobs have: *device*, *slice*, *shared_memory_bytes*, *holder*, *since_ms*, *ends_by_ms*.

# EXIT STATUS

0; 1: there is no such job, or this machine is in no cluster; 2: usage; 125: no peer answers.

# EXAMPLES

```
gpl status
gpl status 12
gpl status --all --json | jq '.jobs[] | select(.failed > 0) | .job'
```

# SEE ALSO

*gpl-explain*(1), *gpl-logs*(1), *gpl-peers*(1), *gpl-submit*(1), *gpl-wait*(1)
