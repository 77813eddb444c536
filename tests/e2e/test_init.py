"""gpl init, as an ordinary user, against real sshds on hosts that share no files. systemd is a stand-in."""
import os

import pytest
from conftest import eventually
from members import ok, refused
from empty_servers import ALL, empty_servers, init, provide

SYSTEMCTL = """unit=$XDG_CONFIG_HOME/systemd/user/gpl-worker.service
case $2 in
start) eval "$(sed -n 's/^Environment=/export /p; s/^ExecStart=//p' $unit) --detach" ;;
is-*) [ -e $unit ] && echo ${2#is-} ;;
esac"""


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


def test_a_job_of_another_device_is_named_but_not_selected(laptop):
    other = {"XDG_STATE_HOME": str(laptop.state / "other"), "GPL_PEERS": "ssh://lab2"}
    assert "was submitted as ana@lab1" in refused(laptop, "cancel", "gpl-init", code=2, env=other)


def test_a_laptop_with_a_key_keeps_its_identity(lab, laptop):
    ok(laptop, "key", "set", input=ok(lab[1], "key", "derive", "client").encode())
    settings = f'peers = ["{lab[1].host.v4}"]\n'
    laptop.settings.write_text(settings)
    init(laptop, "ssh://lab1")
    assert laptop.settings.read_text() == settings
    job = ok(laptop, "submit", "--", "true")
    assert ok(laptop, "status", "--peers", "ssh://lab3", "last").startswith(f"job {job}:")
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
    edited = '# "peers" = [ # ]\n#   "127.0.0.1:1",\n# ] # old\npeers = ["ssh://lab1"]\n'
    assert target.read_text() == head + edited + tail
    assert target.stat().st_mode & 0o777 == 0o640


def test_repeating_it_starts_stopped_workers_and_changes_nothing_else(lab):
    laptop, lab1, _, _ = lab
    unit = lab1.config / "systemd/user/gpl-worker.service"
    unit.write_text(unit.read_text().replace('" worker', '" worker --cpus=1'))
    before = unit.read_text(), laptop.settings.read_text()
    ok(lab1, "worker", "stop")
    report = init(laptop, *(url.removeprefix("ssh://") for url in reversed(ALL)))
    assert "starting the worker on lab1" in report and "copying" not in report
    assert (unit.read_text(), laptop.settings.read_text()) == before


def test_without_hosts_it_starts_the_configured_ones_and_runs_no_job(lab, laptop):
    last = ok(laptop, "submit", "--", "true")
    ok(lab[3], "worker", "stop")
    assert "starting the worker on lab3" in init(laptop)
    assert f"job {last}" in ok(laptop, "status", "last").lower()
    assert "GPL_PEERS overrides" in init(laptop, "--remove", code=2, env={"GPL_PEERS": "ssh://other"})
    laptop.settings.write_text("")
    assert "gpl worker --detach" in init(laptop, code=2)


def test_an_invitation_says_whose_account_runs_the_guests_jobs(lab):
    for inviter in lab[:2]:
        assert b"jobs of bob will run in your account" in inviter("invite", "bob", check=True).stderr
    assert b"your account" not in lab[0]("invite", "eve", "--role", "observer", check=True).stderr


def test_an_administrator_with_a_ticket_is_warned_too(laptop):
    laptop("join", input=ok(laptop, "invite", "ada", "--role", "admin").encode(), check=True)
    laptop.settings.write_text("")
    assert b"jobs of bob will run in your account" in laptop("invite", "bob", check=True).stderr
    ok(laptop, "leave")


def test_joining_says_where_jobs_go(laptop):
    def join(name):
        ticket = ok(laptop, "invite", "--peers", "ssh://lab1", name)
        message = laptop("join", input=ticket.encode(), check=True).stderr.decode()
        ok(laptop, "leave")
        return message
    assert "your jobs still go to ssh://lab1" in join("carol")
    laptop.settings.write_text("")
    assert "commands now go to this cluster" in join("dave")


@pytest.mark.parametrize("words, message", [
    (["--force"], "only to --remove"), (["--remove", "--upgrade"], "cannot be combined"),
    (["--remove", "--force"], "name the hosts"), (["http://lab1"], "does not start with ssh://"),
    (["ssh://lab1"] * 65, "at most 64"),
    (["--role", "user", "ssh://lab1"], "worker or admin"), (["--binary", "missing", "ssh://lab1"], "cannot read"),
    (["--binary", os.devnull, "ssh://lab1"], "not a Linux or macOS program")])
def test_bad_arguments_are_usage_errors(laptop, words, message):
    assert message in init(laptop, *words, code=2)
