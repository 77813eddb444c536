"""A laptop and servers that share no files, with ordinary users, for the tests of `gpl dev`."""
import contextlib
import json
import pathlib
import shutil
import tempfile
import zipfile

from capabilities import require
from conftest import eventually
from fake_gpus import FakeGpus
from machines import cluster, machines
from members import admit, ok


def run_as(machine, name, uid):
    """Everything that the test runs on the machine from now on runs as this new user."""
    passwd = machine.base / "passwd"
    passwd.write_text(f"{name}:x:{uid}:{uid}::{machine.home}:/bin/bash\n" + pathlib.Path("/etc/passwd").read_text())
    machine.command("mount", "--bind", passwd, "/etc/passwd", check=True)
    machine.command("chown", "-hR", f"{uid}:{uid}", machine.base, check=True)
    enter = machine._within
    machine._within = lambda options: [*enter(options), "setpriv", f"--reuid={uid}", f"--regid={uid}", "--clear-groups"]


@contextlib.contextmanager
def session_site(gpl):
    """Yields the laptops of the members ana and bob, a server, and a second server with two GPUs."""
    require("other_users")
    with tempfile.TemporaryDirectory() as directory:
        pathlib.Path(directory).chmod(0o755)
        binary = pathlib.Path(shutil.copy(gpl, directory))
        with machines(binary, 4, names=["laptop", "other", "login", "gpu"]) as hosts:
            laptop, other, login, gpu = hosts
            gpu.gpus = FakeGpus(gpu, 2)
            for uid, (machine, user) in enumerate(zip(hosts, ["ana", "bob", "lab", "lab"]), 5001):
                for another in hosts:
                    if another is not machine:
                        machine.hide(another)
                run_as(machine, user, uid)
            cluster(login, gpu)
            admit(login, laptop, "ana")
            admit(login, other, "bob")
            yield hosts


def sh(machine, script, **options):
    done = machine.bash("set -e; " + script, **options)
    assert done.returncode == 0, (done.stdout + done.stderr).decode()
    return done.stdout.decode().strip()


def new_project(machine, script):
    machine.work = pathlib.Path(sh(machine, "mktemp -d -p ~"))
    sh(machine, script)


def write_wheel(directory, name):
    info = f"{name}-1.dist-info"
    with zipfile.ZipFile(directory / f"{name}-1-py3-none-any.whl", "w") as wheel:
        wheel.writestr(f"{name}.py", "version = 1\n")
        wheel.writestr(f"{info}/METADATA", f"Metadata-Version: 2.1\nName: {name}\nVersion: 1\n")
        wheel.writestr(f"{info}/WHEEL", "Wheel-Version: 1.0\nRoot-Is-Purelib: true\nTag: py3-none-any\n")
        wheel.writestr(f"{info}/RECORD", "")


class Session:
    """Calling it runs a command through ssh, and returns the output."""

    def __init__(self, machine, *options, **settings):
        self.machine = machine
        started = json.loads(ok(machine, "dev", "--json", *options, **settings))
        self.job, self.host, self.config, self.directory = (
            str(started[key]) for key in ("job", "host", "ssh_config", "directory"))

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.machine("cancel", "--wait", self.job)

    def ssh(self, *words, **options):
        return self.machine.command("ssh", "-F", self.config, self.host, *words, **options)

    def __call__(self, *words, **options):
        done = self.ssh(*words, **options)
        assert done.returncode == 0, (done.stdout + done.stderr).decode() + ok(self.machine, "logs", self.job)
        return done.stdout.decode().strip()

    @contextlib.contextmanager
    def syncing(self):
        """Yields a function that waits until `gpl dev --sync` has printed a text for the nth time."""
        log = self.machine.base / "sync.log"
        with open(log, "wb") as file:
            process = self.machine.start("dev", "--sync", "--name", self.host[:-4], stdout=file, stderr=file)

        def expect(text, count=1, seconds=30):
            eventually(lambda: log.read_text().count(text) >= count, seconds, repr(text))
        try:
            expect("syncing your edits")
            yield expect
        finally:
            process.terminate()
            process.wait()
            print(log.read_text())
