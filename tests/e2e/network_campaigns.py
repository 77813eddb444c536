"""Network faults that take minutes. `scripts/test networks` runs them."""
import os
import re
import tempfile
import time

from conftest import NOBODY, eventually
from empty_servers import ALL, files_of_gpl, init, switch_off
from machines import cluster, machines
from members import ok
from nat import await_relay, behind_nat, run_every_workload
from rented import containers, link_keys, map_port
from test_handover import unreported_results


def commit_index(machine):
    return int(re.search(r"^gpl_raft_commit_index\S* (\d+)", ok(machine, "metrics"), re.MULTILINE)[1])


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


def test_the_voters_settle_when_two_machines_share_a_firewall(gpl):
    with machines(gpl, 4, ipv6=False) as (one, two, *inside):
        for machine, neighbour in zip(inside, reversed(inside)):
            machine.host.drop("input", "iifname", "eth0", "ip", "saddr", "!=", neighbour.host.v4, "tcp", "flags", "==",
                              "syn")
        cluster(one, two, *inside)
        eventually(lambda: one("doctor").stdout.count(b"lab1 and lab2 cannot connect") == 2, 40)
        time.sleep(3)
        before = commit_index(one)
        time.sleep(5)
        assert commit_index(one) - before < 5 and one.told("status")["voters"] == 3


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


def test_a_holder_stays_if_the_ephemeral_worker_cannot_report(gpl):
    with machines(gpl, 3, ["login", "node", "other"]) as (login, node, holder), unreported_results(login, node, holder):
        time.sleep(2)  # The holder syncs the file.
        node.host.drop("output", "oifname eth0")
        leave = holder("leave", timeout=90)
        assert leave.returncode != 0 and b"would lose the results of job 1" in leave.stderr, leave.stderr
        node.host.run("nft", "flush ruleset", check=True)


def test_hosts_that_were_named_apart_use_a_relay_and_are_not_stranded(gpl):
    with containers(gpl, 3) as (laptop, lab1, _, _):
        init(laptop, *ALL[:2])
        init(laptop, "--role", "worker", ALL[0], ALL[2])
        job = ok(laptop, "submit", "--on", "lab3", "--", "sh", "-c", "echo far > x")
        assert ok(laptop, "run", "--on", "lab2", "--data", f"{job}:x", "--", "cat", "x") == "far"
        assert "would lose its link" in init(laptop, "--remove", ALL[0], code=1)
        init(laptop, *ALL[1:])
        init(laptop, "--remove", ALL[0])
        assert files_of_gpl(lab1) == [] and link_keys(lab1) == []
        assert ok(laptop, "run", "--on", "lab3", "--", "hostname") == "lab3"


def test_init_repairs_a_restarted_container(gpl):
    with containers(gpl, 2) as (laptop, lab1, lab2):
        init(laptop, *ALL[:2])
        ok(lab1, "worker", "stop")
        (lab1.home / ".ssh/authorized_keys").unlink()
        lab1.host.run("nft", f"add rule inet lost input ip saddr {lab2.host.v4} tcp dport 22 reject with tcp reset",
                      check=True)
        map_port(lab1, 40001, 22)
        settings = laptop.base / "ssh/config"
        settings.write_text("Host lab1\nPort 40001\nStrictHostKeyChecking no\nHost *\n" + settings.read_text())
        assert "restarting the worker on lab2 with new addresses" in init(laptop)
        assert ok(laptop, "run", "--on", "lab2", "--", "hostname") == "lab2"


def test_the_key_of_a_lost_container_is_dropped(gpl):
    with containers(gpl, 2) as (laptop, lab1, lab2):
        init(laptop, *ALL[:2])
        switch_off(lab2)
        eventually(lambda: laptop("peers", "forget", "lab2").returncode == 0)
        init(laptop, "--remove", "--force", "ssh://lab2", code=1)
        assert link_keys(lab1) == []


def test_a_public_address_is_a_last_link_too(gpl):
    with containers(gpl, 3) as (laptop, lab1, _, _):
        map_port(lab1, 40001, 7457)
        init(laptop, *ALL[:2], "--address", f"lab1={lab1.host.v4}:40001")
        init(laptop, ALL[0], ALL[2])
        assert "would lose its link" in init(laptop, "--remove", ALL[0], code=1)
        assert "through ssh" in init(laptop, *ALL)
        init(laptop, "--remove", ALL[0], timeout=120)
        assert ok(laptop, "run", "--on", "lab3", "--", "hostname") == "lab3"


def test_a_failed_link_spares_the_key_in_a_shared_authorized_keys(gpl):
    with containers(gpl, 3) as (laptop, lab1, lab2, _), tempfile.TemporaryDirectory() as shared:
        os.chown(shared, NOBODY, NOBODY)
        for server in (lab1, lab2):
            (server.home / ".ssh").symlink_to(shared)
        lab2.sshd.profile.write_text('case "$*" in *"links authorize"*) exit 1 ;; esac\n')
        assert "linked lab3 to lab1 through ssh" in init(laptop, *ALL)
        assert len(link_keys(lab1)) == 2
