"""A worker publishes the current state of simulated cards that fill, fail and recover."""
import os

import pytest
from cluster import Cluster
from conftest import eventually
from ephemeral import Ephemeral, coordinate
from fake_gpus import FakeGpus, add_gpu_node, gpu_node
from gates import Gate
from machines import machines
from members import ok, refused

MIB = 1 << 20
PRINT_GPUS = ("--", "printenv", "GPL_GPUS")


@pytest.fixture
def cluster(gpl, run):
    with Cluster(gpl, run.base, 0) as made:
        yield made


def cards(node, key):
    return [card[key] for card in node.peers()[node.name]["devices"]]


def await_cards(node, key, values):
    eventually(lambda: cards(node, key) == values, 60, f"that the cards' {key} is {values}")


def test_filled_and_lost_cards_get_no_jobs_until_they_recover(cluster):
    lab1 = add_gpu_node(cluster, 3)
    lab1.gpus.set(0, memory_mib=23000)
    lab1.gpus.lose(1)
    await_cards(lab1, "usable", [True, False, True])
    await_cards(lab1, "outside_bytes", [23000 * MIB, MIB, MIB])
    assert ok(lab1, "run", "--gpus", "1", *PRINT_GPUS) == "cuda:2"
    assert "faulty: Unable to determine" in lab1("doctor").stdout.decode()
    job = lab1.submit("--gpus", "3", "--gpu-memory", "20G", "--", "true")

    lab1.gpus.set(0, memory_mib=1)
    lab1.gpus.lose(1, False)
    ok(lab1, "wait", job)
    log = lab1.log.read_text()
    assert "cuda:1 is faulty and gets no new jobs: Unable to determine" in log and "cuda:1 works again" in log


def test_a_desktops_only_card_runs_jobs_with_one_warning(cluster):
    lab1 = gpu_node(cluster, 1)
    lab1.gpus.set(0, memory_mib=14740)
    cluster.add(node=lab1)
    done = lab1("run", "--gpus", "1", "--array", "1-3", "--", "true")
    [warning] = [line for line in done.stderr.decode().splitlines() if "busy" in line]
    assert done.returncode == 0 and "cuda:0" in warning and "14.4 GiB" in warning


def test_a_job_gets_a_busy_card_if_its_parent_holds_the_other(cluster):
    lab1 = gpu_node(cluster, 2)
    lab1.gpus.set(0, memory_mib=23000)
    cluster.add(node=lab1)
    (lab1.place.work / "own.py").write_text("import os\ndef gpus(): return os.environ['GPL_GPUS']\n")
    variables = [f"{name}={value}" for name, value in lab1.place.env.items()]
    nested = ("run", "--gpus", "1", "--", "env", *variables, lab1.place.gpl)
    assert ok(lab1, *nested, "run", "--gpus", "1", *PRINT_GPUS) == "cuda:0"
    assert "cuda:0" in ok(lab1, *nested, "call", "--gpus", "1", "own.py:gpus")


def test_a_card_that_fills_under_short_jobs_is_noticed_in_a_container(cluster):
    lab1 = add_gpu_node(cluster, 1)
    job = lab1.submit("--gpus", "1", "--array", "1-100000", "--", "sleep", "0.05")
    eventually(lambda: lab1.runs(job))
    # The driver names a PID of the host.
    lab1.gpus.case["gpus"][0]["processes"] = [{"pid": 2**22 + 1, "mem": 23000}]
    lab1.gpus.set(0, memory_mib=23000)
    await_cards(lab1, "busy", [True])
    ok(lab1, "cancel", job)


def test_the_drivers_events_reach_the_log(cluster):
    lab1 = gpu_node(cluster, 1)
    lab1.gpus.case["event"] = "GPU 00000000:01:00.0: Detected Critical Xid Error\n"
    lab1.gpus.write()
    cluster.add(node=lab1)
    eventually(lambda: f"nvidia-smi reports: {lab1.gpus.case['event']}" in lab1.log.read_text(), 30)
    assert ok(lab1, "run", "--gpus", "1", *PRINT_GPUS) == "cuda:0"


def test_a_jobs_memory_is_not_outside_use_but_that_of_a_foreign_process_is(cluster, run):
    lab1 = add_gpu_node(cluster, 1)
    gate, pid = Gate(run), run.base / "pid"
    whole = ("--gpus", "1", "--gpu-memory", "20G", "--")
    lab1.submit(*whole, "sh", "-c", f"echo $$ > {pid}.new; mv {pid}.new {pid}; {gate.wait}")
    successor = lab1.submit(*whole, "true")
    eventually(pid.exists)
    lab1.gpus.case["gpus"][0]["processes"] = [{"pid": int(pid.read_text()), "mem": 21000},
                                              {"pid": os.getpid(), "mem": 2000}]
    lab1.gpus.set(0, memory_mib=23000)
    lab1.restart(wait=True)
    await_cards(lab1, "outside_bytes", [2000 * MIB])

    lab1.gpus.set(0, memory_mib=2000)
    gate.open()
    ok(lab1, "wait", successor)
    assert "is busy" not in lab1.log.read_text()


def test_offered_cards_are_named_by_index_while_the_others_work(cluster):
    lab1 = gpu_node(cluster, 3)
    cluster.add(options=["--offer", "cuda:1,cuda:2"], node=lab1)
    names = ("run", "--gpus", "2", "--", "printenv", "CUDA_VISIBLE_DEVICES")
    assert ok(lab1, *names) == "1,2"
    lab1.gpus.lose(0)
    eventually(lambda: ok(lab1, *names).count("GPU-") == 2, 30, "that the cards are named by UUID")


def test_jobs_wait_for_a_failing_driver_only_if_its_cards_are_known_or_named(cluster):
    lab1 = add_gpu_node(cluster, 1, "sample_gpus = false\n")
    eventually((lab1.state() / "peer" / "gpus").exists)
    lab2 = gpu_node(cluster, 2)
    for node in lab1, lab2:
        node.gpus.fail()
    lab1.restart(wait=True)
    cluster.add(options=["--offer", "cuda:1"], node=lab2)
    lab3 = gpu_node(cluster, 1)
    lab3.gpus.fail()
    cluster.add(node=lab3)
    jobs = [lab1.submit("--on", name, "--gpus", "1", *PRINT_GPUS) for name in ("lab1", "lab2")]
    refused(lab1, "submit", "--on", "lab3", "--gpus", "1", "--", "true", code=125)

    for node in cluster.nodes:
        node.gpus.fail(False)
    ok(lab1, "wait", *jobs)
    assert [ok(lab1, "logs", job) for job in jobs] == ["cuda:0", "cuda:1"]
    await_cards(lab3, "usable", [True])


def test_cpu_jobs_run_and_gpu_jobs_wait_during_a_slow_first_probe(cluster, run):
    lab1, gate = gpu_node(cluster, 4), Gate(run)
    slow = lab1.place.bin / "slow-nvidia-smi"
    slow.write_text(f'#!/bin/sh\n{gate.wait}\nexec nvidia-smi "$@"\n')
    slow.chmod(0o755)
    lab1.place.env.update(GPL_NVIDIA_SMI=str(slow), CUDA_VISIBLE_DEVICES="2")
    cluster.add(node=lab1)
    job = lab1.submit("--gpus", "1", *PRINT_GPUS)
    ok(lab1, "run", "--", "true")
    gate.open()
    ok(lab1, "wait", job)
    assert ok(lab1, "logs", job) == "cuda:2" and cards(lab1, "id") == ["cuda:2"]
    assert "only the NVIDIA GPUs in CUDA_VISIBLE_DEVICES=2" in lab1.log.read_text()


def test_an_ephemeral_worker_waits_for_the_driver_of_its_allocation(gpl):
    with machines(gpl, 2, ["login", "node"]) as (login, node):
        coordinate(login)
        gpus = FakeGpus(node, 2)
        gpus.fail()
        node.env["CUDA_VISIBLE_DEVICES"] = "1"
        worker = Ephemeral(login, node, wait=False)
        eventually(lambda: "for the NVIDIA driver" in worker.said())
        gpus.fail(False)
        worker.await_ready()
        assert ok(login, "run", "--gpus", "1", *PRINT_GPUS) == "cuda:1"


def test_a_drained_card_finishes_its_job_and_stays_drained_across_a_restart(cluster, run):
    lab1, gate = add_gpu_node(cluster, 2), Gate(run)
    assert "It offers cuda:0 and cuda:1" in refused(lab1, "peers", "drain", "cuda:7")
    job = lab1.submit("--gpus", "2", "--", "sh", "-c", gate.wait)
    eventually(lambda: lab1.runs(job))
    drain = lab1.place.start("peers", "drain", "lab1", "cuda:0")
    await_cards(lab1, "drained", [True, False])
    assert drain.poll() is None
    gate.open()
    drain.communicate(timeout=60)
    assert drain.returncode == 0 and "sampling is paused for drained GPUs" in ok(lab1, "top")

    lab1.restart(wait=True)
    assert ok(lab1, "run", "--gpus", "1", *PRINT_GPUS) == "cuda:1"
    both = lab1.submit("--gpus", "2", "--", "true")
    ok(lab1, "peers", "resume")
    ok(lab1, "wait", both)


def test_draining_a_card_ends_the_warm_interpreter_that_holds_it(cluster):
    lab1 = add_gpu_node(cluster, 1)
    (lab1.place.work / "own.py").write_text("import os\ndef pid(): return os.getpid()\n")
    pid = int(ok(lab1, "call", "--gpus", "1", "own.py:pid"))
    assert os.path.exists(f"/proc/{pid}")
    ok(lab1, "peers", "drain", "cuda:0")
    eventually(lambda: not os.path.exists(f"/proc/{pid}"), 30)
