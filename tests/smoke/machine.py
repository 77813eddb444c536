"""A gpl user with private directories. Uses only the standard library of Python 3.9, and no /proc."""
import contextlib
import os
import pathlib
import re
import signal
import subprocess
import sys
import time

BINARY = pathlib.Path(os.environ.get("GPL_BINARY") or pathlib.Path(__file__).parent / "../../build/gpl").resolve()
TIMEOUT_SECONDS = 20


def eventually(condition, description):
    """Polls until `condition()` is true, and returns its value."""
    deadline = time.monotonic() + TIMEOUT_SECONDS
    while not (value := condition()):
        assert time.monotonic() < deadline, f"timed out waiting for {description}"
        time.sleep(0.05)
    return value


def process_field(pid, name):
    return subprocess.run(["ps", "-o", f"{name}=", "-p", str(pid)], capture_output=True, text=True).stdout.strip()


def is_running(pid):
    return process_field(pid, "stat")[:1] not in ("", "Z")


class Machine:
    """Calling it runs gpl in the directory `work`. close() ends its jobs and processes."""

    def __init__(self, home):
        self.home, self.work, self.log = home, home / "work", home / "worker.log"
        self.worker, self.processes = None, []
        for name in ("bin", "work", "tmp", "config/gpl"):
            (home / name).mkdir(mode=0o700, parents=True)
        (home / "bin/gpl").symlink_to(BINARY)
        (home / "config/gpl/gpl.toml").write_text(
            f'mdns = false\nqueue_idle_time = "1s"\nlisten = "127.0.0.1:0"\nlabels = {{smoke = "{home.name}"}}\n')
        self.env = {"HOME": str(home), "TMPDIR": str(home / "tmp"), "TERM": "xterm",
                    "XDG_CONFIG_HOME": str(home / "config"), "XDG_STATE_HOME": str(home / "state"),
                    "PATH": f"{home}/bin:{os.path.dirname(sys.executable)}:/usr/bin:/bin:/usr/sbin:/sbin"}

    def run(self, *arguments, stdin=""):
        return subprocess.run([BINARY, *arguments], cwd=self.work, env=self.env, input=stdin, capture_output=True,
                              encoding="utf-8", errors="replace", timeout=TIMEOUT_SECONDS)

    def __call__(self, *arguments, stdin="", code=0):
        """Checks the exit code, and returns the stripped standard output."""
        done = self.run(*arguments, stdin=stdin)
        assert done.returncode == code, f"expected exit code {code}: {done}"
        return done.stdout.strip()

    def start(self, *arguments, stdin=subprocess.DEVNULL, **options):
        self.processes.append(subprocess.Popen([BINARY, *arguments], cwd=self.work, env=self.env, stdin=stdin,
                                               start_new_session=True, **options))
        return self.processes[-1]

    def start_worker(self, *options):
        """Returns the worker's address once it is ready."""
        def address():
            assert self.worker.poll() is None, f"the worker exited with {self.worker.returncode}"
            found = re.search(r"listening on (127\.0\.0\.1:\d+)", self.log.read_text())
            return found and self.run("status").returncode == 0 and found[1]

        with self.log.open("w") as log:
            self.worker = self.start("worker", "--log-level", "info", *options, stdout=log, stderr=log)
        return eventually(address, "the worker")

    def start_job(self, script):
        """Submits a shell script. Returns the job number and its first output."""
        job = self("submit", "--time-limit", "1m", "--", "sh", "-c", script)
        return job, eventually(lambda: self.run("logs", job).stdout.strip(), "the job's output")

    def close(self):
        if self.worker and self.worker.poll() is None:
            with contextlib.suppress(subprocess.TimeoutExpired):
                for job in self.run("status", "--quiet", "--running").stdout.split():
                    self.run("cancel", "--wait", job)
        for process in reversed(self.processes):
            for number in (signal.SIGTERM, signal.SIGKILL):
                process.send_signal(number)
                with contextlib.suppress(subprocess.TimeoutExpired):
                    process.wait(5)
