#!/usr/bin/python3
"""tests/bench/locked_environment.py [RUNS]: the time that a cached environment adds to a job. Needs root.

The lock file has 300 packages and 1 MB, like that of a PyTorch project. A stand-in for uv does the one build.
"""
import pathlib
import statistics
import sys
import time

sys.path.append(str(pathlib.Path(__file__).resolve().parents[1] / "e2e"))
from conftest import binary  # noqa: E402
from locked_projects import FAKE_UV, LOCK, PROJECT, site, succeeds, write_files  # noqa: E402


def main(runs=50):
    wheels = f'    {{ path = "{"w" * 180}.whl", hash = "sha256:{"0" * 64}" }},\n' * 12
    packages = "".join(f'\n[[package]]\nname = "p{n}"\nversion = "1"\nwheels = [\n{wheels}]\n' for n in range(300))
    with site(binary(), {"uv": FAKE_UV}) as (laptop, *_):
        write_files(laptop.work, {**PROJECT, "uv.lock": LOCK + packages})
        for name, where in [("cluster", "--on=lab1"), ("local", "--local")]:
            times = {"none": [], "uv.lock": []}
            for _ in range(runs + 1):
                for environment, measured in times.items():
                    started = time.monotonic()
                    succeeds(laptop, "run", where, "--environment", environment, "--", "true")
                    measured.append(1000 * (time.monotonic() - started))
            plain, locked = (statistics.median(each[1:]) for each in times.values())
            print(f"{name}: {plain:.1f} ms without, {locked:.1f} ms with uv.lock, {locked - plain:.1f} ms added")


if __name__ == "__main__":
    main(*map(int, sys.argv[1:]))
