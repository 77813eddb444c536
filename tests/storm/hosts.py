"""A simulated machine, with its own network, host name, boot ID and small disk, and the processes on it."""
import contextlib
import itertools
import os
import pathlib
import signal
import subprocess
import threading
import uuid

from conftest import PATH
from ephemeral import signal_all
from history import now
from processes import everybody

# Only ends a wait that has failed. It must cover a series of faults on a busy machine with a sanitizer build.
TIMEOUT_SECONDS = 240
EVERYONE = "0.0.0.0/0"

_BOOT = """
hostname "$1"
mount -t tmpfs none /dev/shm
mount -t tmpfs none /run
mkdir -m 1777 /run/lock "/run/$1"
mount --bind "$2" "/run/$1"
echo "$3" > /run/boot_id
mount --bind /run/boot_id /proc/sys/kernel/random/boot_id
echo booted
exec sleep infinity
"""
_numbers = itertools.count(1)


class Defect(Exception):
    """Ends a round of a workload. Its arguments are the defect's name and the evidence."""


class Process(subprocess.Popen):
    """A process whose output goes to files, and which remembers the signals that the storm has sent it."""

    def __init__(self, host_name, label, path, arguments, **options):
        self.host_name, self.label, self.path, self.sent, self.started = host_name, label, path, set(), now()
        self.is_peer = label.startswith("worker ")
        with open(f"{path}.out", "wb") as out, open(f"{path}.err", "wb") as err:
            super().__init__(arguments, stdout=out, stderr=err, start_new_session=True, bufsize=0, **options)

    def send_signal(self, number):
        if self.poll() is None:
            self.sent.add(number)
            super().send_signal(number)

    def finish(self, seconds=TIMEOUT_SECONDS):
        try:
            self.wait(seconds)
        except subprocess.TimeoutExpired:
            self.kill()
            raise Defect("hang", f"no exit within {seconds} s: {self}") from None
        return self

    @property
    def output(self):
        return pathlib.Path(f"{self.path}.out").read_bytes()

    @property
    def error_output(self):
        return pathlib.Path(f"{self.path}.err").read_bytes()

    def __str__(self):
        return f"{self.path.name} ({self.label[:60]}): exit {self.poll()}: {self.error_output[-400:]!r}"


class Host:
    def __init__(self, lab, network, name):
        self.lab, self.network, self.address = lab, network, network.v4
        self.lock = threading.RLock()
        self.peer = self.holder = self.disk = None
        self.processes = []
        self._rules = []
        self._namespace = os.stat(f"/run/netns/{network.name}").st_ino
        self.install(name)

    def install(self, name):
        """Makes this a new machine with an empty disk."""
        with self.lock:
            self.unmount()
            self.name, self.disk = name, self.lab.root / "disks" / name
            self.clock = self.disk.with_suffix(".clock")
            self.disk.mkdir(parents=True)
            self.clock.write_text("0")
            subprocess.run(["mount", "-t", "tmpfs", "-o", "size=300m,mode=700", "none", self.disk], check=True)
            (self.disk / "tmp").mkdir()
            self.reboot()

    def unmount(self):
        if self.disk:
            subprocess.run(["umount", "--lazy", self.disk], check=True)

    def pids(self, name=None):
        found = []
        for process in everybody():
            with contextlib.suppress(OSError):
                if name in (None, process.name) and os.stat(f"/proc/{process.pid}/ns/net").st_ino == self._namespace:
                    found.append(process.pid)
        return found

    def kill_everything(self):
        with self.lock:
            # No process may see another one die, as in a power cut.
            signal_all(self.pids(), signal.SIGSTOP)
            for process in self.processes:
                process.kill()
            while pids := self.pids():
                signal_all(pids, signal.SIGKILL)
            for process in self.processes:
                process.wait()

    def reboot(self):
        with self.lock:
            self.kill_everything()
            self.holder = self.network.start("unshare", "--mount", "--uts", "sh", "-ec", _BOOT, "boot",
                                             self.name, self.disk, uuid.uuid4(), stdout=subprocess.PIPE)
            with self.holder.stdout as pipe:
                assert pipe.readline() == b"booted\n", f"{self.name} did not boot"

    def start(self, *arguments, program=None, cwd=None, env=None, stdin=subprocess.DEVNULL):
        """Starts gpl, or another program. `stdin` can also be a few bytes."""
        arguments = list(map(str, arguments))
        is_text = isinstance(stdin, bytes)
        with self.lock:
            home = f"/run/{self.name}"
            variables = {"PATH": f"{self.lab.gpl.parent}:{PATH}", "LANG": "C.UTF-8", "HOME": home,
                         "TMPDIR": f"{home}/tmp", "GPL_CRASH_LOG": str(self.lab.crash_log), **(env or {})}
            enter = ["nsenter", f"--target={self.holder.pid}", "--net", "--mount", "--uts", f"--wdns={cwd or home}"]
            path = self.lab.root / "processes" / f"{self.name}-{next(_numbers):05}-{arguments[0]}"
            process = Process(self.name, " ".join(arguments), path, [*enter, program or self.lab.gpl, *arguments],
                              env=variables, stdin=subprocess.PIPE if is_text else stdin)
            self.processes.append(process)
        self.lab.report.log(f"{path.name}: {process.label}")
        if is_text:
            with contextlib.suppress(BrokenPipeError), process.stdin:
                process.stdin.write(stdin)
        return process

    def run(self, *arguments, **options):
        return self.start(*arguments, **options).finish()

    def start_peer(self, *options, **process_options):
        cpus = min(2, len(os.sched_getaffinity(0)))
        self.peer = self.start("worker", "--cpus", cpus, "--log-level", "info", *options, **process_options)

    @contextlib.contextmanager
    def dropping(self, sources=(), destinations=()):
        """Drops the packets from and to these addresses. Several such blocks can overlap."""
        rules = [f"input iif eth0 ip saddr {address}" for address in sources]
        rules += [f"output oif eth0 ip daddr {address}" for address in destinations]
        with self.lock:
            self._rules.append(rules)
            self._apply_rules()
        try:
            yield
        finally:
            with self.lock:
                self._rules.remove(rules)
                self._apply_rules()

    def _apply_rules(self):
        lines = ["add table ip storm", "flush table ip storm"]
        lines += [f"add chain ip storm {hook} {{ type filter hook {hook} priority 0; }}"
                  for hook in ("input", "output")]
        lines += [f"add rule ip storm {rule} drop" for rules in self._rules for rule in rules]
        self.network.run("nft", "; ".join(lines), check=True)
