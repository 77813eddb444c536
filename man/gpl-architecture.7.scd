gpl-architecture(7)

# NAME

gpl-architecture - how gpl is built

# DESCRIPTION

For people who change gpl, and for those who want to know what exactly happens on their machine. It tells of
this version: a cluster of peers, one alone, or none (the embedded peer of a *gpl run*).

# THE HOUSE

```
core      the model, pure: job, place (fit, explain, schedule), state
raft      consensus, pure
store     its log and snapshots on disk: gpl-wal(5)
posix     descriptors, files, processes, signals; the loop
wire      all messages, and what is in the log, as bytes
auth      keys, the Noise handshake
net       connections, the gate for strangers, mDNS
probe     what this machine has: devices, python
artifact  files: select (which), tree (store, copies, what a command made)
python    the package gpulayer and its runner, carried in the binary
attempt   how one try runs: guard, output, folder; the keeper
gang      what runs within the attempts of a job across machines
peer      log, links, work, trees, output (and copies elsewhere), clients
client    session (whom to ask), run (a job from its user's side), words
cmd/gpl   a table of commands, a file each
tests     LAYER (unit), sim, fuzz, e2e, bench
```

Each line is a layer, a static library; what stands after the colon of some are their rooms: folders in _src/LAYER_. Headers that
other layers include are in _include/gpl/LAYER_, its door; all others lie beside their sources. A layer includes itself
and what _CMakeLists.txt_ says it depends on; *scripts/check* holds it to that, and keeps the doors narrow.

_core_ and _raft_ do no input or output, and have no clock, thread, randomness or global: time is passed in. The layer
_posix_ exists because probe, artifact and net, which do not include each other, all need descriptors, files and errno.
There is one loop that all processes wait in: Asio's io_context, with timers that count the machine's sleep. What
travels is plain structs; the compiler finds their members (_core/members_, _wire/shape_).

There is one way to run an attempt. _attempt/attempt_run_ takes it from its order to its end: its devices, its folder,
the command under its guard, the time limit, the outcome. A keeper's attempts (_attempt/keeper/kept_attempt_) add output
that goes to files and input that comes from afar. That of a *gpl run* without a cluster has the command's own process
for a keeper (_client/run/embedded_attempt_), whose signals, input and output are its own. A Runner
(_attempt/guard_runner_) is the guard, or a fake where decisions are tested.

# HOW A RUN FLOWS

. *cmd/gpl/run* reads the words or the job file into a job spec and a requirement, and validates them.
. *client/session/cluster* finds the peer to ask (THE PEER AND ITS KEEPER), or that there is none: then this process is the
  peer, as follows; or fails.
. *client/run/embedded_run* looks at this machine, as far as the requirement asks about it, and refuses what
  could never run here. What follows is its work, too.
. *artifact/select/selection* walks the current folder: rules, limits, notes. No file is opened but ignore files. In a work
  tree the walk (_artifact/select/walk_) goes by what *git ls-files* lists, tracked or not ignored; git works on that from
  the start of *gpl run*.
. *client/run/run_folders* makes a new job folder, numbered and locked; *artifact/tree/materialise* makes the private copy
  in it, by reflink where it can. Then the file _staged_ is written: its ctime, by the clock of the file system in
  question, is the mark that results are told by.
. *attempt/attempt_run* takes the job's devices in the ledger, or waits for them, and starts the command:
  *attempt/guard_runner* forks the guard, which starts it by vfork and exec.
. One loop waits for signals, the guard's reports, output and time. It never blocks on a write, and reads from
  the job only when all that it read before has been written.
. When no process is left, what was made (*artifact/tree/made_files*) is moved to _files_ in the job's folder, what
  *--out* names from there to the caller's, and the rest is kept. The copy goes.

# PROCESSES

```
gpl run ----socket---- gpl-guard ---- command ---- ...
```

*gpl run* is single-threaded and a subreaper. The guard is a fork of it, in a session of its own, named
gpl-guard. It keeps all signals blocked, holds no descriptors but the socket and the lock of the job's
folder once the command has started, and is the subreaper of the attempt: whatever the command starts stays below it,
daemons included. The command's first process leads a session and a process group of its own, and asks the
kernel for SIGKILL when the guard ends.

The two talk in packets over the socket. Orders: send a signal to the command's group; end the attempt, with a
grace time; of a keeper, begin the next one, until a given moment. Reports: started, failed to start, first process ended
(with its usage), all gone; the next one is given back.

What happens when something is killed with SIGKILL:

a process of the job, not the first
	what the command makes of it

the command's first process
	exit 137; the rest has 700 ms, SIGTERM, 300 ms, SIGKILL

the guard
	the kernel kills the first process; orphans come to *gpl run*, which kills them until none is left; exit 125

*gpl run*
	the socket closes: the guard sends SIGTERM to all, 2 s later SIGKILL, again and again until none is left.
	What was made stays in the job's folder, and is listed as "lost"

*gpl run* and the guard at once
	the kernel kills the first process. Others may go on: not covered

To find all processes of an attempt the guard reads _/proc_. Where _/proc_ is not mounted, it knows the
command's process group alone. A process that the kernel does not let go (state D) is given up after 10 seconds
of SIGKILL, and reported.

# THE FOLDER OF AN ATTEMPT

_STATE/attempts/EPOCH.NUMBER.TASK_ of a peer's, _STATE/jobs/JOB_ of a run that no cluster knows; mode 0700. STATE is
_~/.local/state/gpl/MACHINE_ (_probe/folders_ finds MACHINE, also when the machine has another name or id than before).
Locked (*flock*(2)) by the processes that work with it, the guard included. _attempt/attempt_folder_ has the formats.

_order_
	what is to run, for whom, with what; then its temporary folder, when it began, and its first process

_work/_
	the private copy that the command runs in, until what it made is collected

_staged_
	written when the copy is whole; a peer makes both in _.staged-EPOCH.NUMBER.TASK_, from where the keeper takes them

_stdout_, _stderr_, _skipped_, _times_
	what it wrote: all of a peer's attempt, and of others what could not be delivered

_files/_
	what the command made and nobody has asked for; of a run without a cluster undelivered output too, as job-N.stdout
	and job-N.stderr

_collected_
	written when all of that is there; without a cluster it says how the run ended, and when

_staged_ and _collected_ are pairs of KEY=VALUE, each ended by a NUL byte; *tr '\\0' '\\n'* shows one. A folder in
_jobs_ without _collected_ and without a lock is of a run that was killed: *gpl get*, *gpl history* and, once an hour,
*gpl run* settle it. With no order, its command had not begun. Beside them lie _last_, the last number given out, whose
lock makes taking one atomic; _swept_, touched when old files were last looked for; and _uptime_, for how long the
machine has been up (_probe/machine_): the week for which files are kept is counted by it, since a date may be wrong.

The temporary folder of a job is in TMPDIR or _/tmp_, since the path of a Unix socket holds 108 bytes, and programs make
sockets in TMPDIR. One that a job has left empty goes with a spare folder to the next attempt, if that comes within 2 s.

# PLACING AND EXPLAINING

_core/place/fit_ judges one peer: its function *judge* is the placing itself. It gives a placement (devices, an
environment), or every check that failed, each with a stable code; there is no second set of rules for
explanations. _core/place/explain_ judges all peers with it and puts the verdict, a row a peer and the nearest miss into
one object, which *--explain*, a refusal and a waiting job show. A reason carries what would have to change and
how much that is: the nearest miss is the peer with the least.

Devices are read by small pure parsers over text (_probe/devices/nvidia_query_, _drm_, _device_probe_) and thin readers
below a root that a test replaces. _probe/devices/nvidia_probe_ asks *nvidia-smi*, by what it said before: a field that
it does not know is left out, a card that fails is asked for alone, and after a timeout nothing more is asked. Frameworks are read from package metadata (_probe/python/site_packages_,
_framework_backends_): every METADATA header is read, since the name of its folder may lie.

_attempt/device_ledger_ keeps who holds which device, for all users of the machine: a file a hold, in
_/run/lock/gpl-devices.X/DEVICE.d_, that counts while who made it has it locked. The guard has it, so it counts until
the attempt's last process is gone, whoever is killed. Users need not trust each other: each has a folder of their own,
the locks are such as only the owner of a file can take (*F_OFD_SETLK*, for writing), and there is none that all have to
take in turn, since anybody could keep that: who has taken a device looks once more, and of two who took it at once one
at most keeps it.

# CONSENSUS

_raft/_ keeps one log the same on several peers (Ongaro and Ousterhout 2014; section numbers below are of Ongaro's
thesis). It is a state machine without input, output, clock, thread or randomness: *Node* is given events, each with
the moment at which it happened, and after each gives one *Output*, which _peer/_ performs. The simulator performs the
same Output over fakes. All arithmetic is in integers, and what an event costs does not grow with the log, but for
one that installs a snapshot.

## State

Kept over a crash, by way of _persist_: the term, the vote given in it, the log (entries of a term and an index), and
a snapshot mark, which stands for the log up to it. Not kept: the role, who leads, how far the log is committed. In
memory the log has, besides, how far it is synced; the two differ while a disk works.

A role is *follower*, *pre-candidate*, *candidate* or *leader*. A node is a voter, a learner or neither by the newest
configuration entry in its log, committed or not; when a suffix is replaced, the configuration before it is in force
again. A node that is to be added starts with an empty configuration. It takes entries from whoever leads, and never
campaigns before its log says that it is a voter. Messages are taken from any node: a follower that missed a change
knows no better.

## Events

*tick*
	time has passed; due at _wake_at_, earlier does no harm

*receive*
	a message. It may be lost, doubled, late, out of order. What cannot be right (a gap, a conflict with what is
	committed, a second leader in a term, a configuration that does not decode) is dropped without an answer

*synced*
	a _persist_, and all before it, is on disk

*propose*, *add_learner*, *promote*, *remove*, *transfer*
	asked of the leader; refused elsewhere

*snapshot_saved*, *snapshot_piece*, *snapshot_installed*, *snapshot_refused*
	what became of snapshots

## Output, and the order in which it is performed

. _send_now_: what rests on nothing that is not on disk. A leader's entries (its own copy does not count until it
  is synced), heartbeats, pre-votes, refusals, and answers that tell only of what is synced already.
. _persist_: write, then sync. The next may be written while this one is being synced, or be kept back and joined
  with others into one sync; the order stays. The pieces of a snapshot in _snapshot_writes_ come after it.
. _send_synced_: once this and every earlier _persist_ is synced. Votes, requests for votes (they hold one's own vote),
  and the answers that accept entries.
. _committed_: apply, then start and kill what follows from it. These entries are synced here, so they wait for
  nothing in the same Output, and a snapshot of the applied state never gets ahead of the log. What is behind (after a
  restart, say) comes in steps of 256 KiB: _wake_at_ is at once then.
. _snapshot_reads_: whenever it suits.

Why this is enough: persists reach the disk in order, and whatever tells of a state is sent only when the disk has
that state. From outside, a node is one that writes synchronously and is a little slow in sending; after a crash it is
in a state that it was in after some earlier event, and nothing that it has said rests on a later one. Therefore a
vote is judged by the whole log in memory, unsynced entries included: an acknowledgement of them may be waiting in
_send_synced_, and both leave, or neither does.

The performer's part: to take the Output after every event (and after construction), to perform all of it in this
order, to feed _synced_ in order (a snapshot takes the place of the log after the persists before it), to stop the
node for good when a write or a sync fails, and to make a new NodeId for a disk that has lost what was synced.

## Elections

A follower that has not heard of a leader for one to two election timeouts (drawn anew each time) asks for pre-votes;
terms do not change for it. With a majority of them it starts a term: it writes term and own vote, and asks for votes
when they are on disk. It leads when the own vote is synced and a majority has voted, and appends a no-op. Who has not
answered is asked again every heartbeat. A candidate whose time is up goes back to asking for pre-votes. While
something of its own is still not synced, a node does not begin to campaign: its requests could not leave.

Who leads, or has heard of its leader within an election timeout, does not answer (pre-)vote requests at all, unless
the leader itself asked for the election (_transfer_). A leader that has not been answered by a majority for an
election timeout steps down; an answer counts only if it belongs to a heartbeat round of that time. A leader of an old
term is told the newer one. These together make nodes harmless that were cut off, or removed without knowing.
_confirmed_at_ is the beginning of the newest round that a majority has answered: nobody else led before it.

A lone voter needs nobody. At its start, and whenever it finds itself without a leader, it writes a new term and leads
after that one sync, without waiting for a timeout. It never leads in a term that it had before a crash: entries of
that term may have gone out unsynced.

## Replication and commitment

The leader sends each follower what it lacks, at most 256 KiB of entries a message and 64 messages unanswered, without
waiting for answers. A refusal carries the last index whose term, at the follower, is not above the one asked about:
the leader skips whole terms, at either side, and goes on one message at a time until one is accepted. So it does
after an election timeout of silence. A heartbeat asks about the newest entry sent; a refusal of it is how lost
entries are noticed. A follower answers heartbeats at once, with what is synced already, so that a slow disk does not
look like a dead peer; it answers entries when they are synced.

An index is committed when a majority of voters has it synced and it is of the leader's own term (3.6.2). The leader
counts itself as far as its disk is. An idle follower is told of a commit at once, others with the next entries.

A leader that has waited for its own disk for four election timeouts, and has at least two other voters, transfers its
leadership to the most advanced one.

## Membership

One node at a time (chapter 4): the next change is refused until the last one is committed, and the first until the
no-op of the term is. A node comes in as a learner and is promoted when it has caught up: it answers, takes entries
without being probed, and has synced all that the leader's log had when the heartbeat round before the present one
began. So it is at most two heartbeats behind. Learners do not count. The last voter cannot be removed. A leader
that removes itself leads, without counting itself, until that is committed; then it tells the followers so, and asks
the most advanced voter to campaign. If it dies before, it may be the only one that has the entry, and nobody else
could be elected: a voter whose removal is in its log, and not known to be committed, still campaigns (4.2.2), without
counting itself.

*A lone voter awaits a learner* (_learner_copy_), so that of two peers the second has all that was acknowledged: once
one has caught up, an index is committed only when it is synced there too; of several it takes the one that is
furthest. One that is silent, or syncs nothing that is new, for an election timeout is awaited no more, until it has
caught up again: meanwhile the cluster is unprotected, and says so. The learner cannot lead: when the lone voter is
gone for good, all is kept, and a person has to decide.

*Who votes* (_voter_choice_) is decided one step at a time, from facts about each member: 1 of one or two members votes,
3 from three, 5 from seven on. Of two machines the fitter one is, in this order: the one that is not about to end, has
been heard of within 10 minutes, has no battery, answers, is on a wire, whose process is up for longest. A learner is
promoted before a voter is demoted (removed, and added again as a learner), so the number is even only for moments;
none is demoted without which the others could not commit. Fewer that are fit make fewer voters, but always an odd
number. One with a battery makes way for one without. A leader that is about to end, or runs on a battery where another
voter does not, hands over first. A voter that is silent is kept for 10 minutes, and is replaced then if there is
another.

## Transfer

The leader takes no proposals, waits until the target has the whole log, and sends TimeoutNow; the target campaigns
without pre-votes. After an election timeout the leader goes on as before.

## Snapshots

_snapshot_saved_ lets the log be cut up to the mark. Kept before it are the last 1,024 entries (_kept_entries_), and
what followers need that have answered within an election timeout, up to 262,144 entries (_long_kept_entries_); all of
it only while the log holds less than 64 MiB. _first_index_ tells where it begins now, _mark_at_ what to write on a
snapshot of the state machine.

A follower that needs earlier entries gets the newest snapshot in pieces, one at a time. The answer to each says where
to go on; a piece unanswered for an election timeout is sent again. A snapshot that the performer no longer has is given
up for the newest one, and one that arrived damaged, or could not be kept (_snapshot_refused_), is sent anew, an
election timeout later. While one is being sent, the next is put off until four times as much has been applied as
otherwise: it takes the place of the one before. A follower that has the mark's entry already, or has committed past it,
answers with what it has instead. Until the last piece is there, entries are taken as ever. From then on until the
snapshot is installed nothing is added to the log or given out as committed (the state may be the snapshot's already),
and the node does not campaign; the log then begins after the mark.

# ATTEMPTS AND LEASES

An attempt is one try at one task on one peer. Tasks of one job are placed together, many at a time where they are
short: a placing has a number, the peer, what is allocated to it, and ranges of tasks, which run there one after the
other. The log has one record of each placing, and one of how many tasks ended, so a million tasks cost it little. How
many there are in one is chosen such that they take about two seconds (_batch_ of a job). After six seconds, when the
job is held, or when its peer takes no more work, the peer gives back all but the task whose turn it is, as far as its
keeper says that they have not begun; the batch is then one again. Four parts deal with it, all pure: _core/state/cluster_state_ (what the
log says, on every peer), _core/state/worker_ (what a peer does about its own attempts), _core/state/held_attempts_ (what
its keeper decides without it) and _core/state/coordinator_ (what a leader does about peers, made anew on each election).

*There are no orders.* Every peer has the cluster's state. The worker compares what it says of this peer with what the
keeper has, whenever one of them has changed, and makes them the same:

. What is placed here, and the keeper does not have, is started. What was cancelled, or is not in the state any more,
  is ended.
. What has begun or ended here is proposed to the log. One such report is under way at a time, and has all that is
  to be told; what is lost is told again, since state and keeper still differ.
. An outcome that the state has is forgotten. The state takes one of an attempt that it has under way, once.

*Current.* What is said may be lost, doubled, late or out of order, and a peer's copy of the log may be old. So it asks
the leader every 2 s how far the log is (_renew_), and knows by the answer that what it has applied is all that was
decided before it asked. It does nothing by a state that was not current within the last 10 s. The keeper is told the
same moment, after all that follows from the state, and begins nothing later than 10 s after it. So nothing is begun
that a leader may have given up and placed elsewhere.

*Fences.* An attempt is named by (epoch, number of the placing, task). In an epoch no number is used twice.

*Epochs.* When most voters are gone for good, *gpl peers recover* has one peer go on alone: it writes to its log that it
is the only voter, and a new epoch. Each peer tells its epoch in the hello of a link, and peers of different epochs have
none. Who knows the earlier one puts its log aside and joins anew, as the peer that it was. It begins nothing
of a placing of an earlier epoch that its keeper does not know: by its old log it may have run that, and forgotten it.

*Trying again.* A task that failed waits before it is placed again: 100 ms after the first try, twice as long after each
other, up to a minute. One that could not begin for a reason that lies in the machine (a device that is in use, a full
disk) is placed elsewhere, if there is an elsewhere, and that counts as no try.

*Lives.* A keeper and its successor on the same boot know what the one before had: it is on disk before anything
begins. After a reboot what was not synced may be gone. So the state has the _life_ of each peer's keeper (boot id and
pid namespace). What may have begun in a former life, and has no outcome on disk, is reported as lost, and then the peer
as up in its new life. The rest, and what is placed from then on, is the new life's own, and is started.

*Marks* say what may have begun. A task of an array begins only below the mark of its placing, which the keeper has
synced to its journal before. Each sync of outcomes raises it, to twice as many tasks ahead as have ended since the last
one, two at least; a task at the mark has the sync made at once. Of a placing without a mark, or with one in a
journal that is damaged, any task may have begun. A task whose mark cannot be written is placed elsewhere.

*Leases.* An attempt with *--on-loss retry* runs under a lease of d (3 min unless told, 30 s at least), counted anew
from each renewal. Let a worker ask at a, the leader answer at r, the answer come at b; a <= r <= b in true time.

	the keeper counts from a, by its machine's clock (CLOCK_BOOTTIME), and has no process left at a + d: SIGTERM 15 s
	before, SIGKILL 5 s before

	the leader counts from r, by its own clock, and calls the lease over at r + d + d/100 + 2 ms

Clocks differ in rate by at most 1 in 100 (quartz by 1 in 10,000): what one machine counts as d + d/100 is no less
than d on any other, and 2 ms cover that both count whole ones. So in true time

```
keeper's end  <=  a + d by the keeper's clock
              <=  r + d + d/100 + 2 ms by the leader's  =  leader's end
```

and nothing runs any more when the task is queued again. Had the keeper counted from b, the answer's way would be
missing. Renewals are not in the log and cost no sync.

*A peer that finds no leader* when it starts answers after 5 s from its last snapshot, however old. Until it has caught up
with a leader it throws away no secret, tree or copy of output for its job not being in that state.

*A new leader* has heard nobody. It gives every peer 10 s before it calls one unreachable, and counts every lease
from when it began to lead (at T; all commands of earlier terms have been applied by then). That covers what former
leaders answered, also one that was replaced and has not noticed: with each answer goes how long ago, by its clock, it
is known to have led (when the heartbeat was sent that a majority has answered), and the asker counts from that
much before a. A majority that answered it elected no one before, so that moment is no later than T.

What is not reached, by *--on-loss*:

[[ *Case*
:[ *wait*
:[ *retry*
:[ *fail*
|  silence of 10 s
:  goes on
:  ended with its lease, then queued again
:  the job ends; what runs is ended on return
|  reboot, or a new keeper that does not know it
:  its outcome on disk, else lost (125)
:  its outcome on disk, else queued again
:  its outcome on disk, else the job ends
|  *gpl peers forget*
:  lost
:  queued again once its lease is over
:  the job ends

The wish of *gpl peers forget* is an entry. Whoever leads drops the peer once it has been silent for 10 s by that leader's
count, and its leases are over. A member of the log that has no record and is silent for 10 s loses its vote, and its place
once it is not linked.

A peer that comes back counts as up only after what was given up there has ended (or 15 s have passed: what takes
longer cannot be killed), or its devices would be given away during the grace.

*The one overlap.* A keeper that is stopped (SIGSTOP, a paused machine whose clock goes on) cannot end anything, and a
process in state D cannot be killed. What is still there when its lease is over is marked for good: on waking the
keeper kills it before it begins anything, and reports it as having outlived its lease, also when it ended by itself
meanwhile (nobody can tell when). The state takes no second outcome, and keeps the news: if another attempt at the task
that was placed by then has run, or turns out to have run, the job shows the overlap. Hidden is one only by a machine
that dies before its keeper can tell, or that was paused as a whole and whose clock stood still (a virtual machine),
and after 4096 more were given up. And *gpl peers recover* rests on a person's word that the old voter is gone: a peer
that still hears that one goes on obeying it until it hears of the new epoch.

# THE PEER AND ITS KEEPER

*gpl worker* is a peer: one process whose loop owns all state. With it goes a keeper, *gpl keeper*, a process of the
same binary that owns what runs. Either may be killed at any moment; what each leaves is on disk.

```
gpl run, submit, ...       clients, over STATE/peer.sock
   | trees, jobs        ^ output, outcomes
   v                    |
gpl worker                 the log: STATE/peer/log; trees: STATE/store
   | start, end         ^ sizes of output, outcomes
   v                    |
gpl keeper                 STATE/attempts/E.N.T, over STATE/keeper.sock
   | start              ^ started, ended
   v                    |
gpl-guard, one for each attempt that runs: the command and all that it starts
```

_peer/parts_ is what a peer is made of, in the order of its making; each part uses the earlier ones through it. _peer/peer_
brings them together: what the log, other peers and time say goes to whom it concerns. The rooms:

_log_
	_consensus_ has the log: a _replica_ over the real disk, the _leader_ and its coordinator, and their timers. When the
	log cannot be written it is closed, what was proposed fails, and it is opened again every second. _proposals_ go to
	whoever leads, _membership_ decides about voters.

_work_
	_keeper_link_ finds or starts the keeper, _keeper_news_ passes on what that says.
	_lender_ says at once what is offered. _assignments_ hosts the worker of
	ATTEMPTS AND LEASES, and does what it wants done. _preparation_ brings attempts their files and secrets, and then tells
	the keeper to start them; _staging_ copies the files; _ended_attempts_ puts away what they made. _local_attempts_ is
	what the keeper has told of the attempts here; _job_news_ tells, once a turn, those who wait for a job that something of
	it has changed.

_clients_
	_reception_ lets clients in.
	_client_session_ is one client. _answers_ has a function for each question, in a source for each kind of them
	(_submit_answer_, _follow_answer_, ...). What takes a while is an _answering_: an object for the question, all of them
	in one map of the session. What another peer has to answer is handed on to it. _admission_ judges a submit and makes
	the command, with its first placings in it: from submit to start there is one sync. _listing_ and _health_ say what
	there is.

_output_
	_follower_ is one client that follows a job, _output_feed_ reads the files for it and tells the keeper who looks, and
	how much of it each has. _mirrors_ copies the output of jobs elsewhere. _results_ finds what a job made.

_links_, _trees_
	The other peers, and files between them: see THE PEERS OF A CLUSTER.

Nothing is answered before the peer's state is current: it leads, or has applied all that the leader had committed when
it was first heard of, or nobody has led for 5 seconds. A client that comes while it starts waits. Questions of a
client are asked anew after a reconnect, a submit with the same request id, a follow from where it was: so no job is
made twice, and no byte comes twice.

*Every question ends*, with its answer, with a refusal, or with being asked again. Who works on one holds it
(_peer/clients/answering_), usually in what it is to be called back with. When the last holder lets go of it and nothing
final was said, the peer answers _again_, and the client asks anew. So it does where it cannot know: a command that was
proposed when the log failed may be in it all the same. A submit that is told again waits until all that was proposed
before has been applied; what it is told then is true of both. Who waits for something to become so is told by
_job_news_ when something has changed, and each second besides, and looks for itself: no question rests on one word
that has to come.

The keeper is single-threaded, since it forks. It hosts the keeper's part of ATTEMPTS AND LEASES. Tasks of a placing are
told to it up to 256 ahead, in one message with one description. They wait in memory, and go with the peer's connection;
three of a placing are admitted, and up to ten in one go while it has few attempts. For each of these it:

. takes a folder that was made ahead, or that an attempt has left as it was, and puts the order in it (_order_,
  checksummed). Secrets come with the word to start, and are written nowhere. A device that somebody else holds is waited
  for.
. sees to its files (_attempt/keeper/private_copies_). A copy that the command before has left as it was, as the kernel
  tells (_copy_watch_, inotify), is this one's at once; else the peer is asked to stage one. So tasks that come one after
  the other have two copies, however many they are. A copy of up to 256 MiB that nobody needs stays for 10 s.
. gives it to a guard, which holds the folder's lock and the devices' for as long as a process lives. A guard that has
  nothing to do waits 2 s for the next command: most cost no fork of the keeper. Of tasks that were placed together it
  has the next one while one runs, for 50 ms at a time, and begins it by itself. Just before a command begins the guard
  notes that in _order_: what has no such note had not begun when its keeper was killed, and is ordered again. Of each
  row of tasks a killed keeper loses the one that runs, and the one before if it had not heard of its end.
. takes stdout and stderr from pipes into files, in which a byte's place is its place in the stream. A client that
  follows loses nothing: at the cap the job waits. What nobody follows keeps its head and its tail; the middle is
  punched out, after it has been noted that it is gone. The files are made for the first byte. On a full disk a job that
  has written under 1 MiB waits a minute before anything is given up, and gets the room that the keeper has held for
  that (_attempt/keeper/spare_room_).
. writes how it ended into _STATE/attempts/exits_, one file for all attempts that is written ahead of its use, so that
  one sync keeps whatever ends in a turn, and the marks, also on a full disk; then it tells.
  _attempt/keeper/kept_ends_ does that, _keeper_journal_ has the
  format. Ends of tasks that others follow are written at once, and synced and told together
  within 20 ms. An attempt that wrote and made nothing has no
  folder from the writing on. If it was over at once, the peer hears of its outcome alone, and keeps nothing of it.

The keeper ends when it has neither a peer nor an attempt that has begun: all that the next one needs is on disk, and
what has not begun is ordered anew. A new keeper finds
the attempts of the one before: those with an exit are told, those without end by their guards, whose lock on the folder
says when, and are told as lost. Where it cannot be read what there is, a keeper does not begin, for it would take it
for nothing. A new peer is told everything that the keeper has.

What a command made is found by the peer: it notes when the private copy was whole, and afterwards moves what is new
or changed to _files_. Where that is all, and no file that was there has changed, the copy goes back to the keeper,
unless an earlier one made use of it: copies are not synced. What
was made stays for a week, and then until space is short. See HISTORY.

# HISTORY

Of a job that has ended the state keeps a row (*abridged* in _core/job/job_): what it takes to list it, and to find its
output and files. Its whole description, with variables, Python and calls, is on disk, behind the state in the newest
snapshot, and each peer has an index of where (_peer/log/job_history_). So it outlives a power loss, and reaches new peers
as the state does; of a damaged disk see gpl-wal(5). Those of jobs that ended since the snapshot wait in memory, encoded; when
they are a MiB, and a quarter of its size, the next one is taken. *gpl status JOB* and *gpl rerun* have them read by the thread that
writes snapshots, and wait while it does.

Ends are numbered in the order of the log. A job is forgotten a week after its end, or once 20,000 others have ended after it,
but not while a job waits for it or a peer has files of it: the leader asks each, and spares for its week what ran on one
that does not say. Its outputs go with it. The leader goes on every 2 s from
where it had stopped, and once an hour from the start (_peer/work/housekeeping_). Of attached runs that made nothing the newest
thousand are kept. Weeks are counted by each peer in time that its machine was up (_peer/work/job_ages_): dates are of
several machines, any of which may be wrong.

*What the loop is spared.* No job, entry of the log or question makes it go over all jobs or pins at once, or sync. The state
has indexes for what *gpl status* shows; places in the queue are counted up to 10,000; what has to see every job (a list,
*gpl data rm*, a full disk) takes 500 a turn; ages are counted on another thread. What is left:

- all is looked at once when the state is loaded or replaced, a keeper comes or goes, or a lone peer leaves;
- once an hour, the jobs that have files or secrets here;
- all attempts here of one job, when its results are asked for or it is forgotten; the jobs that had a data set that is removed;
- the peers, to place a job, to count leases and to prune;
- syncs when the log is opened, in a new epoch, and for *gpl peers drain* and *resume*.

# THE PEERS OF A CLUSTER

*Entering.* Who connects over TCP comes to the gate (_net/secure_socket_): it shakes hands with at most 256 at a time, 64 of one
address, for 5 seconds each; a stranger costs a socket and less than 1 KiB, and is told nothing but which protocols
there are. Failures are noted once a minute. What the handshake has proved decides what becomes of the connection: a
link, a client's, or another peer's on behalf of clients (relay). gpl-protocol(7) has the bytes.

*Links.* Every peer has a link with every other (_peer/links/mesh_): a connection of its own, sealed. It carries the
consensus and renewals. The mesh says the first words, and which of two links stays. A peer dials whatever is known of
addresses (_peer/links/peer_dialer_): seeds, mDNS (_peer/links/discovery_), what others tell, and _STATE/peer/peers_
(_peer/links/address_book_). An address always comes from a socket: a peer is known where its connection came from or
where it was reached, never by what a machine believes of itself, so 127.0.1.1 and docker0 are told to nobody. A name
is looked up on a thread, anew each time. A copy of a state folder does not start (_STATE/peer/inode_ names its own inode). One of
a whole disk is noticed by the number that each process draws: of two the later ends.

*Questions.* There is one way to ask another peer something (_peer/links/far_sessions_): a session like a client's, with
the same questions and some for peers alone, on a connection beside the link. It is made when something is asked, and
stays while it is used now and then. So every question ends (THE PEER AND ITS KEEPER), also between peers.

*Joining* (_peer/links/cluster_search_). A state folder without a cluster looks for one with a mesh that is of cluster 0: it
dials seeds and what mDNS shows as ever, and takes the cluster that an answer names. From then on it is a peer whose log
is empty, and waits on its links to be added.

*The state.* Every peer has it: some as voters, all others as learners of the same log. So each answers its own
clients about jobs and peers at once, a new leader needs to learn nothing, and whoever is left has the queue. Only
what changes the state goes to the leader.

*Proposals* (_peer/log/proposals_). The peer that was asked proposes, itself or by asking the leader on the link, and does
so again when the leader or the link was lost, or another entry is seen in its place, until it sees the command applied
in its own state; after a minute without it gives up and says so. Every command may be in the log twice. The order is
kept unless something is lost.

*Members* (_peer/log/membership_). The leader alone, ten times a second and when a link comes or goes: adds linked peers as
learners, removes who leaves or was forgotten, and takes the next step towards the right voters (CONSENSUS,
Membership). A process that is told to end asks the leader to let it go first, for 2 seconds at most: it hands over, or
becomes a learner; it stays a member. *gpl leave* does the same for good: it is removed, then its record. *gpl peers
forget* is for one that is unreachable: its attempts are lost, its record and its place among the members go; if it
comes back it is added like a new one, and what it still runs is ended.

A job has up to four places, which are often one:

. _home_, the peer that took the submit: it has the tree, the secrets (sealed to its static key), and a copy of all
  output, in _STATE/mirrors_ (_peer/output/mirrors_). Where home runs the job itself and the client is of no peer (it came over
  the network), the copy is kept by another: the first by id that is up.
. a _second holder_ of tree and secrets (_peer/trees/job_trees_): a peer that the home asks before the submit is
  acknowledged: the one where it begins, else the leader first. Without one that can, the submit goes on.
. the _worker_, where an attempt runs. Its peer brings what of the tree it lacks (_peer/trees/tree_pull_) from whoever has it
  (FILES), and asks for the secrets. What the attempt made stays there until it is forgotten.
. _entry_, the peer that a client talks to. What is elsewhere it relays (_peer/links/far_sessions_): the
  output from home, or from the worker where home is away; signals, input, commands of *gpl exec* and results from the
  worker. A peer that is asked by another answers for itself alone, so no question goes further than one peer.

*Mirrors.* A copy has the form of the keeper's own files, with its cap, head and tail, and to the rest of the peer it
is one: clients follow it as they would the output of a job that runs there. It grows as the worker tells, at the pace
at which it is put away; when either side restarts, or the link is cut, it goes on where it was. Of those that nobody
looks at 200 grow at a time.

*A part is never told as the whole.* What a job wrote and made is with its worker until others have it. While that one
cannot be reached the rest is waited for (by who follows the job for a minute, once it has ended; by *gpl logs* for 5
seconds) and then said to be missing, with exit code 125. A peer that has lost its copy, or was away when the job ended,
asks the others who ran it; if none did and one cannot be reached, that is said, too.

# FILES

A tree is a manifest and chunks of up to 4 MiB, named by BLAKE2b. Its way:

. _client/run/submission_ walks the folder, one stat a file. What the stat cache knows is not opened; if the peer keeps
  that very tree, that is all. Else _tree_upload_ sends what is missing, in bundles of 4 MiB that are compressed where
  they cross a network and it pays.
. The store (_artifact/tree/chunk_store_) has a file for a large chunk, and packs for small ones (_chunk_index_). A chunk
  is verified by its name as it comes in, and by a checksum or its name whenever it is read.
. A peer that lacks it (_peer/trees/tree_pull_) fetches bundles from all who have them, also from those who are still
  fetching, the rarest first. Each is on disk when it counts. This has connections of its own, and never all threads.
. A large tree is unpacked once, in _STATE/unpacked_ (_artifact/tree/unpacked_trees_); files that the last ones had
  are hard links. _peer/work/staging_ chooses the private copy: an overlay on that (_attempt/mount_view_), whose upper
  layer is _work_, so that results are found as ever; else reflinks of it; else a copy from the store, on several
  threads. Small trees are copied, and so are those that the tasks of an array can hand on. Without a cluster the folder
  itself is copied, since an overlay on it would show what is edited meanwhile.

A job's requirement names its data sets, and a peer's offer those that it has (_peer/trees/data_sets_, which also decides
what goes): so placing and explaining know of them. A job's Python is in its requirement, too
(_core/place/environment_fit_). _client/run/callers_python_ chooses it and asks whether it has to travel,
_python_files_ makes a tree of it that has no path of its machine, and _peer/work/job_pythons_ finds or unpacks it.

# HABITS

A *checkpoint* is a tree: the job's, with one folder as it is now (_peer/work/checkpoints_). A second peer fetches it, then
the log names it, and the next try is staged from it as any job from its tree. An attempt's end is reported only after its
last one (_core/state/worker_). *gpl get* finds it, and the files of what still runs, by _peer/output/loose_files_.

A *terminal* is a process within the attempt (_attempt/terminal_), so keys and screen are plain input and output, and are
resumed as those; its near end is _client/run/local_terminal_. The order and time of *output* are marks in the file _times_
(_attempt/kept_output_, which reads by _attempt/write_order_),
by which _peer/output/output_feed_ cuts its pieces; _client/run/log_lines_ makes lines of them.

The job's _.git_ is made by _artifact/select/git_copy_; the line on what stayed behind by _client/run/left_behind_. Workers
of *other users* are _peer/work/neighbours_.

# FUNCTIONS

To the log and the scheduler a call is a job, and a map an array. _client/run/function_calls_ makes that job, reads the
answers from its stdout, which is kept and resumed like any, and submits again what a crashed interpreter had not come
to. The package (_python/gpulayer_) speaks no protocol of the cluster: it keeps a *gpl python --serve*. On a worker
_attempt/keeper/interpreters_ is a Runner that hands a task to an interpreter that is there. An integration is a row in
_core/job/environment_ and a module of the package.

Large arguments are a tree, since many tasks may read them. A result has one reader, and no earlier version to share content
with: it goes as output does, in pieces of 256 KiB that are sent once and resumed after a lost link, not through the store.

# GANGS

In the state a gang has a task for each node. One command places them all; a node that is over waits for the others, a
failure tells them to end, and when none is left all tasks end alike or wait for the next try (_core/state/state_change_).
Only the first job that finds no place reserves peers, so no two gangs hold a part of what the other needs.

Keepers know nothing of gangs: the first process of each attempt is _gang/node_. The nodes meet without their peers
(_gang/links_), so a gang outlives a restart of any. On node 0 _gang/conductor_ is the barrier, and names who failed first.
The table of launchers is _gang/launchers_; what they run for ssh, and in front of each rank, is _gang/callers_.

# THE SIMULATOR

_tests/sim_ (*scripts/sim*) runs whole clusters in one thread and in virtual time: _peer/log/replica_ and _peer/log/leader_ as
they are, over a disk, a clock, a network and a commit thread that are fakes. All chance comes from one seed, so a seed
runs the same again, with *--trace* in every detail. Between any two operations of a disk time passes, and power may be
lost; unsynced sectors survive one by one or not at all. Campaigns draw the setup (members, timeouts, disks, clocks that
are off by up to 1 %, how much log is kept) and the mixture of faults; when these stop, all has to settle.

After every event it is checked that a term has one leader; that nobody takes back a vote or a term; that what is
committed stays, and states agree; that a submit which was acknowledged is known to every later leader; that no device
is held and no task run twice at once, but by what outlived its lease, which then has to be reported; that an attempt
begins once, and has one outcome, at most; and in the end that every job ends.

Scenarios (*--scenario*) are stories told step by step: elections, membership, disks, load. Two of them are of a lone
peer with its keeper, to which a client submits 500 jobs, asking again under the same number what was not answered,
while it goes down 50 times, half of them in the midst of a write. In _lone-peer-power-loss_ the whole machine does,
with all that neither log nor keeper had synced; in _lone-peer-killed_ the peer's process alone, and its keeper lives
on. Then all is quiet, and: every request was acknowledged and made one job, every task has one outcome, and it is the
one that a client was told, by the log or by the keeper. With its machine a running task is lost, or run again where
*--on-loss* is _retry_; with the peer's process nothing is: every task runs once and ends as it exits.

# DECISIONS

Where this version is more exact than the design it was built to, or differs:

- _.gplignore_ holds in git work trees too, and stands above git's rules. Otherwise a tracked file (a large
  fixture, say) could not be left out.
- Empty folders are taken in work trees too, though git knows none: programs expect an _out/_ that is there.
- *--stage* takes paths in the current folder only, since every path of the copy must have a place in it.
- A link that *--stage* names and that leads out of the folder is replaced by a copy: named like this, its
  content is what is meant. Other links stay links, with a warning.
- What a command made is found by ctime and not by comparing sizes, times or contents: one stat a file, and a
  program that sets modification times back (*tar*, *cp -p*) is seen.
- Python's bytecode caches are no results, or every run of Python code would have some.
- SIGHUP ends an embedded job, since there is no peer that could go on with it.
- Numbers of jobs that run without a cluster count for each user and machine.
- Peers that do not vote are learners, not clients of the leader: a copy of the log costs each some memory and disk, and
  the leader a message an entry and peer, which is little beside what it saves: a peer that is asked needs no leader to
  answer, and no leader change is seen by who only looks.
- Output goes to the client through its peer, also where the worker could be reached: that peer keeps a copy of it
  anyway, and a connection for each run would take longer than the hop.
- How a job ended is told to who follows it as soon as the worker has it on disk, if nothing can follow it (no retry, no
  _--on-loss retry_, one task): for the moment until it is in the log as well, status says that it runs.
- Of two peers the one that has dialled the link dials the connections beside it as well, since that way is known to be
  open, whatever firewalls there are.
- The log has no marks, only the keeper's journal. A placing is two seconds of work, less than the design's mark in
  the log would let begin: what would stand behind that is still in the queue. What a silent peer has stays with it.
- A copied state folder does not become a new peer by itself: it may be all that is left of the old one, and only a person
  knows. It is refused, with both ways out.
- Addresses of peers are not in the log: they are hints, which the handshake confirms.

# LINKING

The binary is static-pie and names services by files and DNS alone: *main* configures the name service switch
before anything else, since a static program would load the host's modules, and abort where they are of another
C library. Nothing is ever loaded at run time. A user who is not in _/etc/passwd_ (LDAP's, say) is known by the
environment and by number.

# SEE ALSO

*gpl*(1), *gpl-run*(1), *gpl-wal*(1), *gpl-wal*(5)
