"""A peer that may have missed jobs never reports that there are none."""
from conftest import eventually
from gates import Gate
from machines import cluster, machines
from members import ok, refused
from test_web import Web

GET = """
import http.client, sys
connection = http.client.HTTPConnection("127.0.0.1", int(sys.argv[1]))
connection.request("GET", sys.argv[3], headers={"Authorization": "Bearer " + sys.argv[2]})
print(connection.getresponse().read())
"""


def test_a_peer_that_restarts_without_a_leader_lists_nothing_until_it_has_one(gpl):
    with machines(gpl, 2) as (leader, other):
        cluster(leader, other)
        gate = Gate(other)
        job = ok(other, "submit", "--on", other.name, "--", "sh", "-c", gate.wait)
        for machine in (leader, other):
            machine.worker.kill()
            machine.worker.wait()
        other.work_on(wait=False)
        eventually(lambda: b"no leader" in other("status").stdout)
        overview = ok(other, "status")
        assert "unknown" in overview and "No jobs" not in overview and "gpl peers recover" in overview
        cancel = other.start("cancel", "all")
        for command in ("status -q", "status --json", "status --all --json", f"status {job}", "peers", "usage",
                        "pool list", "members", "get last"):
            assert "reached no leader" in refused(other, *command.split())
        assert "reached no leader" in refused(other, "wait", job, code=125)
        with Web(other) as web:
            for path in ("/api/cluster", "/api/gpus", "/api/queue"):
                response = other.command("python3", "-c", GET, str(web.port), web.token, path).stdout
                assert b"reached no leader" in response
        metrics = ok(other, "metrics")
        assert "gpl_cluster_has_leader 0" in metrics and "gpl_jobs" not in metrics
        assert "timed out" in refused(other, "wait", "all", "--timeout", "1s")

        leader.work_on()
        assert cancel.wait(timeout=60) == 0
        assert other("wait", job).returncode == 130


def test_wait_all_on_a_disconnected_peer_includes_the_jobs_that_it_has_missed(gpl):
    with machines(gpl, 2) as (leader, other):
        cluster(leader, other)
        gate = Gate(leader)
        other.host.ip("link", "set", "eth0", "down")
        ok(leader, "submit", "--no-stage", "--on", leader.name, "--", "sh", "-c", gate.wait)
        assert "timed out" in refused(other, "wait", "all", "--everyone", "--timeout", "1s")
        gate.open()
        other.host.ip("link", "set", "eth0", "up")
        ok(other, "wait", "all", "--everyone")
