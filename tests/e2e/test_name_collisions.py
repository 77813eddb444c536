"""Names that differ only in case are never merged on a case-insensitive disk, such as a Mac's."""
import os
import shutil
import subprocess

import pytest
from conftest import as_root, eventually

pytestmark = as_root


@pytest.fixture
def disk(run):
    if not shutil.which("lowntfs-3g") or not os.path.exists("/dev/fuse"):
        pytest.skip("needs ntfs-3g and FUSE")
    image, path = run.base / "image", run.base / "disk"
    path.mkdir()
    image.write_bytes(bytes(16 << 20))
    subprocess.run(["mkntfs", "-qFf", image], check=True, capture_output=True)
    driver = subprocess.Popen(["lowntfs-3g", "-o", "ignore_case,no_detach", image, path])
    eventually(path.is_mount)
    yield path
    subprocess.run(["umount", path], check=True)
    driver.wait(timeout=30)


def test_colliding_results_are_refused_and_can_be_fetched_separately(disk, run, peer):
    run("run", "--out", "", "--", "sh", "-c", "echo lower > name; echo upper > NAME", check=True)
    refused = run("get", "1", "--into", disk)
    assert refused.returncode == 1 and b"differs only in case" in refused.stderr
    assert list(disk.iterdir()) == []

    run("get", "1", "name", "--into", disk, check=True)
    refused = run("get", "1", "NAME", "--into", disk)
    assert refused.returncode == 1 and b"collides with an existing name" in refused.stderr
    run("get", "1", "NAME", "--into", disk / "other", check=True)
    assert [(disk / name).read_text() for name in ("name", "other/NAME")] == ["lower\n", "upper\n"]
