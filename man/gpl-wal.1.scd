gpl-wal(1)

# NAME

gpl-wal - verify or print a peer's write-ahead log

# SYNOPSIS

*gpl wal check* _DIR_...++
*gpl wal dump* [*--json*] _DIR_

# DESCRIPTION

A peer stores the cluster's replicated log in _peer/log_ in its state directory.
*gpl-wal*(5) describes the format and how to repair damage.

Both subcommands are read-only and take no lock, so they work on a copy or on the log of a
running peer. A running peer does not give a consistent view: a batch that is being
written appears as a torn tail, a new segment may be added, and a file may disappear. The
error message notes when this may be the cause. If the error persists, stop the peer and
check again.

# COMMANDS

*check*
	Read everything that a starting peer would read, including the state in the snapshot
	and the commands in the entries. Print the segments, the numbers of batches and
	records, the first and last index, the term and vote, the snapshot and the voters. A
	torn tail, which is an incomplete last write, is reported with the offset at which it
	would be truncated. Damage is reported with its file, offset, cause and remedy.

	A damaged snapshot is harmless if the log reaches back to an older state. The peer can
	still start, and its next snapshot replaces the damaged one. The exit code is still 1,
	because the disk may be failing.

*dump*
	Print one line per record, in log order, up to the first damage. Each line has the
	segment, offset, batch and content. Commands are shown by name. An entry that cannot
	be decoded is shown as its first bytes in hex, and is not treated as an error. An
	unusable snapshot does not prevent records from being printed.

# OPTIONS

*--json*
	With *dump*, print one JSON object per record, followed by a summary object. With *check*,
	print the list *logs*. Each has *directory* and *verdict*, which is intact, usable (only a
	snapshot is damaged), damaged, newer or unreadable.

*-h*, *--help*
	Print the common options on one screen (*-h*), or all options (*--help*).

# JSON

The summary object is always printed. It has these keys:

*schema*
	Always 1.

*end*
	How the log ends: "clean"; "torn" for a torn tail; "damaged" for a damaged segment or
	snapshot; "newer" for data written by a newer *gpl*; or "unreadable" for an I/O error,
	an earlier format or a missing log.

*file*, *offset*
	The location of the problem, or null if it has no single location.

*message*
	A description, or null.

# EXIT STATUS

With several directories, the highest code applies.

*0*
	The log is intact, or has only a torn tail. Corruption in the very last batch cannot
	be distinguished from a torn tail.

*1*
	A segment or snapshot is damaged, was written by a newer *gpl*, or cannot be read.

*2*
	Usage error.

# EXAMPLES

```
gpl wal check ~/.local/state/gpl/*/peer/log
gpl wal dump --json copy-of-log | jq 'select(.kind == "command")'
```

# SEE ALSO

*gpl*(1), *gpl-wal*(5)
