"""gpl get --follow keeps the newest version of each file."""
import pytest
from cluster import Cluster
from conftest import TIME_SCALE, eventually
from members import ok
from test_following import Job, arrives, finish, following, names_in


@pytest.fixture
def cluster(run, gpl):
    with Cluster(gpl, run.base, 2) as made:
        yield made


def test_an_older_checkpoint_destroys_nothing(cluster):
    home, worker = cluster.nodes
    job = Job(home, "--on-loss", "fail", "--checkpoint", "ck", "--checkpoint-every", f"{6 * TIME_SCALE}s")
    # Both versions are from the same second.
    job.do("mkdir -p ck; echo 1 > new; touch -d @1000.1 new; mv new ck/model")
    eventually(lambda: '"saved"' in ok(home, "status", "--json", job.id))
    job.do("echo 9 > new; touch -d @1000.9 new; mv new ck/model")
    with following(home, job.id) as process:
        arrives(job.work / "ck/model", b"9\n")
        worker.lose()
        eventually(lambda: home("peers", "forget", "lab2").returncode == 0)
        finish(process)
    assert (job.work / "ck/model").read_text() == "9\n"
    aside = f"ck/model.gpl-{job.id}-newer"
    (job.work / aside).write_text("taken\n")
    assert f"{aside}2".encode() in home("get", job.id, check=True).stderr
    assert [(job.work / name).read_text() for name in ("ck/model", aside, aside + "2")] == ["1\n", "taken\n", "9\n"]


def test_a_resumed_attempt_neither_restores_nor_deletes_local_files(cluster):
    home, worker = cluster.nodes
    job = Job(home, "--on-loss", "restart", "--checkpoint", "ck", "--checkpoint-every", f"{4 * TIME_SCALE}s")
    job.do("mkdir -p ck; echo 1 > ck/model")
    with following(home, job.id) as process:
        eventually(lambda: '"saved"' in ok(home, "status", "--json", job.id))
        job.do("echo 9 | tee ck/epoch9 ck/model")
        arrives(job.work / "ck/epoch9", b"9\n")
        arrives(job.work / "ck/model", b"9\n")
        worker.lose()
        worker.boot()
        eventually(lambda: home("exec", job.id, "--", "touch", "ck/resumed").returncode == 0, 60)
        arrives(job.work / "ck/resumed", b"")
        print(job.do("grep -r . ck"))
        job.end()
        print(finish(process))
    assert [(job.work / "ck" / name).read_text() for name in ("model", "epoch9")] == ["9\n"] * 2


def test_a_file_is_deleted_only_after_its_successor_has_arrived(cluster):
    job = Job(cluster.nodes[0])
    job.do("echo 1 > epoch1")
    (job.work / "epoch2").mkdir()
    with following(job.node, job.id) as process:
        arrives(job.work / "epoch1", b"1\n")
        job.do("mv epoch1 epoch2")
        assert any(b"epoch2 cannot be written" in line for line in process.stderr)
        assert (job.work / "epoch1").exists()
        (job.work / "epoch2").rmdir()
        job.end()
        finish(process)
    assert names_in(job.work) == ["epoch2"]


def test_the_job_may_change_a_files_type_or_put_an_older_one_in_its_place(cluster):
    job = Job(cluster.nodes[0], last="rm -r a b; mkdir a; touch a/x b; echo best > model; touch -d @1 model")
    job.do("mkdir b; touch a b/x; echo last > model")
    with following(job.node, job.id) as process:
        arrives(job.work / "model", b"last\n")
        job.end()
        finish(process)
    assert names_in(job.work) == ["a", "a/x", "b", "model"] and (job.work / "model").read_text() == "best\n"
