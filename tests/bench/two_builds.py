#!/usr/bin/python3
"""Compares two gpl binaries, each with a worker of its own. They take turns, and the figures are medians.

Without --baseline, the binary is compared with itself, which shows the noise.
"""
import argparse
import contextlib
import os
import pathlib
import statistics
import subprocess
import tempfile
import time

# Name: (runs in each round, arguments of gpl run).
CASES = {
    "local run": (20, ["--local", "--", "true"]),
    "run on a worker": (20, ["--", "true"]),
    "array of 1,000 tasks": (1, ["--array", "1-1000", "--", "true"]),
    "100 MB of output": (1, ["--", "head", "-c", "100000000", "/dev/zero"]),
}


@contextlib.contextmanager
def worker(binary):
    """Yields a function that runs a gpl command and returns its time in milliseconds."""
    with tempfile.TemporaryDirectory(ignore_cleanup_errors=True) as directory:
        home = pathlib.Path(directory)
        (home / "work").mkdir()
        (home / ".config/gpl").mkdir(parents=True)
        (home / ".config/gpl/gpl.toml").write_text('mdns = false\nlisten = "127.0.0.1:0"\n')

        def timed(*arguments):
            start = time.perf_counter()
            subprocess.run([binary, *arguments], env={"HOME": directory, "PATH": os.defpath}, cwd=home / "work",
                           stdin=subprocess.DEVNULL, stdout=subprocess.DEVNULL, check=True)
            return 1000 * (time.perf_counter() - start)
        timed("worker", "--detach")
        try:
            yield timed
        finally:
            timed("worker", "stop")


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--gpl", type=os.path.abspath, default=str(pathlib.Path(__file__).parents[2] / "build/gpl"))
    parser.add_argument("--baseline", type=os.path.abspath)
    parser.add_argument("--rounds", type=int, default=10)
    options = parser.parse_args()
    with worker(options.baseline or options.gpl) as baseline, worker(options.gpl) as current:
        for name, (runs, arguments) in CASES.items():
            times = {baseline: [], current: []}
            for turn in range(runs * options.rounds):
                for side in (baseline, current) if turn % 2 else (current, baseline):
                    times[side].append(side("run", "--quiet", *arguments))
            before, after = map(statistics.median, times.values())
            print(f"{name}: baseline {before:.1f} ms, gpl {after:.1f} ms, ratio {after / before:.2f}", flush=True)


if __name__ == "__main__":
    main()
