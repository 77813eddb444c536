"""Tickets, roles, revocation and key rotation, between machines in network namespaces."""
import base64
import contextlib
import hashlib

import pytest
import services
from capabilities import needs
from conftest import eventually
from faults import faulty
from gates import Gate
from machines import cluster, machines
from members import admit, history, listed, ok, refused


@contextlib.contextmanager
def lab(gpl, peers, *others):
    """Yields a cluster of lab1, lab2, ... with a shared key, followed by machines that have nothing."""
    names = [f"lab{number + 1}" for number in range(peers)] + list(others)
    with machines(gpl, len(names), names) as made:
        for machine in made:
            machine.bash("mount -t tmpfs none /run/lock", check=True)
            machine.write_config("cpus = 2\nmdns = false\n")
        cluster(*made[:peers], join=f"--join={made[0].host.v4}")
        yield made


def start(machine):
    machine.log.unlink(missing_ok=True)
    return machine.work_on()


def part_of(machine, name):
    return machine.peers().get(name, {}).get("part")


def altered(ticket, offset, change):
    """The ticket with another byte and a matching checksum."""
    prefix, text = ticket.split(b".")
    body = bytearray(base64.urlsafe_b64decode(text + b"==")[:-4])
    body[offset] ^= change
    body += hashlib.blake2b(body, digest_size=32).digest()[:4]
    return prefix + b"." + base64.urlsafe_b64encode(body).rstrip(b"=")


def test_a_ticket_works_once_and_only_as_it_was_issued(gpl):
    secret, role, inviter = 64, 80, 89
    with lab(gpl, 1, "laptop", "other") as (one, laptop, other):
        ticket = ok(one, "invite", "bob").encode()
        expired = ok(one, "invite", "late", "--expires", "1ms").encode()
        cancelled = ok(one, "invite", "gone").encode()
        ok(one, "revoke", "gone")
        assert ("bob", "ticket", "user", "invited") in listed(one)
        for text, reason in [(expired, "has expired"), (cancelled, "was revoked"), (ticket[:-9], "incomplete"),
                             (altered(ticket, secret, 1), "does not know this ticket"),
                             (altered(ticket, role, 2), "issued for another role"),
                             (altered(ticket, inviter, 1), "not trusted"),
                             (ok(one, "key", "show").encode(), "a key, not a ticket"), (b"", "no ticket")]:
            assert reason in refused(other, "join", input=text)
        assert ticket.decode() not in refused(other, "join", ticket.decode(), code=2)

        as_admin = altered(ticket, role, 3)
        ok(laptop, "join", input=b"Hi Bob,\r\n\r\n" + as_admin[:70] + b"\r\n" + as_admin[70:] + b"\r\n\r\nAna\r\n")
        assert listed(laptop) == [("bob", "person", "user", "active"), ("lab1", "machine", "admin", "shared key")]
        assert ok(laptop, "run", "--", "hostname") == "lab1"
        for device in (laptop, other):
            assert "already used" in refused(device, "join", input=ticket)
        assert "role user" in refused(one, "invite", "bob", "--role", "admin")
        assert "needs its own ticket" in laptop("worker").stderr.decode()
        ok(laptop, "leave")
        for device in (laptop, other):
            assert ok(device, "run", "--", "hostname") == device.name


def test_a_person_owns_their_jobs_on_every_device_and_nobody_else_reads_them(gpl):
    with lab(gpl, 1, "laptop", "desk", "eve", "guest", "ana") as (one, laptop, desk, eve, guest, ana):
        admit(one, ana, "ana", "admin")
        for device, name, role in [(laptop, "bob", "user"), (desk, "bob", "user"), (eve, "eve", "user"),
                                   (guest, "guest", "observer"), (one, "ana", "admin")]:
            admit(ana, device, name, role)
        done = ok(laptop, "submit", "--", "sh", "-c", "echo private | tee result")
        ok(desk, "wait", "last")
        running = ok(laptop, "submit", "--", "sleep", "600")
        for reader in (desk, ana):
            assert ok(reader, "logs", done) == "private"
            ok(reader, "get", done)
            assert (reader.work / "result").read_text() == "private\n"
        for outsider in (eve, guest):
            assert services.status(outsider, done)["user"] == "bob"
            for words in (["logs", done], ["get", done], ["cancel", running], ["exec", running, "--", "true"],
                          ["run", "--data", f"{done}:result", "--", "true"], ["invite", "friend"], ["revoke", "bob"],
                          ["key", "rotate"], ["peers", "drain", "lab1"], ["members", "--history"]):
                result = outsider(*words)
                assert result.returncode != 0 and b"permission denied" in result.stderr, (words, result.stderr)
        ok(one, "run", "--", "echo", "from the socket")
        assert ok(ana, "logs", "last") == "from the socket"
        ok(ana, "cancel", running)
        ok(ana, "peers", "drain", "--no-wait", "lab1")
        events = history(ana)
        assert events[:2] == [("root@lab1", "invite", "ana as admin"), ("ana", "join", "ana as admin")]
        assert events[-2:] == [("ana", "cancel", f"job {running} of bob"), ("ana", "drain", "lab1")]

        [lost] = [row["id"] for row in ana.told("members")["members"] if row["host"] == "laptop"]
        ok(ana, "revoke", lost)
        assert "was revoked" in refused(laptop, "status", code=125)
        assert ok(desk, "logs", done) == "private"
        admit(ana, laptop, "visitor", "user", "--access-for", "1ms")
        assert "has expired" in refused(laptop, "status", code=125)


def test_revoking_a_person_closes_their_forwards_and_holds_on_every_peer_after_a_restart(gpl):
    with lab(gpl, 2, "laptop") as (one, two, laptop):
        admit(one, laptop, "bob")
        job = services.serve(laptop, "--on", "lab2")
        port = services.forward(laptop)
        follower = laptop.start("logs", "-f", str(job))
        with port.connect("/") as connection:
            services.receive(connection)
            message = refused(one, "revoke", "bob", code=0)
            assert "shared key still admits" in message and f"gpl cancel {job}" in message
            with contextlib.suppress(ConnectionResetError):
                assert connection.recv(1) == b""
        for process, code in ((port.process, 125), (follower, 1)):
            assert b"was revoked" in process.communicate(timeout=20)[1] and process.returncode == code
        for peer in (two, one):
            peer.stop()
            start(peer)
            assert "was revoked" in refused(laptop, "status", "--peers", peer.host.v4, code=125)
        admit(one, laptop, "bob")
        ok(laptop, "cancel", str(job))


@needs("ptrace_attach")
def test_a_confirmed_revocation_holds_after_a_crash_and_a_restart_without_a_leader(gpl):
    with lab(gpl, 3, "laptop") as (one, two, three, laptop):
        admit(one, laptop, "bob")
        eventually(lambda: all(part_of(one, peer.name) in ("leader", "voter") for peer in (one, two, three)))
        with faulty(one.worker, "/^rename", "delay_enter=1s"):
            ok(one, "revoke", "bob")
            for peer in (one, two, three):
                peer.worker.kill()
        for peer in (one, two, three):
            peer.worker.wait()
        eventually(one.work_on(wait=False).serves)
        assert "was revoked" in refused(laptop, "status", "--peers", one.host.v4, code=125)


@needs("ptrace_attach")
def test_a_revocation_that_cannot_be_saved_is_reported_and_is_saved_later(gpl):
    with lab(gpl, 1, "laptop") as (one, laptop):
        admit(one, laptop, "bob")
        roster = eventually(lambda: next((path for path in one.state.glob("gpl/*/peer/roster")
                                          if b"laptop" in path.read_bytes()), None))
        with faulty(one.worker, "/^rename", "error=EIO"):
            assert "in effect, but lab1 could not save it" in refused(one, "revoke", "bob")
            assert "was revoked" in refused(laptop, "status", code=125)
            before = roster.read_bytes()
        eventually(lambda: roster.read_bytes() != before, what="that lab1 saves the revocation")
        ok(one, "revoke", "bob")
        with faulty(one.worker, "/^rename", "error=EIO"):
            assert "could not save it" in refused(one, "key", "rotate")
        ok(one, "key", "rotate")


def test_workers_run_every_kind_of_job_but_neither_vote_nor_control_the_cluster(gpl):
    with lab(gpl, 1, "w1", "w2", "laptop") as (one, first, second, laptop):
        admit(one, laptop, "bob")
        for worker in (first, second):
            admit(one, worker, worker.name, "worker")
            start(worker)
        (laptop.work / "input").write_text("staged ")
        laptop.env["TOKEN"] = "secret"
        made = ok(laptop, "submit", "--on", "w1", "--secret", "TOKEN", "--out", "made", "--checkpoint", "state", "--",
                  "sh", "-c", 'mkdir -p state; echo 1 > state/step; echo "$(cat input)$TOKEN" | tee made')
        (laptop.work / "input").write_text("edited")
        assert ok(laptop, "run", "--on", "w2", "--data", f"{made}:made", "--", "cat", "made") == "staged secret"
        assert ok(laptop, "run", "--on", "w2", "--data", f"{made}+:input", "--", "cat", "input") == "staged"
        eventually(lambda: services.status(laptop, made)["file_copies"] == 2, what="a copy on lab1")
        ranks = ok(laptop, "run", "--nodes", "3", "--", "hostname")
        assert sorted(line.split()[-1] for line in ranks.splitlines()) == ["lab1", "w1", "w2"]
        services.serve(laptop, "--on", "w1")
        assert services.forward(laptop).get()["version"] == "v1"
        fetch = "import os, urllib.request as u; print(u.urlopen('http://' + os.environ['GPL_SERVICE_WEB']).status)"
        for worker in ("w1", "w2"):
            assert ok(laptop, "run", "--on", worker, "--service", "web", "--", "/usr/bin/python3", "-c", fetch) == "200"

        assert [part_of(first, name) for name in ("lab1", "w1", "w2")] == ["leader", "learner", "learner"]
        for words in (["submit", "--", "true"], ["logs", made], ["invite", "x"], ["peers", "drain", "lab1"],
                      ["peers", "recover"]):
            assert b"permission denied" in second(*words).stderr, words
        admit(one, second, "bob")
        eventually(lambda: listed(second) == listed(one), what="that w2 has the new member")
        assert ok(second, "logs", made) == "staged secret"
        ok(second, "peers", "drain")
        ok(first, "leave", "--end-jobs")
        assert set(one.peers()) == {"lab1", "w2"}


@pytest.mark.parametrize("present", [True, False], ids=["connected", "away"])
def test_a_revoked_machine_is_refused_until_it_is_invited_again(gpl, present):
    with lab(gpl, 1, "w1") as (one, worker):
        admit(one, worker, "w1", "worker")
        start(worker)
        assert "needs the vote of lab1" in refused(one, "revoke", "lab1")
        assert "cannot take over" in refused(one, "leave", "--end-jobs")
        if not present:
            worker.stop()
        ok(one, "revoke", "w1")
        if present:
            assert worker.worker.wait(timeout=20) == 1 and "was revoked" in worker.said()
        assert "was revoked" in refused(worker, "worker", "--detach")
        admit(one, worker, "w1", "worker")
        start(worker)
        assert ok(one, "run", "--on", "w1", "--", "hostname") == "w1"


def test_rotation_keeps_jobs_and_members_and_refuses_the_old_keys(gpl):
    with lab(gpl, 3, "ana", "bob", "client", "copy") as (one, two, three, ana, bob, client, copy):
        admit(one, bob, "bob")
        for device, role in ((ana, []), (copy, []), (client, ["client"])):
            device.take_key(one, *role)
            device.env["GPL_PEERS"] = one.host.v4
            assert ok(device, "run", "--", "echo", "before") == "before"
        three.stop()
        gate = Gate(one)
        gang = bob.start("run", "--nodes", "2", "--", "sh", "-c", f"echo started; {gate.wait}")
        old = client.start("run", "--", "sh", "-c", f"echo started; {gate.wait}")
        for process in (gang, old):
            services.read_until(process.stdout, b"started")

        message = refused(ana, "key", "rotate", code=0)
        assert "lab3 was unreachable" in message and "now the administrator root" in message
        assert b"was retired" in old.communicate(timeout=20)[1]
        eventually(lambda: history(two) == history(one), what="that both peers have applied the rotation")
        for device in (client, copy):
            for peer in (one, two):
                assert "was retired" in refused(device, "status", "--peers", peer.host.v4, code=125)
        assert "was retired" in refused(copy, "worker", "--detach", f"--join={one.host.v4}")
        assert "was retired" in refused(three, "worker", "--detach")
        assert "was retired" in refused(one, "key", "show")
        assert "already retired" in refused(one, "key", "rotate", code=0)
        ok(two, "status", "--peers", one.host.v4)
        gate.open()
        assert gang.wait(timeout=30) == 0
        gang.communicate()
        admit(ana, client, "carol")
        ok(client, "wait", "last")

        admit(ana, three, "lab3", "admin")
        start(three)
        assert ok(bob, "run", "--peers", three.host.v4, "--on", "lab3", "--", "hostname") == "lab3"
        assert len(one.peers()) == 3


def test_machines_that_join_after_a_rotation_take_over_from_a_revoked_leader(gpl):
    with lab(gpl, 2, "new1", "new2", "laptop") as (one, two, first, second, laptop):
        ok(one, "key", "rotate")
        admit(one, laptop, "ana", "admin")
        two.stop()
        for machine in (first, second):
            admit(one, machine, machine.name, "admin")
            start(machine)
        eventually(lambda: [part_of(one, name) for name in ("new1", "new2")] == ["voter"] * 2, 30, "three voters")
        one.stop()
        start(one)
        # lab2 has never heard of the machine that leads now.
        start(two)
        assert ok(two, "run", "--on", "lab2", "--", "hostname") == "lab2"
        eventually(lambda: laptop.told("status")["can_lose"] == 1 and laptop.told("status")["voters"] == 3, 30)
        leader = next(machine for machine in (first, second) if part_of(laptop, machine.name) == "leader")
        ok(laptop, "revoke", laptop.peers()[leader.name]["id"])
        assert leader.worker.wait(timeout=20) == 1
        assert ok(laptop, "run", "--", "hostname") != leader.name
        eventually(lambda: any(action == "revoke" for _, action, _ in history(one)), what="the revocation on lab1")
        assert "was revoked" in refused(leader, "status", "--peers", one.host.v4, code=125)


def test_a_revocation_survives_a_recovery_by_a_peer_that_missed_it(gpl):
    with lab(gpl, 2, "laptop") as (one, two, laptop):
        admit(two, laptop, "bob")
        two.stop()
        assert "only when they reconnect: lab2" in refused(one, "revoke", "bob", code=0)
        one.stop()
        two.work_on(wait=False)
        ok(two, "peers", "recover")
        start(one)
        eventually(lambda: b"was revoked" in laptop("status").stderr, 20, "that lab1 repeats the revocation")
        # A ticket of the same name must not hide the machine.
        ok(two, "invite", "lab1")
        assert "the machine lab1 and 1 unused ticket" in refused(two, "revoke", "lab1", code=0)


def test_a_revocation_that_is_only_in_the_discarded_log_is_repeated_even_after_a_restart(gpl):
    with lab(gpl, 3, "laptop") as (one, two, three, laptop):
        admit(two, laptop, "bob")
        eventually(lambda: [path for path in one.state.glob("gpl/*/peer/roster") if b"laptop" in path.read_bytes()])
        [roster] = one.state.glob("gpl/*/peer/roster")
        before_revocation = roster.read_bytes()
        two.worker.kill()
        two.worker.wait()
        ok(one, "revoke", "bob")
        for machine in (one, three):
            machine.worker.kill()
            machine.worker.wait()
        # As if lab1 had died before it saved the roster. Without a majority, it does not apply its log again.
        roster.write_bytes(before_revocation)
        two.work_on(wait=False)
        ok(two, "peers", "recover")
        one.work_on(wait=False)
        eventually(lambda: "has undone the revocation of bob" in one.said(), what="that lab1 finds the revocation")
        one.stop()
        start(one)
        eventually(lambda: b"was revoked" in laptop("status").stderr, what="that lab1 repeats the revocation")
