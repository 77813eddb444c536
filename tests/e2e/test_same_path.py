"""Absolute paths: --same-path, the automatic mount, and the path of a resumed job. Tests submit from project/exp."""
import os

import pytest
from conftest import eventually
from project_lab import Shell, job, project_lab, system_member
from pythons import MINOR

on_both = pytest.mark.parametrize("worker", ["root", "user"])
# The first attempt records an absolute path and fails. Later ones read it.
TRAIN = """if [ -e ckpt/best ]; then cat "$(cat ckpt/best)" || echo missing; exit; fi
           mkdir -p ckpt; echo weights > ckpt/epoch1; realpath ckpt/epoch1 > ckpt/best; exit 1"""


@pytest.fixture(scope="module")
def lab(gpl):
    with project_lab(gpl, "root", "user", "restricted") as lab:
        yield lab


@pytest.fixture
def sh(lab):
    return Shell(lab["laptop"].execute).create()


def warnings(done):
    return [line for line in done.stderr.splitlines() if "warning" in line.lower() and "--same-path" in line]


def assert_mounts_a_copy(sh, options):
    done = sh.run(job(f"pwd -P; cp {sh.top}/config {sh.top}/result; cat ../result", f"--same-path {options}"))
    assert done.stdout.split() == [sh.directory, "one"] and not warnings(done)
    local = options if options == "--local" else ""
    assert sh(f"test ! -e ../result; gpl get -q {local} last; cat ../result") == "one"


def on_shared_disk(lab):
    sh = Shell(lab["laptop"].execute, lab["laptop"].shared).create()
    sh("put ../data.bin ignored; chmod a+rwx ../.. ..")
    return sh


@pytest.mark.parametrize("where", ["--on user", "--on root", "--local"])
def test_the_copy_is_at_the_submitted_path(sh, where):
    assert_mounts_a_copy(sh, where)


def test_a_missing_top_level_directory(lab, monkeypatch):
    monkeypatch.setattr(lab["laptop"], "chroot", [])
    lab["laptop"].add_top_level_directory("/gpl-e2e-users")
    for worker in "user", "root":
        sh = Shell(lab["laptop"].execute, "/gpl-e2e-users").create()
        assert_mounts_a_copy(sh, f"--on {worker}")
        assert sh(job("id -u; touch ~/written", f"--same-path --on {worker}")) == str(lab[worker].uid)
        assert (lab[worker].home / "written").exists()
        eventually(lambda: not os.path.exists("/gpl-e2e-users"))


@on_both
@pytest.mark.parametrize("end", ["true", "grep -q gpl-guard /proc/$PPID/comm; kill -9 $PPID; sleep 60"],
                         ids=["exit", "killed guard"])
def test_a_missing_directory_in_the_workers_home(lab, worker, end):
    laptop, home = lab["laptop"], lab[worker].home
    laptop.as_root(f"install -d -o {laptop.uid} {home}")
    sh = Shell(laptop.execute, home).create()
    done = sh.run(job(f"pwd -P > ~/where; {end}", f"--same-path --on {worker}"), check=False)
    assert done.returncode == (0 if end == "true" else 125), done.stderr
    assert (home / "where").read_text().strip() == sh.directory
    (home / "where").unlink()
    eventually(lambda: not os.path.exists(os.path.dirname(sh.top)), what="the removal of the mount point")


@on_both
def test_the_flag_covers_an_existing_path(lab, worker):
    assert_mounts_a_copy(on_shared_disk(lab), f"--on {worker}")


@pytest.mark.parametrize("where", ["--on user", "--on root", "--local"])
def test_without_the_flag_a_job_reads_and_writes_a_shared_disk(lab, where):
    sh = on_shared_disk(lab)
    sh("touch $(seq 210); " + job(f"cp {sh.top}/data.bin {sh.top}/result", where))
    assert sh("cat ../result") == "ignored"


@on_both
def test_exec_joins_the_mount(sh, worker):
    number = sh(job("echo live > ../state; echo ready; exec sleep 600", f"--same-path --on {worker}", "submit"))
    try:
        eventually(lambda: sh(f"gpl logs {number}"))
        assert sh(job(f"pwd -P; cat {sh.top}/state", number, "exec")).split() == [sh.directory, "live"]
    finally:
        sh(f"gpl cancel {number}")


@pytest.mark.parametrize("where, shared", [("--on user", False), ("--on user", True), ("--local", False)])
def test_the_mount_does_not_hide_an_environment_in_the_project(lab, sh, where, shared):
    sh = on_shared_disk(lab) if shared else sh
    sh("cd ..; put .gitignore .venv; /usr/bin/python3 -m venv --without-pip .venv\n"
       f"put .venv/lib/python{MINOR}/site-packages/thing.py 'import os; print(os.getcwd())'")
    assert sh(f". ../.venv/bin/activate; gpl run --same-path {where} -- python -m thing") == sh.directory


def test_only_machines_that_can_mount_get_the_job(lab, sh):
    for done in (sh.run(job("echo ran", "--same-path --on restricted"), check=False),
                 Shell(lab["restricted"].execute).run(job("echo ran", "--same-path --local"), check=False)):
        assert (done.returncode, done.stdout) == (125, "") and "--same-path" in done.stderr
    sh(job(f"test $GPL_PEER != restricted; test $(pwd -P) = {sh.directory}", "--same-path --array 1-12"))


@pytest.mark.parametrize("command", [
    "put ../.gpl.toml 'same_path = true'; gpl run -- pwd",
    """put job.toml 'same_path = true\ncommand = ["pwd"]'; gpl run job.toml""",
    "cp -a $XDG_CONFIG_HOME ../../config; XDG_CONFIG_HOME=$(realpath ../../config)\n"
    "put $XDG_CONFIG_HOME/gpl/gpl.toml 'same_path = true'; gpl run -- pwd",
], ids=["project file", "job file", "gpl.toml"])
def test_it_can_be_a_default(sh, command):
    assert sh(command) == sh.directory


@pytest.mark.parametrize("setup, arguments, named", [
    ("", "-- cat $P", ""),
    ("", "--env SCENE=$P -- sh -c 'cat $SCENE'", "SCENE"),
    ("ln -s $P scene", "-- cat scene", "scene"),
    ("put scene $P", "-- xargs -a scene cat", "scene"),
    ("yes $P | head | gzip > scene", "-- sh -c 'cat $(zcat < scene | uniq)'", "scene"),
    ("(seq 999; echo $P) | zstd > scene", "-- sh -c 'cat $(zstd -d < scene | tail -1)'", "scene"),
], ids=["argument", "variable", "link", "file", "gzip", "zstd"])
def test_a_mentioned_path_is_mounted_or_causes_one_warning(sh, setup, arguments, named):
    path = f"P={sh.top}/config"
    done = sh.run(f"{path}; {setup}\ngpl run --on root {arguments}")
    assert done.stdout == "one\n" and not warnings(done)
    [warning] = warnings(sh.run(f"{path}; gpl run --on user {arguments}", check=False))
    assert named in warning and f"contains the path {sh.top}" in warning


def test_a_job_with_an_overlay_is_mounted_without_root(sh):
    done = sh.run("touch $(seq 210); " + job(f"cat {sh.top}/config", "--on user"))
    assert done.stdout == "one\n" and not warnings(done)


def test_quiet_and_a_similar_path_cause_no_warning(sh):
    assert not sh.run(job(f"echo {sh.top}", "--quiet --on user")).stderr
    assert not warnings(sh.run(job(f"echo {sh.top}2/config", "--on user")))
    assert sh(job("pwd -P", "--on root")) != sh.directory


def test_python_calls_only_warn_once(sh):
    sh.write({"scene": f"{sh.top}/config", "main.py": """import gpulayer, os
@gpulayer.function(on="root")
def where(): return os.getcwd()
if __name__ == "__main__": assert os.getcwd() not in [where.remote() for _ in range(3)]"""})
    assert len(warnings(sh.run("PYTHONPATH=$(gpl python --path) /usr/bin/python3 main.py"))) == 1


def assert_resumes_at_the_same_path(sh, options):
    for done in sh.run(job(TRAIN, f"--checkpoint ckpt --retries 1 {options}")), sh.finish("gpl rerun --resume last"):
        assert done.stdout == "weights\n" and not warnings(done)


@pytest.mark.parametrize("worker, files", [("restricted", 1), ("user", 210)], ids=["copy", "overlay"])
def test_a_job_resumes_at_the_same_path(sh, worker, files):
    sh(f"touch $(seq {files})")
    assert_resumes_at_the_same_path(sh, f"--on {worker}")


@pytest.mark.parametrize("first, second", [("--on user", "root"), ("--on root --same-path", "user")])
def test_another_machine_mounts_the_former_path(sh, first, second):
    assert sh.run(job(TRAIN, f"--checkpoint ckpt {first}"), check=False).returncode == 1
    for _ in range(2):
        done = sh.finish(f"gpl rerun --resume --on {second} last")
        assert done.stdout == "weights\n" and not warnings(done)


@pytest.mark.parametrize("worker", ["user", "restricted"])
def test_another_machine_warns_only_if_the_checkpoint_has_the_former_path(sh, worker):
    resume = f"gpl rerun --resume --on {worker} last"
    sh.run(job(TRAIN, "--checkpoint ckpt --on root"), check=False)
    [warning] = warnings(sh.finish(resume))
    assert "ckpt/best" in warning
    sh(job("mkdir -p ckpt; echo step >> ckpt/steps", "--checkpoint ckpt --on root"))
    assert not warnings(sh.finish(resume))


def test_the_system_worker_mounts_and_resumes(gpl, tmp_path):
    with system_member(gpl, tmp_path) as execute:
        sh = Shell(execute).create()
        assert_resumes_at_the_same_path(sh, "")
        assert_mounts_a_copy(sh, "")
