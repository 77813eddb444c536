gpl-wal(1)

# NAME

gpl-wal - check or print the write-ahead log of a peer

# SYNOPSIS

*gpl wal check* _FOLDER_...++
*gpl wal dump* [*--json*] _FOLDER_

# DESCRIPTION

A peer that has a say in its cluster keeps the replicated log in a folder; gpl-wal(5) is its format, and says what to
do when it is damaged. Both commands only read. They take no lock and so work on a copy as well as on the folder of a
running peer. There they see a moment of it, and not the same moment everywhere: a batch that is being written shows
as a torn tail, the log may go on in another segment, and a file may vanish between two looks. Where that may be the
reason for what is told, the message says so: look again, after the peer has stopped if it stays.

*check* reads everything that a starting peer would, the state in the snapshot and the commands of the entries too. It
prints the segments, how many batches and records there are, and what a peer would start with: the first and the last
index, term and vote, the snapshot, the voters; and a torn tail with the place where it would be cut. Damage is told
with file, offset, what is wrong, and the way out. Of several folders each is checked.

A snapshot that is damaged while the log still reaches back to an older state is told, with exit code 1, as the disk
may be failing; but nothing is lost and there is nothing to do: a peer starts all the same, and its next snapshot
takes that one's place.

*dump* prints a line a record, in the order of the log, up to the first damage: segment, offset, batch, what it is. An
entry's commands are shown by name; what cannot be read as commands by its first bytes in hex, and that is not judged.
A snapshot that cannot be used keeps no record from being printed.

# OPTIONS

*--json*
	Of *dump*: each line is an object. The last one is always there, and has "schema": 1 and
	*end* (how the log ends: "clean"; "torn": a torn tail; "damaged", which may be a snapshot; "newer": something is
	of a newer gpl; "unreadable": the system did not let it be read, it is of an earlier format, or there is no log), *file* and *offset* (where
	that is; null when it is not one place), and *message* (a sentence, or null).

*-h*, *--help*
	Prints a summary.

# EXIT STATUS

0: the log is whole (a torn tail is no damage). 1: something is damaged, a snapshot that is not needed too; or is of a
newer *gpl*; or cannot be read. 2: usage. Of several folders the highest.

0 does not exclude a flip of bits in the very last batch: that looks like a torn tail, which is told as a note.

# EXAMPLES

```
gpl wal check ~/.local/state/gpl/*/log
gpl wal dump --json copy-of-log | jq 'select(.kind == "command")'
```

# SEE ALSO

*gpl*(1), *gpl-wal*(5), *gpl-architecture*(7)
