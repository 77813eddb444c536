"""A command sees whatever an earlier one has reported, on any peer."""
import os
import signal
import time

from capabilities import needs
from cluster import Cluster
from conftest import eventually
from faults import faulty
from gates import Gate

pytestmark = needs("uts_namespace")


@needs("ptrace_attach")
def test_a_peer_with_a_slow_disk_can_leave_as_soon_as_its_run_has_exited(run, gpl):
    with Cluster(gpl, run.base, 1) as cluster:
        [node] = cluster.nodes
        with faulty(node.process, "fdatasync", "delay_enter=300ms"):
            assert node("run", "--", "true").returncode == 0
            left = node("leave")
        assert left.returncode == 0, left.stderr


@needs("ptrace_attach")
def test_a_follower_with_a_slow_disk_shows_what_the_leader_has_reported(run, gpl):
    with Cluster(gpl, run.base, 3) as cluster:
        leader, follower = cluster.leader(), cluster.followers()[0]
        with faulty(follower.process, "fdatasync", "delay_enter=400ms"):
            assert leader("run", "--on", leader.name, "--", "false").returncode == 1
            status = follower.status()
            assert (status["active"], [job["failed"] for job in status["ended"]]) == ([], [1])
            job = leader.submit("--allow-pending", "--label", "room=none", "--", "true")
            assert follower.job(job)["state"] == "queued"
            assert leader("hold", job).returncode == 0
            assert follower.job(job)["state"] == "held"


def test_without_a_leader_status_says_that_it_may_be_out_of_date_and_run_waits(run, gpl):
    with Cluster(gpl, run.base, 3) as cluster:
        alone, *others = cluster.nodes
        gate = Gate(run)
        client = alone.place.start("run", "--on", alone.name, "--", "sh", "-c", f"echo a; {gate.wait}; echo b; exit 3")
        assert client.stdout.readline() == b"a\n"
        eventually(lambda: alone.runs(1))
        assert alone("status", "1").stderr == b""
        for node in others:
            node.pause()
        eventually(lambda: alone.status()["leader"] is None)
        gate.open()
        assert client.stdout.readline() == b"b\n"
        shown = alone("status", "1")
        assert shown.returncode == 0 and b"running" in shown.stdout
        assert b"no leader has confirmed this status" in shown.stderr
        assert any(b"only a leader can record its end" in line for line in client.stderr)
        for node in others:
            node.resume()
        assert client.wait(timeout=60) == 3
        assert others[0].job(1)["state"] == "ended"


def test_a_restarted_worker_is_ready_only_once_its_keeper_responds(peer):
    job = peer.place("submit", "--", "sleep", "600").stdout.decode().strip()
    eventually(lambda: b"running" in peer.place("status", job).stdout)
    keeper = peer.keeper()
    peer.kill()
    os.kill(keeper, signal.SIGSTOP)
    try:
        peer.start(wait=False)
        eventually(lambda: peer.place("status").returncode == 0)
        time.sleep(0.5)
        assert not peer.serves()
    finally:
        os.kill(keeper, signal.SIGCONT)
    eventually(peer.serves)
    assert peer.place("cancel", "--wait", job).returncode == 0
