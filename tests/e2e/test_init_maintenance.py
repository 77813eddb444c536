"""gpl init --upgrade and --remove from a laptop, against real sshds. tests/upgrade starts from a real release."""
import json
import pathlib

import pytest
from conftest import NOBODY, eventually
from empty_servers import ALL, empty_servers, files_of_gpl, give_program, init, peer_of, provide, switch_off
from members import ok, refused
from test_init import SYSTEMCTL

TWO = ALL[:2]


@pytest.fixture
def lab(gpl):
    with empty_servers(gpl, 2) as (laptop, lab1, lab2):
        laptop.settings.unlink()
        init(laptop, *TWO)
        yield laptop, lab1, lab2


def test_an_upgrade_restarts_each_server_while_jobs_run(lab):
    laptop, *servers = lab
    jobs = [ok(laptop, "submit", "--on", each.name, "--", "sh", "-c",
               f"touch {each.home}/began; until [ -e {each.home}/gate ]; do sleep 0.05; done") for each in servers]
    eventually(lambda: all((each.home / "began").exists() for each in servers))
    assert init(laptop, "--upgrade").count("already runs") == 2
    give_program(laptop, laptop.program, b"another build")
    report = init(laptop, "--upgrade")
    assert report.count("upgraded lab") == 2
    for each in servers:
        assert each.program.read_bytes() == laptop.program.read_bytes()
        (each.home / "gate").touch()
    ok(laptop, "wait", *jobs)
    assert json.loads(ok(laptop, "status", "--json", "last"))["jobs"][0]["job"] == int(jobs[-1])


@pytest.mark.parametrize("command", [["coordinator"], ["worker", "--cpus=1"]])
def test_a_stopped_peer_returns_with_its_last_options(lab, command):
    laptop, _, lab2 = lab
    ok(lab2, "worker", "stop")
    ok(lab2, *command, "--detach")
    ok(lab2, "worker", "stop")
    assert "starting the worker on lab2" in init(laptop)
    assert pathlib.Path(f"/proc/{peer_of(lab2)}/cmdline").read_text().split("\0")[1:-1] == [*command, "--detach"]


def test_last_options_that_fail_are_reported_and_block_no_removal(lab):
    laptop, _, lab2 = lab
    ok(lab2, "worker", "stop")
    logs = lab2.home / "logs"
    logs.mkdir()
    logs.chmod(0o777)
    ok(lab2, "worker", "--log", str(logs / "log"), "--detach")
    ok(lab2, "worker", "stop")
    logs.rename(lab2.home / "moved")
    assert "did not start with its last options" in init(laptop, code=1)
    init(laptop, "--remove", "ssh://lab2")


def test_private_queues_block_neither_the_setup_nor_a_forced_removal(gpl):
    with empty_servers(gpl, 2) as (laptop, *servers):
        for machine in (laptop, *servers):
            provide(machine.bin, sbatch="exit 1")
            if machine is not laptop:
                machine.command("install", "-D", "-o", NOBODY, gpl, machine.program, check=True)
                machine.command("chown", "-R", NOBODY, machine.home, check=True)
            ok(machine, "wait", ok(machine, "submit", "--", "hostname"))
        assert "pass --peers private://" in init(laptop, *TWO)
        assert ok(laptop, "logs", "1") == "lab1"
        assert [ok(each, "logs", "--peers", "private://", "1") for each in (laptop, servers[1])] == ["laptop", "lab2"]
        assert "has a private queue here" in init(laptop, "--remove", "ssh://lab2", code=1)
        init(laptop, "--remove", "--force", "ssh://lab2")
        assert files_of_gpl(servers[1]) == [servers[1].program]


def test_an_upgrade_keeps_a_gpl_that_a_binary_cannot_replace(lab):
    laptop, _, lab2 = lab
    before = lab2.program.read_bytes()
    broken = laptop.work / "broken"
    broken.write_bytes(before[:4096])
    assert "nothing was upgraded" in init(laptop, "--upgrade", "--binary", broken, code=1)
    assert lab2.program.read_bytes() == before and [each.name for each in lab2.program.parent.iterdir()] == ["gpl"]
    assert ok(laptop, "run", "--on", "lab2", "--", "hostname") == "lab2"


def test_an_upgrade_changes_nothing_unless_every_host_is_ready(lab):
    laptop, lab1, lab2 = lab
    before = [(each.program.stat().st_ino, peer_of(each)) for each in (lab1, lab2)]
    give_program(laptop, laptop.program, b"another build")
    lab2.settings.write_text(lab2.settings.read_text() + "max_feature_level = 4\n")
    report = init(laptop, "--upgrade", code=1)
    assert "lab2: " in report and "max_feature_level" in report and "nothing was upgraded" in report
    assert [(each.program.stat().st_ino, peer_of(each)) for each in (lab1, lab2)] == before
    switch_off(lab2)
    assert "to upgrade without lab2" in init(laptop, "--upgrade", code=1)
    assert list(lab1.program.parent.iterdir()) == [lab1.program] and lab1.program.stat().st_ino == before[0][0]


def test_only_an_upgrade_accepts_a_host_of_an_earlier_release(lab):
    laptop, _, lab2 = lab
    real = lab2.program.rename(lab2.home / "real")
    for version, advice in (("99.0.0", "Upgrade gpl on this machine"), ("0.4.0", "Run 'gpl init --upgrade'")):
        provide(lab2.program.parent, gpl=f'if [ $1 = --version ]; then echo gpl {version}; else exec {real} "$@"; fi')
        for command in (["init"], ["init", "--remove"], ["peers", "add", "ssh://lab2"]):
            report = refused(laptop, *command)
            assert f"lab2 has gpl {version}" in report and advice in report
    assert "upgraded lab2" in init(laptop, "--upgrade")


def test_removal_deletes_everything_but_only_after_jobs_and_downloads(lab):
    laptop, lab1, lab2 = lab
    held = ok(laptop, "submit", "--label", "is=absent", "--allow-pending", "--", "true")
    assert "nothing was removed, because the cluster has 1 unfinished job" in init(laptop, "--remove", code=1)
    ok(laptop, "cancel", held)
    ok(laptop, "run", "--on", "lab2", "--out", "fetched", "--", "sh", "-c", "echo 1 > fetched")
    ok(laptop, "run", "--out", "", "--on", "lab1", "--", "sh", "-c", "echo weights > model")
    report = init(laptop, "--remove", code=1)
    assert "whose results may be the only copy" in report and "gpl remains on lab1," in report
    assert files_of_gpl(lab2) == []
    assert ok(laptop, "run", "--", "hostname") == "laptop"
    ok(lab1, "get", "--local", "last")
    assert (lab1.work / "model").read_text() == "weights\n"
    init(laptop, "--remove", "--force", "ssh://lab1")
    assert files_of_gpl(lab1) == []
    assert "job 1 ran on" in init(laptop, *TWO)


def test_an_interrupted_upgrade_and_removal_can_be_repeated(lab):
    laptop, lab1, lab2 = lab
    give_program(laptop, laptop.program, b"another build")
    # The first interruption leaves a copy on lab2, and the second one leaves lab2 with its old process.
    provide(lab2.bin, mv='case $2 in */gpl) exit 1;; esac; exec /bin/mv "$@"')
    assert "the upgrade is incomplete" in init(laptop, "--upgrade", code=1)
    provide(lab2.bin, mv='/bin/mv "$@"; exit 1')
    assert "copying" not in init(laptop, "--upgrade", code=1)
    (lab2.bin / "mv").unlink()
    assert init(laptop, "--upgrade").count("upgraded lab") == 2
    ok(lab1, "__service", "prepare-removal")
    ok(lab1, "leave")
    init(laptop, "--remove", "ssh://lab1")
    assert files_of_gpl(lab1) == []


def test_removal_is_refused_before_it_would_strand_a_job_or_a_worker(gpl):
    with empty_servers(gpl, 2) as (laptop, _, lab2):
        init(laptop, "--role", "worker", *TWO)
        assert "not upgrading lab2" in init(laptop, "--upgrade")
        assert "only machines with the role worker would remain: lab2" in init(laptop, "--remove", code=1)
        ok(laptop, "submit", "--on", "lab2", "--", "sh", "-c", f"touch {lab2.home}/began; exec sleep 600")
        eventually((lab2.home / "began").exists)
        assert "jobs are running on lab2" in init(laptop, "--remove", *TWO, code=1)
        init(laptop, "--remove", "--force", *TWO)
        assert files_of_gpl(lab2) == []


def test_one_server_is_removed_with_its_service_and_can_return(lab):
    laptop, _, lab2 = lab
    unit = lab2.config / "systemd/user/gpl-worker.service"
    lab2.command("install", "-D", "-o", "nobody", "/dev/null", unit, check=True)
    lab2.command("chown", "-R", "nobody", lab2.config, check=True)
    provide(lab2.bin, systemctl='[ "$2" != start ]')
    init(laptop, "--remove", "ssh://lab2")
    assert files_of_gpl(lab2) == []
    assert ok(laptop, "peers", "--quiet") == "lab1" and '\npeers = ["ssh://lab1"]' in laptop.settings.read_text()
    provide(lab2.bin, systemctl="exit 1")
    init(laptop, *TWO)
    assert ok(laptop, "run", "--on", "lab2", "--", "hostname") == "lab2"


def test_a_lingering_mark_that_cannot_be_created_is_reported(gpl):
    with empty_servers(gpl, 1) as (laptop, lab1):
        init(laptop, "ssh://lab1")
        [state] = {path.parent for path in lab1.base.glob("state/gpl/*/peer.sock")}
        ok(lab1, "worker", "stop")
        (state / "lingering").mkdir()
        provide(lab1.bin, systemctl=SYSTEMCTL, loginctl="install -D /dev/null /var/lib/systemd/linger/ana")
        report = init(laptop, "ssh://lab1")
        assert "lab1: the worker survives logout and reboot" in report
        assert f"warning: cannot create {state}/lingering" in report and "loginctl disable-linger" in report


def test_the_next_command_says_how_to_continue_without_the_first_server(lab):
    laptop, lab1, _ = lab
    eventually(lambda: "on two machines" in ok(laptop, "status"), 30)
    switch_off(lab1)
    advice = "lab1 is unreachable. Start it, or run 'gpl peers recover'"
    eventually(lambda: advice in ok(laptop, "status"), 30)
    assert "lab2 is now the leader" in refused(laptop, "peers", "recover", code=0)
    assert ok(laptop, "run", "--", "hostname") == "lab2"
    assert "the cluster works, but without lab1" in init(laptop, code=1)
    assert "nothing was removed" in init(laptop, "--remove", code=1)
    init(laptop, "--remove", "--force", "ssh://lab1", code=1)
    assert '\npeers = ["ssh://lab2"]' in laptop.settings.read_text()


def test_a_colleague_learns_of_the_cluster_that_exists(gpl):
    with empty_servers(gpl, 1) as (laptop, lab1):
        own = {"XDG_CONFIG_HOME": f"{lab1.base}/root-config", "XDG_STATE_HOME": f"{lab1.base}/root-state"}
        lab1.command(gpl, "worker", "--detach", "--listen", "127.0.0.1:7500", env=own, check=True)
        report = init(laptop, "ssh://lab1")
        assert "a cluster of root already runs here" in report and "who could read the files" in report
