"""scripts/bench, with fake benchmarks that print their arguments."""
import os
import pathlib
import shutil
import subprocess

import pytest

ROOT = pathlib.Path(__file__).resolve().parents[2]
PROGRAMS = {"scripts/build": "", "build/gpl": "", "build/tests/bench/null_keeper": "exit 2",
            "build/tests/bench/wal_append": "echo measured", "bin/ip": "", "bin/unshare": 'shift 2; exec "$@"'}


def bench(tmp_path, *names):
    files = {name: f"#!/bin/sh\n{body}\n" for name, body in PROGRAMS.items()}
    files |= {f"tests/bench/{name}.py": "import sys; print(sys.argv[1:])"
              for name in ("grid", "habits", "isolation", "large_cluster")}
    files |= {"tests/bench/null_keeper.cc": "", "tests/bench/wal_append.cc": "",
              "scripts/packages.sh": 'need_packages() { echo "$@" >>installed; }'}
    for name, text in files.items():
        (tmp_path / name).parent.mkdir(parents=True, exist_ok=True)
        (tmp_path / name).write_text(text)
        (tmp_path / name).chmod(0o755)
    shutil.copy(ROOT / "scripts/bench", tmp_path / "scripts")
    return subprocess.check_output([tmp_path / "scripts/bench", *names], text=True,
                                   env={"PATH": f"{tmp_path}/bin:{os.defpath}"})


def test_a_full_run_passes_the_required_arguments_and_skips_helper_programs(tmp_path):
    output = bench(tmp_path)
    assert output.splitlines() == ["== grid", "[]", "== habits", "['build/gpl']", "== isolation", "['build/gpl']",
                                   "== large_cluster", "['build/gpl', '10', '150', '400']", "== wal_append", "measured"]


@pytest.mark.parametrize(("name", "package"), [("grid", "time"), ("isolation", "iproute2")])
def test_a_single_benchmark_gets_the_packages_of_the_modules_that_it_imports(tmp_path, name, package):
    bench(tmp_path, name)
    assert package in (tmp_path / "installed").read_text().split()
