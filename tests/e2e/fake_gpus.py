"""Simulated NVIDIA cards whose load a test can change.

    with Cluster(gpl, run.base, 0) as cluster:
        lab1 = add_gpu_node(cluster, 2, settings='gpu_idle_after = "2s"\\n')
        lab1.gpus.set(0, utilization=83, memory_mib=21914)
"""
import json
import shutil
import uuid

from cluster import Node
from conftest import CASES

FIELDS = {"utilization": "utilization.gpu", "memory_mib": "memory.used", "temperature": "temperature.gpu",
          "watts": "power.draw"}


class FakeGpus:
    """Puts a stand-in for nvidia-smi on the PATH of `place`."""

    def __init__(self, place, count, model="NVIDIA GeForce RTX 4090", memory_mib=24564):
        shutil.copy(CASES / "nvidia" / "fake_nvidia_smi.py", place.bin / "nvidia-smi")
        (place.bin / "nvidia-smi").chmod(0o755)
        self.path = place.bin / "case.json"
        self.case = {"driver": "550.54", "gpus": [
            {"index": index, "uuid": f"GPU-{uuid.uuid4()}", "name": model, "memory.total": memory_mib,
             "memory.used": 1, "compute_cap": "8.9", "pci.bus_id": f"00000000:{index + 1:02X}:00.0", "pstate": "P8",
             "utilization.gpu": 0, "temperature.gpu": 34, "power.draw": "21.50"} for index in range(count)]}
        self.write()

    def set(self, index, **values):
        """Takes the keys of FIELDS. None makes a value unknown."""
        for name, value in values.items():
            self.case["gpus"][index][FIELDS[name]] = "[N/A]" if value is None else value
        self.write()

    def lose(self, index, is_lost=True):
        """Makes the card fall off the bus, or brings it back."""
        self.case["gpus"][index].pop("bad", None)
        if is_lost:
            address = self.case["gpus"][index]["pci.bus_id"]
            self.case["gpus"][index]["bad"] = f"Unable to determine the device handle for GPU {address}: GPU is lost"
        self.write()

    def fail(self, does_fail=True):
        """Makes the driver fail for all cards, or repairs it."""
        self.case.pop("fail", None)
        if does_fail:
            self.case["fail"] = {"stdout": "NVIDIA-SMI has failed\n", "exit": 9}
        self.write()

    def write(self):
        self.path.with_suffix(".new").write_text(json.dumps(self.case))
        self.path.with_suffix(".new").replace(self.path)


def gpu_node(cluster, count, **card):
    """Returns the next machine, which has its FakeGpus as `gpus`, for `cluster.add(node=...)`."""
    name = f"lab{len(cluster.nodes) + 1}"
    node = Node(cluster.gpl, cluster.base / name, name)
    node.gpus = FakeGpus(node.place, count, **card)
    return node


def add_gpu_node(cluster, count, settings="", **card):
    """Starts another worker, which has its FakeGpus as `gpus`."""
    return cluster.add(settings, node=gpu_node(cluster, count, **card))
