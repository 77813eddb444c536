#!/usr/bin/python3
"""large_cluster.py GPL [SIZE...]: failover among three peers, and the costs of clusters of the given sizes.

Requires root, and a network of its own: unshare -nmpf --mount-proc sh -c 'ip link set lo up; large_cluster.py GPL'
"""
import pathlib
import shutil
import statistics
import sys
import tempfile
import time

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parent.parent / "e2e"))
from cluster import Cluster, Node  # noqa: E402
from conftest import eventually  # noqa: E402

Node.LOG_LEVEL = "trouble"


def milliseconds(node, *words):
    started = time.monotonic()
    done = node(*words)
    assert done.returncode == 0, done.stderr.decode()
    return 1000 * (time.monotonic() - started)


def fail_over(gpl, base):
    times = []
    with Cluster(gpl, base, 3) as cluster:
        for _ in range(10):
            leader = cluster.leader()
            entry = cluster.followers()[0]
            leader.kill()
            times.append(milliseconds(entry, "submit", "--no-stage", "--", "true"))
            leader.restart(wait=True)
            cluster.settle()
            time.sleep(2)
    print(f"first submit after the leader is killed: median {statistics.median(times):.0f} ms, "
          f"longest {max(times):.0f} ms", flush=True)


def grow(gpl, base, sizes):
    with Cluster(gpl, base, 1, ["cpus = 1"]) as cluster:
        first = cluster.nodes[0]
        for size in sizes:
            started = time.monotonic()
            while len(cluster.nodes) < size:
                name = f"lab{len(cluster.nodes) + 1}"
                node = Node(gpl, base / name, name)
                shutil.copytree(first.place.config / "gpl", node.place.config / "gpl", dirs_exist_ok=True)
                node.place.write_config('mdns = false\nlisten = "127.0.0.1:0"\ncpus = 1\n')
                cluster.nodes.append(node.start(f"--join={first.address()}", wait=False))
                time.sleep(0.05)
            eventually(lambda: [row["state"] for row in first.peers().values()] == ["up"] * size, 300)
            formed = time.monotonic() - started
            time.sleep(15)
            run = statistics.median(milliseconds(first, "run", "--no-stage", "--", "true") for _ in range(100))
            print(f"{size} workers: formed in {formed:.0f} s; one run {run:.1f} ms", flush=True)


def main():
    gpl = pathlib.Path(sys.argv[1]).resolve()
    with tempfile.TemporaryDirectory() as base:
        fail_over(gpl, pathlib.Path(base))
    with tempfile.TemporaryDirectory() as base:
        grow(gpl, pathlib.Path(base), [int(size) for size in sys.argv[2:]])


if __name__ == "__main__":
    main()
