#!/usr/bin/python3
"""pool.py [TASKS]: runs `true` 1,000 times through a pool that starts empty, and then as a Slurm array.

Both use the same real Slurm: three nodes of two CPUs in network namespaces, with its scheduler tuned for short jobs.
The pool's time includes the start of the coordinator. Needs root and the Debian packages of tests/pools/run.
"""
import os
import pathlib
import sys
import time

ROOT = pathlib.Path(__file__).resolve().parents[2]
sys.path[:0] = [str(ROOT / "tests/e2e"), str(ROOT / "tests/pools")]
from conftest import eventually  # noqa: E402
from slurm_site import SlurmSite  # noqa: E402


class QuietSite(SlurmSite):
    def print_logs(self):
        pass


def main():
    tasks = int(sys.argv[1]) if len(sys.argv) > 1 else 1000
    gpl = os.path.abspath(os.environ.get("GPL_BINARY", ROOT / "build/gpl"))
    with QuietSite.running(gpl, settings=f"MaxArraySize={tasks + 1}") as site:
        start = time.monotonic()
        site.tool("gpl", "coordinator", "--detach")
        site.tool("gpl", "pool", "add", "slurm", "--max", "3", "--cpus", "2")
        site.tool("gpl", "run", "--array", f"1-{tasks}", "--", "true", timeout=600)
        pool = time.monotonic() - start
        print(f"gpl pool     {pool:7.2f} s", flush=True)
        site.tool("gpl", "pool", "remove", "slurm")
        eventually(lambda: not site.allocations(), 120)

        start = time.monotonic()
        site.tool("sbatch", f"--array=1-{tasks}", "--wrap", "true")
        # `sbatch --wait` would add up to 32 s, its longest interval between polls.
        while site.allocations():
            time.sleep(0.5)
        array = time.monotonic() - start
        assert len(list(site.login.work.glob("slurm-*.out"))) == tasks
        print(f"Slurm array  {array:7.2f} s, {array / pool:.0f} times as long")


if __name__ == "__main__":
    main()
