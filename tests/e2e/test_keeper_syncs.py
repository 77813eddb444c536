"""The keeper continues while a sync stalls or fails, and reports nothing before it is durable."""
import contextlib
import os
import signal
import subprocess

import pytest
from capabilities import needs
from cluster import Cluster
from conftest import eventually, worker_cpus
from processes import alive

pytestmark = needs("ptrace_attach")


@pytest.fixture
def node(run, gpl):
    with Cluster(gpl, run.base, 1) as cluster:
        yield cluster.nodes[0]


def sync_processes(node):
    return [process.pid for process in alive(node.others()[0]) if process.name == "gpl-sync"]


@contextlib.contextmanager
def injected(node, fault):
    """Applies a fault to fdatasync in the keeper and its sync process. Yields a check that it has struck."""
    assert node("run", "--", "true").returncode == 0
    pids, log = [node.others()[0], *sync_processes(node)], node.place.base / "trace"
    with subprocess.Popen(["strace", "-o", log, "-e", "trace=fdatasync", "-e", f"inject=fdatasync:{fault}",
                           *(f"-p{pid}" for pid in pids)], stderr=subprocess.PIPE) as tracer:
        try:
            for _ in pids:
                assert b"attached" in tracer.stderr.readline()
            yield lambda: "fdatasync(" in log.read_text()
        finally:
            tracer.kill()


def test_a_stalled_sync_holds_up_only_outcomes(node):
    if worker_cpus() < 2:
        pytest.skip("needs two CPUs")
    pid_file = node.place.base / "pid"
    printer = node.submit("--", "sh", "-c", f"echo $$ >{pid_file}; while :; do echo tick; sleep 0.05; done")
    pid = int(eventually(lambda: pid_file.exists() and pid_file.read_text()))
    with injected(node, "delay_enter=600s") as has_stalled:
        finished = node.submit("--", "echo", "done")
        eventually(has_stalled)
        printed = len(node("logs", str(printer)).stdout)
        eventually(lambda: len(node("logs", str(printer)).stdout) > printed + 10, 20, "that the other job prints")
        with node.place.start("cancel", str(printer)):
            eventually(lambda: pid not in (process.pid for process in alive()), 20, "that the other job is killed")
        assert node.job(finished)["state"] == "running"
    assert node("wait", str(finished)).returncode == 0
    assert node("logs", str(finished)).stdout == b"done\n"


@pytest.mark.parametrize("fault", ["delay_enter=600s", "error=EIO"], ids=["killed", "failing"])
def test_a_bad_sync_process_loses_no_outcome_and_starts_no_task_early(node, fault):
    starts = node.place.base / "starts"
    with injected(node, f"{fault}:when=1") as has_struck:
        job = node.submit("--array", "0-2", "--",
                          "sh", "-c", f"echo $GPL_TASK_ID >>{starts}; echo out")
        eventually(has_struck)
        if "delay" in fault:
            assert not starts.exists()
            [pid] = sync_processes(node)
            os.kill(pid, signal.SIGKILL)
    assert node("wait", str(job)).returncode == 0
    assert sorted(starts.read_text().split()) == ["0", "1", "2"]
    assert node("logs", str(job)).stdout.count(b"out\n") == 3
