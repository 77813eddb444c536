#!/usr/bin/python3
"""travel.py [--gpl BINARY] [--old BINARY] [--rounds N] [--all-steps] [CASE...]: file transfer times.

The default cases compare gpl with rsync -a over ssh, on loopback, and print gpl's time as a share of rsync's:
  large, small              send one file of 1 GiB, or 20,000 headers and Python files of this machine, until `true`
                            has run on them; then again after a change. --all-steps adds more changes, and tar.
  fetch-small, fetch-large  `gpl get` of an ended job's 10,000 files of 1 KiB, or of its one file of 512 MiB
  limit                     the time that hashing, encryption and one synced write need for 1 GiB on these CPUs
Other cases:
  copy   the private copy of an unchanged tree, by each method
  swarm  256 MiB from one peer to eight over links of 200 Mbit/s, and the delay of output meanwhile
Requires root.
"""
import argparse
import collections
import ctypes
import ctypes.util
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
MIB = 1 << 20
DEFAULT_CASES = ["large", "limit", "small", "fetch-small", "fetch-large"]


def sh(script):
    subprocess.run(["bash", "-ec", script], check=True)


def timed(action):
    os.sync()
    time.sleep(0.2)
    began = time.perf_counter()
    action()
    return time.perf_counter() - began


def run_with_loop_share(shares, node, *words, cwd):
    """Appends the share of the client's and the peer's CPU time that the peer's event loop used."""
    def cpu_times():
        pid = node.process.pid
        loop, peer = (sum(map(int, pathlib.Path(path).read_text().rpartition(")")[2].split()[11:13]))
                      / os.sysconf("SC_CLK_TCK") for path in (f"/proc/{pid}/task/{pid}/stat", f"/proc/{pid}/stat"))
        return loop, peer + sum(os.times()[2:4])
    before = cpu_times()
    node(words[0], "--peers", node.address(), *words[1:], cwd=cwd, check=True, timeout=300)
    loop, total = (now - then for now, then in zip(cpu_times(), before))
    shares.append(loop / max(total, 0.01))


def report_loop_shares(shares):
    print(f"  {'on the event loop':17}", *(f"{name} {statistics.median(each):.0%} " for name, each in shares.items()))


def fill(folder, kind):
    """Gives the file that is changed."""
    (folder / "usr").mkdir(parents=True)
    if kind == "large":
        sh(f"head -c 1G /dev/urandom > {folder}/usr/file")
    else:
        sh(f"cd /; find usr/include usr/lib/python3* -type f -size -200k ! -name '*.pyc' 2>/dev/null | head -20000 | tar cT - | tar xC {folder}")
        sh(f"seq 10000 > {folder}/usr/file")
    return folder / "usr" / "file"


def report(label, times):
    """Prints the medians of one row, and returns them."""
    median = {name: statistics.median(each) for name, each in times.items()}
    print(f"  {label:17}", *(f"{name} {value:6.3f} s " for name, value in median.items()),
          *(f"{name}/rsync {median[name] / median['rsync']:.2f} " for name in ("gpl", "old") if name in median),
          flush=True)
    return median


def transfer(base, binaries, kind, rounds, all_steps):
    """Returns the median times of the first transfer."""
    times = collections.defaultdict(lambda: collections.defaultdict(list))
    shares = collections.defaultdict(list)
    source = base / "source"
    file = fill(source, kind)
    sh(f"echo {kind}: $(find {source} -type f | wc -l) files, $(du -sh --apparent-size {source} | cut -f1)")
    steps = {"first": "", "unchanged": "", "one file changed": f"head -c 50k /dev/urandom > {source}/other",
             "one line changed": f"date +%N | dd of={file} bs=1 seek=999 conv=notrunc status=none",
             "renamed folder": f"mv {source}/usr {source}/moved"}
    if not all_steps:
        steps = {step: steps[step] for step in ("first", "one line changed" if kind == "large" else "one file changed")}
    with sshd(base / "ssh") as ssh:
        for number in range(rounds):
            to = base / str(number)
            ways, clusters = {}, []
            for name, binary in binaries.items():
                (to / name).mkdir(parents=True)
                clusters.append(Cluster(binary, to / name, 1))
                ways[name] = lambda name=name, node=clusters[-1].nodes[0]: run_with_loop_share(
                    shares[name] if step == "first" else [], node, "run", "--stage", ".", "--", "true", cwd=source)
            ways["rsync"] = lambda: sh(f"rsync -a --delete -e '{shlex.join(ssh[:-1])}' {source}/ {ssh[-1]}:{to}/rsync")
            for step, change in steps.items():
                sh(change)
                for name, way in ways.items():
                    times[step][name].append(timed(way))
                if step == "first" and all_steps:
                    times[step]["tar"].append(timed(lambda: sh(f"mkdir {to}/tar; tar cC {source} . | {shlex.join(ssh)} tar xC {to}/tar")))
            for cluster in clusters:
                cluster.end()
            if all_steps:
                sh(f"mv {source}/moved {source}/usr")
            if kind == "large":  # ext4 is slow to make files for a while after many were removed
                shutil.rmtree(to)
    report_loop_shares(shares)
    return [report(step, row) for step, row in times.items()][0]


def fetch(base, binaries, kind, rounds):
    """Every round fetches a new job's files into an empty directory."""
    make = {"fetch-small": "mkdir out; head -c 10000K /dev/urandom | split -a 4 -b 1K - out/",
            "fetch-large": "mkdir out; head -c 512M /dev/urandom > out/file"}[kind]
    source = base / "source"
    sh(f"mkdir {source}; cd {source}; {make}")
    print(f"{kind}: {len(list(source.glob('out/*')))} files", flush=True)
    times, shares = collections.defaultdict(list), collections.defaultdict(list)
    with sshd(base / "ssh") as ssh:
        for number in range(rounds):
            to = base / str(number)
            for name, binary in binaries.items():
                here = to / name / "fetched"
                here.mkdir(parents=True)
                cluster = Cluster(binary, to / name, 1)
                node = cluster.nodes[0]
                job = node("submit", "--", "cp", "-r", source / "out", ".", check=True).stdout.decode().strip()
                node("wait", job, check=True, timeout=300)
                times[name].append(timed(lambda: run_with_loop_share(shares[name], node, "get", job, cwd=here)))
                cluster.end()
                sh(f"diff -r {source}/out {here}/out")
            times["rsync"].append(timed(
                lambda: sh(f"rsync -a -e '{shlex.join(ssh[:-1])}' {ssh[-1]}:{source}/ {to}/rsync")))
            if kind == "fetch-large":
                shutil.rmtree(to)
    report("gpl get", times)
    report_loop_shares(shares)


def limit(base, first):
    """Both ends run on this machine, so each byte is hashed twice, encrypted once and decrypted once."""
    sodium = ctypes.CDLL(ctypes.util.find_library("sodium"))
    assert sodium.sodium_init() >= 0
    chunk, key, out = os.urandom(4 * MIB), bytes(32), ctypes.create_string_buffer(4 * MIB + 16)
    size, length = ctypes.c_size_t, ctypes.c_ulonglong

    def cpu_time(action):
        began = time.process_time()
        for _ in range(256):
            action()
        return time.process_time() - began

    hashing = cpu_time(lambda: sodium.crypto_generichash(out, size(32), chunk, length(len(chunk)), None, size(0)))
    has_aes = sodium.crypto_aead_aes256gcm_is_available()
    encrypt = sodium.crypto_aead_aes256gcm_encrypt if has_aes else sodium.crypto_aead_chacha20poly1305_ietf_encrypt
    cipher = cpu_time(lambda: encrypt(
        out, None, chunk, length(len(chunk)), None, length(0), None, key, key))
    os.sync()
    with open(base / "file", "wb", buffering=0) as file:
        def write():
            file.write(chunk)
            # On dirty pages this advice only starts the write-back, as gpl does after each chunk.
            os.posix_fadvise(file.fileno(), file.tell() - len(chunk), len(chunk), os.POSIX_FADV_DONTNEED)
        began = time.perf_counter()
        writing = cpu_time(write)
        os.fsync(file.fileno())
        disk = time.perf_counter() - began
    cpus = len(os.sched_getaffinity(0))
    least = max((2 * hashing + 2 * cipher + writing) / cpus, disk)
    print(f"limit for 1 GiB: BLAKE2b {hashing:.2f} s and the cipher {cipher:.2f} s of CPU time at each end; "
          f"synced write {disk:.2f} s, with {writing:.2f} s of CPU time")
    print(f"  on {cpus} CPUs         {least:6.3f} s ",
          *(f"{name}/limit {value / least:.2f} " for name, value in first.items()), flush=True)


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
        lost = sum(row["state"] != "up" for row in home.peers().values())
        lost += sum(each.said().count("lost the connection to") for each in workers)
        print(f"  output was late by {statistics.median(late) * 1000:.0f} ms, {max(late) * 1000:.0f} at most; links lost: {lost}")


def main():
    parser = argparse.ArgumentParser(usage=__doc__)
    parser.add_argument("--gpl", default=here.parents[1] / "build" / "gpl")
    parser.add_argument("--old")
    parser.add_argument("--rounds", type=int, default=3)
    parser.add_argument("--all-steps", action="store_true")
    parser.add_argument("parts", nargs="*", default=DEFAULT_CASES)
    asked = parser.parse_args()
    if unknown := set(asked.parts) - {*DEFAULT_CASES, "copy", "swarm"}:
        parser.error(f"unknown case: {unknown.pop()}")
    if not os.environ.get("GPL_BENCH_OWN_NAMESPACES"):
        os.environ["GPL_BENCH_OWN_NAMESPACES"] = "1"
        os.execvp("unshare", ["unshare", "-mnpf", "--mount-proc", "--kill-child", sys.executable, *sys.argv])
    sh("ip link set lo up; mount -t tmpfs none /run")
    binaries = {name: os.path.abspath(path) for name, path in (("gpl", asked.gpl), ("old", asked.old)) if path}
    first = {}
    for part in asked.parts:
        with tempfile.TemporaryDirectory(prefix="gpl-bench-") as base:
            if part == "swarm":
                swarm(binaries["gpl"])
            elif part == "copy":
                copy(pathlib.Path(base), binaries["gpl"])
            elif part == "limit":
                limit(pathlib.Path(base), first.get("large", {}))
            elif part.startswith("fetch"):
                fetch(pathlib.Path(base), binaries, part, asked.rounds)
            else:
                first[part] = transfer(pathlib.Path(base), binaries, part, asked.rounds, asked.all_steps)


if __name__ == "__main__":
    main()
