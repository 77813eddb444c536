"""A laptop and servers without gpl, for an ordinary user. They share no files and have no service manager."""
import contextlib
import os
import pathlib
import shutil
import signal
import socket
import struct

from conftest import NOBODY
from machines import machines
from members import refused
from sshd import Sshd

ALL = ("ssh://lab1", "ssh://lab2", "ssh://lab3")


def provide(directory, **scripts):
    for name, text in scripts.items():
        (directory / name).write_text(f"#!/bin/sh\n{text}\n")
        (directory / name).chmod(0o755)


class User:
    """Runs gpl on a machine without root."""

    def __init__(self, machine, program):
        self.machine, self.program, self.settings = machine, program, machine.config / "gpl/gpl.toml"

    def __getattr__(self, name):
        return getattr(self.machine, name)

    def __call__(self, *words, **options):
        return self.command("setpriv", f"--reuid={NOBODY}", f"--regid={NOBODY}", "--clear-groups", self.program, *words,
                            **options)


@contextlib.contextmanager
def empty_servers(gpl, count):
    with machines(gpl, count + 1, names=["laptop", "lab1", "lab2", "lab3"]) as hosts:
        laptop, *servers = hosts
        for host in hosts:
            (host.bin / "gpl").unlink()
            host.env["PATH"] = f"{host.bin}:/usr/bin:/bin"
            host.write_config("mdns = false\n")
            provide(host.bin, systemctl="exit 1", loginctl="exit 1", busctl="exit 1")
            host.bash("mount -t tmpfs -o mode=755 none /run && mkdir -m 1777 /run/lock && "
                      "mount -t tmpfs none /var/lib", check=True)
            for other in set(hosts) - {host}:
                host.hide(other)
        for server in servers:
            server.sshd = Sshd(server).admit(laptop, "User ana")
            directory = server.sshd.directory
            for name, line in (("passwd", f"ana:x:{NOBODY}:{NOBODY}::{server.home}:{directory}/shell\n"),
                               ("shadow", "ana:*:::::::\n")):
                (directory / name).write_text(line + (directory / name).read_text())
        shutil.copy(gpl, laptop.bin / "gpl")
        for host in hosts:
            host.command("chown", "-R", str(NOBODY), *set(host.base.iterdir()) - {host.base / "sshd"}, check=True)
        yield [User(laptop, laptop.bin / "gpl"), *(User(each, each.home / ".local/bin/gpl") for each in servers)]


def init(laptop, *words, code=0, **options):
    return refused(laptop, "init", *words, code=code, **options)


def files_of_gpl(server):
    """Lists what gpl has stored in the account. The tests write gpl.toml."""
    roots = (server.home / ".local", server.config, server.base / "state")
    return [path for root in roots for path in root.rglob("*") if not path.is_dir() and path.name != "gpl.toml"]


def peer_of(server):
    with socket.socket(socket.AF_UNIX) as connection:
        connection.connect(str(next(server.base.glob("state/gpl/*/peer.sock"))))
        return struct.unpack("3i", connection.getsockopt(socket.SOL_SOCKET, socket.SO_PEERCRED, 12))[0]


def switch_off(server):
    """Kills the peer, and makes every later ssh command fail at once."""
    os.kill(peer_of(server), signal.SIGKILL)
    server.sshd.drop_connections()
    server.sshd.process.kill()


def give_program(laptop, binary, suffix=b""):
    """Replaces the laptop's gpl. With a suffix, it is another build of the same version."""
    new = laptop.program.with_name("new")
    new.write_bytes(pathlib.Path(binary).read_bytes() + suffix)
    new.chmod(0o755)
    new.replace(laptop.program)
