"""Many workers that join, die and return at the same time. Any crash fails the test: see crashes.py."""
import json
import random
import shutil

from cluster import Cluster, Node
from conftest import eventually

WORKERS = 16
TIMEOUT_SECONDS = 180


def all_see_each_other(nodes):
    def sees_all(node):
        done = node("peers", "--json")  # A peer refuses this until it has reached a leader.
        rows = json.loads(done.stdout)["peers"] if done.returncode == 0 else []
        return sum(row["state"] == "up" for row in rows) == len(nodes)
    return all(node.serves() and sees_all(node) for node in nodes)


def test_workers_that_join_and_are_killed_together_all_return(run):
    with Cluster(run.gpl, run.base, 1) as cluster:
        [first] = cluster.nodes
        options = (f"--join={first.address()}", "--cpus", "1")
        for number in range(2, WORKERS + 1):
            node = Node(run.gpl, run.base / f"lab{number}", f"lab{number}")
            shutil.copy(first.place.config / "gpl" / "cluster.key", node.place.config / "gpl")
            cluster.nodes.append(node.start(*options, wait=False))
        eventually(lambda: all_see_each_other(cluster.nodes), TIMEOUT_SECONDS, "that all workers join")
        for node in cluster.nodes:
            node.place.write_config(f'mdns = false\nlisten = "{node.address()}"\n')

        for seed in range(2):
            for node in random.Random(seed).sample(cluster.nodes[1:], WORKERS // 2):
                assert node.serves()
                node.restart(*options)
            eventually(lambda: all_see_each_other(cluster.nodes), TIMEOUT_SECONDS, "that the killed workers return")

        for client, worker in zip(cluster.nodes, reversed(cluster.nodes)):
            done = client("run", "--on", worker.name, "--", "hostname", text=True, timeout=TIMEOUT_SECONDS)
            assert (done.returncode, done.stdout) == (0, worker.name + "\n"), done.stderr
        assert all(node.serves() for node in cluster.nodes)
