"""The private queue imports old local runs, and the jobs of child peers."""
import fcntl
import json
import os
import shutil
import signal
import tarfile
import time

import pytest
from conftest import eventually
from processes import alive
from released_state import RELEASES, state_directory, succeed
from test_functions import script, with_package

IN_ALLOCATION = {"SLURM_JOB_ID": "7"}


@pytest.fixture
def old_runs(run):
    """From gpl 0.4.0: a run with files, a killed run, and a spawned value and a checkpoint that gpl leave kept."""
    succeed(run, "history")
    state = state_directory(run)
    with tarfile.open(RELEASES.parent / "local-runs-0.4.0.tar.xz") as archive:
        members = archive.getmembers()
        for member in members:
            member.uid, member.gid = os.geteuid(), os.getegid()
        archive.extractall(state, members, numeric_owner=True)
    time.sleep(0.02)
    next(state.glob("jobs/2/work/**/result")).touch()  # It must be newer than the start of its run.
    return state / "jobs"


def jobs(place):
    return {job["job"]: job for job in json.loads(succeed(place, "status", "--all", "--json"))["jobs"]}


def kill_everything():
    processes = [process.pid for process in alive()]
    for sent in (signal.SIGSTOP, signal.SIGKILL):
        for pid in processes:
            os.kill(pid, sent)
    eventually(lambda: not alive())


def test_old_local_runs_open_whole(run, old_runs):
    assert succeed(run, "history", "--quiet").split() == ["L1", "L2", "L4"]
    assert [run("wait", job).returncode for job in (1, 2, 3)] == [0, 125, 0]
    succeed(run, "get", "files", "--into", "1")
    assert (run.work / "1/link").read_text() == "content\n"
    assert "may be incomplete" in run("get", "killed", check=True, text=True).stderr
    assert (run.work / "result").read_text() == "half\n"
    succeed(run, "get", "last")
    assert [(run.work / "ck" / name).read_text() for name in ("large", "small")] == ["y\n" * 1_500_000, "s\n"]
    script(with_package(run), "", "assert gpulayer.job('L3').result(trust=True) == 3")
    [row] = json.loads(succeed(run, "compare", "L1", "--metrics", "metrics.json", "--json"))["runs"]
    assert row["metrics"] == {"loss": 1} and "COLOUR=green" in succeed(run, "status", "L1")
    assert run("rerun", "--as-it-was", "L1").returncode != 0
    succeed(run, "forget", "1")
    assert run("get", "1").returncode == 1
    assert not list(old_runs.glob("[0-9]*")) and succeed(run, "submit", "--", "true").strip() == "5"
    succeed(run, "wait", "5")


def test_damage_before_the_import_is_detected(run, old_runs):
    (old_runs / "1/files/changed").write_text("CONTENT\n")
    (old_runs / "1/files/emptied").write_text("")
    (old_runs / "1/files/removed").unlink()
    (old_runs / "2/order").write_text("")  # It was never synced.
    done = run("get", "L1", text=True)
    assert done.returncode == 1 and all(name in done.stderr for name in ("changed", "emptied", "removed")), done.stderr
    assert sorted(os.listdir(run.work)) == ["intact", "link", "metrics.json"]
    succeed(run, "get", "L2")
    assert (run.work / "result").read_text() == "half\n"


def test_a_running_queue_imports_a_run_once_it_has_ended(run, old_runs):
    directory = os.open(old_runs / "1", os.O_RDONLY)
    fcntl.flock(directory, fcntl.LOCK_EX)
    assert "not in the queue yet" in run("get", "1", text=True).stderr
    os.close(directory)
    assert "intact" in succeed(run, "ls", "1")


def test_a_run_whose_number_is_taken_gets_a_new_one(run, old_runs):
    shutil.copytree(old_runs / "1", run.base / "again", symlinks=True)
    succeed(run, "history")
    shutil.move(run.base / "again", old_runs / "1")
    assert [number for number, job in jobs(run).items() if job["name"] == "files"] == [1, 5]


def test_an_interrupted_import_is_repeated(run, old_runs):
    copies = old_runs.with_name("copies")
    copies.touch()  # The import then fails after the log has the job.
    assert list(jobs(run)) == [1, 2, 3, 4]
    kill_everything()
    copies.unlink()
    shutil.copytree(old_runs / "1", run.base / "again", symlinks=True)
    assert "intact" in succeed(run, "ls", "1")
    kill_everything()
    # This is the state after the files have moved, and before the deletion of their source.
    shutil.rmtree(run.base / "again/attempts/0.1.0/files")
    shutil.move(run.base / "again", old_runs / "1")
    succeed(run, "get", "1")
    assert (run.work / "intact").read_text() == "content\n" and list(jobs(run)) == [1, 2, 3, 4]


def test_the_jobs_of_child_peers_are_imported_whole(run):
    succeed(run, "run", "--", "true")
    (run.work / "input").write_text("source\n")
    command = "cat input; seq 9999 >&2; echo $COLOUR > model; mkdir ck; echo saved > ck/state; exit 3"
    assert run("run", "--out", "", "--name", "train", "--checkpoint", "ck", "--env", "COLOUR=green",
               "--", "sh", "-c", command, env=IN_ALLOCATION).returncode == 3
    run("run", "--array", "0-2", "--out", "out*", "--", "sh", "-c",
        "echo $GPL_TASK_ID | tee out$GPL_TASK_ID; [ $GPL_TASK_ID != 1 ]",
        env=IN_ALLOCATION)
    for restarts in (False, True):
        assert [job["name"] for job in jobs(run).values()][1] == "train"
        logs = run("logs", "train", text=True)
        assert logs.stdout == "source\n" and "\n9999\n" in logs.stderr
        assert succeed(run, "logs", "3.2") == "2\n"
        assert [run("wait", job).returncode for job in ("train", "3.0", "3.1")] == [3, 0, 1]
        assert "out1" in succeed(run, "ls", "last") and "input" in succeed(run, "ls", "--source", "train")
        succeed(run, "get", "train", "--into", f"got-{restarts}")
        assert (run.work / f"got-{restarts}/model").read_text() == "green\n"
        succeed(run, "worker", "stop")
    assert not list(run.state.glob("gpl/*/scratch/*"))
    (run.work / "input").unlink()
    succeed(run, "rerun", "--as-it-was", "--resume", "train")
    assert run("wait", "last").returncode == 3
    logs = run("logs", "last", text=True)
    assert logs.stdout == "source\n" and "File exists" in logs.stderr


def test_a_killed_child_peer_loses_no_file(run):
    client = run.start("run", "--", "sh", "-c", "echo half > result; echo ready; exec sleep 600", env=IN_ALLOCATION)
    assert client.stdout.readline() == b"ready\n"
    kill_everything()
    client.communicate()
    assert run("wait", "last").returncode == 125
    assert succeed(run, "logs", "last") == "ready\n"
    succeed(run, "get", "last")
    assert (run.work / "result").read_text() == "half\n"


def test_a_cluster_that_was_the_private_queue_has_its_jobs(run):
    succeed(run, "run", "--", "echo", "private")
    succeed(run, "worker", "--detach")
    try:
        succeed(run, "run", "--", "true")
        assert succeed(run, "logs", "L1") == "private\n"
        assert run("forget", "L2").returncode == 1
    finally:
        succeed(run, "worker", "stop")
