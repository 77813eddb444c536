#!/usr/bin/python3
"""history.py [--gpl BINARY...] [--jobs N] [--bytes N] [--queued N]: what a past and a long queue cost a peer.

For each binary in turn: so many jobs run, each with a variable of so many bytes, and then so many
more are held in the queue. After each: the peer's memory and files, what it takes of a core when
nothing happens, and the medians of some questions.
"""
import argparse
import os
import pathlib
import statistics
import subprocess
import sys
import tempfile
import time

from peer import cpu_seconds, memory_kib, seconds, submitter

here = pathlib.Path(__file__).resolve().parent
sys.path.insert(0, str(here.parent / "e2e"))
from cluster import Cluster  # noqa: E402

IDLE_SECONDS = 8


def show(what, node, job):
    time.sleep(4)  # for what is pruned
    pid = node.process.pid
    before = cpu_seconds(pid)
    time.sleep(IDLE_SECONDS)
    idle = (cpu_seconds(pid) - before) / IDLE_SECONDS
    files = sum(len(names) + len(folders) for _, folders, names in os.walk(node.state()))
    print(f"  {what}: {memory_kib(pid) / 1024:.0f} MiB, {files} files, {100 * idle:.2f} % of a core idle")
    for words in (["status"], ["status", "last"], ["status", str(job)], ["peers"]):
        taken = statistics.median(seconds([node.place.gpl, *words], node.place.env, node.place.work) for _ in range(21))
        print(f"    gpl {' '.join(words):14} {taken * 1000:6.1f} ms", flush=True)


def main():
    options = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    options.add_argument("--gpl", nargs="+", type=lambda path: pathlib.Path(path).resolve(), default=[here.parents[1] / "build/gpl"])
    options.add_argument("--jobs", type=int, default=30_000)
    options.add_argument("--bytes", type=int, default=8000)
    options.add_argument("--queued", type=int, default=100_000)
    asked = options.parse_args()
    for gpl in asked.gpl:
        with tempfile.TemporaryDirectory(prefix="gpl-bench-") as base, Cluster(gpl, pathlib.Path(base), 1) as cluster:
            [node] = cluster.nodes
            print(gpl)

            def submit(count, *words):
                subprocess.run([submitter, node.state() / "peer.sock", str(count), "64", *words], stdout=subprocess.DEVNULL, check=True)
            began = time.perf_counter()
            for _ in range(asked.jobs // 1000):  # so that the queue stays short
                submit(1000, "run", str(asked.bytes))
                node("wait", "last", timeout=600)
            show(f"{asked.jobs} jobs have run, in {time.perf_counter() - began:.0f} s", node, asked.jobs - 10_000)
            submit(asked.queued)
            show(f"and {asked.queued} are held", node, asked.jobs + 1)


main()
