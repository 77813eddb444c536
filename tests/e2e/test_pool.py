"""`gpl pool` with a stand-in for Slurm. The stage `pools` uses the real engines."""
import pathlib

import pytest
from conftest import eventually
from ephemeral import coordinate
from gates import Gate
from machines import machines
from members import ok, refused
from services import status

ADD = ("pool", "add", "slurm", "--cpus", "1", "--idle-timeout", "1s", "--poll-interval", "1s")


@pytest.fixture
def login(gpl):
    with machines(gpl, 1, ["login"]) as (machine,):
        machine.spool = machine.base / "spool"
        machine.spool.mkdir()
        machine.env["FAKE_SLURM"] = str(machine.spool)
        for name in ("sbatch", "squeue", "scancel"):
            (machine.bin / name).symlink_to(pathlib.Path(__file__).with_name("fake_slurm.py"))
        coordinate(machine)
        yield machine


def pool(login):
    [only] = login.told("pool", "list")["pools"]
    return only


def slurm_states(login):
    return [path.read_text().split()[-1] for path in sorted(login.spool.glob("*/states"))]


def await_pending(login, job):
    eventually(lambda: b"pool slurm: allocation 101 is pending (Resources)" in login("explain", job).stdout)


def test_a_pool_grows_from_zero_and_returns_to_zero_with_all_results_kept(login):
    ok(login, *ADD, "--max", "2")
    assert "GPUs: 1 requested" in refused(login, "run", "--gpus", "1", "--", "true", code=125)
    assert slurm_states(login) == []
    gate = Gate(login)  # If one worker ran every task, the other allocation would be cancelled.
    job = ok(login, "submit", "--label", "pool=slurm", "--array", "1-50", "--", "sh", "-c",
             f"{gate.wait}; echo $GPL_TASK_ID | tee out$GPL_TASK_ID")
    eventually(lambda: pool(login)["up"] == 2)
    gate.open()
    ok(login, "wait", job)
    eventually(lambda: not pool(login)["allocations"])
    assert slurm_states(login) == ["COMPLETED"] * 2
    assert list(login.peers()) == ["login"]
    logs = ok(login, "pool", "logs")
    assert "idle for 1s" in logs and "revoked" not in logs
    assert not any("gpl-ticket-" in path.read_text() for path in login.spool.glob("*/script"))
    ok(login, "pool", "remove")
    assert len(ok(login, "logs", job).splitlines()) == 50
    ok(login, "get", job)
    assert len(list(login.work.rglob("out*"))) == 50


def test_a_pending_allocation_is_cancelled_with_its_job(login):
    (login.spool / "full").touch()
    ok(login, *ADD)
    job = ok(login, "submit", "--", "true")
    await_pending(login, job)
    assert status(login, job)["reason"] == "pool"
    assert "0 up, 1 queued" in ok(login, "pool", "list")
    ok(login, "cancel", job)
    eventually(lambda: slurm_states(login) == ["CANCELLED"])


def test_a_lost_reply_and_a_restart_do_not_double_the_allocation(login):
    (login.spool / "full").touch()
    (login.spool / "lose_reply").touch()
    ok(login, *ADD, "--max", "3")
    job = ok(login, "submit", "--", "true")
    eventually(lambda: "unconfirmed" in pool(login)["last_event"] or "pending" in pool(login)["last_event"])
    login.worker.kill()
    login.worker.wait()
    coordinate(login)
    await_pending(login, job)
    (login.spool / "full").unlink()
    ok(login, "wait", job)
    assert len(slurm_states(login)) == 1


def test_failed_starts_pause_the_pool_and_show_the_error_as_text(login):
    program = login.base / "broken"
    program.write_text("#!/bin/sh\nprintf 'wrong \\033[2J architecture' >&2; exit 1\n")
    program.chmod(0o755)
    ok(login, *ADD, "--gpl-path", program)
    job = ok(login, "submit", "--", "true")
    eventually(lambda: pool(login)["state"] == "paused", 60)
    assert slurm_states(login) == ["FAILED"] * 3
    for shown in (ok(login, "pool", "list"), ok(login, "pool", "logs")):
        assert "architecture" in shown and "\033" not in shown
    assert b"slurm cannot start workers" in login("doctor").stdout
    program.unlink()
    program.symlink_to(login.gpl)
    ok(login, "pool", "resume")
    ok(login, "wait", job)


def test_only_a_forced_removal_interrupts_jobs(login):
    ok(login, *ADD, "--min", "1")
    eventually(lambda: pool(login)["up"] == 1)
    job = ok(login, "submit", "--", "sleep", "600")
    eventually(lambda: status(login, job)["state"] == "running")
    assert "--force" in refused(login, "pool", "remove", "slurm")
    ok(login, "pool", "remove", "--force", "slurm")
    assert login.told("pool")["pools"] == []
    assert slurm_states(login) == ["COMPLETED"]
    assert status(login, job)["state"] == "queued"


def test_mistakes_add_no_pool(login):
    for words, message in [(["--name", "A b"], "invalid pool name"), (["--min", "2", "--max", "1"], "--min"),
                           (["--time", "30"], "needs a unit"), (["--image", "x"], "only to Kubernetes"),
                           (["--max", "501"], "--max"), (["--", "--array=1-2"], "--array"),
                           (["--", "--time-min=5"], "--time-min")]:
        assert message in refused(login, *ADD, *words, code=2)
    assert b"invalid partition" in login(*ADD, "--", "--partition=none").stderr
    assert "after '--'" in refused(login, *ADD, "--partition", "gpu", code=2)
    assert "runs no jobs. Add a worker, or a pool" in refused(login, "run", "--", "true", code=125)
    assert "no pools" in refused(login, "pool", "pause")
    ok(login, *ADD)
    assert "already exists" in refused(login, *ADD)
    assert b"at least 4 (--cpus)" in login(*ADD, "--name", "gpu", "--gpus", "4").stderr
    assert b"gpl coordinator --detach" in login("coordinator", "stop").stderr
