"""The grace period of a cancelled job, and --stall-limit. Longer waits are in tests/daily/test_long_grace.py."""
import time

import pytest
from capabilities import needs
from cluster import Cluster
from conftest import eventually
from gates import Gate
from members import ok, refused

pytestmark = needs("uts_namespace")

PYTHON = "/usr/bin/python3"
# After SIGTERM it saves for 12 s, which is longer than an expiring lease allows.
SLOW_SAVER = "trap 'sleep 12; echo saved; exit 1' TERM; echo ready; sleep 600 & wait"
STUBBORN = "trap 'echo asked' TERM; echo ready; while :; do sleep 0.1; done"
# Like a stuck collective, it keeps a heartbeat going.
HANGS_ONCE = """
import os, time
if os.path.exists("ckpt/step"):
    print("resumed")
    raise SystemExit
os.makedirs("ckpt", exist_ok=True)
open("ckpt/step", "w").close()
reader, writer = os.pipe()
while True:
    os.write(writer, b".")
    os.read(reader, 1)
    time.sleep(0.1)
"""


@pytest.fixture
def node(gpl, run):
    with Cluster(gpl, run.base, 1, ["cpus = 2\n"]) as cluster:
        yield cluster.nodes[0]


def with_py_spy(run, script='echo "stacks of $4"'):
    """Returns the options that give a job a stand-in for py-spy."""
    program = run.base / "tools" / "py-spy"
    program.parent.mkdir()
    program.write_text(f"#!/bin/sh\n{script}\n")
    program.chmod(0o755)
    return "--env", f"PATH={program.parent}:/usr/bin:/bin"


def start_ready(node, *options, script):
    job = node.submit(*options, "--", "sh", "-c", script)
    eventually(lambda: "ready" in ok(node, "logs", job))
    return job


def test_a_cancelled_job_has_its_own_or_the_default_grace_period(node):
    jobs = [start_ready(node, *options, script=SLOW_SAVER) for options in ([], ["--grace", "1m"])]
    ok(node, "cancel", *jobs)
    for job in jobs:
        refused(node, "wait", job, code=130, timeout=60)
        assert "saved" in ok(node, "logs", job)


def test_a_second_cancel_kills(node):
    job = start_ready(node, "--grace", "1h", script=STUBBORN)
    ok(node, "cancel", job)
    eventually(lambda: "asked" in ok(node, "logs", job))
    assert node.job(job)["outcome"] is None
    ok(node, "cancel", job)
    refused(node, "wait", job, code=130, timeout=8)
    assert "signal 9" in ok(node, "status", job)


def test_a_stalled_job_logs_its_stacks_and_is_resumed(node, run):
    done = node("run", *with_py_spy(run), "--stall-limit", "2s", "--checkpoint", "ckpt", "--retries", "1", "--",
                PYTHON, "-c", HANGS_ONCE, timeout=60)
    assert (done.returncode, done.stdout) == (0, b"resumed\n"), done.stderr.decode()
    assert b"--stall-limit" in done.stderr and done.stderr.count(b"stacks of ") == 1


def test_a_py_spy_that_hangs_does_not_prevent_the_stop(node, run):
    job = node.submit(*with_py_spy(run, "sleep 600"), "--stall-limit", "1s", "--", PYTHON, "-c", HANGS_ONCE)
    assert "stalled" in refused(node, "wait", job, code=124, timeout=60)
    assert (node.job(job)["outcome"]["reason"], node.job(job)["stall_limit_ms"]) == ("stall limit", 1000)


def test_a_job_that_only_writes_files_is_not_stalled(node):
    ok(node, "run", "--stall-limit", "3s", "--", "sh", "-c", "for i in $(seq 20); do date > beat; sleep 0.5; done")


def test_a_stall_limit_below_a_second_is_refused(run):
    assert "stall-limit" in refused(run, "run", "--stall-limit", "100ms", "--", "true", code=2)


def test_a_gang_is_stalled_only_once_all_nodes_are_silent(gpl, run):
    gate = Gate(run)
    script = f"""if [ $RANK = 1 ]; then while :; do echo step; sleep 0.3; done & {gate.wait}; kill $!; fi
                 exec {PYTHON} -c 'import time; time.sleep(600)'"""
    with Cluster(gpl, run.base, 2) as cluster:
        node = cluster.nodes[0]
        job = node.submit(*with_py_spy(run), "--nodes", "2", "--stall-limit", "3s", "--", "sh", "-c", script)
        eventually(lambda: "step" in ok(node, "logs", job))
        time.sleep(10)  # the limit and three samples
        assert node.runs(job) and b"--stall-limit" not in node("logs", str(job)).stderr
        gate.open()
        refused(node, "wait", job, code=124, timeout=90)
        assert node("logs", str(job)).stderr.count(b"stacks of ") == 2
