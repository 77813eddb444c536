"""Upgrades of running peers of the last release, whose binary tests/upgrade/run builds."""
import contextlib
import pathlib
import shlex
import subprocess
import tempfile

import pytest
from conftest import NOBODY, ROOT, eventually
from empty_servers import ALL, empty_servers, give_program, init
from gates import Gate
from machines import machines
from members import ok, refused
from packages import package_binary, released_binary, released_package
from system_worker import private_system
from workload import OLD, Workload, told


@pytest.fixture
def old():
    return str(released_binary())


def assert_names_upgrade(done, new):
    message = done.stderr.decode()
    assert done.returncode != 0 and OLD in message and new in message, message
    assert any(word in message.lower() for word in ("upgrade", "install", "restart")), message


def test_gpl_init_upgrades_three_busy_peers(gpl, old):
    new = subprocess.check_output([gpl, "--version"], text=True).split()[1]
    with empty_servers(old, 3) as (laptop, *servers):
        laptop.settings.unlink()
        init(laptop, *ALL, timeout=120)
        for server in servers:
            server.shell = lambda script, host=server: host.bash(script, check=True).stdout.decode()
        workload = Workload(servers)

        give_program(laptop, gpl)
        assert_names_upgrade(laptop("status"), new)
        assert "Run 'gpl init --upgrade'" in init(laptop, code=1)
        assert "lab3 would lose contact" in init(laptop, "--upgrade", *ALL[:2], code=1, timeout=120)
        assert {ok(server, "--version") for server in servers} == {f"gpl {OLD}"}
        assert init(laptop, "--upgrade", timeout=120).count("upgraded lab") == 3
        workload.finish()

        give_program(laptop, old)
        assert_names_upgrade(laptop("status"), new)
        give_program(laptop, gpl)
        laptop.command("install", "-o", NOBODY, old, laptop.home / "old", check=True)
        assert f"the binary is gpl {OLD}" in init(laptop, "--upgrade", "--binary", laptop.home / "old", code=1)


class PackagedHost:
    """Runs dpkg and the real maintainer scripts. What those ask of systemd is recorded, and then done from here."""

    def __init__(self, name, system):
        self.name, self.system, self.shell = name, system, system.output
        self.shell("""cd /usr/local/bin; printf '#!/bin/sh\\n' > systemctl
                      printf '#!/bin/sh\\necho $1 > /run/action\\n' > deb-systemd-invoke
                      chmod +x systemctl deb-systemd-invoke""")

    def __call__(self, *words, **_):
        code, out, err = self.system.run("cd $(mktemp -d); " + shlex.join(["gpl", *words]))
        return subprocess.CompletedProcess(words, code, out.encode(), err.encode())

    def install(self, package):
        """Returns the action for the worker's unit, or "", and dpkg's messages."""
        messages = self.shell(f"mkdir -p /run/systemd/system; : > /run/action; dpkg -i {package} 2>&1; "
                              "rm -r /run/systemd")
        return self.shell("cat /run/action").strip(), messages

    def restart(self):
        self.system.output("gpl worker stop", "gpl")
        self.system.output("env XDG_CONFIG_HOME=/etc XDG_STATE_HOME=/var/lib setsid -f gpl worker "
                           ">> ~/worker.log 2>&1 < /dev/null", "gpl")


def test_packages_upgrade_three_busy_peers_one_at_a_time(gpl, tmp_path_factory):
    with contextlib.ExitStack() as stack:
        # Each system has its own /tmp.
        directory = pathlib.Path(stack.enter_context(tempfile.TemporaryDirectory(dir="/var/tmp")))
        released = released_package(directory)
        current = package_binary(pathlib.Path(gpl), ROOT / "share", OLD + "+1", directory / "gpl.deb")
        lab = stack.enter_context(machines(gpl, 3))
        hosts = lab1, lab2, lab3 = [PackagedHost(each.name, stack.enter_context(
            private_system(tmp_path_factory.mktemp("system"), "/dev/null", each))) for each in lab]
        for host in hosts:
            assert host.install(released)[0] == "start"
            if host is not lab1:
                key = lab1.system.output("gpl key show", "gpl")
                host.system.output(f"echo {shlex.quote(key.strip())} | gpl key set", "gpl")
            host.system.start_worker(options="" if host is lab1 else f"--join={lab[0].host.v4}")
        workload = Workload(hosts)

        action, messages = lab3.install(current)
        assert action == "" and f": {workload.leased} and {workload.service}\n" in messages, messages
        assert "systemctl restart gpl-worker" in messages

        assert lab1.install(current)[0] == "try-restart"
        lab1.restart()
        # The old peers still run jobs, and the new peer creates no cluster of its own.
        assert ok(lab2, "run", "--priority", "9", "--on", "lab2", "--", "echo", "between") == "between"
        assert b"no leader" in lab1("status", "--json").stderr

        assert lab2.install(current)[0] == "try-restart"
        lab2.restart()
        lab3.restart()
        workload.finish()


@pytest.mark.parametrize("commands", [["restart"], ["stop", "--detach"]], ids="-".join)
@pytest.mark.parametrize("kind", ["worker", "private queue"])
def test_the_new_binary_replaces_a_single_busy_peer(run, gpl, old, kind, commands):
    run.gpl = old
    if kind == "worker":
        ok(run, "worker", "--detach")
    gate = Gate(run)
    job = ok(run, "submit", "--", "sh", "-c", f"echo before; {gate.wait}; echo after | tee made")
    queued = ok(run, "submit", "--after", job, "--", "echo", "queued")
    eventually(lambda: ok(run, "logs", job) == "before")
    # A waiting client starts its own version of a private queue whenever that is gone.
    waiter = run.start("wait", job) if commands == ["restart"] else None
    run.gpl = gpl
    try:
        assert "gpl worker restart" in refused(run, "status", code=125)
        # The next command starts a private queue.
        for command in commands if kind == "worker" else commands[:1]:
            ok(run, "worker", command)
        ok(run, "wait", ok(run, "submit", "--", "true"))
        assert told(run, "status", job)["jobs"][0]["state"] == "running"
        if waiter:
            assert b"0.4.0" in waiter.communicate(timeout=60)[1] and waiter.returncode != 0
        if kind == "worker":
            ok(run, "worker", "stop")
            assert b"newer version" in run.command(old, "worker", "--detach").stderr
            ok(run, "worker", "--detach")
        gate.open()
        ok(run, "wait", job, queued)
        assert [ok(run, "logs", each) for each in (job, queued)] == ["before\nafter", "queued"]
        ok(run, "get", job)
        assert (run.work / "made").read_text() == "after\n"
    finally:
        gate.open()
        run("worker", "stop")
