"""The Debian 13 root file system that the slow installation tests share."""
import os
import pathlib
import shutil
import subprocess

import pytest

ROOT = pathlib.Path(__file__).resolve().parents[2]
# The build dependencies of docs/installing.md, then what pip and the systemd tests need.
PACKAGES = ["libc6-dev", "binutils", "ninja-build", "libasio-dev", "libcli11-dev", "nlohmann-json3-dev",
            "libmsgpack-cxx-dev", "libtomlplusplus-dev", "libxxhash-dev", "libpugixml-dev", "libsodium-dev",
            "libzstd-dev", "libhttp-parser-dev", "libutf8proc-dev", "libutfcpp-dev", "libprotozero-dev",
            "libjs-chart.js",
            "git", "python3-venv", "systemd", "dbus"]


@pytest.fixture(scope="session")
def debian13():
    if os.geteuid() != 0:
        pytest.skip("needs root")
    probe = subprocess.run(["unshare", "--mount", "--net", "true"], capture_output=True, text=True)
    if probe.returncode != 0:
        pytest.skip(f"cannot create namespaces: {probe.stderr.strip()}")
    root = pathlib.Path(os.environ.get("GPL_DEBIAN13_ROOT", ROOT / "build-debian13")).resolve()
    if not root.exists():
        if shutil.which("debootstrap") is None:
            pytest.skip("debootstrap is not installed")
        partial = root.with_name(root.name + "-partial")
        shutil.rmtree(partial, ignore_errors=True)
        done = subprocess.run(["unshare", "--mount", "debootstrap", "--variant=minbase",
                               "--include=" + ",".join(PACKAGES), "trixie", partial],
                              stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)
        assert done.returncode == 0, done.stdout[-4000:]
        partial.rename(root)
    assert (root / "etc/debian_version").read_text().startswith("13.")
    return root
