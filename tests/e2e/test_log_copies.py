"""Second copies of job output: it survives its worker, and missing output is named."""
import itertools
import os
import shutil

import pytest
from capabilities import needs
from cluster import Cluster, numbers
from conftest import eventually

pytestmark = needs("uts_namespace")


@pytest.fixture
def three(run, gpl):
    with Cluster(gpl, run.base, 3) as cluster:
        yield cluster


def check_copies(cluster, node, *jobs):
    cluster.quiesce()
    assert [node.job(job)["output_copies"] for job in jobs] == [2] * len(jobs)


def finish(node, *words):
    job = node.submit(*words)
    assert node("wait", str(job)).returncode == 0
    return job


def logs(node, *words):
    done = node("logs", *map(str, words))
    assert done.returncode == 0, done.stderr.decode()
    return sorted(done.stdout.decode().splitlines())


def destroy(node):
    node.lose()
    shutil.rmtree(node.state())


def remove(asked, node):
    eventually(lambda: asked("peers", "forget", node.name).returncode == 0, 30, "that the peer can be removed")
    eventually(lambda: node.name not in asked.peers(), 30, "that the peer is removed")


def test_logs_of_every_kind_of_job_survive_their_worker(three):
    home, (worker, third) = three.leader(), three.followers()
    single = finish(worker, "--on", worker.name, "--", "seq", "0", "99999")  # its home peer is the worker
    array = finish(home, "--on", worker.name, "--array", "0-19", "--", "sh", "-c", "[ $GPL_TASK_ID = 7 ] || echo task")
    gang = finish(home, "--nodes", "3", "--", "hostname")
    check_copies(three, third, single, array, gang)
    expected = {job: logs(third, job) for job in (array, gang)}
    assert expected[array] == sorted(f"[{task}] task" for task in range(20) if task != 7)
    assert sorted(line.split()[1] for line in expected[gang]) == ["lab1", "lab2", "lab3"]

    def check():
        for node in (home, third):
            assert node("logs", str(single)).stdout == numbers(0, 100000)
            assert logs(node, "--tail", "1", single) == ["99999"]
            assert logs(node, f"{array}.3") == ["task"]
            for job, lines in expected.items():
                assert logs(node, job) == logs(node, "-f", job) == lines

    check()
    destroy(worker)
    check()
    remove(home, worker)
    check()


def test_output_without_a_copy_is_named(run, gpl):
    with Cluster(gpl, run.base, 2) as two:
        home, worker = two.nodes
        blocker = home.state() / "mirrors"
        blocker.rmdir()
        blocker.touch()  # no copy can be stored
        job = finish(home, "--on", worker.name, "--array", "0-3", "--", "sh", "-c", "[ $GPL_TASK_ID = 2 ] || echo task")
        assert logs(home, job) == ["[0] task", "[1] task", "[3] task"]
        assert home.job(job)["output_copies"] == 1

        destroy(worker)
        done = home("logs", str(job))
        assert done.returncode == 125
        assert f"tasks 0-1,3 of job {job} is on lab2, which is unreachable" in done.stderr.decode()
        remove(home, worker)
        done = home("logs", str(job))
        assert done.returncode == 125
        assert f"tasks 0-1,3 of job {job} was lost with machine lab2" in done.stderr.decode()
        assert logs(home, f"{job}.2") == []


def test_a_home_peer_that_cannot_store_a_copy_reads_from_the_worker(run, gpl):
    with Cluster(gpl, run.base, 2) as two:
        home, worker = two.nodes
        blocker = home.state() / "mirrors"
        blocker.rmdir()
        blocker.touch()
        assert logs(home, finish(home, "--on", worker.name, "--", "echo", "task")) == ["task"]


@pytest.mark.skipif(len(os.sched_getaffinity(0)) < 2, reason="needs two CPUs")
def test_the_output_of_tasks_that_a_lost_worker_never_finished_is_named(run, gpl):
    with Cluster(gpl, run.base, 2) as two:
        home, worker = two.nodes
        script = ("--on", worker.name, "--on-loss", "fail", "--", "sh", "-c", "echo task; exec sleep 600")
        lost, cancelled = home.submit(*script), home.submit("--array", "0", *script)
        eventually(lambda: all(b"task" in home("logs", str(job)).stdout for job in (lost, cancelled)), 20)
        destroy(worker)
        assert home("cancel", str(cancelled)).returncode == 0
        remove(home, worker)
        for job, follow in itertools.product((lost, cancelled), ([], ["-f"])):
            done = home("logs", *follow, str(job))
            assert done.returncode == 125 and b"was lost with machine lab2" in done.stderr, (job, follow)


def test_a_lost_copy_is_replaced_but_a_forgotten_one_is_not(three):
    worker, (holder, third) = three.leader(), three.followers()
    kept, forgotten = (finish(holder, "--on", worker.name, "--array", "0-2", "--", "echo", "task") for _ in range(2))
    check_copies(three, worker, kept, forgotten)
    assert worker("forget", "--everything", str(forgotten)).returncode == 0
    three.quiesce()
    assert worker.job(forgotten)["output_copies"] == 1

    destroy(holder)
    remove(worker, holder)
    check_copies(three, worker, kept)
    assert sum(path.read_bytes().count(b"task\n") for path in third.state().glob("mirrors/*/*")) == 3
    done = third("logs", str(forgotten))
    assert (done.returncode, done.stdout) == (125, b"")
    assert f"tasks 0-2 of job {forgotten} is no longer stored" in done.stderr.decode()


def test_an_attached_array_keeps_all_its_logs(run, gpl):
    with Cluster(gpl, run.base, 1) as one:
        [node] = one.nodes
        assert node("run", "--no-stage", "--array", "1-1010", "--", "echo", "task", timeout=120).returncode == 0
        assert len(logs(node, "last")) == 1010
