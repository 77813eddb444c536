#!/usr/bin/python3
"""Compares two gpl binaries, each with a worker of its own. They take turns, and the figures are medians.

Without --baseline, the binary is compared with itself, which shows the noise.
"""
import argparse
import contextlib
import json
import os
import pathlib
import shutil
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
ARRAY_CASES = {
    "array of 2,000 tasks": (1, ["--array", "1-2000", "--", "true"]),
    "the same with --gpus 1": (1, ["--gpus", "1", "--array", "1-2000", "--", "true"]),
    "the same, all failing": (1, ["--gpus", "1", "--array", "1-2000", "--", "false"]),
}


def simulate_gpus(directory, count):
    """Puts a stand-in for nvidia-smi into the directory."""
    shutil.copy(pathlib.Path(__file__).parents[1] / "cases/nvidia/fake_nvidia_smi.py", directory / "nvidia-smi")
    (directory / "nvidia-smi").chmod(0o755)
    cards = [{"index": index, "uuid": f"GPU-{directory.name}-{index}", "name": "NVIDIA L4", "memory.total": 23034,
              "memory.used": 1, "utilization.gpu": 0, "compute_cap": "8.9"} for index in range(count)]
    (directory / "case.json").write_text(json.dumps({"driver": "550.54", "gpus": cards}))


@contextlib.contextmanager
def worker(binary, gpus):
    """Yields a function that runs a gpl command and returns its time in milliseconds."""
    with tempfile.TemporaryDirectory(ignore_cleanup_errors=True) as directory:
        home = pathlib.Path(directory)
        (home / "work").mkdir()
        (home / ".config/gpl").mkdir(parents=True)
        (home / ".config/gpl/gpl.toml").write_text('mdns = false\nlisten = "127.0.0.1:0"\n')
        if gpus:
            simulate_gpus(home, gpus)
        environment = {"HOME": directory, "PATH": f"{directory}:{os.defpath}"}

        def timed(*arguments):
            start = time.perf_counter()
            done = subprocess.run([binary, *arguments], env=environment, cwd=home / "work", stdin=subprocess.DEVNULL,
                                  stdout=subprocess.DEVNULL)
            assert done.returncode == (1 if arguments[-1] == "false" else 0), arguments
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
    parser.add_argument("--gpus", type=int, default=0, help="simulate this many cards, and compare only arrays")
    options = parser.parse_args()
    gpus = options.gpus
    with worker(options.baseline or options.gpl, gpus) as baseline, worker(options.gpl, gpus) as current:
        for name, (runs, arguments) in (ARRAY_CASES if gpus else CASES).items():
            times = {baseline: [], current: []}
            for turn in range(runs * options.rounds):
                for side in (baseline, current) if turn % 2 else (current, baseline):
                    times[side].append(side("run", "--quiet", *arguments))
            before, after = map(statistics.median, times.values())
            print(f"{name}: baseline {before:.1f} ms, gpl {after:.1f} ms, ratio {after / before:.2f}", flush=True)


if __name__ == "__main__":
    main()
