"""Runs commands as several users in the namespaces of another process, for tests that install gpl system-wide."""
import json
import subprocess
import time

PATH = "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"
# Keeps a test worker on loopback.
CONFIGURATION = 'mdns = false\nlisten = "127.0.0.1:0"\n'


def poll(condition, what, seconds=30):
    """Polls until `condition()` is true, and returns its value."""
    deadline = time.monotonic() + seconds
    while not (value := condition()):
        assert time.monotonic() < deadline, f"timed out after {seconds} s waiting for {what}"
        time.sleep(0.05)
    return value


def first_child(pid):
    with open(f"/proc/{pid}/task/{pid}/children") as children:
        return next(map(int, children.read().split()), None)


class Container:
    """`pid` is the first process of a PID namespace that has private mounts and a private network."""

    def __init__(self, pid):
        self.pid = pid

    def _command(self, script, user):
        login = [] if user == "root" else ["runuser", "-u", user, "--"]
        return ["nsenter", f"--target={self.pid}", "--all", "--root", "--wd", *login,
                "sh", "-ec", f"cd ~ 2>/dev/null || cd /; PATH={PATH}\n{script}"]

    def start(self, script, user="root"):
        env = {"PATH": PATH, "HOME": "/root", "LANG": "C.UTF-8", "GPL_CRASH_LOG": "/run/crashes"}
        return subprocess.Popen(self._command(script, user), env=env,
                                stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True)

    def run(self, script, user="root"):
        """Runs a shell script in the user's home directory. Returns the exit code, stdout and stderr."""
        process = self.start(script, user)
        out, err = process.communicate(timeout=120)
        return process.returncode, out, err

    def output(self, script, user="root"):
        """Like `run`, but requires success and returns stdout."""
        code, out, err = self.run(script, user)
        assert code == 0, f"{script}: exit code {code}\n{out}{err}"
        return out

    def configure_worker(self):
        self.output(f"mkdir -p /etc/gpl; printf %s '{CONFIGURATION}' > /etc/gpl/gpl.toml")

    def add_user(self, name, member=True):
        """The home directory has mode 0700."""
        self.output(f"useradd --create-home {'--groups gpl' if member else ''} {name}; chmod 700 /home/{name}")

    def job(self, number, user="root"):
        return json.loads(self.output(f"gpl status --json {number}", user))["jobs"][0]

    def start_gated_job(self, user, gate):
        """Submits a job that prints "before", waits for the file `gate`, and prints "after". Returns its number."""
        script = f"echo before; until [ -e {gate} ]; do sleep 0.05; done; echo after"
        number = self.output(f"gpl submit -- sh -c '{script}'", user).strip()
        poll(lambda: self.run(f"gpl logs {number}", user)[1] == "before\n", "the job's first line")
        return number
