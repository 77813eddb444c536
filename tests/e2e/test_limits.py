"""The memory and process limits of a worker without a delegated cgroup."""
import json
import pathlib
import re
import subprocess

import pytest
from conftest import Peer

ALLOCATE = "import os, sys, time; data = b'x' * (60 << 20); "


@pytest.fixture
def enforcing(run):
    peer = Peer(run, "--limits", "enforce", "--max-processes", "20").start()
    yield run
    peer.end()


def last_outcome(run):
    return json.loads(run("status", "--json", "last").stdout)["jobs"][0]["outcome"]


def test_by_default_a_job_gets_one_warning_and_continues(peer, run):
    with run.start("run", "-q", "--stdin", "--memory", "20Mi", "--", "python3", "-c", ALLOCATE + "sys.stdin.read()",
                   stdin=subprocess.PIPE) as client:
        assert b"more memory than it requested" in client.stderr.readline()
        assert client.communicate(timeout=60) == (b"", b"")
    assert client.returncode == 0


def test_processes_that_together_exceed_the_memory_are_killed(enforcing):
    done = enforcing("run", "--memory", "100Mi", "--", "sh", "-c", 'setsid python3 -c "$0" & python3 -c "$0"; true',
                     ALLOCATE + "time.sleep(50)")
    assert done.returncode == 137 and b"out of memory (peak " in done.stderr
    outcome = last_outcome(enforcing)
    assert (outcome["kind"], outcome["signal"], outcome["reason"]) == ("signalled", 9, "out of memory")
    assert outcome["peak_memory_bytes"] > outcome["max_memory_bytes"] == 100 << 20
    text = enforcing("status", "last").stdout.decode()
    assert re.search(r"out of memory \(peak (.*?),", text)[1] + " at peak" in text


def test_shared_pages_count_once(enforcing):
    program = ALLOCATE + "os.fork(); os.fork(); time.sleep(1)"
    done = enforcing("run", "--memory", "100Mi", "--", "python3", "-c", program)
    assert done.returncode == 0, done.stderr


def test_a_job_with_too_many_processes_is_killed(enforcing):
    done = enforcing("run", "--", "sh", "-c", "for i in $(seq 30); do sleep 50 & done; wait")
    assert done.returncode == 137 and b"too many processes" in done.stderr
    assert last_outcome(enforcing)["peak_processes"] > 20
    assert enforcing("run", "--", "sh", "-c", "kill -9 $$").returncode == 137
    assert "reason" not in last_outcome(enforcing)


def test_the_oom_killer_prefers_a_job_to_its_guard(peer, run):
    own = int(pathlib.Path("/proc/self/oom_score_adj").read_text())
    script = f"until grep -qx -- {own} /proc/$PPID/oom_score_adj; do :; done; cat /proc/self/oom_score_adj"
    assert int(run("run", "--", "sh", "-c", script).stdout) == min(max(own, 0) + 100, 1000)


@pytest.mark.parametrize("option, value", [("--limits", "kill"), ("--max-processes", "4194305")])
def test_an_invalid_option_is_refused(run, option, value):
    done = run("worker", option, value)
    assert done.returncode == 2 and option.encode() in done.stderr
