"""Network faults that take minutes. `scripts/test networks` runs them."""
import time

from conftest import eventually
from machines import cluster, machines
from members import ok
from nat import await_relay, behind_nat, run_every_workload


def test_every_workload_runs_behind_nat_after_a_restart_of_each_machine(gpl):
    with behind_nat(gpl) as (hub, a, b):
        for machine in (hub, a, b):
            job = ok(a, "submit", "--on", "b", "--", "sh", "-c", "echo before; sleep 3; echo after")
            eventually(lambda: "before" in ok(a, "logs", job))
            machine.worker.kill()
            machine.worker.wait()
            machine.work_on(wait=False)
            await_relay(a, b)
            assert ok(a, "attach", job).split() == ["before", "after"]
            run_every_workload(a, b)


def test_one_broken_link_deposes_no_leader(gpl):
    with machines(gpl, 3, ipv6=False) as peers:
        cluster(*peers)
        leader, follower, _ = peers
        assert leader.told("status")["leader"] == leader.name
        leader.host.drop("input", "ip", "saddr", follower.host.v4)
        follower.host.drop("input", "ip", "saddr", leader.host.v4)
        deadline = time.monotonic() + 60
        while time.monotonic() < deadline:
            assert leader.told("status")["leader"] == leader.name
            time.sleep(0.2)
        assert leader.told("status")["voters"] == 1
        assert ok(follower, "run", "--on", leader.name, "--", "hostname") == leader.name
        for peer in peers:
            peer.host.run("nft", "flush ruleset", check=True)
        eventually(lambda: "Tolerates the loss of 1" in ok(leader, "status"), 60)
