"""A cluster under ThreadSanitizer. `scripts/test tsan` runs this file, with GPL_BINARY set to an instrumented gpl."""
import hashlib
import os

import pytest
from cluster import Cluster, Node
from conftest import eventually

TIMEOUT_SECONDS = 120


def output_of(node, *arguments):
    result = node(*arguments, timeout=TIMEOUT_SECONDS)
    assert result.returncode == 0, result.stderr.decode()
    return result.stdout


def transfer_files(client, worker):
    """Enough files and bytes for the thread pools to hash, compress and write them in parallel."""
    inputs = {f"input/{index:03}": os.urandom(1000) for index in range(300)}
    inputs["input/large"] = os.urandom(3 << 20) + bytes(3 << 20)
    (client.place.work / "input").mkdir(exist_ok=True)
    for name, content in inputs.items():
        (client.place.work / name).write_bytes(content)
    expected = hashlib.sha256(b"".join(inputs.values())).hexdigest()
    output = output_of(client, "run", "--on", worker.name, "--out", "result", "--",
                       "sh", "-c", "cat input/* >result; sha256sum result")
    assert output.split()[0].decode() == expected
    assert hashlib.sha256((client.place.work / "result").read_bytes()).hexdigest() == expected
    (client.place.work / "result").unlink()


def run_array(client):
    output = output_of(client, "run", "--array", "1-60", "--", "sh", "-c", "echo $GPL_TASK_ID")
    assert sorted(int(line.split()[-1]) for line in output.splitlines()) == list(range(1, 61))


def restart_leader_under_a_job(cluster, release):
    leader = cluster.leader()
    client = next(node for node in cluster.nodes if node is not leader)
    job = client.submit("--on", leader.name, "--",
                        "sh", "-c", 'echo before; until [ -e "$0" ]; do sleep 0.1; done; echo after', release)
    eventually(lambda: client.runs(job), TIMEOUT_SECONDS, "that the job runs")
    assert leader.stop() == 0
    leader.restart(wait=True)
    cluster.settle()
    release.touch()
    output_of(client, "wait", job)
    assert output_of(client, "logs", job) == b"before\nafter\n"


def test_transfers_an_array_and_a_restart_cause_no_report(run):
    reports = run.base / "reports"
    reports.mkdir()
    # Each process writes its own file, so a report of a keeper or a guard is seen too.
    options = f"log_path={reports}/tsan second_deadlock_stack=1"

    run("--version", env={"TSAN_OPTIONS": f"{options} verbosity=1"})
    banners = [path for path in reports.iterdir() if "Running under ThreadSanitizer" in path.read_text()]
    assert len(banners) == 1, f"{run.gpl} is not built with ThreadSanitizer"
    banners[0].unlink()

    try:
        with Cluster(run.gpl, run.base, 0) as cluster:
            for name in "lab1", "lab2", "lab3":
                node = Node(run.gpl, run.base / name, name)
                node.place.env["TSAN_OPTIONS"] = options
                # ThreadSanitizer starts a thread in each forked child, and setns(2) refuses a process with threads.
                cluster.add("overlay = false\n", node=node)
            first, second, third = cluster.settle().nodes
            transfer_files(first, second)
            run_array(first)
            restart_leader_under_a_job(cluster, run.base / "release")
            transfer_files(second, third)
    finally:
        # A report changes the exit code of its process, so it may be the cause of any other failure.
        text = "".join(path.read_text(errors="replace") for path in sorted(reports.iterdir()))
        if text:
            pytest.fail(text, pytrace=False)
