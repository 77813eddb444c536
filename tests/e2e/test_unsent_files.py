"""A download replaces only a local file that the job received, or that gpl delivered."""
import os
import sys

import pytest
from conftest import make_git

APPEND = ("--", "sh", "-c", "echo new >>table.csv")


@pytest.fixture(params=["local", "worker"])
def project(request, run):
    """`run`, with a repository whose table.csv no job sees."""
    if request.param == "worker":
        request.getfixturevalue("peer")
    make_git(run.work)
    (run.work / ".gplignore").write_text("table.csv\n")
    (run.work / "table.csv").write_text("earlier\n")
    return run


def messages(place, *words):
    done = place(*words)
    assert done.returncode == 0, done.stderr
    return done.stderr.decode()


def files(directory):
    return {path.name: path.read_text() for path in directory.iterdir() if path.is_file() and path.name != ".gplignore"}


def test_get_moves_an_ignored_file_aside(project):
    messages(project, "run", "--out", "", *APPEND)
    assert "renamed your table.csv to table.csv.gpl-1-local" in messages(project, "get", "last")
    assert files(project.work) == {"table.csv": "new\n", "table.csv.gpl-1-local": "earlier\n"}


def test_out_moves_it_aside_once_and_later_replaces_its_own_download(project):
    assert "table.csv.gpl-1-local" in messages(project, "run", "--out", "table.csv", *APPEND)
    assert "renamed" not in messages(project, "run", "--out", "table.csv", "--", "sh", "-c", "echo 2 >table.csv")
    assert files(project.work) == {"table.csv": "2\n", "table.csv.gpl-1-local": "earlier\n"}


def test_the_renamed_file_is_not_sent_with_the_next_job(project):
    messages(project, "run", "--out", "table.csv", *APPEND)
    assert project("run", "--", "ls").stdout == b""


@pytest.mark.parametrize("download", ["--out", "get"])
def test_a_file_that_the_job_received_is_replaced(project, download):
    (project.work / "notes").write_text("earlier\n")
    os.symlink("nowhere", project.work / "link")
    out = ["--out", "."] if download == "--out" else ["--out", ""]
    messages(project, "run", *out, "--stage", "table.csv", "--", "sh", "-c",
             "echo new | tee -a notes >>table.csv; ln -sfn notes link")
    if download == "get":
        messages(project, "get", "last")
    assert files(project.work) == dict.fromkeys(["notes", "table.csv", "link"], "earlier\nnew\n")


def test_rows_that_have_been_through_a_job_survive_a_job_that_lacks_them(project):
    for _ in range(2):
        messages(project, "run", "--stage", "table.csv", "--out", "table.csv", *APPEND)
    messages(project, "run", "--out", "table.csv", *APPEND)
    [renamed] = project.work.glob("table.csv.gpl-*-local")
    assert renamed.read_text() == "earlier\nnew\nnew\n"


def test_a_file_in_another_target_and_an_earlier_renamed_one_both_survive(project):
    target = project.base / "elsewhere"
    target.mkdir()
    (target / "table.csv").write_text("other\n")
    (target / "table.csv.gpl-1-local").write_text("oldest\n")
    messages(project, "run", "--out", "", "--stage", "table.csv", *APPEND)
    messages(project, "get", "last", "--into", target)
    assert files(target) == {"table.csv": "earlier\nnew\n", "table.csv.gpl-1-local": "oldest\n",
                             "table.csv.gpl-1-local2": "other\n"}


def test_equal_content_and_force_leave_no_second_file(project):
    messages(project, "run", "--out", "table.csv", "--", "sh", "-c", "echo earlier >table.csv")
    assert files(project.work) == {"table.csv": "earlier\n"}
    (project.work / "table.csv").write_text("edited\n")
    messages(project, "run", "--out", "", *APPEND)
    messages(project, "get", "last", "--force")
    assert files(project.work) == {"table.csv": "new\n"}


def test_edits_of_the_jobs_version_of_a_conflict_survive_another_download(project):
    messages(project, "run", "--out", "", *APPEND)
    (project.work / "table.csv").write_text("edited\n")
    assert [project("get", "last").returncode for _ in range(2)] == [1, 1]
    (project.work / "table.csv.gpl-1").write_text("merged\n")
    assert project("get", "last").returncode == 1
    assert files(project.work) == {"table.csv": "edited\n", "table.csv.gpl-1": "new\n",
                                   "table.csv.gpl-1.gpl-1-local": "merged\n"}


@pytest.mark.parametrize("project", ["worker"], indirect=True)
@pytest.mark.parametrize("option", ["--follow", "--in-place"])
def test_following_keeps_it_too(project, option):
    messages(project, "submit", "--", "sh", "-c", "echo a longer row >table.csv; sleep 1")
    if option == "--in-place":
        messages(project, "wait", "last")
    assert "renamed your table.csv" in messages(project, "get", option, "last")
    assert files(project.work) == {"table.csv": "a longer row\n", "table.csv.gpl-1-local": "earlier\n"}


def test_it_is_kept_above_the_submitted_directory_and_behind_a_link(project):
    disk, sub = project.base / "disk", project.work / "sub"
    for directory in disk, sub:
        directory.mkdir()
    (disk / "model").write_text("earlier\n")
    (sub / "out").symlink_to(disk)
    (sub / ".gplignore").write_text("out\n")
    done = project("run", "--out", "../table.csv", "--out", "out/model", "--", "sh", "-c",
                   "mkdir out; echo new | tee out/model >../table.csv", cwd=sub)
    assert done.returncode == 0 and b"to ../table.csv.gpl-1-local" in done.stderr, done.stderr
    assert files(project.work) == {"table.csv": "new\n", "table.csv.gpl-1-local": "earlier\n"}
    assert files(disk) == {"model": "new\n", "model.gpl-1-local": "earlier\n"}


@pytest.mark.parametrize("project", ["worker"], indirect=True)
def test_python_warns_of_the_renamed_file(project):
    messages(project, "run", "--out", "", *APPEND)
    done = project.command(sys.executable, "-Bc", "import gpulayer; gpulayer.job(1).get()",
                           env={"PYTHONPATH": project("python", "--path").stdout.decode().strip()})
    assert done.returncode == 0 and b"renamed your table.csv" in done.stderr


def test_a_hydra_run_outside_the_project_keeps_it(run):
    program = """import pathlib
from gpulayer._run_directory import RunDirectory
directory = RunDirectory("../runs", "0", str(pathlib.Path.cwd()), True)
arrived = pathlib.Path(directory.prepare(".hydra")["out"])
arrived.mkdir(parents=True)
(arrived / "table.csv").write_text("new\\n")
directory.collect(7)"""
    target = run.base / "runs" / "0"
    target.mkdir(parents=True)
    (target / "table.csv").write_text("earlier\n")
    run.command(sys.executable, "-Bc", program, env={"PYTHONPATH": run("python", "--path").stdout.decode().strip()},
                check=True)
    assert files(target) == {"table.csv": "new\n", "table.csv.gpl-7-local": "earlier\n"}
