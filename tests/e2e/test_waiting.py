"""Estimated starts, and what is stopped for a waiting job."""
import pytest
from capabilities import needs
from cluster import Cluster
from conftest import eventually
from fake_gpus import add_gpu_node
from members import ok
from test_slurm_queries import shell_in

pytestmark = needs("uts_namespace")


@pytest.fixture
def node(gpl, run):
    with Cluster(gpl, run.base, 0) as cluster:
        yield add_gpu_node(cluster, 1)


def test_each_queued_job_gets_its_own_estimate(node):
    first, second, third = (node.submit("--gpus", "1", "--time-limit", "1h", "--", "sleep", "600") for _ in range(3))
    eventually(lambda: node.job(first)["state"] == "running")
    eventually(lambda: node.job(third)["estimated_start_ms"] - node.job(second)["estimated_start_ms"] == 3_600_000)
    assert "estimated start: " in ok(node, "explain", third)
    assert ", in about " in ok(node, "status", third)
    starts = shell_in(node.place)("squeue --start -h -o %S").split()
    assert len(set(starts) - {"N/A"}) == 2
    assert shell_in(node.place)(f"squeue -h -j {third} -o %e")[0].isdigit()
    array = node.submit("--gpus", "1", "--array", "1-3", "--", "true")
    assert "for the job's next task" in ok(node, "explain", f"{array}.3")


def test_an_estimate_does_not_count_a_retry_that_a_waiting_task_has_used(node, run):
    limited = ("--gpus", "1", "--time-limit", "1h")
    array = node.submit(*limited, "--array", "1-1", "--retries", "1", "--", "sh", "-c",
                        f"until [ -e {run.base}/go ]; do sleep 0.05; done; false")
    eventually(lambda: node.job(array)["state"] == "running")
    holder = node.submit(*limited, "--priority", "1", "--", "sleep", "600")
    (run.base / "go").touch()
    eventually(lambda: node.job(holder)["state"] == "running")
    first, second = (node.submit(*limited, "--", "true") for _ in range(2))
    eventually(lambda: node.job(second)["estimated_start_ms"] - node.job(first)["estimated_start_ms"] == 3_600_000)


@pytest.mark.parametrize("option", ["--preemptible", "--gpu-idle-limit=1s"])
def test_a_job_is_stopped_only_once_the_waiter_has_its_data(node, run, option):
    holder = node.submit("--gpus", "1", option, "--", "sleep", "600")
    eventually(lambda: node.job(holder)["state"] == "running")
    data = run.base / "late-data"
    waiter = node.submit("--gpus", "1", "--worker-data", str(data), "--", "true")
    eventually(lambda: "no job is stopped for it" in ok(node, "explain", waiter))
    assert node.job(holder)["state"] == "running" and "stop for" not in ok(node, "explain", holder)
    data.mkdir()
    ok(node, "wait", waiter, timeout=120)
