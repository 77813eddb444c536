"""A download replaces only a local file that the job received, or that gpl delivered."""
import os

import pytest
from conftest import make_git

pytestmark = pytest.mark.keeps_files
APPEND = ("--", "sh", "-c", "echo new >>table.csv")


@pytest.fixture(params=["local", "worker"])
def project(request, run):
    """`run`, with a repository that ignores table.csv."""
    if request.param == "worker":
        request.getfixturevalue("peer")
    make_git(run.work)
    (run.work / ".gitignore").write_text("table.csv\n")
    (run.work / "table.csv").write_text("earlier\n")
    return run


def messages(place, *words):
    done = place(*words)
    assert done.returncode == 0, done.stderr
    return done.stderr.decode()


def files(directory):
    return {path.name: path.read_text() for path in directory.iterdir() if path.is_file() and path.name != ".gitignore"}


def test_get_moves_an_ignored_file_aside(project):
    messages(project, "run", *APPEND)
    assert "never had your table.csv, and wrote its own. Yours is now table.csv.gpl-1-local" in messages(
        project, "get", "last")
    assert files(project.work) == {"table.csv": "new\n", "table.csv.gpl-1-local": "earlier\n"}


def test_out_moves_it_aside_once_and_later_replaces_its_own_download(project):
    assert "table.csv.gpl-1-local" in messages(project, "run", "--out", "table.csv", *APPEND)
    assert "never had" not in messages(project, "run", "--out", "table.csv", "--", "sh", "-c", "echo 2 >table.csv")
    assert files(project.work) == {"table.csv": "2\n", "table.csv.gpl-1-local": "earlier\n"}


def test_the_renamed_file_is_not_sent_with_the_next_job(project):
    messages(project, "run", "--out", "table.csv", *APPEND)
    assert project("run", "--", "ls").stdout == b""


@pytest.mark.parametrize("download", ["--out", "get"])
def test_a_file_that_the_job_received_is_replaced(project, download):
    (project.work / "notes").write_text("earlier\n")
    os.symlink("nowhere", project.work / "link")
    out = ["--out", "."] if download == "--out" else []
    messages(project, "run", *out, "--stage", "table.csv", "--", "sh", "-c",
             "echo new | tee -a notes >>table.csv; ln -sfn notes link")
    if not out:
        messages(project, "get", "last")
    assert files(project.work) == dict.fromkeys(["notes", "table.csv", "link"], "earlier\nnew\n")


def test_a_file_in_another_target_and_an_earlier_renamed_one_both_survive(project):
    target = project.base / "elsewhere"
    target.mkdir()
    (target / "table.csv").write_text("other\n")
    (target / "table.csv.gpl-1-local").write_text("oldest\n")
    messages(project, "run", "--stage", "table.csv", *APPEND)
    messages(project, "get", "last", "--into", target)
    assert files(target) == {"table.csv": "earlier\nnew\n", "table.csv.gpl-1-local": "oldest\n",
                             "table.csv.gpl-1-local2": "other\n"}


def test_equal_content_and_force_leave_no_second_file(project):
    messages(project, "run", "--out", "table.csv", "--", "sh", "-c", "echo earlier >table.csv")
    assert files(project.work) == {"table.csv": "earlier\n"}
    (project.work / "table.csv").write_text("edited\n")
    messages(project, "run", *APPEND)
    messages(project, "get", "last", "--force")
    assert files(project.work) == {"table.csv": "new\n"}
