"""gpl init, as an ordinary user, against real sshds on hosts that share no files. systemd is a stand-in."""
import contextlib
import filecmp
import os
import shutil

import pytest
from conftest import NOBODY, eventually
from machines import machines
from members import ok, refused
from sshd import Sshd
from system_worker import private_system

SYSTEMCTL = """unit=$XDG_CONFIG_HOME/systemd/user/gpl-worker.service
case $2 in
start) eval "$(sed -n 's/^Environment=/export /p; s/^ExecStart=//p' $unit) --detach" ;;
is-*) [ -e $unit ] && echo ${2#is-} ;;
esac"""
ALL = ("ssh://lab1", "ssh://lab2", "ssh://lab3")


def provide(directory, **scripts):
    for name, text in scripts.items():
        (directory / name).write_text(f"#!/bin/sh\n{text}\n")
        (directory / name).chmod(0o755)


class User:
    """Runs gpl on a machine without root."""

    def __init__(self, machine, program):
        self.machine, self.program, self.settings = machine, program, machine.config / "gpl/gpl.toml"

    def __getattr__(self, name):
        return getattr(self.machine, name)

    def __call__(self, *words, **options):
        return self.command("setpriv", f"--reuid={NOBODY}", f"--regid={NOBODY}", "--clear-groups", self.program, *words,
                            **options)


@contextlib.contextmanager
def empty_servers(gpl, count):
    with machines(gpl, count + 1, names=["laptop", "lab1", "lab2", "lab3"]) as hosts:
        laptop, *servers = hosts
        for host in hosts:
            (host.bin / "gpl").unlink()
            host.env["PATH"] = f"{host.bin}:/usr/bin:/bin"
            host.write_config("mdns = false\n")
            provide(host.bin, systemctl="exit 1", loginctl="exit 1", busctl="exit 1")
            host.bash("mount -t tmpfs -o mode=755 none /run && mkdir -m 1777 /run/lock && "
                      "mount -t tmpfs none /var/lib", check=True)
            for other in set(hosts) - {host}:
                host.hide(other)
        for server in servers:
            directory = Sshd(server).admit(laptop, "User ana").directory
            for name, line in (("passwd", f"ana:x:{NOBODY}:{NOBODY}::{server.home}:{directory}/shell\n"),
                               ("shadow", "ana:*:::::::\n")):
                (directory / name).write_text(line + (directory / name).read_text())
        shutil.copy(gpl, laptop.bin / "gpl")
        for host in hosts:
            host.command("chown", "-R", str(NOBODY), *set(host.base.iterdir()) - {host.base / "sshd"}, check=True)
        yield [User(laptop, laptop.bin / "gpl"), *(User(each, each.home / ".local/bin/gpl") for each in servers)]


def init(laptop, *words, code=0, **options):
    return refused(laptop, "init", *words, code=code, **options)


@pytest.fixture(scope="module")
def lab(gpl):
    """lab1 allows lingering, lab2 forbids it, and lab3 has no service manager."""
    with empty_servers(gpl, 3) as (laptop, lab1, lab2, lab3):
        provide(lab1.bin, systemctl=SYSTEMCTL, loginctl="install -D /dev/null /var/lib/systemd/linger/ana")
        provide(lab2.bin, systemctl=SYSTEMCTL, busctl="echo b true")
        lab2.bash("mkdir -p /run/systemd/system", check=True)
        laptop.settings.unlink()
        laptop.report = init(laptop, *ALL)
        yield laptop, lab1, lab2, lab3


@pytest.fixture
def laptop(lab):
    laptop = lab[0]
    before = laptop.settings.read_text()
    yield laptop
    laptop.settings.write_text(before)


def test_empty_servers_become_the_default_cluster(laptop):
    assert "job 1 ran on lab" in laptop.report
    assert ok(laptop, "run", "--on", "lab3", "--", "sh", "-c", "echo $(id -un) $(hostname)") == "ana lab3"
    eventually(lambda: "learner" not in ok(laptop, "peers"), 30)


def test_each_host_reports_whether_it_survives(laptop):
    for line in ("lab1: the worker survives logout and reboot", "lab2: the worker and its jobs end at logout",
                 "sudo loginctl enable-linger ana", "lab3: the worker survives logout. It does not start at boot"):
        assert line in laptop.report


def test_the_queue_continues_while_the_laptop_is_offline(lab):
    laptop, lab1, lab2, _ = lab
    gate = lab2.home / "gate"
    first = ok(laptop, "submit", "--on", "lab2", "--", "sh", "-c", f"until [ -e {gate} ]; do sleep 0.05; done")
    (laptop.work / "input").write_text("from the laptop")
    second = ok(laptop, "submit", "--on", "lab3", "--after", first, "--", "cp", "input", "result")
    laptop.net.pull_cable(laptop.host)
    gate.touch()
    ok(lab1, "wait", second)
    laptop.net.plug_cable(laptop.host)
    ok(laptop, "get", "last")
    assert (laptop.work / "result").read_text() == "from the laptop"


def test_jobs_find_programs_in_local_bin(lab):
    for server in lab[1:3]:
        provide(server.home / ".local/bin", mine="hostname")
        assert ok(lab[0], "run", "--on", server.name, "--", "mine") == server.name


def test_devices_shows_other_machines(laptop):
    table = ok(laptop, "devices", "--on", "lab2")
    assert table.startswith("lab2 ") and "\nsystem " in table
    assert ok(laptop, "devices").startswith("laptop ")
    assert ok(laptop, "devices", "--peers", "ssh://lab1").count("ENVIRONMENT") == 3
    assert '"lab3"' in ok(laptop, "devices", "--on", "lab3", "--json")
    for words in (["--on", "lab9"], ["--on", "lab1", "--probe", "torch"], ["--peers", "ssh://lab1", "--json"]):
        refused(laptop, "devices", *words, code=2)


def test_a_job_of_another_route_is_named_but_not_selected(laptop):
    assert "was submitted as ana@lab1" in refused(laptop, "cancel", "--peers", "ssh://lab2", "gpl-init", code=2)


def test_a_laptop_with_a_key_keeps_its_identity(lab, laptop):
    ok(laptop, "key", "set", input=ok(lab[1], "key", "derive", "client").encode())
    settings = f'peers = ["{lab[1].host.v4}"]\n'
    laptop.settings.write_text(settings)
    job = ok(laptop, "submit", "--", "true")
    init(laptop, "ssh://lab1")
    assert laptop.settings.read_text() == settings
    assert f"job {job} was submitted as nobody@laptop" in laptop("logs", "--peers", "ssh://lab3", "last").stderr.decode()
    laptop.settings.with_name("cluster.key").unlink()


def test_the_configuration_loses_nothing(laptop):
    head, tail = "# mine\nnotify = '''\npeers = [\"x\"]\n'''\n\n", 'mdns = false\n[labels]\npeers = "y"'
    target = laptop.settings.rename(laptop.home / "dotfile")
    laptop.settings.symlink_to(target)
    target.write_text(head + '"peers" = [ # ]\n  "127.0.0.1:1",\n] # old\n' + tail)
    target.chmod(0o440)
    assert 'set this there: peers = ["ssh://lab1"]' in init(laptop, "ssh://lab1", code=1)
    target.chmod(0o640)
    assert "overrides gpl.toml" in init(laptop, "ssh://lab1", env={"GPL_PEERS": "127.0.0.1:1"})
    assert target.read_text() == head + '# "peers" = [ # ]\n#   "127.0.0.1:1",\n# ] # old\npeers = ["ssh://lab1"]\n' + tail
    assert target.stat().st_mode & 0o777 == 0o640


def test_repeating_it_starts_stopped_workers_and_changes_nothing_else(lab):
    laptop, lab1, _, _ = lab
    unit = lab1.config / "systemd/user/gpl-worker.service"
    unit.write_text(unit.read_text().replace('" worker', '" worker --cpus=1'))
    before = unit.read_text(), laptop.settings.read_text()
    ok(lab1, "worker", "stop")
    report = init(laptop, *reversed(ALL))
    assert "starting the worker on lab1" in report and "copying" not in report
    assert (unit.read_text(), laptop.settings.read_text()) == before


def test_obstacles_are_reported_and_the_rest_is_set_up(gpl):
    with empty_servers(gpl, 2) as (laptop, lab1, lab2):
        provide(lab1.bin, uname="[ $1 = -n ] && echo lab1 || echo Darwin arm64")
        assert "--binary FILE" in init(laptop, "ssh://lab1", code=1)
        (lab1.bin / "uname").unlink()
        assert "is not gpl" in init(laptop, "--binary", "/bin/true", "ssh://lab1", code=1)
        mac, linux = laptop.home / "mac", laptop.home / "linux"
        mac.write_bytes(bytes.fromhex("cffaedfe0c000001"))
        linux.write_bytes(laptop.program.read_bytes() + b"another build")
        lab2.settings.write_text('listen = "127.0.0.1:x"\n')
        assert "but without lab2" in init(laptop, "--binary", mac, "--binary", linux, *ALL[:2], code=1)
        assert filecmp.cmp(linux, lab1.program, shallow=False)
        assert ok(laptop, "run", "--", "hostname") == "lab1"

        lab2.bash(f"rm -r {lab2.state}/gpl; echo 'mdns = false' > {lab2.settings}", check=True)
        ok(lab2, "coordinator", "--detach")
        assert "different clusters" in init(laptop, *ALL[:2], code=1)
        report = init(laptop, "ssh://lab2")
        assert "no first job" in report and "pass --peers ssh://lab1" in report
        ok(laptop, "worker", "--detach")
        assert "this machine's own worker" in init(laptop, "ssh://lab2", code=1)


def test_a_system_worker_is_used_and_never_shadowed(gpl, tmp_path):
    with private_system(tmp_path, gpl) as system:
        system.output("install payload /usr/bin/gpl; useradd --system --user-group --home-dir /var/lib/gpl gpl")
        system.configure_worker()
        system.add_user("ana")
        system.add_user("client", member=False)
        system.start_worker()
        key = system.output("ssh-keygen -q -t ed25519 -N '' -f ~/.ssh/id_ed25519; cat .ssh/*.pub\n"
                            "echo StrictHostKeyChecking accept-new > .ssh/config; chmod 600 .ssh/config", "client")
        system.output(f"umask 077; mkdir .ssh; echo '{key}' > .ssh/authorized_keys", "ana")
        system.output("usermod -p '*' ana; ssh-keygen -q -t ed25519 -N '' -f host; mkdir /run/sshd\n"
                      "/usr/sbin/sshd -f /dev/null -h /root/host -o ListenAddress=127.0.0.1")
        eventually(lambda: system.run("test -e /run/sshd.pid")[0] == 0)
        command = "gpl init ssh://ana@127.0.0.1 2>&1"
        report = system.output(command, "client")
        assert "job 1 ran on" in report and "the system worker survives logout" in report
        system.output("gpl worker stop", "gpl")
        assert "sudo systemctl start gpl-worker" in system.run(command, "client")[1]


@pytest.mark.parametrize("words, message", [
    ([], "gpl worker --detach"), (["lab1"], "does not start with ssh://"), (["ssh://lab1"] * 65, "at most 64"),
    (["--role", "user", "ssh://lab1"], "worker or admin"), (["--binary", "missing", "ssh://lab1"], "cannot read"),
    (["--binary", os.devnull, "ssh://lab1"], "not a Linux or macOS program")])
def test_bad_arguments_are_usage_errors(laptop, words, message):
    assert message in init(laptop, *words, code=2)
