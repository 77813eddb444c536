"""A Python call's files are visible while it runs, and outlive its keeper and its machine's power."""
import contextlib
import fcntl
import os
import signal
import sys

import pytest
from cluster import Cluster, Node
from conftest import eventually
from members import ok
from power import KEEP_JOURNAL, Disk
from test_functions import script, with_package


TRAINING = """import os, time
def train(seconds):
    if seconds:
        with open("model.pt", "w") as file:
            file.write("weights"), file.flush(), os.fsync(file.fileno())
        print("saved")
        time.sleep(seconds)
def steps(seconds): yield train(seconds)
"""
CALLS = {"call": "function(t.train).remote(n)", "map": "list(function(t.train).map([n]))",
         "spawn": "function(t.train).spawn(n).result()", "stream": "list(function(t.steps).stream(n))"}


@contextlib.contextmanager
def started(place, *words, **options):
    process = place.start(*words, **options)
    try:
        yield
    finally:
        process.kill()
        process.communicate()


@contextlib.contextmanager
def training(place, kind, is_warm):
    """Yields the number of a job that has written model.pt and keeps running."""
    (with_package(place).work / "t.py").write_text(TRAINING)
    program = f"import t\nfrom gpulayer import function\nfor n in {[0] * is_warm + [600]}: {CALLS[kind]}"
    job = str(1 + is_warm)

    def has_saved():
        done = place("logs", job)
        return b"saved" in done.stdout + done.stderr
    with started(place, command=[sys.executable, "-c", program]):
        eventually(has_saved)
        yield job


@pytest.mark.parametrize("kind, is_warm", [("call", True), ("map", False), ("spawn", False), ("stream", True)])
def test_the_files_of_a_call_are_visible_and_survive_a_killed_keeper(peer, run, kind, is_warm):
    with training(run, kind, is_warm) as job:
        assert "model.pt" in ok(run, "ls", job)
        assert ok(run, "exec", job + ".0" * (kind == "map"), "cat", "model.pt") == "weights"
        ok(run, "get", job, "--into", "live")
        with started(run, "get", "--follow", job, "--into", "followed"):
            eventually((run.work / "followed/model.pt").exists)
        os.kill(peer.keeper(), signal.SIGKILL)
        run("wait", job)
    ok(run, "get", job, "--into", "after")
    assert {(run.work / each / "model.pt").read_text() for each in ("live", "followed", "after")} == {"weights"}
    eventually(lambda: not list(peer.state().glob("attempts/.py-*")))


@pytest.mark.parametrize("order", ["unsynced", "missing"])
def test_a_synced_file_survives_a_power_cut_that_takes_the_launch_spec(gpl, tmp_path, order):
    node = Node(gpl, tmp_path / "lab1", "lab1")
    disk = Disk(node.place.state, tmp_path / "image")
    with contextlib.ExitStack() as stack:
        stack.callback(disk.unmount)
        stack.enter_context(Cluster(gpl, tmp_path, 0)).add(node=node)
        with training(node.place, "spawn", True) as job:
            disk.cut(KEEP_JOURNAL)
            node.lose()
        disk.restore()
        attempt = max(node.state().glob("attempts/[0-9]*"))
        if order == "missing":
            (attempt / "order").unlink()
        # The lock delays the keeper's report of the loss until the worker runs jobs again.
        lock = os.open(attempt, os.O_RDONLY)
        try:
            fcntl.flock(lock, fcntl.LOCK_EX)
            node.boot()
            ok(node, "run", "--", "true")
        finally:
            os.close(lock)
        node("wait", job)
        assert "its machine was restarted" in ok(node, "status", job)
        node.restart(wait=True)
        assert b"may be incomplete" in node("get", job).stderr
        assert (node.place.work / "model.pt").read_text() == "weights"


def test_a_warm_interpreter_keeps_its_real_paths(peer, run):
    (run.work / "later.py").write_text("text = 'imported later'\n")
    script(with_package(run), """
        import pathlib
        PATHS = [pathlib.Path(__file__).resolve().parent, os.getcwd()]
        @gpulayer.function(out="*.txt")
        def write(name):
            assert {str(path) for path in PATHS} == {os.getcwd()}
            (PATHS[0] / name).write_text(__import__("later").text if name == "b.txt" else "")
            os.symlink(PATHS[0] / name, "link-" + name)
            return os.getpid()
        """, """
        assert write.remote("a.txt") == write.remote("b.txt")
        assert os.readlink("link-b.txt") == "b.txt" and open("b.txt").read() == "imported later"
        """)
