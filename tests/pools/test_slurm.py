"""Pools on a real Slurm. Start this through tests/pools/run."""
import time

import pytest
from conftest import eventually
from laptop_flow import run_flow
from members import ok, refused
from services import status
from slurm_site import SlurmSite

UNTIL_RELEASED = 'hostname >> "$0"; until [ -e "$0.go" ]; do sleep 0.5; done; echo finished'


def with_settings(text):
    return pytest.mark.parametrize("site", [text], indirect=True)


@pytest.fixture
def site(gpl, request):
    with SlurmSite.running(gpl, settings=getattr(request, "param", "")) as site:
        site.start_coordinator()
        yield site


def starts(site):
    return (site.shared / "started").read_text().split()


def release(site, job):
    (site.shared / "started.go").touch()
    ok(site.login, "wait", job)
    assert ok(site.login, "logs", job) == "finished"


def test_every_kind_of_job_runs_from_a_laptop(site):
    run_flow(site, "--time", "1h", "--", "--gres", "gpu:2", "-c", "2")


def test_a_task_resumes_after_the_wall_time_ends(site):
    # Only Slurm knows this limit.
    site.tool("scontrol", "update", "PartitionName=main", "DefaultTime=1")
    site.add_pool()
    with site.resumed_job():
        assert site.allocations("%l") == ["1:00"]
    assert site.allocations("%T", "-t", "all") == ["COMPLETED"] * 2


@pytest.mark.parametrize("options", [[], ["--batch", "--signal=USR1"]], ids=["cancel", "warning"])
def test_a_task_resumes_after_scancel(site, options):
    site.add_pool()
    with site.resumed_job():
        site.tool("scancel", *options, *site.allocations())


@with_settings("SlurmdTimeout=10")
@pytest.mark.parametrize("is_cancelled", [False, True], ids=["running", "cancelled"])
def test_a_dead_node_is_no_proof_that_its_task_ended(site, is_cancelled):
    site.add_pool()
    job = site.start_job(UNTIL_RELEASED, "--on-loss", "restart")
    [allocation], [node] = site.pool()["allocations"], starts(site)
    site.slurmd[node].kill()
    if is_cancelled:
        site.tool("scancel", *site.allocations())
    eventually(lambda: not site.pool()["allocations"], 150, "the end of the allocation")
    assert ("is unreachable" if is_cancelled else "NODE_FAIL") in site.pool()["last_event"]
    assert ok(site.login, "run", "--", "hostname") != node
    assert starts(site) == [node]
    ok(site.login, "peers", "forget", allocation["worker"])
    assert "was removed" in refused(site.login, "wait", job, code=125)
    site.wait_until_empty()


def test_a_task_restarts_once_slurm_confirms_that_its_worker_was_killed(site):
    site.add_pool()
    job = site.start_job(UNTIL_RELEASED, "--on-loss", "restart")
    site.tool("scancel", "--batch", "--signal=KILL", *site.allocations())
    eventually(lambda: len(starts(site)) == 2, 90)
    release(site, job)
    site.wait_until_empty()


def test_a_pool_pauses_if_its_workers_cannot_reach_the_login_node(site):
    site.login.host.drop("input", "iifname eth0 tcp dport 7457")
    site.add_pool()
    job = ok(site.login, "submit", "--", "true")
    eventually(lambda: site.pool()["state"] == "paused", 150)
    for words in (["list"], ["logs", "slurm"]):
        assert "cannot reach the cluster" in ok(site.login, "pool", *words)
    assert site.allocations("%T", "-t", "all") == ["FAILED"] * 3
    site.tool("nft", "delete table inet lost")
    ok(site.login, "pool", "resume", "slurm")
    ok(site.login, "wait", job)


def test_jobs_continue_while_the_controller_is_down_for_a_minute(site):
    site.add_pool("--max", "2")
    first = site.start_job(UNTIL_RELEASED)
    site.controller.terminate()
    site.controller.wait()
    back_at = time.monotonic() + 60
    second = ok(site.login, "submit", "--", "true")
    eventually(lambda: "Unable to contact slurm controller" in (site.pool()["engine_problem"] or ""), 60)
    time.sleep(max(0, back_at - time.monotonic()))
    site.start_controller()
    ok(site.login, "wait", second)
    release(site, first)
    site.wait_until_empty()
    assert len(starts(site)) == 1 and len(site.allocations("%i", "-t", "all")) == 2


@with_settings("MinJobAge=2")
def test_an_allocation_that_slurm_forgot_is_replaced_without_sacct(site):
    site.tool("mount", "--bind", "/dev/null", "/usr/bin/sacct")
    site.tool("scontrol", "update", "PartitionName=main", "State=DOWN")
    site.add_pool()
    job = ok(site.login, "submit", "--", "true")
    site.wait_for_reason(job, "pending (PartitionDown)")
    site.coordinator.kill()
    site.tool("scancel", *site.allocations())
    eventually(lambda: not site.allocations("%i", "-t", "all"), 120, "that Slurm forgets the job")
    site.tool("scontrol", "update", "PartitionName=main", "State=UP")
    site.start_coordinator()
    ok(site.login, "wait", job)
    site.wait_until_empty()


def test_a_pool_can_be_added_inside_an_allocation(gpl):
    with SlurmSite.running(gpl) as site:
        site.tool("sbatch", "--wait", "-c", "2", "--gres=gpu:2", "--mem=300", "-o", site.shared / "outer.log",
                  input="""#!/bin/sh -e
            export SBATCH_PARTITION=missing SQUEUE_NAMES=other XDG_STATE_HOME="$XDG_STATE_HOME/a %j"
            gpl coordinator --detach
            gpl pool add slurm --poll-interval 1s
            gpl run --memory 900Mi -- hostname > inner
            hostname > outer
            gpl run --gpus 1 -- true || echo $? > code
            gpl pool remove slurm
            while gpl pool list --json | grep -q removing; do sleep 0.2; done
            """, timeout=120)
        inner, outer, code = ((site.login.work / name).read_text() for name in ("inner", "outer", "code"))
        assert inner.startswith("node") and inner != outer and code == "125\n"
        eventually(lambda: not site.allocations())


def test_a_worker_offers_only_its_allocation_and_slurm_sees_no_secret(site):
    site.tool("sbatch", "-w", "node1", "--gres=gpu:1", "--wrap", "sleep 600")
    eventually(lambda: site.allocations("%T") == ["RUNNING"])
    scratch = site.shared / "it's $(a) %j"
    scratch.mkdir()
    site.add_pool("--gpus", "1", "--scratch-dir", scratch, "--", "-w", "node1", idle="1m")
    variables = ok(site.login, "run", "--gpus", "1", "--", "env")
    assert "GPL_GPUS=cuda:1" in variables and "SLURM_JOB" not in variables and list(scratch.iterdir())
    for too_much in (["--gpus", "2"], ["--cpus", "2"], ["--memory", "1001Mi"]):
        refused(site.login, "run", *too_much, "--", "true", code=125)
    [ticket] = site.login.state.rglob("*.ticket")
    assert ticket.stat().st_mode & 0o777 == 0o600
    stored = [path.read_bytes() for path in site.shared.glob("slurm/hash.*/*/*")]
    assert stored and not any(ticket.read_bytes().strip() in data for data in stored)


@pytest.mark.parametrize("ending", ["echo Socket timed out on send/recv operation >&2; exit 1", "exec sleep 60"],
                         ids=["timeout", "restart"])
def test_an_ambiguous_submit_does_not_double_the_allocation(site, ending):
    site.add_pool("--max", "3")
    site.wrap("sbatch", f'/usr/bin/sbatch "$@" > /dev/null; {ending}')
    job = ok(site.login, "submit", "--", "true")
    if "sleep" in ending:
        eventually(site.allocations)
        site.coordinator.kill()
        site.coordinator.wait()
        site.start_coordinator()
    ok(site.login, "wait", job)
    site.wait_until_empty()
    assert len(site.allocations("%i", "-t", "all")) == 1


def test_a_pending_allocation_is_explained_and_cancelled_with_its_job(site):
    site.tool("sbatch", "-N", "3", "--exclusive", "--wrap", "sleep 600")
    site.add_pool()
    job = ok(site.login, "submit", "--", "true")
    site.wait_for_reason(job, "is pending (Resources)")
    assert status(site.login, job)["state"] == "queued"
    ok(site.login, "cancel", job)
    eventually(lambda: site.allocations("%j") == ["wrap"])


def test_the_dry_run_refuses_what_cannot_work(site):
    for option, message in (("-pmissing", "invalid partition"), ("--gres=gpu:3", "not available"),
                            ("--bogus", "unrecognized option"), ("--array=1-3", "--max")):
        done = site.login("pool", "add", "slurm", "--", option)
        assert done.returncode != 0 and message in done.stderr.decode(), option
    assert not site.login.told("pool", "list")["pools"] and not site.allocations("%i", "-t", "all")


def test_a_pool_pauses_if_its_time_exceeds_the_limit_of_the_partition(site):
    # Without EnforcePartLimits, Slurm accepts such a job and never starts it.
    site.add_pool("--time", "11h")
    ok(site.login, "submit", "--", "true")
    eventually(lambda: site.pool()["state"] == "paused", 120)
    assert "PartitionTimeLimit" in site.pool()["last_error"]
    site.wait_until_empty()
