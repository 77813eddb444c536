"""After `gpl run`, the directory is as the job left it, or the command fails."""
import os
import shutil
import signal
import subprocess

import pytest
from conftest import as_root, eventually, make_git
from machines import machines
from members import admit, ok
from namespaces import needs_namespaces


@pytest.fixture(params=["local", "worker"])
def anywhere(request, run):
    if request.param == "worker":
        request.getfixturevalue("peer")
    return run


def sh(place, script, *options, code=0, command="run", **more):
    """Returns the messages."""
    done = place(command, *options, "--", "sh", "-c", script, **more)
    assert done.returncode == code, done.stderr
    return done.stderr.decode()


def write(place, files):
    for name, text in files.items():
        (place.work / name).parent.mkdir(parents=True, exist_ok=True)
        (place.work / name).write_text(text)


def contents(place):
    return {str(path.relative_to(place.work)): path.read_text() for path in place.work.rglob("*")
            if path.is_file() and ".git" not in path.parts}


def test_the_next_command_reads_the_new_result(anywhere):
    write(anywhere, {"model": "old"})
    assert sh(anywhere, "printf new > model") == ""
    assert ok(anywhere, "run", "--", "cat", "model") == "new"
    ok(anywhere, "get", "1")
    ok(anywhere, "get", "1", "--into", "copy")
    assert contents(anywhere) == {"model": "new", "copy/model": "new"}


def test_out_narrows_the_download_and_an_empty_one_drops_the_projects_default(run):
    write(run, {"old": "", ".gpl.toml": 'out = ["a", "absent"]\n'})
    assert "1 new file was kept" in sh(run, "rm old; touch a b")
    sh(run, "rm a; touch c", "--out", "")
    assert set(contents(run)) == {".gpl.toml", "old", "a"}


def test_attach_downloads_all_changes_only_in_the_submitted_directory(run):
    write(run, {"old": "1"})
    sh(run, "mv old new", command="submit")
    ok(run, "attach", "1", cwd=run.home)
    assert not (run.home / "new").exists()
    ok(run, "attach", "1")
    assert contents(run) == {"new": "1"}


def test_attach_keeps_to_the_jobs_out(run):
    sh(run, "touch a", "--out", "", command="submit")
    ok(run, "attach", "1")
    sh(run, "touch a", "--out", "b", command="submit")
    assert run("attach", "2").returncode == 125 and contents(run) == {}


def test_changes_above_the_submitted_directory_come_home(run):
    write(run, {"config": "old", "gone": "", "sub/code": ""})
    make_git(run.work)("add", ".")
    sh(run, "printf new | tee ../model > ../config; rm ../gone", cwd=run.work / "sub")
    assert contents(run) == {"config": "new", "model": "new", "sub/code": ""}
    assert "left out" in sh(run, "touch ../../outside", cwd=run.work / "sub", code=125)


def test_a_path_that_tasks_wrote_differently_stays_in_the_cluster(run):
    script = "echo $GPL_TASK_ID | tee log > $GPL_TASK_ID; echo same > same"
    assert "--per-task" in sh(run, script, "--quiet", "--array", "0-1")
    assert set(contents(run)) == {"0", "1", "same"}
    sh(run, "touch model", "--grid", "n=1")
    assert set(contents(run)) == {"0", "1", "same"}


@pytest.mark.parametrize("script, expected", [
    ("rm -r d a", {}),
    ("mv d e; mv a b", {"b": "a", "e/1": "1", "e/2": "2"}),
    ("rm -r d; mkdir d; printf new > d/1", {"a": "a", "d/1": "new"}),
    ("rm -r d a; mkdir a; printf x | tee d > a/x", {"d": "x", "a/x": "x"})])
def test_deletions_and_renames_come_home(anywhere, script, expected):
    write(anywhere, {"a": "a", "d/1": "1", "d/2": "2"})
    assert sh(anywhere, script) == ""
    assert contents(anywhere) == expected
    assert (anywhere.work / "d").is_dir() == ("d/1" in expected)


def test_a_deletion_spares_what_gpl_could_not_restore(run):
    write(run, {"d/sent": "1", "d/edited": "2", "d/hidden": "3", ".gplignore": "hidden\n"})
    assert "and 1 other file" in sh(run, f"rm -r d; printf 4 > {run.work}/d/edited; sleep 0.05")
    assert contents(run) == {"d/edited": "4", "d/hidden": "3", ".gplignore": "hidden\n"}


def test_get_deletes_only_in_the_submitted_directory(run):
    write(run, {"old": "1"})
    shutil.copytree(run.work, run.home / "copy")
    sh(run, "mv old new", "--out", "")
    ok(run, "get", "1", "--into", run.home / "copy")
    ok(run, "get", "1")
    assert sorted(os.listdir(run.home / "copy")) == ["new", "old"] and contents(run) == {"new": "1"}


def test_a_private_directory_stays_private(anywhere):
    sh(anywhere, "umask 22; mkdir -p open/keys/inner; mkdir -m 750 empty; chmod 700 open/keys; touch open/keys/inner/a")
    modes = [(anywhere.work / path).stat().st_mode & 0o077 for path in ("open", "open/keys", "empty")]
    assert modes[0] != 0 and modes[1] == 0 and modes[2] & 0o007 == 0
    ok(anywhere, "get", "last", "open", "--into", "got")
    assert (anywhere.work / "got/open/keys").stat().st_mode & 0o777 == 0o700
    assert (anywhere.work / "got/open/keys/inner/a").exists()


@pytest.mark.parametrize("options", [[], ["--follow"]])
def test_a_private_directory_of_a_running_job_stays_private(run, options):
    job = ok(run, "submit", "--", "sh", "-c", "mkdir -m 700 keys; echo > keys/a; echo ready; exec sleep 600").strip()
    eventually(lambda: "ready" in ok(run, "logs", job))
    getting = run.start("get", job, *options, "--into", "got")
    eventually((run.work / "got/keys/a").exists)
    mode = (run.work / "got/keys").stat().st_mode & 0o777
    ok(run, "cancel", "--wait", job)
    getting.communicate()
    assert mode == 0o700


def test_a_directory_becomes_private_only_if_it_has_nothing_but_the_jobs_files(run):
    job = ok(run, "submit", "--", "sh", "-c", "mkdir -m 700 early shared; echo | tee early/a > shared/a").strip()
    ok(run, "wait", job)
    write(run, {"got/early/a": "\n", "got/shared/other": ""})
    for name in ("early", "shared"):
        (run.work / "got" / name).chmod(0o755)
    ok(run, "get", job, "--into", "got")
    assert [(run.work / "got" / name).stat().st_mode & 0o777 for name in ("early", "shared")] == [0o700, 0o755]


def test_an_input_from_another_job_has_its_empty_directories(anywhere):
    script = "mkdir -p out/empty/too; mkdir -m 700 out/keys; ln -s out link"
    job = ok(anywhere, "submit", "--", "sh", "-c", script).strip()
    script = "test -d in/empty/too && stat -c %a in/keys"
    for path in ("out", "link"):
        assert ok(anywhere, "run", "--data", f"{job}:{path}=in", "--", "sh", "-c", script).strip() == "700"


def test_directories_keep_their_times_and_empty_ones_come_too(anywhere):
    sh(anywhere, "mkdir -p a/empty __pycache__; touch a/file; touch -d @1000 a; touch -d @2000 a/empty", "--out", "a")
    sh(anywhere, "mkdir alone __pycache__")
    assert [(anywhere.work / name).stat().st_mtime for name in ("a", "a/empty")] == [1000, 2000]
    assert sorted(os.listdir(anywhere.work)) == ["a", "alone"]


def test_a_file_that_is_already_here_only_gets_the_jobs_mode_and_time(run):
    write(run, {"tool": "same"})
    inode = (run.work / "tool").stat().st_ino
    sh(run, "printf same > tool; chmod 750 tool; touch -d @1000 tool")
    ok(run, "get", "1")
    status = (run.work / "tool").stat()
    assert (status.st_ino, status.st_mode & 0o777, status.st_mtime) == (inode, 0o750, 1000)


@as_root
def test_a_mount_that_refuses_chmod_gets_the_files(run):
    if not shutil.which("bindfs") or not os.path.exists("/dev/fuse"):
        pytest.skip("needs bindfs and FUSE")
    share = run.base / "share"
    share.mkdir()
    driver = subprocess.Popen(["bindfs", "-f", "--chmod-deny", run.work, share])
    try:
        eventually(share.is_mount)
        sh(run, "printf 1 > model", cwd=share)
        assert contents(run) == {"model": "1"}
    finally:
        subprocess.run(["umount", "-l", share], check=False)
        driver.terminate()
        driver.wait(timeout=30)


def test_an_interrupted_download_deletes_nothing_and_get_completes_it(run, peer):
    write(run, {"old": "1"})
    client = run.start("run", "--", "sh", "-c", "mv old new; head -c 300M /dev/urandom > large")
    while not list(run.work.glob(".gpl-part-*/large")):
        assert client.poll() is None
    client.send_signal(signal.SIGINT)
    messages = client.communicate(timeout=60)[1]
    assert client.returncode == 130 and b"'gpl get 1'" in messages and (run.work / "old").exists()
    ok(run, "get", "1")
    assert sorted(os.listdir(run.work)) == ["large", "new"]


def test_appended_text_is_added_once_and_only_to_the_unchanged_file(run):
    write(run, {"log": "one ", ".gplignore": "log\n"})
    sh(run, "printf two > log.gpl-append-4", "--out", "lo[g]")  # the job has no log itself
    ok(run, "get", "1", "log")
    ok(run, "get", "1", "log", "--into", run.home)
    assert (run.home / "log.gpl-append-4").read_text() == "two"
    assert contents(run) == {"log": "one two", ".gplignore": "log\n"}
    assert "log.gpl-append-4 has the text" in sh(run, "printf six > log.gpl-append-4", code=125)
    assert run("get", "2").returncode == 1
    assert contents(run) == {"log": "one two", "log.gpl-append-4": "six", ".gplignore": "log\n"}


def test_a_withheld_file_that_was_appended_to_counts_as_written(run, peer):
    write(run, {".env": "A=1 "})
    sh(run, 'test -k .env && printf B=2 >> .env', "--out", ".env")
    assert contents(run) == {".env": "A=1 B=2"}


def test_appended_text_passes_the_write_gate(run):
    make_git(run.work)
    config = (run.work / ".git/config").read_text()
    sh(run, f"mkdir .git; echo '# x' > .git/config.gpl-append-{len(config)}", "--no-git", code=125)
    assert (run.work / ".git/config").read_text() == config


def test_a_named_path_must_exist_when_the_job_has_succeeded(anywhere):
    write(anywhere, {"model": "old", "d/old": ""})
    assert "did not write 'absent'" in sh(anywhere, "true", "--out", "absent", code=125)
    assert sh(anywhere, "exit 3", "--out", "absent", code=3) == ""
    sh(anywhere, "true", "--out", "model", "--out", "./d/", "--out", "*.png")
    sh(anywhere, "touch modle", "--out", "model", code=125)
    sh(anywhere, "rm model", "--out", "model", code=125)


def test_each_task_of_a_grid_must_have_the_named_path(run):
    assert "1 of 2 tasks failed (1)" in sh(run, "[ {n} = 2 ] || touch m", "--grid", "n=1,2", "--out", "m", code=125)
    sh(run, "[ $GPL_TASK_ID = 1 ] || touch m", "--array", "0-1", "--out", "m")
    assert "did not write 'other'" in sh(run, "true", "--array", "0-1", "--out", "other", code=125)


def test_a_missing_path_fails_the_job_and_those_after_it(run, peer):
    job = ok(run, "submit", "--out", "d/model", "--", "mkdir", "d")
    later = ok(run, "submit", "--after", job, "--", "true")
    assert run("wait", job).returncode == 125 and run("wait", later).returncode != 0
    assert b"did not write 'd/model'" in run("logs", job).stderr
    ok(run, "wait", ok(run, "rerun", job, "--", "true"))


def test_a_later_job_cannot_write_into_the_copy_of_an_earlier_one(run, peer):
    write(run, {"code": ""})
    sh(run, "pwd > path")
    [attempt] = (path.parent for path in peer.state().glob("attempts/*/files"))
    eventually((attempt / "work").is_file)
    assert "Not a directory" in sh(run, 'mkdir -p "$(cat path)/runs"', code=1)
    sh(run, "touch $GPL_TASK_ID", "--array", "0-9")  # its tasks pass their copy on
    eventually(lambda: all((path.parent / "work").is_file() for path in peer.state().glob("attempts/*/files")))
    peer.restart()
    ok(run, "get", "1", "--into", "copy")


@needs_namespaces
def test_a_machine_with_the_role_worker_changes_no_input_unasked(gpl):
    with machines(gpl, 2) as (home, worker):
        admit(home.work_on(), worker, worker.name, "worker")
        worker.work_on()
        there = ("--on", worker.name)
        eventually(lambda: home("run", *there, "--explain", "--", "true").returncode == 0)
        write(home, {"code": "old", "gone": ""})
        assert "gpl get 1 ." in sh(home, "rm gone; printf new | tee model > code", *there, code=125)
        assert contents(home) == {"code": "old", "gone": "", "model": "new"}
        ok(home, "get", "1", ".")
        assert contents(home) == {"code": "new", "model": "new"}
        sh(home, "printf newer > code", *there, "--out", "code")
        assert contents(home)["code"] == "newer"
        assert "changed your code" in sh(home, "printf more > code.gpl-append-5", *there, code=125)
        assert contents(home) == {"code": "newer", "model": "new"}
