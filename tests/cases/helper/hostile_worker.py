"""Runs as the user gpl, and sends the root helper what a compromised worker might. Exits with 0 if nothing works.

/srv/victim must be a directory that only root can enter. The caller checks that it has not changed.
"""
import os
import socket
import subprocess
import tempfile
import time

HOME = "/var/lib/gpl"
VERSION = subprocess.check_output(["gpl", "--version"], text=True).split()[1]
BUILD = f"{VERSION}+{os.stat('/usr/bin/gpl').st_size}"


def packet(*words):
    return "".join(f"{word}\0" for word in words).encode()


def pair():
    own, other = socket.socketpair(socket.AF_UNIX, socket.SOCK_SEQPACKET)
    own.settimeout(60)
    return own, other


def open_namespace(owner, *nodes, build=BUILD):
    own, other = pair()
    with other:
        socket.send_fds(connection, [packet("open", build, owner, *nodes)], [other.fileno()])
    return own, own.recv(4096).decode()


def ask(*words, files=()):
    socket.send_fds(namespace, [packet(*words)], files)
    return namespace.recv(4096).decode()


def counted(*words):
    return "".join(f"{len(word)}:{word}" for word in words)


def run(script):
    """Returns the errand's whole response, which contains the script's output."""
    own, other = pair()
    readable, writable = os.pipe()
    with own, other, tempfile.TemporaryFile("w") as request, open(readable) as response:
        request.write(counted(counted("PATH=/usr/bin:/bin"), "run", "50000", "sh", "-c", script))
        request.flush()
        socket.send_fds(own, [b"e"], [request.fileno(), writable])
        os.close(writable)
        assert ask("errand", files=[other.fileno()]).startswith("+")
        return response.read()


def status_without_capabilities(pid):
    deadline = time.monotonic() + 30
    while True:
        with open(f"/proc/{pid}/status") as file:
            if "CapPrm:\t0000000000000000" in (status := file.read()):
                return status
        assert time.monotonic() < deadline, status
        time.sleep(0.01)


def is_grafted(*words):
    """A process that has mounted has the guard as its child. Both must drop their capabilities unasked."""
    own, other = pair()
    with own, other:
        response = ask("guard", "always", *words, files=[other.fileno()])
        assert response.startswith("+"), response
        status_without_capabilities(response[1:])
        guards = subprocess.run(["pgrep", "-P", response[1:]], capture_output=True, text=True).stdout.split()
        assert all("NoNewPrivs:\t1" in status_without_capabilities(guard) for guard in guards)
        return bool(guards)


connection = socket.socket(socket.AF_UNIX, socket.SOCK_SEQPACKET)
connection.connect("/run/gpl-helper.sock")

for name in ("root", "0", "gpl", "local:0", "local:root", "user:root", "user:gpl", "user:daemon", "user:-s", "member:x",
             "gpl-10000000", "gpl-2194967296", "gpl--1", "", "x" * 300):
    assert open_namespace(name)[1].startswith("-"), name
for node in ("/etc/passwd", "/dev/nvidia0/../../etc/passwd", "../../etc"):
    assert open_namespace("gpl-0", node)[1].startswith("-"), node
assert open_namespace("gpl-0", build="other")[1].startswith("-")
for garbage in (b"open", b"\0" * 70000, packet("guard")):
    socket.send_fds(connection, [garbage], [0, 1, 2])

work = tempfile.mkdtemp(dir=HOME)
os.makedirs(f"{work}/lower")
os.makedirs(f"{work}/plain/work")
os.makedirs(f"{work}/linked")
os.makedirs(f"{work}/scratch/work")
for link in ("link", "plain/link", "linked/work", "scratch/overlay"):
    os.symlink("/srv/victim", f"{work}/{link}")
# The helper mounts the home directory of a reserved account by itself.
os.makedirs(f"{HOME}/accounts/2100000007")
os.symlink("/srv/victim", f"{HOME}/accounts/2100000007/home")
assert open_namespace("gpl-7")[1].startswith("-")

namespace, response = open_namespace("gpl-0")
assert response.startswith("+"), response
assert ask("writable", f"{work}/plain", f"{work}/plain") == "+0"
for request in [("writable", f"{work}/a", "/srv/victim"), ("writable", "/srv/victim", work),
                ("writable", f"{work}/a", f"{HOME}/../../../srv/victim"), ("writable", f"{work}/a", f"{work}/link"),
                ("writable", f"{work}/a", f"{work}/link/inner"), ("writable", f"{work}/plain/link/made", work),
                ("writable", f"{work}/plain/link", work), ("writable", f"{HOME}/.layers/lower", work),
                ("overlay", f"{work}/linked/work", f"{work}/lower"), ("overlay", f"{work}/link/inner", f"{work}/lower"),
                ("overlay", f"{work}/scratch/work", f"{work}/lower"),
                ("overlay", f"{work}/scratch/work", f"{work}/link"), ("guard",), ("exec", "/bin/sh")]:
    assert ask(*request).startswith("-"), request
for path in (f"{work}/plain/link/inner", f"{work}/plain/link"):
    namespace.send(packet("unmount", path))

plain = f"{work}/plain"
for request in [("errand", "always", plain, "/srv"), ("guard", "always", plain), ("guard", "never", plain, "/srv"),
                ("guard", "always", "/srv/victim", "/srv"), ("guard", "always", f"{HOME}/../../../etc", "/srv"),
                ("guard", "always", plain, "/"), ("guard", "always", plain, "srv"),
                ("guard", "always", plain, "/srv/.."), ("guard", "always", plain, "/srv", "kept")]:
    own, other = pair()
    with own, other:
        assert ask(*request, files=[other.fileno()]).startswith("-"), request
os.symlink("/proc", f"{plain}/proc")
os.symlink("/", f"{plain}/root")
for target in ("/srv", "/srv/victim/made", "/missing/project"):
    assert is_grafted(plain, target), target
for source, target in [(f"{plain}/link", "/srv"), (f"{plain}/link/inner", "/srv"), (f"{work}/lower", "/srv"),
                       (f"{plain}/root", "/missing/project"),
                       (plain, "/proc"), (plain, "/proc/missing"), (plain, "/sys/fs"), (plain, f"{plain}/proc")]:
    assert not is_grafted(source, target), (source, target)
for link in ("proc", "root"):
    os.remove(f"{plain}/{link}")

status = run("grep -E '^(Uid|Gid|Cap[IPEA]|NoNewPrivs)' /proc/$$/status; "
             f"ls {work}/plain; ls /srv/victim; ls {HOME}/.layers")
assert "Uid:" + "\t2100000000" * 4 in status and "Gid:" + "\t2100000000" * 4 in status, status
assert status.count(":\t0000000000000000") == 4 and "NoNewPrivs:\t1" in status, status
assert "link\nwork\n" in status and status.count("Permission denied") == 2, status
subprocess.run(["rm", "-r", work, f"{HOME}/accounts/2100000007"], check=True)
