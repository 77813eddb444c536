"""The emulated machine with gpl: installation, NFS and a second system worker.

As a program, it controls the guest in $GPL_GUEST, which pytest then uses and leaves running:

  guest.py boot | off | reboot
  guest.py reset            a fresh installation of the package that the tests would use
  guest.py sh SCRIPT [USER] runs a bash script. With "-", the script is read from standard input
"""
import contextlib
import hashlib
import os
import pathlib
import shlex
import subprocess
import sys
import tempfile

from image import USERS
from machine import Machine, as_user, poll
from packages import current_package

# Everything that belongs to the guest is the tests' own, so processes are selected by account.
REMOVE_GPL = rf"""
    nft delete table inet paused_nfs 2>/dev/null
    systemctl stop 'gpl*' 2>/dev/null
    for user in {' '.join(USERS)}; do
        [ ! -e /var/lib/systemd/linger/$user ] || loginctl disable-linger $user
    done
    ps -e -o pid=,uid=,comm= | awk -v gpl="$(id -u gpl 2>/dev/null)" \
        '$2 >= 1000 || $2 == gpl || $3 ~ /^gpl/ {{ print $1 }}' | xargs -r kill -KILL 2>/dev/null
    findmnt -rn -t nfs,nfs4 -o TARGET | xargs -r umount -fl
    sed -i '\|^127.0.0.1:|d' /etc/fstab
    [ ! -e /etc/exports.d/tests.exports ] || {{ rm /etc/exports.d/tests.exports; exportfs -r; }}
    rm -rf /etc/gpl /etc/gpl-* /etc/default/gpl /etc/userdb /etc/systemd/system/gpl*.d /var/lib/gpl /var/lib/gpl-* \
        /run/gpl /run/gpl-* /run/lock/gpl* /tmp/gpl* /srv/* /home/*/.config /home/*/.local /home/*/.cache \
        /root/.config /root/.local
    systemctl reset-failed
"""


class Guest(Machine):
    def install(self, deb):
        """Installs a package over the current one, as an upgrade does, and waits for the system worker."""
        self.put("/root/gpl.deb", pathlib.Path(deb))
        self.run(f"rm -f /root/installed; dpkg -i /root/gpl.deb && usermod -aG gpl {USERS[0]} && "
                 f"usermod -aG gpl {USERS[1]} && echo {_digest(deb)} >/root/installed")
        self.await_worker()

    def install_binary(self, binary):
        """Replaces /usr/bin/gpl, and restarts nothing."""
        self.put("/usr/bin/gpl.new", pathlib.Path(binary), 0o755)
        self.run("rm -f /root/installed; mv /usr/bin/gpl.new /usr/bin/gpl")

    def reset(self, deb):
        """Removes gpl's processes, state and configuration and the NFS mounts, and starts a fresh installation."""
        self.run(REMOVE_GPL)
        if self.succeeds(f"grep -qx {_digest(deb)} /root/installed && dpkg -s gpl | grep -q 'ok installed'"):
            self.run("systemctl enable --quiet --no-reload gpl-worker && "
                     "DPKG_MAINTSCRIPT_PACKAGE=gpl /var/lib/dpkg/info/gpl.postinst configure")
            self.await_worker()
        else:
            self.run("dpkg --purge gpl")
            self.install(deb)

    def await_worker(self, name="lab1"):
        poll(lambda: self.succeeds(f"test -d /run/gpl && gpl peers | grep -q '^{name} .*up'"), f"the worker {name}")

    def submit_held(self, arguments, user):
        """Submits a job from ~/work that starts on lab1 after `gpl release`. Returns its number."""
        self.run("gpl peers drain")
        job = self.out(f"mkdir -p work && cd work && gpl submit --allow-pending --on lab1 {arguments}", user).strip()
        self.run(f"gpl hold {job} && gpl peers resume")
        return job

    def mount_nfs(self, mount_point="/srv/nfs", options="vers=4.2"):
        """Mounts a world-writable export with root_squash, also after a reboot. Returns the exported directory."""
        exported = "/srv/exports/" + mount_point.strip("/").replace("/", "-")
        self.run(f"""set -e
            mkdir -p /etc/exports.d {mount_point}; install -d -m 1777 {exported}
            echo '{exported} 127.0.0.1(rw,no_subtree_check)' >>/etc/exports.d/tests.exports
            printf '[nfsd]\\ngrace-time=10\\nlease-time=10\\n' >/etc/nfs.conf.d/tests.conf
            echo '127.0.0.1:{exported} {mount_point} nfs {options},x-systemd.requires=nfs-server.service' >>/etc/fstab
            systemctl daemon-reload; systemctl start nfs-server; exportfs -r
            systemctl start "$(systemd-escape --path --suffix=mount {mount_point})" """)
        return exported

    @contextlib.contextmanager
    def nfs_paused(self):
        """Drops the packets to the NFS server, so that every access to a mount hangs."""
        self.run("nft -f -", stdin="table inet paused_nfs {\n chain input {\n type filter hook input priority 0\n"
                                   " tcp dport 2049 drop\n }\n}\n")
        try:
            yield
        finally:
            self.run("nft delete table inet paused_nfs", check=False)

    def add_worker(self, name="lab2", port=7458, prepare=""):
        """Starts another system worker, which joins lab1, in its own mount and UTS namespaces.

        `prepare` is a script that runs in those namespaces first. /etc/gpl and the accounts are shared with lab1.
        """
        base = f"/srv/{name}"
        start = f"""hostname {name}
            mount --bind {base}/state /var/lib/gpl; mount --bind {base}/run /run/gpl
            mount --bind {base}/machine-id /etc/machine-id; mount -t tmpfs none /run/lock
            {prepare}
            echo $$ >{base}/pid
            rm -f {base}/helper.sock
            systemd-socket-activate --seqpacket --accept --inetd -l {base}/helper.sock sh -c 'exec gpl __helper >&2' &
            until [ -S {base}/helper.sock ]; do sleep 0.1; done
            chown gpl {base}/helper.sock; mount --bind {base}/helper.sock /run/gpl-helper.sock
            exec setpriv --reuid=gpl --regid=gpl --init-groups \
                --reset-env gpl worker --join=127.0.0.1:7457 --listen 127.0.0.1:{port}"""
        self.run(f"""set -e
            install -d -m 755 {base}; install -d -o gpl -g gpl -m 700 {base}/state
            install -d -o gpl -g gpl -m 750 {base}/run
            [ -e {base}/machine-id ] || systemd-id128 new >{base}/machine-id
            cd /; setsid -f unshare --mount --uts sh -ec {shlex.quote(start)} >>{base}/log 2>&1 </dev/null""")
        self.await_worker(name)
        return SecondWorker(self, base)


class SecondWorker:
    """Runs commands as if on the machine of a worker from Guest.add_worker. Its log is `directory`/log."""

    def __init__(self, guest, directory):
        self.guest, self.directory = guest, directory

    def run(self, script, user="root", **options):
        return self.guest.run(f'nsenter --target="$(cat {self.directory}/pid)" --mount --uts '
                              f"bash -c {shlex.quote(as_user(script, user))}", **options)

    def out(self, script, user="root", **options):
        return self.run(script, user, **options).stdout


def _digest(deb):
    """Identifies a package by its files, whatever their timestamps."""
    digest = hashlib.sha256()
    with tempfile.TemporaryDirectory() as directory:
        subprocess.run(["dpkg-deb", "--raw-extract", deb, f"{directory}/tree"], check=True)
        for path in sorted(pathlib.Path(directory).rglob("*")):
            if path.is_file():
                digest.update(str(path.relative_to(directory)).encode() + path.read_bytes())
    return digest.hexdigest()


def main(action="", script="", user="root"):
    if action not in ("boot", "off", "reboot", "reset", "sh") or not os.environ.get("GPL_GUEST"):
        print(__doc__, file=sys.stderr)
        return 2
    guest = Guest(os.environ["GPL_GUEST"])
    if action == "sh":
        return subprocess.call(guest.command(sys.stdin.read() if script == "-" else script, user))
    if action == "reset":
        with tempfile.TemporaryDirectory() as directory:
            guest.reset(current_package(pathlib.Path(directory)))
    else:
        {"boot": guest.boot, "off": guest.power_off, "reboot": guest.reboot}[action]()
    return 0


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]))
