#!/usr/bin/python3
"""tests/bench/locked_environment.py [RUNS]: the time that a cached environment adds to a job. Needs root.

The lock file has 300 packages and 1 MB, like that of a PyTorch project. A stand-in for uv does the one build.
If uv is on PATH, it also times the queries that precede a `uv run` in a current environment of that size.
"""
import pathlib
import shutil
import statistics
import sys
import time
import zipfile

sys.path.append(str(pathlib.Path(__file__).resolve().parents[1] / "e2e"))
from conftest import binary  # noqa: E402
from locked_projects import FAKE_UV, LOCK, PROJECT, site, succeeds, write_files  # noqa: E402


def median_times(machine, runs, commands):
    """In milliseconds, without the first run of each."""
    times = [[] for _ in commands]
    for _ in range(runs + 1):
        for command, measured in zip(commands, times):
            started = time.monotonic()
            succeeds(machine, "run", *command)
            measured.append(1000 * (time.monotonic() - started))
    return [statistics.median(each[1:]) for each in times]


def time_queries(laptop, runs):
    laptop.work = laptop.base / "real"
    (laptop.bin / "uv").unlink()
    (laptop.bin / "uv").symlink_to(shutil.which("uv"))
    names = [f"p{n}" for n in range(300)]
    write_files(laptop.work, {"pyproject.toml": '[project]\nname = "p"\nversion = "1"\nrequires-python = ">=3.8"\n'
                              f'dependencies = {names}\n[tool.uv]\nno-index = true\nfind-links = ["{laptop.home}"]'})
    for name in names:
        for build in range(14):
            with zipfile.ZipFile(laptop.home / f"{name}-1-{build}{'w' * 200}-py3-none-any.whl", "w") as wheel:
                wheel.writestr(f"{name}-1.dist-info/METADATA", f"Metadata-Version: 2.1\nName: {name}\nVersion: 1\n")
                wheel.writestr(f"{name}-1.dist-info/WHEEL", "Wheel-Version: 1.0\nRoot-Is-Purelib: true\n")
                wheel.writestr(f"{name}-1.dist-info/RECORD", "")
    laptop.bash("uv sync", check=True)
    plain, asked = median_times(laptop, runs, [["--on=lab1", "--", "uv", "run", *options, "true"]
                                               for options in (["--no-sync"], [])])
    print(f"uv run: {plain:.1f} ms with --no-sync, {asked:.1f} ms with the queries, {asked - plain:.1f} ms added")


def main(runs=50):
    wheels = f'    {{ path = "{"w" * 180}.whl", hash = "sha256:{"0" * 64}" }},\n' * 12
    packages = "".join(f'\n[[package]]\nname = "p{n}"\nversion = "1"\nwheels = [\n{wheels}]\n' for n in range(300))
    with site(binary(), {"uv": FAKE_UV}) as (laptop, *_):
        write_files(laptop.work, {**PROJECT, "uv.lock": LOCK + packages})
        for name, where in [("cluster", "--on=lab1"), ("local", "--local")]:
            plain, locked = median_times(laptop, runs, [[where, "--environment", environment, "--", "true"]
                                                        for environment in ("none", "uv.lock")])
            print(f"{name}: {plain:.1f} ms without, {locked:.1f} ms with uv.lock, {locked - plain:.1f} ms added")
        if shutil.which("uv"):
            time_queries(laptop, runs)


if __name__ == "__main__":
    main(*map(int, sys.argv[1:]))
