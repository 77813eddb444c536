"""A hub, and two machines behind separate NAT gateways that are 50 ms away from it."""
import contextlib
import os
import pathlib
import subprocess

import services
from capabilities import require
from conftest import eventually
from machines import machines
from members import ok

PROXY = ["/usr/bin/python3", pathlib.Path(__file__).with_name("delay_proxy.py")]
FETCH = ("import os, http.client as h; c = h.HTTPConnection(os.environ['GPL_SERVICE_WEB']); c.request('GET', '/');"
         "print(c.getresponse().status)")
PYTHON_WORK = """
import gpulayer, socket, sys
class Counter:
    count = 0
    def add(self):
        self.count += 1
        return self.count
print(gpulayer.function(on=sys.argv[1])(lambda data: (socket.gethostname(), len(data))).remote(bytes(3 << 20)))
with gpulayer.actor(on=sys.argv[1])(Counter).remote() as counter:
    print(counter.add.remote(), counter.add.remote())
"""


def move_behind(machine, gateway, hub):
    """Both private networks use the same addresses."""
    machine.host.ip("link", "del", "eth0")
    gateway.ip("link", "add", "lan", "type", "veth", "peer", "name", "eth0", "netns", machine.host.name)
    for host, device, address in ((gateway, "lan", "192.168.1.1/24"), (machine.host, "eth0", "192.168.1.2/24")):
        host.ip("address", "add", address, "dev", device)
        host.ip("link", "set", device, "up")
    machine.host.ip("route", "add", "default", "via", "192.168.1.1")
    gateway.setting("net.ipv4.ip_forward", 1)
    gateway.run("nft", "add table ip nat; add chain ip nat out { type nat hook postrouting priority 100; };"
                "add chain ip nat in { type nat hook prerouting priority -100; };"
                "add rule ip nat out oifname eth0 masquerade;"
                f"add rule ip nat in iifname lan ip daddr {hub.v4} tcp dport 7457 dnat to 192.168.1.1:7000", check=True)
    gateway.drop("input", "iifname", "eth0", "tcp", "flags", "==", "syn")
    assert gateway.start(*PROXY, "7000", f"{hub.v4}:7457", "0.05", stdout=subprocess.PIPE).stdout.readline()


@contextlib.contextmanager
def behind_nat(gpl):
    require("nat")
    with machines(gpl, 5, ["hub", "a", "b", "gate1", "gate2"], ipv6=False) as (hub, a, b, *gateways):
        for machine in (hub, a, b):
            machine.bash("mount -t tmpfs none /run/lock", check=True)
            machine.write_config("cpus = 2\n")
        hub.work_on()
        for machine, gateway in zip((a, b), gateways):
            move_behind(machine, gateway.host, hub.host)
            machine.take_key(hub)
            machine.work_on(f"--join={hub.host.v4}", wait=False)
        await_relay(a, b)
        yield hub, a, b


def await_relay(a, b):
    for machine, other in ((a, b), (b, a)):
        eventually(lambda: f"link to {other.name} is relayed by hub".encode() in machine("doctor").stdout, 40,
                   f"a relayed link on {machine.name}")


def run_every_workload(home, worker):
    data = os.urandom(3_000_000)
    (home.work / "input").write_bytes(data)
    on = ["--on", worker.name]
    assert ok(home, "run", *on, "--out", "copy", "--stdin", "--", "sh", "-c", "cp input copy; cat", input=b"in") == "in"
    assert (home.work / "copy").read_bytes() == data
    for name in ("input", "copy"):
        (home.work / name).unlink()
    assert sorted(ok(home, "run", *on, "--array", "1-3", "--", "echo", "task").split()).count("task") == 3
    job = ok(home, "submit", "--on", home.name, "--", "sh", "-c", "echo stage > mid")
    assert ok(home, "run", *on, "--data", f"{job}:mid", "--", "cat", "mid") == "stage"
    services.serve(home, *on)
    assert services.forward(home).get()["env"]["GPL_PEER"] == worker.name
    assert ok(home, "run", "--on", home.name, "--service", "web", "--", "/usr/bin/python3", "-S", "-c", FETCH) == "200"
    ok(home, "cancel", "--wait", "web")
    done = home.command("env", f"PYTHONPATH={ok(home, 'python', '--path')}", "/usr/bin/python3", "-c", PYTHON_WORK,
                        worker.name)
    assert done.stdout.decode().splitlines() == [f"('{worker.name}', {3 << 20})", "1 2"], done.stderr.decode()
