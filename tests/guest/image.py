"""Builds the disk image of a stock Debian 12 system, and keeps it in the user's cache directory."""
import fcntl
import os
import pathlib
import shutil
import subprocess

CACHE = pathlib.Path(os.environ.get("XDG_CACHE_HOME") or pathlib.Path.home() / ".cache") / "gpl"
# Raise the number after changing what the image contains.
IMAGE = CACHE / "guest/debian12-1"
GUEST_ADDRESS, HOST_ADDRESS = "192.0.2.2", "192.0.2.1"
USERS = ("alice", "bob")

PACKAGES = ["linux-image-amd64", "systemd-sysv", "udev", "dbus", "dbus-user-session", "libpam-systemd",
            "libnss-systemd", "polkitd", "openssh-server", "nfs-kernel-server", "docker.io", "busybox-static",
            "python3", "python3-venv", "iproute2", "nftables", "procps", "sudo", "acl", "apparmor"]
# Emulation makes each unit and each module cost seconds. No test needs these.
MASKED_UNITS = ["apt-daily.timer", "apt-daily-upgrade.timer", "dpkg-db-backup.timer", "e2scrub_all.timer",
                "e2scrub_reap.service", "fstrim.timer", "getty.target", "nfs-blkmap.service", "systemd-binfmt.service",
                "systemd-networkd-wait-online.service"]
UNUSED_MODULES = ["ata_generic", "ata_piix", "cfg80211", "dm_mod", "drm", "evdev", "floppy", "i2c_piix4", "pcspkr",
                  "psmouse", "serio_raw"]
STARTED_BY_TESTS = ["docker.service", "docker.socket", "containerd.service", "nfs-server.service"]

BEFORE_INSTALLATION = {
    "etc/dpkg/dpkg.cfg.d/no-sync": "force-unsafe-io\n",
    "etc/initramfs-tools/conf.d/guest": "MODULES=list\nRESUME=none\n",
    "usr/share/initramfs-tools/modules.d/guest": "virtio_pci\nvirtio_blk\next4\ncrc32c_generic\n",
    "usr/sbin/policy-rc.d": "#!/bin/sh\nexit 101\n",
}
AFTER_INSTALLATION = {
    "etc/hostname": "lab1\n",
    "etc/hosts": "127.0.0.1 localhost\n127.0.1.1 lab1\n",
    "etc/resolv.conf": "",
    "etc/apt/sources.list": "",
    "etc/fstab": "/dev/vda / ext4 defaults 0 1\n",
    "etc/modprobe.d/unused.conf": "".join(f"blacklist {module}\n" for module in UNUSED_MODULES),
    "etc/systemd/network/link.network": f"[Match]\nName=eth0\n\n[Network]\nAddress={GUEST_ADDRESS}/24\n",
    "etc/ssh/sshd_config.d/tests.conf":
        "AuthorizedKeysFile /etc/ssh/guest_keys\nKexAlgorithms curve25519-sha256\nMaxSessions 100\n",
    "root/.ssh/config": "StrictHostKeyChecking accept-new\nLogLevel ERROR\n",
}


def output(*command: object) -> str:
    done = subprocess.run([str(word) for word in command], stdin=subprocess.DEVNULL, stdout=subprocess.PIPE,
                          stderr=subprocess.STDOUT, text=True, check=False)
    if done.returncode != 0:
        raise RuntimeError(f"{command} exited with {done.returncode}:\n{done.stdout[-4000:]}")
    return done.stdout


def write_files(root: pathlib.Path, files: dict[str, str]) -> None:
    for name, text in files.items():
        (root / name).parent.mkdir(parents=True, exist_ok=True)
        (root / name).write_text(text)
        (root / name).chmod(0o755 if text.startswith("#!") else 0o644)


def install_debian(root: pathlib.Path) -> None:
    private = ["unshare", "--mount", "--pid", "--fork", "--kill-child", "--mount-proc"]
    mirror = output("apt-get", "indextargets", "--format", "$(REPO_URI)", "Label: Debian").split()[:1]
    write_files(root, {name: text for name, text in BEFORE_INSTALLATION.items() if "/dpkg/" in name})
    output(*private, "debootstrap", "--variant=minbase", "bookworm", root, *mirror)
    write_files(root, BEFORE_INSTALLATION)
    # debootstrap cannot resolve the virtual packages that polkitd depends on.
    output(*private, "env", "DEBIAN_FRONTEND=noninteractive", "chroot", root, "sh", "-ec",
           'mount -t proc proc /proc; apt-get update; apt-get install -y --no-install-recommends "$@"; apt-get clean',
           "sh", *PACKAGES)
    (root / "usr/sbin/policy-rc.d").unlink()
    shutil.rmtree(root / "var/lib/apt/lists")


def configure(root: pathlib.Path, key: pathlib.Path) -> None:
    write_files(root, AFTER_INSTALLATION)
    output("chroot", root, "systemctl", "enable", "systemd-networkd.service")
    output("chroot", root, "systemctl", "disable", *STARTED_BY_TESTS)
    output("chroot", root, "systemctl", "mask", *MASKED_UNITS)
    for user in USERS:
        output("chroot", root, "useradd", "--create-home", "--shell", "/bin/bash", "--key", "HOME_MODE=0700", user)
    # The key opens every account. Root's copy lets a script in the guest log in as a user.
    output("ssh-keygen", "-t", "ed25519", "-N", "", "-C", "guest", "-f", key)
    write_files(root, {"etc/ssh/guest_keys": key.with_suffix(".pub").read_text()})
    shutil.copy(key, root / "root/.ssh/id_ed25519")


def build(directory: pathlib.Path) -> None:
    root = directory / "root"
    root.mkdir(parents=True)
    install_debian(root)
    configure(root, directory / "key")
    shutil.copy(root / "vmlinuz", directory / "kernel")
    shutil.copy(root / "initrd.img", directory / "initrd")
    output("mke2fs", "-t", "ext4", "-d", root, directory / "disk", "12G")
    shutil.rmtree(root)


def ensure_image() -> pathlib.Path:
    """Returns the directory with the files disk, kernel, initrd and key. The first call takes several minutes."""
    IMAGE.parent.mkdir(parents=True, exist_ok=True)
    with open(IMAGE.with_suffix(".lock"), "w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        if not IMAGE.exists():
            partial = IMAGE.with_suffix(".partial")
            shutil.rmtree(partial, ignore_errors=True)
            build(partial)
            partial.rename(IMAGE)
    return IMAGE
