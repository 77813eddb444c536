"""Fixtures for the tests on an emulated Debian 12 machine. docs/internals/testing.md describes them."""
import os
import shutil
import tempfile

import pytest
from guest import Guest
from packages import current_package, released_binary, released_package


@pytest.fixture(scope="session")
def booted():
    """The running machine, in whatever state the last test left it."""
    if os.geteuid() != 0:
        pytest.skip("needs root")
    for program in ("qemu-system-x86_64", "qemu-img", "debootstrap"):
        if shutil.which(program) is None:
            pytest.skip(f"{program} is not installed")
    kept = os.environ.get("GPL_GUEST")
    machine = Guest(kept or tempfile.mkdtemp(prefix="gpl-guest-", dir="/var/tmp"))
    try:
        machine.boot()
        yield machine
    finally:
        if not kept:
            machine.power_off()
            shutil.rmtree(machine.directory)


@pytest.fixture(scope="session")
def deb(tmp_path_factory):
    return current_package(tmp_path_factory.mktemp("package"))


@pytest.fixture(scope="session")
def released_deb(tmp_path_factory):
    if not released_binary().exists():
        pytest.skip("needs the last release's binary, which `scripts/test upgrade` builds")
    return released_package(tmp_path_factory.mktemp("released"))


@pytest.fixture
def guest(booted, deb):
    """The machine with a fresh installation, a running system worker, and alice and bob in the group gpl."""
    booted.boot()
    booted.reset(deb)
    return booted
