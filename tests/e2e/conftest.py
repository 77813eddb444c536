"""What the end-to-end tests share: the binary, an isolated environment, and a look for leftovers.

Every test has a folder of its own with an empty home, configuration, state and TMPDIR. After it,
no process that it started may be alive, except a private queue, and TMPDIR must be empty.
No gpl process may have crashed: see crashes.py.
"""
import contextlib
import ctypes
import functools
import io
import json
import os
import pathlib
import shutil
import signal
import subprocess
import tempfile
import time

import crashes
import pytest
from capabilities import missing, needs, require
from installed_runtimes import without_runtimes
from processes import alive, children, zombies

IS_PORTABLE = os.environ.get("GPL_BACK_END") == "portable"
# Multiplies timeouts and time limits that assert nothing about speed.
TIME_SCALE = int(os.environ.get("GPL_TEST_TIME_SCALE", "1"))
ROOT = pathlib.Path(__file__).resolve().parents[2]
CASES = ROOT / "tests" / "cases"
PATH = "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"
if "GPL_TEST_REAL_RUNTIMES" not in os.environ:
    PATH = without_runtimes(PATH)
NOBODY = 65534
PR_SET_CHILD_SUBREAPER = 36

# Root as on a real machine. A test that needs less names its capabilities, so that it runs in more places.
as_root = needs("other_users", "tmpfs", "mount_namespace", "uts_namespace")


def pytest_configure(config):
    if os.access("/run/gpl", os.X_OK):
        raise pytest.UsageError("the tests would send their commands to this machine's system worker: "
                                "run them as a user outside the group gpl")
    config.pluginmanager.register(crashes)
    # Whatever a killed gpl leaves is handed to this process, where the leak check finds it.
    ctypes.CDLL(None).prctl(PR_SET_CHILD_SUBREAPER, 1, 0, 0, 0)
    # A shell starts what it puts in the background with these ignored, and no child could trap them.
    signal.signal(signal.SIGINT, signal.default_int_handler)
    signal.signal(signal.SIGQUIT, signal.SIG_DFL)
    signal.signal(signal.SIGHUP, signal.SIG_DFL)  # nohup


def outside_part(items, part):
    """Returns the tests that are not in the part "quick", or not in the "rest". See tests/quick.txt."""
    if part == "quick":
        whole = (ROOT / "tests/quick.txt").read_text().splitlines()
        return [item for before, item in zip(items, items[1:]) if item.path == before.path and item.path.name not in whole]
    # The rest runs one file at a time. A file's only test is repeated, because a run without tests fails.
    return items[:1] if part == "rest" and len(items) > 1 else []


def pytest_collection_modifyitems(config, items):
    """Applies a list of tests, such as tests/heavy.txt, that GPL_TEST_ONLY or GPL_TEST_EXCEPT names."""
    only = os.environ.get("GPL_TEST_ONLY")
    path = only or os.environ.get("GPL_TEST_EXCEPT")
    if not path:
        return
    listed = set((ROOT / path).read_text().splitlines())

    def is_listed(item):
        file = item.path.name
        return not listed.isdisjoint({file, f"{file}::{item.name}", f"{file}::{item.originalname}"})
    excluded = [item for item in items if is_listed(item) != bool(only)]
    excluded += outside_part([item for item in items if item not in excluded], os.environ.get("GPL_TEST_PART"))
    config.hook.pytest_deselected(items=excluded)
    items[:] = [item for item in items if item not in excluded]


def scaled(timeout):
    """Leaves short timeouts alone, because tests wait for those to expire."""
    return timeout * TIME_SCALE if timeout and timeout >= 20 else timeout


class Process(subprocess.Popen):
    """A process whose timeouts follow TIME_SCALE."""

    def communicate(self, input=None, timeout=None):
        return super().communicate(input, scaled(timeout))

    def wait(self, timeout=None):
        return super().wait(scaled(timeout))


def eventually(condition, seconds=30.0, what="the condition"):
    """Polls until `condition()` is true, and returns what it gave.

    `seconds` only ends a test that has failed. It must be generous: it is no assertion about speed.
    """
    seconds *= TIME_SCALE
    start = time.monotonic()
    while True:
        before = time.monotonic()
        answer = condition()
        if answer:
            return answer
        assert before < start + seconds, f"{what} did not come true within {seconds} s"
        # A costly condition, such as one that runs gpl, is polled less often as the wait grows.
        now = time.monotonic()
        time.sleep(max(0.01, min(0.2, (now - start) / 10, (now - before) * 10)))


def walk(directory, pattern="*"):
    """Returns the matching paths at any depth. Path.rglob() would raise if a running peer removed a directory."""
    paths = (pathlib.Path(parent, name) for parent, inner, files in os.walk(directory) for name in inner + files)
    return [path for path in paths if path.relative_to(directory).match(pattern)]


def binary():
    return pathlib.Path(os.environ.get("GPL_BINARY", ROOT / "build" / "gpl")).resolve()


@functools.lru_cache(maxsize=None)
def is_sanitized():
    """Whether gpl was built with AddressSanitizer, which multiplies its memory use."""
    return b"AddressSanitizer" in subprocess.run([binary(), "--version"], env={"ASAN_OPTIONS": "help=1"},
                                                 capture_output=True, check=True).stderr


@functools.lru_cache(maxsize=None)
def worker_cpus():
    """The CPUs that a worker offers by default. Unlike os.cpu_count(), this respects affinity and cgroup quotas."""
    with tempfile.TemporaryDirectory(prefix="gpl-e2e-") as home:
        report = subprocess.check_output([binary(), "devices", "--json"], env={"HOME": home, "PATH": home})
    return json.loads(report)["host"]["cpus"]


def _without_read_ahead(pipe):
    """The same pipe, from which readline() and read(n) take no more than they return.

    Popen.communicate() bypasses the buffer, so it would lose whatever an earlier readline() had read ahead.
    """
    if pipe is None:
        return None
    if not isinstance(pipe, io.TextIOWrapper):
        return io.BufferedReader(pipe.detach(), buffer_size=1)
    encoding, errors = pipe.encoding, pipe.errors
    text = io.TextIOWrapper(_without_read_ahead(pipe.detach()), encoding, errors)
    text._CHUNK_SIZE = 1
    return text


def lines(data):
    return data.decode(errors="replace").splitlines()


def as_nobody():
    """What comes before a command so that it runs as an ordinary user."""
    if os.geteuid() != 0:
        return []
    require("other_users")
    return ["setpriv", f"--reuid={NOBODY}", f"--regid={NOBODY}", "--clear-groups"]


class Place:
    """A test's own folder, and ways to run gpl in it.

    `work` is the current folder of what is run. `gpl` is first on PATH, so that shell scripts say
    `gpl run -- ...`.
    """

    def __init__(self, gpl, base):
        self.gpl, self.base = gpl, base
        self.home, self.config, self.state, self.tmp, self.work, self.bin = (
            base / name for name in ("home", "config", "state", "tmp", "work", "bin"))
        for folder in (self.home, self.config, self.state, self.tmp, self.work, self.bin):
            folder.mkdir(mode=0o700)
        for folder in (base, self.work, self.bin):
            folder.chmod(0o755)
        (self.bin / "gpl").symlink_to(gpl)
        # A worker says and hears nothing beyond this machine.
        self.write_config('mdns = false\nlisten = "127.0.0.1:0"\n')
        self.env = {
            "PATH": f"{self.bin}:{PATH}",
            "LANG": "C.UTF-8",
            "HOME": str(self.home),
            "XDG_CONFIG_HOME": str(self.config),
            "XDG_STATE_HOME": str(self.state),
            "TMPDIR": str(self.tmp),
            "DOCKER_HOST": f"unix://{base}/no-docker.sock",  # never the machine's own daemon
            "GPL_CRASH_LOG": str(crashes.log()),
        }

    def give_to_nobody(self):
        for folder in (self.home, self.config, self.state, self.tmp, self.work):
            if os.geteuid() == 0:
                require("other_users")
                os.chown(folder, NOBODY, NOBODY)

    def _options(self, options):
        options.setdefault("cwd", self.work)
        options["env"] = dict(self.env, **(options.get("env") or {}))
        return options

    def command(self, *words, **options):
        """Runs a command that need not be gpl; bytes in and out."""
        if "input" not in options:
            options.setdefault("stdin", subprocess.DEVNULL)
        options["timeout"] = scaled(options.get("timeout", 60))
        options.setdefault("stdout", subprocess.PIPE)
        options.setdefault("stderr", subprocess.PIPE)
        return subprocess.run([str(word) for word in words], **self._options(options))

    def __call__(self, *words, **options):
        return self.command(self.gpl, *words, **options)

    def bash(self, script, **options):
        return self.command("bash", "-c", script, **options)

    def start(self, *words, command=None, **options):
        """gpl in the background, its output in pipes; the caller waits for it."""
        options.setdefault("stdin", subprocess.DEVNULL)
        options.setdefault("stdout", subprocess.PIPE)
        options.setdefault("stderr", subprocess.PIPE)
        prefix = [str(word) for word in command or []]
        process = Process([*prefix, self.gpl, *words], **self._options(options))
        process.stdout, process.stderr = map(_without_read_ahead, (process.stdout, process.stderr))
        return process

    def stop_private_queue(self):
        """Stops those that this test has started, which would exit only after five minutes."""
        for process in alive():
            if process.name == "gpl-queue":
                with contextlib.suppress(ProcessLookupError):
                    os.kill(process.pid, signal.SIGTERM)

    def write_config(self, text):
        (self.config / "gpl").mkdir(exist_ok=True)
        path = self.config / "gpl" / "gpl.toml"
        path.write_text(text)
        return path


@pytest.fixture(scope="session")
def gpl():
    """The absolute path of the binary: build/gpl, or what GPL_BINARY names."""
    path = binary()
    assert os.access(path, os.X_OK), f"{path} is not there: scripts/build makes it"
    if missing("other_users") or subprocess.run([*as_nobody(), "test", "-x", path]).returncode == 0:
        yield str(path)
        return
    # A clone below /root, which nobody else may enter: some tests run gpl as an ordinary user.
    with tempfile.TemporaryDirectory(prefix="gpl-e2e-binary-") as folder:
        os.chmod(folder, 0o755)
        yield shutil.copy(path, folder)


def _reap():
    """Zombies that were handed to this process; those of Popen are waited for by their tests."""
    for process in zombies():
        if process.parent == os.getpid():
            with contextlib.suppress(ChildProcessError):
                crashes.record_orphan(process, os.waitpid(process.pid, os.WNOHANG)[1])


def _left():
    """What is alive. Who hands over to a child and ends, again and again, shows by its zombies."""
    before = children()
    if not before:
        return []
    found = alive()
    if not found:
        time.sleep(0.05)
        found = alive() or sorted(set(children()) - set(before))
    return found


def _wait_until_none_is_alive(seconds, stop=lambda: None):
    """Those that are still alive then, and are killed."""
    deadline = time.monotonic() + seconds
    left = _left()
    while left and time.monotonic() < deadline:
        stop()
        time.sleep(0.02)
        left = _left()
    # Some start themselves again and again, and must not reach the next test.
    deadline = time.monotonic() + 10
    while left and children() and time.monotonic() < deadline:
        for pid in children():
            with contextlib.suppress(ProcessLookupError, ChildProcessError):
                os.kill(pid, signal.SIGKILL)
                os.waitpid(pid, os.WNOHANG)
    return left


@pytest.fixture
def run(gpl):
    """A `Place`: run("run", "--", "true") is `gpl run -- true` in an isolated environment."""
    # Where a real person works, and on a file system that holds modes and long names.
    base = pathlib.Path(tempfile.mkdtemp(prefix="gpl-e2e-"))
    place = Place(gpl, base)
    yield place
    try:
        survivors = _wait_until_none_is_alive(5.0, place.stop_private_queue)
        _reap()
        assert not survivors, f"processes are left: {survivors}"
        temporary = [str(path) for path in place.tmp.rglob("*")]
        assert not temporary, f"temporary files are left: {temporary}"
    finally:
        subprocess.run(["chmod", "-R", "u+rwX", base], stderr=subprocess.DEVNULL, check=False)
        # rm copes with paths that are longer than a system call takes.
        subprocess.run(["rm", "-rf", base], check=False)


class Peer:
    """`gpl worker` in a test's place: started, killed, restarted; its keeper outlives it."""

    def __init__(self, place, *options):
        self.place, self.options, self.process = place, options, None
        self.log_start = 0

    def start(self, wait=True, before=()):
        # To a file: a pipe that nobody reads would stop it.
        self.log = self.place.base / "peer.log"
        with open(self.log, "ab") as log:
            self.log_start = log.tell()  # an earlier process may have written to it
            self.process = subprocess.Popen(
                [*before, self.place.gpl, "worker", *self.options], env=self.place.env, cwd=self.place.base,
                stdin=subprocess.DEVNULL, stdout=log, stderr=log)
        if wait:
            eventually(self.serves, 20, "that the peer serves")
        return self

    def serves(self):
        assert self.process.poll() is None, self.log.read_text()
        return b"cluster" in self.log.read_bytes()[self.log_start:]

    def kill(self):
        self.process.kill()
        self.process.wait()

    def restart(self):
        self.kill()
        self.log.write_text("")
        return self.start(wait=False)

    def stop(self):
        self.process.terminate()
        return self.process.wait(timeout=20)

    def keeper(self):
        """Its pid, or None."""
        for process in alive():
            if process.name == "gpl-keeper":
                return process.pid
        return None

    def state(self):
        [folder] = self.place.state.glob("gpl/*")
        return folder

    def end(self):
        """Its keeper ends by itself, but for one whose jobs the test has left running."""
        if self.process and self.process.poll() is None:
            self.stop()
        self.place.stop_private_queue()

        def is_gone():
            pid = self.keeper()
            if pid and any(process.name == "gpl-guard" for process in alive()):
                with contextlib.suppress(ProcessLookupError):
                    os.kill(pid, signal.SIGTERM)
            _reap()
            return not pid
        eventually(is_gone, 30, "that a keeper without a peer and a job ends")


@pytest.fixture
def peer(run):
    """A peer that serves; `peer.place` is `run`."""
    peer = Peer(run)
    peer.start()
    yield peer
    peer.end()


@pytest.fixture
def env(run):
    """The isolated environment of `run`."""
    return run.env


@pytest.fixture
def work(run):
    """The folder in which `run` runs."""
    return run.work


def make_git(folder):
    """A git work tree whose commits need no configuration of the caller."""
    def git(*words, cwd=folder):
        settings = ["user.name=t", "user.email=t@example.org", "protocol.file.allow=always",
                    "commit.gpgsign=false", "init.defaultBranch=main"]
        options = [part for setting in settings for part in ("-c", setting)]
        subprocess.run(["git", *options, *words], cwd=cwd, check=True, capture_output=True,
                       env={"PATH": PATH, "HOME": "/nonexistent", "GIT_CONFIG_NOSYSTEM": "1"})
    git("init", "-q")
    return git
