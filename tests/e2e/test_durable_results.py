"""Output files are verified, outlive their download and their worker, and are never presented as whole if not."""
import json
import os
import pathlib
import shutil
import subprocess
import tempfile

import pytest
from capabilities import needs
from cluster import Cluster
from conftest import eventually
from continuity import without_copies

pytestmark = needs("uts_namespace")


@pytest.fixture(scope="module")
def shared(gpl):
    base = pathlib.Path(tempfile.mkdtemp(prefix="gpl-e2e-"))
    with Cluster(gpl, base, 3) as cluster:
        yield cluster
    subprocess.run(["rm", "-rf", base], check=False)


@pytest.fixture
def nodes(shared):
    for node in shared.nodes:
        node.place.work = pathlib.Path(tempfile.mkdtemp(dir=node.place.base))
    return shared.nodes


def finished(home, worker, *words):
    job = home.submit("--on", worker.name, *words)
    assert home("wait", str(job)).returncode == 0
    return job


def stored(node, name, area="attempts"):
    [path] = node.state().glob(f"{area}/*/files/{name}")
    return path


def await_copies(node, job, count):
    eventually(lambda: node.job(job)["file_copies"] == count, 20, f"that the files have {count} copies")


def test_out_leaves_the_stored_file_and_get_restores_only_a_missing_or_damaged_one(nodes):
    home, worker, _ = nodes
    work = home.place.work
    done = home("run", "--on", worker.name, "--out", "*.pt", "--",
                "sh", "-c", "for n in a b c; do echo $n > $n.pt; done")
    assert done.returncode == 0, done.stderr
    assert home.status("last")["jobs"][0]["kept_files"] == 0
    assert home("get", "last").returncode == 1
    (work / "a.pt").unlink()
    (work / "b.pt").write_text("")
    done = home("get", "last", "--json")
    assert done.returncode == 0, done.stderr
    assert [file["path"] for file in json.loads(done.stdout)["jobs"][0]["files"]] == ["a.pt", "b.pt"]
    assert {path.name: path.read_text() for path in work.iterdir()} == {"a.pt": "a\n", "b.pt": "b\n", "c.pt": "c\n"}
    assert b"skipping 3 files" in home("get", "last", "--into", "again").stderr
    assert b"One of the files is 'a.pt'" in home("get", "last", "typo").stderr
    assert home("get", "last", "**", "--into", "again").returncode == 0
    assert (work / "again/c.pt").read_text() == "c\n"


def test_a_damaged_file_is_named_and_not_delivered(nodes):
    home, worker, third = nodes
    with without_copies(home, third):
        job = finished(home, worker, "--", "sh", "-c", "echo right > rots; echo fine > stays; echo x > vanishes")
        stored(worker, "rots").write_text("wrong\n")
        stored(worker, "vanishes").unlink()
        done = home("get", str(job))
    assert done.returncode == 1
    assert b"rots is damaged" in done.stderr and b"vanishes is damaged" in done.stderr
    assert os.listdir(home.place.work) == ["stays"]
    assert home.job(job)["kept_files"] == 1


def test_a_damaged_original_is_fetched_from_its_second_copy(nodes):
    home, _, third = nodes
    job = finished(home, home, "--out", "twice", "--", "sh", "-c", "echo right > twice")
    await_copies(home, job, 2)
    assert b"files on 2 machines" in home("status", str(job)).stdout
    assert home.job(job)["kept_files"] == 1
    eventually(lambda: third("status", str(job)).returncode == 0)
    await_copies(third, job, 2)
    stored(home, "twice").write_text("wrong\n")
    assert third("get", str(job)).returncode == 0
    assert (third.place.work / "twice").read_text() == "right\n"


def test_forget_deletes_the_second_copy_too(nodes):
    home, worker, _ = nodes
    job = finished(home, worker, "--out", "unwanted", "--", "sh", "-c", "echo x > unwanted")
    await_copies(home, job, 2)
    assert stored(home, "unwanted", "copies").exists()
    assert home("forget", str(job)).returncode == 0
    assert not list(home.state().glob("copies/*/files/unwanted"))
    done = home("get", str(job))
    assert done.returncode == 1 and b"no longer stored" in done.stderr
    assert home.job(job)["file_copies"] is None


def test_status_counts_the_files_on_all_machines(nodes):
    home, worker, third = nodes
    job = finished(home, worker, "--array", "0-5", "--", "sh", "-c", "echo > r$GPL_TASK_ID")
    for node in (home, third):
        eventually(lambda asked=node: f"6 files kept: gpl get {job}".encode() in asked("status").stdout, 10)
        assert [row["kept_files"] for row in node.status("all", "--everyone")["jobs"] if row["job"] == job] == [6]


def test_a_listing_of_several_pages_is_complete(nodes):
    home, worker, _ = nodes
    script = f"mkdir many; cd many; seq -f '{'n' * 240}%g' 3500 | xargs touch"
    job = finished(home, worker, "--", "sh", "-c", script)
    assert home("get", str(job)).returncode == 0
    assert len(os.listdir(home.place.work / "many")) == 3500


def test_tasks_that_write_the_same_content_to_one_path_do_not_clash(nodes):
    home, _, _ = nodes
    done = home("run", "--array", "0-2", "--out", "same", "--", "sh", "-c", "echo equal > same")
    assert done.returncode == 0, done.stderr
    assert (home.place.work / "same").read_text() == "equal\n"


# Last, because it destroys a machine.

def test_files_outlive_their_worker_and_those_without_a_copy_are_named(nodes):
    home, worker, third = nodes
    single = finished(home, worker, "--out", "model.pt", "--", "sh", "-c", "echo w > model.pt; echo l > notes.txt")
    copied = finished(home, worker, "--array", "0-3", "--", "sh", "-c", "t=$GPL_TASK_ID; echo $t >r$t")
    for job in (single, copied):
        await_copies(home, job, 2)
    assert third("peers", "drain").returncode == 0  # Otherwise it repairs the copies before they are counted.
    with without_copies(home):
        lost = finished(home, worker, "--array", "0-3", "--", "sh", "-c", "t=$GPL_TASK_ID; [ $t = 0 ] || echo >u$t")
        worker.lose()
    shutil.rmtree(worker.state())
    eventually(lambda: home("peers", "forget", worker.name).returncode == 0, 60, "that the worker can be removed")
    eventually(lambda: worker.name not in third.peers(), 20)

    work = third.place.work
    assert third("get", str(single)).returncode == 0
    assert (work / "model.pt").read_text() + (work / "notes.txt").read_text() == "w\nl\n"
    assert third("get", str(copied)).returncode == 0
    assert [(work / f"r{task}").read_text() for task in range(4)] == ["0\n", "1\n", "2\n", "3\n"]
    done = third("get", str(lost))
    assert done.returncode == 1
    assert f"tasks 1-3 of job {lost} are lost with {worker.name}".encode() in done.stderr
    assert [third.job(job)["file_copies"] for job in (single, lost)] == [1, 0]
    assert third("peers", "resume").returncode == 0
    await_copies(third, copied, 2)  # The repaired copy must not count again.
    eventually(lambda: third.job(copied)["kept_files"] == 4, 20)
    assert third.job(copied)["where"] == [worker.name]
