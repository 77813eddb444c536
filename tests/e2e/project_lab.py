"""A laptop, and workers that have other logins and none of its files. Tests drive them with shell scripts."""
import contextlib
import os
import pathlib
import re
import shlex
import subprocess
import tempfile

from capabilities import require
from conftest import eventually
from machines import Machine, cluster
from namespaces import network
from system_worker import private_system

# The worker `restricted` cannot create user namespaces.
LOGINS = {"laptop": ("ana", 54001), "root": ("root", 0), "user": ("bob", 54002), "restricted": ("eve", 54003)}
FUNCTIONS = """umask 022
put() { mkdir -p -- "$(dirname -- "$1")"; printf '%s\\n' "$2" > "$1"; }
commit() { git init -qb main; git add -A; git -c user.name=t -c user.email=t@example.org commit -qm change; }
"""
PROJECT = "put config one; put exp/input input; put .gitignore '*.bin'; commit"


class Login(Machine):
    """A machine whose commands run under its account in LOGINS."""

    def __init__(self, gpl, base, host, name):
        base.mkdir()
        super().__init__(gpl, base, host, name, f"127.0.0.1 localhost {name}\n")
        login, self.uid = LOGINS[name]
        (base / "passwd").write_text(f"{login}:x:{self.uid}:{self.uid}::{self.home}:/bin/sh\n")
        self.as_root(f"chown -hR {self.uid}:{self.uid} {base}; mount --bind {base}/passwd /etc/passwd\n"
                     "mount -t tmpfs none /run/lock")
        self.chroot = []

    def as_root(self, script):
        subprocess.run([*map(str, super()._within({"cwd": "/"})), "sh", "-ec", script], check=True)

    def forbid_user_namespaces(self):
        """The kernel refuses them in a chroot."""
        self.as_root("mkdir /run/lock/root; mount --rbind / /run/lock/root")
        self.chroot = ["chroot", "/run/lock/root"]

    def add_top_level_directory(self, path):
        """Gives the machine a root directory of its own, in which the account owns `path`."""
        self.as_root(f"""mkdir /run/lock/root; mount -t tmpfs -o mode=755 --make-unbindable none /run/lock/root
            cd /run/lock/root
            for entry in /*; do
                if [ -L "$entry" ]; then cp -P "$entry" .
                elif [ -d "$entry" ]; then mkdir ".$entry"; mount --rbind "$entry" ".$entry"; fi
            done
            install -d -o {self.uid} .{path}""")
        self.chroot = ["chroot", "/run/lock/root"]

    def _within(self, options):
        return [*super()._within(options), *self.chroot, "env", "-C", options.get("cwd", self.work),
                "setpriv", f"--reuid={self.uid}", f"--regid={self.uid}", "--clear-groups"]

    def execute(self, script):
        done = self.command("sh", "-ec", script, text=True, errors="replace", timeout=600)
        return done.returncode, done.stdout, done.stderr


class Shell:
    """Runs scripts in a new, empty project below `parent`. `execute` returns an exit code, stdout and stderr."""

    def __init__(self, execute, parent="~"):
        self.execute, self.directory = execute, "/"
        self.top = self.directory = self(f"cd $(mktemp -d -p {parent} XXXX); mkdir project; realpath project")

    def create(self, script=PROJECT, subdirectory="exp"):
        self(script)
        self.directory = os.path.normpath(f"{self.top}/{subdirectory}")
        return self

    def run(self, script, check=True):
        result = self.execute(f"{FUNCTIONS}cd {shlex.quote(self.directory)}\n{script}")
        done = subprocess.CompletedProcess(script, *result)
        assert not check or done.returncode == 0, f"{script}\nexit code {done.returncode}\n{done.stdout}{done.stderr}"
        return done

    def __call__(self, script):
        return self.run(script).stdout.strip()

    def write(self, files):
        self("\n".join(shlex.join(["put", *file]) for file in files.items()))

    def finish(self, submission):
        """Waits for the job whose number `submission` prints, and returns its logs."""
        return self.run(f"job=$({submission}); gpl wait -q $job >&2 || code=$?; gpl logs $job; exit $code")


def job(script, options="", verb="run"):
    return f"gpl {verb} {options} -- sh -ec {shlex.quote(script)}"


def hinted_flags(stderr):
    """The flags that gpl's messages suggest, as shell text."""
    messages = "\n".join(line for line in stderr.splitlines() if line.startswith("gpl: "))
    flags = re.findall(r"--no-same-path|--data[ =](?!to |PATH)(?:'[^'\n]*'|\\.|[^\s,'])+", messages)
    return list(dict.fromkeys(re.sub(r"(?<=[\w'])\.$", "", flag) for flag in flags))


@contextlib.contextmanager
def project_lab(gpl, *workers, settings=""):
    """Yields the machines by name. All of them can write to the directory `laptop.shared`."""
    require("other_users", "chroot", "user_overlay")
    names = ["laptop", *workers]
    with tempfile.TemporaryDirectory(prefix="gpl-e2e-", ignore_cleanup_errors=True) as base, network(len(names)) as net:
        os.chmod(base, 0o755)
        lab = {name: Login(gpl, pathlib.Path(base, name), host, name) for name, host in zip(names, net.hosts)}
        laptop, *peers = lab.values()
        laptop.shared = pathlib.Path(base, "shared")
        laptop.shared.mkdir()
        laptop.shared.chmod(0o777)
        for machine in lab.values():
            machine.as_root("\n".join(f"mount -t tmpfs -o mode=755 none {other.base}"
                                      for other in lab.values() if other is not machine))
        if "restricted" in lab:
            lab["restricted"].forbid_user_namespaces()
        for peer in peers:
            peer.write_config(f"cpus = 2\n{settings}")
        cluster(*peers, join=f"--join={peers[0].host.v4}")
        laptop.take_key(peers[0], "client")
        laptop.env["GPL_PEERS"] = peers[0].host.v4
        eventually(lambda: all(laptop("run", "--on", name, "--", "true").returncode == 0 for name in workers))
        yield lab


@contextlib.contextmanager
def system_member(gpl, directory):
    """Yields the `execute` of a user of the system worker, whose jobs cannot enter that user's home directory."""
    with private_system(directory, gpl) as system:
        system.output("install payload /usr/bin/gpl; useradd --system --user-group --home-dir /var/lib/gpl gpl")
        system.configure_worker()
        system.add_user("ana")
        system.start_worker()
        yield lambda script: system.run(script, "ana")
