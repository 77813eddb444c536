gpl-protocol(7)

# NAME

gpl-protocol - the wire protocols of gpl clients, peers and keepers

# DESCRIPTION

*gpl* uses three protocols. See *VERSIONS* for their numbers.

Client protocol
	A client (any *gpl* command) sends requests to a peer. It reaches the local peer
	through the Unix socket _peer.sock_ in the state directory, and any other peer
	over TCP.

Link protocol
	Each pair of peers keeps one TCP connection, called a _link_.

Keeper protocol
	A peer controls its _keeper_ through the Unix socket _keeper.sock_. The keeper is
	the process that supervises the jobs and outlives the peer. A keeper that starts beside an
	earlier one uses _keeper.N.sock_.

TCP connections are encrypted and start with a *HANDSHAKE*. On a Unix socket, the first
frame starts at the first byte.

If a socket path is too long, _/tmp/gpl-UID/HASH-peer.sock_ or
_/tmp/gpl-UID/HASH-keeper.sock_ is used instead. That directory must belong to the user
and have mode 0700.

Message and field names on this page follow the names in the source. These terms recur:

[[ *Name*
:[ *Meaning*
|  question, answer
:  request, response
|  folder
:  directory
|  tree
:  content-addressed snapshot of a directory
|  placing
:  assignment of a range of tasks to a peer
|  fence
:  key that identifies an attempt
|  order
:  launch specification of an attempt
|  life
:  incarnation of a keeper: boot ID and PID namespace
|  gang
:  job that runs on several machines at once

# FRAMES

A frame is a 4-byte little-endian payload length, followed by the payload. The payload is
one message of 1 to 16,777,216 bytes. The first frame in each direction is limited to
1,024 bytes of payload. A length of 0 or above the limit closes the connection.

# ENCODING

A payload is the format byte 1, followed by one MessagePack value. Each value has exactly
one valid encoding:

- A number uses its shortest form. Booleans are MessagePack booleans.
- A string is the shortest MessagePack _bin_, and may contain any bytes. A version
  specifier is a string in canonical form.
- A struct is an array of its fields, in order. This page writes a struct as its name
  followed by its fields in parentheses.
- A list (written _field..._) is an array.
- A map (written _field: key=value_) is a map with ascending keys.
- An optional value (written _field?_) is the value itself, or nil.
- A variant is an array of two elements: the number of the alternative, and its value.
- An enumeration is a number. This page lists the values in order, starting at 0.
- The ID of a job, task, attempt, peer or cluster is a number. The ID of a tree or chunk
  is a string.
- An instant is in milliseconds since 1970, and a duration is in milliseconds. A moment is
  in milliseconds since the machine booted, including time spent suspended.

The decoder rejects everything else, and reports the position and the reason. This
includes wrong field counts, unknown alternatives and enumeration values, trailing bytes,
and lengths that exceed the rest of the message. Decoding uses memory in proportion to the
size of the input.

# VERSIONS

The first message from a client, peer or keeper is a hello with its protocol number and its
version of *gpl*. A message before the hello, or a second hello, is rejected.

Clients and peers need the same protocol number, which is 6. A patch release keeps the number.
On a mismatch, the connection is refused with a message that names both versions and the command
that upgrades the older side. A peer of another protocol counts as unreachable.

A client with a lower number gets refused in place of the hello, and one with a higher number gets
the hello. A link hello with another number gets link refused, after a hello if its number is higher.

The keeper protocol is 12. Its messages that control a running attempt never change, so that a
peer can finish the attempts of an earlier keeper. See *KEEPER PROTOCOL*.

A stored message keeps its number, and a stored struct keeps its fields. New alternatives,
enumeration values and fields are appended. On this page, _field+_ marks an appended field. It is
omitted if it and all later fields have their default values (0, false, empty or nil).

A reader skips unknown fields at the end of a struct marked _(+)_. These are the hellos, whose
form is the same in all releases.

# KEYS

A key is one line of text: a prefix, a space, and unpadded base64 (RFC 4648 section 5).
The decoded bytes are the body, followed by a checksum that detects typing errors. The
checksum is the first 4 bytes of BLAKE2b-256 over the prefix and the body.

[[ *Prefix*
:[ *Body*
|  _gpl-cluster-key-1_
:  the cluster key (32 random bytes), for the peer role
|  _gpl-client-key-1_
:  the client role's pre-shared key (32 bytes), the cluster's public key (32)
|  _gpl-observer-key-1_
:  the observer role's pre-shared key (32 bytes), the cluster's public key (32)
|  _gpl-member-key-1_
:  the member role's pre-shared key (32 bytes), the cluster's public key (32)

32-byte subkeys are derived from the cluster key with libsodium's _crypto_kdf_ and
the context _gpl-key1_. Each is BLAKE2b-256 of the empty message, keyed with the cluster
key. The salt is the subkey number (8 bytes, little-endian) followed by 8 zero bytes. The
personalization is the context followed by 8 zero bytes. Subkeys 1, 2 and 3 are the
pre-shared keys of peers, clients and observers. Subkey 4 is the seed of the cluster's
Ed25519 key pair (RFC 8032). Subkey 6 is the pre-shared key of members.

A peer is certified by the cluster's Ed25519 signature over the 17 bytes
_gpl-peer-static-1_ followed by the peer's static public key. Signing requires the cluster
key. A derived key is enough to verify a signature.

The _key fingerprint_, which mDNS announces, is the first 8 bytes of BLAKE2b-256 over the
cluster's public key, written as 16 hex digits. It is unrelated to the cluster ID. The
fingerprint of a client's static public key is computed in the same way.

A _ticket_ is _gpl-ticket-1._ followed by unpadded base64 of: the body of the member key (64
bytes), a secret (16), the role (1), the cluster ID (8, little-endian), the issuing peer's
static public key (32), up to six addresses, each preceded by its length (1), and the first 4
bytes of BLAKE2b-256 over all of these. The log stores BLAKE2b-256 of the secret.

# HANDSHAKE

A TCP connection starts with the handshake Noise_XXpsk0_25519_ChaChaPoly_BLAKE2b (Noise
Protocol Framework, revision 34). The connecting side is the initiator. Each side has a
static X25519 key pair, and the initiator's role selects the pre-shared key. A public key
that yields an all-zero shared secret aborts the handshake. Multi-byte numbers are
big-endian.

[[ *Sender*
:[ *Bytes*
:[ *Content*
|  initiator
:  8
:  hello: _gpl_, role, oldest protocol (2 bytes), newest protocol (2)
|  initiator
:  48
:  message 1 (psk, e), without a payload
|  responder
:  8
:  hello: _gpl_, outcome, oldest protocol (2), newest protocol (2)
|  responder
:  168
:  message 2 (e, ee, s, es); payload: its hello (8), signature of its static key (64)
|  initiator
:  129 or 65
:  message 3 (s, se); payload: purpose (1), signature of its static key (64, roles 1 and 4)

The hellos are sent in plain text and have this layout in every protocol. The initiator's
hello is the Noise prologue. The messages have no length prefixes, because their lengths
are fixed. The initiator sends its hello and message 1 without waiting for a response.
Both sides continue with the newest protocol that they have in common.

An oldest protocol of 0 stands for 1 and selects the cipher of the records. An initiator with
AES instructions sends it to offer AES-256-GCM, and a responder with them sends it to accept
that offer. The handshake itself always uses ChaChaPoly, and authenticates both hellos.

_role_
	1 is a peer, 2 a client, 3 an observer and 4 a member.

_outcome_
	0 means accepted, and message 2 follows. 1 means that there is no common protocol.
	2 means that message 1 was not made with this cluster's key for the role. 3 means
	that the responder has only a member key. After 1, 2 or 3, the responder closes the connection.

_purpose_
	1 (client) starts the client protocol. 2 (link) starts the link protocol. 3
	(relay) starts the client protocol between two peers. 4 (call back) is like 3, but
	the responder sends the requests; see the message *call back*. Purposes 2, 3 and 4
	require the peer or member role. 5 (join) starts the client protocol for *redeem
	ticket*, and requires the member role. 6 (passage) is for a port test or a relay, and
	requires the peer or member role; see *Relayed links*.

The initiator checks that the hello in message 2 equals the plain-text hello, and that the
cluster has signed the responder's static key. A client or observer key therefore cannot
be used to impersonate a peer. The responder checks the signature of an initiator in the
peer role in the same way.

In the member role, a side without the cluster key sends zeros as its signature. Each side
checks the other's static key against its list of members. Between peers, a signature also
suffices until the shared key is retired. The responder refuses after the handshake, with
*refused* in place of its hello or with *link refused*.

The connection is closed without a response if it does not start with _gpl_, or if a check
fails after message 1. The handshake must complete within 5 seconds.

A replayed message 1 gets a response, but it carries no data and has no effect. The sender
cannot continue without producing message 3.

# RECORDS

After message 3, each direction is a stream of records. A record is a 2-byte big-endian
length, followed by a Noise transport message without associated data. The transport
message has 17 to 65,535 bytes: at least one byte of data and the 16-byte tag. The
decrypted stream carries the frames described in *FRAMES*. Record boundaries have no
meaning.

The nonce is the number of the record in its direction, starting at 0. After every
1,048,576 records in a direction, both sides replace that direction's key (Noise Rekey,
sections 4.2 and 11.3). The new key is the first 32 bytes of the encryption of 32 zero
bytes with the old key and the nonce 2^64-1. The nonce is not reset.

If both hellos selected AES-256-GCM, the records use Noise's AESGCM functions (section 12.4)
with the same transport keys, and a key is replaced after every 65,536 records.

A record that is too short or fails authentication closes the connection, as does an end
of stream within a record. Truncation between two records cannot be distinguished from a
normal close; the frames determine which messages are complete.

# AUTHORIZATION

The connection identifies the caller and determines its permissions:

[[ *Caller*
:[ *Identified by*
:[ *Permissions*
|  the peer's owner, or root
:  UID on _peer.sock_
:  administrator
|  a member of the group _gpl_
:  UID on a system worker's _/run/gpl/peer.sock_
:  client, and *ask health*
|  holder of the cluster key
:  role peer, purpose 1
:  administrator
|  holder of a client key
:  role client
:  client
|  holder of an observer key
:  role observer
:  observer
|  a member
:  role member, purpose 1
:  administrator, client or observer, as the roster says
|  another peer
:  role peer or member, purpose 3 or 4
:  administrator, except for members, keys and quotas; peer-only requests
|  a peer with the role worker
:  role member, purpose 3 or 4
:  the files, secrets, inputs, checkpoints and services of its assigned jobs

An observer may send *list jobs*, *ask cluster*, *ask explanation*, *ask members*, *ask
trusted machines*, *ask usage*, *ask pools*, *ask load*, *ask resources* and *ask statistics*.
On a peer with the role worker, local callers are
observers. Its owner may also drain, resume and remove that peer.

A client may submit jobs; change, follow, fetch and connect to its own jobs; read all
lists; and send *ask explanation*.

An administrator may send every request except the peer-only ones. The requests *drain
peer*, *resume peer*, *forget peer*, *leave cluster* and *ask health* require an
administrator. *recover cluster* requires an administrator on _peer.sock_.

The peer-only requests are *follow attempt*, *fetch manifest*, *fetch chunks* without
_results_, *ask job notes*, *ask kept jobs*, *ask parts*, *ask gang key*, *keep copy* and *ask secrets*. A request
without permission is refused.

_peer.sock_ and _keeper.sock_ have mode 0600, so only the peer's owner and root can
connect. The keeper also closes connections from any other UID. It serves one peer at a
time: a new connection with a valid hello replaces the previous one.

## Job ownership

A member's job belongs to that person. Otherwise, a job submitted through _peer.sock_ belongs to a peer and a UID. A job submitted over TCP
belongs to the fingerprint of the client's static key (see *KEYS*), whichever peer and
role key the client uses. A client must keep its static key pair to keep access to its
jobs.

A job that is submitted through ssh also belongs to the key of *prove device*.

## Relays

Some requests must be served by another peer: output, input, signals, *exec in task*,
output files, and requests that name a peer. The client's peer forwards these on a
separate connection of purpose 3 or 4, which uses the client protocol, including its
hello. It sends its own requests to that peer on the same connection.

The forwarding peer checks the client's permissions, and the receiving peer does not check
them again. The receiving peer responds from its local data and never forwards a request,
so requests cannot loop. Tunnels are relayed in the same way, but on connections of their
own.

# REQUESTS AND RESPONSES

A client message is an array of two elements: a request number and the request. The client
chooses the number, starting at 1. Reusing the number of an open request on the same
connection is refused. A peer message has the same form: the request number and a
response. Hellos use number 0.

Several requests may be open at once. The peer processes requests in order. Responses to
different requests may arrive in any order, but the responses to one request arrive in
order.

Changes such as a submission or a cancellation persist after the client disconnects. A
*follow*, a *wait for*, a *watch routes*, a tunnel, an uncommitted tree, and a command
started by *exec in task* end with the connection.

A peer that is starting leaves requests waiting until it can respond. A message that
cannot be decoded is refused with request number 0, and the connection is closed. A
request is refused if its response would exceed 16 MiB.

Every request that has a response ends in one of three ways:

Final response
	This is *done*, or the response that the request's entry names as its only or last
	one.

*refused*
	The request was not carried out and will not be.

*again*
	The peer does not know the result yet, or has lost track of the request. The
	client repeats the request under the same number, as after a reconnect. *gpl*
	waits 20 ms at first, and up to 500 ms later. An *exec in task* is never repeated,
	because its command may have started.

# CLIENT REQUESTS

*0 hello* (oldest protocol, newest protocol, version, user+, unused+, challenge+) _(+)_
	Response: hello. _Version_ is the version of *gpl*, for display. A client on
	another machine sets _user_ to "NAME@HOST". The peer keeps its first 128 bytes for
	listings. It does not verify the name and never uses it for authorization. On the
	Unix socket, the peer ignores _user_ and gets the user from the kernel.

*1 ask chunks* (chunks...,
upload bytes+, forward for?+)
	Asks which of these chunks (32-byte IDs) are missing from the peer's store.
	Response: chunks missing.
	A request without chunks is refused, as by a full peer, unless _upload bytes_ would fit.
	_Forward for_ is a job's requirement. Until the next commit, the peer may then upload
	the chunks to that job's likely second holder. _Upload bytes_ then
	applies only to that holder, which refuses unless it has that much space to spare.
	From a peer, any _forward for_ means that the holder will probably run the job.

*2 put chunks* (bundle, file+, index+)
	Uploads up to 4096 chunks of at most 4 MiB in total. The bundle starts with one
	byte, its encoding. With 0, each chunk follows as its ID, its size (4 bytes,
	big-endian) and its data. With 1, a single zstd frame holds those bytes. With 2,
	the frame holds them grouped by position: the bytes at offsets 0, 4, 8 and so on,
	then likewise from offsets 1, 2 and 3. There is no response. If a chunk
	does not match its ID or cannot be stored, the next commit tree is refused with
	that reason. _File_ and _index_ are optional hints. They state that the bundle
	holds only chunk number _index_ of a large file, which lets the peer store that file
	in one piece. _File_ is any 32 bytes that the client uses for no other file.

*3 put manifest* (piece)
	Uploads the next bytes of the tree's manifest. There is no response. The manifest of a
	large tree lists only pages of entries, which are chunks.

*4 commit tree* ()
	Completes the upload of a tree. The response is tree kept once the tree is
	complete and durable, chunks missing, or refused. After chunks missing, the peer
	keeps the manifest; upload the chunks and commit again. Missing pages are reported
	before the content that they name. Otherwise the next message
	starts a new tree. A committed tree is not garbage-collected while this connection
	is open.

*5 submit job* (request, job, secrets..., attached, again, packages+, is in burst+)
	Submits a job. The client must first commit the job's trees on this connection, or
	get tree kept for them. Only an administrator may name any other stored tree.
	_Request_ is a random idempotency key: repeating it yields the same job and the
	same response. The response is submitted once the job is durable, or refused. A
	job that needs more than 64 KiB in the log is refused. With _attached_, the
	request continues as an attached, live follow. _Again_ means that the request was
	sent before and its result is unknown. The peer then waits for all earlier
	proposals, so that a refusal applies to both requests. A follower also waits in
	this way if the job depends on a job that it has not applied yet, or if it is or uses
	a service. _Packages_ has a line "NAME VERSION" for each package of the job's
	Python environment. It is ignored if it exceeds 32 KiB.
	With _is in burst_, the job may wait briefly to share a log entry with further ones.

*6 follow* (job, tasks?, from..., live, attached, last bytes?, confirms+, ran on+, is caller+)
	Streams a job's output, one attempt after another. For an array, streams the
	output of all tasks, or of _tasks_, as they write it. Each stream starts at its
	position in _from_. A stream without a position starts at its beginning, or with
	the last _last bytes_ of its existing output. Responses: output, then task ended
	(except for an array), then job ended once the tasks have ended. Without _live_,
	the peer sends the existing output and then done. With _attached_, no output may
	be dropped, so the job blocks at its output limit; the job's status also shows
	when this client has gone. With _is caller_, the peer cancels the job if the client closes
	its connection and does not follow again. An attached submit of calls implies it. A drained, idle peer sends done to another peer as soon
	as it has sent all its output of an array, so that it can leave without being
	reported missing.

	A peer that receives follow from another peer sends only the output that it
	stores. For an array or a multi-node job, that is the output of its own attempts.
	_Confirms_ and _ran on_ are used only between peers. _Confirms_ requests
	an output message with _ends attempt_ after each attempt. _Ran on_ selects the
	attempts of that worker, whether the peer stores originals or copies. The peer of
	a client combines these responses. If output is missing, it sends the rest and
	then refused, in place of job ended or done.

*7 taken* (question, bytes)
	Acknowledges that the client has written _bytes_ more bytes of that request's
	output. There is no response.

*8 wait for* (jobs..., tasks?)
	Responses: job ended for each job as it ends, then done. A job that is no longer
	known counts as ended. With a single job, _tasks_ selects the tasks to wait for.

*9 list jobs* (queries..., details, filter?+, records+)
	Lists the jobs that match any query, once each, ordered by ID. Responses: job
	list, with up to 500 jobs each, or up to 50 with _details_, sent as fast as the
	client reads them. With _records_, each description comes with its run record.

*10 ask cluster* ()
	Response: cluster status.

*11 ask explanation* (job?, requirement, time limit?+, estimates start+,
is preemptible?+)
	Asks why a job is waiting, or where a job with _requirement_ would run. Response:
	explained. Without a job, access rules and the quota's limits for each job apply only if
	_is preemptible_ is present.

*12 cancel job* (job, tasks?, kills+)
	Response: done, also if the job was already cancelled. With _kills_, tasks that were
	already cancelled get SIGKILL at once. A client clears it when it repeats the request.

*13 hold job* (job, locks+)
	_Locks_ is as in hold. Response: done.

*14 release job* (job)
	Response: done.

*15 rerun job* (request, job, again, tasks..., after...+, parent+, resumes+,
description?+, secrets...+, replaced paths...?+, packages+, shell?+, caller?+)
	Submits a new job with the same description and tree, but with _after_ and _parent_
	instead of its own. _Tasks_ limits an array to those ranges. A job that had
	secrets is refused. _Again_ is as in submit job, and _resumes_ as in checkpoint wish.
	A _description_ is submitted in place of the job's own, with _secrets_. It may name
	only that job's trees. With _replaced paths_, it may also name trees that the client has
	uploaded. The peer then adds to its tree the files of the original tree that are not at or
	below these paths. _Packages_ is as in submit job. _Caller_ is for a job that has none stored.
	Response: submitted.

*16 signal task* (job, task, signal, target+)
	Signals the process group of the running attempt. Here and in outcomes, signals have
	the numbers of Linux. Response: done, or refused if no
	attempt is running.

*17 send input* (job, offset, data, end)
	Sends standard input to a job that has _pass stdin_ or _offers stdin_. Data is sent in order,
	starting at offset 0 for each attempt. Data at an offset that was already accepted
	is ignored. Further data may reuse the number of the first request. Responses:
	input taken, repeated as the job reads data. If the job is not running yet, the
	response is refused, and the client may retry.

*18 exec in task* (job, task?, command..., reading?)
	Runs a command with the environment, directory and devices of the running attempt.
	The command ends with the attempt or with this connection. Responses: output (for
	task 0 and attempt 0), then exec ended. With _reading_, the peer also sends input
	taken. After the first one, the client may use send input with job 0 under this
	request's number.

*19 signal exec* (question, signal)
	Signals the command of that request. There is no response. Signal 0 cancels the
	request: the command is terminated and no more responses are sent. It also cancels
	a follow, follow attempt, wait for, watch routes or open tunnel.

*20 ask results* (job, task?, attached, so far, tasks?+, only stored+, source+,
below+, with earlier+, with changes+)
	Lists the job's stored output files. Response: results, once the job has ended and
	its files are known. With _so far_, the response is immediate and includes the
	files of running attempts. The peer waits 5 seconds for an unreachable peer that
	has missing files, or one minute with _attached_. _Tasks_ limits the list to a
	range. With _only stored_, a peer lists at once what it has collected.
	With _source_, the response lists the job's submitted tree instead, including its
	directories. A machine with the role worker may request only the layers of its jobs.
	_Below_ limits a source to one path. Each file then has a _role_: 0 if all tasks share it,
	1 for the input of one task of *--each-file*, and 2 for a skipped output.
	_With earlier_ adds the versions that a resumed
	attempt has replaced, below gpl-earlier. _With changes_ adds the directories that tasks created
	and the paths that they deleted, after the files.

*21 fetch file* (job, task, path, offset, size bytes, only digest+)
	Reads up to _size bytes_, at most 1 MiB, of one output file. Response: file piece.
	Clients use it only for a file that has no _stored file_.
	With _only digest_, the piece has the hash of its data in place of the data.

*22 forget files* (job, task, paths..., only fetched+, attempt?+)
	Reports that *gpl run* delivered these files, or with _only fetched_ that *gpl get*
	downloaded them. Files of attempts after _attempt_ are not meant.
	_Only fetched_ without paths reports that the
	value of a spawned call was read, and also goes to the leader. Response: done.

*23 drain peer* (peer, wait, device+, deadline?+, lists jobs+, by+)
	Stops assigning new tasks to a peer. _Peer_ is a name, an ID of 16 hex digits if
	the name is ambiguous, or "" for the peer that receives the request. Response:
	done. With _wait_, done is sent once nothing runs there, and refused is sent if
	the peer is resumed first. With a _device_, such as "cuda:1", only that card is
	drained.
	_Deadline_ is a duration from now. With _lists jobs_, a job list of up to 500 remaining
	jobs precedes the last response. _By_ counts only from a peer that relays the request.

*24 resume peer* (peer, device+)
	Without a _device_, the peer's drained cards are resumed too. Response: done.

*25 leave cluster* (end jobs, force+)
	Removes the receiving peer from the cluster. It exits after sending done. Without
	_end jobs_, the request is refused while jobs run on the peer. The last peer of a
	cluster refuses while any job is unfinished. Without _force_, it is refused if an
	unfinished job would lose data, or if unfetched last copies cannot be kept.
	Handing over may precede the response.

*26 ask health* ()
	Response: health.

*27 follow attempt* (attempt, job, task, out bytes, err bytes, attached, delivers+,
takes record+, batch...+)
	Peers only. Streams the output of one attempt on the receiving peer, starting at
	these offsets. Responses: output, then attempt over. The response is refused if
	the peer has nothing of the attempt. _Delivers_ means that an attached
	client receives the output, so the worker may delete it as it does for its own
	clients. With _takes record_, small output comes in attempt over, and output may be
	left out. With _batch_, the only response is attempt over, with the records of up to
	128 of these attempts.

*28 fetch manifest* (tree, offset)
	Peers only. Reads the manifest of a complete tree, starting at _offset_. Response:
	tree piece, or refused.

*29 fetch chunks* (chunks..., transfer, results?+, can wait+)
	Fetches chunks that fit in one bundle. _Transfer_ is the sender's progress. With
	_results_, the chunks are those of a job's output files, and the job's owner may
	ask; otherwise only peers may. A session has at most 12 such requests open. With
	_can wait_, the peer responds with _again_ while it sends the same bundle to another
	such requester, or bundles to four of them. Response: chunks are, again, or refused.

*30 ask job notes* (job)
	Peers only. Response: job notes.

*31 forget peer* (peer)
	Removes an unreachable peer from the cluster. Its attempts are lost. _Peer_ is as
	in drain peer. Response: done, once the peer is removed, or once the log records
	the request if leases have yet to expire.

*32 keep copy* (request, home, trees..., secrets...)
	Peers only. Stores a second copy of the trees and secrets of a job that is being
	submitted. Missing data is fetched from _home_, the sender. Response: done, once
	the copy is on disk.

*33 ask secrets* (request, unseals+, wants variables+)
	Peers only. Fetches the secrets of a job that will run on the sender. Response:
	secrets are, or refused. With _unseals_, its only value is the plain text of the job
	spec's _sealed_, and with _wants variables_ that of its _variables tree_.

*34 recover cluster* ()
	Declares the other voters permanently lost. The receiving peer continues alone in
	a new epoch, with all entries of its log. Response: done, or refused if the
	cluster has a leader.

*35 ask tree* (tree)
	Response: tree kept if the tree is already stored for a job, otherwise done. Unless
	the sender is an administrator, that must be one of its own jobs.

*36 ask parts* (tree)
	Used between peers to learn which parts of a tree the receiver has. Response:
	parts are.

*37 ask transfers* (trees..., job?+)
	Asks which peers are fetching these trees from the receiver. Response: transfers.
	With _job_ and no trees, it asks whether the receiver itself is fetching that job's files,
	other than by a
	prefetch. One blank row means yes. A machine with the role worker may send only this form,
	and only while it runs a node of that gang.

*38 ask data* (action, tree, with usage+, all unused+)
	Acts on the data sets of all reachable peers. Actions: list, remove, pin, unpin.
	_With usage_ adds each peer's disk usage to a list. _All unused_ removes the unpinned
	inputs of all ended jobs. Not permitted with a client key. Response: data sets.

*39 find environment* (folder, packages, contents+)
	Asks whether the receiver has a Python environment with _packages_ in that
	directory. If _packages_ is "", asks whether any peer has an environment there;
	such a peer offers it from then on. Response: environment found.

*40 modify job* (job, change, locks+)
	_Locks_ is as in modify. Response: done.

*41 withdraw job* (request)
	Withdraws a submission. Response: done, once the submission has created either no
	job or a cancelled one.

*42 forget job* (job, everything)
	Deletes the job's output files on all peers. With _everything_, also deletes its
	standard output, standard error and input files. Response: done.

*43 ask kept jobs* (jobs...)
	Peers only. Asks for which of these jobs the receiver stores files. The leader
	does not prune those jobs. Response: kept jobs.

*44 watch routes* (service, job, task?)
	Requests the attempts to which connections may go: those of all active
	versions of _service_, or of _job_ if _service_ is "". The default _task_ is every
	replica, or a job's first task. Responses: routes, at once and after every change, or
	refused.

*45 wake service* (job)
	Starts an idle service. Response: done.

*46 open tunnel* (attempt, peer, port)
	Opens a TCP connection to a port on which the attempt listens. Port 0 is the
	one that *gpl* gave it, or the socket of an actor, which only the job's owner may open.
	_Peer_ is its worker; any other peer relays the request. The
	first tunnel data confirms the connection. Before that, again means that no byte has
	reached the job, and the client may try any route. Done follows when both directions
	have ended. Any other final response resets the connection.

*47 tunnel data* (data, credit, is blocked, end, returned credit)
	Bytes of a tunnel, under the number of its open tunnel. _Credit_ allows the
	receiver to send that many more bytes. _Is blocked_ means that the sender has used all
	its credit. _End_ is a half-close. With _returned credit_, an idle sender gives up what
	it holds beyond the initial credit. There is no response.

*48 invite member* (request, invitation)
	Response: invited.

*49 redeem ticket* (request, secret, host, peer, is ephemeral+)
	Registers the connection's static key. _Peer_ is 0 unless the ticket is a worker's.
	Response: members.

*50 enrol machine* (request, key, host, peer)
	Adds a machine under the requesting administrator's name. Response: members.

*51 revoke member* (request, name)
	Response: members.

*52 rotate key* (request)
	Response: members.

*53 ask members* ()
	Response: members.

*54 ask audit trail* ()
	Responses: audit trail, until one does not have _has more_.

*55 ask trusted machines* ()
	Response: trusted machines.

*56 ask gang key* (job, gang)
	Sent to the peer of node 0. Response: secrets are, with the key as its only value.

*57 set quota* (change)
	Only for administrators. Response: done or refused.

*58 ask usage* (days?+)
	Observers may send it too. _Days_ limits the times to a day range. Response: usage report.

*59 add pool* (id, definition?)
	The peer makes a dry run, and will drive the pool. _Id_ is random, and a
	repeated request adds nothing. Response: pool text, with a note for the user.

*60 control pool* (id, action)
	Actions: pause, resume, remove, force remove. Response: done.

*61 ask pools* ()
	Response: pools.

*62 ask pool log* (id)
	Relayed to the pool's peer. Response: pool text.

*63 hand over* (job, attempts...)
	Only from an ephemeral worker, for at most 500 ended attempts that are assigned
	to it. The receiver fetches their output and all their output files, and keeps them as
	the originals. Response: done once they are durable, or refused.

*64 ask load* (span, points, peer)
	Requests the measurements of all peers, or only of _peer_, with up to 300
	_points_ over a _span_ of up to a day. A large cluster returns fewer points. A peer that
	asks gets only the receiver's own. Response: cluster load.

*65 ask resources* (job, with history)
	Response: job resources.

*66 keep resources* (job, resources?)
	Only from an ephemeral worker that has run the job, with its own measurements.
	Response: done or refused.

*67 ask statistics* ()
	Response: queue statistics.

*68 record checkpoint* (checkpoint)
	Only from a machine with the role worker, for an attempt that is assigned to
	it. The receiver fetches the tree's manifest from the sender, checks its hash and
	proposes the command. Response: done once that is applied, or refused.

*69 set history limits* (age?, jobs?)
	Only for administrators. Proposes the command of that name. Response: done, or
	refused.

*70 ask tasks* (job, tasks, metrics, points, succeeded...)
	Only for those who may read the job. _Tasks_ has at most 250 of its tasks.
	_Metrics_ is a pattern for each one's metrics files, "stdout" for its log, or empty. With
	_points_ (at most 200), each series of a single task is sampled. The receiver repeats
	the request to the holders, and names in _succeeded_ the tasks whose files are
	complete. Response: task report.

*71 ask queue* (jobs..., ended within?, details, from, estimates starts+)
	Lists the unfinished tasks of _jobs_, and those that ended within the given
	time. _Jobs_ has at most 100,000 ascending numbers; none stands for all. _From_ is a
	queue cursor. The peer first applies the leader's whole log, and refuses if no leader has
	confirmed its state for 5 seconds. Response: queue page.

*72 requeue job* (job, tasks?, holds)
	Only for those who may cancel the job. Proposes requeue. Response: done, or
	refused.

*73 ask grant* (ended, packed, next)
	Peers only. A call has ended, and has left only the record _packed_. Neither is synced
	yet. The response done allows _next_, the following call of its slot, to start.

*74 prove device* (key, proof)
	No response. A client that connects through ssh sends it first if the peer's
	hello has a _challenge_, which is a new X25519 public key. _Key_ is the client's static
	public key, and _proof_ its transmit key of libsodium's crypto_kx with the challenge.
	The peer ignores a false proof.

*75 change rules* (peer, removed..., added?)
	Only for administrators. Proposes the command of that name. _Peer_ is as in drain
	peer, and _removed_ has at most 32 numbers. The receiver sets the rule's author, and its
	start if that has passed. Response: done, or refused.

*76 clear home* (person, peer, caller)
	Empties a person's generated homes on _peer_, or on all peers for "". _Person_
	is "" for the caller, and only an administrator may name one. _Caller_ is a submitter, and
	counts only from a peer that relays the request. Response: data sets, whose _usage_ has
	the homes that were emptied.

# PEER RESPONSES

*0 hello* (oldest protocol, newest protocol, version, user+, unused+, challenge+) _(+)_
	The response to hello. _User_ is "". For _challenge_, see prove device.

*1 done* ()
	The request succeeded, or all its responses have been sent.

*2 refused* (exit code, message, explanation?, is final+, full peer+)
	_Full peer_ is the responding peer if its disk is full, so that another may accept.
	In place of a hello, _is final_ means that the other peers will refuse the client too.
	_Exit code_ is the status that the command should exit with: 2 for an invalid
	request, otherwise 125. _Message_ is for display.

*3 chunks missing* (chunks...,
free bytes+)
	At most 100,000 chunks, without duplicates.
	_Free bytes_ is set if the request had no chunks.

*4 tree kept* (tree)
	_Tree_ is the tree's ID: the BLAKE2b-256 of its manifest.

*5 submitted* (job, note+)
	The job is durable. _Note_ names the defaults that it got from its quota.

*6 output* (at, data, skipped bytes, written at, ends attempt+)
	Bytes of one stream, starting at position _at_. _Skipped bytes_ before that
	position were dropped while no client followed the job. _Data_ is empty if the
	stream ends in dropped bytes. A message with _ends attempt_ has no data.
	It confirms that the attempt has ended, wrote output, and was sent completely.

*7 task ended* (job, task, attempt, outcome, peer, made nothing)
	Names the task's last attempt and the peer that ran it. All its output has been
	sent. _Made nothing_ means that the task is known to have no output files.

*8 job ended* (job, failed task?, outcome, warning+)
	Names the lowest-numbered failed task and its outcome. If no task failed,
	_outcome_ is that of the last task. This is the final response to follow.

*9 job list* (jobs..., last)
	Another job list follows unless _last_ is set.

*10 cluster status* (cluster, leader, voters, can lose, peers..., active..., more active,
ended..., unprotected, submitted lately, ended lately, more ended,
single copies+, cannot recover+, history+, is incomplete+, was restored+)
	_Cluster_ is the short cluster ID. _Leader_ is the leader's name, or "". _Voters_
	is the number of voters, and _can lose_ the number of machines that can fail
	without data loss. _Peers_ are peer summaries. _Active_ are job summaries, running
	jobs before queued ones, and _more active_ counts those omitted. _Ended_ are
	summaries of the most recently ended jobs. _Unprotected_ means that there are two
	peers and the second is not keeping up with the log. _Cannot recover_ means that the
	client may not run *gpl peers recover* on this peer. _Is incomplete_ means that the peer
	has reached no leader since it started. Such a peer refuses
	any list of jobs that its last snapshot may not cover. _Was restored_ is set for
	administrators during the day after a restore from a backup.

*11 explained* (explanation)
	The object that *gpl-explain*(1) shows.

*12 input taken* (offset)
	All input before _offset_ was passed to the job, or the job has closed its
	standard input.

*13 exec ended* (outcome)
	The command has ended, and all its output has been sent.

*14 results* (files..., kept until?, lacking, missing...+, has more+, ran on worker+)
	_Files_ are ordered by task, then by path. They are stored at least until _kept
	until_. _Lacking_ gives the reason if the list may be incomplete, and _missing_ the
	tasks concerned. With _has more_, another results message continues the list, and
	only the last one has the other fields. _Ran on worker_ tells a client that an attempt ran on a
	machine with the role worker, or on one that has left.

*15 file piece* (data, last, changed ns, inode, digest+)
	For a symbolic link, _data_ is the target. _Last_ marks the end of the file.

*16 health* (rows...)
	The findings about the peer that *gpl-doctor*(1) shows.

*17 attempt over* (outcome?, started at?, records...+)
	All stored output of the attempt has been sent, and its output files are durable
	or cannot be collected. _Outcome_ is absent if the peer does not know it.
	Each record is (ended, packed, made nothing), the whole output of one attempt.

*18 tree piece* (data, last)
	At most 1 MiB of the manifest. _Last_ marks its end.

*19 chunks are* (bundle, unreadable...+)
	A bundle, as in put chunks. The receiver verifies each chunk against its ID.
	_Unreadable_ has the positions of requested output file chunks that are missing or
	damaged, and so not in the bundle.

*20 job notes* (kept files, kept bytes, kept until?, left out bytes, client gone, started
at?, has output, ran, unsaved, stores files+, replicas...+, has caller+)
	Facts about a job that this peer knows and the replicated state does not contain.
	_Has output_ means that the peer has the job's output or a copy of it. _Ran_ means
	that the job ran there. _Replicas_ has a replica health for each replica there.
	_Has caller_ means that a client follows the job there with _is caller_.

*21 again* (why)
	No result is available, and the client should repeat the request. _Why_ is a
	reason to display during a long wait, or "".

*22 secrets are* (secrets...)
	The response to ask secrets.

*23 parts are* (whole, parts)
	The parts of a tree are its distinct chunks, in order, divided into bundles that
	are as full as possible. For a tree that the peer is still fetching, _parts_ has
	one byte for each part: "-" (missing), ">" (requested) or "+" (present).

*24 transfers* (transfers...)
	The transfers of the last 3 seconds.

*25 data sets* (held..., problems..., usage...+)
	_Held_ are the matching data sets. _Problems_ are messages about actions that were
	not carried out.

*26 environment found* (peer, is askers)
	_Peer_ is the ID of a peer that has the environment, or "". _Is askers_ means that
	the request came from that machine, and that the peer runs as the caller's user or
	as root.

*27 kept jobs* (jobs...)
	The response to ask kept jobs.

*28 routes* (routes..., idle job, has ended)
	Replaces the previous routes. Routes to unreachable peers are listed only if
	there are no others. If _idle job_ is not 0, there is no route until wake service names
	that job. _Has ended_ means that the job has ended, or that the service has no active
	version.

*29 tunnel data* (data, credit, is blocked, end, returned credit)
	As the request of the same name.

*30 invited* (member key, cluster, machine, addresses...)
	The parts of a ticket that the peer provides.

*31 members* (cluster, now, roster, unlisted..., trusted, you, unreachable..., active jobs...)
	Only administrators get the roster's invitations. _Active jobs_ are a revoked person's.

*32 audit trail* (events..., has more)

*33 trusted machines* (version, keys..., is complete, untrusted..., addresses...)
	The machines that may serve clients. A client keeps its other keys unless the list _is
	complete_ or they are _untrusted_.

*34 usage report* (defaults, people..., first day?+)
	_Defaults_ is a quota. _People_ has a person usage for each name, in order.
	_First day_ is the first day on record, if the requested days may lack earlier usage.

*35 pools* (pools...)
	A pool summary for each pool, by name.

*36 pool text* (text)

*37 cluster load* (peers..., users...)
	Peers that did not respond within a second are left out.

*38 job resources* (machines..., unreachable...)
	_Unreachable_ names the job's workers that did not respond.

*39 queue statistics* (queued, held, blocked, running, ended, queued tasks, longest wait, source, ends..., waits..., total wait,
background tasks)
	The last four belong to the peer _source_, which counts from its start. _Ends_ are
	succeeded, failed, cancelled, timed out and lost. _Waits_ are those up to 1 s, 10 s, 1, 5
	and 15 minutes, 1, 4, 12 and 24 hours, and longer ones.

*40 handing over* (items, lost..., kept...)
	Other peers still have to copy _items_ from the leaving peer. _Lost_ names
	what they could not copy. _Kept_ lists the jobs that move to the private queue.

*41 task report* (rows..., listing?)
	A client gets one row for each task. A peer gets one for each file that the
	sender has read, and one with _is running_ for each attempt that has started there.
	Its _listing_ has up to two matching files of each attempt, and one other.

*42 queue page* (jobs..., next?, now)
	Ascending queue jobs. If _next_ is set, the client repeats its request from
	that cursor. A page may be empty, and an array may continue on the next page.

# FLOW CONTROL

Output
	A follow or an exec may have 4 MiB that the client has not acknowledged
	with taken. The peer then waits. A client acknowledges bytes after writing them,
	not after receiving them, so a stalled reader blocks the job as a pipe would. For
	an attached client, only acknowledged bytes may be dropped from the job's stored
	output. One message carries at most 1 MiB.

Downloads
	A fetch of chunks or of a file waits while 40 MiB of responses to that connection, or
	64 MiB to all, are being read or sent. For a connection without any, the limit is 96 MiB. A connection that has stalled for 2 s does not count
	towards the total. Beyond 4,096 waiting requests, the response is again.

Input
	At most 4 MiB may be in flight to an attempt. More is
	refused. *gpl* starts with 256 KiB, and raises that as the job reads.

Tunnels
	Each direction starts with 16 KiB of credit, and never has more than 2 MiB. Exceeding
	the credit resets the tunnel. A connection carries up to 2,048 tunnels, and the response
	to further ones is again.

Trees
	When 32 MiB of chunks are waiting to be written, the peer stops reading from that
	client until 24 MiB remain.

Connections
	A peer serves 256 connections at a time for each static key, and closes further
	ones.

Everything else
	In all three protocols, a receiver that leaves more than 64 MiB unread is
	disconnected.

# RECONNECTING

When its connection ends, a client reconnects to the same peer and repeats each request
whose final response has not arrived. Responses from the old connection never arrive on
the new one.

- _submit job_ and _rerun job_ keep their _request_ key, and so return the same job.
- _follow_ resumes at the positions received so far. No byte is lost or duplicated.
- _wait for_ lists only the jobs that have not been reported.
- _list jobs_ starts over. The partial list is discarded.
- _send input_ resumes at the offset of the last input taken.
- A tree upload restarts at _ask chunks_ unless the tree was committed and its job
  submitted. Chunks that already arrived remain in the store.
- _cancel_, _hold_, _release_, _forget_, _drain_ and all queries are idempotent. A
  _signal_ may reach the task twice.
- _exec in task_ is not repeated. The command ended with the connection.
- _open tunnel_ is not repeated. The tunnel was reset with the connection.

# SSH

For an ssh:// address, the client runs the internal command *gpl ssh-relay* on the host.
The client discards up to 1 MiB of output before the marker "gpl-ssh-1:". The rest of that
line is a status:

- "ready": the relay has connected to the Unix socket of the account's peer. From now on it
  copies bytes between that socket and its standard input and output.
- "error _MESSAGE_": it could not connect.
- "missing" or "old _PATH_": the client's shell script found no *gpl*, or only one that
  exits with 2 because it has no relay.

The client sends nothing before the status. Its hello has a _user_, which other clients of
the Unix socket omit. The peer then compresses files as for a client on the network.

*gpl ssh-relay --peer-id* prints the ID of the account's peer as 16 hexadecimal digits, or
zeros if there is none.

*gpl init* runs more internal commands on a host. *gpl \_\_service start* exits with 0
if it has started the worker under a service manager. *gpl \_\_service report* prints, for
the user, whether the peer survives logout and reboot.
*gpl \_\_service neighbours* names other users' workers. *gpl \_\_service resume*
starts a stopped peer that had options, or was a coordinator, and prints its command. *gpl \_\_service
remove* [*force*] deletes the account's installation. It deletes the credentials of a cluster only if
*gpl \_\_service prepare-removal* ran before the peer left that cluster.
*gpl \_\_service check-upgrade* [_OLD_GPL_] fails if the host is not ready for this version, and
prints a line "peer _ID_ _NAME_" for each peer. *gpl \_\_service check-restart* fails if
loss of contact would interrupt a running job.
*gpl \_\_service links* _STEP_ reads and changes the host's links, and *gpl \_\_service forward*
is the forced command of their keys. See LINKS in *gpl-init*(1).

# KEEPER PROTOCOL

Each message is a variant, without a request number. The keeper outlives the peer and may
belong to an older release of *gpl*.

When the peer connects, both sides send a hello. The keeper then reports its state: needs
files for each attempt that still lacks them, running and input taken for each running
attempt, probed for each replica, ended for each attempt that was not discarded, and
finally listed.

Watches and execs end with the connection. A follow persists: its output is not dropped
until a peer says otherwise. After connecting, the peer sends its offer and repeats its
other requests, because those of an earlier peer may or may not have been carried out.
Input resumes at the offset of the last input taken. An exec is not repeated.

A keeper without a peer keeps running while any started attempt is running. A peer that finds a
keeper of another version starts its own beside it. Only its own gets start, staged, offer
changed and recover. The earlier keeper finishes its attempts, and exits.

If the keeper dies, the guards terminate its attempts and the peer starts a new keeper.
The new keeper reports each attempt's outcome if that is on disk, and reports the attempt
as lost otherwise.

# MESSAGES TO THE KEEPER

*0 keeper hello* (oldest protocol, newest protocol, version, instance) _(+)_
	_Instance_ is "".

*1 start* (order, secrets..., followed, remark, submitter, others..., limits+, isolation?+)
	Runs an attempt. It is ignored if the keeper already knows the attempt. If the
	attempt has files, the keeper requests them with needs files. _Followed_ acts as a
	follow from offset 0. _Remark_ is written at the start of standard error. _Others_
	are further tasks of the same assignment, to be started in the same way. Those
	that are not due to start soon are dropped when the connection ends.

*2 end* (attempt, only waiting, kind+, revokes+, kills+, is stalled+)
	Terminates an attempt with SIGTERM and then SIGKILL. Kinds: prompt (at most 10 s
	apart), with grace (the job's own time), with warning (its signal first). An attempt that
	has not started never will. With _only waiting_, an attempt that has started or is
	about to start is left alone. If _revokes_ names a job, an unknown attempt is recorded
	as a cancelled one of that job. _Kills_ sends SIGKILL at once. With _is stalled_, the keeper
	logs the attempt's Python stacks, and then ends it as timed out.

*3 forget* (attempt)
	The cluster has recorded the attempt's outcome or does not need it. The keeper
	need not report it again.

*4 current* (at)
	The peer's copy of the log was current at moment _at_, and the peer has sent all
	resulting changes to the local attempts. No attempt starts more than 10 s after
	that moment. Leases are counted from it.

*5 offer changed* (offer, job variables...+)
	The resources that this machine offers. If an attempt's devices are in use, the
	keeper chooses others from the offer. Every job gets the _job variables_.

*6 watch* (attempt, on)
	Turns grew messages for an attempt on or off. Turning them on sends one
	immediately.

*7 follow* (attempt, on, out bytes, err bytes)
	With _on_, a client follows the attempt and has received each stream up to these
	offsets. Later output may not be dropped, so the job blocks at its output limit.
	Without _on_, no client follows it any more, and the keeper keeps the head and
	tail of the output.

*8 signal* (attempt, number, target+)
	Signals the process group of the attempt's first process.

*9 input* (attempt, offset, data, end, exec?)
	As send input. With _exec_, the input goes to that command. Response: input taken.

*10 exec* (attempt, exec, command..., reading?)
	As exec in task. _Exec_ is a number not used before on this connection. At most 64
	commands run at a time. Responses: exec grew, exec ended.

*11 exec signal* (exec, number)
	Signals the command. Signal 0 terminates it with SIGTERM and then SIGKILL, and
	stops further messages about it.

*12 exec taken* (exec, bytes)
	Acknowledges _bytes_ more bytes of the command's output. At most 4 MiB are
	unacknowledged, or 256 KiB for a terminal.

*13 discard* (attempt)
	The attempt's output files have been dealt with. The keeper removes its directory
	and forgets it. It is ignored for an attempt that has not ended.

*14 retire* ()
	The keeper exits once it has no live attempt. There is no response.

*15 staged* (attempt, why not, can be shared, lower, errno value,
tree+, remark+, has upper+)
	The response to needs files. The files are in _.staged-EPOCH.ATTEMPT.TASK_, beside
	the attempt directories, unless _why not_ gives an error. _Can be shared_ allows
	later attempts to reuse the files if this one does not change them. _Lower_
	instead names a directory to use as the lower layer of an overlay; if the mount
	fails, the keeper requests the files again. A nonzero _errno value_ means that
	staging may succeed later.
	_Tree_ is set if the attempt has a tree of its own. _Remark_ goes to its standard error.
	With _has upper_, the staged directory becomes the upper layer over _lower_.

*16 take copy* (attempt, tree)
	The attempt has ended, its output files were moved out of _work_, and the
	remaining files are unchanged. The keeper may reuse them for another attempt.
	_Tree_ is the key for reuse: the tree's ID, followed by the layout's _directory_.

*17 limit* (attempt, time?)
	Replaces the attempt's time limit.

*18 find listener* (attempt, port)
	Requests the socket on which a process of the attempt listens. _Port_ is as in
	open tunnel. Response: listener found.

*19 warn* (attempt, text)
	Adds a line of gpl's own to the standard error of a running attempt.

*20 shut down* ()
	The keeper stops every running attempt with its grace period and reports it as
	lost. It starts no other attempt, and exits once the peer has disconnected.

*21 drop records* (attempts..., erases)
	The peer has stored these records durably. With _erases_, the keeper rewrites
	its journal without dropped and discarded output.

*22 grant* (attempt, is refused)
	The call may start when its turn comes. With _is refused_, it may not, and the keeper
	syncs its pending outcomes at once.

*23 recover* (generations..., foreign...)
	The keeper takes over what the keepers of these generations have left on disk. _Foreign_
	names the attempts of keepers that still run. The response is a hello and a new listing, as
	after a new connection, but execs continue.

# MESSAGES FROM THE KEEPER

*0 keeper hello* (oldest protocol, newest protocol, version, instance) _(+)_
	_Instance_ identifies this keeper on the machine: boot ID, PID namespace and a
	number.

*1 grew* (attempt, out bytes, err bytes, ended)
	The sizes of the attempt's files _stdout_ and _stderr_, which the peer reads
	directly. _Ended_ means that the files are final and the outcome is on disk. This
	form accompanies ended even if the attempt is not watched.

*2 input taken* (attempt, offset, exec?)
	As the peer's response input taken.

*3 ended* (job, task, attempt, forgotten, left nothing, usage?+, record?+)
	The attempt's outcome is on disk and synced. _Forgotten_ means that forget was
	received for it. _Left nothing_ means that it has left at most a record;
	it then has no directory, and no grew is sent. Only the first message has _usage_.
	_Record_ is (out bytes, err bytes, packed). _Packed_ is empty after drop records.

*4 running* (attempt, job, task, started at?, pid+)
	The attempt is running. The message is omitted for a task that ends immediately
	and is followed by another. When a peer connects, it is sent for every attempt
	that has not ended; an attempt without _started at_ is about to start. _Pid_ is its
	first process, or 0.

*5 exec grew* (exec, stream, data)
	At most 32 KiB of a command's output. Streams: out, err.

*6 exec ended* (exec, outcome)
	The command has ended, and all its output has been sent.

*7 keeper note* (text)
	A non-fatal error, for the peer's log.

*8 listed* (marks...)
	All attempts have been reported since the peer connected. Each mark is a start
	watermark. It names an attempt such that neither it nor a later task of its
	assignment has started, even if the machine has crashed.

*9 needs files* (attempt, job, can overlay, overlay costs namespace+)
	The attempt can start soon, and the keeper has no copy of its files. The message
	is repeated to a peer that connects later. _Overlay costs namespace_ means that an
	overlay would put the attempt into a user namespace that it does not otherwise need.

*10 probed* (health)
	The health of a replica has changed.

*11 listener found* (request, problem, is foreign, host, port, descriptor, inode, is exposed)
	_Request_ repeats the find listener. If _problem_ is not "", the attempt has no
	such socket, and _is foreign_ means that another program has the port. Otherwise _host_
	and _port_ are the address to connect to. The result holds while _descriptor_, a path in
	_/proc_, refers to the socket _inode_. _Is exposed_ is as in replica health.

*12 ask grant* (ended, packed, next)
	The peer passes this request on to the home peer, and responds with grant.

# LINK PROTOCOL

Two peers have at most one link. Up to 16 permanent peers all link to each other. In a larger
cluster, only the _hubs_ link to every peer: the voters and two standbys. Other
links are opened with rendezvous. Each message is a variant,
without a request number. Messages may be lost with the link and are not retransmitted
automatically. Requests between peers use a separate connection; see *Relays*.

## Opening a link

The initiator sends link hello first. The responder checks it as follows, and the
initiator checks the reply in the same way:

. If the initiator's _cluster_ is 0, it is only looking for a cluster, as *gpl
  worker --join* does. The responder sends link hello and closes the connection.
. If _cluster_ differs, the responder sends link refused and closes the connection.
. If _process_ is the responder's own, it has connected to itself. If only _peer_ is its
  own, a copy of its state directory is in use, and the process that started later exits.
  In both cases the responder sends link hello and closes the connection.
. If a link to this _peer_ and _process_ exists, a direct link is preferred to a relayed
  one. Otherwise the link initiated by the lower peer ID
  is kept and the other is closed. A peer that must decide and does not know whether the
  old link is alive pings it while the new connection waits. A pong rejects the new
  connection. After 2 s without a pong, the old link is closed.
. Otherwise the responder sends link hello, and the link is up. The normal frame limit
  applies from then on.

Any other first message, or none within 5 s, closes the connection.

When a direct link comes up, the new peer receives known peers with the addresses at which
the others were reached. They are notified of the new peer in batches. In a cluster with
hubs, a peer that is not one receives only the addresses of the hubs.

## Relayed links

A peer that cannot connect to another finds a relay with relay step. It connects to the relay
with purpose 6, and sends a header of 9 bytes without encryption: the other peer's ID (8 bytes,
little-endian), and 1 to call it. The relay sends that peer a relay step of kind call. The peer
connects in the same way, and sends the caller's ID and 0.

The relay then copies the bytes of the two connections unchanged. The caller starts a new
handshake with the other end, of purpose 2 or 3. The relay closes a connection that is not
joined within 5 s, or whose sender has no direct link to it.

## Keepalive

Any message shows that a link is alive. After 3 s of silence, a peer sends a ping every
second. After 9 s it drops the link and reconnects. The delay between connection attempts
starts at 0.2 s and doubles up to 10 s.

## Addresses

A peer's addresses are the source address of its connection, with the port from its hello,
and every address at which it was reached. In known peers, a loopback address is sent only
to a peer connected over loopback. A link-local address is sent only to a peer on the same
network link, without the scope. An address learned from another peer is a hint, and is
passed on only after a connection to it has succeeded.

# LINK MESSAGES

*0 link hello* (peer, cluster, name, version, process, process began, port, on battery,
wireless, epoch, said at, protocol+, unused+, never votes+) _(+)_
	_Name_ is the machine's name and _version_ the version of *gpl*, both for display.
	_Process_ is a random number chosen when the process started, at the instant
	_process began_. _Said at_ is the current time on the same clock. _Port_ is the
	sender's listening port. _On battery_ and _wireless_ make the sender less suitable
	as a voter. Peers with different epochs do not form a link; the one with the older
	epoch joins again. A peer with another _protocol_ is refused. _Never votes_ reflects
	*vote = false*.

*1 link refused* (why, roster+)
	_Roster_ is set if that version excludes the receiver, which exits if its own is older.
	_Why_ is for display. The connection is then closed.

*2 ping* (number)
	The receiver responds immediately with pong. _Number_ is 0 if the sender is not
	waiting for this particular response.

*3 pong* (number)
	_Number_ is that of the ping.

*4 known peers* (peers...)
	Address hints, each a known peer. At most 4,096 are accepted.

*5 raft says* (message)
	A Raft message. It is ignored unless its field _from_ is the sender.

*6 renew* (asker, asked at)
	A lease renewal, sent to the leader every 2 s. It also checks that the sender's
	state is current. _Asked at_ is a moment on the sender's clock.
	A peer that is not the leader ignores the message.

*7 renewed* (asked, unconfirmed, last, epoch)
	The response to renew, which it repeats in _asked_. _Unconfirmed_ is the time
	since the leader last confirmed its leadership. A peer in _epoch_ that has applied
	entry _last_ has seen every decision made before _asked at_ minus _unconfirmed_.

*8 propose* (number, commands...)
	Asks the leader to append the commands as one log entry. Response: proposed, or
	not proposed. The sender learns the result from its own copy of the log. It
	proposes the commands again if they are lost or overwritten by another leader.

*9 proposed* (number, index, term)
	The entry is in the leader's log at this position, but is not committed yet.

*10 not proposed* (number, again, why)
	_Again_ means that the receiver is not the leader or is transferring leadership.
	Otherwise the proposal will never be accepted.

*11 give up* (leave)
	Tells the leader that the sender is about to exit and gives up its vote. With
	_leave_, the sender leaves the cluster permanently. The message is repeated every
	second until given up arrives.

*12 given up* ()
	The change requested by give up is committed.

*13 call back* ()
	Asks the initiator of this link, which may be behind a firewall, to open another
	connection with purpose 4. The sender then uses that connection as if it had
	opened it with purpose 3. It waits 5 s for the connection. An unexpected call-back
	connection is closed.

*14 ask roster* (known)
	The response is roster is, if the receiver has a later version.

*15 roster is* (roster)
	Ignored if the sender has the role worker.

*16 rendezvous* (from, to, addresses..., is reply)
	Requests a link between two peers that do not keep one.
	The peer _from_ sends its addresses to the leader, which adds the address
	that it observes and forwards the message. The peer _to_ replies in the same way,
	and each dials the other. The request is repeated every second until the link is
	up, for at most 60 s. Ignored if a machine with the role worker forwards it.

*17 link unused* ()
	An ephemeral worker, or a peer that is not a hub, sends it every second on a
	link that it does not need. The receiver closes the link unless it needs the link itself.

*18 relay step* (kind, peer)
	Kind: ask, offer, call. _Ask_ inquires whether the receiver has a direct link to
	_peer_, and _offer_ is the response if it has. _Call_ comes from the relay: _peer_ has
	connected to it and waits for the receiver.

*19 port tested* (is open)
	The result of a handshake of purpose 6 with the receiver's port.

*20 set pace* (is lazy)
	Tells the leader whether the sender wants log entries only when they concern
	it. It holds for the term and the link. Unless _is lazy_, the response is pace set.

*21 pace set* (commit)
	_Commit_ is the leader's commit index.

# COMMANDS

Commands change the replicated state. A log entry of kind command contains a list of them,
encoded like a message. The field _at_ is the time at which the command was created.

*0 submit* (request, submitter, job, placings..., at, packages+, lowest id+)
	Creates a job, with any assignments that can start immediately. Its number is at
	least _lowest id_, which is at most 2^40. _Packages_ is as in
	submit job, and is empty if the state already has this submitter's list.

*1 place* (job, placing, at)
	Assigns some of a job's tasks to a peer.

*2 place gang* (job, nodes..., at, task+)
	Assigns one attempt of a gang atomically: task _N_ goes to the peer of node _N_.
	In an array with a gang, it assigns the nodes of _task_.

*3 start* (attempt, at)
	The attempt is running.

*4 report* (placing, ends..., began at?, took, at, delay+)
	Tasks of an assignment have ended. _Began at_ is the start of the first, and
	_took_ their total duration on the peer's clock. _Delay_ is the time from the end of the
	last one to _at_, if the peer was down or cut off meanwhile. That time is not charged.

*5 cancel* (job, tasks?, at, by+, kills+, prunes+)
	As cancel job. Here and below, the actor _by_ is recorded in the job oversight.
	The peer sets _prunes_ if the owner has named tasks of a grid.

*6 hold* (job, at, by+, locks+)
	As hold job. With _locks_, _by_ must be an administrator, and only one can release the job.

*7 release* (job, at, by+)
	As release job.

*8 peer up* (peer, life, was, offer, at)
	A peer is available, or its offer has changed. _Life_ is its keeper's incarnation.
	The command is refused unless _was_ is the incarnation on record, or "" if there
	is none.

*9 peer down* (peer, at)
	The peer has been silent for too long.

*10 peer forgotten* (peer, at)
	The peer has left or has been removed.

*11 leases over* (peer, placings..., at)
	The leases of these assignments have expired, and their tasks are queued again.

*12 prune* (jobs..., at)
	Drops up to 1,000 ended jobs and their request keys. A job is kept if an
	unfinished job depends on it.

*13 set feature level* (level, at)
	Selects the rules under which later entries are applied. A leader appends it with level 6
	before its first command, unless it has applied one. Lower levels occur only in converted logs.

*14 set epoch* (epoch, at)
	Starts a new epoch after *gpl peers recover*.

*15 modify* (job, change, at, by+, locks+)
	Changes a job that has not ended. It can also rename an ended job.
	With _locks_, an administrator's new values become the job's _ceilings_. Without it, they
	lift them. Anyone else's change is refused if it exceeds a ceiling, or extends the time
	limit beyond the quota or into a barring access rule.

*16 withdraw* (request, at)
	Cancels the job with this request key, or refuses its submission if that arrives
	later.

*17 checkpoint* (attempt, tree, was, holders..., at, is deleted+, is inherited+, has only outputs+, has outputs+,
keeps+, older was+, older?+)
	The task's next attempt starts with _tree_. The command is refused unless the
	attempt is in progress and the previous tree is _was_. _Is deleted_ and _is inherited_
	are used only in snapshots. With _has only outputs_, the task is a node that still
	starts with the checkpoint of node 0. A machine with the role worker may
	propose only a tree that the job already has. It sends *record checkpoint* first.
	A session also saves its edits with this command. With
	_has only outputs_, its tree holds nothing else, and it needs no checkpoint wish.
	_Keeps_ selects the previous generation: nothing, replaced or older. The state records it in
	_older_. Peers free the tree _older was_ unless the job still has it.

*18 give up peer* (peer, at)
	Records a user's request to remove a peer. It is refused unless the peer is down.
	The leader removes the peer once its leases have expired, unless a peer up arrives
	first.

*19 copied* (job, placing, tasks..., what, holder, dropped, at, tree+, is declined+)
	The peer _holder_ has stored a durable copy, or has deleted it (_dropped_).
	What: output, files, all files+, inputs+, checkpoint+. _Files_ are those that *--out*
	names. _Inputs_ are the trees and secrets of an unfinished job. _Tree_ identifies a
	checkpoint. _Tasks_ has at most 1,000 ranges. A task is ignored unless the state has
	its attempt in _placing_. The command is refused if the job or the holder is unknown.

	Up to four copies are recorded, and the worker reports whether it still
	has the originals. With _is declined_, the holder has no room for the job's data.

*20 set readiness* (attempt, readiness, at, is on trial+)
	Readiness: unready, ready, unused. Unused means ready, and without a connection
	for the service's idle time. The command has no effect if the attempt has ended. A replica
	of an update _is on trial_ until it has been ready for _min ready_.

*21 replace replicas* (job, placing, replaced..., at, overlaps+, abandons update+)
	Drains the assignments in _replaced_, and reserves _placing_ for one replica of
	_job_. _Replaced_ is either that replica's own assignment, which moves, or replicas of
	the previous version. Those get their resources back if the update fails. The command is
	refused if one of them has ended or is already stopping. A _placing_ with peer 0 reserves
	nothing.

	With _overlaps_, a replica that moves is drained only when its replacement is ready. With
	_abandons update_, nothing is replaced, and the update _job_ is rolled back.

*22 wake* (job, at)
	Starts an idle service. It has no effect on any other job.

*23 set quota* (change, at)
	Changes a quota. An assignment that would exceed a cap is refused.

*24 usage tick* (elapsed, at)
	Decays usage by _elapsed_, at most 7 days, which the leader measures on its
	steady clock. It is proposed every minute while jobs run, and otherwise every hour
	while any usage remains.

*25 preempt* (placing, at)
	Stops an assignment of a preemptible job or on an ephemeral worker, or all
	nodes of its gang. The
	tasks are queued again without using a retry.

*26 change roster* (request, by, by key, change, at)
	Also adds an audit event, except for add log key. It is refused if _by key_ is
	no longer an administrator's, except for redeem.

*27 record action* (event, at)
	Adds an audit event.

*28 change pool* (pool, change, at)
	The alternatives of _change_ are add, set paused, remove, request, observe,
	release allocation, finish and set engine problem.

*29 place ahead* (peer, slot, jobs..., at)
	Assigns single jobs to run one after another on the allocation of the
	assignment _slot_. Each gets an assignment without resources, and the oldest one that
	is left holds the allocation. A job stays queued if it cannot share the slot, or if 64
	wait there already. It is refused if the slot has ended.

*30 set gpu idleness* (placing, idleness, at)
	A worker reports the gpu idleness of an assignment with one task. The stage
	stopping acts like preempt, but the attempt ends as timed out. It is refused unless
	all nodes of the attempt were warned and the waiter is still queued.

*31 set history limits* (age?, jobs?, at, marks age+)
	Changes the given history limits, by which the leader proposes prune. _Marks age_ sets their
	_is age set_.

*32 requeue* (job, tasks?, holds, at, by+)
	Stops the assigned tasks of a batch script, and queues them again without using
	a retry. With _holds_, the job is also held. A later cancel overrides it.

*33 begin jobs* (max jobs, at)
	Unblocks up to _max jobs_ jobs whose begin time is not after _at_.

*34 free resources* (placing, delay, at)
	All processes of the assignment are gone, but its results are not durable yet. Releases
	its resources. Refused for a replica. Has no effect if the assignment has ended or shares a slot.

*35 add gpu time* (peer, jobs: job=gpu time, at)
	Adds a *gpu time* for each of at most 1,024 jobs to its owner's account. Jobs that
	did not run on _peer_ are ignored.

*36 repeat submit* (request, head, shared bytes, tail, at)
	Stands for the preceding submit of its entry, which must have _calls_, with another
	request, time and payload. The payload is _sealed_ if that is set, and otherwise _calls_. It
	consists of _head_, then _shared bytes_ from that offset of the preceding payload, then _tail_.

*37 recall calls* (calls..., at)
	Queues the calls of at most 1,024 assignments again. Their home peer has not granted
	them. An assignment that has ended, or holds its slot, is ignored.

*38 change rules* (peer, removed..., added?, at)
	Removes the peer's access rules that have ended, and those with the numbers in
	_removed_. Then numbers and adds _added_, which may replace others as in *gpl-peers*(1).
	An assignment that a rule bars at its _at_ is refused.

*39 evict* (placing, cause, by, at)
	Stops an assignment, or all nodes of its gang. Causes: none (refused), drain,
	maintenance. _By_ is a name. The tasks are queued again or end as timed out; see STOPPED
	JOBS in *gpl-peers*(1). Has no effect if the assignment has ended or is stopping.

*40 import* (request, submitter, id, job, submitted at, started at?, at, ended..., assignment count, stored..., checkpoints..., setups..., packages)
	Adds a job that has ended elsewhere, and whose results the submitter's peer holds.
	Assignments count from 1, and get new numbers. Further commands with the same _request_ add
	rows, until all tasks have ended. Refused if _id_ is taken.

*41 set silence* (placing, is silent, at)
	Records whether a node of a gang has been silent for the job's stall limit. Each worker
	stops its node once all are silent.

# FUNCTIONS

These formats carry Python function calls. Numbers are 8 bytes, little-endian.

## Calls and results

The field _calls_ of a job spec starts with a table of the offset of each record and the
end of the last. The records follow: a JSON header, the function, and the arguments of
each call. The header has _count_, _batch_ (the number of calls in one task), and how to
find the function. Calls larger than 8 KiB are stored instead as the file _calls_ in the
job's data set of kind arguments.

The function's record may start with the byte G, a size, and a pickled list of changed globals. Each
has its module's name or its class, its name, its value, and whether it was changed in place.

For each call, the task's standard output has a line "NUMBER KIND SIZE", followed by SIZE
bytes. Kind 0 is the return value. Kind 1 is a traceback, a zero byte and the exception.

## Values

A value is a pickle. With out-of-band buffers, it is instead the byte B, the number of
sections, the size of each, the pickle and the buffers. Each buffer starts at a multiple of
64 bytes. An argument record is a pickled map from positions and names to values, or to the
names of files that hold them. The files are in the data set of arguments, or in the
header's _directories_. The call format _packed_ marks a job that uses such files or
futures, and keeps it from earlier keepers.

If the header has _shared_ (a host name and a directory), a result may have buffers, or be
the byte S and the name of a file in that directory. If it has _stores_, a result may be the
byte F and a JSON pair: its size, and the globals of the main module that it names. The
value is then the output file _.gpl/values/result_. In a packed job, an input whose name is
below _.gpl/values_ joins the data set of arguments instead of the job's directory.

With _always_stores_, a result of any size takes that form.

## Spawned calls

If the header has _detached_, up to two records precede the answer. The kind _definitions_ is
a pickled map from names in the main module to pickles of their source. The kind _summary_
is text that describes the value.

*gpl python --result* and *--locate* print a JSON object and a zero byte. Its _state_ is
pending, unreachable or lost, the last two with a _reason_; available, for *--locate*; or
returned or raised, for *--result*. For these two, _own_ says whether the job is the
client's, and _definitions_ is the size of that record, which follows with the answer.

## Actors

The one call of a job with the call format _actor_ constructs the object. The keeper listens
on the socket _actor_ in the attempt directory, and passes it as standard input. A message
on a connection is a kind, a number, an extra number, a size and that many bytes.

[[ *Kind*
:[ *Number*
:[ *Extra*
:[ *Bytes*
|  8 hello
:  version
:  last answer received
:  the instance's ID, if known
|  8 its response
:  last call received
:  version
:  JSON: identity, shares, files
|  9 call
:  from 1
:  last answer received
:  the method and its arguments
|  0 value, 1 raised
:  the call's
:  microseconds
:  as for a function
|  10 file
:  0
:  the file's size
:  its name; the content follows
|  11 drop
:  0
:  0
:  a file's name
|  12 received
:  0
:  last answer received
:  none
|  13 close
:  0
:  last answer received
:  none
|  14 stream
:  as for a call
:  last answer received
:  as for a call
|  15 item
:  the call's
:  its weight
:  a value
|  16 credit
:  the call's
:  total weight consumed
:  none
|  17 stop
:  the call's
:  ignored
:  none
|  18 stopped
:  the call's
:  0
:  none, or the cleanup's exception

After a hello, each side repeats what the other has not received. If both have version 1,
"last answer received" is the count of answers and items. With version 0, it is the number
of a call, answers are in order, and kinds 14 to 18 do not exist. The header's _concurrency_
is the number of calls that may run at once. If its _restarts_ is above 0, the actor exits
after an unrecoverable GPU error.

A stream ends with an empty value, with raised, or with stopped. An item's weight is its
size, but at least 64 KiB. A generator pauses while it is 16 MiB ahead of its credit.

If the header has _generator_, the job's function takes the place of the object. On a
cluster, such a job has the call format _streamed_ and prints its "connect" line at once.

## Streamed values

A job with the call format _streamed_ has one call, and a socket like an actor's. Its
header has a token in _stream_. The runner prints the line "0 connect 0" when it needs the
caller, which then opens a tunnel. A request is the byte G or P, the token, a name padded
with zeros to 32 bytes, and a number.

G requests the argument of that name from an offset. The response is its whole size, or 0
if it is gone, and the bytes. P offers a result of that size. The caller responds with the
number of bytes that it has, and again once it has received the rest. The answer on standard
output is then the byte T and the name.

## Warm interpreters

For each task, the keeper sends the interpreter one packet with the ID of the task's tree in
hex and its environment variables, separated by zero bytes. The packet carries the
descriptors of standard output, standard error and the lock of the attempt directory, and
the listening socket of a streamed call. The interpreter responds with "began PID" and "ended CODE". Outside Linux, the socket is a
stream, and each packet follows its length as a native 32-bit integer.

## gpl python --serve

An input message is a size followed by records, each prefixed with its size: a JSON
request, the function, and the arguments of each call. A request without the other records
only fixes the job's files; it is sent again, complete, when its futures are done. Other
requests _cancel_ a job or _release_ a stored value.

Inside a job, a request with the number _wait_ reports that the program is blocked until one
of the requests in _for_ makes progress. ID 0 stands for all, and an empty list ends that
wait. *gpl python --await* _JOB_ waits likewise for a spawned call. It responds like
*--locate*, with the state "ended" or "deadlocked".

An output event is the request's ID, a kind, a number, a size and that many bytes. The
kinds, starting at 0, are value, raised, lost, printed, taken, ended, busy, hello and
queued. For value, raised and lost, the number identifies the call. For taken, it is the job
ID. For hello, it is 1 for a private queue, 2 for a child peer, and the bytes are a JSON object with
_protocol_. The package sends its own protocol in *GPL_PACKAGE_PROTOCOL*, and
each side refuses another number. Queued lets *submit* return before the job is taken.

A _detached_ request ends when its job is taken. A _repeatable_ one gets an event of kind 10
before a stored value, with the number of allowed repeats. Until a request to _forget_ it,
another one that _repeats_ it gets its files and options. A request that _restores_ gets an
event of kind 9 if tasks may have lost a stored argument. The response is _resume_, with the
jobs that now have the values in _sources_.

A request's _variables_ lists what the program has changed in its
environment since it started the process. Each entry is NAME=VALUE or a removed NAME, in hex.

# GANGS

The nodes of a gang connect to node 0 with the same handshake that peers use. Each peer
derives the key for this attempt, or uses *ask gang key* in a cluster with members.
The key grants no access to the cluster. Node 0
listens on the first free one of four ports derived from the key.

A message is (word, to, from, round, call). The alternatives of _word_ are defined in
_include/gpl/wire/gang_message.h_.

. Each node sends *here*.
. Node 0 announces the job's port with *try port*, and each node responds with *reached*.
. Node 0 sends *go*, with each node's address, interface, subnet and host name+.
. Nodes report their ranks with *began* and *over*, and then send *idle*.
. Node 0 sends *stop* after a failure, and exits when all nodes are idle.

The command *gpl rsh* uses *run*, *wrote*, *took*, *signal* and *over*.

If its command starts with ": srun; : input;", the receiving node grants credit for standard
input with *took*. The caller sends the input as *wrote*, and an empty one at the end.

# DISCOVERY

A peer listens on TCP port 7457 by default. Unless discovery is disabled, it announces
itself with multicast DNS (RFC 6762 and RFC 6763) over IPv4 and IPv6. It uses every
multicast interface except loopback and point-to-point ones.

- The service type is _\_gpl.\_tcp.local_.
- The instance name is the peer ID as 16 lower-case hex digits.
- The SRV record gives the port and the host _gpl-INSTANCE.local_. The host's A and AAAA
  records are the addresses of the interface.
- The TXT record has the keys _id_ (the instance name), _key_ (the key fingerprint,
  which identifies peers of the same cluster) and _version_ (of *gpl*, for display).

Announcements are unauthenticated hints; the handshake decides whom to trust. One packet
contains all records of an instance with their lifetimes. A peer sends a goodbye packet
when it exits.

A new peer queries for the service type and announces itself immediately, and after 1, 3,
9 and 27 s. It then announces itself every minute. With more than 30 peers, the interval
grows so that all peers together send one packet every two seconds.

Peers respond to a query after 20 to 120 ms. Only the first 20 peers of a cluster respond.
Because instance names are unique IDs, peers neither probe for nor defend them. Queries
carry no known answers.

# STRUCTS

*fence* (epoch, attempt, task)
	Identifies an attempt in all messages. _Attempt_ is the number of the assignment,
	which its tasks share.

*placing name* (epoch, attempt)

*task row* (attempt, is running, outcome?, run time?, metrics, started at?, machine)

*queue cursor* (job, task)

*queue job* (id, name, user, is own, partition, account, submitted at, eligible at?,
time limit?, priority, nodes, is array, task limit?, wait, tasks..., details?, start?+)
	Waits: resources, priority, held, dependency, start time, task limit, quota.

*queue tasks* (tasks, phase, outcome?, peers..., started at?, ended at?, restarts)
	Phases: waiting, running, stopping, ended. A gang or a service counts as one task.

*queue details* (cpus, memory, gpus, blocked by..., command..., directory, batch?)
	The amounts are those of one node. Only the owner and administrators get _directory_,
	and the paths and the comment in _batch_.

*task metrics* (path, mtime, values..., problem, note)
	_Path_ is empty if no file was found. A peer gets one for each file.

*metric value* (name, text, min, max, axis, points...)
	_Text_ is the last value. _Points_ has x and y in turn, as the bits of doubles. A peer
	gets at least the first point, which shows where a resumed run continues.

*results* (files..., kept until?, lacking, missing...+, has more+, ran on worker+)
	As in the response of this name.

*tasks end* (tasks, outcome, outlived lease, refusal, began, results+, program build+)
	Tasks of one assignment that ended in the same way. Refusals: none, cannot, not
	now, given back. Refused tasks never started, and may run on another peer.
	_Results_ is not set for a job without rows.

*handed attempt* (attempt, output bytes, has files)
	_Output bytes_ counts both streams. _Has files_ means that the attempt has a manifest.

*task results* (has output, has files, has declared files, holder+,
size class+)
	What an attempt left on its peer. The files are durable there before the end is
	reported. The state records these flags, the assignment and the peer for the last
	attempt of each task that started or was lost.
	_Holder_ is the peer that accepted an ephemeral worker's hand over. The state records
	it in place of that worker.
	The files have at least 4 MiB in _size class_ 1, and 16 times as much in each further one.

*position* (task, attempt, stream, offset)
	_Attempt_ is an attempt number. Streams: out, err.

*secret* (name, value)
	A variable of the job's environment. Secrets are never in the log. The peer stores
	them until the job ends, in a file of mode 0600 that is encrypted to its own
	static key. The value of *GPL_SUBMITTED_ENVIRONMENT* holds many variables, each as
	_LENGTH_:_NAME_=_VALUE_. _LENGTH_ counts the bytes after the colon.

*job query* (which, first, last, everyone)
	Which: range (from _first_ to _last_), last, all, active. The last three select
	the caller's jobs, or all users' jobs with _everyone_.

*request id* (high, low)

*task range* (first, last)
	_First_ must not be greater than _last_.

*job description* (spec, requirement, shape, tree, on loss, lease, retries, retry on...,
max failures?, has lines, priority, after..., held, allow pending, checkpoint?,
submitted by+, services...+, notify+, notifies+, preemptible+, assigns ahead+,
parent+, gpu idle limit?+,
builds for+, parent task+,
line use+, continues+, caller site+, sweep+)
	_Tree_ is the ID of a committed tree, or "". On loss: wait, retry, fail,
	restart+. _Has
	lines_ means that _.gpl/lines_ in the tree has one line for each task. See
	*gpl-job*(5) and *gpl-run*(1). _Submitted by_ is the submitter's name for
	listings, at most 128 bytes. The peer that admits the job overwrites it with the
	name of the local account, or with the _user_ from a remote client's hello. It is
	"" if the name would make the job too large. _Parent_
	is the client's *GPL_JOB_ID*, or 0. It is ignored unless it is an earlier job.
	An administrator's job with a shared directory gets the owner and _submitted by_ of its
	parent, if it arrives with the _submitted by_ @PEER and the parent is assigned to PEER.
	_Line use_ is argument, file or chunk. _Continues_ is the array of which the job repeats
	some tasks. _Caller site_ is none, home or remote, and the admitting peer sets it.
	_Sweep_ is the first job of the sweep that the job continues, or 0.

*job spec* (command..., name, env..., stage..., staging, folder, outputs..., pass stdin,
secrets..., time limit?, calls?, terminal?, data..., inputs...+, umask?+,
batch?+, has long command+, skips empty lines+, port?+, call format+, stop?+,
sealed+, is session+, worker data...?+, python path?+, is generator+, layout?+,
omits project files+, needs...+, caller?+, variables tree+, offers stdin+, lacks stdin+,
downloads changes+, required outputs...?+)
	With _downloads changes_ and no _outputs_, a waiting client downloads every change. A task
	fails with 125 if its command succeeds without leaving the paths in _required outputs_.
	Staging: copy, none. Call format: plain, packed, actor, streamed; see *FUNCTIONS*.
	With _lacks stdin_, a rerun fails if it reads the input that its original had.
	_Secrets_ are names only. _Folder_ is the submitter's
	directory, in which the job runs if it is not staged. _Umask_ is the submitter's,
	at most 0777. With _has long command_, _command_ is only the beginning. The whole command
	is the file _.gpl/command_ in the job's tree, with a NUL byte after each argument. With
	_skips empty lines_, a task whose line is empty succeeds without running the command.
	_Sealed_ occurs only in the log and in snapshots. It is a log key's _key_, followed by a
	libsodium sealed box for that key. The box holds each value of _env_, followed by a NUL
	byte, and then _calls_. Those values and _calls_ are empty in the spec.
	_Caller_ is a caller state, and occurs only in messages. The peer that admits the job moves it
	and the values of _env_ into the encrypted file _variables_ of the _variables tree_. Only the
	values of GPL_CALLER, GPL_GIT_COMMIT, GPL_GIT_DIRTY and SLURM_ARRAY_TASK\_\* stay. A submission must not name that tree.
	A job with _is session_ runs the sshd of *gpl-dev*(1) instead of its command.
	_Python path_ has a colon-separated entry for each one of PYTHONPATH in _env_: the path of
	its copy in the job's directory, or nothing. A copy that starts with ./ is searched before
	the original, and any other after it.

*ended* (tasks, outcome)
	Part of an import.

*stored* (tasks, assignment, results, setup)
	Part of an import.

*kept* (id, label, has value)
	A job that a leaving peer has moved to the private queue, where it has this _id_.

*caller state* (variables, withheld..., unsent programs, accelerate config)
	_Variables_ has each NAME=VALUE after its length and a colon. _Withheld_ are the names of
	credentials. _Unsent programs_ has the same form, with a directory as each name, and programs in it,
	separated by slashes, as the value.

*job layout* (directory, project levels, contains path, path users, identity+, withholds+, links...+)
	_Directory_ is the submitted directory's path in the attempt's _work_, and the project's top
	is _project levels_ above it. A job without a layout runs directly in _work_.
	A machine on which the project's directory lacks this _identity_ mounts the copy at its path.
	With _contains path_ it must, and _path users_ says what contains it. With _withholds_, the tree has
	the file _.gpl-withheld_. Each of its rows is "KIND SIZE MTIME MODE REMEDY LINK", a NUL byte, a path
	and a NUL byte. A row whose LINK is not 0 applies only if that entry of _links_ fails.

*outward link* (target, identity)
	It fails unless _target_ has this _identity_, or exists if that is empty.

	Paths in trees, results and descriptions, except _stage_, have a _stored form_: they start
	at the submitted directory, and _.gpl-parent-N_ replaces N leading ".." components. The
	link _project_ in an attempt's directory records where a mounted or checkpointed job saw
	its project. A checkpoint has that link as _.gpl-former-path_.

*worker data* (path, name)
	A peer refuses the job unless the absolute _path_ is readable there. If _name_ is
	not empty, the job's tree has a symbolic link of that name to _path_.

*job port* (number, is fixed)
	The job gets port _number_ if that is free. Otherwise, or if it is below 1024, the
	worker chooses one. With _is fixed_, the job starts only with _number_.

*batch script* (directory, output, error, appends, tasks, cpus per task, gpus per task,
is in place+, input+, labels+, requeue+, begin?+, is singleton+, shared directory+,
unused+)
	The settings of a Slurm script; see *gpl-sbatch*(7). The script is the file
	_.gpl/script_ in the job's tree, and _command_ holds its name and arguments.
	_Requeue_ is unsupported, allowed or refused. _Shared directory_ is the identity that
	the job's directory must have on its worker.

*host selection* (excluded..., allowed...)
	The names in a script's *--exclude* and *--nodelist*.

*batch labels* (partition, account, qos, comment)
	For listings. Each has at most 1,024 bytes.

*job input* (job, path, name, tasks?+,
layers...+, omitted layers...+, is whole+, is by task+)
	The output file or directory _path_ of an earlier job, to be staged at _name_. Both
	are relative paths of at most 4,096 bytes. The job must be among _after_. A job has
	at most 200 inputs. The worker adds them to the tree, and sends its keeper a
	description without inputs. _Tasks_ limits the input to the files of that range.
	The files are placed on _layers_, whose jobs must be among _after_ too. _Omitted layers_ are
	ignored. _Is by task_ gives each task the files of its counterpart. In a session, a dot as
	_path_ and _name_ stands for all output files and deletions, which are applied to the tree.

*checkpoint* (attempt, tree, was, holders..., at, is deleted+, is inherited+, has only outputs+, has outputs+,
keeps+, older was+, older?+)
	The command of the same name.

*older* (attempt, tree, holders..., at)
	The previous generation of a checkpoint.

*input layer* (job, path, name, tasks?, is source, shares task numbers, redone by...)
	Submitted or output files beneath a job input, without the tasks that the jobs in
	_redone by_ have repeated.

*checkpoint wish* (folder, every, rerun of+, resumes+, is given+,
is pattern+, generation+, resume arguments...+)
	With _resumes_, the job inherits the newest checkpoints along the chain of _rerun of_.
	_Is given_ means that an input from another job fills the directory.
	With _is pattern_, _folder_ is a glob or a dot, and a checkpoint has only the changes.
	_Generation_ is latest, previous or unsaved.

*stop options* (grace?, signal, lead, target, stall limit?+)
	_Signal_, unless it is 0, is sent _lead_ before SIGTERM. _Target_ is usual, or in a batch
	script one of batch shell, steps and full.

*terminal size* (rows, columns)

*exec reading* (terminal?, terminal type)
	_Terminal_ is as in job spec. _Terminal type_ becomes TERM.

*job change* (priority?, time limit?, name?, replicas?+, task limit?+, gpus?+,
gpu memory bytes?+, is awaited?+)
	_Is awaited_ records whether the task that made a nested call is blocked on it, and
	excludes other changes.
	A time limit or task limit of 0 removes the limit. The GPUs can change only while the job
	is held and has no assignment.

*actor* (name, is admin)
	The author of a command, as the proposing peer has authenticated them. _Name_ is "" for
	the job's owner and for gpl itself.

*job oversight* (actions..., is hold locked, ceilings)
	The last 8 job actions, oldest first. _Ceilings_ is a job change.

*job action* (by, action, detail, at)
	As *changes* in *gpl-status*(1). Each string has at most 200 bytes.

*history limits* (age, jobs, is age set+)
	See *--keep* and *--keep-jobs* in *gpl-history*(1). An _age_ other than a week counts as set.

*run record* (packages, setups..., is truncated)
	_Packages_ is as in submit job. _Setups_ are setup uses, with at most 100,000 ranges of
	tasks in all.

*setup use* (setup, tasks...)
	An attempt setup, and the tasks whose latest attempt had it.

*attempt setup* (worker, gpus..., driver, environment, python version, frameworks...)
	A machine as its worker offered it when an attempt started. The last three fields
	describe an environment of the worker that the scheduler chose.

*environment variable* (name, value)

*requirement* (gpus, kind?, gpu memory?, gpu share, gpu model, compute capability?, cpus?,
memory?, frameworks..., environment, on, labels..., python?, data..., checks builds+,
platform?+, built for?+, image?+, exclude...+, avoid?+,
locked?+, hosts?+, is exclusive+, same path+, gpu code?+, tools?+, shell?+,
guard id+, is lone call+, no same path+)
	_Guard id_ names the socket at which the client of a plain run offers its guard. Such a job, and
	a lone call, reserve only the CPUs that they request. Only a private queue accepts either.
	Kinds: cuda, rocm, mps, xpu. Memory sizes are in bytes. _Built for_ is the platform of the
	uploaded program, and applies if there is no _platform_. _Avoid_ is internal to the
	scheduler, and a job that has it is refused.

*locked environment* (file, key, options..., activation, compiles for gpu+)
	_File_ is the path of uv.lock or pixi.lock in the job's directory. _Key_ has 32 hex digits,
	and names the environment in its owner's cache. _Options_ are passed to the tool. A worker
	that lacks the environment reports *failed to start* with _needs build_. The state machine
	then queues the task again, and assigns to that worker a new job whose _builds for_ names
	the waiting one. _Build_ in the waiting job's summary names the new job.

*avoidance* (busy gpus, places..., claimant?+)

*claimant* (person, span?, yields)
	A job as access rules see it. _Span_ is the time until its processes are gone. If it
	_yields_, that is the time that it needs to stop, and only maintenance bars it.

*access rule* (number, device, people..., from, until?, reason, by)
	A reservation of *gpl-peers*(1). _Device_ is "" for the whole machine. Without _people_,
	it is maintenance.

*drain deadline* (device, at, by)
	_At_ is by the clock of the drained machine.

*avoided place* (peer, device, failures, is barred)

*platform* (os, arch)
	"" matches any.

*container image* (reference, is staged)
	A staged image is _.gpl/image.sif_ in the job's tree.

*job python* (environment, peer, has sources, travels, has interpreter, arch, libc, libc
for, serves uv+, activation+, os+, has import hook+)
	The submitter's Python environment. _Peer_ is a peer that has it in the same
	directory.

*data set* (kind, name, tree, size)
	Kinds: folder, data, python, arguments, task files, tools.

*submitting shell* (visible cards, variables...)
	In a private queue: the submitter's CUDA_VISIBLE_DEVICES, and the variables that a worker
	would pass on from its own environment. At most 32 KiB.

*tool environment* (root, platform, libc, activation)
	A conda environment without Python. Its files are the data set of kind tools.

*held data* (set, peer, used at, pinned)

*disk usage* (peer, inputs bytes, jobs bytes, copies bytes, other bytes, free bytes, is complete,
caches bytes, homes...+)

*home usage* (person, bytes)

*gpu idleness* (stage, limit, waiter)
	Stages: active, idle, warned, stopping. _Waiter_ is the job that needs the GPUs, or 0.

*transfer* (tree, peer, bytes here, all bytes)

*framework wish* (name, backend?, specifiers)
	_Specifiers_ is a string.

*compute capability* (major, minor)

*label* (key, value)

*single* ()
	The alternatives of a job's shape are single, array, gang and service.

*array* (tasks, limit?, gaps..., grid?+, gang?+)
	_Gaps_ are up to 1,000 ascending ranges within _tasks_ that contain no tasks. Each
	gap has a task before and after it.

	With _gang_, each task is a gang, and its number T is below 2^54. Node 0 has the task
	ID T, and node N has 2^63 + 256 T + N. Attempts, output and files carry these IDs. A
	request for the output or files of task T includes all of its nodes. Snapshots record
	the attempt of each assigned task in the job's record.

*grid* (axes...)
	Task N has the values of point N of the product of the axes. The last axis varies
	fastest.

*grid axis* (names..., values..., range?, attached rows)
	Exactly one of the last three is set. _Values_ are listed row by row. The first axis
	may instead have _attached rows_ in the file *.gpl/grid* of the job's tree, which has
	the format of *.gpl/lines*. NUL bytes separate the values of a row.

*grid range* (first, step, count, decimals, width)
	Value I is _first_ plus I times _step_, with a point before the last _decimals_ digits.
	Zeros pad its integer part to _width_ digits.

*gang* (nodes, launcher, more nodes, ranks per node, start timeout, own?,
unused+, detects newer launchers+, extends start timeout+, is one world+)

*launcher* (runs, args..., env..., rank variable)
	Runs: each rank, each node, first node.

*service* (replicas, options?+, peak replicas+)
	One version of the service that the job spec names. _Options_ is required.
	_Peak replicas_ is the highest value from which _replicas_ was reduced.

*service options* (ready path, start timeout, idle?, has loss policy, owner, updates any owner,
min ready?+, update timeout?+)
	_Ready path_ is "" for a TCP probe. Without _has loss policy_, a replica on an
	unreachable peer is replaced. The peer that admits the job sets _owner_ to the submitter
	of the first version. It updates another user's service only with _updates any owner_,
	which it then clears. Without _min ready_, 5 s applies.

*service use* (name, owner)
	An element of _services_. The peer that admits the job sets _owner_, and the job never
	reaches another user's service of that name.

*service summary* (phase, wanted, ready, failures, restarts, replaces, replaced by, last
failure?, replicas..., last lines...)
	Phases: waiting, starting, serving, unready, failing, idle, stopping, ended. _Failures_
	is the highest number of consecutive failures of any replica. A peer leaves _last lines_
	empty. For the other fields, see *gpl-status*(1).

*replica summary* (peer, phase, health)
	Phases: starting, ready, unready, draining, unreachable. Without _details_, only the
	attempt of _health_ is set.

*replica health* (attempt, port, is ready, problem, is exposed, connections)
	_Is exposed_ means that the server listens on an address other than loopback. The peer
	sets _connections_ to the number of open tunnels.

*replica failure* (attempt, outcome, at)

*route* (attempt, peer, address)
	_Address_ is where the responding peer reaches _peer_, or "".

*find listener* (attempt, port)
	The keeper message of the same name.

*dependency* (job, after)
	After: ok, any, fail, each+, start+.

*submitter* (client, peer, uid, person+, account+, device+, counted as+)
	_Account_ is the name of _uid_, if _peer_ is a system worker that shares its accounts.
	Submitters with the same account and user ID are the same user. So are those that
	have the same fingerprint as _device_ or _client_. _Counted as_ replaces the name for
	fair share and quotas.

*roster* (version, members..., invitations..., key retired at?, first attempt,
log keys...+)
	Gangs from _first attempt_ on use ask gang key. At most 4,096 _log keys_ are kept,
	oldest first.

*log key* (key, copies...)
	An X25519 public key, and at most 500 copies of its secret key.

*sealed key* (reader, box)
	_Box_ is a libsodium sealed box. _Reader_ is a machine's static key, a later log key,
	or the cluster's public key converted to X25519.

*roster version* (epoch, changes)

*member record* (name, role, key, host, peer, added at, expires at?, revoked at?, device,
is ephemeral+)
	Roles: observer, user, admin, worker. _Peer_ is 0 for a person's device.

*invitation* (hash, name, role, invited by, expires at, access for?, used by, is cancelled)

*invite* (hash, name, role, valid for, access for?)
	The alternatives of a roster change are invite, redeem, enrol, revoke and
	add log key.

*redeem* (hash, key, host, peer, is ephemeral+)

*enrol* (members..., retires key)

*revoke* (name, device?, reachable voters..., quorum)

*add log key* (was, next, earlier...)
	Appends _next_, and replaces the copies of the keys in _earlier_. It has no
	effect unless _was_ is the newest key, or empty for the first.

*audit event* (kind, number, request, at, by, action, subject, job+)
	Kinds: membership, cluster, job. Unless _job_ is 0, the event is also a job action of that job.

*unlisted peer* (id, name)

*trusted machines* (version, keys..., is complete, untrusted..., addresses...)
	The response of the same name.

*exited* (code, withheld+)
	_Withheld_ is the path to send or hide if reading it has stopped the task, which is then not retried.
	Its last name may be a pattern such as \*.bin.
	The alternatives of an outcome are exited, signalled, timed out, cancelled, failed
	to start and lost.

*signalled* (signal, core dumped, exceeded?+)

*timed out* (signal, gpu idle limit+, eviction+, stall limit+)
	_Eviction_ is a cause, as in evict. It and the two limits are 0 if the time limit ended
	the attempt.
	_Signal_ is the signal that killed the process, or 0 if it exited by itself when
	asked to.

*cancelled* (signal, requeue+, is pruned+)
	_Signal_ is as in timed out. _Requeue_ is the attempt's own request: none, requeue, or
	requeue and hold. Only the state sets _is pruned_: for the tasks of a cancel with _prunes_, and
	for their counterparts under an each dependency.

*failed to start* (errno, exit, message, needs build+, lacks program+, lends gpu+)
	_Errno_ is 0 if the cause was not a system error.

*lost* (why, is gone+)
	_Is gone_ confirms that no process is left. It is set only with on loss restart.

*job summary* (id, name, submitter, submitter name, command..., status, submitted at,
started at?, ended at?, tasks, waiting, running, succeeded, failed, outcome?, where...,
why, position, kept files, kept bytes, kept until?, left out bytes, client gone,
description?, failed tasks..., cancelled, checkpoint, is own, user+, copies?+,
has no rows+, service?+, failing places...+,
build+, folder+, is call+, record?+, save failure+, oversight?+, sweep+, pruned+)
	_Folder_ is "" for a client that may not read the description.
	_Position_ in the queue starts at 1. It is 0 for a job that is not queued or is
	behind the first 10,000. _Left out bytes_ counts dropped output. _Description_ is
	present only with _details_. For an array that reached its failure limit, _why_ is
	"stopped by --max-failures", and _failed tasks_ includes the tasks cancelled as a
	result. _User_ is the job's _submitted by_ if it was submitted with a client key,
	and otherwise "". With _has no rows_, the state does not say which peers hold its results.

*job status* (state, reason, checkpoint)
	States: queued, held, blocked, starting, running, ended.

	Reasons: none, held, dependency, retry delay, peer unavailable,
	resources, lost contact, max failures, service, idle, update, quota, fair share,
	preempted, pool, gpu idle, environment, begin time, requeued, reserved, drain.
	For the last thirteen, see
	*gpl-status*(1). Retry delay means that the next attempt is
	not due yet. Peer unavailable means that the job's possible peers are
	unreachable or accept no jobs. Lost contact applies to a job that is assigned to
	an unreachable peer, and max failures to an array that reached its failure limit.

	Checkpoint: disabled, not saved, saved.

*peer summary* (id, view, state, up at, cpus lent, memory lent, part, address, version+,
keeper version+, is ephemeral+)
	States: up, unreachable, given up, draining, drained.
	_Part_ is the Raft role: leader, voter, learner, or "". _Address_ is where the
	responding peer reaches this one, or "".

*failing place* (peer, device, peer name, failures, last at, longest, next assignment,
trials)
	A card, or with an empty _device_ a machine, where _failures_ attempts of a job have
	failed in a row. _Longest_ is the longest of their run times.

*peer view* (name, id, host, accelerators..., environments..., problems..., labels...,
holds..., cpus held, memory held, loads..., closed, reported at?, unreachable since?,
data..., awaits gpus+, rules...+, deadlines...+)
	A peer's last report, and the resources that jobs hold there. _Closed_ is the
	reason why it accepts no new tasks, or "".

*device hold* (kind, index, slice, shared memory?, holder, since?, ends by?)

*load hold* (cpus, memory, holder, since?, ends by?)
	A holder of CPUs and memory. Only the few longest-running holders are listed.

*start estimate* (at, peers...)
	When and where a queued job starts if all jobs use their time limits. Sent only on request.

*explanation* (verdict, headline, peers..., nearest, started tasks+, reason+,
is deadlocked+, blocking job+, start?+)
	_Blocking job_ holds a reservation, or is a parent that holds the GPUs. _Start_ is a start
	estimate.
	_Is deadlocked_ marks an awaited nested call that should fail to end a deadlock.
	Without a job, it marks a requirement that alone exceeds the caller's quota.
	Verdicts: fits, waiting, never, held, blocked. _Started tasks_ is the number of
	tasks of a waiting array that are already assigned to peers.
	_Reason_ is as in job status.

*quota change* (person?, settings, resets)
	Without _person_, it changes the default. _Resets_ removes the earlier settings first.

*quota settings* (share?, gpus?, cpus?, memory?, default time ms?+, max time ms?+,
default memory bytes?+)
	An absent value is not changed. *gpl-quota*(1) lists the limits. A cap or limit of 2^64 - 1
	means none.

*quota* (share, caps, job+)

*job limits* (default time ms, max time ms, default memory bytes)
	The _job_ of a quota.

*day range* (first, last)
	Days in UTC since 1970-01-01. Both are included.

*resource amounts* (gpus, cpus, memory)

*current use* (regular, preemptible)

*gpu time* (measured ms, busy ms)

*person usage* (person, quota, use, queued jobs, gpu ms, cpu ms, decayed cost, gpu time+)
	_Decayed cost_ is the recent usage of *gpl-usage*(1), in CPU-milliseconds.

*peer answer* (peer, fits, fit, report age?, environment, why, pool workers?+)
	Fits: yes, soon, no. _Pool workers_ marks the answer of a pool, and counts the workers
	that it could add.

*fit* (placement?, reasons..., free by?)

*placement* (devices..., shared memory?, environment?)
	_Environment_ is an index into the peer's list of environments, starting at 0.

*device choice* (kind, index, slice)

*reason* (code, text, subject, asked, has, free, holder, passes, remedies...)
	Codes: other peer, label, unreachable, closed, not reported, cpus, cpus held,
	memory, memory held, gpu none, gpu count, gpu unusable, gpu sliced, gpu model, gpu
	memory, gpu memory unknown, gpu compute capability, gpu compute capability
	unknown, gpu held, gpu memory used, environment missing, environment without
	python, framework missing, framework version, framework backend, framework device,
	environment stayed, environment architecture, environment libc, environment interpreter,
	framework driver+, framework architecture+, gpu integrated+, time left+, pool+,
	platform+, container runtime+, failing+, same path+, reserved+.

*remedy* (change, now, effort)

*result file* (task, path, size, mode, mtime, is link, is folder, attempt, stored?+,
was restarted+, directory+,
is removed+, is unfinished+, role+)
	_Mtime_ is in nanoseconds since 1970. If two files have the same path, the one
	from the later attempt is used. _Stored_ is nil for a file without a manifest.
	_Was restarted_ marks a path outside the job's checkpoint directory that an earlier
	attempt also wrote.
	A client downloads the files of a grid's task into _directory_.
	_Is removed_ marks a staged path that the attempt deleted. A new directory has no _stored_.
	_Is unfinished_ tells a client that the array task has not succeeded.

*stored file* (content, holders..., use, is declared, is from checkpoint, unavailable)
	_Content_ is the concatenated IDs of the file's chunks, or a link's target. Uses:
	none, fetched, delivered. _Unavailable_ says why there is no holder.

*missing files* (tasks..., cause, message, attempt?)
	Causes: unreachable, lost, deleted, damaged, unverified, left out, interrupted.
	_Message_ is "" if the files are listed, each with its own reason. _Attempt_ is set
	if the manifest of that attempt records the problem.

*result chunks* (job, holder, locations..., verify, source+)
	The peer that is asked relays the request to _holder_. With _verify_, the holder
	checks each chunk's hash before it sends the chunk.
	With _source_, the paths are those of the job's submitted tree.

*chunk location* (attempt, path, index)

*job copies* (output?, files?)
	The smallest number of members that hold what any one task left.

*finding* (level, subject, text)
	Levels: ok, warn, fail.

*peer offer* (name, host, accelerators..., environments..., problems..., labels...,
unused, closed, data..., others?, version+, retiring keeper?+, ephemeral?+,
awaits gpus+, is leaving+, links+, path checks...+, deadlines...+)
	With _awaits gpus_, its cards are not known yet, and GPU jobs wait instead of being refused.

*path check* (digest, is missing)
	Whether the worker lacks a path that a queued job needs. _Digest_ is the 64-bit FNV-1a
	hash of the job's worker data paths and shared directory, each followed by a zero byte.

*peer links* (closed to..., port, has battery, never votes)
	The _links_ of an offer. _Closed to_ has up to 256 peers that cannot connect to this one,
	in ascending order. _Port_ is its listening port, or 0 if that list is empty.

*ephemeral offer* (ends at?, lifetime?)
	The worker hands back its jobs at _ends at_, by the clock of the peer that admitted it.

*pool definition* (name, engine, min workers, max workers, idle timeout, time limit?,
poll interval, size, address, program, scratch dir, sbatch options..., kubernetes)
	Engines: slurm, kubernetes.

*worker size* (cpus?, memory?, gpus?)

*kubernetes options* (image, name space, context, pod template, gpl image, gpu resource)

*pool record* (id, definition, expected, driver, sample?, allocations..., next number,
is paused, is removed, failures, round start, last event, last error, engine problem)
	_Sample_ is the first offer of the latest worker.

*pool allocation* (number, ticket, engine id, status, worker, has started, is released)
	_Ticket_ is the hash of the worker's ticket.

*job filter* (state, text, user, only services, limit)
	Selects the newest _limit_ matches, or all for 0. States: any, active, running, waiting,
	succeeded, failed, cancelled. _Text_ and _user_ have at most 256 bytes.

*gpu reading* (utilization percent?, memory used bytes?, temperature celsius?, power milliwatts?)
	Of a whole card.

*gpu load* (device, reading, history...)
	The history divides the requested span evenly, oldest first.

*idle gpu* (job, device, duration)
	A GPU that the job holds without using it.

*gpu user* (job, title, user)
	A job that holds a GPU.

*follower lag* (peer, entries)
	Committed entries that the peer has not acknowledged.

*peer load* (peer, gpus..., idle..., problem, sent bytes, received bytes, term, commit index, followers..., loop delay?+,
disk bytes+, disk usable bytes+)
	_Problem_ is the reason for missing readings. Only the leader reports _followers_.
	_Loop delay_ is the longest delay of the event loop in the last one to two minutes.
	The disk is that of the state directory. _Disk bytes_ is 0 if it is unknown.

*resource sample* (cpu percent?, memory bytes?, gpu percent?, gpu memory bytes?)
	Of a job's running tasks on one machine.

*resource totals* (cpu ms, run ms, peak memory bytes?, gpu busy ms, gpu ms, peak gpu memory bytes?)
	_Run ms_ and _gpu ms_ are the times that were measured.

*machine resources* (peer, name, totals, cpus, memory bytes, gpus, gpu memory bytes, current?, idle..., history start, history step, history...)
	The four fields after _totals_ are the reservation. The history has at most 120 samples.

*attempt record* (ended, packed, made nothing)

*recorded output* (out bytes, err bytes, packed)

*final usage* (cpu ms, max resident bytes)
	As *wait4*(2) reports them for an attempt's first process.

*pool summary* (record, driver, is driver up, allocations...)
	The record lacks the sample, the allocations and the options for the engine.

*allocation summary* (number, engine id, state, status, worker)
	States: queued, up, unreachable, stopping.

*add* (definition?, expected, driver)

*set paused* (is paused)

*remove* (force)

*request* (first, tickets...)
	Adds an allocation and an invitation for each hash, numbered from _first_.

*observe* (number, engine id, status)

*release allocation* (number)

*finish* (number, is confirmed, status, error)
	If the end is confirmed, the worker is removed and its assignments are lost.

*set engine problem* (problem)

*retiring keeper* (version, unused)
	A keeper of a different release than its peer, which only finishes its attempts.

*host facts* (name, os, arch, kernel, cpus, memory, libc, container runtimes...+,
emulated architectures...+, runtimes without cuda...+, can mount+)
	Runtimes: apptainer, podman, singularity, docker. _Same path_ requires _can mount_ or an image.

*accelerator* (id, kind, vendor, name, index, uuid, memory?, memory used?, unified memory,
compute capability?, driver, pci, mig mode?, partitions..., usable, problems...,
architecture+, integrated+, exclusive+, outage+, drained+, outside bytes?+, when
busy+, links...+, has certain index+, foreign holds...+, counts processes+, has display+)
	Outages: none, faulty, unknown. Jobs wait for a card that has one. When busy: automatic,
	wait, use. _Links_ rates the connection to each card by index; higher is better, and 0 is
	unknown.

*partition* (uuid, profile, memory?, gpu instance?)

*python environment* (name, root, python, python version, frameworks: name=framework
build, problems..., packages, contents+, lacks headers+)

*framework build* (version, dist, dists..., editable, backends..., backend version,
warnings..., architectures...+)

*probe problem* (source, exit?, message)

*attempt order* (attempt, job, allocation, description, try number, slot+, may decline+,
tools path+, gate+)
	The launch specification: everything needed to run the attempt. _Gate_ is what a job in a
	slot waits for: watermark, none or grant.

*allocation* (cpus, memory, devices..., environment, unified bytes+, is last resort+,
borrows cpus+)
	With _borrows cpus_, a nested call uses CPUs that callers hold.
	_Unified bytes_ is GPU memory that also counts against the host's memory. With
	_is last resort_, no other peer could run the job, and a refusal ends it.

*resource limits* (memory bytes, processes, is enforced, max grace?+)

*limit exceeded* (resource, limit, peak)
	Resources: memory, processes. _Limit_ is 0 if the machine ran out.

*isolation* (account, readable..., owner+)
	_Readable_ lists directories of the worker that the job may read. From _owner_, the root
	helper resolves the same account.

*job account* (uid, gid, groups..., name, home)

*device claim* (device, shared memory?)

*renew* (asker, asked at)
	The link message of the same name.

*ended attempt* (attempt, started at?, outcome, at, outlived lease, program build+)

*known peer* (peer, name, addresses...)
	_Addresses_ are in order of preference, in the syntax of *--peers*:
	"10.0.0.7:7457" or "[fd00::7]:7457".

*placing* (tasks, peer, allocation)
	_Tasks_ is a task range.

*node* (peer, allocation)

*message* (from, to, term, body)
	A Raft message. _From_ and _to_ are peer IDs. The alternatives of _body_ are pre
	vote request, pre vote reply, vote request, vote reply, append, append reply,
	install snapshot, install snapshot reply and timeout now.

*pre vote request* (last index, last term)

*pre vote reply* (granted)

*vote request* (last index, last term, transfer)
	_Transfer_ means that the leader requested this election.

*vote reply* (granted)

*append* (previous index, previous term, commit, round, entries...)
	An append without entries is a heartbeat. The reply echoes _round_.

*append reply* (accepted, match, hint, hint term, round)
	If _accepted_, the logs match and are synced up to _match_. Otherwise the leader
	continues from _hint_, whose entry has _hint term_.

*install snapshot* (mark, offset, data, last, round)
	One piece of the leader's snapshot.

*install snapshot reply* (index, next offset, installed, round)

*timeout now* ()
	Tells the receiver to start an election immediately.

*entry* (index, term, kind, data)
	Kinds: no-op, command, configuration. For the data of a command, see *COMMANDS*.
	For that of a configuration, see *gpl-wal*(5).

*snapshot mark* (index, term, configuration)

*configuration* (voters..., learners...)
	Both lists contain peer IDs in ascending order.

# EXAMPLE

A client connects to _peer.sock_, cancels job 12, and tries to cancel job
13. The client sends the lines marked >, and the peer those marked <.

```
> 0f 00 00 00                       a frame of 15 bytes
> 01 92 00 92 00                    format 1; request 0: hello
> 93 06 06 c4 05 30 2e 35 2e 30     protocol 6, "0.5.0"
< 0f 00 00 00
< 01 92 00 92 00                    response to 0: hello
< 93 06 06 c4 05 30 2e 35 2e 30
> 08 00 00 00
> 01 92 01 92 0c                    request 1: cancel job
> 92 0c c0                          job 12, all tasks
> 08 00 00 00
> 01 92 02 92 0c                    request 2: cancel job
> 92 0d c0                          job 13
< 06 00 00 00
< 01 92 01 92 01                    response to 1: done
< 90
< 1c 00 00 00
< 01 92 02 92 02                    response to 2: refused
< 93 7d                             exit code 125
< c4 12 74 68 65 72 65 20 69 73     "there is no job 13"
< 20 6e 6f 20 6a 6f 62 20 31 33
< c0                                no explanation
```

# SEE ALSO

*gpl*(1), *gpl-key*(1), *gpl-worker*(1), *gpl-doctor*(1), *gpl-wal*(5)

The directory _docs/internals_ in the source distribution describes the implementation.
