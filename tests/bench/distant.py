#!/usr/bin/python3
"""distant.py [--gpl BINARY] [--old BINARY] [--rounds N]: everyday commands on loopback and over a 100 ms link.

Each command is timed beside the same work with ssh or rsync. The link is a TCP proxy that delays each direction by
50 ms, so it shows the windows and round trips of the programs, but not TCP's slow start or packet loss. Requires root.
"""
import argparse
import collections
import contextlib
import itertools
import os
import pathlib
import runpy
import shlex
import statistics
import subprocess
import sys
import tempfile
import time

here = pathlib.Path(__file__).resolve().parent
sys.path.insert(0, str(here.parent / "e2e"))
from cluster import Cluster  # noqa: E402
from conftest import eventually  # noqa: E402

sshd = runpy.run_path(str(here / "cluster.py"))["sshd"]
ports = itertools.count(9000)
MAKE = "head -c 128M /dev/urandom >large; mkdir small; head -c 100K /dev/urandom | split -b 1K - small/"
# The label, gpl's command and the other tool's. $jobs have ended; $live still runs, with 100 small files.
CASES = [
    ("run true", "gpl run --no-stage -- true", "$ssh true"),
    ("get of ten jobs", "gpl get $jobs --into got", "$rsync $far/small/a[a-j] got/"),
    ("100 files of a running job", "gpl get $live --into got", "$rsync $far/small got/"),
    ("128 MiB upload", "gpl run --data $files/large -- true", "$rsync $files/large $far/copy"),
    ("128 MiB download", "gpl get $large --into got", "$rsync $far/large got/"),
    ("32 MiB of standard input", "head -c 32M $files/large | gpl run --no-stage --stdin -- wc -c",
     "head -c 32M $files/large | $ssh wc -c"),
    ("32 MiB of output", "gpl run --no-stage -- head -c 32M $files/large", "$ssh head -c 32M $files/large"),
    ("32 MiB from exec", "gpl exec $live -- head -c 32M $files/large", "$ssh head -c 32M $files/large"),
]


@contextlib.contextmanager
def link(port, delay):
    """Yields a port that leads to `port`, with `delay` seconds in each direction."""
    if not delay:
        yield port
        return
    near = next(ports)
    words = [sys.executable, here.parent / "e2e/delay_proxy.py", near, f"127.0.0.1:{port}", delay]
    with subprocess.Popen(map(str, words), stdout=subprocess.PIPE) as proxy:
        proxy.stdout.readline()
        try:
            yield near
        finally:
            proxy.kill()


def timed(script, base, env):
    work = tempfile.mkdtemp(dir=base)
    os.sync()
    began = time.perf_counter()
    done = subprocess.run(["bash", "-c", script], cwd=work, env=env, stdin=subprocess.DEVNULL,
                          stdout=subprocess.DEVNULL, stderr=subprocess.PIPE, timeout=120)
    assert done.returncode == 0, (script, done.stderr)
    return time.perf_counter() - began


def time_gpl(binary, base, files, delay):
    with Cluster(binary, base, 1) as cluster:
        node = cluster.nodes[0]
        jobs = [str(node.submit("--", "cp", files / "small" / f"a{letter}", ".")) for letter in "abcdefghij"]
        large = str(node.submit("--", "sh", "-c", "head -c 128M /dev/urandom >large"))
        live = str(node.submit("--", "sh", "-c", f"cp -r {files}/small .; touch {base}/made; sleep 999"))
        node("wait", *jobs, large, check=True)
        eventually((base / "made").exists)
        with link(node.address().rpartition(":")[2], delay) as port:
            env = dict(node.place.env, jobs=" ".join(jobs), large=large, live=live, files=str(files))
            define = f'gpl() {{ {shlex.quote(binary)} $1 --peers 127.0.0.1:{port} "${{@:2}}"; }}; '
            times = [timed(define + script, base, env) for _, script, _ in CASES]
        node("cancel", live, check=True)
    return times


def time_ssh(base, files, delay):
    with sshd(base / "ssh") as (*words, host):
        at = words.index("-p") + 1
        with link(words[at], delay) as port:
            words += ["-o", f"HostKeyAlias=[{host}]:{words[at]}"]
            words[at] = str(port)
            env = dict(os.environ, ssh=" ".join([*words, host]), rsync="rsync -a", RSYNC_RSH=" ".join(words),
                       far=f"{host}:{files}", files=str(files))
            times = [timed(script, base, env) for _, _, script in CASES]
    (files / "copy").unlink()
    return times


def main():
    parser = argparse.ArgumentParser(usage=__doc__)
    parser.add_argument("--gpl", default=here.parents[1] / "build" / "gpl")
    parser.add_argument("--old")
    parser.add_argument("--rounds", type=int, default=3)
    asked = parser.parse_args()
    if not os.environ.get("GPL_BENCH_OWN_NAMESPACES"):
        os.environ["GPL_BENCH_OWN_NAMESPACES"] = "1"
        os.execvp("unshare", ["unshare", "-mnpf", "--mount-proc", "--kill-child", sys.executable, *sys.argv])
    subprocess.run(["sh", "-ec", "ip link set lo up; mount -t tmpfs none /run"], check=True)
    binaries = {name: os.path.abspath(path) for name, path in (("gpl", asked.gpl), ("old", asked.old)) if path}
    with tempfile.TemporaryDirectory(prefix="gpl-bench-") as files:
        subprocess.run(["sh", "-ec", MAKE], cwd=files, check=True)
        for delay in (0, 0.05):
            times = collections.defaultdict(list)
            for _, name in itertools.product(range(asked.rounds), [*binaries, "ssh"]):
                with tempfile.TemporaryDirectory(prefix="gpl-bench-") as base:
                    where = (pathlib.Path(base), pathlib.Path(files), delay)
                    times[name].append(time_ssh(*where) if name == "ssh" else time_gpl(binaries[name], *where))
            print("100 ms link" if delay else "loopback")
            for row, (label, _, _) in enumerate(CASES):
                median = {name: statistics.median(each[row] for each in rounds) for name, rounds in times.items()}
                print(f"  {label:28}", *(f"{name} {value:6.3f} s " for name, value in median.items()),
                      f"gpl/ssh {median['gpl'] / median['ssh']:.2f}", flush=True)


if __name__ == "__main__":
    main()
