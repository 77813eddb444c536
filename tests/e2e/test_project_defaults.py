"""Default options from .gpl.toml and pyproject.toml."""
import json
import os

import pytest
from capabilities import require
from conftest import NOBODY

ECHO = ("--", "sh", "-c", "echo $A $B $C")


def project(run, text):
    (run.work / ".gpl.toml").write_text(text + "\n")


def output(done):
    assert done.returncode == 0, done.stderr.decode()
    return done.stdout.decode().strip()


def usage_error(done):
    assert done.returncode == 2, done.stderr.decode()
    return done.stderr.decode()


def origins(run, *words, **options):
    shown = json.loads(output(run("run", "--dry-run", "--json", *words, "--", "true", **options)))
    return [(each["key"], each["value"], each["origin"]) for each in shown["options"]]


def test_flags_beat_the_job_file_which_beats_the_project(run):
    project(run, 'env = { A = "project", B = "project", C = "project" }\nname = "p"\nno_git = true\ngrace = "1s"')
    (run.work / "job.toml").write_text('env = { B = "file" }\nname = "f"\nno_git = false\ngrace = "2s"\n')
    (run.work / "vars").write_text("C=flag\n")
    assert output(run("run", "--env-file", "vars", "job.toml", *ECHO)) == "project file flag"
    assert output(run("run", "--env-file", "vars", *ECHO)) == "project project flag"
    assert origins(run, "--env", "C=flag", "job.toml", "--grace", "3s") == [
        ("env", "A=project", ".gpl.toml:1"), ("env", "B", "job.toml"), ("env", "C", "command line"),
        ("grace", "3s", "command line"), ("name", "f", "job.toml")]
    assert output(run("run", "--dry-run", *ECHO)).split()[-3:] == ["no_git", "true", ".gpl.toml:3"]


def test_a_subdirectory_uses_the_defaults_unless_it_is_another_repository(run):
    (run.work / "pyproject.toml").write_text('[tool.gpl]\ndata = ["table"]\nstage = ["table"]\n')
    (run.work / "table").write_text("rows")
    below = run.work / "below"
    below.mkdir()
    (below / "pyproject.toml").write_text("invalid, under the gpl")
    assert output(run("run", "--", "cat", "table", cwd=below)) == "rows"
    (below / ".git").mkdir()
    assert origins(run, cwd=below) == []


def test_the_file_of_another_user_in_a_public_directory_is_ignored(run):
    require("other_users")
    project(run, 'name = "planted"')
    os.chown(run.work / ".gpl.toml", NOBODY, NOBODY)
    run.work.chmod(0o1777)
    assert origins(run) == []


@pytest.mark.parametrize("line, message", [
    ("gpu_memroy = '1G'", "unknown key 'gpu_memroy'; did you mean 'gpu_memory'?"), ("out = [1]", "an element of 'out'"),
    ("memory = 'much'", "memory: "), ("command = ['true']", "a project has no default command")])
def test_a_mistake_is_reported_with_its_line(run, line, message):
    (run.work / "pyproject.toml").write_text(f"[project]\n[tool.gpl]\n{line}\n")
    assert f"pyproject.toml:3: {message}" in usage_error(run("run", "--", "true"))
    output(run("run", "--no-default", "all", "--", "true"))


def test_a_default_can_be_turned_off(run):
    project(run, 'gpus = 1\ngpu_memory = "8G"\ngpu_share = true\nenv = ["A=1"]')
    assert output(run("run", "--gpus", "0", *ECHO)) == "1"
    assert output(run("run", "--no-default", "gpus,env", *ECHO)) == ""
    assert output(run("run", *ECHO, env={"GPL_NO_DEFAULT": "all"})) == ""
    assert "did you mean 'gpus'" in usage_error(run("run", "--no-default", "gpuss", *ECHO))


def test_a_plain_run_takes_the_defaults_for_the_queue(run):
    project(run, 'retries = 2\nretry_on = "3"\ncheckpoint = "saved"\npriority = 1\nreplicas = 2')
    assert run("run", "--", "sh", "-c", "echo try; exit 3").stdout == b"try\n" * 3
    project(run, 'array = "0-3"')
    assert len(output(run("run", "--", "echo", "task")).splitlines()) == 4


@pytest.mark.parametrize("line", [
    "secret = ['A']", "env = ['A']", "env_file = ['vars']", "env_file = ['../home/vars']", "data = ['~/']",
    "data = ['../home=x']", "data = ['inner']", "data = ['indirect']", "stage = ['inner/link']", "data = ['1:model']",
    "out = ['inner/link/*']", "each_line = 'inner/link/list'", "environment = '../home'", "image = '../a.sif'",
    "env = ['PYTHONPATH=src:../home']", "peers = ['127.0.0.1:1']", "on = 'lab1'", "notify = 'true'", "forward = 8000"])
def test_a_sensitive_default_needs_permission(run, line):
    (run.work / "vars").write_text("A\n")
    for directory, target in (("inner", run.home), ("indirect", "../inner")):
        (run.work / directory).mkdir()
        (run.work / directory / "link").symlink_to(target)
    project(run, line)
    message = usage_error(run("run", "--", "true"))
    assert f".gpl.toml:1: {line.split()[0]} " in message and "--trust-project" in message


def test_a_permission_covers_one_value_in_one_directory(run):
    run.env.update(A="mine", B="too")
    project(run, "secret = ['A']")
    assert output(run("run", "--secret", "A", *ECHO)) == "mine too"
    output(run("run", "--trust-project"))
    project(run, "name = 'edited'\nsecret = ['A']")
    assert output(run("run", *ECHO)) == "mine too"
    (run.home / ".gpl.toml").write_text("secret = ['A']")
    usage_error(run("run", *ECHO, cwd=run.home))
    project(run, "secret = ['A', 'B']")
    assert "your variable B" in usage_error(run("run", *ECHO))
    assert output(run("run", "--trust-project", *ECHO)) == "mine too"


def test_every_kind_of_job_gets_the_defaults(run, peer):
    project(run, 'env = ["A=1"]\ncheckpoint = "saved"\nretries = 1')
    (run.work / "job.sbatch").write_text("#!/bin/sh\ntest $A = 1\n")
    output(run("wait", output(run("submit", "job.sbatch"))))
    assert output(run("call", "os:getenv", "A")) == '"1"'
    run.env["PYTHONPATH"] = output(run("python", "--path"))
    program = "import gpulayer, os; f = gpulayer.function(os.getenv); print(f.remote('A'), end=' '); "
    python = ("/usr/bin/python3", "-B", "-c")
    assert output(run.command(*python, program + "print(f.options(no_default='env').remote('A'))")) == "1 None"
    project(run, 'environment = "absent"')
    assert b"absent" in run.command(*python, program).stderr


def test_a_job_does_not_pass_the_defaults_to_its_own_jobs(run):
    project(run, "gpus = 8")
    assert origins(run, env={"GPL_JOB_ID": "1"}) == []


@pytest.mark.parametrize("target", ["existing", "missing"])
def test_an_output_directory_with_a_link_out_of_the_project_needs_permission(run, peer, target):
    (run.home / "existing").write_text("mine")
    (run.work / "logs").mkdir()
    (run.work / "logs/0.out").symlink_to(run.home / target)
    project(run, "array = '0-1'\noutput_dir = 'logs'")
    done = run("run", "--", "echo", "output")
    assert (run.home / "existing").read_text() == "mine" and not (run.home / "missing").exists()
    assert "output_dir follows links" in usage_error(done)


def test_a_broken_table_of_a_tool_with_a_similar_name_is_ignored(run):
    (run.work / "pyproject.toml").write_text("[tool.gplot]\nbroken")
    assert origins(run) == []
