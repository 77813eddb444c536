"""The private copy of a large tree, in each of its ways; and what is shown of it before, and brought back after."""
import json
import os
import shutil
import subprocess

import pytest
from capabilities import needs, require
from conftest import NOBODY, Peer, eventually

GROUP = 4242


def make_tree(folder):
    for number in range(300):
        (folder / f"d{number % 3}").mkdir(exist_ok=True)
        (folder / f"d{number % 3}" / str(number)).write_text(f"{number}\n")
    (folder / "tool").write_text("#!/bin/sh\ncat d1/1\n")
    (folder / "tool").chmod(0o755)


@pytest.fixture(params=["overlay", "overlay of a user", "forbidden", "turned off", "reflink"])
def way(run, request):
    """A place with a worker; `overlays` says what to expect of it."""
    before = []
    if request.param == "overlay":
        require("overlay")
    if request.param == "overlay of a user":
        require("user_overlay")
        run.bash("truncate -s 257M large", check=True)
        run.give_to_nobody()
        os.chown(run.config / "gpl", NOBODY, NOBODY)
        before = ["setpriv", f"--reuid={NOBODY}", f"--regid={NOBODY}", f"--groups={GROUP}"]
    if request.param in ("forbidden", "reflink"):  # as in a container
        before = ["setpriv", "--bounding-set=-sys_admin"]
    if request.param == "turned off":
        run.write_config('mdns = false\nlisten = "127.0.0.1:0"\noverlay = false\n')
    if request.param == "reflink":
        require("xfs_loop_device")
        disk = run.base / "disk"
        run.bash(f"truncate -s 320M {disk} && mkfs.xfs -q {disk} && mount -o loop {disk} {run.state}", check=True)
        request.addfinalizer(lambda: subprocess.run(["umount", "-l", run.state], check=True))
    run.overlays = request.param.startswith("overlay")
    wrapper = run.bin / "wrapped"
    wrapper.write_text(f'#!/bin/sh\nexec {" ".join(before)} {run.gpl} "$@"\n')
    wrapper.chmod(0o755)
    run.gpl = str(wrapper)
    make_tree(run.work)
    peer = Peer(run).start()
    yield run
    peer.end()


@needs("other_users")
def test_a_job_finds_the_same_in_every_way(way):
    run = way
    of_group = run.base / "of-group"
    of_group.write_text("shared\n")
    os.chown(of_group, 1, GROUP)
    of_group.chmod(0o040)
    done = run("run", "--", "sh", "-c", f"stat -fc %T .; id -u; cat {of_group}; head -c3 /dev/zero | wc -c")
    kind, *rest = done.stdout.decode().split()
    assert done.stderr == b"" and rest == [str(run.work.stat().st_uid), "shared", "3"]
    # The test's own directory can be on an overlay, as in a container.
    assert (kind == "overlayfs") == (run.overlays or run.command("stat", "-fc", "%T", run.state).stdout == b"overlayfs\n")

    job = run("submit", "--", "sh", "-ec", "echo changed > d1/1; : >> d1/4; rm -r d2; mkdir d2; echo new > d2/new; "
              "until [ -e go ]; do sleep 0.02; done; rm go").stdout.decode().strip()
    eventually(lambda: run("exec", job, "--", "ls", "d2").stdout == b"new\n", 30)
    assert run("exec", job, "--", "./tool").stdout == b"changed\n"
    run("exec", job, "--", "touch", "go")
    assert run("wait", job).returncode == 0
    assert run("run", "--", "./tool").stdout == b"1\n"
    got = json.loads(run("get", job, "--into", run.home, "--json").stdout)
    assert [file["path"] for file in got["jobs"][0]["files"]] == ["d1/1", "d2/new"]

    (run.work / "d0").rename(run.work / "moved")
    (run.work / "d1" / "1").write_text("edited\n")
    assert run("run", "--", "cat", "moved/3", "d1/1").stdout == b"3\nedited\n"


@needs("other_users", "user_overlay")
@pytest.mark.parametrize("way", ["overlay of a user"], indirect=True)
def test_a_tree_that_is_quick_to_copy_causes_no_user_namespace(way):
    os.truncate(way.work / "large", 9 << 20)
    done = way("run", "--", "readlink", "/proc/self/ns/user", text=True)
    assert (done.returncode, done.stdout.strip()) == (0, os.readlink("/proc/self/ns/user"))


@needs("ptrace")
def test_an_unchanged_tree_opens_no_file(peer):
    run = peer.place
    make_tree(run.work)

    def opens_none():  # what was written just now is read once more
        traced = run.command("strace", "-e", "trace=openat", run.gpl, "run", "--", "./tool")
        assert traced.stdout == b"1\n"
        return b'"d1/' not in traced.stderr and b'"tool"' not in traced.stderr
    assert not opens_none()
    eventually(opens_none)


def test_damaged_content_is_never_run_and_comes_again(peer):
    run = peer.place
    make_tree(run.work)
    assert run("run", "--", "./tool").stdout == b"1\n"
    peer.end()
    shutil.rmtree(peer.state() / "unpacked", ignore_errors=True)
    for pack in peer.state().glob("store/objects/*.p"):
        os.truncate(pack, 100)
    peer.restart()
    eventually(peer.serves, 20)
    assert run("run", "--", "./tool").stdout == b"1\n"


@pytest.mark.parametrize("where", [["--local"], []])
def test_a_file_changed_here_meanwhile_is_not_overwritten(peer, where):
    run = peer.place
    for name in "abc":
        (run.work / name).write_text("old\n")
    done = run("run", *where, "--out", ".", "--", "sh", "-c",
               f"echo job | tee a b c; sleep 0.05; echo mine > {run.work}/a; echo job > {run.work}/c")
    assert done.returncode == 0
    assert done.stderr.endswith(b"gpl: a changed locally after the job was submitted, and was not overwritten. "
                                b"The job's version is a.gpl-1\n")
    assert {path.name: path.read_text() for path in run.work.iterdir()} == {
        "a": "mine\n", "a.gpl-1": "job\n", "b": "job\n", "c": "job\n"}


@pytest.mark.parametrize("where", [["--local"], []])
def test_a_dry_run_shows_what_would_travel_and_by_which_rule_the_rest_stays(peer, where):
    run = peer.place
    make_tree(run.work)
    (run.work / ".gitignore").write_text("# data\n\nd0/\n")
    (run.work / "d1" / ".gplignore").write_text("1?\n")
    done = run("run", *where, "--dry-run", "--", "touch", run.home / "ran")
    rows = [" ".join(line.split()) for line in done.stdout.decode().splitlines()]
    assert done.returncode == 0 and not (run.home / "ran").exists()
    assert "absent d1/.gplignore line 1 d1/10, d1/13, d1/16, d1/19" in rows
    if where:  # The private queue sends small ignored files.
        assert rows[1].endswith(f" 299 {run.work}") and not rows[-1].startswith("withheld")
    else:
        assert rows[1].endswith(f" 199 {run.work}") and rows[2].endswith(" 100 d2/")
        assert rows[-1] == "withheld .gitignore line 3 d0/"
    assert not list(peer.state().glob("store/objects/*"))


def test_get_spares_what_was_edited_while_the_job_was_queued(peer):
    run = peer.place
    run("peers", "drain")
    run("submit", "--", "sh", "-c", "echo job > a")
    run.bash("sleep 0.05; echo mine > a; sleep 0.05; gpl peers resume; gpl wait 1")
    assert run("get", "1").returncode == 1
    assert [(run.work / name).read_text() for name in ("a", "a.gpl-1")] == ["mine\n", "job\n"]


def test_data_as_people_have_them(peer):
    run = peer.place
    run.bash("cd; mkdir blobs lr=1; echo model > blobs/1; ln -s ../blobs/1 lr=1/m; cd -; ln -s ~/lr=1 .")
    done = run("run", "--data", "lr=1", "--", "cat", "lr=1/m")
    assert (done.stdout, done.stderr) == (b"model\n", b"")
    assert b"two paths have the name" in run("run", "--data", "a=x", "--data", "b=x", "--", "true").stderr
    eventually(lambda: run("data", "rm", "lr=1").returncode == 0)
    assert b"Submit the job again" in run("rerun", "--as-it-was", "1", timeout=30).stderr


@needs("overlay")
@pytest.mark.skipif(len(os.sched_getaffinity(0)) < 2, reason="needs two CPUs")
def test_an_unpacked_tree_is_updated_only_when_no_job_uses_it(peer):
    run = peer.place
    make_tree(run.work)

    def run_version(text):
        (run.work / "d1" / "1").write_text(text)
        assert run("run", "--", "./tool").stdout.decode() == text
        return sorted(path.read_text() for path in peer.state().glob("unpacked/**/d1/1"))
    assert run_version("a") == ["a"]
    assert run_version("b") == ["b"]
    script = f"touch {run.home}/started; until [ -e {run.home}/go ]; do sleep 0.02; done; ./tool"
    job = run("submit", "--", "sh", "-c", script, check=True).stdout.decode().strip()
    eventually((run.home / "started").exists)
    assert run_version("c") == ["b", "c"]
    (run.home / "go").touch()
    assert run("wait", job).returncode == 0 and run("logs", job).stdout == b"b"
