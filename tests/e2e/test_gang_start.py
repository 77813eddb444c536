"""The start timeout of a gang with a slow node. The default is too long to wait for, so each half has a test."""
import contextlib
import os
import signal

import pytest
from conftest import eventually
from machines import machines, together
from namespaces import needs_namespaces
from test_gangs import processes_on

pytestmark = needs_namespaces


@pytest.fixture
def three(gpl):
    """The files of the first machine take eight seconds to reach the third."""
    with machines(gpl, 3) as three:
        three[0].work_on("--log-level", "info")
        for other in three[1:]:
            other.take_key(three[0])
            other.work_on("--join", wait=False)
        together(*three)
        eventually(lambda: three[0]("run", "--nodes", "3", "--explain", "--", "true").returncode == 0)
        (three[0].work / "data").write_bytes(os.urandom(8_000_000))
        three[2].slow_down("8mbit")
        yield three


def test_the_peer_extends_the_default_timeout_while_files_arrive(three):
    first = three[0]
    # Progress counts whole chunks, and two that come from two peers can arrive together.
    (first.work / "more").write_bytes(os.urandom(32_000_000))
    with first.start("run", "--nodes", "3", "--", "true") as client:
        eventually(lambda: "extending the start timeout of job 1" in first.said(), 60)
        three[2].net.hub.run("tc", "qdisc", "del", "dev", three[2].host.port, "root", check=True)
        assert client.wait(60) == 0, client.communicate()


def test_a_node_restarts_its_timeout_on_the_peers_signal(three):
    first = three[0]

    def has_ended():
        for pid in (pid for machine in three for pid in processes_on(machine)):
            with contextlib.suppress(ProcessLookupError):
                os.kill(pid, signal.SIGURG)
        return client.poll() is not None

    with first.start("run", "--nodes", "3", "--start-timeout", "3s", "--", "true") as client:
        eventually(has_ended, 60)
        assert client.returncode == 0, client.communicate()
    assert "extending" not in first.said()
