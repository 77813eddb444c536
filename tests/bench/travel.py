#!/usr/bin/python3
"""travel.py [--gpl BINARY] [--old BINARY] [--rounds N] [small|large|copy|swarm...]: how fast files get there.

small, large: 20,000 headers and Python files of this machine, or one file of 1 GiB, from a client to a worker over
loopback until `true` has run on them, beside rsync -a and tar over ssh. copy: an unchanged tree's private copy in
each of its ways. swarm: 256 MiB from one peer to eight over links of 200 Mbit/s, and how late output is meanwhile.
Requires root.
"""
import argparse
import collections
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
sys.path.insert(0, str(here.parent / "e2e"))
from cluster import Cluster, Node  # noqa: E402
from conftest import eventually  # noqa: E402
from machines import machines  # noqa: E402

sshd = runpy.run_path(str(here / "cluster.py"))["sshd"]


def sh(script):
    subprocess.run(["bash", "-ec", script], check=True)


def timed(action):
    os.sync()
    time.sleep(0.2)
    began = time.perf_counter()
    action()
    return time.perf_counter() - began


def fill(folder, kind):
    """Gives the file that is changed."""
    (folder / "usr").mkdir(parents=True)
    if kind == "large":
        sh(f"head -c 1G /dev/urandom > {folder}/usr/file")
    else:
        sh(f"cd /; find usr/include usr/lib/python3* -type f -size -200k ! -name '*.pyc' 2>/dev/null | head -20000 | tar cT - | tar xC {folder}")
        sh(f"seq 10000 > {folder}/usr/file")
    return folder / "usr" / "file"


def transfer(base, binaries, kind, rounds):
    times = collections.defaultdict(lambda: collections.defaultdict(list))
    source = base / "source"
    file = fill(source, kind)
    sh(f"echo {kind}: $(find {source} -type f | wc -l) files, $(du -sh --apparent-size {source} | cut -f1)")
    steps = {"first": "", "unchanged": "", "one file changed": f"head -c 50k /dev/urandom > {source}/other",
             "one line changed": f"date +%N | dd of={file} bs=1 seek=999 conv=notrunc status=none",
             "renamed folder": f"mv {source}/usr {source}/moved"}
    with sshd(base / "ssh") as ssh:
        for number in range(rounds):
            to = base / str(number)
            ways, clusters = {}, []
            for name, binary in binaries.items():
                (to / name).mkdir(parents=True)
                clusters.append(Cluster(binary, to / name, 1))
                ways[name] = lambda node=clusters[-1].nodes[0]: node(
                    "run", "--peers", node.address(), "--stage", ".", "--", "true", cwd=source, check=True, timeout=300)
            ways["rsync"] = lambda: sh(f"rsync -a --delete -e '{shlex.join(ssh[:-1])}' {source}/ {ssh[-1]}:{to}/rsync")
            for step, change in steps.items():
                sh(change)
                for name, way in ways.items():
                    times[step][name].append(timed(way))
                if step == "first":
                    times[step]["tar"].append(timed(lambda: sh(f"mkdir {to}/tar; tar cC {source} . | {shlex.join(ssh)} tar xC {to}/tar")))
            for cluster in clusters:
                cluster.end()
            sh(f"mv {source}/moved {source}/usr")
            if kind == "large":  # ext4 is slow to make files for a while after many were removed
                shutil.rmtree(to)
    for step, row in times.items():
        median = {name: statistics.median(each) for name, each in row.items()}
        print(f"  {step:17}", *(f"{name} {value:6.3f} s " for name, value in median.items()),
              f"rsync/gpl {median['rsync'] / median['gpl']:.1f}")


def copy(base, gpl):
    sh(f"truncate -s 8G {base}/disk; mkfs.xfs -q {base}/disk; mkdir {base}/xfs; mount -o loop {base}/disk {base}/xfs")
    for kind in ("small", "large"):
        fill(base / kind, kind)
        for way, folder in (("overlay", base), ("reflink", base / "xfs"), ("copy", base)):
            node = Node(gpl, folder / f"{kind}-{way}", "lab")
            node.place.write_config(f'mdns = false\nlisten = "127.0.0.1:0"\noverlay = {str(way == "overlay").lower()}\n')
            node.start()
            took = [timed(lambda: node("run", "--stage", ".", "--", "true", cwd=base / kind, stderr=None, check=True)) for _ in range(4)]
            node.end()
            print(f"  a whole run, {kind}, {way}: {statistics.median(took[1:]):.3f} s")
    sh(f"umount {base}/xfs")


def swarm(gpl):
    with machines(gpl, 9) as (home, *workers):
        home.work_on()
        for worker in workers:
            worker.take_key(home)
            worker.write_config('cpus = 1\nlabels = {is = "worker"}\n')
            worker.work_on(f"--join={home.host.v4}", "--log-level", "info")
        eventually(lambda: len(home.peers()) == 9, 30)
        for each in (home, *workers):
            each.slow_down("200mbit")
        # Its lines go the way of the files.
        workers[0].start("run", "--on", home.name, "--", "sh", "-c", "while sleep 0.2; do date +%s.%N; done",
                         command=["bash", "-c", f'"$@" | while read t; do echo $t $EPOCHREALTIME; done > {home.base}/late', "-"])
        for tasks in ("0-0", "0-7"):
            sh(f"head -c 256M /dev/urandom > {home.work}/big")
            before = home.sent_bytes()
            took = timed(lambda: home("run", "--label", "is=worker", "--array", tasks, "--", "true", check=True, timeout=300))
            print(f"  to {int(tasks[-1]) + 1}: {took:.1f} s; the first peer sent {(home.sent_bytes() - before) >> 20} MiB")
        late = [float(b) - float(a) for a, b in map(str.split, (home.base / "late").read_text().splitlines())]
        lost = sum(row["state"] != "up" for row in home.peers().values()) + sum(each.said().count("is gone") for each in workers)
        print(f"  output was late by {statistics.median(late) * 1000:.0f} ms, {max(late) * 1000:.0f} at most; links lost: {lost}")


def main():
    parser = argparse.ArgumentParser(usage=__doc__)
    parser.add_argument("--gpl", default=here.parents[1] / "build" / "gpl")
    parser.add_argument("--old")
    parser.add_argument("--rounds", type=int, default=3)
    parser.add_argument("parts", nargs="*", default=["small", "large", "copy", "swarm"])
    asked = parser.parse_args()
    if not os.environ.get("GPL_BENCH_OWN_NAMESPACES"):
        os.environ["GPL_BENCH_OWN_NAMESPACES"] = "1"
        os.execvp("unshare", ["unshare", "-mnpf", "--mount-proc", "--kill-child", sys.executable, *sys.argv])
    sh("ip link set lo up; mount -t tmpfs none /run")
    binaries = {name: os.path.abspath(path) for name, path in (("gpl", asked.gpl), ("old", asked.old)) if path}
    for part in asked.parts:
        with tempfile.TemporaryDirectory(prefix="gpl-bench-") as base:
            if part == "swarm":
                swarm(binaries["gpl"])
            elif part == "copy":
                copy(pathlib.Path(base), binaries["gpl"])
            else:
                transfer(pathlib.Path(base), binaries, part, asked.rounds)


if __name__ == "__main__":
    main()
