"""gpl ls, and gpl get with --follow, --in-place and --per-task."""
import contextlib
import json
import os
import pathlib
import select
import signal
import socket
import tempfile
import threading

import pytest
from cluster import Cluster
from conftest import eventually
from gates import Gate
from members import ok, refused


class Link:
    """A TCP proxy that counts the bytes of both directions, and can drop its connection in mid-transfer."""

    def __init__(self, target):
        self.target, self.bytes, self.drop_at = target, 0, None
        self.listener = socket.create_server(("127.0.0.1", 0))
        self.address = f"127.0.0.1:{self.listener.getsockname()[1]}"
        threading.Thread(target=self._serve, daemon=True).start()

    def _serve(self):
        host, port = self.target.rsplit(":", 1)
        while self.listener.fileno() >= 0:
            with contextlib.suppress(OSError), self.listener.accept()[0] as client:
                with socket.create_connection((host, int(port))) as server:
                    self._relay(client, server)

    def _relay(self, client, server):
        while self.drop_at is None or self.bytes < self.drop_at:
            side = select.select([client, server], [], [])[0][0]
            if not (data := side.recv(1 << 16)):
                return
            self.bytes += len(data)
            (server if side is client else client).sendall(data)
        self.drop_at = None


@pytest.fixture(scope="module")
def lab(gpl):
    with tempfile.TemporaryDirectory(prefix="gpl-e2e-") as base, Cluster(gpl, pathlib.Path(base), 2) as cluster:
        yield cluster


@pytest.fixture
def node(lab, request):
    """The client's machine, in an empty directory. Jobs run on the other one."""
    home = lab.nodes[0]
    home.place.work = home.place.base / request.node.name
    home.place.work.mkdir()
    yield home
    home("cancel", "all")


class Job:
    """A job on lab2 that the test makes write files, and that ends with `last` when the test allows it."""

    def __init__(self, node, *options, last="true"):
        self.node, self.work = node, node.place.work
        self.gate = Gate(node.place, self.work.name + ".gate")
        self.id = str(node.submit("--on", "lab2", *options, "--", "sh", "-c", f"{self.gate.wait}; {last}"))

    def do(self, script):
        eventually(lambda: self.node.runs(self.id))
        return ok(self.node, "exec", self.id, "--", "sh", "-c", script)

    def end(self):
        self.gate.open()
        ok(self.node, "wait", self.id)


@contextlib.contextmanager
def following(node, *words):
    with node.place.start("get", "--follow", *words) as process:
        try:
            yield process
        finally:
            process.kill()


def finish(process, code=0):
    errors = process.communicate(timeout=60)[1].decode()
    assert process.returncode == code, errors
    return errors


def arrives(path, content):
    eventually(lambda: path.is_file() and path.read_bytes() == content)


def names_in(directory):
    return sorted(str(path.relative_to(directory)) for path in directory.rglob("*"))


def stored_bytes(node):
    return int(node.place.command("du", "-sb", "--exclude=wal", node.state()).stdout.split()[0])


def listed(node, *words):
    return [(row["task"], row["path"], row["bytes"]) for row in json.loads(ok(node, "ls", "--json", *words))["files"]]


def test_ls_lists_a_running_and_an_ended_job(node):
    job = Job(node)
    assert listed(node, job.id) == []
    job.do("mkdir d; echo 12 > d/a; ln -s d/a link; touch '\x1b[2J'")
    assert listed(node, job.id, "d", "l*") == [(0, "d/a", 3), (0, "link", None)]
    job.end()
    table = ok(node, "ls", job.id)
    assert "3 B" in table and "[2J" in table and "\x1b" not in table
    assert "no matching output files" in refused(node, "ls", job.id, "other")
    assert names_in(job.work) == []


def test_ls_and_in_place_serve_local_runs(node):
    log = node.place.work / "log"
    log.write_text("one\n")
    with log.open() as reader:
        ok(node, "run", "--out", "", "--local", "--", "sh", "-c", "echo two >> log")
        assert listed(node, "--local", "last") == [(0, "log", 8)]
        ok(node, "get", "--in-place", "--local", "last")
        assert reader.read() == "one\ntwo\n"


def test_per_task_separates_the_files_of_an_array(node):
    job = Job(node, "--array", "0-2", last="echo $GPL_TASK_ID > m")
    with following(node, job.id, "--per-task", "--into", "all") as process:
        job.end()
        finish(process)
    assert [(job.work / f"all/{job.id}.{task}/m").read_text() for task in range(3)] == ["0\n", "1\n", "2\n"]
    assert listed(node, f"{job.id}.1-2") == [(1, "m", 2), (2, "m", 2)]
    assert "--per-task" in refused(node, "get", f"{job.id}.0-2")


def test_follow_sends_only_what_grew_from_queued_to_ended(node, lab):
    first = os.urandom(5_000_000)
    (node.place.base / "first").write_bytes(first)
    ok(node, "peers", "drain", "lab2")
    job, link = Job(node, "--allow-pending", last="printf end >> log"), Link(node.address())
    log = job.work / "log"
    stored = stored_bytes(lab.nodes[1])
    with link.listener, following(node, "--peers", link.address, job.id) as process:
        assert b"following" in process.stderr.readline()
        ok(node, "peers", "resume", "lab2")
        job.do(f"cp {node.place.base}/first log")
        arrives(log, first)
        with log.open("rb") as reader:
            before = link.bytes
            job.do("printf more >> log")
            arrives(log, first + b"more")
            assert stored_bytes(lab.nodes[1]) - stored < 2 * len(first)
            job.end()
            finish(process)
            assert reader.read() == first + b"moreend"
    assert before > len(first) and link.bytes - before < 100_000
    assert names_in(job.work) == ["log"]


def test_follow_continues_after_a_dropped_link_and_a_restarted_worker(node, lab):
    content = os.urandom(2_000_000)
    (node.place.base / "content").write_bytes(content)
    job, link = Job(node, last="printf end >> log"), Link(node.address())
    job.do(f"cp {node.place.base}/content log")
    link.drop_at = 1_500_000
    with link.listener, following(node, "--peers", link.address, job.id) as process:
        arrives(job.work / "log", content)
        assert link.drop_at is None
        lab.nodes[1].restart()
        job.end()
        finish(process)
    assert (job.work / "log").read_bytes() == content + b"end"


def test_follow_deletes_only_its_own_copies_of_deleted_files(node):
    (node.place.work / "input").write_text("mine")
    job = Job(node, last="rm -r old edited input; mv z.tmp z")
    job.do("mkdir old; echo 1 | tee old/ckpt edited input z.tmp")
    with following(node, job.id) as process:
        arrives(job.work / "z.tmp", b"1\n")
        (job.work / "edited").write_text("mine")
        job.end()
        finish(process)
    assert names_in(job.work) == ["edited", "input", "z"]


def test_follow_takes_the_files_of_a_retry_and_warns_of_a_restarted_log(node):
    job = Job(node, "--retries", "1", "--checkpoint", "ckp?",
              last="[ -e ckpt/log.csv ] || { echo 1 > ckpt/log.csv; exit 1; }; "
                   "echo 2 | tee -a log.csv ckpt/log.csv model")
    job.do("mkdir -p ckpt; echo first | tee log.csv model")
    with following(node, job.id) as process:
        arrives(job.work / "log.csv", b"first\n")
        job.end()
        assert "warning: log.csv has only what the last attempt wrote" in finish(process)
    assert [(job.work / name).read_text() for name in ("log.csv", "ckpt/log.csv")] == ["2\n", "1\n2\n"]


def test_interrupting_follow_leaves_the_job_running(node):
    job = Job(node)
    job.do("echo 1 > log")
    with following(node, job.id) as process:
        arrives(job.work / "log", b"1\n")
        process.terminate()
        assert process.wait(timeout=30) in (-signal.SIGTERM, 128 + signal.SIGTERM)
    assert node.runs(job.id) and names_in(job.work) == ["log"]


@pytest.mark.parametrize("ends", [False, True])
def test_in_place_replaces_a_file_that_did_not_only_grow(node, ends):
    job = Job(node)
    job.do("seq 200000 | tee grown patched same-size > truncated")
    ok(node, "get", job.id)
    sums = job.do("echo more | tee -a grown >> patched; seq 3 > truncated; for f in patched same-size; do "
                  "printf x | dd of=$f bs=1 seek=500000 conv=notrunc; done; cksum *")
    if ends:
        job.end()
    inode = (job.work / "grown").stat().st_ino
    ok(node, "get", "--in-place", job.id)
    assert node.place.bash("cksum *").stdout.decode().strip() == sums
    assert (job.work / "grown").stat().st_ino == inode


def test_in_place_changes_no_other_name_and_no_edit(node):
    job = Job(node)
    work, outside = job.work, node.place.base / "outside"
    job.do("mkdir d; seq 2 | tee hard soft d/log edited")
    ok(node, "get", job.id)
    (work / "d").rename(outside)
    (work / "d").symlink_to(outside)
    os.link(work / "hard", outside / "hard")
    (work / "soft").rename(outside / "soft")
    (work / "soft").symlink_to(outside / "soft")
    (work / "edited").write_text("1\n")
    job.do("echo 3 | tee -a hard soft d/log edited")
    assert "symbolic link" in refused(node, "get", "--in-place", job.id)
    assert {path.read_text() for path in outside.iterdir()} == {"1\n2\n"}
    assert [(work / name).read_text() for name in ("hard", "edited")] == ["1\n2\n3\n", "1\n"]
    with (outside / "log").open() as reader:
        ok(node, "get", "--in-place", "--force", job.id, "d", "soft")
        assert reader.read() == "1\n2\n3\n" and (outside / "soft").read_text() == "1\n2\n"
