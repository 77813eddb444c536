#!/usr/bin/python3
"""Measures gpl compare on grids that ran on two loopback peers. Needs root."""
import argparse
import pathlib
import statistics
import sys
import tempfile
import time

here = pathlib.Path(__file__).resolve().parent
sys.path.insert(0, str(here.parent / "e2e"))
from cluster import Cluster, Node  # noqa: E402

TASK = """echo '{"step": 1000000, "loss": '$0'}' > metrics.json; cat history metrics.json > log.jsonl"""


def measure_ms(node: Node, job: int, tasks: int, options: list[str]) -> list[float]:
    times = []
    for _ in range(6):
        start = time.perf_counter()
        done = node("compare", job, *options, stderr=None, check=True)
        times.append((time.perf_counter() - start) * 1000)
        assert done.stdout.count(b"\n") == tasks + 1
    return times


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--gpl", type=lambda path: pathlib.Path(path).resolve(), default=here.parents[1] / "build/gpl")
    parser.add_argument("--tasks", type=int, nargs="+", default=[1000, 10_000])
    parser.add_argument("--records", type=int, default=1000, help="in each task's log.jsonl")
    arguments = parser.parse_args()
    with tempfile.TemporaryDirectory(prefix="gpl-bench-") as base, Cluster(arguments.gpl, pathlib.Path(base), 2) as lab:
        node = lab.nodes[0]
        (node.place.work / "history").write_text(
            "".join(f'{{"step": {step}, "loss": {1 / (step + 1)}}}\n' for step in range(arguments.records)))
        for tasks in arguments.tasks:
            job = node.submit("--grid", f"seed=1:{tasks}", "--", "sh", "-c", TASK, "{seed}")
            node("wait", job, timeout=1800, check=True)
            for file in "", "metrics.json", "log.jsonl":
                first, *later = measure_ms(node, job, tasks, ["--metrics", file, "--sort", "loss"] if file else [])
                print(f"{tasks:6} tasks, {file or 'no metrics':12} first {first:7.0f} ms, "
                      f"then {statistics.median(later):7.0f} ms", flush=True)


if __name__ == "__main__":
    main()
