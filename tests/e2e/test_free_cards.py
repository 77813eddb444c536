"""Simulated cards that look free and are not, or look used and are free."""
import os

import pytest
from cluster import Cluster
from conftest import eventually
from fake_gpus import FakeGpus, add_gpu_node, gpu_node
from gates import Gate
from members import ok

MIB = 1 << 20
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


def test_jobs_avoid_a_card_that_a_local_run_holds(cluster):
    lab1 = add_gpu_node(cluster, 2)
    variables = [f"{name}={value}" for name, value in lab1.place.env.items()]
    script = 'until "$0" top | grep -q "local job"; do sleep 0.2; done; "$0" run --gpus 1 -- printenv GPL_GPUS'
    assert ok(lab1, "run", "--local", "--gpus", "1", "--", "env", "-i", *variables,
              "sh", "-c", script, lab1.place.gpl) == "cuda:1"
