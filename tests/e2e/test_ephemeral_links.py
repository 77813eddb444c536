"""The standing and on-demand links of ephemeral workers."""
import contextlib
import re

import pytest
import services
from conftest import eventually, walk
from ephemeral import Ephemeral, coordinate
from gates import Gate
from machines import cluster, machines
from members import ok

FETCH = ["/usr/bin/python3", "-S", "-c", "import os, http.client as h;"
         "c = h.HTTPConnection(os.environ['GPL_SERVICE_WEB']); c.request('GET', '/'); print(c.getresponse().status)"]


def links(worker):
    """The names of the peers to which the worker has a link, according to its log."""
    latest = {name: event for event, name in re.findall(r"(connected|lost the connection) to (\w+)", worker.said())}
    return {name for name, event in latest.items() if event == "connected"}


def block_incoming(machine, *match):
    machine.host.drop("input", "iifname", "eth0", *match, "tcp", "flags", "==", "syn")


@contextlib.contextmanager
def workers_on(admin, *nodes):
    workers = [Ephemeral(admin, node, "--log-level", "info", wait=False) for node in nodes]
    try:
        for worker in workers:
            worker.await_ready()
        yield workers
    finally:
        for worker in workers:
            worker.kill()


def with_role(peers, role):
    listed = peers[0].peers()
    return [peer for peer in peers if listed[peer.name]["part"] == role]


@pytest.fixture(scope="module")
def site(gpl):
    """Three voters, a learner and three workers. Only n1 accepts connections, and only from n2."""
    with machines(gpl, 7, ["lab1", "lab2", "lab3", "lab4", "n1", "n2", "n3"], ipv6=False, docker0=True) as hosts:
        peers, nodes = hosts[:4], hosts[4:]
        cluster(*peers)
        block_incoming(nodes[0], "ip", "saddr", "!=", nodes[1].host.v4)
        for node in nodes[1:]:
            block_incoming(node)
        [learner] = with_role(peers, "learner")
        voters = [peer for peer in peers if peer is not learner]
        with workers_on(learner, *nodes) as workers:
            eventually(lambda: all(links(worker) == {voter.name for voter in voters} for worker in workers),
                       what="that the workers are linked to the voters only")
            yield learner, voters, workers


def test_a_peer_without_links_to_the_workers_lists_them_as_up(site):
    learner, _, _ = site
    eventually(lambda: len(learner.peers()) == 7)  # Its copy of the state can lag.
    assert [peer["state"] for peer in learner.peers().values()] == ["up"] * 7
    for command in ("status", "doctor", "members"):
        assert b"unreachable" not in learner(command).stdout


def test_no_address_book_lists_a_worker(site):
    learner, voters, _ = site
    for peer in (learner, *voters):
        [book] = walk(peer.state, "peer/peers")
        assert len(set(re.findall(rb"10\.77\.0\.\d", book.read_bytes()))) == 3


def test_files_secrets_and_input_come_from_a_home_without_a_standing_link(site):
    learner, _, _ = site
    (learner.work / "input").write_text("staged ")
    assert ok(learner, "run", "-i", "--on", "n1", "--secret", "TOKEN", "--", "sh", "-c", 'cat input -; echo "$TOKEN"',
              input=b"typed ", env={"TOKEN": "secret"}) == "staged typed secret"


def test_a_peer_that_cannot_dial_the_worker_follows_its_job_and_runs_commands_in_it(site):
    learner, voters, _ = site
    gate = Gate(learner)  # The end of the job would kill a command that is still running in it.
    job = ok(voters[0], "submit", "--on", "n2", "--array", "0-0", "--",
             "sh", "-c", f"echo started; until [ -e stop ]; do sleep 0.1; done; {gate.wait}; echo stopped")
    with learner.start("logs", "-f", job) as logs:
        services.read_until(logs.stdout, b"started")
        ok(learner, "exec", f"{job}.0", "--", "touch", "stop")
        gate.open()
        services.read_until(logs.stdout, b"stopped")


def test_a_service_is_reachable_by_a_forward_and_from_other_workers(site):
    learner, voters, workers = site
    job = services.serve(voters[0], "--on", "n1")
    assert services.forward(learner).get()["version"] == "v1"
    for node in ("n2", "n3"):
        assert ok(voters[0], "run", "--on", node, "--service", "web", "--", *FETCH) == "200"
    assert "connected to n2\n" in workers[0].said() and "connected to n3 through" in workers[0].said()
    ok(voters[0], "cancel", job)


def test_the_workers_follow_a_new_leader(site):
    learner, voters, _ = site
    [leader] = with_role(voters, "leader")
    leader.worker.kill()
    assert ok(learner, "run", "--on", "n3", "--", "hostname") == "n3"


@pytest.fixture(scope="module")
def pool(gpl):
    """A coordinator and two workers that it cannot dial."""
    with machines(gpl, 3, ["login", "n1", "n2"], ipv6=False) as (login, *nodes):
        coordinate(login)
        for node in nodes:
            block_incoming(node, "ip", "saddr", login.host.v4)
        with workers_on(login, *nodes) as workers:
            yield login, workers


def test_a_gang_spans_workers_that_had_no_link(pool):
    login, workers = pool
    assert [links(worker) for worker in workers] == [{"login"}] * 2
    assert sorted(re.findall(r"ran on (\w+)", ok(login, "run", "--nodes", "2", "--",
                                                 "sh", "-c", "echo ran on $(hostname)"))) == ["n1", "n2"]


def test_a_worker_is_not_a_second_copy_of_the_log(pool):
    login, _ = pool
    status = login.told("status")
    assert (status["can_lose"], status["unprotected"]) == (0, False)


def test_a_restarted_coordinator_gets_its_workers_back(pool):
    login, _ = pool
    login.worker.kill()
    login.worker.wait()
    coordinate(login)
    assert [ok(login, "run", "--on", node, "--", "hostname") for node in ("n1", "n2")] == ["n1", "n2"]
