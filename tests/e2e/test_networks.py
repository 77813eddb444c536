"""Peers that cannot connect to each other."""
import json

import pytest
from conftest import eventually, walk
from machines import cluster, machines
from members import ok, refused
from nat import behind_nat, run_every_workload


@pytest.fixture(scope="module")
def site(gpl):
    with behind_nat(gpl) as hosts:
        yield hosts


def test_every_workload_runs_between_machines_behind_separate_nats(site):
    _, a, b = site
    run_every_workload(a, b)


def test_only_the_hub_votes_and_status_promises_no_failover(site):
    hub, a, _ = site
    eventually(lambda: a.told("status")["voters"] == 1, 30)
    assert not a.peers()["b"]["address"] and not site[2].peers()["a"]["address"]
    assert a.told("status")["leader"] == "hub" and "Tolerates" not in ok(hub, "status")


def test_doctor_names_the_missing_links_and_a_gang_is_refused_at_once(site):
    hub, a, _ = site
    for machine in (hub, a):  # A peer admits a job by its own copy of the state, which can lag.
        eventually(lambda: b"b and hub cannot connect to a" in machine("doctor").stdout, 30)
        eventually(lambda: b"a and hub cannot connect to b" in machine("doctor").stdout, 30)
    assert b"Open TCP port 7457 on b" in a("doctor").stdout
    assert "reach each other directly" in refused(a, "run", "--nodes", "2", "--", "true", code=125)


def test_a_gang_that_cannot_connect_preempts_nothing(site):
    hub, _, _ = site
    eventually(lambda: hub("doctor").stdout.count(b"and hub cannot connect") == 2, 30)
    jobs = [ok(hub, "submit", "--preemptible", "--on", name, "--cpus", "2", "--", "sleep", "600") for name in "ab"]
    eventually(lambda: all(hub.told("status", job)["jobs"][0]["state"] == "running" for job in jobs))
    gang = ok(hub, "submit", "--allow-pending", "--nodes", "2", "--", "true")
    ok(hub, "run", "--on", "hub", "--cpus", "2", "--", "sleep", "1")
    assert "reach each other directly" in hub("explain", gang).stdout.decode()
    assert "machines that reach each other" in ok(hub, "status", gang)
    assert not any(b"preempt" in hub("logs", job).stderr for job in jobs)
    ok(hub, "cancel", gang, *jobs)


def test_a_relay_with_the_role_worker_gains_no_rights_and_a_direct_link_replaces_it(gpl):
    with machines(gpl, 3, ["a", "b", "hub"], ipv6=False) as (a, b, hub):
        cluster(a, b)
        hub("join", input=a("invite", "hub", "--role", "worker").stdout)
        hub.work_on()
        for one, other in ((a, b), (b, a)):
            one.host.drop("input", "ip", "saddr", other.host.v4)
        b.stop()
        b.work_on(wait=False)
        eventually(lambda: b"link to a is relayed by hub" in b("doctor").stdout, 40)
        b.env["TOKEN"] = "unreadable"
        job = ok(b, "submit", "--on", "a", "--secret", "TOKEN", "--", "sh", "-c", "echo $TOKEN | rev")
        assert ok(b, "attach", job) == "elbadaernu"
        assert "permission denied" in refused(hub, "logs", job, code=125)
        assert not any(b"elbadaernu" in path.read_bytes() for path in walk(hub.state) if path.is_file())
        for one in (a, b):
            one.host.run("nft", "flush ruleset", check=True)
        eventually(lambda: b"network" not in b("doctor").stdout, 40)


def test_a_blocked_port_is_named_by_join_and_by_doctor(gpl):
    with machines(gpl, 2, ipv6=False) as (one, two):
        one.work_on()
        two.take_key(one)
        one.host.drop("input", "iifname", "eth0", "tcp", "dport", 7457)
        two.work_on("--join", wait=False)
        eventually(lambda: f"{one.host.v4}:7457 was found by mDNS" in two.said())
        assert "multicast" not in two.said()
        two.stop()
        two.env["GPL_PEERS"] = f"{one.host.v4}:1"
        rows = json.loads(two("doctor", "--json").stdout)["rows"]
        assert [row["level"] for row in rows if row["subject"] == "cluster"] == ["fail"]
