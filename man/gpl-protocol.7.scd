gpl-protocol(7)

# NAME

gpl-protocol - what commands, peers and keepers say to each other

# DESCRIPTION

There are three conversations. A _client_ (any *gpl* command) asks a peer: the one of its machine over the Unix socket
_peer.sock_ in the state folder, any other over TCP. Peers have _links_ with each other, over TCP. A peer has its
_keeper_, the process that owns the jobs and outlives the peer, over the Unix socket _keeper.sock_. This page is
protocol 1 of all of them.

What goes over TCP is sealed: *BETWEEN MACHINES* comes before the first frame. Over a Unix socket the first frame is the
first byte.

A path that is too long for a Unix socket is replaced by _/tmp/gpl-UID/HASH-peer.sock_ (or _-keeper.sock_), in a
folder that is the user's own, of mode 0700; any other folder there is refused.

# FRAMES

Both sides send frames: the length of the payload as 4 bytes, little-endian, and the payload, which has 1 to 16,777,216
bytes and is one message. The first frame of either side has at most 1,024 bytes of payload. A length of 0, or one that
is over the limit, ends the connection: nothing after it can be read.

# ENCODING

A payload is the byte 1 (the format) and one value in msgpack. Of a value there is one encoding, and no other is taken:

. A number has the shortest form there is for it. True and false are msgpack's.
. A string is msgpack's _bin_ (the shortest form), of any bytes. Version specifiers are strings in normal form.
. A struct is an array of its fields, in order. Below, a struct is its name and its fields in parentheses.
. A list (below: _field..._) is an array; a map (_field: key=value_) a map whose keys ascend. A value that may be
  missing (_field?_) is itself, or nil.
. A value of one of several kinds is an array of two: the number of the kind, and the value.
. Of a fixed set of words, the number: they are listed from 0 on.
. An id (of a job, task, attempt, peer, cluster) is its number, that of a tree or chunk a string; an instant the
  milliseconds since 1970, a duration milliseconds, a moment the milliseconds since the machine began, with the time
  that it slept.

Anything else is refused with what, where and why: other lengths, kinds and words that are not known, bytes after the
value, a string or list that is said to be longer than what is left of the message. Decoding takes memory in proportion
to the bytes that came.

# VERSIONS

The first message of a client, peer or keeper is a hello with the oldest and the newest protocol that it can speak;
both speak the newest that both can. Where there is none, the side that finds out closes, and says so to its user: it
names both versions of *gpl*. No second hello is taken, and nothing before the first. Between machines the handshake
has agreed on a protocol before; of links that is all.

A kind of message, once released, keeps its number, and its struct its fields. Something new is a new kind at the end,
and a new protocol. The structs that are marked _(+)_ may get more fields at their end. Who does not know them passes
over them, and who does not get them, from an older *gpl*, takes their defaults. That goes for the hellos, so that they
can be read whatever the version, and for what is listed for people to read.

# KEYS

A key is one line: a word, a blank, and bytes in base64 (RFC 4648 section 5, without padding). The bytes are the body
and a check against typing errors: the first 4 bytes of BLAKE2b-256 over the word and the body.

[[ *Word*
:[ *Body*
|  _gpl-cluster-key-1_
:  the cluster key, 32 random bytes: role peer
|  _gpl-client-key-1_
:  the role's pre-shared key (32 bytes), the cluster's public key (32)
|  _gpl-observer-key-1_
:  the same for observers

From the cluster key follow four keys of 32 bytes, by _crypto_kdf_ of libsodium with the context _gpl-key1_: BLAKE2b-256
of nothing, keyed with the cluster key, its salt the number in 8 bytes, little-endian, and 8 zero bytes, its
personalisation the context and 8 zero bytes. Numbers 1, 2 and 3 are the pre-shared keys of peers, clients and
observers; number 4 is the seed of the cluster's Ed25519 pair (RFC 8032).

The cluster signs a peer: an Ed25519 signature over the 17 bytes _gpl-peer-static-1_ and the peer's static public key.
Only who has the cluster key can sign; who has a derived key can check.

The _fingerprint_ of a cluster, which mDNS announces, is the first 8 bytes of BLAKE2b-256 over its public key, as 16 hex
digits. The name of a client's static public key is formed the same way.

# BETWEEN MACHINES

A connection over TCP begins with a handshake: Noise_XXpsk0_25519_ChaChaPoly_BLAKE2b (Noise Protocol Framework, revision
34). Who connects is its initiator. Each side has a static X25519 pair; a pre-shared key goes with the initiator's role.
A public key that leads to a shared secret of zeros ends the handshake. Numbers of more than a byte are big-endian.

[[ *From*
:[ *Bytes*
:[ *What*
|  initiator
:  8
:  hello: _gpl_, role, oldest protocol (2 bytes), newest (2)
|  
:  48
:  message 1 (psk, e), without a payload
|  responder
:  8
:  hello: _gpl_, outcome, oldest protocol (2), newest (2)
|  
:  168
:  message 2 (e, ee, s, es); payload: its hello once more (8), signature of its static key (64)
|  initiator
:  129 or 65
:  message 3 (s, se); payload: purpose (1), and of a peer the signature of its static key (64)

Hellos are sent in the clear, and have this form in every protocol. The prologue of the handshake is the initiator's
hello. The messages follow each other without lengths: those are known. The initiator sends its hello and message 1
without waiting.

The _role_ is 1 (peer), 2 (client) or 3 (observer). The _outcome_ is 0 (fine: message 2 follows), 1 (no protocol in
common) or 2 (refused: message 1 was not made with this cluster's key for that role); after 1 and 2 the responder
closes. Who does not say _gpl_ is closed without a word. Both go on with the newest protocol that both speak.

The _purpose_ is 1 (client: what follows is a client's conversation), 2 (link: between peers), 3 (relay: a peer asks
on behalf of a client) or 4 (call back: as 3, but who was dialled asks; see there). 2, 3 and 4 are for role peer.

The initiator goes on only when the hello in message 2 is the one that came in the clear, and the signature is the
cluster's for the responder's static key: a client's or observer's key makes nobody a peer. The responder checks the
signature of an initiator in role peer the same way. What is not right after message 1 is not answered: the connection
is closed.

All of it has to be done within 5 seconds. Message 1 can be recorded and sent again, and is answered: it carries
nothing and has no effect. Who cannot make message 3 gets no further.

# RECORDS

After message 3 each direction is a stream of bytes in records: the length of what follows (2 bytes, big-endian), then a
Noise transport message without associated data, of 17 to 65,535 bytes: at least a byte and the tag of 16 bytes. How
the stream is cut into records means nothing. In it are the frames of *FRAMES*, from the first on.

The nonce is the number of the record in its direction, from 0 on. After every 1,048,576 records of a direction both
sides replace its key (Noise's Rekey, sections 4.2 and 11.3): by the first 32 bytes of 32 zero bytes, encrypted with the
old key and the nonce 2^64-1. The nonce counts on.

A record that does not open, or is too short, ends the connection. So does an end of the stream within a record; an end
between two is not told from one that was forced, and the frames say what is complete.

# WHO MAY ASK

Who asks is known by the connection, and with it what it may ask:

[[ *Who*
:[ *Known by*
:[ *May*
|  the peer's owner, and root
:  _peer.sock_: uid
:  everything
|  another uid that is let in
:  _peer.sock_: uid
:  what a client may
|  holder of the cluster key
:  role peer, purpose 1 (client)
:  everything
|  holder of a client key
:  role client
:  submit; change, follow and fetch what it submitted itself; look at all lists, *ask explanation* included
|  holder of an observer key
:  role observer
:  *hello*, *list jobs*, *ask cluster*, *ask explanation*
|  another peer
:  role peer, purpose 3 (relay), 4
:  everything, and the questions that peers ask each other

_peer.sock_ and _keeper.sock_ have mode 0600: only the owner of the peer, and root, can connect.

*drain peer*, *resume peer*, *forget peer*, *leave cluster* and *ask health* are for who may everything, and *recover
cluster* for who may everything over _peer.sock_. *follow
attempt*, *fetch manifest*, *fetch chunks*, *ask job notes*, *ask kept jobs*, *keep copy* and *ask secrets* are for peers
(purpose 3 or 4) alone. What may not be asked is refused.

*Whose a job is.* A job that came over _peer.sock_ is of a peer and a uid. One that came over TCP is of the client's
static key: its owner is the 16 hex digits that *KEYS* makes of it, whichever peer is asked, with whichever key. So a
client that wants to see its jobs again keeps its static key pair.

*Relays.* What a client asks and another peer has to answer (output, input, signals, *exec in task*, results; what goes
to another peer by name) its peer asks there, on a connection of its own of purpose 3 or 4, in this same protocol, its
hello included. It has looked at the client's rights, so there they are not looked at again. What it wants to know for
itself it asks there too. The peer that is asked answers from what is with itself and asks nobody else, so that no
question goes in a circle.

The keeper closes a connection of any uid but its own and root. It serves one peer at a time: a later one that has said
a right hello takes the earlier one's place, whose connection is closed.

# QUESTIONS AND ANSWERS

A message of a client is an array of two: a number, and the question. The number is chosen by the client, from 1 on, and
not used again on the connection while its question is open (it would be refused). Messages of the peer have the same
form: the number of the question that they belong to, and the answer. The hellos have number 0.

Several questions may be open at once, and their answers come in any order; those of one question come in order.
Questions are taken in order. What was asked for (a job, its cancelling) goes on without the client; what it only
looked at (follow, wait for, a tree that was not committed, a command that was begun with exec in task) ends with the
connection.

*Done* and *refused* are the last answer to their question. So is the one that is named below as the only one. While the
peer starts, it leaves questions where they are and answers when it can. A message that cannot be read is refused with
number 0, and the connection closed. An answer that would be over 16 MiB is refused instead: ask for less.

*Every question ends*: with its last answer, with *refused*, or with *again*. _Refused_ is final: what was asked for is
not done, and will not be. _Again_ is not: the peer cannot say now what becomes of it, or has lost it. The client then
asks the same again after a moment (*gpl*: 20 ms, then up to 500 ms later), under the same number, as after a reconnect.
A command that *exec in task* may have begun is not asked for again: there *again* is the end.

# WHAT A CLIENT ASKS

*0 hello* (oldest protocol, newest protocol, version) _(+)_
	Answered with hello. The version is that of *gpl*, for people.

*1 ask chunks* (chunks...)
	Which of these (ids of 32 bytes) are not in the peer's store? Answered with chunks missing.

*2 put chunks* (bundle)
	Up to 4096 chunks of 4 MiB together: a byte that is 1 if the rest is one zstd frame, else 0; then of each its id, its
	size in 4 bytes, big-endian, and its bytes.
	Not answered: one that is not what its id says, or that cannot be kept, has the commit tree
	that follows refused for that reason.

*3 put manifest* (piece)
	The next bytes of the tree's manifest. Not answered.

*4 commit tree* ()
	That was all of this tree. Answered with tree kept once it is whole and survives a power loss; with chunks missing (put
	these, and commit again: the manifest is kept); or with refused. What comes next begins another tree. A tree that was
	kept is not collected while this connection lives.

*5 submit job* (request, job, secrets..., attached, again)
	_Request_ is drawn at random by the client: the same again is the same job, and is answered as it was before. The job's
	tree is in the peer's store: a client commits it first, on this connection. Answered with submitted once the job is
	durable, or refused, also when it takes more than 64 KiB of the log. If _attached_,
	what follows is as if follow had been asked by the same question, attached and live. _Again_: it was sent before, and
	what became of that is not known. Then the peer first waits for all that was proposed earlier, so that a refusal is
	true of both.

*6 follow* (job, tasks?, from..., live, attached, last bytes?)
	_Last bytes_: of a stream without a position no more than so much of what it has.
	The output of a job, attempt after attempt, from these positions on, or from the start of a stream that has none; of an
	array that of its tasks, or of these, as they write. Answered with output, at last with task ended (unless it is an
	array) and job ended, once these tasks have. Not _live_: what there
	is now, then done. _Attached_: nothing that the job writes may be dropped, so at its cap it waits; and status tells
	when this client is gone. A peer that takes no work and has none tells another one done as soon as it has told all of
	an array: it is not missed when it goes.

*7 taken* (question, bytes)
	The client has handed on so many more bytes of that question's output. Not answered.

*8 wait for* (jobs..., tasks?)
	Answered with job ended of each as it ends, then done. A job that is not known any more has ended. _Tasks_: of the
	only job these are waited for.

*9 list jobs* (queries..., details)
	The jobs that any of the queries names, each once, by id. Answered with job lists, up to 500 jobs each, with
	_details_ up to 50, as fast as the client takes them.

*10 ask cluster* ()
	Answered with cluster status.

*11 ask explanation* (job?, requirement)
	Why the job waits, or where one with this requirement would run. Answered with explained.

*12 cancel job* (job, tasks?)
	Answered with done: it is so, or was already.

*13 hold job* (job)
	Answered with done.

*14 release job* (job)
	Answered with done.

*15 rerun job* (request, job, again, tasks...)
	The same description and tree as a new job, or those of these ranges of tasks that it has;
	its own dependencies are left out. Refused for one that had secrets. Answered with
	submitted. _Again_ as of submit job.

*16 signal task* (job, task, signal)
	To the process group of the running attempt. Answered with done, or refused when none runs.

*17 send input* (job, offset, data, end)
	For a job that has pass stdin, in order, from offset 0 of each attempt on. What is at an offset that was taken is
	passed over. Answered with input taken, again and again as more is; refused when the job does not run (yet): ask
	again. More of it may be sent under the number of the first.

*18 exec in task* (job, task?, command..., reading?)
	A command within the running attempt: its environment, folder and devices; it ends with the attempt, and with this
	connection. Answered with output, of task and attempt 0, then exec ended. With _reading_
	also with input taken: after the first of these it takes send input, of job 0, under its number.

*19 signal exec* (question, signal)
	To the command of that question. Not answered. Signal 0: the asker has lost interest in that question, which may also
	be a follow, a follow attempt or a wait for: a command is ended, and nothing more is told.

*20 ask results* (job, task?, attached, so far)
	_So far_: at once, with what attempts that run have made.
	What the job made and is kept. Answered with results once it has ended and that is known. A peer that ran it
	and cannot be reached is waited for for 5 seconds, or a minute for who is _attached_.

*21 fetch file* (job, task, path, offset, size bytes)
	At most so many bytes, and at most 1 MiB, of one result. Answered with file piece.

*22 forget files* (job, task, paths...)
	These were brought to where they are wanted, and need not be kept. Answered with done.

*23 drain peer* (peer, wait)
	Nothing new is placed on it. _Peer_ is its name, or its id in 16 hex digits where several have the name; "" is the
	peer that is asked. With _wait_, answered with done once nothing runs there, or
	refused when it was told to resume meanwhile; else at once.

*24 resume peer* (peer)
	Answered with done.

*25 leave cluster* (end jobs)
	The peer leaves for good and ends after done. Refused while jobs run there (of the last peer of a cluster: while any
	has not ended), unless these are to be ended.

*26 ask health* ()
	Answered with health.

*27 follow attempt* (attempt, job, task, out bytes, err bytes, attached)
	For peers. The output of one attempt that runs or ran there, from these offsets on. Answered with output, at last with
	attempt over; or refused, when nothing of it is there.

*28 fetch manifest* (tree, offset)
	For peers. Of a tree that is whole there: its manifest from that byte on. Answered with tree piece, or refused.

*29 fetch chunks* (chunks..., transfer)
	For peers: as many as are one bundle, and how far the asker is. Answered with chunks are, or refused.

*30 ask job notes* (job)
	For peers. Answered with job notes.

*31 forget peer* (peer)
	A peer that is unreachable is given up, and every attempt there is lost. _Peer_ as of drain peer. Answered with done
	once it is forgotten, or the log has the wish and leases are still running.

*32 keep copy* (request, home, trees..., secrets...)
	For peers. Be a second holder of a job that is being submitted: of its secrets and its trees. What is
	missing of that is fetched from _home_, who asks. Answered with done once it is there, on disk.

*33 ask secrets* (request)
	For peers. Of a job that is to run at the asker. Answered with secrets are, or refused.

*34 recover cluster* ()
	The other voters are gone for good: who is asked goes on alone, with all that its log has, under a new epoch.
	Answered with done, or refused while there is a leader.

*35 ask tree* (tree)
	Answered with tree kept if it is kept for a job already, else with done.

*36 ask parts* (tree)
	For peers. Answered with parts are.

*37 ask transfers* (trees...)
	Who fetches these from the asked peer just now. Answered with transfers.

*38 ask data* (action, tree)
	Actions: list, remove, pin, unpin; on all peers that can be reached. Not for a client's key. Answered with data sets.

*39 find environment* (folder, packages)
	Whether the asked peer has a Python environment with these packages there. With "": whether any peer has one there,
	which it offers from then on. Answered with environment found.

*40 modify job* (job, change)
	Answered with done.

*41 withdraw job* (request)
	Answered with done once that submit has made no job, or a cancelled one.

*42 forget job* (job, everything)
	What it made goes, on all peers. Answered with done.

*43 ask kept jobs* (jobs...)
	Of which of these the peer keeps files: the leader prunes none of those. Answered with kept jobs.

# WHAT A PEER ANSWERS

*0 hello* (oldest protocol, newest protocol, version) _(+)_
	To hello.

*1 done* ()
	It is done, or all has been told.

*2 refused* (exit code, message, explanation?)
	_Exit code_ is what the command should exit with: 2 for what made no sense, else 125. The message is for a person.

*3 chunks missing* (chunks...)
	At most 100,000 of them, each once.

*4 tree kept* (tree)
	Its id: the BLAKE2b-256 of its manifest.

*5 submitted* (job)
	It is durable.

*6 output* (at, data, skipped bytes, written at)
	The bytes of one stream from that position on. _Skipped_ bytes before it were dropped while nobody followed. Empty data
	is for a stream that ends in what was dropped.

*7 task ended* (job, task, attempt, outcome, peer, made nothing) _(+)_
	Its last attempt, and where that ran. All of its output has been told before. _Made nothing_: it is known that there
	are no results to ask for.

*8 job ended* (job, failed task?, outcome)
	The failed task of lowest number, and its outcome; else that of the last task. The last answer to follow.

*9 job list* (jobs..., last)
	Not _last_: another one follows.

*10 cluster status* (cluster, leader, voters, can lose, peers..., active..., more active, ended..., unprotected,
submitted lately, ended lately, more ended) _(+)_
	The short id and the leader's name ("" when there is none); how many voters, and how many machines it can lose
	without losing anything; jobs that run first, then the queue, and how many more are active; the most recent ends.
	_Peers_ are peer summaries, the others job summaries. _Unprotected_: there are two peers, and the second does not keep
	up with the log.

*11 explained* (explanation)
	The object that gpl-explain(1) shows.

*12 input taken* (offset)
	All before it has been handed to the job, or the job has closed its input.

*13 exec ended* (outcome)
	All that the command wrote has been told before.

*14 results* (files..., kept until?, lacking)
	_Lacking_: why these may not be all. Ordered by task, then path. Kept at least so long.

*15 file piece* (data, last, changed ns, inode)
	Of a link: its target. _Last_: the file ends with it.

*16 health* (rows...)
	What gpl-doctor(1) shows of the peer.

*17 attempt over* (outcome?, started at?)
	All of its output that is kept has been told. Without an outcome: it is not known there.

*18 tree piece* (data, last)
	At most 1 MiB of the manifest. _Last_: it ends with it.

*19 chunks are* (bundle)
	As in put chunks. Whoever asked checks them by their id.

*20 job notes* (kept files, kept bytes, kept until?, left out bytes, client gone, started at?, has output, ran, unsaved) _(+)_
	What that peer knows of a job and what is not in the cluster's state. _Has output_: of it, be it a copy. _Ran_: there.

*21 again* (why)
	There is no answer now, and nothing final was said: ask the same again. _Why_ is for a person who waits long, or "".

*22 secrets are* (secrets...)
	To ask secrets.

*23 parts are* (whole, parts)
	The parts of a tree are its chunks, each once and in order, cut into bundles that are as full as can be. Of a tree
	that is on its way there, a byte a part: "-" not there, ">" asked for, "+" there.

*24 transfers* (transfers...)
	Those of the last 3 seconds.

*25 data sets* (held..., problems...)
	Those that were meant, and in words what was not done.

*26 environment found* (peer, is askers)
	The id of one that has it, or "". _Is askers_: the question came from that very machine.

*27 kept jobs* (jobs...)
	To ask kept jobs.

# FLOW OF OUTPUT AND INPUT

*Output.* Of one follow at most 4 MiB, of one exec at most 256 KiB are on their way: told by the peer, and not reported
by taken. Then the peer waits. A client reports what it has written, not what it has read, so that a job whose reader
stops is held back like on any pipe. Of an attached client only what it has reported may be dropped from the job's
files. A piece has at most 256 KiB.

*Input.* At most 4 MiB may be on their way to an attempt; who sends more is cut off. *gpl* sends 256 KiB, and more as it
is taken.

*Trees.* While 16 MiB of chunks wait to be written the peer reads nothing more from this client, until 4 MiB are left.

*Connections.* Of one static key a peer serves 256 at a time; the next is closed.

*All else* is bounded by the queue of a connection: who leaves more than 64 MiB unread is disconnected. This holds for
all three conversations.

# AFTER A RECONNECT

A client whose connection ends connects again, to the same peer, and asks anew, on the new connection, every question
whose last answer has not come. No answer of the old connection comes on the new one. So:

. _submit job_ and _rerun job_ with the same request: they are answered with the same job.
. _follow_ from the positions up to which output came. Of a stream nothing is missing and nothing comes twice.
. _wait for_ the jobs that have not been told; _list jobs_ from the start: a list that came in part is thrown away.
. _send input_ from the offset of the last input taken.
. _ask chunks_ and all after it for a tree that was not kept, and also for one that was, if its job was not submitted.
  The chunks that came are there.
. _cancel_, _hold_, _release_, _forget_, _drain_ and whatever only asks: the same again is harmless. A _signal_ may
  reach the task twice.
. _exec in task_ is not asked again: the command has ended with the connection.

# PEER AND KEEPER

Messages are values of one of the kinds below, without numbers of questions. The keeper outlives the peer, and may be
of an older *gpl*. It says its hello when the peer connects, the peer its own at once. Then the keeper tells all it
has: prepare of each attempt that was not answered, running and input taken of each that runs, ended of each that was
not discarded, and listed. All that the peer had asked for (watch, exec) ended with the earlier connection, follow
aside: what was followed is not dropped until a peer says otherwise. The peer tells its offer, and asks for the rest
anew: what an earlier peer had sent may have been done or not. Input is told again from the offset of the last input
taken. An exec is not sent again. A keeper without a peer goes on while an attempt that has begun does.

When the keeper is gone the peer starts another. The attempts of the old one have been ended by their guards; the new
one tells of them as lost, or of their exits where these were on disk.

# WHAT A PEER TELLS ITS KEEPER

*0 keeper hello* (oldest protocol, newest protocol, version, instance) _(+)_
	_Instance_ is "".

*1 start* (order, secrets..., followed, remark, submitter, others...)
	Run this attempt. The keeper asks for its files, if it has any (needs files). _Followed_: as in follow, from the
	start. One that the keeper knows is passed over. _Remark_: what its stderr begins with. _Others_: tasks of the same
	placing that are started in the same way. Those whose turn is far are dropped when the connection ends.

*2 end* (attempt, only waiting)
	By SIGTERM, after 10 s by SIGKILL. What has not begun never will. _Only waiting_: not if it has begun, or may at any
	moment.

*3 forget* (attempt)
	The cluster has its outcome, or does not want it: it need not be told again.

*4 current* (at)
	The peer's copy of the log was current at this moment of the machine's clock since boot, and all that follows from it
	for the attempts here has been told. Nothing begins later than 10 s after it; leases count from it.

*5 offer changed* (offer)
	What this machine lends: an attempt's devices are chosen anew among these if its own are taken.

*6 watch* (attempt, on)
	Tell grew of it, at once and from now on; or no more.

*7 follow* (attempt, on, out bytes, err bytes)
	Somebody follows, and has so much of each stream: of the rest none may be dropped, so at the cap the job waits. Not
	_on_: nobody does any more, and head and tail are kept.

*8 signal* (attempt, number)
	To the process group of its first process.

*9 input* (attempt, offset, data, end, exec?)
	As in send input; with _exec_, for that command. Answered with input taken.

*10 exec* (attempt, exec, command..., reading?)
	As exec in task. _Exec_ is a number that was not used on this connection. At most 64 at a time. Answered with exec
	grew and exec ended.

*11 exec signal* (exec, number)
	0: nobody wants it any more: it is ended, by SIGTERM and then SIGKILL, and told of no more.

*12 exec taken* (exec, bytes)
	So much more of what it wrote has been taken: at most 256 KiB are on their way.

*13 discard* (attempt)
	Its results are settled: the keeper removes the attempt's folder, and forgets it. Nothing for one that has not ended.

*14 retire* ()
	End, once no attempt is live. Not answered.

*15 staged* (attempt, why not, can be shared, lower, errno value)
	The answer to needs files: they are in the folder _.staged-EPOCH.ATTEMPT.TASK_ beside those of the attempts; or why
	they cannot be had. _Can be shared_: with attempts that come later, if this one leaves them as they are. _Lower_: instead,
	a folder that has them, for an overlay; where that fails, the keeper asks again. _Errno value_ is not 0 where they
	may be had later.

*16 take copy* (attempt, tree)
	It has ended, what it made was taken out of _work_, and the rest is as it was staged: a copy for another one.

*17 limit* (attempt, time?)
	Its time limit from now on.

# WHAT A KEEPER TELLS ITS PEER

*0 keeper hello* (oldest protocol, newest protocol, version, instance) _(+)_
	_Instance_ names this keeper among all of the machine: boot id, pid namespace, a number.

*1 grew* (attempt, out bytes, err bytes, ended)
	So much of each stream is in the attempt's files _stdout_ and _stderr_, which the peer reads itself. _Ended_: they
	grow no more, and its exit is on disk; told with every ended, watched or not.

*2 input taken* (attempt, offset, exec?)
	As a peer answers it.

*3 ended* (job, task, attempt, forgotten, left nothing)
	Its exit is on disk, synced. _Forgotten_: as in forget. _Left nothing_: no output and no file. It has no folder, and
	is told of no grew.

*4 running* (attempt, job, task, started at?)
	It runs; not said of a task that is over at once, if another follows. When a peer connects, of all that have not
	ended: without _started at_ it is about to begin.

*5 exec grew* (exec, stream, data)
	At most 32 KiB. Streams: out, err.

*6 exec ended* (exec, outcome)
	It is over, and all that it wrote was told.

*7 keeper note* (text)
	For the peer's log: what went wrong and was survived.

*8 listed* (marks...)
	All attempts that there are have been told since the peer connected. A mark names an attempt: neither it nor a later
	task of its placing has begun, whatever became of the machine.

*9 needs files* (attempt, job, can overlay)
	It can begin soon, and the keeper has no copy of its files. Said again to a peer that comes later.

# WHAT PEERS TELL EACH OTHER

A message of a link is a value of one of the kinds below, without the number of a question in front. What was said may
be lost with the link, and nothing is repeated by itself. Each peer has one link with each other one of its cluster.
What one asks of another is not asked here: see *Relays* in *WHO MAY ASK*.

*The beginning.* Who has dialled says link hello first. The other one judges it, and so does the first with its answer:

. _Cluster_ 0 of who has dialled: it only looks whether somebody is here, as *gpl worker --join* does. It is
  answered with link hello, and the connection closed.
. Another cluster: link refused, and closed.
. The own _process_: this connection leads to itself; the own _peer_ in another process: a copy of this state folder
  is in use. Answered with link hello, and closed. Of the copies the one whose process began later ends.
. There is a link with this peer and this _process_ already: of the two the one that the lower peer id has dialled
  stays, and the other is closed. Who must decide and does not know whether the old link still lives sends a ping on
  it, and lets the newcomer wait: after 2 s without a pong the old one goes; with a pong the newcomer is refused.
. Otherwise it answers with link hello, and the link is up. From then on frames have the usual limit.

Anything else as a first message, or none within 5 s, ends the connection.

*A link that is up* is told to be alive by any message. After 3 s of silence of the other one a ping is sent, again every
second; after 9 s the link is dropped, and dialled again: after 0.2 s, then twice as long each time, up to 10 s. Right
after the beginning the newcomer is told known peers: all others, where they have been reached; and every other link is
told of the newcomer.

*Addresses.* A peer is known at the address that its connection came from, with the port of its hello, and at those
where it was reached. In known peers it is never told at a loopback address, but to who is at one itself, nor at a
link-local one, but to who is on the same link, without the scope. What somebody else has told is a hint: it is
dialled, and told on only once it worked.

*0 link hello* (peer, cluster, name, version, process, process began, port, on battery, wireless, epoch, said at) _(+)_
	Peers that know of different epochs have no link; who knows the earlier one joins anew. _Said at_ is the sender's
	clock, by which _process began_ counts. _Name_ is the machine's, _version_ that of *gpl*, for people. _Process_ is drawn when the process begins, at the
	instant _process began_. _Port_: where it listens. The last two make it a poor voter.

*1 link refused* (why)
	For a person. The connection ends with it.

*2 ping* (number)
	Answered at once with pong. 0 where no answer is waited for in particular.

*3 pong* (number)
	The number of the ping.

*4 known peers* (peers...)
	Known peer: hints, of which 1,000 are taken.

*5 raft says* (message)
	Consensus, gpl-architecture(7). _From_ is who sends it, or it is passed over.

*6 renew* (asker, asked at)
	To the leader, every 2 s: is what the asker knows current? _Asked at_ is by its own clock since boot. Passed over by
	who does not lead.

*7 renewed* (asked, unconfirmed, last, epoch)
	Answers renew, which it repeats: whose log has the entry _last_ applied, and is of this _epoch_, has known all that
	the leader had decided when it was asked, less _unconfirmed_: how long ago the leader is known to have led.

*8 propose* (number, commands...)
	To the leader: put these into the log, as one entry. Answered with proposed or not proposed. The asker sees in its own
	copy of the log what became of them; lost, or overtaken by another leader, it proposes them again.

*9 proposed* (number, index, term)
	It is in the leader's log at this place, and not committed yet.

*10 not proposed* (number, again, why)
	_Again_: this peer does not lead, or hands over; else it never will be taken.

*11 give up* (leave)
	To the leader: the sender's process is about to end, and gives up its vote; or it leaves the cluster for good.
	Answered with given up; asked again each second until it is.

*12 given up* ()
	That is committed.

*13 call back* ()
	To who has dialled this link, since a firewall may let nobody in there: it is to dial the asker once more, with purpose
	4, and the asker asks on that connection as if it had dialled with purpose 3. The connection is waited for for 5 s. One
	that nobody waits for is closed.

# COMMANDS

What is proposed, and what the log has: an entry of kind command holds a list of them, encoded as a message is. Every
command has the time at which it was made.

*0 submit* (request, submitter, job, placings..., at)
	A job, and where it starts at once.

*1 place* (job, placing, at)
	Some of its tasks go to a peer.

*2 place gang* (job, nodes..., at)
	A try of a gang: task _N_ to the peer of node _N_, all or none.

*3 start* (attempt, at)
	It runs.

*4 report* (placing, ends..., began at?, took, at)
	Tasks of a placing have ended. _Began at_: the first of them. _Took_: all of them, by the peer's clock.

*5 cancel* (job, tasks?, at)
	As cancel job.

*6 hold* (job, at)
	As hold job.

*7 release* (job, at)
	As release job.

*8 peer up* (peer, life, was, offer, at)
	A peer reports for work, or lends something else. _Life_ is its keeper's: boot id and pid namespace. Refused unless
	the cluster knows the life _was_ of it ("": does not know it).

*9 peer down* (peer, at)
	It has been silent for too long.

*10 peer forgotten* (peer, at)
	It is given up, or has left.

*11 leases over* (peer, placings..., at)
	Their tasks are queued again.

*12 prune* (before, at)
	Jobs that ended before this are dropped.

*13 set feature level* (level, at)
	Every peer knows the commands up to this level.

*14 set epoch* (epoch, at)
	The cluster was taken over.

*15 modify* (job, change, at)
	Of a job that has not ended.

*16 withdraw* (request, at)
	Cancels the job of that request, or refuses its submit later.

*17 checkpoint* (attempt, tree, was, holders..., at)
	The task's next try begins with this tree. Refused unless the attempt is under way and the tree until now is _was_.

*18 give up peer* (peer, at)
	A person wants it forgotten; refused unless it is down. The leader does that once its leases are over, unless a peer up
	comes first.

# FUNCTIONS

Numbers are of 8 bytes, the lowest first. The _calls_ of a job spec are records behind a table of where each begins, and
the last ends: a header in JSON (_count_; _batch_, the calls of one task; how the function is found), the function, and
the arguments of each call. Over 8 KiB they are the file _calls_ of the job's data set of arguments instead. A task's
stdout has, for each call, a line "NUMBER KIND SIZE" and so many bytes: kind 0, the value; kind 1, a traceback, a zero
byte and the exception.

A warm interpreter gets a packet from its keeper for each task: its variables, with the descriptors of stdout, stderr and
its folder's lock. It answers "began PID" and "ended CODE".

*gpl python --serve* reads messages: a size, then records, each behind its size: a request in JSON, the function, the
arguments of each call. It writes events: the request's id, a kind, a number, a size and so many bytes. Kinds, from 0:
value, raised, lost (of call _number_); printed; taken (as job _number_); ended; busy; hello (1 with a cluster).

# GANGS

The nodes of a gang connect to node 0 as peers do to each other, with a key that each peer derives for this try, and
that proves nothing to the cluster. The port is the first free one of four that follow from it. A message is (word, to,
from, round, call); the words are in _include/gpl/wire/gang_message.h_. Each node says *here*; node 0 names the job's port
(*try port*), and once all have *reached* it says *go*. They tell it of ranks (*began*, *over*), and when they are *idle*;
it says *stop* after a failure, and leaves when all are idle. *gpl rsh* is *run*, *wrote*, *took*, *signal* and *over*.

# HOW MACHINES ARE FOUND

A peer listens on TCP port 7457, or another. It announces itself by multicast DNS (RFC 6762, 6763) on every interface
that takes multicast, loopback and point-to-point ones excluded, over IPv4 and IPv6, unless told not to:

. the service type _\_gpl.\_tcp.local_;
. the instance is the peer's id as 16 hex digits, in small letters; SRV names the port, at the host
  _gpl-INSTANCE.local_, whose A and AAAA records are the addresses of that interface;
. TXT has the keys _id_ (the instance once more), _key_ (the fingerprint of the cluster, see *KEYS*: by it a peer of
  the same cluster is known) and _version_ (of *gpl*, for people).

Anybody can announce anything: it is a hint, and the handshake decides. On its end a peer says goodbye.

A packet tells all of an instance at once, and for how long that is true. Who comes asks for the type, and tells of
itself, at once, after 1, 3, 9 and 27 s; from then on it tells without being asked: every minute, and where there are
more than 30 peers so much more rarely that all of them together send a packet every two seconds. A question about the
type is answered after 20 to 120 ms by those that are the first to, 20 of a cluster; the others are silent then. Names
are fingerprints, so nobody probes for one or defends it, and questions carry no known answers.

# STRUCTS

*fence* (epoch, attempt, task)
	Names an attempt in all messages about it: the number is that of the placing, which its tasks share.

*placing name* (epoch, attempt)

*tasks end* (tasks, outcome, outlived lease, refusal, began)
	Tasks of a placing that ended alike. Refusal: none, cannot, not now, given back: they never began, and may on another peer.

*position* (task, attempt, stream, offset)
	Streams: out, err. A number of an attempt.

*secret* (name, value)
	Of the job's environment. The peer keeps them beside the log until the job has ended, mode 0600 and sealed to its own
	static key; they are never in the log.

*job query* (which, first, last, everyone)
	Which: range (from _first_ to _last_), last, all, active. The last three of the asker's jobs, or of _everyone_'s.

*request id* (high, low)

*task range* (first, last)
	_First_ is not after _last_.

*job description* (spec, requirement, shape, tree, on loss, lease, retries, retry on..., max failures?, has lines,
priority, after..., held, allow pending, checkpoint?)
	On loss: wait, retry, fail. _Has lines_: the tree has a line for each task, in _.gpl/lines_. The tree is the id of one that was committed, or "". See gpl-job(5) and gpl-run(1).

*job spec* (command..., name, env..., stage..., staging, folder, outputs..., pass stdin, secrets..., time limit?, calls?,
terminal?, data...)
	Staging: copy, none. _Secrets_ are names. _Folder_ is the submitter's, where it runs without staging.

*checkpoint wish* (folder, every)

*terminal size* (rows, columns)

*exec reading* (terminal?, terminal type)
	The terminal is as a job's, and its type becomes TERM.

*job change* (priority?, time limit?, name?)
	A time limit of 0 is none.

*environment variable* (name, value)

*requirement* (gpus, kind?, gpu memory?, gpu share, gpu model, compute capability?, cpus?, memory?, frameworks...,
environment, on, labels..., python?, data...)
	Kinds: cuda, rocm, mps, xpu. Memory in bytes.

*job python* (environment, peer, has sources, travels, has interpreter, arch, libc, libc for)
	The submitter's environment. _Peer_: one that has it in that very folder.

*data set* (kind, name, tree, size)
	Kinds: folder, data, python, arguments.

*held data* (set, peer, used at, pinned)

*transfer* (tree, peer, bytes here, all bytes)

*framework wish* (name, backend?, specifiers)
	Specifiers are a string.

*compute capability* (major, minor)

*label* (key, value)

*single* ()
	Shapes: single, array, gang, service.

*array* (tasks, limit?, gaps...)
	_Gaps_: ranges within _tasks_ that are no tasks; ascending, with a task before and behind each; 1,000 at most.

*gang* (nodes, launcher, more nodes, ranks per node, start timeout, own?)

*launcher* (runs, args..., env..., rank variable)
	Runs: each rank, each node, first node.

*service* (replicas)

*dependency* (job, after)
	After: ok, any, fail.

*submitter* (client, peer, uid)

*exited* (code)
	Outcomes: exited, signalled, timed out, cancelled, failed to start, lost.

*signalled* (signal, core dumped)

*timed out* (signal)
	That ended it; 0: it ended by itself when told to.

*cancelled* (signal)
	As timed out.

*failed to start* (errno, exit, message)
	_Errno_ is 0 when it was not the system's reason.

*lost* (why)

*job summary* (id, name, submitter, submitter name, command..., state, submitted at, started at?, ended at?, tasks,
waiting, running, succeeded, failed, outcome?, where..., why, position, kept files, kept bytes, kept until?, left out
bytes, client gone, description?, failed tasks..., cancelled, checkpoint, is own) _(+)_
	States: the words queued, held, blocked, starting, running, ended. The position in the queue is from 1, and 0 for what
	is not queued, or behind the first 10,000. _Left out_ is output that was not kept. The description with _details_ alone.
	_Why_ is "stopped by --max-failures" of an array that was; then _failed tasks_ has those that were cancelled for it too.

*peer summary* (id, view, state, up at, cpus lent, memory lent, part, address) _(+)_
	States: the words up, unreachable, given up, draining, drained. _Part_ in the consensus: the words leader, voter, learner, or "".
	_Address_: where the peer that is asked reaches it, or "".

*peer view* (name, id, host, accelerators..., environments..., problems..., labels..., holds..., cpus held, memory held,
loads..., closed, reported at?, unreachable since?, data...)
	A peer's last report, and what jobs hold there. _Closed_ is why it takes nothing new, or "".

*device hold* (kind, index, slice, shared memory?, holder, since?, ends by?)

*load hold* (cpus, memory, holder, since?, ends by?)
	Who has cpus and memory: the longest-running few.

*explanation* (verdict, headline, peers..., nearest)
	Verdicts: fits, waiting, never, held, blocked.

*peer answer* (peer, fits, fit, report age?, environment, why)
	Fits: yes, soon, no.

*fit* (placement?, reasons..., free by?)

*placement* (devices..., shared memory?, environment?)
	The environment by its place in the peer's list, from 0.

*device choice* (kind, index, slice)

*reason* (code, text, subject, asked, has, free, holder, passes, remedies...)
	Codes: other peer, label, unreachable, closed, not reported, cpus, cpus held, memory, memory held, gpu none, gpu
	count, gpu unusable, gpu sliced, gpu model, gpu memory, gpu memory unknown, gpu compute capability, gpu compute
	capability unknown, gpu held, gpu memory used, environment missing, environment without python, framework missing,
	framework version, framework backend, framework device, environment stayed, environment architecture, environment
	libc, environment interpreter.

*remedy* (change, now, effort)

*result file* (task, path, size, mode, mtime, is link, is folder, attempt) _(+)_
	_Mtime_ in nanoseconds since 1970. Of two with a path the later attempt's counts.

*finding* (level, subject, text)
	Levels: ok, warn, fail.

*peer offer* (name, host, accelerators..., environments..., problems..., labels..., feature level, closed, data..., others?)

*host facts* (name, os, arch, kernel, cpus, memory, libc)

*accelerator* (id, kind, vendor, name, index, uuid, memory?, memory used?, unified memory, compute capability?,
driver, pci, mig mode?, partitions..., usable, problems...)

*partition* (uuid, profile, memory?, gpu instance?)

*python environment* (name, root, python, python version, frameworks: name=framework build, problems..., packages)

*framework build* (version, dist, dists..., editable, backends..., backend version, warnings...)

*probe problem* (source, exit?, message)

*attempt order* (attempt, job, allocation, description, try number)
	All that it takes to run it.

*allocation* (cpus, memory, devices..., environment)

*device claim* (device, shared memory?)

*renew* (asker, asked at)
	As peers tell it each other.

*ended attempt* (attempt, started at?, outcome, at, outlived lease)

*known peer* (peer, name, addresses...)
	Addresses as *--peers* takes them: "10.0.0.7:7457", "[fd00::7]:7457"; the best first.

*placing* (tasks, peer, allocation)
	_Tasks_ is a task range.

*node* (peer, allocation)

*message* (from, to, term, body)
	Of the consensus. _From_ and _to_ are peer ids. Bodies: pre vote request, pre vote reply, vote request, vote reply,
	append, append reply, install snapshot, install snapshot reply, timeout now.

*pre vote request* (last index, last term)

*pre vote reply* (granted)

*vote request* (last index, last term, transfer)
	_Transfer_: the leader asked for it.

*vote reply* (granted)

*append* (previous index, previous term, commit, round, entries...)
	Without entries: a heartbeat. _Round_ is answered as it is.

*append reply* (accepted, match, hint, hint term, round)
	Accepted: the logs are the same up to _match_, synced. Else go on from _hint_, whose entry has that term.

*install snapshot* (mark, offset, data, last, round)
	A piece of the leader's snapshot.

*install snapshot reply* (index, next offset, installed, round)

*timeout now* ()
	Campaign at once.

*entry* (index, term, kind, data)
	Kinds: no-op, command, configuration. The data of a configuration as in gpl-wal(5), of a command see *COMMANDS*.

*snapshot mark* (index, term, configuration)

*configuration* (voters..., learners...)
	Peer ids, ascending.

# EXAMPLE

A client of *gpl* 0.1.0 greets over _peer.sock_, cancels job 12, and tries to cancel job 13. Lines that begin with >
are sent by the client, those with < by the peer.

```
> 0f 00 00 00                       a frame of 15 bytes
> 01 92 00 92 00                    format 1; question 0: hello
> 93 01 01 c4 05 30 2e 31 2e 30     protocols 1 to 1, "0.1.0"
< 0f 00 00 00
< 01 92 00 92 00                    to question 0: hello
< 93 01 01 c4 05 30 2e 31 2e 30
> 08 00 00 00
> 01 92 01 92 0c                    question 1: cancel job
> 92 0c c0                          12, all of its tasks
> 08 00 00 00
> 01 92 02 92 0c                    question 2: cancel job
> 92 0d c0                          13
< 06 00 00 00
< 01 92 01 92 01                    to question 1: done
< 90
< 1c 00 00 00
< 01 92 02 92 02                    to question 2: refused
< 93 7d                             exit with 125
< c4 12 74 68 65 72 65 20 69 73     "there is no job 13"
< 20 6e 6f 20 6a 6f 62 20 31 33
< c0                                no explanation
```

# SEE ALSO

*gpl*(1), *gpl-key*(1), *gpl-worker*(1), *gpl-doctor*(1), *gpl-wal*(5), *gpl-architecture*(7)
