"""A real sshd on a machine of machines.py, with private keys, configuration and known_hosts.

    with machines(gpl, 2, names=["laptop", "login"]) as (laptop, login):
        Sshd(login).admit(laptop)
        laptop("status", "--peers", "ssh://login")

Sessions get the machine's `env` as it is when the server starts. The end of the network stops all processes.
"""
import contextlib
import os
import shlex
import signal
import subprocess

import pytest
from conftest import eventually

SSH, SSHD = "/usr/bin/ssh", "/usr/sbin/sshd"


def make_key(path, passphrase=""):
    """Returns the public key. An existing key is kept."""
    if not path.exists():
        subprocess.run(["ssh-keygen", "-q", "-t", "ed25519", "-N", passphrase, "-f", path], check=True)
    return path.with_suffix(".pub").read_text()


def client_directory(machine):
    """Puts an ssh on the machine's PATH that reads only this directory. ssh itself ignores $HOME."""
    directory = machine.base / "ssh"
    if not directory.exists():
        directory.mkdir()
        (directory / "config").write_text(
            f"IdentityFile {directory}/key\nIdentitiesOnly yes\nIdentityAgent none\nStrictHostKeyChecking yes\n"
            f"UserKnownHostsFile {directory}/known_hosts\nGlobalKnownHostsFile /dev/null\n"
            "KexAlgorithms curve25519-sha256\n")
        (machine.bin / "ssh").write_text(f'#!/bin/sh\nexec {SSH} -F {directory}/config "$@"\n')
        (machine.bin / "ssh").chmod(0o755)
    return directory


def allow_only_ssh(client, server):
    """From now on, `client` reaches nothing but port 22 of the machine `server`."""
    for rule in ("meta nfproto ipv6", f"ip daddr != {server.host.v4}", "meta l4proto != tcp", "tcp dport != 22"):
        client.host.drop("output", "oifname eth0", rule)


def _append(path, text):
    with open(path, "a") as file:
        file.write(text)


class Sshd:
    """Listens on port 22 of `machine`. `settings` are lines of sshd_config. Each session sources the file `profile`."""

    def __init__(self, machine, *settings):
        if not os.access(SSHD, os.X_OK):
            pytest.skip("needs openssh-server")
        self.machine, self.directory = machine, machine.base / "sshd"
        self.directory.mkdir()
        self.log, self.profile, self.authorized_keys, config, passwd, shell = (
            self.directory / name for name in ("log", "profile", "authorized_keys", "config", "passwd", "shell"))
        self.host_key = make_key(self.directory / "host_key")
        self.log.touch()
        self.profile.touch()
        variables = shlex.join(f"{name}={value}" for name, value in machine.env.items())
        shell.write_text(f'#!/bin/sh\nexport {variables}\n. {self.profile}\nexec /bin/sh "$@"\n')
        shell.chmod(0o755)
        # The account gets the machine's home directory, so that no file of the real one is read.
        with open("/etc/passwd") as real:
            others = "".join(line for line in real if not line.startswith("root:"))
        passwd.write_text(f"root:x:0:0::{machine.home}:{shell}\n{others}")
        (self.directory / "shadow").write_text("root:*:::::::\n")
        config.write_text("\n".join([
            *settings, f"HostKey {self.directory}/host_key",
            f"AuthorizedKeysFile {self.authorized_keys} .ssh/authorized_keys",
            "PidFile none", "StrictModes no", "UsePAM no", "AuthenticationMethods publickey", "PermitUserRC no",
            "LogLevel VERBOSE", ""]))
        self.start()

    def start(self):
        machine, directory = self.machine, self.directory
        script = (f"mkdir -p /run/sshd; mount --bind {directory}/passwd /etc/passwd; "
                  f"mount --bind {directory}/shadow /etc/shadow; exec {SSHD} -D -f {directory}/config -E {self.log}")
        before = self.log.read_text().count("listening")
        self.process = machine.host.start("nsenter", "-t", machine.holder.pid, "-m", "-u", "sh", "-ec", script,
                                          env=machine.env)
        eventually(lambda: self.log.read_text().count("listening") > before or self.process.poll() is not None,
                   what="sshd's start")
        assert self.process.poll() is None, self.log.read_text()

    def admit(self, client, *settings, alias=None):
        """Lets the machine `client` log in with `ssh NAME`. `settings` are lines of ssh_config for that host."""
        directory, address = client_directory(client), self.machine.host.v4
        _append(self.authorized_keys, make_key(directory / "key"))
        _append(directory / "known_hosts", f"{address} {self.host_key}")
        _append(directory / "config",
                "\n".join([f"Host {alias or self.machine.name}", *settings, f"HostName {address}", ""]))
        return self

    def logins(self):
        """The number of connections that have authenticated."""
        return self.log.read_text().count("Accepted publickey")

    def sessions(self):
        return self.log.read_text().count("Starting session")

    def drop_connections(self):
        """Ends the open connections. The server keeps listening."""
        with open(f"/proc/{self.process.pid}/task/{self.process.pid}/children") as children:
            for pid in children.read().split():
                with contextlib.suppress(ProcessLookupError):
                    os.kill(int(pid), signal.SIGKILL)
