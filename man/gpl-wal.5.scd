gpl-wal(5)

# NAME

gpl-wal - the write-ahead log and the snapshots of a peer

# DESCRIPTION

A voter, or a learner, keeps what it has promised in one folder: the entries of the replicated log, its term
and its vote, and snapshots of the state that the log has led to. Nothing is acknowledged before it is synced
here.

This page is the format, version 3, and the rules by which a peer that starts decides what its log says. All
numbers are little-endian and have a fixed width; "xxh64" is XXH64. A _u32_ has 4 bytes, a _u64_ 8.

# THE FOLDER

*wal-*_NUMBER_
	A segment of the log. Numbers (20 decimal digits) count up from 1 without gaps; the highest is the one
	that is being written. The oldest are removed when a snapshot has made them needless.

*snapshot-*_INDEX_*-*_TERM_
	The state after the entry of this index and term (20 decimal digits each).

*spare-*_NUMBER_, *snapshot.saving*, *snapshot.incoming*
	Work that was not finished: a segment made ahead of use, a snapshot that is being written, one that is
	being received. A starting peer reads nothing back from them, and removes them.

*lock*
	Empty. The peer that has the folder open holds a flock on it, so that two processes never write one log.

Other files are left alone.

# SEGMENTS

A segment is made ahead of use: a _spare_ file of full size (16 MiB, or what its first batch needs where that is
more), every byte written as zero, synced with its folder. Writing into such a file changes no metadata, so
that a sync costs half of what it does when the file grows. A file is used as one segment and then removed,
never used again: what a segment holds beyond its last batch is zeros, or what a crash left of one batch.

To begin a segment, its header and its opening batch are written into a spare, the spare is synced, and it is
renamed to its number. So a file that is called *wal-*... has a whole header and a whole opening batch, and all
its bytes; where it has not, that is damage, never a crash.

The header has 96 bytes:

[[ *offset*
:[ *type*
:[ *content*
|  0
:  8 bytes
:  "GPL-WAL" and a line feed
|  8
:  u32
:  version: 3
|  12
:  u32
:  0
|  16
:  u64
:  number: the one in the file's name
|  24
:  u64
:  generation
|  32
:  u64
:  size of the file
|  40
:  u64
:  first batch: the number of the opening batch
|  48
:  u64
:  next index: the one that a new entry would have had when the segment was begun
|  56
:  u64
:  previous end: the offset in the segment before at which that ends; 0 when there was none
|  64
:  24 bytes
:  0
|  88
:  u64
:  xxh64 of bytes 0 to 87, seed 0

In every version the first 12 bytes (so the version too) and the checksum are where they are here.

*Generation* counts the lives of the log. It is the same as in the segment before, or one more: when a starting
peer cut a torn tail, and when a received snapshot took the place of the log.

*Previous end* closes the segment before for good. What lies there beyond it is void: records that a crash left
of a cut batch cannot come back to life, and every byte before it was synced and must be right.

# RECORDS AND BATCHES

Records begin at offsets that are multiples of 8:

[[ *offset*
:[ *type*
:[ *content*
|  0
:  u32
:  length of the payload: at most 65,552
|  4
:  u8
:  type: 1 to 4, below
|  5
:  u8
:  1 for the last record of its batch, else 0
|  6
:  u16
:  0
|  8
:  u64
:  generation: the segment's
|  16
:  u64
:  batch
|  24
:  u64
:  index, by the type
|  32
:  u64
:  xxh64 of bytes 0 to 31, the seed being the record's offset in the file
|  40
:  length
:  payload, and zeros up to a multiple of 8
|  ...
:  u64
:  xxh64 of all that is before, from byte 0 of the record, same seed

The header has a checksum of its own so that a changed length is seen as such, and so that a search for records
is cheap; the seed makes a record valid at its own place alone, not as a copy inside some payload.

*1: entry*
	Index: the entry's. Payload: u64 term, u8 kind (0 no-op, 1 command, 2 configuration), the entry's data (at
	most 64 KiB). An entry takes the place of the one of the same index before it, and of all after that.

*2: hard state*
	Index: 0. Payload: u64 term, u64 vote (the node's id; 0: none). The last one counts. The term never goes
	down, and a vote that was given never changes within a term.

*3: mark*
	Index: the mark's. Payload: u64 term, then the encoded configuration. The log begins anew after this index:
	all entries before this record are void. Index 0 is the start of a new log and has the configuration that
	it starts with; another index is that of a received snapshot, which is there already.

*4: onward*
	Index: the number of the next segment. No payload. A batch of its own that is written at the end of a
	segment when the next one is there. It has the number of that one's opening batch. Only a log whose newest
	segments are gone is read up to it.

A configuration is encoded as a u32 count of voters, a u32 count of learners, then the voters' ids and the learners'
ids; each id a u64, each list ascending.

A *batch* is what one sync makes safe: at least one record, one after the other without gaps, in one segment. Batches
are numbered from 1 without gaps, over segments and generations. A batch is written only after the sync of the one
before has returned. One that does not fit in what is left of a segment, with 48 bytes to spare for the onward
record, goes into the next as a whole. The *opening batch* of a segment has the hard state and, where the log begins
anew, the mark.

A new segment is begun in this order: the spare is written and synced; it is renamed (and the folder synced); the
onward record is written into the segment before, and synced; then the new segment's first ordinary batch.

# RECOVERY

It is assumed that a drive writes a sector of 512 bytes (or a larger one) wholly or not at all, and that after a
sync has succeeded the bytes stay. Of a batch that was not synced any sectors may be there or not. A drive that
breaks this is found out as damage wherever a checksum can show it.

A starting peer reads the newest snapshot first, then all segments in order, and decides:

. Segments are numbered from 1 without gaps; each header fits its name, its file's size, and the segment before. The
  opening batch begins with the hard state, and the header's next index is what the records before lead to.
. A segment that is followed by another has valid records, in sequence, exactly up to the *previous end* that the
  other names. Anything else is damage.
. In the last segment records are read up to the first place where none is valid and next in sequence. The opening
  batch must be before it. If an onward record of the next batch stands there, the newest segments are missing:
  damage. If the header of a record of this generation and of a later batch than the one being read is found at
  this place or anywhere after it, the invalid bytes had been synced before that batch was begun: damage. So is a
  record whose checksums are right and whose content is not: also when only the header is there, its checksum,
  generation and batch are right, and another field is none that can be (a length over the limit, a type 0, bytes 5
  to 7). A type over 4 is of a newer *gpl*.
. Otherwise, zeros up to the end of the file are the clean end of the log. Anything else is a *torn tail*: the batch
  that was in flight. It was never acknowledged, and is dropped as a whole.

A flip in the very last batch cannot be told from a tear, and drops that batch. Nor can the removal of the newest
segments be noticed when nothing before them is left.

What has been accepted is then made safe, and only then acted upon:

. The last batch is written again, byte by byte the same, and synced. (It may have been read from the page cache of a
  process that was killed before its sync, or whose sync failed: the kernel then forgets that the pages are not on
  disk. A sync alone would say yes.)
. A torn tail is sealed: a new segment of the next generation is begun, whose *previous end* is where the cut is. It
  begins with the term and vote that were found. A crash before its rename changes nothing, and the next start
  decides the same again.
. A clean end is written on in the same segment.
. Unfinished work is removed, and so are segments and snapshots that a newer snapshot has made needless.

*Hard state.* Each segment's opening batch repeats it, so that removing old segments loses nothing. A term that goes
down, or a vote that changes, is damage.

*Entries.* No entry leaves a gap, has a lower term than the one before it, or a higher one than the hard state that was
last recorded before it. The data of a configuration entry is an encoded configuration. No index and no term is above
2^62. Anything else is damage.

*Snapshot and log* must join. The newest whole snapshot is taken. If the log has its last entry, with the same term,
the entries after it are kept. If the log ends before it, or has another term there, the snapshot was received (or saved
while the log's sync was under way) and the crash came before the log was begun anew: that is made good, and a hard
state of a lower term than the snapshot's becomes that term without a vote (one that was given in it would have been
synced before). If the log begins later than right after the snapshot, entries are missing: damage. So is a snapshot of
a higher term than what follows it.

A snapshot that is not whole is damage too, as it was whole before it was renamed. Where the log still reaches back to
an older snapshot, or to its start, nothing is lost and nothing is to be done: the peer says so, starts from there, and
its next snapshot takes the damaged one's place. Otherwise it refuses. One of a newer version is always refused.

An empty folder is a new log. A folder with snapshots and no segment is refused; so is an empty one when the peer
knows from elsewhere that it had a log: a node that forgot its vote must not come back under its old id.

*Damage* stops the peer, with file, offset, what is wrong and the way out. Nothing has been changed then.

# WHEN A LOG IS DAMAGED

Stop the peer, and copy the whole folder before anything else: what is there may be all that there is. Then look at it
with *gpl wal check*. No file of it can be left out, edited, or taken from another peer: each node has promised other
things.

*From a copy.* A copy of the whole folder can be put back in its place, as a whole, when it was taken while the peer was
stopped and the peer has not run since. An older one must not be put back while other voters live: the vote in it may
be older than the one that was given, and entries that a majority counts on may not be in it. Of a state folder that
was put back, remove _peer/inode_ (*gpl-worker*(1)).

*Where a majority of the other voters lives* nothing is lost. Move the peer's state folder away, all of it and not the
log alone: the rest tells who the peer was, which must not come back without its vote. Then *gpl worker --join*: it
joins as a new node with a new id, and gets the log from the others. The old id stays a voter, and counts as one that is down, until
the majority has removed it; so have it removed before another one is lost. Where the rest are no majority, wait for
those that are only down, or repair them, first.

*Where it was the only voter*, or no majority is left, what was acknowledged since the last copy is lost with it. A copy
of the whole folder that was taken while the peer was stopped brings back the cluster as it was then; after that,
all other voters, if there are any, must begin with empty folders as new nodes, since they know of what the copy does
not. Without a copy the cluster begins anew, as above and without *--join*; what
jobs made is in _attempts_ of the folder that was moved away. What *gpl wal dump* can still show are the records
before the damage: terms, configurations, and which commands the entries had, by name, but not their content, and
nothing of what is only in a snapshot. It helps to see up to where the log is whole; nothing can be put back from it.

*The folder* of the log is _peer/log_ in the peer's state folder, which by default is *~/.local/state/gpl/MACHINE*.

An exit code 0 of *gpl wal check* says that a peer would start. It does not exclude a flip in the very last batch, which
is dropped as a torn tail though it may have been acknowledged.

# COMPACTION

When a snapshot has been saved, or received, in this order: segments that hold no entry after it are removed, the
oldest first; then older snapshots. A crash in between leaves more than is needed, never less, and what could not be
removed is tried again the next time, in the same order. The segment that is being written stays, and so does the one
before it until a batch in the new one has been synced. The next start removes what was left.

# SNAPSHOTS

Written as *snapshot.saving*, synced, and renamed. The file has a head, parts, and an end, one after the other:

Head: "GPL-SNAP" (8 bytes), u32 version (3), u32 length of the configuration, u64 index, u64 term, the encoded
configuration, u64 xxh64 of all that is before, seed 0.

Part: u64 length (1 to 16 MiB), the bytes, u64 xxh64 of length and bytes, the seed being the part's number from 0.
First come the parts of the state, then those with the descriptions of ended jobs (gpl-architecture(7), HISTORY). A peer
that runs reads one of these when it is asked for; what it finds damaged then is left out of the next snapshot, with a line
in its log, and those jobs cannot be run again from that peer. Restarted before that, it does as with any damaged snapshot.

End: u64 0, u64 number of parts, u64 xxh64 over the checksums of head and parts, in order, and this number.

In every version "GPL-SNAP" and the version are the first 12 bytes. The version is judged before all else, unless the
head is right when a 1 is put in its place: then it is damage.

Nothing follows. The end is what says that the file is whole: no part can be missing, doubled or moved.

# LIMITS

An entry has at most 64 KiB of data, a configuration 65,536 bytes, a part of a snapshot 16 MiB. Recovery needs memory
for one batch, one window of a segment, and the entries after the snapshot.

# VERSIONS

A segment or a snapshot of a version that this *gpl* does not know is refused with the version's number, and so is a
record, or an entry, of an unknown type: start the newer *gpl* again. For this the first 12 bytes of both kinds of file
stay as they are in all versions, and so do a segment header's length and checksum, and the header of a record.
Versions 1 and 2 were of builds before any release, whose entries meant something else: they are refused too.

# SEE ALSO

*gpl-wal*(1), *gpl*(1), *gpl-architecture*(7)
