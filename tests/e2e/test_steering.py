"""Jobs that fail in one place, and --exclude."""
import pytest
from cluster import Cluster
from fake_gpus import add_gpu_node
from members import ok


@pytest.fixture
def cluster(gpl, run):
    with Cluster(gpl, run.base, 0) as made:
        yield made


def test_an_array_avoids_the_card_that_fails_it_and_names_it(cluster):
    lab1 = add_gpu_node(cluster, 2)
    cluster.settle()
    done = lab1("run", "--gpus", "1", "--array", "1-8", "--retries", "1", "--",
                "sh", "-c", "[ $GPL_GPUS = cuda:1 ] && sleep 0.3")
    assert done.returncode == 0, done.stderr
    assert b"in a row failed on lab1 cuda:0, while the job succeeded elsewhere" in done.stderr
    [place] = lab1.job(1)["failing_places"]
    assert (place["peer"], place["device"]) == ("lab1", "cuda:0")
    assert ok(lab1, "run", "--gpus", "1", "--", "printenv", "GPL_GPUS") == "cuda:0"


def test_a_retry_and_an_excluding_job_go_to_the_other_machine(cluster):
    lab1, _ = cluster.add(), cluster.add()
    cluster.settle()
    retried = ok(lab1, "run", "--retries", "1", "--", "sh", "-c", "echo $GPL_PEER; [ $GPL_ATTEMPT = 2 ]")
    assert sorted(retried.split()) == ["lab1", "lab2"]

    done = lab1("run", "--exclude", "lab1,lba2", "--", "printenv", "GPL_PEER")
    assert (done.returncode, done.stdout) == (0, b"lab2\n")
    assert b"no peer is named 'lba2'" in done.stderr

    refused = lab1("run", "--exclude", "lab1", "--exclude", "lab2", "--", "true")
    assert refused.returncode == 125
    assert b"--exclude leaves no peer" in refused.stderr
