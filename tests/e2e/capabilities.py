"""Kernel features and privileges that tests need, detected by trying them.

The user ID does not decide: root in a plain chroot or in an unprivileged container cannot create most namespaces.
Each probe runs at most once per process.

    @needs("tmpfs")                 # on a test, or as a module's `pytestmark`
    require("mount_namespace")      # in a fixture, a helper or a test
"""
import functools
import os
import subprocess
import tempfile

import pytest

_PATH = "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"

# The same operations as namespaces.py and machines.py. The name follows their pattern, so that they remove a namespace
# that a killed probe has left.
_VIRTUAL_NETWORK = """
name=gple2e-$PPID-probe
ip netns add $name
trap 'ip netns del $name' EXIT
ip netns exec $name sh -ec '
    ip link add bridge type bridge
    ip link add port type veth peer name eth0
    echo 0 > /proc/sys/net/ipv6/conf/default/accept_dad
    ip address add fd77::1/64 dev eth0 nodad
    mount -t tmpfs none "$PWD"
    unshare -u hostname probe
    root=$(nsenter -t $$ -n -m -u --wdns=/ stat -c %d:%i /)
    [ "$root" = "$(stat -c %d:%i /)" ] || { echo "entering a mount namespace leaves the chroot" >&2; exit 1; }'
"""

# Yama can allow tracing a child and forbid attaching to any other process, so the tracee is strace's parent.
_PTRACE_ATTACH = """
mkfifo messages
strace -o /dev/null -p $$ 2> messages &
exec 3< messages
read -r line <&3
kill $! 2> /dev/null || true
wait
case $line in *attached) ;; *) echo "$line" >&2; exit 1;; esac
"""

_MOUNT_OVERLAY = "mount -t overlay -o lowerdir=lower,upperdir=upper,workdir=work none merged"

# Name: (description for the skip reason, shell script that succeeds in an empty directory if the feature works).
_PROBES = {
    "other_users": ("the right to act as other users",
                    "touch file; chown 54321:54321 file; setpriv --reuid=65534 --regid=65534 --clear-groups true"),
    "chroot": ("chroot", "chroot / true"),
    "device_nodes": ("device nodes", "mknod null c 1 3; echo > null"),
    "fuse": ("FUSE mounts", "mkdir disk; unshare -m mount -i -t fuse -o fd=9,rootmode=40000,user_id=0,group_id=0 "
                            "none disk 9<>/dev/fuse"),
    "tmpfs": ("tmpfs mounts", "mkdir disk; mount -t tmpfs -o size=1m none disk; umount disk"),
    "xfs_loop_device": ("XFS on a loop device",
                        "mkdir disk; truncate -s 320M image; mkfs.xfs -q image; mount -o loop image disk; umount disk"),
    "ext4_loop_device": ("ext4 on a loop device",
                         "mkdir disk; truncate -s 9M image; mkfs.ext4 -q image; mount -o loop image disk; umount disk"),
    "mount_namespace": ("mount namespaces", "mkdir disk; unshare -m mount -t tmpfs none disk"),
    "user_namespace": ("user namespaces", "mkdir disk; unshare -rm mount -t tmpfs none disk"),
    "own_binfmt": ("binfmt_misc in a user namespace", "mkdir list; unshare -rm mount -t binfmt_misc none list"),
    "overlay": ("overlay mounts", f"mkdir lower upper work merged; unshare -m {_MOUNT_OVERLAY}"),
    "user_overlay": ("overlay mounts in another user's namespace",
                     "mkdir lower upper work merged; chown -R 65534:65534 .; "
                     f"setpriv --reuid=65534 --regid=65534 --clear-groups unshare -rm {_MOUNT_OVERLAY}"),
    "uts_namespace": ("UTS namespaces", "unshare -u hostname probe"),
    "pid_namespace": ("PID namespaces", "unshare -pf --mount-proc true"),
    "network_namespace": ("network namespaces", "unshare -n ip link set lo up"),
    "virtual_network": ("a bridge between network namespaces", _VIRTUAL_NETWORK),
    "nat": ("NAT in nftables", "unshare -n nft 'add table ip t; add chain ip t c { type nat hook postrouting "
                               "priority 100; }; add rule ip t c masquerade'"),
    "nftables": ("nftables", "unshare -n nft add table inet probe"),
    "traffic_shaping": ("the tbf queueing discipline",
                        "unshare -n tc qdisc add dev lo root tbf rate 1mbit burst 256kb latency 20ms"),
    "ptrace": ("ptrace", "strace -o /dev/null true"),
    "ptrace_attach": ("the right to attach with ptrace", _PTRACE_ATTACH),
}


@functools.lru_cache(maxsize=None)
def _probe(name):
    description, script = _PROBES[name]
    with tempfile.TemporaryDirectory(prefix="gpl-e2e-probe-") as directory:
        result = subprocess.run(["sh", "-ec", script], cwd=directory, env=dict(os.environ, PATH=_PATH, LC_ALL="C"),
                                stdin=subprocess.DEVNULL, capture_output=True, text=True, timeout=120, check=False)
    if result.returncode == 0:
        return None
    error = result.stderr.strip().partition("\n")[0] or f"exit code {result.returncode}"
    return f"needs {description} ({error})"


def missing(*names):
    """Returns the skip reason for the first capability that is unavailable, or None if all are available."""
    return next(filter(None, map(_probe, names)), None)


def needs(*names):
    """Returns a pytest mark that skips a test unless all the capabilities are available."""
    reason = missing(*names)
    return pytest.mark.skipif(reason is not None, reason=reason or "")


def require(*names):
    """Skips the current test unless all the capabilities are available."""
    reason = missing(*names)
    if reason:
        pytest.skip(reason)
