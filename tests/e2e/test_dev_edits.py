"""The edits in a development session have a second copy."""
import contextlib
import time

import pytest
from cluster import Cluster, Node
from conftest import TIME_SCALE, eventually
from members import ok, refused
from power import KEEP_JOURNAL, Disk
from sessions import Session


@pytest.fixture
def lab(gpl, tmp_path):
    with Cluster(gpl, tmp_path, 2) as cluster:
        home, worker = cluster.nodes
        (home.place.work / "train.py").write_text("old\n")
        yield home, worker


def await_copy(home):
    """Waits until the peer stores the text "edited", and has had time to record that, which no command shows."""
    eventually(lambda: home.place.command("grep", "-rq", "edited", home.state()).returncode == 0)
    time.sleep(TIME_SCALE)


def lose(home, worker):
    worker.lose()
    eventually(lambda: home.peers()["lab2"]["state"] != "up")


@pytest.mark.parametrize("has_ended", [False, True], ids=["running", "ended"])
def test_edits_outlive_their_machine_and_a_large_file_does_after_the_end(lab, has_ended):
    home, worker = lab
    session = Session(home.place, "--on", "lab2")
    before = home.job(session.job)
    session("truncate -s 17M model.pt; echo edited > train.py")
    if has_ended:
        ok(home.place, "cancel", "--wait", session.job)
        eventually(lambda: home.job(session.job)["file_copies"] == 2)
    await_copy(home)
    after = home.job(session.job)
    assert all(after[key] == before[key] for key in before if "checkpoint" in key)
    lose(home, worker)
    if has_ended:
        ok(home.place, "get", "dev")
        assert (home.place.work / "model.pt").stat().st_size == 17 << 20
    else:
        message = refused(home.place, "get", "dev")
        assert "model.pt" in message and "rerun" not in message
    assert (home.place.work / "train.py").read_text() == "edited\n"


def test_all_files_of_an_ended_session_get_a_copy(lab):
    home, _ = lab
    with Session(home.place, "--on", "lab2") as session:
        session("mkdir data; truncate -s 1M $(seq -f data/%g 70); yes edited | head -c 1100000 > notebook")
    eventually(lambda: list(home.state().glob("copies/*/files/notebook")))
    eventually(lambda: len(list(home.state().glob("copies/*/files/data/*"))) == 70)


def test_the_copy_replaces_an_edit_that_a_power_cut_has_emptied(gpl, tmp_path):
    worker = Node(gpl, tmp_path / "lab2", "lab2")
    disk = Disk(worker.place.state, tmp_path / "image")
    with contextlib.ExitStack() as stack:
        stack.callback(disk.unmount)
        cluster = stack.enter_context(Cluster(gpl, tmp_path, 1))
        home = cluster.nodes[0]
        cluster.add(node=worker)
        cluster.settle()
        Session(home.place, "--on", "lab2")("echo edited > train.py")
        await_copy(home)
        disk.cut(KEEP_JOURNAL)
        worker.lose()
        disk.restore()
        next(worker.state().glob("attempts/*/work/**/train.py")).write_text("")
        worker.boot()
        home("wait", "dev")
        assert "may be incomplete" in refused(home.place, "get", "dev")
        assert (home.place.work / "train.py").read_text() == "edited\n"


def test_a_deleted_edit_does_not_return_from_its_copy(lab):
    home, _ = lab
    with Session(home.place, "--on", "lab2", "--checkpoint", "ckpt") as session:
        session("echo edited > scratch")
        await_copy(home)
        session("mv scratch kept")
        assert "scratch" not in ok(home.place, "ls", "dev")
        session("rm kept")
    assert ok(home.place, "ls", "dev") == ""
    assert home.job(session.job)["checkpoint_state"] == "not_saved"


def test_edits_are_saved_between_checkpoints_and_keep_the_checkpoint(lab):
    home, worker = lab
    job = ok(home.place, "submit", "--checkpoint", "ckpt", "--", "sh", "-c", "mkdir ckpt; echo 7 > ckpt/step; false")
    refused(home.place, "wait", job)
    session = Session(home.place, "--from", job, "--on", "lab2")
    session("echo edited > train.py")
    await_copy(home)
    assert home.job(session.job)["checkpoint_state"] == "saved"
    lose(home, worker)
    ok(home.place, "get", session.job)
    assert [(home.place.work / name).read_text() for name in ("train.py", "ckpt/step")] == ["edited\n", "7\n"]


def test_a_new_session_mentions_only_edits_that_were_not_downloaded(lab):
    place = lab[0].place
    with Session(place) as session:
        session("echo early > fetched.py")
        ok(place, "get", "dev")
        session("echo edited > train.py")
    message = place("dev", text=True).stderr
    assert "not downloaded: train.py. " in message and f"'gpl get {session.job}'" in message
    ok(place, "cancel", "--wait", "dev")
    ok(place, "get", session.job, "--into", "elsewhere")
    assert "earlier session" not in place("dev", text=True).stderr
    ok(place, "cancel", "--wait", "dev")


def test_a_session_from_a_job_warns_of_an_ignored_option(lab):
    home, _ = lab
    ok(home.place, "run", "--", "true")
    done = home.place("dev", "--from", "last", "--gpu-idle-limit", "1h")
    ok(home.place, "cancel", "--wait", "last")
    assert b"--gpu-idle-limit has no effect" in done.stderr, done.stderr
