"""An emulated Debian machine. Its only link leads to a private network namespace that has no route out."""
import os
import pathlib
import shlex
import signal
import subprocess
import time

from image import GUEST_ADDRESS, HOST_ADDRESS, USERS, ensure_image, output

BOOT_SECONDS = 900


def poll(condition, what, seconds=180):
    """Polls until `condition()` is true, and returns its value."""
    deadline = time.monotonic() + seconds
    while not (value := condition()):
        assert time.monotonic() < deadline, f"timed out after {seconds} s waiting for {what}"
        time.sleep(1)
    return value


class Machine:
    """All state is in `directory`, so a later process can use a machine that an earlier one has started."""

    def __init__(self, directory):
        self.directory = pathlib.Path(directory).resolve()
        self.image = ensure_image()
        self.disk = self.directory / "disk.qcow2"

    def pid(self):
        """The emulator's process ID, or None if the machine is off."""
        try:
            pid = int((self.directory / "pid").read_text())
            return pid if str(self.disk) in pathlib.Path(f"/proc/{pid}/cmdline").read_text() else None
        except (OSError, ValueError):
            return None

    def boot(self):
        """Starts the machine unless it is running, and waits until users can log in."""
        if self.pid() is None:
            self.directory.mkdir(parents=True, exist_ok=True)
            if not self.disk.exists():
                output("qemu-img", "create", "-f", "qcow2", "-F", "raw", "-b", self.image / "disk", self.disk)
            link = (f"ip link set lo up; ip tuntap add tap0 mode tap; ip address add {HOST_ADDRESS}/24 dev tap0; "
                    'ip link set tap0 up; exec "$@"')
            output("unshare", "--net", "sh", "-ec", link, "sh",
                   "qemu-system-x86_64", "-accel", "tcg", "-cpu", "Nehalem", "-m", "2G", "-nodefaults",
                   "-display", "none", "-serial", f"file:{self.directory}/console",
                   "-daemonize", "-pidfile", self.directory / "pid",
                   "-kernel", self.image / "kernel", "-initrd", self.image / "initrd",
                   "-append", "root=/dev/vda ro quiet console=ttyS0 net.ifnames=0 mitigations=off",
                   "-drive", f"if=virtio,format=qcow2,cache=unsafe,file={self.disk}", "-device", "virtio-rng-pci",
                   "-netdev", "tap,id=link,ifname=tap0,script=no,downscript=no",
                   "-device", "virtio-net-pci,netdev=link,romfile=")
        self._await_boot("true")

    def power_off(self):
        """Cuts the power. Data that the guest's kernel has not written to its disk is lost."""
        if pid := self.pid():
            self._disconnect()
            os.kill(pid, signal.SIGTERM)
            poll(lambda: self.pid() is None, "the emulator to exit")

    def power_cut(self):
        self.power_off()
        self.boot()

    def reboot(self):
        """Shuts down in order, and waits for the next boot."""
        before = self.out("cat /proc/sys/kernel/random/boot_id").strip()
        self.run("systemctl reboot", check=False)
        self._await_boot(f"! grep -q {before} /proc/sys/kernel/random/boot_id")

    def _await_boot(self, condition):
        def ready():
            assert self.pid(), f"the emulator has exited. See {self.directory}/console"
            try:
                script = f"{condition} && systemctl --quiet is-active multi-user.target"
                return self.run(script, check=False, timeout=90).returncode == 0
            except subprocess.TimeoutExpired:
                self._disconnect()
                return False
        poll(ready, "the boot", BOOT_SECONDS)

    def outside(self, *command):
        """Returns a command line that runs at the other end of the machine's link."""
        pid = self.pid()
        assert pid, "the machine is off"
        return ["nsenter", f"--target={pid}", "--net", *map(str, command)]

    def ssh(self, user, *options):
        settings = dict(IdentityFile=self.image / "key", IdentitiesOnly="yes", IdentityAgent="none", BatchMode="yes",
                        StrictHostKeyChecking="no", UserKnownHostsFile="/dev/null", LogLevel="ERROR", ConnectTimeout=60,
                        ServerAliveInterval=20, ServerAliveCountMax=6)
        return self.outside("ssh", "-F", "none", *(f"-o{key}={value}" for key, value in settings.items()), *options,
                            f"{user}@{GUEST_ADDRESS}")

    def _control(self):
        return f"-oControlPath={self.directory}/ssh"

    def _connect(self):
        """Keeps one connection open for all commands, because a key exchange takes seconds under emulation."""
        quiet = dict(stdin=subprocess.DEVNULL, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL, check=False)
        if subprocess.run(self.ssh("root", self._control(), "-Ocheck"), **quiet).returncode != 0:
            (self.directory / "ssh").unlink(missing_ok=True)
            subprocess.run(self.ssh("root", self._control(), "-MNf"), **quiet)

    def _disconnect(self):
        subprocess.run(self.ssh("root", self._control(), "-Oexit"), capture_output=True, check=False)

    def command(self, script, user="root"):
        """Returns a command line that runs a bash script in the user's home directory, without a login session."""
        self._connect()
        return [*self.ssh("root", self._control()), as_user(script, user)]

    def run(self, script, user="root", check=True, timeout=300, stdin=""):
        """Runs a bash script, and returns its CompletedProcess. `stdin` is text or bytes."""
        return _run(self.command(script, user), script, check, timeout, stdin)

    def out(self, script, user="root", **options):
        return self.run(script, user, **options).stdout

    def succeeds(self, script, user="root"):
        return self.run(script, user, check=False).returncode == 0

    def login(self, script, user=USERS[0], check=True, timeout=300, stdin=""):
        """Runs a script in an ssh session of its own, which passes through PAM and logind and ends with a logout."""
        return _run([*self.ssh(user), script], script, check, timeout, stdin)

    def put(self, path, content, mode=0o644, owner="root"):
        """Writes text, bytes or the contents of a pathlib.Path to a file, and creates its directory."""
        data = content.read_bytes() if isinstance(content, pathlib.Path) else content
        self.run(f"install -D -m {mode:o} -o {owner} /dev/stdin {shlex.quote(str(path))}", stdin=data)


def as_user(script, user):
    if user == "root":
        return script
    return (f'setpriv --reuid={user} --regid="$(id -g {user})" --init-groups --reset-env '
            f"bash -c {shlex.quote('cd 2>/dev/null || cd /; ' + script)}")


def _run(command, script, check, timeout, stdin):
    done = subprocess.run(command, input=stdin.encode() if isinstance(stdin, str) else stdin, capture_output=True,
                          timeout=timeout, check=False)
    done.stdout, done.stderr = done.stdout.decode(errors="replace"), done.stderr.decode(errors="replace")
    assert not check or done.returncode == 0, f"exit code {done.returncode} of: {script}\n{done.stdout}{done.stderr}"
    return done
