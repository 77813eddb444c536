"""gpl init on containers that have the same private address, and only mapped ports."""
import json
import subprocess

import pytest
from conftest import eventually
from empty_servers import ALL, files_of_gpl, init, switch_off
from members import ok, refused
from rented import containers, link_keys, map_port
from sshd import SSH


def leader_of(machine):
    return json.loads(machine("status", "--json").stdout or "{}").get("leader")


@pytest.fixture(scope="module")
def three(gpl):
    with containers(gpl, 3) as (laptop, *servers):
        assert "linked lab3 to lab1 and lab2 through ssh" in init(laptop, *ALL)
        yield laptop, *servers


def test_files_pass_through_the_links_in_both_directions(three):
    laptop = three[0]
    (laptop.work / "input").write_bytes(bytes(range(256)) * 20_000)
    for route, name in zip(ALL, ("lab3", "lab1", "lab2")):
        ok(laptop, "run", "--peers", route, "--on", name, "--out", name, "--", "cp", "input", name)
        assert (laptop.work / name).read_bytes() == (laptop.work / "input").read_bytes()
    eventually(lambda: b"reach each other directly" in laptop("submit", "--nodes", "2", "--", "true").stderr)
    ok(laptop, "cancel", "all")


def test_the_key_of_a_link_can_do_nothing_else(three):
    _, lab1, lab2, _ = three
    [key] = lab2.state.glob("gpl/*/links/key")
    ssh = (SSH, "-F/dev/null", "-i", key, "-oStrictHostKeyChecking=no", "-oUserKnownHostsFile=/dev/null",
           "-oBatchMode=yes")
    login = f"ana@{lab1.host.v4}"
    assert lab2.command(*ssh, login, f"touch {lab1.home}/ran").returncode == 0
    assert not (lab1.home / "ran").exists()
    assert b"administratively prohibited" in lab2.command(*ssh, "-W", "127.0.0.1:22", login).stderr
    assert lab2.command(*ssh, "-oExitOnForwardFailure=yes", "-N", "-R0:127.0.0.1:22", login).returncode == 255


def test_the_links_return_without_the_laptop_and_survive_the_first_host(three):
    laptop, lab1, lab2, lab3 = three
    eventually(lambda: json.loads(ok(lab3, "status", "--json"))["voters"] == 3)
    laptop.net.pull_cable(laptop.host)
    for server in (lab1, lab2, lab3):
        server.sshd.drop_connections()
    assert ok(lab3, "run", "--on", "lab1", "--", "hostname") == "lab1"
    switch_off(lab1)
    eventually(lambda: leader_of(lab2) in ("lab2", "lab3"))
    assert ok(lab2, "run", "--on", "lab3", "--", "hostname") == "lab3"


def test_removal_takes_back_the_key_and_keeps_other_keys(gpl):
    with containers(gpl, 2) as (laptop, lab1, lab2):
        ok(type(lab1)(lab1.machine, "sh"), "-c", "mkdir ~/.ssh; printf '# mine' > ~/.ssh/authorized_keys")
        init(laptop, *ALL[:2])
        assert len(link_keys(lab1)) == 1
        init(laptop, "--remove", "ssh://lab2")
        assert (lab1.home / ".ssh/authorized_keys").read_text() == "# mine\n"
        assert files_of_gpl(lab2) == []


def test_a_public_address_needs_no_key(gpl):
    with containers(gpl, 2) as (laptop, lab1, lab2):
        map_port(lab1, 40001, 7457)
        assert "expected one of the hosts" in refused(laptop, "init", *ALL[:2], "--address", "lab9=x:1", code=2)
        assert "through ssh" not in init(laptop, *ALL[:2], "--address", f"lab1={lab1.host.v4}:40001")
        assert link_keys(lab1) == []
        ok(lab2, "worker", "restart")
        assert ok(laptop, "run", "--on", "lab2", "--", "hostname") == "lab2"


def test_a_host_that_cannot_be_linked_is_reported_and_leaves_no_key(gpl):
    with containers(gpl, 2) as (laptop, lab1, lab2):
        lab2.host.run("ip", "route", "add", "prohibit", lab1.host.v4, check=True, stdout=subprocess.DEVNULL)
        report = init(laptop, *ALL[:2], code=1)
        assert "cannot link lab2 to lab1 through ssh" in report and "the cluster works, but without lab2" in report
        assert link_keys(lab1) == []
        lab1.sshd.profile.write_text('case "$*" in *"links revoke"*) echo no space >&2; exit 1 ;; esac\n')
        assert "the unused key of lab2 may remain" in init(laptop, *ALL[:2], code=1)


def test_a_host_of_another_cluster_is_not_linked_and_an_unread_table_is_kept(gpl):
    with containers(gpl, 3) as (laptop, lab1, lab2, lab3):
        init(laptop, ALL[2])
        init(laptop, *ALL[:2])
        assert "different clusters" in init(laptop, *ALL[1:], code=1)
        assert link_keys(lab3) == []
        lab1.sshd.profile.write_text('case "$*" in *"links show"*) echo unreadable >&2; exit 1 ;; esac\n')
        assert "unreadable" in init(laptop, *ALL[:2], code=1)
