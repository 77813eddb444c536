"""How busy a person's GPUs were, and that a card does not wait for a job's results."""
import json
import subprocess

import pytest
from capabilities import needs
from cluster import Cluster
from conftest import eventually
from fake_gpus import add_gpu_node
from gates import Gate
from members import ok


@pytest.fixture
def node(gpl, run):
    with Cluster(gpl, run.base, 0) as cluster:
        yield add_gpu_node(cluster, 1)


def test_usage_shows_the_load_of_a_card(node):
    node.gpus.set(0, utilization=60)
    job = node.submit("--gpus", "1", "--", "sleep", "600")
    eventually(lambda: json.loads(ok(node, "usage", "--json"))["people"][0]["gpu_measured_hours"] > 0, 90)
    ok(node, "cancel", job)
    [person] = json.loads(ok(node, "usage", "--json"))["people"]
    assert person["gpu_busy_hours"] == pytest.approx(0.6 * person["gpu_measured_hours"], rel=0.02)
    header, row = ok(node, "usage").splitlines()
    assert (header.split()[-1], row.split()[-1]) == ("BUSY", "60%")


@needs("ptrace_attach")
def test_the_next_job_starts_before_the_results_are_durable(node, run):
    gate, started, trace = Gate(node.place), run.base / "started", run.base / "trace"
    first = node.submit("--gpus", "1", "--", "sh", "-c", f"{gate.wait}; seq 100000 > made")
    eventually(lambda: node.runs(first))
    where = node.job(first)["where"]
    second = node.submit("--gpus", "1", "--", "touch", str(started))
    # The log uses fdatasync, so it continues.
    with subprocess.Popen(["strace", "-fo", trace, "-e", "trace=fsync,syncfs", "-e",
                           "inject=fsync,syncfs:delay_enter=600s", f"-p{node.process.pid}"],
                          stderr=subprocess.PIPE) as tracer:
        try:
            assert b"attached" in tracer.stderr.readline()
            assert not started.exists()
            gate.open()
            eventually(lambda: "sync" in trace.read_text(), 30, "that the results stall")
            eventually(started.exists, 30, "that the second job starts")
            assert (node.job(first)["state"], node.job(first)["where"]) == ("running", where)
            assert "saving results" in ok(node, "status", first) and "saving results" in ok(node, "explain", first)
        finally:
            tracer.kill()
    for job in (first, second):
        ok(node, "wait", job)
    ok(node, "get", first, "made", "--into", run.base / "got")
    assert (run.base / "got" / "made").read_text().split() == [str(n) for n in range(1, 100001)]
