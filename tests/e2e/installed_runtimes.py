"""Hides the machine's container runtimes from the tests.

Every worker tests the runtimes on its PATH. That changes its reports, and podman leaves files and a process behind.
"""
import atexit
import ctypes
import pathlib
import shutil
import tempfile

RUNTIMES = ("apptainer", "singularity", "podman", "docker")
CLONE_NEWNS, MS_BIND, MS_REC, MS_SLAVE = 0x20000, 0x1000, 0x4000, 0x80000


def _runtimes_in(path):
    return [found for directory in path.split(":") for name in RUNTIMES
            if (found := shutil.which(name, path=directory))]


def _links_to_other_programs(directory):
    links = pathlib.Path(tempfile.mkdtemp(prefix="gpl-programs-"))
    atexit.register(shutil.rmtree, links, ignore_errors=True)
    links.chmod(0o755)
    for program in pathlib.Path(directory).iterdir():
        if program.name not in RUNTIMES:
            (links / program.name).symlink_to(program)
    return str(links)


def without_runtimes(path):
    """Returns a PATH with the same programs, except the runtimes.

    As root, they are masked in a private mount namespace, which also covers the PATH of ssh logins and of services.
    """
    libc = ctypes.CDLL(None)
    found = _runtimes_in(path)
    if found and libc.unshare(CLONE_NEWNS) == 0 and libc.mount(None, b"/", None, MS_REC | MS_SLAVE, None) == 0:
        for program in found:
            libc.mount(b"/dev/null", program.encode(), None, MS_BIND, None)
    return ":".join(_links_to_other_programs(each) if _runtimes_in(each) else each for each in path.split(":"))
