"""Programs that only some workers have, and conda environments without Python."""
import json
import os
import struct
import subprocess

import pytest
from conftest import eventually, walk
from locked_projects import FAKE_UV, LOCK, PROJECT, builds, site, succeeds, write_files
from machines import cluster, machines
from namespaces import needs_namespaces
from pythons import Venv

pytestmark = needs_namespaces
WHERE = "#!/bin/sh\necho $GPL_PEER:$GPL_ATTEMPT $(cat)\n"
LOCKED = ("--environment", "uv.lock", "--on", "lab1")


@pytest.fixture(scope="module")
def lab(gpl):
    uv = FAKE_UV.replace("$TOKEN", "cards=${CUDA_VISIBLE_DEVICES-all} force=$FORCE_CUDA")
    with site(gpl, {"uv": uv}, second_card={"compute_cap": "9.0"}) as machines:
        for worker in machines[1:]:
            write_files(worker.bin, {f"only-{worker.name}": WHERE}, 0o755)
        yield machines


@pytest.fixture
def laptop(lab, request, monkeypatch):
    lab[0].work = lab[0].base / request.node.name
    lab[0].work.mkdir()
    monkeypatch.setattr(lab[0], "env", dict(lab[0].env))
    return lab[0]


def compile_c(path, code, *options):
    subprocess.run(["gcc", "-xc", "-", "-o", path, *options], input=code, text=True, check=True)


@pytest.mark.parametrize("name", ["lab1", "lab2"])
def test_tasks_go_to_the_machine_with_their_program_without_a_retry(laptop, name):
    assert laptop("run", "--stdin", "--", f"only-{name}", input="in", text=True).stdout == f"{name}:1 in\n"
    assert f"{name}:1" in succeeds(laptop, "run", "--nodes", "1-2", "--", f"only-{name}").stdout
    write_files(laptop.work, {"script": f"#!/usr/bin/env only-{name}\n"}, 0o755)
    for command in (["--", "./script"], ["--needs", f"only-{name}", "--", "sh", "-c", f"only-{name}"]):
        assert succeeds(laptop, "run", "--array", "1-6", *command).stdout.count(f"{name}:1") == 6


@pytest.mark.parametrize("options", ["", "--array 1-9", "--on lab1", "--local", "--nodes 2", "--nodes 2 --array 1-2"])
def test_a_job_that_every_machine_declines_ends_with_127(laptop, options):
    for command in (["--", "absent"], ["--needs", "absent", "--", "true"]):
        done = laptop("run", *options.split(), *command, text=True)
        assert done.returncode == 127 and "absent" in done.stderr, done.stderr


def test_an_array_waits_for_the_drained_machine_that_has_its_program(lab, laptop, tmp_path):
    job = succeeds(laptop, "submit", "--gpus", "1", "--array", "1-3", "--needs", "only-lab2", "--", "sh", "-c",
                   f"echo started; until [ -e {tmp_path}/go ]; do sleep 0.1; done").stdout.strip()
    eventually(lambda: b"started" in laptop("logs", job).stdout)
    drain = lab[1].start("peers", "drain", "lab2")
    try:
        eventually(lambda: b"drain" in laptop("peers").stdout)
        (tmp_path / "go").touch()
        assert drain.wait(60) == 0
        eventually(lambda: b"only-lab2 is not installed on lab1" in laptop("explain", job).stdout)
        succeeds(laptop, "run", "--gpus", "1", "--", "true")
    finally:
        succeeds(lab[1], "peers", "resume", "lab2")
    succeeds(laptop, "wait", job)


def test_needs_takes_no_relative_path(laptop):
    assert laptop("run", "--needs", "bin/x", "--", "true").returncode == 2


def test_a_machine_without_a_library_declines_and_the_last_one_reports_the_loaders_error(lab, laptop):
    lab[1].hide(lab[2])
    compile_c(lab[2].home / "libsolve.so", "int solve() { return 0; }", "-shared")
    compile_c(laptop.work / "sim", "int solve(); int main() { return solve(); }", f"-L{lab[2].home}", "-lsolve",
              f"-Wl,-rpath,{lab[2].home}")
    succeeds(laptop, "run", "--array", "1-6", "--", "./sim")
    done = laptop("run", "--exclude", "lab2", "--", "./sim", text=True)
    assert done.returncode == 127 and "libsolve.so" in done.stderr


def test_different_builds_within_an_array_get_a_warning(lab, laptop):
    for versions in ("11", "12"):
        for worker, version in zip(lab[1:], versions):
            compile_c(worker.bin / "solver", f"int version = {version}; int main() {{}}")
        said = succeeds(laptop, "run", "--gpus", "1", "--array", "1-2", "--", "solver").stderr
        assert ("different builds of solver" in said) == (versions == "12")
    write_files(laptop.work, {"job.sbatch": "#!/bin/sh\n#SBATCH --array=1-2 --gpus=1\nsolver\n"})
    assert "builds of their programs" in succeeds(laptop, "run", "--needs", "solver", "job.sbatch").stderr


@pytest.mark.parametrize("target, machine", [(86, "lab1"), (90, "lab2"), (120, "lab")])
def test_a_cuda_program_prefers_its_cards(laptop, target, machine):
    fatbin = struct.pack("<IHHQ HHIQ12xI32x", 0xba55ed50, 1, 16, 64, 2, 257, 64, 0, target)
    compile_c(laptop.work / "sim", f'''#include <stdlib.h>
        __attribute__((section(".nv_fatbin"))) const unsigned char code[] = {{{",".join(map(str, fatbin))}}};
        int main() {{ return system("echo $GPL_PEER"); }}''')
    done = succeeds(laptop, "run", "--gpus", "1", "--array", "1-3", "--", "./sim")
    assert done.stdout.count(machine) == 3 and ("no GPU suits" in done.stderr) == (target == 120)


def make_tools(root, libc="2.17"):
    record = {"depends": [f"__glibc >={libc},<3.0.a0"],
              "paths_data": {"paths": [{"_path": "bin/uname", "prefix_placeholder": "/placeholder"}]}}
    write_files(root, {"bin/uname": f"#!/bin/sh\necho $(cat {root}/share/text) $MODE\n", "share/text": "sent",
                       "conda-meta/uname-1-0.json": json.dumps(record),
                       "etc/conda/activate.d/mode.sh": "export MODE=active PATH=$PATH:/more"}, 0o755)
    return str(root)


def test_an_environment_without_python_is_sent_behind_the_jobs_python(laptop):
    root = laptop.env["CONDA_PREFIX"] = make_tools(laptop.home / "tools")
    Venv(laptop.work / ".venv").install("thing", "1")
    write_files(laptop.work, {"calls.py": "import subprocess\ndef name(): return subprocess.getoutput('uname')"})
    assert succeeds(laptop, "call", "calls:name").stdout == '"sent active"\n'
    assert succeeds(laptop, "run", "--environment", "none", "--", "uname").stdout == "Linux\n"
    assert succeeds(laptop, "run", "--env", f"PATH={root}/bin:/usr/bin", "--", "uname").stdout == "sent active\n"
    assert succeeds(laptop, "run", "--environment", ".venv", "--", "env", "uname").stdout == "sent active\n"
    show = "[ $(echo $PATH | tr : '\\n' | grep -m1 /bin$) = $VIRTUAL_ENV/bin ] && python -c 'import thing' && uname"
    assert succeeds(laptop, "run", "--", "sh", "-c", show).stdout == "sent active\n"
    del laptop.env["CONDA_PREFIX"]
    for options in ([], ["--as-it-was"]):
        job = succeeds(laptop, "rerun", *options, "last").stdout.strip()
        assert succeeds(laptop, "attach", job).stdout == "sent active\n"
    for where in ([], ["--local"]):
        assert succeeds(laptop, "run", *where, "--environment", root, "--", "uname").stdout.startswith("sent")


def test_a_conda_environment_behind_a_virtual_one_is_sent_for_its_programs(laptop):
    root = laptop.env["CONDA_PREFIX"] = make_tools(laptop.home / "both")
    os.symlink("/usr/bin/python3", f"{root}/bin/python")
    Venv(laptop.work / ".venv").install("thing", "1")
    laptop.env["VIRTUAL_ENV"] = str(laptop.work / ".venv")
    laptop.env["PATH"] = f"{laptop.work}/.venv/bin:{root}/bin:{laptop.env['PATH']}"
    script = ["--", "sh", "-c", "python -c 'import thing' && uname"]
    done = laptop("run", *script, text=True)
    assert done.returncode != 0 and done.stdout == "" and f"your uname is from {root}" in done.stderr
    for words in (["--", "uname"], ["--needs", "uname", *script]):
        done = succeeds(laptop, "run", *words)
        assert done.stdout == "sent active\n" and "not sent" not in done.stderr
    job = succeeds(laptop, "rerun", "last").stdout.strip()
    assert succeeds(laptop, "attach", job).stdout == "sent active\n"
    by_path = laptop("run", "--", f"{root}/bin/python", "-c", "import thing", text=True)
    assert by_path.returncode == 127
    laptop.env["PATH"] = f"{root}/bin:{laptop.env['PATH']}"
    done = laptop("run", "-q", "--needs", "uname", "--", "python", "-V", text=True)
    assert done.returncode != 0 and "that of VIRTUAL_ENV" in done.stderr


def test_a_program_of_an_unsent_environment_fails_only_the_job_that_calls_it(laptop):
    laptop.env["CONDA_PREFIX"] = make_tools(laptop.home / "upper")
    write_files(laptop.home / "lower", {"bin/id": "#!/bin/sh", "conda-meta/history": ""}, 0o755)
    laptop.env["PATH"] = f"{laptop.home}/lower/bin:{laptop.env['PATH']}"
    assert f"your id is from {laptop.home}/lower" in laptop("run", "--", "id", text=True).stderr
    laptop.env["CONDA_PREFIX_1"] = f"{laptop.home}/lower"
    assert "not sent" not in succeeds(laptop, "run", "--", "uname").stderr
    done = laptop("run", "-q", "--", "sh", "-c", "id; sleep 1; echo continued", text=True)
    assert done.returncode != 0 and done.stdout == "" and "your id is from" in done.stderr
    assert "uid=" in succeeds(laptop, "run", "--environment", "none", "--", "id").stdout


def test_a_job_runs_without_an_environment_that_no_worker_can_run(laptop):
    laptop.env["CONDA_PREFIX"] = make_tools(laptop.home / "new", "2.99")
    done = succeeds(laptop, "run", "--", "uname")
    assert done.stdout == "Linux\n" and "needs glibc 2.99" in done.stderr
    laptop.env["PATH"] = f"{laptop.home}/new/bin:{laptop.env['PATH']}"
    done = laptop("run", "--", "sh", "-c", "uname", text=True)
    assert done.returncode != 0 and "your uname is from" in done.stderr


def test_a_job_runs_without_an_environment_that_needs_permission(laptop):
    write_files(laptop.work, {"pixi.toml": "", ".pixi/.gitignore": "*", ".pixi/envs/other": ""})
    (laptop.work / ".pixi/envs/default").symlink_to(make_tools(laptop.home / "private"))
    subprocess.run("git init -q && git add -f .", shell=True, cwd=laptop.work, check=True)
    done = succeeds(laptop, "run", "--", "uname")
    assert done.stdout == "Linux\n" and "--trust-project" in done.stderr


def test_a_job_runs_without_an_environment_that_does_not_fit_on_its_worker(gpl):
    with machines(gpl, 2) as (large, small):
        small.command("mount", "-t", "tmpfs", "-o", "size=300m", "none", small.state, check=True)
        small.hide(large)
        cluster(large, small)
        root = large.env["CONDA_PREFIX"] = make_tools(large.home / "tools")
        subprocess.run(f"head -c 330M /dev/urandom > {root}/share/large", shell=True, check=True)
        done = succeeds(large, "run", "--on", small.name, "--", "uname")
        assert done.stdout == "Linux\n" and f"without the environment {root}" in done.stderr


def test_a_job_runs_without_an_environment_that_fits_on_no_machine(gpl):
    with machines(gpl, 1) as (small,):
        small.command("mount", "-t", "tmpfs", "-o", "size=300m", "none", small.state, check=True)
        cluster(small)
        root = small.env["CONDA_PREFIX"] = make_tools(small.home / "tools")
        subprocess.run(f"head -c 330M /dev/urandom > {root}/share/large", shell=True, check=True)
        write_files(small.home, {"tools/bin/own": "#!/bin/sh\necho found"}, 0o755)
        done = succeeds(small, "run", "--", f"{root}/bin/own")
        assert done.stdout == "found\n" and f"without the environment {root}" in done.stderr


def test_a_pixi_workspace_is_activated_in_the_jobs_copy(laptop):
    make_tools(laptop.work / ".pixi/envs/default")
    write_files(laptop.work, {".pixi/.gitignore": "*", "text": "found", "pixi.toml": """[activation.env]
        FILE = "$PIXI_PROJECT_ROOT/text"
        MODE = "pixi"
        OWN = "pixi"
        CUDA_VISIBLE_DEVICES = "7"
        """})
    assert succeeds(laptop, "run", "--env", "OWN=job", "--", "pixi", "run", "sh", "-c",
                    "cd /; echo $(uname; cat $FILE) $OWN $CUDA_VISIBLE_DEVICES").stdout == "sent pixi found job\n"


def test_a_pixi_script_finds_its_own_directory_on_a_worker_without_pixi(laptop):
    make_tools(laptop.work / ".pixi/envs/default")
    write_files(laptop.work, {".pixi/.gitignore": "*", "pixi.toml": 'activation.scripts = ["my tools/env.sh"]',
                              "my tools/env.sh": 'export MODE=$(ls "$(dirname "$BASH_SOURCE")")',
                              "calls.py": "def f(): pass"})
    assert succeeds(laptop, "run", "--", "pixi", "run", "uname").stdout == "sent env.sh\n"
    assert "uses BASH_SOURCE" in succeeds(laptop, "call", "calls:f").stderr


def test_uv_run_does_not_use_an_outdated_version(laptop):
    write_files(laptop.work, PROJECT)
    Venv(laptop.work / ".venv").install("thing", "0.9")
    assert succeeds(laptop, "run", "--", "uv", "run", "show").stdout == "locked\n"


def test_a_build_sees_the_cards_and_is_repeated_for_other_compiler_settings(laptop):
    write_files(laptop.work, {**PROJECT, "uv.lock": LOCK + "# settings"})
    for variable, force in (("SEED=1", ""), ("SEED=2", ""), ("FORCE_CUDA=1", "1")):
        assert f"cards=all force={force} " in succeeds(
            laptop, "run", *LOCKED, "--env", variable, "--", "python", "-c", "import thing; print(thing.built)").stdout
    assert len(builds(laptop)) == 2


def test_only_the_environment_of_a_running_job_survives_a_prune(lab, laptop):
    write_files(laptop.work, {**PROJECT, "uv.lock": LOCK + "# running"})
    job = succeeds(laptop, "submit", *LOCKED, "--", "sh", "-c", "show; sleep 600").stdout.strip()
    eventually(lambda: b"locked" in laptop("logs", job).stdout)
    write_files(laptop.work, {"uv.lock": LOCK + "# unused"})
    succeeds(laptop, "run", *LOCKED, "--", "show")
    succeeds(laptop, "wait", "last")
    succeeds(laptop, "run", "--on", "lab1", "--", "true")  # The worker has applied that end by now.
    succeeds(lab[1], "data", "prune")
    assert len(walk(lab[1].base, "complete")) == 1
    assert succeeds(laptop, "exec", job, "--", "show").stdout == "locked\n"
    succeeds(laptop, "cancel", job)


def test_a_build_holds_a_card_where_cards_are_hidden(gpl):
    with site(gpl, {"uv": FAKE_UV.replace("$TOKEN", "$GPL_GPUS")}, config="hide_other_gpus = true\n") as (laptop, *_):
        write_files(laptop.work, PROJECT)
        for gpus in (0, 1):
            assert succeeds(laptop, "run", *LOCKED, "--gpus", str(gpus), "--array", "1-3", "--", "python", "-c",
                            "import thing; print(thing.built)").stdout.count("cuda:0") == 3 * gpus
