#!/usr/bin/python3
"""Measures plain runs and the first task of an array on a machine without a cluster, and the queue's disk use.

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


def measure(gpl: str, base: pathlib.Path) -> tuple[float, float, float, int]:
    """Returns milliseconds for the first task, a first plain run and later ones, and the bytes of an unused queue."""
    (base / "work").mkdir()
    (base / "sbatch").write_text("#!/bin/sh\nexit 1\n")
    (base / "sbatch").chmod(0o755)

    def run(state: str, *words: str) -> bytes:
        variables = {"PATH": f"{base}:/usr/bin:/bin", "HOME": str(base), "XDG_STATE_HOME": str(base / state)}
        return subprocess.run([gpl, *words], cwd=base / "work", env=variables, capture_output=True, check=True).stdout

    def time_plain_run() -> float:
        began = time.perf_counter()
        run("plain", "run", "--", "true")
        return (time.perf_counter() - began) * 1e3

    first, *later = [time_plain_run() for _ in range(11)]
    started = time.time_ns()
    lines = run("used", "run", "--array", "0-1", "--", "date", "+%s%N").splitlines()
    run("unused", "top")
    size = sum(path.lstat().st_blocks * 512 for path in (base / "unused").rglob("*"))
    for state in ("plain", "used", "unused"):
        run(state, "leave")
    return (min(int(line.split()[-1]) for line in lines) - started) / 1e6, first, statistics.median(later), size


def main() -> None:
    gpl = os.path.abspath(sys.argv[1] if sys.argv[1:] else pathlib.Path(__file__).parents[2] / "build/gpl")
    results = []
    for _ in range(ROUNDS):
        with tempfile.TemporaryDirectory() as base:
            results.append(measure(gpl, pathlib.Path(base)))
    *series, sizes = zip(*results)
    for name, times in zip(("first task", "first plain run", "later plain run"), series):
        print(f"{name}: median {statistics.median(times):.1f} ms, at most {max(times):.1f} ms")
    print(f"unused queue: {max(sizes) / 1e6:.2f} MB")


if __name__ == "__main__":
    main()
