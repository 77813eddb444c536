"""Absolute paths: --same-path, the automatic mount, and the path of a resumed job. Tests submit from project/exp."""
import os

import pytest
from conftest import eventually
from project_lab import Shell, hinted_flags, job, project_lab, system_member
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
    assert sh("cat ../result") == "one"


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
def test_a_machine_mounts_a_mentioned_path_or_declines(sh, setup, arguments, named):
    path = f"P={sh.top}/config"
    assert sh(f"{path}; {setup}\ngpl run --on user {arguments}") == "one"
    done = sh.run(f"{path}; gpl run --on restricted {arguments}", check=False)
    assert done.returncode == 125 and named in done.stderr and hinted_flags(done.stderr) == ["--no-same-path"]


def test_a_job_with_an_overlay_is_mounted_without_root(sh):
    assert sh("touch $(seq 210); " + job(f"cat {sh.top}/config", "--on user")) == "one"


@on_both
def test_another_machine_needs_no_flag(sh, worker):
    done = sh.run(job("pwd -P", f"--on {worker}"))
    assert done.stdout.strip() == sh.directory and "--same-path" not in done.stderr
    assert sh(job("pwd -P", f"--on {worker} --no-same-path")) != sh.directory


def test_a_machine_that_cannot_mount_runs_a_job_that_lacks_the_path(sh):
    assert sh(job(f"echo {sh.top}2/config >&2; pwd -P", "--on restricted")) != sh.directory
    sh(" && ".join([job("pwd -P > log", "--on restricted")] * 2))
    assert sh(job(f"echo {sh.top}", "--on restricted --no-same-path")) == sh.top


def test_an_old_clone_is_covered_or_the_job_is_declined(lab, sh):
    for worker in "user", "restricted":
        lab[worker].as_root(f"mkdir -p {sh.top}; echo old > {sh.top}/config")
    read = f"cat {os.path.dirname(sh.top)}/pro''ject/config"
    assert sh(job(read, "--on user")) == "one"
    for options in "--on user --no-same-path", "--on restricted":
        done = sh.run(job(read, options), check=False)
        assert (done.returncode, done.stdout) == (125, "") and "other directory" in done.stderr


def test_a_failed_job_names_its_user_namespace(sh):
    for options, flags in [("--on user", ["--no-same-path"]), ("--on user --no-same-path", []), ("--on root", [])]:
        assert hinted_flags(sh.run(job("false", options), check=False).stderr) == flags
    view = "readlink /proc/self/ns/user"
    assert sh("touch $(seq 210); " + job(view, "--on user --no-same-path")) == sh(view)


def test_ssh_accepts_the_system_settings_in_a_user_namespace(lab, sh):
    lab["user"].as_root("""mount -t tmpfs -o mode=755 none /etc/ssh; cd /etc/ssh; mkdir ssh_config.d
        echo 'Include /etc/ssh/ssh_config.d/*.conf' > ssh_config; echo 'Port 2222' > ssh_config.d/site.conf""")
    assert sh(job("pwd -P; ssh -TG localhost | grep '^port '", "--on user")) == f"{sh.directory}\nport 2222"


def test_a_job_cannot_write_below_an_ended_attempt(sh):
    sh(job("pwd -P > stored", "--local"))
    done = sh.run(job("touch $(cat stored)/model", "--local"), check=False)
    assert done.returncode == 1 and "earlier job" in done.stderr and "--same-path" in done.stderr


def test_a_program_loads_the_libraries_of_its_copy_at_home_too(sh):
    sh.write({"where.c": '#include <stdlib.h>\nint main(void) { return system("pwd -P"); }'})
    sh(f"cc -o linked where.c -Wl,-rpath,{sh.top}/lib; cc -o plain where.c")
    assert sh("gpl run --local -- ./linked") == sh.directory
    assert sh.directory not in sh("gpl run --local -- ./plain; gpl run --local --no-same-path -- ./linked").split()


def test_a_path_through_a_link_to_the_project_leads_to_the_copy(sh):
    assert sh("ln -s project ../../link; cd ../../link/exp; gpl run --on user -- cat $PWD/../config") == "one"


@pytest.mark.parametrize("has_path", [False, True])
def test_a_python_call_is_mounted_only_if_it_contains_the_path(sh, has_path):
    sh.write({"scene": f"{sh.top}/config" if has_path else "", "main.py": """import gpulayer, os
@gpulayer.function(on="user")
def where(): return os.getcwd()
if __name__ == "__main__": print({where.remote() == os.getcwd() for _ in range(3)})"""})
    assert sh("PYTHONPATH=$(gpl python --path) /usr/bin/python3 main.py") == str({has_path})


def assert_resumes_at_the_same_path(sh, options):
    for done in sh.run(job(TRAIN, f"--checkpoint ckpt --retries 1 {options}")), sh.finish("gpl rerun --resume last"):
        assert done.stdout == "weights\n" and not warnings(done)


@pytest.mark.parametrize("worker, files", [("restricted", 1), ("user", 210)], ids=["copy", "overlay"])
def test_a_job_resumes_at_the_same_path(sh, worker, files):
    sh(f"touch $(seq {files})")
    assert_resumes_at_the_same_path(sh, f"--on {worker}")


@pytest.mark.parametrize("first, second", [("--on user", "root"), ("--on root", "user")])
def test_another_machine_mounts_the_former_path(sh, first, second):
    assert sh.run(job(TRAIN, f"--checkpoint ckpt {first}"), check=False).returncode == 1
    for _ in range(2):
        done = sh.finish(f"gpl rerun --resume --on {second} last")
        assert done.stdout == "weights\n" and not warnings(done)


def test_a_machine_that_cannot_mount_warns_only_if_the_checkpoint_has_the_former_path(sh):
    resume = "gpl rerun --resume --on restricted last"
    sh.run(job(TRAIN, "--checkpoint ckpt --on root --out ''"), check=False)
    [warning] = warnings(sh.finish(resume))
    assert "ckpt/best" in warning
    sh(job("mkdir -p ckpt; echo step >> ckpt/steps", "--checkpoint ckpt --on root"))
    assert not warnings(sh.finish(resume))


def test_the_search_of_a_checkpoint_reads_no_withheld_file(sh):
    sh("put a.bin private; " + job("echo step >> steps", "--checkpoint . --on root"))
    assert sh.finish("gpl rerun --resume --on restricted last").returncode == 0


def test_the_system_worker_mounts_and_resumes(gpl, tmp_path):
    with system_member(gpl, tmp_path) as execute:
        sh = Shell(execute).create()
        assert_resumes_at_the_same_path(sh, "")
        assert_mounts_a_copy(sh, "")
