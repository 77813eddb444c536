"""A system worker in private namespaces, which leaves the machine's own files and accounts unchanged."""
import contextlib
import pathlib
import subprocess

import crashes
import pytest
from capabilities import require
from conftest import PATH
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


class System(Container):
    """Starts the installed system unit as systemd would, as far as its user, capabilities and paths go."""

    def start_worker(self, privileged=True):
        text = self.output("cat /usr/lib/systemd/system/gpl-worker.service")
        unit = dict(line.split("=", 1) for line in text.splitlines() if "=" in line and not line.startswith("#"))
        owner = f"-o {unit['User']} -g {unit['Group']}"
        self.output(f"install -d {owner} -m {unit['RuntimeDirectoryMode']} /run/{unit['RuntimeDirectory']}\n"
                    f"install -d {owner} -m {unit['StateDirectoryMode']} /var/lib/{unit['StateDirectory']}\n"
                    f"install -d -o root -g root /etc/{unit['ConfigurationDirectory']}\n"
                    + unit["ExecStartPre"].removeprefix("+"))
        capabilities = unit["AmbientCapabilities"].lower().replace("cap_", "+").replace(" ", ",")
        grant = f"--inh-caps={capabilities} --ambient-caps={capabilities}" if privileged else ""
        self.output(f"cd /; setpriv --reuid={unit['User']} --regid={unit['Group']} --init-groups {grant} "
                    f"env HOME=/var/lib/gpl {unit['Environment']} {unit['ExecStart']} --detach")


@contextlib.contextmanager
def private_system(directory, payload):
    require("other_users", "overlay", "pid_namespace", "network_namespace")
    if pathlib.Path("/var/lib/gpl").exists():
        pytest.skip("this machine has a system worker")
    with subprocess.Popen(["unshare", "--mount", "--net", "--pid", "--mount-proc", "--kill-child", "sh", "-ec",
                           PRIVATE_SYSTEM, "sh", directory, payload, crashes.log()], cwd="/", env={"PATH": PATH},
                          stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True) as init:
        if init.stdout.readline() != "ready\n":
            pytest.skip(f"cannot mount overlays on the system directories ({init.stderr.readline().strip()})")
        yield System(first_child(init.pid))
