gpl-wal(5)

# NAME

gpl-wal - format of a peer's write-ahead log and snapshots

# DESCRIPTION

Every voter and learner stores its Raft state in one directory: the entries of the
replicated log, its term and vote, and snapshots of the state machine. Nothing is
acknowledged before it is synced to this directory.

This page describes format version 3, the recovery rules that a starting peer applies, and
how to recover from a damaged log.

All numbers are little-endian. A _u8_, _u16_, _u32_ and _u64_ have 1, 2, 4 and 8 bytes.
Checksums are XXH64.

# FILES

The log directory is _peer/log_ in the state directory, which defaults to
_~/.local/state/gpl/MACHINE_.

*wal-*_NUMBER_
	A log segment. Numbers have 20 decimal digits and count up from 1 without gaps.
	The highest-numbered segment is being written. Old segments are removed once a
	snapshot covers them.

*snapshot-*_INDEX_*-*_TERM_
	The state after the entry with this index and term (20 decimal digits each).

*spare-*_NUMBER_, *snapshot.saving*, *snapshot.incoming*
	Temporary files: a preallocated segment, a snapshot being written, and a snapshot
	being received. A starting peer removes them without reading them.

*lock*
	An empty file. The peer holds *flock*(2) on it, so that two processes never write
	one log.

Other files are ignored.

# SEGMENTS

A segment is preallocated as a _spare_ file of 16 MiB, or larger if its first batch
requires it. The file is filled with zeros and synced, together with its directory. Later
writes then change no metadata, which makes each sync cheaper. Segment files are never
reused, so the bytes after the last batch are either zeros or the remains of one
interrupted batch.

A segment gets its final name only after its header and opening batch are synced. A *wal-*
file with an incomplete header, an incomplete opening batch or the wrong size is therefore
damaged; a crash cannot cause this.

The header has 96 bytes:

[[ *Offset*
:[ *Type*
:[ *Content*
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
:  segment number, as in the file name
|  24
:  u64
:  generation
|  32
:  u64
:  file size
|  40
:  u64
:  first batch: the number of the opening batch
|  48
:  u64
:  next index: the index of the next entry when the segment was started
|  56
:  u64
:  previous end: the offset at which the previous segment ends, or 0 if none
|  64
:  24 bytes
:  0
|  88
:  u64
:  checksum of bytes 0 to 87, seed 0

The _generation_ equals that of the previous segment, or is one higher. It increases when
recovery truncates a torn tail, and when a received snapshot replaces the log.

The _previous end_ seals the previous segment. Every byte before that offset was synced
and must be valid. Bytes after it are ignored, so the records of a truncated batch cannot
reappear.

# RECORDS AND BATCHES

Records start at offsets that are multiples of 8:

[[ *Offset*
:[ *Type*
:[ *Content*
|  0
:  u32
:  payload length, at most 65,552
|  4
:  u8
:  record type, 1 to 4
|  5
:  u8
:  1 for the last record of a batch, otherwise 0
|  6
:  u16
:  0
|  8
:  u64
:  generation of the segment
|  16
:  u64
:  batch number
|  24
:  u64
:  index; its meaning depends on the record type
|  32
:  u64
:  checksum of bytes 0 to 31, seeded with the record's offset in the file
|  40
:  bytes
:  payload, padded with zeros to a multiple of 8
|  ...
:  u64
:  checksum of all preceding bytes of the record, with the same seed

The separate header checksum detects a corrupt length and makes scanning for records
cheap. The seed makes a record valid only at its own offset, so a copy inside a payload is
not mistaken for a record.

## Record types

*1: entry*
	The index is the entry's index. The payload is a u64 term, a u8 kind (0 no-op, 1
	command, 2 configuration) and at most 64 KiB of data. An entry replaces any
	earlier entry with the same or a higher index.

*2: hard state*
	The index is 0. The payload is a u64 term and a u64 vote (a node ID, or 0 for
	none). The last such record is in effect.

*3: mark*
	The log restarts after the index, and all earlier entries are void. The payload is
	a u64 term and an encoded configuration. Index 0 starts a new log with its initial
	configuration. Any other index is that of a received snapshot, which is already on
	disk.

*4: onward*
	The index is the number of the next segment, and there is no payload. The record
	is a batch of its own, written at the end of a segment once the next segment
	exists. Its batch number is that of the next segment's opening batch. Recovery
	reaches this record only if the newest segments are missing.

A configuration is encoded as a u32 count of voters, a u32 count of learners, the voter
IDs and the learner IDs. Each ID is a u64, and each list is ascending.

## Batches

A _batch_ is one or more contiguous records in one segment that a single sync makes
durable. Batches are numbered from 1 without gaps, across segments and generations. A
batch is written only after the sync of the previous one has returned. If a batch does not
fit in the current segment with 48 bytes left for the onward record, the whole batch goes
into the next segment.

The _opening batch_ of a segment contains the hard state, so removing old segments does
not lose it. It also contains the mark if the log restarts there.

A new segment is started in this order:

. The header and opening batch are written to a spare file, which is synced.
. The file is renamed, and the directory is synced.
. The onward record is written to the previous segment and synced.
. The first ordinary batch is written to the new segment.

# SNAPSHOTS

A snapshot is written as *snapshot.saving*, synced and renamed. It consists of a header,
parts and a trailer, with nothing after the trailer.

Header
	"GPL-SNAP" (8 bytes), u32 version (3), u32 length of the configuration, u64 index,
	u64 term, the encoded configuration, and a u64 checksum of the preceding bytes
	with seed 0.

Part
	A u64 length (1 byte to 16 MiB), the data, and a u64 checksum of the length and
	data. The seed is the number of the part, starting at 0.

Trailer
	A u64 0, the u64 number of parts, and a u64 checksum over the checksums of the
	header and parts, in order, and the number of parts. It detects missing,
	duplicated and reordered parts.

The parts with the state come first, followed by those with the descriptions of ended
jobs. A running peer reads the latter on demand. If it finds one damaged, it logs a
warning and omits the part from the next snapshot. The affected jobs can no longer be
rerun from that peer. If the peer restarts before the next snapshot, it handles the file
like any damaged snapshot.

The state includes each person's quota and usage, in parts of at
most 64 people. A part also has up to 256 daily totals, each (day, person,
gpu ms, cpu ms, gpu time). Peers' records include their access rules, and jobs' records
their job oversight. The record of an imported job also has the offset that was added to the
numbers of its assignments. See *gpl-protocol*(7).

# COMPACTION

After a snapshot is saved or received, the segments with no entry after it are removed,
oldest first. Older snapshots are removed next. The current segment is always kept, and
the previous one is kept until a batch in the current one has been synced.

A crash during compaction only leaves extra files, which the next start removes. A failed
removal is retried at the next compaction, in the same order.

# RECOVERY

Recovery assumes that a drive writes a sector (512 bytes or more) atomically, and that
synced data persists. Any subset of the sectors of an unsynced batch may survive. If a
drive violates these assumptions, recovery reports damage wherever a checksum reveals it.

A starting peer reads the newest snapshot, and then all segments in order. If it finds
damage, it exits without changing anything. The error gives the file, the offset, the
problem and how to recover.

## Segment checks

- Segment numbers have no gaps. Each header matches the file name, the file size and the
  previous segment.
- Each opening batch starts with the hard state, and each header's next index matches the
  preceding records.
- Every segment but the last has valid, consecutive records exactly up to the _previous
  end_ in the next header.

The last segment is read up to the first position without a valid record that is next in
sequence. The log is damaged in these cases:

- That position is inside the opening batch.
- An onward record of the next batch is at that position. The newest segments are missing.
- A record header of the same generation and a later batch is at or after that position.
  The invalid bytes were synced before that batch was written.
- A record has valid checksums but invalid content. A header alone is enough if its
  checksum, generation and batch are right, but it has a length over the limit, type 0, or
  invalid bytes 5 to 7. A type above 4 indicates a newer *gpl* instead.

Otherwise, zeros up to the end of the file are the clean end of the log. Anything else is
a _torn tail_: the batch that was being written at a crash. It was never acknowledged, and
the whole batch is dropped.

Two kinds of damage cannot be detected. Corruption in the very last batch looks like a
torn tail, and drops that batch. Removal of the newest segments goes unnoticed if no
earlier segment remains.

## Content checks

A violation of any of these rules is damage:

- The term in the hard state never decreases, and a vote never changes within a term.
- Entry indexes have no gaps.
- An entry's term is at least that of the previous entry, and at most that of the last
  hard state recorded before it.
- The data of a configuration entry is a valid configuration.
- No index or term exceeds 2^62.

## Joining snapshot and log

Recovery uses the newest intact snapshot.

- If the log contains the snapshot's last entry with the same term, the entries after it
  are kept.
- If the log ends earlier or has a different term there, the peer crashed just after
  receiving the snapshot, or after saving it during a log sync. Recovery restarts the log
  after the snapshot. A hard state with a lower term is raised to the snapshot's term
  without a vote, because a vote in that term would have been synced.
- If there is a gap between the snapshot and the log, the log is damaged. The same applies
  if the snapshot has a higher term than what follows it.

An incomplete snapshot is damaged, because it was complete before it was renamed. If the
log reaches back to an older snapshot or to its start, nothing is lost. The peer logs a
warning and starts from there, and its next snapshot replaces the damaged one. Otherwise
the peer refuses to start.

An empty directory is a new log, unless the peer knows from its other files that it had a
log. It then refuses to start, because a node that has forgotten its vote must not return
under its old ID. A directory with snapshots but no segment is also refused.

## Making the result durable

Before the peer acts on the recovered log, it takes these steps:

. The last batch is rewritten with the same bytes and synced. It may have been read from
  the page cache after a crash or a failed sync. After a failed sync, the kernel marks the
  pages clean, so another sync alone would succeed without writing them.
. A torn tail is sealed by a new segment of the next generation, whose _previous end_ is
  the point of truncation. That segment starts with the recovered term and vote. A crash
  before its rename changes nothing, and the next start makes the same decision. After a
  clean end, writing continues in the same segment.
. Temporary files are removed, as are segments and snapshots that a newer snapshot covers.

# WHEN A LOG IS DAMAGED

Stop the peer and copy the whole log directory first, because it may be the only copy of
the data. Then run *gpl wal check*. Do not remove or edit individual files, or take them
from another peer: each node's log records its own votes and acknowledgements.

Exit status 0 from *gpl wal check* means that a peer would start. It does not rule out
corruption in the last batch, which is dropped as a torn tail even if it was acknowledged.

## Restoring a backup

You can restore a backup of the whole directory if it was taken while the peer was stopped
and the peer has not run since. Do not restore an older backup while other voters are
alive. It may lack a later vote, or entries that a majority depends on.

After restoring a whole state directory, remove its file _peer/inode_; see
*gpl-worker*(1). _docs/operating.md_ has the steps.

## If the other voters form a majority

No entry is lost.

. Move the peer's whole state directory away, not only the log. The other files hold the
  peer's identity, which must not return without its vote.
. Run *gpl worker --join*. The machine joins with a new ID and receives the log from the
  others.
. Remove the old ID with *gpl peers forget* before another machine fails. Until it is
  removed, it counts as a voter that is down.

If the remaining voters are not a majority, first wait for or repair those that are only
down.

## If no majority is left

This includes the case that the peer was the only voter. If another peer has an intact
log, *gpl peers recover* continues the cluster from that log; see *gpl-peers*(1).

Otherwise, everything acknowledged since the last backup is lost. A backup of the whole
directory, taken while the peer was stopped, restores the cluster as it was then. All
other voters must then join as new nodes with empty state directories, because they know
of entries that the backup lacks.

Without a backup, move the state directory away and run *gpl worker* to create a new
cluster. The output files of old jobs are in the subdirectory _attempts_ of the moved
directory.

The command *gpl wal dump* shows the records before the damage: terms, configurations and
the names of commands. It shows neither the content of commands nor data that is only in a
snapshot. It shows how much of the log is intact, but nothing can be restored from its
output.

# LIMITS

[[ *Item*
:[ *Maximum size*
|  data of an entry
:  64 KiB
|  configuration
:  65,536 bytes
|  part of a snapshot
:  16 MiB

Recovery needs memory for one batch, one read window of a segment, and the entries after
the snapshot.

# VERSIONS

Each release reads a range of versions and writes the newest. This release reads and
writes version 3. *gpl worker* migrates version 1 when it starts. No release wrote version
2, which is refused.

A segment or snapshot of an unknown version is refused, and the error gives the version.
So is a record or entry of an unknown type. Start the newer *gpl* again in that case.

To make this detection possible, the following never change between versions: the first 12
bytes of segments and snapshots, the length and checksum of the segment header, and the
record header. A snapshot's version is checked before anything else. If the header would
be valid with the current version in its place, the version number itself is damaged.

New commands and fields need no new file version. See *VERSIONS* in *gpl-protocol*(7).

# SEE ALSO

*gpl*(1), *gpl-wal*(1), *gpl-protocol*(7)
