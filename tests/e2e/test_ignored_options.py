"""An option that has no effect causes a warning, and one that would give a wrong result is refused."""
import re

import pytest
from locked_projects import succeeds, write_files


def ignored(run, command):
    return re.findall(r"warning: --(\S+) has no effect", succeeds(run, *command.split()).stderr)


@pytest.mark.parametrize("command, names", [
    ("run --no-stage --out x --follow-links -- true", ["out", "follow-links"]),
    ("run --follow-links -- true", []),
    ("run --local --peers 127.0.0.1:1 -- true", ["peers"]),
    ("run --gpu-idle-limit 1h --signal USR1 --no-build-check -- true", ["gpu-idle-limit", "no-build-check"]),
    ("run --explain --dry-run -- true", ["dry-run"]),
    ("run --quiet --no-stage --out x -- true", []),
    ("call --no-stage --stage x os:getpid", ["stage"])])
def test_a_plain_run_warns(run, command, names):
    assert ignored(run, command) == names


def test_a_cluster_job_warns(run, peer):
    (run.work / "job.toml").write_text("command = ['true']\noutput_dir = 'logs'\nforward = 8000")
    assert ignored(run, "submit job.toml") == ["output-dir", "forward"]
    assert ignored(run, "submit --array 1-2 --assign-ahead --max-failures 1 -- true") == ["assign-ahead"]
    assert ignored(run, "submit --no-stage --max-failures 1 --gpu-idle-limit 1h -- true") == [
        "gpu-idle-limit", "max-failures"]
    assert ignored(run, "rerun last --out x") == ["out"]


def test_options_that_the_user_did_not_give_cause_no_warning(run):
    write_files(run.work, {".gpl.toml": "out = ['x']\nno_build_check = true",
                           "main.py": "import gpulayer\nif __name__ == '__main__':\n"
                                      "    gpulayer.function(int).options(no_stage=True, "
                                      "no_build_check=True).remote()"})
    assert ignored(run, "run --no-stage -- true") == []
    run.env["PYTHONPATH"] = succeeds(run, "python", "--path").stdout.strip()
    done = run.command("/usr/bin/python3", "-B", "main.py")
    assert re.findall(rb"--(\S+) has no effect", done.stderr) == [b"no-build-check"], done.stderr


@pytest.mark.parametrize("options", ["--local --data ../home/set", "--data ../home/set"])
def test_no_stage_refuses_data_only_if_the_job_would_read_something_else(run, peer, options):
    write_files(run.home, {"set/table": "fresh"})
    succeeds(run, "run", "--", "cp", "-r", str(run.home / "set"), ".")
    command = f"run --no-stage {options} -- true"
    assert ignored(run, command) == ["data"]
    write_files(run.work, {"set/table": "fresh"})
    assert ignored(run, command) == ["data"]
    write_files(run.work, {"set/table": "stale"})
    done = run(*command.split())
    assert done.returncode == 2 and b"which is different" in done.stderr
    assert ignored(run, "run --no-stage --data set -- true") == ["data"]
