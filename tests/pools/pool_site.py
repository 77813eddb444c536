"""A site for either engine: a login host, three nodes, and a laptop that reaches only the login host's sshd."""
import contextlib
import json
import shutil

from conftest import CASES, eventually
from machines import machines
from members import ok
from sshd import Sshd, allow_only_ssh
from test_needs import card

NAMES = ["login", "node1", "node2", "node3", "laptop"]
HOSTS = "127.0.0.1 localhost\n" + "".join(f"10.77.0.{number} {name}\n" for number, name in enumerate(NAMES, 1))
RESUMABLE = """
if [ -e ckpt/step ]; then echo "resumed at $(cat ckpt/step)"; exit; fi
trap 'mkdir -p ckpt; echo 7 > ckpt/step; exit 0' TERM
sleep 1.1; touch "$0"; while :; do sleep 0.5; done
"""


def install_gpus(directory, count):
    shutil.copy(CASES / "nvidia/fake_nvidia_smi.py", directory / "nvidia-smi")
    (directory / "nvidia-smi").chmod(0o755)
    (directory / "case.json").write_text(json.dumps({"driver": "550.54", "gpus": [card(i) for i in range(count)]}))


class Site:
    """A subclass sets `engine`, and implements `start_engine` and `allocations`. All hosts see `shared`."""

    def __init__(self, hosts):
        self.login, *self.nodes, self.laptop = hosts
        self.shared = self.login.base.parent
        for host in hosts:
            host.bash("mount -t tmpfs none /run/lock", check=True)
            host.write_config("mdns = false\n")

    @classmethod
    @contextlib.contextmanager
    def running(cls, gpl, **options):
        with machines(gpl, len(NAMES), NAMES, HOSTS, ipv6=False) as hosts:
            site = cls(hosts)
            try:
                site.start_engine(**options)
                yield site
            finally:
                site.print_logs()

    def print_logs(self):
        print(self.login("pool", "list").stdout.decode(), self.login("status").stdout.decode())
        for path in sorted([*self.shared.glob("*.log"), *self.login.state.rglob("*.log")]):
            print(f"--- {path.name}", *path.read_text(errors="replace").splitlines()[-12:], sep="\n")

    def daemon(self, machine, name, *words):
        with open(self.shared / f"{name}.log", "ab") as log:
            return machine.host.start("nsenter", "-t", machine.holder.pid, "-m", "-u", *words, env=machine.env,
                                      stdout=log, stderr=log)

    def tool(self, *words, **options):
        """Runs a program on the login host, and returns its output."""
        done = self.login.command(*words, text=True, **options)
        assert done.returncode == 0, f"{words}: {done.stderr}"
        return done.stdout.strip()

    def wrap(self, name, script):
        """Puts a shell script in front of a program on the login host."""
        new = self.login.bin / f"{name}.new"  # A pool may be running the old script.
        new.write_text(f"#!/bin/sh\n{script}\n")
        new.chmod(0o755)
        new.replace(self.login.bin / name)

    def start_coordinator(self):
        self.coordinator = self.daemon(self.login, "coordinator", "gpl", "coordinator")
        eventually(lambda: self.login("pool", "list").returncode == 0, what="the coordinator's start")

    def connect_laptop(self):
        Sshd(self.login).admit(self.laptop)
        allow_only_ssh(self.laptop, self.login)
        for host in (self.login, *self.nodes):
            host.hide(self.laptop)
        self.laptop.hide(self.login)
        self.laptop.env["GPL_PEERS"] = "ssh://login"

    def add_pool(self, *options, idle="2s", client=None):
        ok(client or self.login, "pool", "add", self.engine, "--poll-interval", "1s", "--idle-timeout", idle, *options)

    def pool(self):
        [pool] = self.login.told("pool", "list")["pools"]
        return pool

    def wait_for_reason(self, job, text):
        eventually(lambda: text in self.login("explain", job).stdout.decode(), 60, f"'{text}' in gpl explain")

    def wait_until_empty(self):
        eventually(lambda: not self.pool()["allocations"] and not self.allocations(), 90, "the pool's return to zero")
        eventually(lambda: not list(self.login.state.rglob("*.ticket")), what="the removal of the tickets")

    def start_job(self, script, *options):
        """Returns the job's number once the script has created the file $0."""
        job = ok(self.login, "submit", *options, "--", "sh", "-c", script, self.shared / "started")
        eventually((self.shared / "started").exists, 60, "the job's start")
        return job

    @contextlib.contextmanager
    def resumed_job(self):
        """The block interrupts a running job, which must then resume from its checkpoint."""
        job = self.start_job(RESUMABLE, "--checkpoint", "ckpt")
        yield
        ok(self.login, "wait", job, timeout=120)
        assert "resumed at 7" in ok(self.login, "logs", job)
        self.wait_until_empty()
