#!/usr/bin/python3
"""gang.py: a torchrun over three nodes from its start to its end, and the same of `true`: by gpl, and by hand over ssh,
where the files are there already. All on loopback; medians of five rounds. Requires root.
"""
import collections
import os
import pathlib
import runpy
import shutil
import statistics
import subprocess
import sys
import tempfile
import time

here = pathlib.Path(__file__).resolve().parent
sys.path.insert(0, str(here.parent / "e2e"))
from cluster import Cluster  # noqa: E402

tools = runpy.run_path(str(here / "cluster.py"))


def by_hand(ssh, folder, command):
    port = tools["free_port"]()
    shared = f"PET_NNODES=3 PET_MASTER_ADDR=127.0.0.1 PET_MASTER_PORT={port} PET_MONITOR_INTERVAL=0.1 GLOO_SOCKET_IFNAME=lo"
    started = [subprocess.Popen([*ssh, f"cd {folder}; {shared} PET_NODE_RANK={node} {command}"], stdin=subprocess.DEVNULL,
                                stdout=subprocess.DEVNULL) for node in range(3)]
    assert [each.wait() for each in started] == [0] * 3


def main():
    gpl = pathlib.Path(os.environ.get("GPL_BINARY", here.parents[1] / "build" / "gpl")).resolve()
    times = collections.defaultdict(list)
    with tempfile.TemporaryDirectory() as base, Cluster(gpl, pathlib.Path(base), 3) as cluster, \
            tools["sshd"](pathlib.Path(base) / "ssh") as ssh:
        place = cluster.nodes[0].place
        shutil.copy(here.parent / "cases" / "workloads" / "ddp_toy.py", place.work)
        ways = {"gpl": lambda command: place("run", "--nodes", "3", "--", *command.split(), check=True),
                "ssh": lambda command: by_hand(ssh, place.work, command)}
        for command in ["true", "torchrun -r 2 -t 2 ddp_toy.py"] * 5:
            for name, way in ways.items():
                began = time.perf_counter()
                way(command)
                times[command, name].append(time.perf_counter() - began)
    for (command, name), values in times.items():
        print(f"{command:32} {name}  {statistics.median(values):.3f} s")


if __name__ == "__main__":
    if sys.argv[1:] != ["--inside"]:  # with a /run of its own, for sshd
        os.execvp("unshare", ["unshare", "-m", "sh", "-c", 'mount -t tmpfs none /run && exec "$@"', "sh", sys.executable, __file__, "--inside"])
    main()
