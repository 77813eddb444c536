"""What a machine with the role worker, and a member who learns a hash from it, can read of other jobs."""
import contextlib
import os
import re

import noise_peer
import services
from conftest import eventually, walk
from gates import Gate
from members import admit, ok
from test_functions import script, with_package
from test_hostile import question
from test_members import lab, start
from test_noise import Wire

HELLO, SUBMIT_JOB, LIST_JOBS, FETCH_MANIFEST, ASK_TREE, RECORD_CHECKPOINT = 0, 5, 9, 28, 35, 68
DONE, REFUSED, TREE_KEPT, SUBMITTED, TREE_PIECE = 1, 2, 4, 5, 18
DESCRIPTION, TREE = 23, 3  # positions in a job summary and in a description


def stores(machine, text):
    """Whether a file in the machine's state directory contains the text."""
    return machine.command("grep", "-rqsaF", "-D", "skip", text, machine.state).returncode == 0


def unpack(data, at=1):
    """Decodes the msgpack that `question` can encode. Returns the value and its end."""
    head, at = data[at], at + 1
    if head < 0x80 or head in (0xc0, 0xc2, 0xc3):
        return {0xc0: None, 0xc2: False, 0xc3: True}.get(head, head), at
    width = {0xc4: 1, 0xc5: 2, 0xcc: 1, 0xcd: 2, 0xce: 4, 0xcf: 8, 0xdc: 2}[head] if head >> 4 != 9 else 0
    number, at = int.from_bytes(data[at:at + width], "big") if width else head & 15, at + width
    if head in (0xc4, 0xc5):
        return data[at:at + number], at + number
    if width and head != 0xdc:
        return number, at
    items = []
    for _ in range(number):
        item, at = unpack(data, at)
        items.append(item)
    return items, at


@contextlib.contextmanager
def connected(machine, peer, key_file, purpose=noise_peer.CLIENT):
    """Yields a function that sends a request with the machine's own key, and returns the response."""
    [path] = walk(machine.state, key_file)
    port = peer.peers()[peer.name]["address"].rsplit(":", 1)[1]
    with services.socket_in(machine) as connection:
        connection.connect((peer.host.v4, int(port)))
        wire = Wire(connection)
        wire.side = noise_peer.initiate(noise_peer.Key(ok(peer, "key", "show")), wire.exchange, "member", purpose,
                                        static=bytes.fromhex(re.search("[0-9a-f]{64}", path.read_text())[0]))

        def request(kind, *fields):
            wire.send_frame(question(1, kind, *fields))
            return unpack(wire.frame())[0][1]
        request(HELLO, 6, 6, b"test")
        yield request


def description_of(request, job):
    return request(LIST_JOBS, [[0, int(job), int(job), False]], True)[1][0][0][DESCRIPTION]


def submit(request, description):
    return request(SUBMIT_JOB, [1, int.from_bytes(os.urandom(7), "big")], description, [], False, False)


def test_a_worker_stores_the_variables_and_arguments_of_its_own_jobs_only(gpl):
    with lab(gpl, 1, "w1", "new") as (one, worker, new):
        admit(one, worker, "w1", "worker")
        other = ok(one, "submit", "--on", "lab1", "--env", "A=private-value", "--", "sh", "-c", "echo $A # public")
        start(worker)
        # The script is staged for both calls, so it must not contain the private argument itself.
        script(with_package(one), "def echo(text): return text", """
            assert gpulayer.function(on="lab1")(echo).remote("private-argument".upper()) == "private-argument".upper()
            assert gpulayer.function(on="w1")(echo).remote("own-argument") == "own-argument"
        """)
        inbox = one.base / "inbox"
        own = ok(one, "submit", "--on", "w1", "--array", "0-2", "--env", "A=own", "--env", "B=", "--env",
                 f"INBOX={inbox}", "--notify", 'echo "$A" > "$INBOX"', "--", "sh", "-c", 'echo "$A$B"')
        eventually(lambda: inbox.exists() and inbox.read_text() == "own\n", what="the notification")
        assert ok(one, "logs", f"{own}.2") == "own"
        assert stores(worker, "# public")
        assert not stores(worker, "private-value") and not stores(worker, "PRIVATE-ARGUMENT")

        # A machine that joins after the shared key was retired gets the keys of earlier jobs.
        ok(one, "key", "rotate")
        admit(one, new, "new", "admin")
        start(new)
        for machine in (worker, new, one):
            machine.stop()
        for machine in (one, new, worker):
            machine.work_on(wait=False)
        for machine in (one, new, worker):
            eventually(machine.serves, 30, f"that {machine.name} serves")
        for machine in (new, one):
            again = ok(machine, "rerun", other)
            ok(machine, "wait", again)
            assert ok(machine, "logs", again) == "private-value"
        assert ok(new, "run", "--on", "w1", "--env", "A=later", "--", "printenv", "A") == "later"
        assert not stores(worker, "private-value")


def test_the_hash_of_a_tree_gives_neither_a_member_nor_a_worker_its_files(gpl):
    with lab(gpl, 1, "w1", "bob", "eve") as (one, worker, bob, eve):
        for machine, role in ((worker, "worker"), (bob, "user"), (eve, "user")):
            admit(one, machine, machine.name, role)
        start(worker)
        gate = Gate(eve)
        (eve.work / "file").write_text("own")
        own = ok(eve, "submit", "--on", "w1", "--checkpoint", "state", "--", "sh", "-c",
                 f"mkdir -p state; cat state/step || echo saved > state/step; {gate.wait}")
        eventually(lambda: services.status(eve, own)["state"] == "running", what="the job on w1")
        (bob.work / "file").write_text("private")
        theirs = ok(bob, "submit", "--on", "lab1", "--", "true")
        with connected(bob, one, "client.key") as request:
            description = description_of(request, theirs)
            tree = description[TREE]
            assert request(ASK_TREE, tree)[0] == TREE_KEPT
            assert submit(request, description)[0] == SUBMITTED
        with connected(eve, one, "client.key") as request:
            own_tree = description_of(request, own)[TREE]
            assert request(ASK_TREE, tree)[0] == DONE
            kind, refusal = submit(request, description)
            assert kind == REFUSED and b"input files" in refusal[1]
        with connected(worker, one, "static.key", noise_peer.RELAY) as request:
            assert request(FETCH_MANIFEST, own_tree, 0)[0] == TREE_PIECE
            first_attempt = [0, 1, 0]
            kind, refusal = request(RECORD_CHECKPOINT, [first_attempt, tree, own_tree, [1], 1])
            assert kind == REFUSED and b"permission denied" not in refusal[1]
            assert request(FETCH_MANIFEST, tree, 0)[0] == REFUSED

        gate.open()
        ok(eve, "wait", own)
        resumed = ok(eve, "rerun", "--resume", own)
        ok(eve, "wait", resumed)
        assert ok(eve, "logs", resumed) == "saved"
