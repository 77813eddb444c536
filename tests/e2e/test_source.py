"""gpl get --source, and the diff of two jobs' sources."""
import os
import shutil

import pytest
from cluster import Cluster, Node
from conftest import make_git
from members import ok, refused


@pytest.fixture
def lab(gpl, run):
    with Cluster(gpl, run.base, 1) as cluster:
        work = cluster.nodes[0].place.work
        (work / "train.py").write_text("lr = 1\n")
        git = make_git(work)
        git("add", ".")
        git("commit", "-m", "first")
        yield cluster


def test_the_source_is_restored_as_submitted_until_it_is_deleted(lab):
    home = lab.nodes[0]
    work = home.place.work
    (work / "train.py").write_text("uncommitted\n")
    (work / "train.py").chmod(0o755)
    (work / "empty").mkdir()
    (work / "link").symlink_to("train.py")
    (home.place.base / "images").write_text("data")
    ok(home, "run", "--data", "../images", "--", "sh", "-c", "echo changed | tee train.py output")
    ok(home, "forget", "1")
    home.restart(wait=True)
    other = lab.add()
    lab.settle(2)
    ok(other, "get", "--source", "1")
    got = other.place.work / "job-1-source"
    assert sorted(os.listdir(got)) == ["empty", "link", "train.py"]
    assert (got / "link").is_symlink() and (got / "link").read_text() == "uncommitted\n"
    assert os.access(got / "train.py", os.X_OK)
    ok(other, "get", "--source", "1", "images")
    assert (got / "images").read_text() == "data"
    assert [line.split()[-1] for line in ok(other, "ls", "--source", "1").splitlines()] == ["PATH", "link", "train.py"]
    ok(home, "forget", "--everything", "1")
    assert "the source of job 1 has expired" in refused(other, "get", "--source", "1")


def test_restoring_overwrites_no_file_however_old(lab):
    node = lab.nodes[0]
    mine = node.place.base / "train.py"
    mine.write_text("mine")
    ok(node, "run", "--", "true")
    assert "train.py.gpl-1-source" in refused(node, "get", "--source", "1", "--into", "..")
    assert mine.read_text() == "mine"
    ok(node, "get", "--source", "1", "--into", "..", "--force")
    assert mine.read_text() == "lr = 1\n"


def test_a_source_that_was_never_stored_is_reported(lab):
    node = lab.nodes[0]
    ok(node, "run", "--no-stage", "--", "true")
    assert "--no-stage" in refused(node, "get", "--source", "1")
    assert "cannot be combined" in refused(node, "get", "--source", "--follow", "1", code=2)


def test_another_user_can_read_neither_source_nor_files(lab):
    node, other = lab.nodes[0], Node(lab.gpl, lab.base / "laptop", "laptop")
    other.place.write_config("mdns = false\n")
    ok(other, "key", "set", input=ok(node, "key", "derive", "client").encode())
    node.submit("--allow-pending", "--on", "absent", "--", "true")
    for words in (["get", "--source"], ["get", "--follow"], ["ls"], ["ls", "--source"]):
        assert "permission denied" in refused(other, *words, "1", "--peers", node.address())


@pytest.mark.parametrize("tool", ["git", "diff"])
def test_the_diff_shows_uncommitted_code_safely_and_no_data(lab, tool):
    node = lab.nodes[0]
    work, tools = node.place.work, node.place.base / "tools"
    tools.mkdir()
    (tools / tool).symlink_to(shutil.which(tool))
    node.submit("--", "true")
    (work / "train.py").write_text("\tlr = 2\n")
    (work / "new.py").write_text("é\x1b[2J\rhidden\n")
    (work / "large").write_bytes(bytes(9 << 20))
    (node.place.base / "images").write_text("pixels\n")
    node.submit("--data", "../images", "--", "true")
    diff = ok(node, "compare", "1", "2", "--diff", env={"PATH": str(tools)})
    assert "\n-lr = 1\n+\tlr = 2\n" in diff and "+++ job-2/new.py" in diff and "+é" in diff
    assert "File large differs" in diff
    assert not any(text in diff for text in ("\x1b", "\r", "pixels", ".git/"))
