#!/usr/bin/python3
"""no_work.py [--gpl BINARY] [--tasks N] [--jobs N] [--peers N...]: what is left when jobs cost nothing.

The keepers of a cluster are replaced by ones that run nothing: what they are told to start ends a
moment later, in random order, one in ten with exit code 1. What remains is a submit, placing, and
outcomes, in a log that is synced, and encrypted on its way where there are several voters. First an
array of many tasks, then many jobs of one.
"""
import argparse
import os
import pathlib
import signal
import subprocess
import sys
import tempfile
import time

from peer import memory_kib, processes

here = pathlib.Path(__file__).resolve().parent
sys.path.insert(0, str(here.parent / "e2e"))
from cluster import Cluster  # noqa: E402


def replace_keeper(node, keepers):
    """The peer is stopped meanwhile: it would start another one."""
    assert node("run", "--no-stage", "--on", node.name, "--", "true").returncode == 0
    node.pause()
    os.kill(processes(f"XDG_STATE_HOME={node.place.state}")["gpl-keeper"], signal.SIGKILL)
    keepers.append(subprocess.Popen([here / "../../build/tests/bench/null_keeper", node.state() / "keeper.sock"]))
    time.sleep(0.2)
    node.resume()


def measure(asked, count, base):
    keepers = []
    with Cluster(asked.gpl, base, count) as cluster:
        try:
            for node in cluster.nodes:
                replace_keeper(node, keepers)
            leader = cluster.leader()
            assert leader("run", "--no-stage", "--retries", "20", "--", "true").returncode == 0
            before, began = memory_kib(leader.process.pid), time.perf_counter()
            array = leader.submit("--no-stage", "--array", f"0-{asked.tasks - 1}", "--", "true")
            assert leader("wait", str(array), timeout=3600).returncode == 1
            took = time.perf_counter() - began
            failed = leader.job(array)["failed"]
            print(f"{count} peers: {asked.tasks} tasks of an array in {took:.1f} s, {asked.tasks / took:.0f} a second, "
                  f"{failed} failed; {(memory_kib(leader.process.pid) - before) / 1024:.1f} MiB more")
            [sock] = leader.state().glob("peer.sock")
            began = time.perf_counter()
            subprocess.run([here / "../../build/tests/bench/peer_submit", sock, str(asked.jobs), "64", "run"], check=True)
            submitted = time.perf_counter() - began
            leader("wait", "all", timeout=3600)
            print(f"{count} peers: {asked.jobs} jobs submitted in {submitted:.1f} s, ended after "
                  f"{time.perf_counter() - began:.1f} s, {asked.jobs / (time.perf_counter() - began):.0f} a second", flush=True)
        finally:
            for keeper in keepers:
                keeper.kill()
                keeper.wait()


def main():
    options = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    options.add_argument("--gpl", type=lambda path: pathlib.Path(path).resolve(), default=here.parents[1] / "build/gpl")
    options.add_argument("--tasks", type=int, default=1_000_000)
    options.add_argument("--jobs", type=int, default=100_000)
    options.add_argument("--peers", type=int, nargs="+", default=[1, 3])
    asked = options.parse_args()
    for count in asked.peers:
        with tempfile.TemporaryDirectory(prefix="gpl-bench-") as base:
            measure(asked, count, pathlib.Path(base))


main()
