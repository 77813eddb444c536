"""Listing and downloading the files that a job wrote above its submitted directory."""
import json
import re
import shlex

import pytest
from conftest import make_git


@pytest.fixture
def top(run):
    """A project in whose subdirectory `sub` gpl runs."""
    project = run.work / "project"
    run.work = project / "sub"
    run.work.mkdir(parents=True)
    (project / "config").write_text("old\n")
    (run.work / "code").write_text("code\n")
    git = make_git(project)
    git("add", ".")
    git("commit", "-m", "first")
    return project


@pytest.fixture(params=["local", "cluster"])
def job_prefix(request):
    if request.param == "local":
        return "L"
    request.getfixturevalue("peer")
    return ""


def messages(run, *words, code=0):
    done = run(*words)
    assert done.returncode == code, done.stderr
    return done.stderr.decode()


def listed(run, *words):
    return {file["path"] for file in json.loads(run("ls", "--json", *words, check=True).stdout)["files"]}


def take_advice(run, text):
    [command] = re.findall(r"run: gpl (get .*)", text)
    messages(run, *shlex.split(command))


def test_a_plain_get_only_creates_files_and_only_in_the_project(run, top, job_prefix):
    job = job_prefix + "1"
    messages(run, "run", "--out", "", "--", "sh", "-c", "echo new | tee ../model ../config ../../outside")
    assert listed(run, job) == {"../model", "../config", "../../outside"}
    assert listed(run, job, top / "model", "./../config", "**") == {"../model", "../config"}
    assert "left out" in messages(run, "get", job, "--into", "copy", code=1)
    assert not (top / "model").exists() and not (run.work / "model").exists()
    text = messages(run, "get", job, code=1)
    assert (top / "model").exists() and not (top.parent / "outside").exists()
    assert (top / "config").read_text() == "old\n"
    take_advice(run, text)
    assert (top / "config").read_text() == (top.parent / "outside").read_text() == "new\n"
    assert "../config" not in messages(run, "get", "--quiet", job)


def test_each_of_several_jobs_stays_in_its_directory(run, top, job_prefix):
    jobs = [job_prefix + "1", job_prefix + "2"]
    for job in jobs:
        messages(run, "run", "--out", "", "--", "sh", "-c", f"printf {job} > ../model")
    messages(run, "get", *jobs, "..")
    assert [(run.work / job / "gpl-parent-1/model").read_text() for job in jobs] == jobs


def test_the_advice_for_a_hook_makes_a_separate_copy(run, top):
    messages(run, "run", "--out", "", "--no-git", "--", "install", "-D", "/dev/null", "../.git/hooks/pre-commit")
    take_advice(run, messages(run, "get", "L1", "--into", "copy", code=1))
    take_advice(run, messages(run, "get", "L1"))
    assert list(top.rglob("pre-commit")) == [run.work / "job-L1/.git/hooks/pre-commit"]


def test_a_grid_and_a_source_stay_in_their_directories(run, top, peer):
    messages(run, "run", "--grid", "n=1", "--out", "../model", "--", "sh", "-c", "touch ../model")
    assert list(top.rglob("model")) == [run.work / "0_n=1/gpl-parent-1/model"]
    assert listed(run, "--source", "1") == {"code"}
    take_advice(run, messages(run, "get", "--source", "1"))
    assert (run.work / "job-1-source/gpl-parent-1/config").read_text() == "old\n"


def test_a_plain_get_replaces_its_own_download_until_that_is_edited(run, top, job_prefix):
    for number in "1", "2":
        messages(run, "run", "--out", "", "--", "sh", "-c", f"echo {number} > ../model")
        messages(run, "get", job_prefix + number)
        assert (top / "model").read_text() == f"{number}\n"
    (top / "model").write_text("mine")
    assert "left out ../model" in messages(run, "get", job_prefix + "1", code=1)


def test_a_changed_mode_is_reported_and_advice_in_another_directory_stays_there(run, top):
    messages(run, "run", "--out", "", "--", "chmod", "700", "../config")
    assert "left out ../config" in messages(run, "get", "L1", code=1)
    run.work = top
    take_advice(run, messages(run, "get", "L1", code=1))
    assert (top / "job-L1/config").exists() and not (top.parent / "config").exists()
