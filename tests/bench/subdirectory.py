#!/usr/bin/python3
"""Start time and array rate of jobs from an empty directory, and from the top and a subdirectory of a git project.

Each binary has a worker of its own. They take turns, and the figures are medians after one unmeasured run. The large
project exceeds the budget for files outside the current directory, and the others do not.
"""
import argparse
import contextlib
import os
import pathlib
import statistics
import sys
import tempfile
import time

here = pathlib.Path(__file__).resolve().parent
sys.path.insert(0, str(here.parent / "e2e"))
from cluster import Cluster  # noqa: E402
from conftest import make_git  # noqa: E402


def make_project(top, files):
    """Each subdirectory has 20 files."""
    for number in range(files):
        path = top / f"part{number // 20}" / f"{number}.txt"
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_text(f"{number}\n")
    git = make_git(top)
    git("add", ".")
    git("-c", "gc.auto=0", "commit", "-qm", "first")


def measure(nodes, directory, rounds, *arguments):
    """Returns the seconds for each node."""
    times = {node: [] for node in nodes}
    for turn in range(rounds + 1):
        for node in nodes if turn % 2 else reversed(nodes):
            start = time.perf_counter()
            node("run", *arguments, "--", "true", cwd=directory, timeout=3600, check=True)
            times[node].append(time.perf_counter() - start)
    return [statistics.median(each[1:]) for each in times.values()]


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--gpl", type=os.path.abspath, nargs="+", default=[here.parents[1] / "build/gpl"])
    parser.add_argument("--files", type=int, nargs="+", default=[200, 4000, 20_000], help="the sizes of the projects")
    parser.add_argument("--tasks", type=int, default=300)
    parser.add_argument("--rounds", type=int, default=3)
    options = parser.parse_args()
    with contextlib.ExitStack() as stack:
        def temporary():
            return pathlib.Path(stack.enter_context(tempfile.TemporaryDirectory()))
        directories = {"empty directory": temporary()}
        for files in options.files:
            make_project(top := temporary(), files)
            directories.update({f"{files} files, top": top, f"{files} files, subdirectory": top / "part0"})
        nodes = [stack.enter_context(Cluster(gpl, temporary(), 1)).nodes[0] for gpl in options.gpl]
        print("columns:", *options.gpl)
        for name, directory in directories.items():
            starts = measure(nodes, directory, 5 * options.rounds)
            arrays = measure(nodes, directory, options.rounds, "--array", f"1-{options.tasks}")
            print(f"{name:28}", *(f"{1000 * start:8.1f} ms {options.tasks / array:6.0f} tasks/s"
                                  for start, array in zip(starts, arrays)), flush=True)


if __name__ == "__main__":
    main()
