#!/usr/bin/python3
"""submitit_map.py [CALLS]: times a submitit map of 200 short calls on a real Slurm, and then through gpl's commands.

Both use the same three nodes of two CPUs in network namespaces. Slurm's scheduler is tuned for short jobs. The last
line is the time that this machine needs only to import submitit once for each call, which no scheduler can beat.
Needs root, and the packages and the environment that tests/sbatch/run installs.
"""
import os
import pathlib
import sys
import time

ROOT = pathlib.Path(__file__).resolve().parents[2]
sys.path[:0] = [str(ROOT / "tests/e2e"), str(ROOT / "tests/pools")]
from conftest import binary, eventually  # noqa: E402
from pool import QuietSite  # noqa: E402

CACHE = os.environ.get("XDG_CACHE_HOME", os.path.expanduser("~/.cache"))
PYTHON = os.environ.get("GPL_SLURM_TOOLS_ENV", f"{CACHE}/gpl/slurm-tools") + "/bin/python"
MAP = """
import submitit, sys, time
numbers = list(range(int(sys.argv[2])))
start = time.monotonic()
jobs = submitit.AutoExecutor(sys.argv[1], cluster="slurm").map_array(abs, numbers)
assert [job.result() for job in jobs] == numbers
print(time.monotonic() - start)
"""


def main() -> None:
    calls = int(sys.argv[1]) if len(sys.argv) > 1 else 200
    with QuietSite.running(binary(), settings=f"MaxArraySize={calls + 1}") as site:
        def time_map(name: str) -> float:
            return float(site.tool(PYTHON, "-c", MAP, name, calls, timeout=3600).split()[-1])

        slurm = time_map("slurm")
        print(f"Slurm         {slurm:7.2f} s", flush=True)
        eventually(lambda: not site.allocations(), 120)

        site.start_coordinator()
        for node in site.nodes:
            node.take_key(site.login)
            node.work_on("--join", "login", "--cpus", "2")
        site.tool("gpl", "slurm", "install", site.login.bin)
        gpl = time_map("gpl")
        site.tool("gpl", "wait", "1")
        print(f"gpl           {gpl:7.2f} s, {gpl / slurm:.2f} of Slurm's time", flush=True)

        start = time.monotonic()
        site.tool("xargs", "-n1", "-P6", PYTHON, "-c", "import submitit", input="x\n" * calls, timeout=3600)
        print(f"imports alone {time.monotonic() - start:7.2f} s")


if __name__ == "__main__":
    main()
