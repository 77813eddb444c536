#!/usr/bin/python3
"""--each-file beside GNU parallel --trc, on four workers with one slot each. Needs root.

The workers and the sshd are on loopback. Each round has new random files, and each task returns a checksum.
With --scale, it instead reports the time and memory of submitting that many small files and running 100 of the tasks.
"""
import argparse
import os
import pathlib
import runpy
import shlex
import shutil
import statistics
import subprocess
import sys
import tempfile
import time

here = pathlib.Path(__file__).resolve().parent
sshd = runpy.run_path(str(here / "cluster.py"))["sshd"]
sys.path.insert(0, str(here.parent / "e2e"))
from cluster import Cluster  # noqa: E402
from continuity import blocker  # noqa: E402

JOB = ("--each-file", "in/*", "--out", "out/{name}", "--", "sh", "-c", "cksum {} > out/{name}")


def make_inputs(work, count, size):
    for name in ("in", "out"):
        shutil.rmtree(work / name, ignore_errors=True)
        (work / name).mkdir()
    for number in range(count):
        (work / "in" / str(number)).write_bytes(os.urandom(size))


def seconds(action, *words, **options):
    start = time.perf_counter()
    action(*words, timeout=3600, check=True, **options)
    return time.perf_counter() - start


def compare(node, base, options):
    work = node.place.work
    # The clean-up of one task must not remove the directory that the others use.
    (base / "remote/in/keep").mkdir(parents=True)
    with sshd(base / "ssh") as ssh:
        def parallel(*ssh_options):
            return seconds(subprocess.run, [
                "parallel", "--ssh", shlex.join([*ssh[:-1], *ssh_options]), "-S", f"4/{ssh[-1]}", "--wd",
                base / "remote", "--trc", "{}.sum", "cksum {} > {}.sum", ":::",
                *(f"in/{number}" for number in range(options.files))], cwd=work)

        shared = ("-oControlMaster=auto", f"-oControlPath={base}/control", "-oControlPersist=3")
        tools = {"gpl": (lambda: seconds(node, "run", *JOB), "out/*"),
                 "parallel": (parallel, "in/*.sum"),
                 "parallel, one connection": (lambda: parallel(*shared), "in/*.sum")}
        times = {name: [] for name in tools}
        for _ in range(options.rounds):
            for name, (run, results) in tools.items():
                make_inputs(work, options.files, 2_000_000)
                times[name].append(run())
                assert len(list(work.glob(results))) == options.files
    for name, each in times.items():
        print(f"{name:25} {statistics.median(each):6.1f} s")


def peak_mib(pid):
    return int(pathlib.Path(f"/proc/{pid}/status").read_text().split("VmHWM:")[1].split()[0]) >> 10


def scale(cluster, counts):
    node = cluster.nodes[0]
    for count in counts:
        gate = int(blocker(node))
        job = gate + 1
        make_inputs(node.place.work, count, 1024)
        start = time.perf_counter()
        client = node.place.start("submit", "--after", f"{gate}:any", *JOB)
        _, status, usage = os.wait4(client.pid, 0)
        submitted = time.perf_counter() - start
        assert status == 0
        node("cancel", f"{job}.100-{count - 1}", check=True)
        ran = seconds(node, "cancel", gate) + seconds(node, "wait", f"{job}.0-99")
        print(f"{count} files: submission {submitted:.1f} s, tasks {ran:.1f} s, "
              f"client {usage.ru_maxrss >> 10} MiB, peers",
              *(peak_mib(each.process.pid) for each in cluster.nodes), "MiB")


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--gpl", type=os.path.abspath, default=here.parents[1] / "build/gpl")
    parser.add_argument("--files", type=int, default=200)
    parser.add_argument("--rounds", type=int, default=3)
    parser.add_argument("--scale", type=int, nargs="+")
    options = parser.parse_args()
    with tempfile.TemporaryDirectory() as base, Cluster(options.gpl, pathlib.Path(base), 4,
                                                        ["cpus = 1"] * 4) as cluster:
        scale(cluster, options.scale) if options.scale else compare(cluster.nodes[0], pathlib.Path(base), options)


if __name__ == "__main__":
    main()
