#!/usr/bin/python3
"""squeue.py [JOBS]: times squeue with 10,000 separate pending jobs on a real Slurm, and then on gpl.

Both run in network namespaces. One job occupies the only node that the others may use. Each figure is the median of
21 runs, including the start of the process. Needs root, and the packages that tests/sbatch/run installs.
"""
import pathlib
import sys

ROOT = pathlib.Path(__file__).resolve().parents[2]
sys.path[:0] = [str(ROOT / "tests/e2e"), str(ROOT / "tests/pools")]
from conftest import binary, eventually  # noqa: E402
from pool import QuietSite  # noqa: E402

TIMER = """
import shlex, statistics, subprocess, sys, timeit
for line in ("squeue", "squeue -h -o '%i %t' -t all -u root", "squeue -o '%i %C %m %Z'", "squeue -j 2"):
    times = timeit.repeat(lambda: subprocess.check_output(shlex.split(line)), number=1, repeat=21)
    print(f"{sys.argv[1]:6} {line:38} {statistics.median(times) * 1000:7.1f} ms")
"""


def main() -> None:
    jobs = int(sys.argv[1]) if len(sys.argv) > 1 else 10_000
    with QuietSite.running(binary(), settings=f"MaxJobCount={jobs + 10}") as site:
        def measure(name: str) -> None:
            site.tool("xargs", "-P4", "-I{}", "sbatch", "-w", "node1", "-c", 2, "--wrap", "sleep 7200",
                      input="x\n" * jobs, timeout=3600)
            assert len(site.allocations()) == jobs
            print(site.tool(sys.executable, "-c", TIMER, name, timeout=600), flush=True)
            site.tool("scancel", "--me", timeout=600)
            eventually(lambda: not site.allocations(), 120)

        measure("Slurm")
        site.start_coordinator()
        site.nodes[0].take_key(site.login)
        site.nodes[0].work_on("--join", "login", "--cpus", "2")
        site.tool("gpl", "slurm", "install", site.login.bin)
        measure("gpl")


if __name__ == "__main__":
    main()
