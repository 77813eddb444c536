"""The live state of GPUs in gpl status, gpl top and gpl metrics."""
import json
import re

from cluster import Cluster
from conftest import eventually
from fake_gpus import FakeGpus, add_gpu_node
from members import ok


def test_a_faulty_and_a_busy_card_are_shown_with_their_reasons(gpl, run):
    with Cluster(gpl, run.base, 0) as cluster:
        node = add_gpu_node(cluster, 3)
        eventually(lambda: ok(node, "top").count(" free\n") == 3)
        node.gpus.case["gpus"][0]["gpu_recovery_action"] = "Reset"
        node.gpus.set(1, memory_mib=23000)
        eventually(lambda: "0/3 cuda (1 busy, 1 faulty)" in ok(node, "status"))

        top = ok(node, "top")
        assert re.findall(r"^lab1 cuda:\d .*  (\w+).*$", top, re.M) == ["faulty", "busy", "free"]
        assert "lab1 cuda:0: the GPU needs a reset" in top
        devices = json.loads(ok(node, "status", "--json"))["peers"][0]["devices"]
        assert [(each["usable"], each["withdrawn"], each["busy"]) for each in devices] == [
            (False, "faulty", False), (True, None, True), (True, None, False)]
        assert {'gpl_gpus{state="unusable"} 1', 'gpl_gpus{state="busy"} 1', 'gpl_gpus{state="free"} 1',
                'gpl_gpu_busy{peer="lab1",gpu="cuda:1"} 1'} <= set(ok(node, "metrics").splitlines())


def test_a_local_run_skips_a_card_that_needs_a_reset(run):
    gpus = FakeGpus(run, 2)
    gpus.case["gpus"][0]["gpu_recovery_action"] = "Reset"
    gpus.write()
    assert run("run", "-q", "--gpus", "1", "--", "printenv", "GPL_GPUS").stdout == b"cuda:1\n"
