#!/usr/bin/python3
"""repair.py [--gpl BINARY] [--jobs N]: what the copy planner costs an idle cluster, and how soon it repairs.

Four peers run N jobs. The benchmark then measures the idle CPU time of each peer. Finally a peer that holds a result is
killed and removed, and the time until that result has two copies again is measured.
"""
import argparse
import pathlib
import subprocess
import sys
import tempfile
import time

from peer import cpu_seconds, submitter

here = pathlib.Path(__file__).resolve().parent
sys.path.insert(0, str(here.parent / "e2e"))
from cluster import Cluster  # noqa: E402
from conftest import eventually  # noqa: E402

IDLE_SECONDS = 30


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--gpl", type=lambda path: pathlib.Path(path).resolve(), default=here.parents[1] / "build/gpl")
    parser.add_argument("--jobs", type=int, default=20_000)
    options = parser.parse_args()
    gpl = options.gpl
    with tempfile.TemporaryDirectory(prefix="gpl-bench-") as base, Cluster(gpl, pathlib.Path(base), 4) as cluster:
        home, *_, worker = cluster.nodes
        for _ in range(options.jobs // 1000):
            subprocess.run([submitter, home.state() / "peer.sock", "1000", "64", "run", "0"],
                           stdout=subprocess.DEVNULL, check=True)
            home("wait", "last", timeout=600)
        job = home.submit("--on", worker.name, "--out", "model", "--", "sh", "-c", "echo m > model")
        eventually(lambda: home.job(job)["file_copies"] == 2, 120)
        time.sleep(10)
        before = [cpu_seconds(node.process.pid) for node in cluster.nodes]
        time.sleep(IDLE_SECONDS)
        for node, start in zip(cluster.nodes, before):
            print(f"{node.name}: {100 * (cpu_seconds(node.process.pid) - start) / IDLE_SECONDS:.2f} % of a core idle")
        worker.lose()
        eventually(lambda: home("peers", "forget", worker.name).returncode == 0, 60)
        removed = time.perf_counter()
        eventually(lambda: worker.name not in home.peers() and home.job(job)["file_copies"] == 2, 120)
        print(f"the lost copy was replaced {time.perf_counter() - removed:.1f} s after the removal")


main()
