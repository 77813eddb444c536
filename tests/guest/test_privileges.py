"""Privilege separation and upgrades, under systemd."""
import pathlib
import subprocess

from machine import poll

ROOT = pathlib.Path(__file__).resolve().parents[2]
GATED = "echo before; id -un; until [ -e /srv/gate ]; do sleep 0.5; done; echo after"


def start_gated(guest):
    number = guest.out(f"cd $(mktemp -d); gpl submit -- sh -c '{GATED}'", "alice").strip()
    poll(lambda: "gpl-" in guest.out(f"gpl logs {number}"), "the job's start")
    return number


def finish_gated(guest, number):
    before, _, after = guest.out(f"touch /srv/gate; gpl wait {number}; gpl logs {number}; rm /srv/gate").split()
    assert (before, after) == ("before", "after")


def capabilities(guest):
    """Of every process of the user gpl, including guards."""
    lines = guest.out("for pid in $(pgrep -U gpl); do grep -h '^Cap[IPEA]' /proc/$pid/status || true; done")
    return {int(value, 16) for value in lines.split()[1::2]}


def test_only_the_helper_is_privileged_and_a_restart_leaves_jobs_alone(guest):
    number = start_gated(guest)
    assert capabilities(guest) == {0}
    assert "gpl-namespace" not in guest.out("ss -tuanp") and "gpl-helper" not in guest.out("ss -tuanp")
    guest.run("systemd-analyze verify --man=no gpl-worker.service gpl-helper.socket; systemctl restart gpl-worker")
    guest.await_worker()
    # systemd 258 cannot restart a service that has enabled controllers.
    assert guest.out("cat /sys/fs/cgroup/system.slice/gpl-worker.service/cgroup.subtree_control").strip() == ""
    finish_gated(guest, number)


def test_the_account_gpl_gets_nothing_from_the_helper(guest):
    listing = "find /srv/victim -printf '%p %u %m %C@\\n'"
    before = guest.out(f"mkdir -p /srv/victim/inner; chmod 700 /srv/victim; {listing}")
    guest.run("python3 -", "gpl", stdin=(ROOT / "tests/cases/helper/hostile_worker.py").read_text())
    assert guest.out(listing) == before
    assert not guest.succeeds("kill $(pgrep -x gpl-helper)", "gpl")


def test_the_package_upgrades_a_running_release_without_losing_a_job(booted, released_deb, deb):
    booted.reset(released_deb)
    number = start_gated(booted)
    booted.install(deb)
    booted.await_worker()
    assert booted.out("cd $(mktemp -d); gpl run -- id -un", "alice").startswith("gpl-")
    finish_gated(booted, number)
    poll(lambda: booted.out("pgrep -cx gpl-keeper").strip() == "1", "the end of the old keeper")


def test_a_copy_of_a_unit_with_capabilities_fails_with_the_step_that_fixes_it(guest):
    unit = subprocess.check_output(["git", "show", "cdfc4db0:share/systemd/system/gpl-worker.service.in"], cwd=ROOT)
    guest.put("/etc/systemd/system/gpl-worker.service", unit.replace(b"@GPL_PROGRAM@", b"/usr/bin/gpl"))
    try:
        guest.run("systemctl stop gpl-worker gpl-helper.socket; systemctl daemon-reload; systemctl start gpl-worker")
        poll(lambda: guest.succeeds("systemctl is-failed gpl-worker"), "the refusal")
        assert "systemctl revert gpl-worker" in guest.out("journalctl -u gpl-worker")
    finally:
        guest.run("systemctl revert gpl-worker; systemctl restart gpl-worker")
    guest.await_worker()
    finish_gated(guest, start_gated(guest))
