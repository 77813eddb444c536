#!/usr/bin/python3
"""Measures the time until the first task of an array runs on a machine without a queue, and the queue's disk use.

    tests/bench/private_queue.py [GPL]
"""
import os
import pathlib
import statistics
import subprocess
import sys
import tempfile
import time

ROUNDS = 20


def measure(gpl: str, base: pathlib.Path) -> tuple[float, int]:
    """Returns milliseconds, and the bytes of an unused queue."""
    (base / "work").mkdir()
    (base / "sbatch").write_text("#!/bin/sh\nexit 1\n")
    (base / "sbatch").chmod(0o755)

    def run(state: str, *words: str) -> bytes:
        variables = {"PATH": f"{base}:/usr/bin:/bin", "HOME": str(base), "XDG_STATE_HOME": str(base / state)}
        return subprocess.run([gpl, *words], cwd=base / "work", env=variables, capture_output=True, check=True).stdout

    started = time.time_ns()
    lines = run("used", "run", "--array", "0-1", "--", "date", "+%s%N").splitlines()
    run("unused", "top")
    size = sum(path.lstat().st_blocks * 512 for path in (base / "unused").rglob("*"))
    for state in ("used", "unused"):
        run(state, "leave")
    return (min(int(line.split()[-1]) for line in lines) - started) / 1e6, size


def main() -> None:
    gpl = os.path.abspath(sys.argv[1] if sys.argv[1:] else pathlib.Path(__file__).parents[2] / "build/gpl")
    results = []
    for _ in range(ROUNDS):
        with tempfile.TemporaryDirectory() as base:
            results.append(measure(gpl, pathlib.Path(base)))
    times, sizes = zip(*results)
    print(f"first task: median {statistics.median(times):.0f} ms, at most {max(times):.0f} ms")
    print(f"unused queue: {max(sizes) / 1e6:.2f} MB")


if __name__ == "__main__":
    main()
