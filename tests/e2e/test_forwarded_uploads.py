"""A large upload continues to the likely worker before the job is submitted."""
import os

import pytest
from cluster import Cluster
from conftest import eventually
from members import ok


@pytest.fixture
def nodes(gpl, run):
    (run.base / "large").write_bytes(os.urandom(128 << 20))
    with Cluster(gpl, run.base, 0) as cluster:
        added = [cluster.add() for _ in range(3)]
        cluster.settle()
        yield added


def file_objects(node):
    return list((node.state() / "store/objects").glob("*.f"))


def test_the_worker_completes_the_forwarded_file_in_place(nodes, run):
    home, other, worker = nodes
    ok(home, "run", "--on", worker.name, "--data", run.base / "large", "--", "cmp", "large", run.base / "large")
    assert len(file_objects(worker)) == 1 and not file_objects(other)


def test_the_files_of_a_refused_job_are_forwarded_but_not_pinned(nodes, run):
    home, _, worker = nodes
    done = home("submit", "--on", worker.name, "--after", "999", "--data", run.base / "large", "--", "true")
    assert done.returncode == 125
    eventually(lambda: file_objects(worker))
    assert not os.listdir(worker.state() / "store/pins")


def test_a_stopped_target_does_not_hold_up_the_upload(nodes, run):
    home, _, worker = nodes
    worker.pause()
    try:
        done = home("submit", "--on", worker.name, "--after", "999", "--data", run.base / "large", "--", "true")
    finally:
        worker.resume()
    assert done.returncode == 125 and file_objects(home)


def test_forgetting_a_job_deletes_what_was_forwarded_to_a_machine_that_never_ran_it(nodes, run):
    _, home, worker = nodes  # The first one leads, so it keeps the second copy.
    first = home.submit("--", "sleep", "600")
    job = home.submit("--on", worker.name, "--after", str(first), "--data", run.base / "large", "--", "true")
    eventually(lambda: file_objects(worker))
    ok(home, "cancel", job, first)
    ok(home, "forget", "--everything", job)
    assert not any(file_objects(node) for node in nodes)


@pytest.mark.parametrize("is_entry", [False, True])
def test_the_worker_creates_small_files_before_the_job_exists(nodes, run, is_entry):
    home, other, worker = nodes
    (run.base / "set").mkdir()
    for number in range(200):
        (run.base / f"set/{number}").write_bytes(os.urandom(400_000))
    entry, options = worker if is_entry else home, ("--on", worker.name, "--data", run.base / "set")
    assert entry("submit", *options, "--after", "999", "--", "true").returncode == 125
    early = eventually(lambda: {path.stat().st_ino for path in worker.state().glob("store/early/*/*/*.400000")})
    assert not list(other.state().glob("store/early/*"))
    ok(entry, "run", *options, "--", "diff", "-r", "set", run.base / "set")
    assert early <= {path.stat().st_ino for path in worker.state().glob("unpacked/**/set/*")}
