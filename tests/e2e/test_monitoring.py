"""Measurements of simulated GPUs and of real processes, in `gpl top` and `gpl status JOB`."""
import re

import pytest
from cluster import Cluster
from conftest import eventually
from fake_gpus import add_gpu_node
from members import ok
from processes import alive

MIB = 1 << 20
# Burns half a second in a child that ends, then shares 200 MiB among four processes until a file appears.
WORKLOAD = """
import os, sys, time
if os.fork() == 0:
    while time.process_time() < 0.5: pass
    os._exit(0)
os.wait()
data = b"x" * (200 << 20)
os.fork(), os.fork()
while not os.path.exists(sys.argv[1]): time.sleep(0.1)
"""


@pytest.fixture
def cluster(gpl, run):
    with Cluster(gpl, run.base, 0) as made:
        yield made


def await_text(node, words, pattern):
    eventually(lambda: re.search(pattern, ok(node, *words), re.M), 60, f"that gpl {words} shows {pattern}")


def samplers(node):
    return [process for process in alive(node.process.pid) if process.name in ("nvidia-smi", "python3")]


def test_a_jobs_use_is_shown_during_and_after_its_run_and_across_restarts(cluster, run):
    lab1 = cluster.add()
    lab2 = add_gpu_node(cluster, 1, 'gpu_idle_after = "1s"\n')
    cluster.settle()
    job = lab1.submit("--name", "train", "--gpus", "1", "--memory", "1Gi", "--",
                      "/usr/bin/python3", "-c", WORKLOAD, run.base / "done")
    # Memory that is in use before the job starts would make its card busy.
    eventually(lambda: lab1.runs(job))
    lab2.gpus.set(0, utilization=83, memory_mib=21914, temperature=71, watts="402.70")
    await_text(lab1, ["top"], r"\AGPU .*\nlab2 cuda:0  RTX 4090  #{8}\.\.  83%  21.4/24 GiB  71 C  403 W  1 train \(")
    await_text(lab1, ["status", job], r"GPU use .* of 1 GPU reserved; now 83%")
    await_text(lab1, ["status", job], r"memory use .* at peak, of 1.0 GiB reserved; now 2\d\d\.\d MiB")
    assert lab2.job(job)["used"]["cpu_ms"] >= 450
    assert len(samplers(lab2)) == 1

    lab2.stop()
    eventually(lambda: lab1.job(job)["used"]["unreachable"] == ["lab2"])
    assert lab1.job(job)["used"]["mean_cpus"] is None
    lab2.gpus.set(0, utilization=0, memory_mib=400)
    lab2.restart(wait=True)
    await_text(lab1, ["top"], r"1 train \(\w+\), idle \d+s$")
    await_text(lab1, ["status", job], r"lab2 cuda:0: held, but idle for \d+s")

    (run.base / "done").touch()
    ok(lab1, "wait", job)
    lab2.stop()
    lab2.restart(wait=True)
    used = lab2.job(job)["used"]
    assert 0 < used["mean_gpu_percent"] < 83
    assert used["peak_gpu_memory_bytes"] == 21914 * MIB
    assert 200 * MIB <= used["peak_memory_bytes"] < 600 * MIB
    assert (used["current"], used["idle_gpus"]) == (None, [])


def test_tasks_that_end_between_two_samples_are_counted(cluster):
    lab1 = cluster.add()
    ok(lab1, "run", "--array", "1-4", "--", "/usr/bin/python3", "-c",
       "import time; data = b'x' * (50 << 20)\nwhile time.process_time() < 0.1: pass")
    used = lab1.job(1)["used"]
    assert used["cpu_ms"] >= 390
    assert 45 * MIB <= used["peak_memory_bytes"] < 100 * MIB
    assert "per task, of 1 CPU reserved" in ok(lab1, "status", 1)


def test_a_hung_driver_gives_unknown_readings_and_the_worker_keeps_working(cluster):
    lab1 = add_gpu_node(cluster, 1)
    await_text(lab1, ["top"], r" 0% .* free$")
    lab1.gpus.case["hang"] = True
    lab1.gpus.write()
    assert ok(lab1, "run", "--gpus", "1", "--", "echo", "ran") == "ran"
    await_text(lab1, ["top"], r"^lab1 cuda:0  RTX 4090  \? +\?/24 GiB  \? +\? +free\nNo readings from lab1: ")
    assert "gpl_gpu_utilization_ratio" not in ok(lab1, "metrics")
    assert lab1.stop() == 0


def test_sampling_stops_on_a_drained_machine_and_when_it_is_turned_off(cluster):
    lab1 = add_gpu_node(cluster, 1)
    lab2 = add_gpu_node(cluster, 1, "sample_gpus = false\n")
    eventually(lambda: samplers(lab1))
    ok(lab1, "peers", "drain", "lab1")
    await_text(lab1, ["top"], "lab1: sampling is paused.*\n.*lab2: sample_gpus is false")
    eventually(lambda: samplers(lab1) + samplers(lab2) == [])


def test_an_invalid_idle_time_is_refused(run):
    run.write_config('mdns = false\nlisten = "127.0.0.1:0"\ngpu_idle_after = "soon"\n')
    done = run("worker")
    assert done.returncode == 2 and b"'gpu_idle_after'" in done.stderr
