"""`pip install git+file://CHECKOUT` compiles gpl without a package index, and the result runs jobs."""
import os
import shutil
import subprocess

import pytest
from conftest import ROOT

# $1 is the repository. The current directory is empty, and outside of it.
SCRIPT = r"""
set -eu
export HOME=$PWD XDG_CONFIG_HOME=$PWD/config XDG_STATE_HOME=$PWD/state
python3 -m venv venv
venv/bin/pip install --verbose --no-index --no-cache-dir "git+file://$1" >&2
. venv/bin/activate
mkdir work && cd work && echo hello > in.txt
gpl run --local --out out.txt -- sh -c 'tr a-z A-Z < in.txt > out.txt'
cat out.txt
python -c 'import gpulayer; print(gpulayer.function(local=True)(abs).remote(-3))'
"""
PATH = "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"


def check(command, **options):
    """The build's output goes to stderr, which pytest shows after a failure."""
    done = subprocess.run(command, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, text=True, timeout=9000, **options)
    assert (done.returncode, done.stdout) == (0, "HELLO\n3\n")


@pytest.mark.skipif(not shutil.which("micromamba"), reason="needs micromamba")
def test_pip_installs_from_the_git_url_on_debian_13(debian13, tmp_path):
    subprocess.run(["git", "clone", "--quiet", "--no-hardlinks", ROOT, tmp_path / "checkout"], check=True)
    # The build has no network, so the compiler and CMake are installed in its home first.
    (tmp_path / "micromamba").symlink_to(shutil.which("micromamba"))
    subprocess.run([ROOT / "scripts/toolchain"], check=True, stdout=subprocess.DEVNULL, env={
        **os.environ, "PATH": f"{tmp_path}:/usr/bin:/bin", "CXX": "", "XDG_CACHE_HOME": f"{tmp_path}/home/.cache"})
    enter = """set -e
        mount --bind "$1" "$1"
        mount --bind "$2" "$1/tmp"
        mount --rbind /dev "$1/dev"
        mount -t proc proc "$1/proc"
        exec chroot "$1" env --chdir=/tmp/home sh -c "$3" sh /tmp/checkout"""
    check(["unshare", "--mount", "--net", "sh", "-c", enter, "sh", debian13, tmp_path, SCRIPT],
          env={"PATH": PATH, "LANG": "C.UTF-8"})


def test_pip_installs_from_the_git_url(tmp_path):
    # The script changes HOME, which hides the tools in the cache.
    path = subprocess.check_output([ROOT / "scripts/toolchain"], text=True).rstrip("\n")
    check(["sh", "-c", SCRIPT, "sh", ROOT], cwd=tmp_path, env={**os.environ, "PATH": path})
