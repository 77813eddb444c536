"""Lost copies are replaced, gpl leave hands its data over, and partial results are reported."""
import pytest
from capabilities import needs
from cluster import Cluster
from conftest import eventually
from continuity import without_copies
from members import ok, refused

pytestmark = needs("uts_namespace")

READ_INPUTS = ("--secret", "TOKEN", "--", "sh", "-c", "cat input; echo $TOKEN")


@pytest.fixture
def cluster(gpl, run):
    with Cluster(gpl, run.base, 1) as made:
        yield made


def submit_held_job(node):
    (node.place.work / "input").write_text("file\n")
    job = node.submit("--allow-pending", "--on", "lab3", *READ_INPUTS, env={"TOKEN": "secret"})
    ok(node, "hold", job)
    return job


def check_copies(cluster, node, job):
    cluster.quiesce()
    assert (node.job(job)["output_copies"], node.job(job)["file_copies"]) == (2, 2)


def downloaded(node, job, *patterns):
    ok(node, "get", job, *patterns, "--into", "got")
    directory = node.place.work / "got"
    return {str(path.relative_to(directory)): path.read_text() for path in directory.rglob("*") if path.is_file()}


def test_everything_survives_when_the_machines_leave_in_turn(cluster):
    [lab1] = cluster.nodes
    ended = lab1.submit("--checkpoint", "ckpt", "--out", "model", "--", "sh", "-c",
                        "echo log; echo m > model; echo u > undeclared; mkdir ckpt; echo c > ckpt/last")
    ok(lab1, "wait", ended)
    held = submit_held_job(lab1)
    lab2 = cluster.add()
    cluster.settle()
    lab3 = cluster.add()
    cluster.settle()
    for node in (lab1, lab2):
        done = node("leave")
        assert done.returncode == 0 and b"warning" not in done.stderr, done.stderr.decode()
        node.process.wait(30)

    assert downloaded(lab3, ended) == {"model": "m\n", "undeclared": "u\n", "ckpt/last": "c\n"}
    assert ok(lab3, "logs", ended) == "log"
    ok(lab3, "release", held)
    assert ok(lab3, "attach", held).split() == ["file", "secret"]


def test_a_surviving_copy_is_copied_again(cluster):
    [lab1] = cluster.nodes
    lab2 = cluster.add()
    cluster.settle()
    job = lab1.submit("--on", "lab2", "--out", "model", "--", "sh", "-c", "echo log; echo m > model")
    ok(lab1, "wait", job)
    check_copies(cluster, lab1, job)
    lab2.lose()
    eventually(lambda: lab1("peers", "forget", "lab2").returncode == 0, 30)
    lab3 = cluster.add()
    cluster.settle(2)
    check_copies(cluster, lab3, job)
    lab1.stop()
    assert downloaded(lab3, job) == {"model": "m\n"}
    assert ok(lab3, "logs", job) == "log"


def test_leave_refuses_to_strand_a_job(cluster):
    [lab1] = cluster.nodes
    ended = lab1.submit("--", "echo", "log")
    ok(lab1, "wait", ended)
    lab2 = cluster.add()
    cluster.settle()
    eventually(lambda: lab1.job(ended)["output_copies"] == 2, 30)
    lab2.stop()
    held = submit_held_job(lab1)
    eventually(lambda: lab1.peers()["lab2"]["state"] != "up" and lab1.status()["single_copies"] == 1, 30)
    assert "with only one copy: 1." in ok(lab1, "status")
    assert "gpl_cluster_single_copies 1" in ok(lab1, "metrics")

    message = refused(lab1, "leave")
    assert f"the input files and secrets of job {held}" in message and "--force" in message
    assert f"job {ended}" not in message
    assert lab1.job(held)["state"] == "held"


def test_a_forced_leave_names_what_it_deletes(cluster):
    [lab1] = cluster.nodes
    lab2 = cluster.add()
    cluster.settle()
    lab3 = cluster.add()
    cluster.settle()
    # The state directory's file system is shared, so a file in its place stands for a full disk.
    for node in (lab1, lab3):
        (node.state() / "copies").write_text("")
    producer = lab2.submit("--on", "lab2", "--", "sh", "-c", "echo data > mid")
    ok(lab2, "wait", producer)
    lab1.submit("--allow-pending", "--on", "lab9", "--data", f"{producer}:mid", "--", "cat", "mid")
    assert f"output files of job {producer}, which another job needs" in refused(lab2, "leave")
    done = lab2("leave", "--force")
    assert done.returncode == 0 and f"could take output files of job {producer}" in done.stderr.decode()


def test_the_files_of_an_earlier_attempt_are_copied(cluster):
    [lab1] = cluster.nodes
    lab2 = cluster.add()
    cluster.settle()
    job = lab1.submit("--on", "lab2", "--retries", "1", "--out", "out", "--", "sh", "-c",
                      "mkdir out; echo log | tee out/$GPL_ATTEMPT; [ $GPL_ATTEMPT = 2 ]")
    ok(lab1, "wait", job)
    check_copies(cluster, lab1, job)
    lab2.stop()
    assert sorted(downloaded(lab1, job)) == ["out/1", "out/2"]


def test_a_job_waits_for_its_input_in_the_queue_and_names_the_machine(cluster):
    [lab1] = cluster.nodes
    lab2 = cluster.add()
    cluster.settle()
    with without_copies(lab1):
        producer = lab1.submit("--on", "lab2", "--", "sh", "-c", "echo data > mid")
        ok(lab1, "wait", producer)
        lab2.stop()
    job = lab1.submit("--on", "lab1", "--data", f"{producer}:mid", "--", "cat", "mid")

    def is_explained():
        text = lab1("explain", str(job)).stdout.decode().splitlines()[0]
        return "'mid'" in text and "lab2" in text and lab1.job(job)["state"] == "queued"
    eventually(is_explained, 30)
    lab2.start()
    assert ok(lab1, "attach", job) == "data"
