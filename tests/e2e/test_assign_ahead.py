"""Short jobs wait on a worker without losing their place or running twice."""
import os
import signal
import statistics

import pytest
from capabilities import needs
from cluster import Cluster
from conftest import eventually
from gates import Gate
from members import ok


@pytest.fixture
def cluster(gpl, run):
    with Cluster(gpl, run.base, 0) as made:
        yield made


def start(cluster, *options):
    node = cluster.add(options=options)
    return node


def show_that_jobs_are_short(node, count):
    """A slot takes two seconds of work, at the mean run time of the last jobs. One slow job must not decide that."""
    times_ms = []

    def fit_in_a_slot():
        ok(node, "run", "--on", node.name, "--", "sh", "-c", "true")
        job = eventually(lambda: (row := node.job("last"))["ended_ms"] and row)
        # The log has no start time of a job that ended at once.
        times_ms.append(job["ended_ms"] - (job["started_ms"] or job["ended_ms"]))
        return count * statistics.mean(times_ms[-15:]) < 2000
    eventually(fit_in_a_slot, 60, f"that {count} jobs fit in a slot")


class Slot:
    """On a new worker's one CPU, a first job waits for `gate`, and `jobs` are assigned behind it."""

    def __init__(self, cluster, *options, count=3):
        self.node = node = start(cluster, "--cpus", "1")
        self.gate, self.log, self.options = Gate(node.place), node.place.base / "ran", options
        show_that_jobs_are_short(node, count)
        queued = Gate(node.place, "queued")
        node.submit("--", "bash", "-c", queued.wait)
        self.first, self.jobs = self.submit(self.gate.wait), [self.submit("true") for _ in range(count)]
        queued.open()
        eventually(lambda: self.log.exists() and self.ran())

    def submit(self, command, *options):
        return self.node.submit(*self.options, *options, "--", "sh", "-c", f"echo $GPL_JOB_ID >>{self.log}; {command}")

    def states(self):
        return [row["state"] for row in self.node.status(",".join(map(str, self.jobs)))["jobs"]]

    def was_filled(self):
        return b"place ahead" in self.node("wal", "dump", self.node.state() / "peer" / "log").stdout

    def ran(self):
        return list(map(int, self.log.read_text().split()))


@pytest.mark.parametrize("option", ["--assign-ahead", "--on-loss=retry"])
def test_jobs_behind_a_long_one_return_to_the_queue_and_run_elsewhere(cluster, option):
    slot = Slot(cluster, option)
    eventually(slot.was_filled)
    eventually(lambda: set(slot.states()) == {"queued"})
    assert slot.ran() == [slot.first]
    start(cluster)
    ok(slot.node, "wait", *map(str, slot.jobs))
    assert sorted(slot.ran()) == [slot.first, *slot.jobs] and slot.node.runs(slot.first)


def test_a_job_is_not_assigned_ahead_if_a_failure_could_lose_it(cluster):
    slot = Slot(cluster)
    eventually(lambda: slot.node.runs(slot.first))
    assert set(slot.states()) == {"queued"} and not slot.was_filled()


def test_cancel_hold_and_priority_reach_jobs_that_wait_in_a_slot(cluster):
    slot = Slot(cluster, "--assign-ahead", count=4)
    eventually(slot.was_filled)
    cancelled, held, *others = slot.jobs
    ok(slot.node, "cancel", str(cancelled))
    ok(slot.node, "hold", str(held))
    urgent = slot.submit("true", "--priority=5")
    eventually(lambda: not {"starting", "running"} & set(slot.states()))
    slot.gate.open()
    ok(slot.node, "wait", *map(str, others))
    ok(slot.node, "release", str(held))
    ok(slot.node, "wait", str(held))
    assert slot.ran() == [slot.first, urgent, *others, held]


@pytest.mark.parametrize("victim", ["peer", "keeper"])
def test_jobs_in_a_slot_run_once_and_in_order_after_a_kill(cluster, victim):
    slot = Slot(cluster, "--assign-ahead")
    eventually(slot.was_filled)
    if victim == "peer":
        slot.node.restart(wait=True)
    else:
        os.kill(slot.node.others()[0], signal.SIGKILL)
    slot.gate.open()
    ok(slot.node, "wait", *map(str, slot.jobs))
    assert slot.ran() == [slot.first, *slot.jobs]


def test_leaving_with_end_jobs_spares_the_jobs_that_wait_in_a_slot(cluster):
    other = start(cluster)
    ok(other, "peers", "drain")
    slot = Slot(cluster, "--on-loss=retry", "--no-stage")
    eventually(slot.was_filled)
    ok(slot.node, "leave", "--end-jobs")
    ok(other, "peers", "resume")
    ok(other, "wait", *map(str, slot.jobs))
    assert other("wait", str(slot.first)).returncode == 130


def test_a_stopping_worker_returns_the_jobs_that_wait_in_a_slot(cluster):
    other = start(cluster)
    ok(other, "peers", "drain")
    slot = Slot(cluster, "--assign-ahead", "--no-stage")
    eventually(slot.was_filled)
    slot.node.stop()
    ok(other, "peers", "resume")
    ok(other, "wait", *map(str, slot.jobs))
    slot.gate.open()
    assert sorted(slot.ran()) == [slot.first, *slot.jobs]


def test_a_stopping_worker_closes_its_offer_although_it_sees_no_job_in_its_slot(cluster):
    """The leader may have filled the slot in an entry that the worker has not applied yet."""
    leader = start(cluster)
    ok(leader, "peers", "drain")
    slot = Slot(cluster, "--assign-ahead", "--no-stage", count=0)
    slot.node.stop()
    slot.gate.open()
    assert any(b"shutting down" in path.read_bytes() for path in (leader.state() / "peer" / "log").iterdir())


def test_hold_warns_about_a_job_that_is_already_assigned(cluster):
    node, silent = start(cluster), start(cluster)
    ok(node, "run", "--on", silent.name, "--no-stage", "--", "true")
    silent.pause()
    job = node.submit("--on", silent.name, "--no-stage", "--", "true")
    eventually(lambda: node.job(job)["state"] == "starting")
    assert b"may start despite the hold" in node("hold", str(job), check=True).stderr
    silent.resume()


@needs("mount_namespace")
def test_a_reboot_loses_only_the_jobs_below_the_watermark(cluster):
    slot = Slot(cluster, "--assign-ahead", count=6)
    eventually(slot.was_filled)
    eventually(lambda: slot.node.runs(slot.first))
    slot.node.lose()
    slot.node.boot()
    ok(slot.node, "wait", *map(str, slot.jobs[2:]))
    assert slot.ran()[-4:] == slot.jobs[2:] and len(set(slot.ran())) == len(slot.ran())
