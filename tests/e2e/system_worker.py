"""A system worker in private namespaces, which leaves the machine's own files and accounts unchanged."""
import contextlib
import pathlib
import shlex
import subprocess

import crashes
import pytest
from capabilities import require
from conftest import PATH, ROOT
from container import Container, first_child

# Makes every directory that the installation changes private. $1 is an empty directory, $2 becomes /root/payload,
# and $3 is the crash log.
PRIVATE_SYSTEM = """
mkdir "$1/state" "$1/layers"
state=$1/state
set -- "$1/layers" "$2" "$3"
mount -t tmpfs none "$1"
cp "$2" "$1/payload"
for directory in /etc /usr /var/lib; do
    mkdir -p "$1/upper$directory" "$1/work$directory"
    mount -t overlay -o "lowerdir=$directory,upperdir=$1/upper$directory,workdir=$1/work$directory" none $directory
done
for directory in /home /root /run /var/log; do mount -t tmpfs -o mode=755 none $directory; done
mv "$1/payload" /root
# An overlay cannot be the source of an ID-mapped mount.
mkdir /var/lib/gpl
mount --bind "$state" /var/lib/gpl
touch /run/crashes
mount --bind "$3" /run/crashes
mount -t tmpfs none /tmp
mkdir -m 1777 /run/lock
ip link set lo up
echo ready
# The shell reaps orphans until its standard input closes.
cat
"""


# Does the work of gpl-helper.socket. Its arguments are the socket's path and the command for each connection.
LISTENER = """
import os, shutil, signal, socket, sys
listener = socket.socket(socket.AF_UNIX, socket.SOCK_SEQPACKET)
listener.bind(sys.argv[1])
shutil.chown(sys.argv[1], "gpl")
os.chmod(sys.argv[1], 0o600)
listener.listen()
if pid := os.fork():
    sys.exit(print(pid))
log = os.open("/run/helper.log", os.O_WRONLY | os.O_CREAT | os.O_APPEND)
os.dup2(log, 1)
os.dup2(log, 2)
signal.signal(signal.SIGCHLD, signal.SIG_IGN)
while True:
    with listener.accept()[0] as connection:
        if os.fork() == 0:
            os.dup2(connection.fileno(), 0)
            os.execv(sys.argv[2], sys.argv[2:])
"""
# What the unit of gpl 0.2.0 grants.
CAPABILITIES = "+chown,+dac_override,+fowner,+kill,+setgid,+setuid,+sys_admin,+sys_chroot,+sys_ptrace"


def read_unit(name):
    text = (ROOT / "share/systemd/system" / name).read_text().replace("@GPL_PROGRAM@", "/usr/bin/gpl")
    return dict(line.split("=", 1) for line in text.splitlines() if "=" in line and not line.startswith("#"))


class System(Container):
    """Starts the system units as systemd would, as far as their users, sockets and paths go."""

    listener = None

    def start_helper(self, wrapper=""):
        if not self.listener:
            path = read_unit("gpl-helper.socket")["ListenSequentialPacket"]
            self.listener = self.output(f"rm -f {path}; cd /; python3 -c {shlex.quote(LISTENER)} {path} {wrapper} "
                                        + read_unit("gpl-helper@.service.in")["ExecStart"])

    def stop_helper(self):
        """Connections that are open stay so."""
        if self.listener:
            self.output(f"kill {self.listener}")
        self.listener = None

    def start_worker(self, helper=True, capabilities=False, options=""):
        unit = read_unit("gpl-worker.service.in")
        owner = f"-o {unit['User']} -g {unit['Group']}"
        self.output(f"install -d {owner} -m {unit['RuntimeDirectoryMode']} /run/{unit['RuntimeDirectory']}\n"
                    f"install -d {owner} -m {unit['StateDirectoryMode']} /var/lib/{unit['StateDirectory']}\n"
                    f"install -d -o root -g root /etc/{unit['ConfigurationDirectory']}\n"
                    + unit["ExecStartPre"].removeprefix("+"))
        self.start_helper() if helper else self.stop_helper()
        grant = f"--inh-caps={CAPABILITIES} --ambient-caps={CAPABILITIES}" if capabilities else ""
        self.output(f"cd /; setpriv --reuid={unit['User']} --regid={unit['Group']} --init-groups {grant} "
                    f"env HOME=/var/lib/gpl {unit['Environment']} {unit['ExecStart']} --detach {options}")


@contextlib.contextmanager
def private_system(directory, payload, machine=None):
    """With a Machine, the system has its network and its host name."""
    require("other_users", "overlay", "pid_namespace", "network_namespace")
    if pathlib.Path("/var/lib/gpl").exists():
        pytest.skip("this machine has a system worker")
    unshare = ["nsenter", f"--target={machine.holder.pid}", "-n", "-u", "unshare"] if machine else ["unshare", "--net"]
    with subprocess.Popen([*unshare, "--mount", "--pid", "--mount-proc", "--kill-child", "sh", "-ec",
                           PRIVATE_SYSTEM, "sh", directory, payload, crashes.log()], cwd="/", env={"PATH": PATH},
                          stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True) as init:
        if init.stdout.readline() != "ready\n":
            pytest.skip(f"cannot mount overlays on the system directories ({init.stderr.readline().strip()})")
        yield System(first_child(init.pid))
