#!/usr/bin/python3
"""How busy a queue keeps one GPU when each job has its own input and result, beside scripts of ssh and rsync.

A laptop and a server with a simulated GPU are network namespaces with a slow link. The jobs sleep. The busy share is
the time in which a command runs, from the first start to the last end. The total time ends when all results are on the
laptop. Needs root.
"""
import argparse
import collections
import os
import pathlib
import shutil
import statistics
import sys
import time

here = pathlib.Path(__file__).resolve().parent
sys.path.insert(0, str(here.parent / "e2e"))
from conftest import eventually  # noqa: E402
from fake_gpus import FakeGpus  # noqa: E402
from machines import cluster, machines  # noqa: E402
from sshd import Sshd  # noqa: E402

JOB = """start=$EPOCHREALTIME
sleep {seconds} &
test -s in$1 && head -c {size} /dev/urandom > out$1
wait
echo $start $EPOCHREALTIME >> {times}
"""
SCRIPTS = {
    "gpl": "for n in $JOBS; do gpl submit -q --gpus 1 --data ../in$n --out out$n -- bash job $n; done > ../ids\n"
           "for id in $(cat ../ids); do gpl wait -q $id; gpl get -q $id; done",
    "rsync and ssh for each job": 'for n in $JOBS; do rsync -e "$SSH" job ../in$n server:; $SSH server bash job $n; '
                                  'rsync -e "$SSH" server:out$n .; done',
    "rsync all, then ssh for each job": 'rsync -e "$SSH" job ../in* server:\n'
                                        'for n in $JOBS; do $SSH server bash job $n; done\n'
                                        'rsync -e "$SSH" "server:out*" .'}


def measure(laptop, server, script, options):
    times = server.base / "times"
    times.write_text("")
    for path in [*laptop.work.glob("out*"), *server.home.glob("in*"), *server.home.glob("out*")]:
        path.unlink()
    (laptop.work / "job").write_text(JOB.format(seconds=options.seconds, size=options.bytes, times=times))
    for number in range(options.jobs):
        (laptop.base / f"in{number}").write_bytes(os.urandom(options.bytes))
    variables = (f"JOBS={' '.join(map(str, range(options.jobs)))}",
                 f"SSH=ssh -oControlMaster=auto -oControlPath={laptop.base}/control -oControlPersist=5")
    start = time.perf_counter()
    laptop.command("env", *variables, "sh", "-ec", script, check=True, timeout=3600)
    total = time.perf_counter() - start
    assert [path.stat().st_size for path in laptop.work.glob("out*")] == [options.bytes] * options.jobs
    spans = [tuple(map(float, line.split())) for line in times.read_text().splitlines()]
    return sum(end - begin for begin, end in spans) / (spans[-1][1] - spans[0][0]), total


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--gpl", type=lambda path: pathlib.Path(path).resolve(), default=here.parents[1] / "build/gpl")
    parser.add_argument("--jobs", type=int, default=8)
    parser.add_argument("--seconds", type=float, default=3)
    parser.add_argument("--bytes", type=int, default=12_000_000, help="of each input and each result")
    parser.add_argument("--rate", default="100mbit")
    parser.add_argument("--rounds", type=int, default=3)
    options = parser.parse_args()
    results = collections.defaultdict(list)
    with machines(options.gpl, 2, names=["laptop", "server"]) as (laptop, server):
        FakeGpus(server, 1)
        if not (laptop.bin / "gpl").exists():
            shutil.copy(options.gpl, laptop.bin / "gpl")
        cluster(laptop, server)
        Sshd(server).admit(laptop)
        eventually(lambda: laptop("run", "--gpus", "1", "--", "true").returncode == 0)
        server.slow_down(options.rate)
        for _ in range(options.rounds):
            for name, script in SCRIPTS.items():
                results[name].append(measure(laptop, server, script, options))
    for name, rounds in results.items():
        busy, total = map(statistics.median, zip(*rounds))
        print(f"{name:34} GPU busy {busy:4.0%}, total {total:5.1f} s")


if __name__ == "__main__":
    main()
