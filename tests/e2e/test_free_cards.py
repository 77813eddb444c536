"""Simulated cards that look free and are not, or look used and are free."""
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from pathlib import Path

import pytest
from cluster import Cluster
from conftest import eventually
from fake_gpus import FakeGpus, add_gpu_node, gpu_node
from gates import Gate
from members import ok

PRINT_GPUS = ("--", "printenv", "GPL_GPUS")


@pytest.fixture
def cluster(gpl, run):
    with Cluster(gpl, run.base, 0) as made:
        yield made


def change(node, fields):
    node.gpus.case["gpus"][0].update(fields)
    node.gpus.write()


def await_card(node, key, value):
    eventually(lambda: [card[key] for card in node.peers()[node.name]["devices"]] == [value], 30)


def lock_files(uuid):
    for directory in ("/run/lock", "/tmp"):
        for path in Path(directory).glob(f"gpl-devices.*/{uuid}.d/*"):
            with suppress(FileNotFoundError):
                yield path.read_bytes()


def test_jobs_avoid_a_card_that_another_cluster_holds(gpl, run, cluster):
    first = add_gpu_node(cluster, 2)
    gate = Gate(first.place)
    first.submit("--gpus", "1", "--", "sh", "-c", gate.wait)
    (run.base / "b").mkdir()
    with Cluster(gpl, run.base / "b", 0) as other:
        second = gpu_node(other, 2)
        second.gpus.case = first.gpus.case
        second.gpus.write()
        other.add(node=second)
        eventually(lambda: "in another cluster" in ok(second, "top"), 30)
        assert "another cluster" not in ok(first, "top")
        assert ok(second, "run", "--gpus", "1", *PRINT_GPUS) == "cuda:1"
        job = second.submit("--gpus", "2", "--", "true")
        assert b"in another cluster" in b" ".join(second("explain", str(job)).stdout.split())
        gate.open()
        ok(second, "wait", job)


def test_a_job_gets_the_next_turn_on_a_card_that_another_cluster_keeps_busy(gpl, run, cluster):
    first = add_gpu_node(cluster, 1)
    gate, order = Gate(first.place), run.base / "order"
    first.submit("--gpus", "1", "--", "sh", "-c", gate.wait)
    later = [first.submit("--gpus", "1", "--", "sh", "-c", f"echo first >> {order}; sleep 0.5") for _ in range(2)]
    (run.base / "b").mkdir()
    with Cluster(gpl, run.base / "b", 0) as other:
        second = gpu_node(other, 1)
        second.gpus.case = first.gpus.case
        second.gpus.write()
        other.add(node=second)
        eventually(lambda: "in another cluster" in ok(second, "top"), 30)
        job = second.submit("--gpus", "1", "--", "sh", "-c", f"echo second >> {order}")
        card = first.gpus.case["gpus"][0]["uuid"]
        eventually(lambda: any(b"waiting job" in data for data in lock_files(card)), 30)
        gate.open()
        ok(second, "wait", job)
        ok(first, "wait", *later)
    assert order.read_text().split() == ["second", "first", "first"]


def test_a_local_run_gets_the_next_turn_on_a_card_that_a_cluster_keeps_busy(run, cluster):
    lab1 = add_gpu_node(cluster, 1)
    gate, order = Gate(lab1.place), run.base / "order"
    lab1.submit("--gpus", "1", "--", "sh", "-c", gate.wait)
    later = lab1.submit("--gpus", "1", "--array", "0-1", "--", "sh", "-c", f"echo queue >> {order}; sleep 0.5")
    card = lab1.gpus.case["gpus"][0]["uuid"]
    eventually(lambda: any(lock_files(card)), 30)
    with ThreadPoolExecutor() as pool:
        local = pool.submit(ok, lab1, "run", "--local", "--gpus", "1", "--", "sh", "-c", f"echo local >> {order}")
        try:
            eventually(lambda: any(b"waiting job" in data for data in lock_files(card)), 30)
        finally:
            gate.open()
        local.result()
    ok(lab1, "wait", later)
    assert order.read_text().split() == ["local", "queue", "queue"]


def test_jobs_avoid_a_card_that_a_local_run_holds(cluster):
    lab1 = add_gpu_node(cluster, 2)
    variables = [f"{name}={value}" for name, value in lab1.place.env.items()]
    script = 'until "$0" top | grep -q "in another cluster"; do sleep 0.2; done; "$0" run --gpus 1 -- printenv GPL_GPUS'
    assert ok(lab1, "run", "--local", "--gpus", "1", "--", "env", "-i", *variables,
              "sh", "-c", script, lab1.place.gpl) == "cuda:1"
    lab1.place.stop_private_queue()


def test_jobs_wait_for_the_fabric(cluster):
    lab1 = gpu_node(cluster, 1)
    lab1.gpus.case["known_absent"] = ["gpu_recovery_action", "c2c.mode"]
    change(lab1, {"fabric.state": "In Progress"})
    cluster.add(node=lab1)
    await_card(lab1, "withdrawn", "unavailable")
    job = lab1.submit("--gpus", "1", "--", "grep", "-q", "Completed", str(lab1.gpus.path))
    assert b"nvidia-fabricmanager" in lab1("doctor").stdout
    change(lab1, {"fabric.state": "Completed"})
    ok(lab1, "wait", job)


def test_a_driver_without_the_fabric_field_runs_jobs(run):
    gpus = FakeGpus(run, 1)
    gpus.case["known_absent"] = ["fabric.state", "c2c.mode"]
    gpus.write()
    assert run("run", "--gpus", "1", *PRINT_GPUS).stdout == b"cuda:0\n"


@pytest.mark.parametrize("fields", [
    {"name": "NVIDIA GH200 480GB", "memory.used": 20000},
    {"name": "NVIDIA GB200", "c2c.mode": "Enabled", "memory.used": 20000},
    {"name": "NVIDIA GB10", "memory.total": "[N/A]", "memory.used": "[N/A]"},
], ids=["GH200", "GB200", "GB10"])
def test_only_processes_fill_a_card_whose_memory_the_kernel_uses(cluster, fields):
    lab1 = gpu_node(cluster, 1)
    change(lab1, fields)
    cluster.add(node=lab1)
    await_card(lab1, "outside_bytes", 0)
    change(lab1, {"processes": [{"pid": lab1.process.pid, "mem": 1 << 20}]})
    await_card(lab1, "busy", True)


def test_a_process_that_cannot_be_traced_fills_such_a_card(cluster):
    lab1 = gpu_node(cluster, 1)
    change(lab1, {"name": "NVIDIA GH200 480GB"})
    cluster.add(node=lab1)
    await_card(lab1, "outside_bytes", 0)
    change(lab1, {"processes": [{"pid": 1 << 23, "mem": 1 << 20}]})
    await_card(lab1, "busy", True)


def test_a_card_with_a_display_satisfies_its_nominal_size(cluster):
    lab1 = gpu_node(cluster, 3, memory_mib=16376)
    for card, used, display in zip(lab1.gpus.case["gpus"], [596, 4000, 596], ["Disabled", "Enabled", "Enabled"]):
        card.update({"memory.used": used, "display_active": display})
    lab1.gpus.write()
    cluster.add(node=lab1)
    assert ok(lab1, "run", "--gpu-memory", "16Gi", *PRINT_GPUS) == "cuda:2"
    assert ok(lab1, "run", "--local", "--gpu-memory", "16Gi", *PRINT_GPUS) == "cuda:2"
    job = lab1.submit("--gpus", "2", "--gpu-memory", "16Gi", "--", "true")
    assert b"2 requested, 1 free" in b" ".join(lab1("explain", str(job)).stdout.split())
