#!/usr/bin/python3
"""tests/bench/functions.py [ROUNDS [CASE...]]: compares gpulayer with Ray, on one machine and across two hosts.

Needs root and micromamba. Each figure is a median of ROUNDS rounds (default: 5). The hosts are network namespaces
without a route to anywhere else. On one machine, Dask and ProcessPoolExecutor also run the first three cases.
"""
import contextlib
import json
import os
import pathlib
import shutil
import subprocess
import sys

here = pathlib.Path(__file__).resolve().parent
sys.path.insert(0, str(here.parent / "e2e"))

from conftest import eventually  # noqa: E402
from machines import cluster, machines  # noqa: E402

CASES = {"call": "one warm call", "submit": "2,000 submit calls", "map": "map of 10,000",
         "ahead": "2,000 assigned ahead", "coalesced": "2,000 coalesced submits", "method": "one actor method call",
         "items": "stream of 10,000 items", "overlapping": "10,000 async actor calls",
         "argument-first": "first three arguments", "argument": "256 MiB argument", "argument-streamed": "the same, streamed",
         "repeated": "the same argument again", "result-first": "first three results", "result": "256 MiB result",
         "result-streamed": "the same, streamed"}
RAY_VARIABLES = {"RAY_USAGE_STATS_ENABLED": "0", "TPU_SKIP_MDS_QUERY": "1"}


def measure(caller, prefix, tool, rounds, cases):
    done = caller.command(prefix / "bin/python", "calls.py", tool, rounds, *cases, text=True, timeout=1800)
    assert done.returncode == 0, done.stderr
    return json.loads(done.stdout.splitlines()[-1]) if cases else {}


@contextlib.contextmanager
def ray_on(lab, prefix):
    """As with gpl, only the last machine runs calls."""
    head, started = lab[0], []
    for machine in lab:
        role = (["--head", "--include-dashboard=false", f"--temp-dir={head.tmp}"] if machine is head
                else [f"--address={head.host.v4}:6379"])
        log = machine.base / "ray.log"
        with log.open("w") as output:
            words = [*machine._within({}), prefix / "bin/ray", "start", "--block", "--disable-usage-stats", *role,
                     f"--node-ip-address={machine.host.v4}", f"--num-cpus={os.cpu_count() * (machine is lab[-1])}",
                     "--object-store-memory=4000000000"]
            started.append(subprocess.Popen(map(str, words), env=machine.env, stdout=output, stderr=output))
        eventually(lambda: "Ray runtime started" in log.read_text(), 120, "that Ray starts")
    try:
        yield
    finally:
        for process in reversed(started):
            process.terminate()
            process.wait()


def compare(gpl, prefix, hosts, rounds, cases):
    with machines(gpl, hosts) as lab:
        caller = lab[0]
        shutil.copy(here / "programs/calls.py", caller.work)
        for machine in lab:
            machine.env.update(RAY_VARIABLES, RAY_ADDRESS=f"{caller.host.v4}:6379", PYTHONUNBUFFERED="1")
            machine.bash("mount -t tmpfs none /run/lock && mount -t tmpfs none /dev/shm", check=True)
        caller.env["PYTHONPATH"] = caller("python", "--path", text=True).stdout.strip()
        cluster(*lab, join=f"--join={caller.host.v4}")
        if hosts > 1:
            caller("peers", "drain", check=True)
        times = {"gpulayer": measure(caller, prefix, "gpulayer", rounds, cases)}
        for machine in lab:
            machine.stop()
        with ray_on(lab, prefix):
            times["Ray"] = measure(caller, prefix, "Ray", rounds, cases)
        for tool in ("Dask", "ProcessPoolExecutor") if hosts == 1 and cases == list(CASES) else ():
            times[tool] = measure(caller, prefix, tool, 1, cases[:3])
    print(f"{'one machine' if hosts == 1 else 'two hosts':26}{'share of Ray':>12}", *(f"{tool:>20}" for tool in times))
    for case in cases:
        print(f"{CASES[case]:26}{times['gpulayer'][case] / times['Ray'][case]:12.2f}",
              *(f"{each[case] * 1000:17.2f} ms" for each in times.values() if case in each), flush=True)


def main():
    root = here.parents[1]
    install = 'set -e; . tests/functions/environment.sh; echo "$GPL_FUNCTIONS_ENV"'
    prefix = pathlib.Path(subprocess.check_output(["bash", "-c", install], cwd=root, text=True).strip())
    gpl = pathlib.Path(os.environ.get("GPL_BINARY", root / "build/gpl")).resolve()
    for hosts in (1, 2):
        compare(gpl, prefix, hosts, int(sys.argv[1]) if sys.argv[1:] else 5, sys.argv[2:] or list(CASES))


if __name__ == "__main__":
    main()
