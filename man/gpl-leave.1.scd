gpl-leave(1)

# NAME

gpl-leave - remove this machine from its cluster

# SYNOPSIS

*gpl leave* [_OPTIONS_]

# DESCRIPTION

*gpl leave* permanently removes this machine's peer from its cluster and stops it. It
deletes the peer's copy of the queue and the job records, logs and output files in its
state directory, except for the KEPT RESULTS below. To stop the peer and keep this data, use *gpl worker stop*.

Other peers first copy all that only this one has: the inputs and secrets of unfinished
jobs, checkpoints, logs and output files, including those that *--out* does not name. A peer
with the role worker, or without room, takes no copies. The hand-over ends when it has made
no progress for 30 seconds. The command then fails if an unfinished job would lose data.
Otherwise it names the last copies that it deletes, for up to 20 jobs, apart from files that
were downloaded.

A leaving peer accepts no results from ephemeral workers. The hand-over of those that it
already has waits until their worker has reported the end of the task.

The configuration and a separate private queue are kept. The cluster key is also kept, unless the
cluster never had another machine. The other peers continue with the queue. After the last
peer leaves, the next *gpl worker* creates a new cluster.

Without *--end-jobs*, the command fails while jobs are running on this machine. On the
last peer, it fails while any job has not ended. Clients attached to an array get up to 10
seconds to read the output stored here. A peer that is not the leader waits up to 10 seconds
for the record of a job that has just ended here.

On a device without a peer, the command removes the credentials of *gpl-join*(1). On a peer,
it keeps those of a person. The cluster lists a member until *gpl-revoke*(1).

# KEPT RESULTS

Output files, checkpoints, values of spawned calls and edits of sessions move to the private
queue if nobody has downloaded them and no other reachable peer has them. This includes the
cluster's last machine. Each job becomes an ended job there, with all that this machine has of
the affected tasks. It keeps its number, unless the private queue has passed that number.
The command names the jobs, and *gpl status --local --all* lists them. Logs and sources are not
kept, so these jobs cannot be rerun.

*gpl get L3* and *gpl ls L3* read such a job. If the files of an array's tasks
conflict, each task gets the directory _JOB_._TASK_. In Python,
*gpulayer.job("L3").result(trust=True)* returns a spawned value.

The jobs belong to the worker's account. After the system worker has left, an administrator
passes them on to their owners, as in *sudo -u gpl gpl get L3 --into /tmp/ana*.

The files are linked, not copied, so a job needs only a few disk blocks. If they cannot be
kept, the command fails and deletes nothing. An interrupted command can be repeated.

# OPTIONS

*--end-jobs*
	Cancel the jobs that prevent leaving, and leave once they have ended.
	A machine with the role worker cancels only its own tasks.

*--force*
	Leave even if an unfinished job loses data, and keep no results.

*--quiet*
	Print only errors and warnings.

*--json*
	Print an object that reports success or failure. See JSON in *gpl*(1).

*-h*, *--help*
	Print the common options on one screen (*-h*), or all options (*--help*).

# EXIT STATUS

*0*
	Success.

*1*
	The request was refused, or the peer's process did not exit.

*2*
	Usage error.

*125*
	This machine has no peer, or its peer does not respond.

# EXAMPLES

```
gpl peers drain && gpl leave
gpl leave --end-jobs
```

# SEE ALSO

*gpl-worker*(1), *gpl-peers*(1)
