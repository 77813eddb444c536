"""After an upgrade, a new keeper gets the new jobs while the earlier one finishes its own."""
import contextlib
import os
import select
import signal
import socket
import threading
import time

import pytest
from capabilities import needs
from cluster import NAMED, Cluster, Node
from conftest import eventually, worker_cpus
from gates import Gate
from members import ok
from processes import alive
from test_assign_ahead import Slot


class OtherBuild(threading.Thread):
    """Takes a keeper's socket, and relays it with another version in the keeper's hello."""

    def __init__(self, path, own_version, version, protocol):
        super().__init__(daemon=True)
        self.real = str(path.rename(path.with_name(version)))
        self.own_version, self.version = own_version.encode(), version.ljust(len(own_version), "0").encode()
        self.protocols = bytes([protocol] * 2)
        self.listener = socket.create_server(str(path), family=socket.AF_UNIX)
        self.start()

    def run(self):
        with self.listener:
            while True:
                with self.listener.accept()[0] as peer, socket.socket(socket.AF_UNIX) as keeper:
                    if keeper.connect_ex(self.real):
                        return self.listener.close()
                    with contextlib.suppress(ConnectionError):
                        self.relay(peer, keeper)

    def relay(self, peer, keeper):
        hello = keeper.recv(1024).replace(self.own_version, self.version, 1)
        peer.sendall(hello.replace(b"\x0c\x0c", self.protocols, 1))
        keeper.sendall(peer.recv(1024).replace(self.protocols, b"\x0c\x0c", 1))
        while True:
            for source in select.select([peer, keeper], [], [])[0]:
                if not (data := source.recv(65536)):
                    return
                (keeper if source is peer else peer).sendall(data)


class Machine:
    def __init__(self, node, *options):
        self.node, self.options = node, options
        self.version = ok(self.node, "--version").split()[1]
        self.shown_version = "0.0.1".ljust(len(self.version), "0")
        self.earlier = []

    def keepers(self):
        own = self.node.others()
        return {process.pid for process in alive() if process.name == "gpl-keeper" and process.pid in own}

    def make_keeper_old(self, protocol=12):
        """Kills the peer. Returns its keeper, which will seem to be of gpl 0.0.1, 0.0.2, ..."""
        [keeper] = self.keepers() - set(self.earlier)
        self.node.kill()
        name = f"keeper.{len(self.earlier)}.sock" if self.earlier else "keeper.sock"
        self.earlier.append(keeper)
        OtherBuild(self.node.state() / name, self.version, f"0.0.{len(self.earlier)}", protocol)
        return keeper

    def upgrade(self):
        keeper = self.make_keeper_old()
        self.node.restart(*self.options, wait=True)
        eventually(lambda: self.node.peers()["lab1"]["keeper_version"] == self.shown_version)
        return keeper

    def start(self, name):
        """Returns a running job, and the gate after which it exits with 7."""
        gate = Gate(self.node.place, name)
        job = str(self.node.submit("--", "sh", "-c",
                                   f"echo before; {gate.wait}; echo after; exit 7"))
        eventually(lambda: ok(self.node, "logs", job) == "before")
        return job, gate

    def finish(self, job, gate):
        gate.open()
        assert self.node("wait", job).returncode == 7
        assert ok(self.node, "logs", job) == "before\nafter"

    def keeper_of_a_new_job(self):
        return int(ok(self.node, "run", "--", "sh", "-c", "cut -d' ' -f4 /proc/$PPID/stat"))

    def journals(self):
        return sorted(path.name for path in (self.node.state() / "attempts").glob("exits*"))


@pytest.fixture
def cluster(run, gpl):
    with Cluster(gpl, run.base, 0) as made:
        yield made


@pytest.fixture
def machine(cluster):
    if worker_cpus() < 2:
        pytest.skip("needs two CPUs")
    return Machine(cluster.add())


def test_a_new_job_gets_the_new_keeper_while_the_old_one_finishes_its_jobs(machine):
    node = machine.node
    ok(node, "wait", ended := ok(node, "submit", "--", "seq", "10000"))
    (job, gate), (cancelled, _) = machine.start("job"), machine.start("cancelled")
    old = machine.upgrade()
    assert ok(node, "exec", "-i", job, "--", "cat", input=b"inside") == "inside"
    ok(node, "cancel", cancelled)
    assert node("wait", cancelled).returncode == 130
    new = machine.keeper_of_a_new_job()
    assert machine.keepers() == {old, new} and new != old

    later, later_gate = machine.start("later")
    exec_gate = Gate(node.place, "exec")
    with (node.place.start("exec", later, "--", "sh", "-c", f"echo in; {exec_gate.wait}; echo out") as command,
          node.place.start("logs", "-f", job) as follower):
        assert (command.stdout.readline(), follower.stdout.readline()) == (b"in\n", b"before\n")
        machine.finish(job, gate)
        assert follower.communicate(timeout=30)[0] == b"after\n"
        eventually(lambda: machine.keepers() == {new} and machine.journals() == ["exits.1"])
        exec_gate.open()
        assert command.communicate(timeout=30)[0] == b"out\n" and command.returncode == 0
    machine.finish(later, later_gate)
    assert ok(node, "logs", ended).split()[-1] == "10000"
    eventually(lambda: node.peers()["lab1"]["keeper_version"] == machine.version)

    # The next keeper has the usual names again.
    os.kill(new, signal.SIGTERM)
    eventually(lambda: machine.journals() == ["exits"])
    assert ok(node, "logs", job) == "before\nafter" and ok(node, "logs", ended).split()[-1] == "10000"


@pytest.mark.parametrize("victim", ["peer", "old keeper", "new keeper", "machine"])
def test_a_kill_loses_only_the_running_jobs_of_its_victim(machine, victim):
    node = machine.node
    early, old_job = machine.start("early"), machine.start("old")
    old = machine.upgrade()
    machine.finish(*early)
    new_job = machine.start("new")
    [new] = machine.keepers() - {old}
    if victim == "peer":
        node.restart(wait=True)
    elif victim == "machine":
        node.lose()
        node.boot()
    else:
        os.kill(old if victim == "old keeper" else new, signal.SIGKILL)
    for owner, (job, gate) in {"old keeper": old_job, "new keeper": new_job}.items():
        if victim in (owner, "machine"):
            assert node("wait", job).returncode == 125 and ok(node, "logs", job) == "before"
    for owner, job in {"old keeper": old_job, "new keeper": new_job}.items():
        if victim not in (owner, "machine"):
            machine.finish(*job)
    machine.finish(*early)
    assert machine.keeper_of_a_new_job() != old
    eventually(lambda: len(machine.keepers()) == len(machine.journals()) == 1)
    eventually(lambda: not any(node.place.tmp.iterdir()))


@needs("tmpfs")
def test_the_old_keepers_jobs_can_be_cancelled_on_a_full_disk(cluster):
    node = Node(cluster.gpl, cluster.base / "lab1", "lab1")
    node.place.command("mount", "-t", "tmpfs", "-o", "size=256m,mode=700", "none", node.place.state, check=True)
    try:
        machine = Machine(cluster.add(node=node))
        job, _ = machine.start("old")
        machine.make_keeper_old()
        # The test's clients have another host name, which the worker could not correct on a full disk.
        node.place.command(*NAMED, node.name, node.place.gpl, "worker", "--log", node.place.work)
        for spare in node.state().glob("peer/log/spare-*"):  # The next peer would make room by deleting it.
            spare.unlink()
        with open(node.place.state / "filler", "wb", buffering=0) as filler:
            # The old keeper releases its reserve when it notices that the disk is full.
            for _ in range(3):
                with pytest.raises(OSError):
                    while True:
                        filler.write(bytes(1 << 16))
                time.sleep(1)
        node.restart(wait=True)
        eventually(lambda: len(machine.keepers()) == 2)
        assert (node.state() / "attempts" / "exits.1").stat().st_size == 0
        ok(node, "cancel", job)
        assert node("wait", "--timeout", "30s", job).returncode == 130
        (node.place.state / "filler").unlink()
        assert ok(node, "run", "--", "echo", "again") == "again"
    finally:
        node.end()
        node.place.command("umount", "-l", node.place.state, check=True)


def test_an_outcome_that_no_peer_has_heard_survives_the_old_keeper(machine):
    job, gate = machine.start("old")
    old = machine.upgrade()
    later = machine.start("new")
    machine.node.kill()
    gate.open()
    eventually(lambda: old not in machine.keepers())
    machine.node.restart(wait=True)
    machine.finish(job, gate)
    machine.finish(*later)


def test_three_keepers_coexist_after_two_upgrades(machine):
    jobs = []
    for name in ("first", "second"):
        jobs.append(machine.start(name))
        machine.upgrade()
    eventually(lambda: machine.journals() == ["exits", "exits.1", "exits.2"])
    for count, job in zip((2, 1), jobs):
        machine.finish(*job)
        eventually(lambda: len(machine.keepers()) == len(machine.journals()) == count)
        assert machine.keeper_of_a_new_job() not in machine.earlier


def test_the_rest_of_an_assignment_runs_once_and_never_beside_the_old_keepers_task(cluster):
    machine = Machine(cluster.add(options=("--cpus", "1")), "--cpus", "1")
    node, gate, log = machine.node, Gate(machine.node.place), machine.node.place.base / "ran"
    (node.place.work / "input").write_text("The waiting tasks need files.")
    job = ok(node, "submit", "--array", "1-300", "--", "sh", "-c",
             f"mkdir {log}.lock || exit 1; echo $GPL_TASK_ID >>{log}; "
             f"if [ $GPL_TASK_ID = 200 ]; then {gate.wait}; fi; rmdir {log}.lock")
    eventually(lambda: log.exists() and "200" in log.read_text().split())
    machine.upgrade()
    eventually(lambda: len(list((node.state() / "attempts").glob("[0-9]*"))) == 1)
    gate.open()
    ok(node, "wait", job)
    assert sorted(map(int, log.read_text().split())) == list(range(1, 301))


def test_jobs_that_were_assigned_ahead_wait_for_the_old_keepers_job(cluster):
    slot = Slot(cluster, "--assign-ahead")
    eventually(slot.was_filled)
    Machine(slot.node, "--cpus", "1").upgrade()
    eventually(lambda: set(slot.states()) == {"queued"})
    assert slot.ran() == [slot.first]
    slot.gate.open()
    ok(slot.node, "wait", *map(str, slot.jobs))
    assert sorted(slot.ran()) == [slot.first, *slot.jobs]


def test_a_keeper_of_an_older_protocol_must_be_idle(machine):
    node = machine.node
    job, gate = machine.start("old")
    old = machine.make_keeper_old(protocol=11)
    refused = node("worker")
    assert refused.returncode != 0
    assert f"of gpl {machine.shown_version} is still running job {job}." in refused.stderr.decode()
    assert machine.keepers() == {old} and machine.journals() == ["exits"]

    # A keeper stays for as long as it has a peer, and accepts its own hello as a peer's.
    with socket.socket(socket.AF_UNIX) as peer:
        peer.connect(str(node.state() / "0.0.1"))
        peer.sendall(peer.recv(1024))
        journal = node.state() / "attempts" / "exits"
        before = journal.read_bytes()
        gate.open()
        eventually(lambda: journal.read_bytes() != before and len(node.others()) <= 2)
        node.restart(wait=True)
    assert "which had no running jobs" in node.log.read_text() and old not in machine.keepers()
    machine.finish(job, gate)
