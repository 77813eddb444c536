"""A job whose files are on a mount that does not respond holds up no other job, and can be cancelled."""
import contextlib
import pathlib
import subprocess

import pytest
from capabilities import needs
from conftest import eventually
from held import submit_held
from processes import alive

pytestmark = needs("fuse")


@contextlib.contextmanager
def hung_mount(path):
    """A FUSE mount without a server. Every access waits until the block ends."""
    with open("/dev/fuse", "r+b", buffering=0) as device:
        options = f"fd={device.fileno()},rootmode=40000,user_id=0,group_id=0"
        subprocess.run(["mount", "-i", "-t", "fuse", "-o", options, "silent", path], pass_fds=[device.fileno()],
                       check=True)
        try:
            yield
        finally:
            subprocess.run(["umount", "--lazy", "--no-canonicalize", "-i", path], check=True)


def waits_for_mount(process):
    with contextlib.suppress(OSError):
        return any(path.read_text().rsplit(") ", 1)[1].startswith("D")
                   for path in pathlib.Path(f"/proc/{process.pid}/task").glob("*/stat"))


@pytest.mark.parametrize("use", ["directory", "output link", "environment"])
def test_other_jobs_run_while_one_waits_for_a_mount(peer, use):
    run = peer.place
    project = run.base / "server/project"
    project.mkdir(parents=True)
    if use == "directory":
        run.work = project
        number = submit_held(run, "--no-stage", "--", "true")
    elif use == "environment":
        run.command("python3", "-m", "venv", "--without-pip", project, check=True)
        number = submit_held(run, "--environment", project, "--", "python", "-V")
    else:
        (run.work / "out").symlink_to(project)
        number = submit_held(run, "--out", "out", "--", "true")
    run.work = run.home
    with hung_mount(project.parent):
        assert run("release", number).returncode == 0
        eventually(lambda: any(map(waits_for_mount, alive())), what="that the job reaches the mount")
        assert run("cancel", "--wait", number, timeout=20).returncode == 0
        assert run("run", "--", "echo", "fine", timeout=20).stdout == b"fine\n"
