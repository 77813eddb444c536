"""The Debian package and both units under a real systemd, in a Debian 13 container without a network."""
import os
import pathlib
import re
import shutil
import signal
import subprocess
import sys

import pytest
from conftest import ROOT

sys.path.append(str(ROOT / "tests" / "e2e"))
from container import CONFIGURATION, Container, poll  # noqa: E402


@pytest.fixture(scope="module")
def packages(tmp_path_factory):
    """A directory with gpl.deb, and newer.deb, which differs only in its version."""
    directory = tmp_path_factory.mktemp("packages")
    subprocess.run([ROOT / "scripts/package", ROOT / "build/gpl", directory], check=True)
    subprocess.run(["sh", "-ec", """mv gpl_*.deb gpl.deb; dpkg-deb --raw-extract gpl.deb newer
                                    sed -i '/^Version:/s/$/+1/' newer/DEBIAN/control; dpkg-deb -Znone --build newer"""],
                   cwd=directory, check=True)
    return directory


def init_of(nspawn):
    """Returns the host's PID of the container's systemd, or None if it has not started."""
    for child in pathlib.Path(f"/proc/{nspawn}/task/{nspawn}/children").read_text().split():
        try:
            if pathlib.Path(f"/proc/{child}/comm").read_text() == "systemd\n":
                return int(child)
        except (FileNotFoundError, ProcessLookupError):
            continue
    return None


@pytest.fixture
def booted(debian13, packages, tmp_path):
    """A running container. Its changes to the root file system are discarded."""
    if shutil.which("systemd-nspawn") is None:
        pytest.skip("systemd-nspawn is not installed")
    log = tmp_path / "console"
    state = tmp_path / "state"  # an overlay cannot be the source of an ID-mapped mount
    state.mkdir()
    # nspawn needs /run to be a tmpfs. systemd 257 does not boot with version 1 control groups.
    command = ["unshare", "--mount", "sh", "-ec", 'mount -t tmpfs none /run; exec "$@"', "sh",
               "systemd-nspawn", "--directory", debian13, "--volatile=overlay", "--private-network", "--register=no",
               "--keep-unit", "--link-journal=no", "--console=read-only", f"--bind-ro={packages}:/mnt",
               f"--bind={state}:/var/lib/gpl", "--boot"]
    with log.open("w") as console:
        nspawn = subprocess.Popen(command, env={**os.environ, "SYSTEMD_NSPAWN_UNIFIED_HIERARCHY": "1"},
                                  stdin=subprocess.DEVNULL, stdout=console, stderr=console)
    pid = None
    try:
        poll(lambda: nspawn.poll() is not None or init_of(nspawn.pid), "systemd-nspawn")
        if nspawn.poll() is not None:
            pytest.skip(f"systemd-nspawn cannot run here: {log.read_text().strip()}")
        pid = init_of(nspawn.pid)
        container = Container(pid)
        poll(lambda: container.run("systemctl is-system-running")[1] in ("running\n", "degraded\n"), "the boot", 120)
        container.configure_worker()
        yield container
    finally:
        if nspawn.poll() is None:
            os.kill(pid or nspawn.pid, signal.SIGKILL)
        nspawn.wait()


@pytest.fixture
def system(booted):
    booted.output("dpkg --install /mnt/gpl.deb")
    booted.add_user("member")
    return booted


def main_pid(system):
    return system.output("systemctl show --property=MainPID --value gpl-worker")


def finish(system, job):
    system.output("touch /run/gate")
    assert system.output(f"gpl wait {job}; gpl logs {job}", "member") == "before\nafter\n"


def test_a_member_runs_a_job_right_after_the_installation(system):
    script = """mkdir project; cd project; echo hello > in.txt
                gpl run --out out.txt -- sh -c 'id -un; tr a-z A-Z < in.txt > out.txt'; cat out.txt"""
    assert re.fullmatch(r"gpl-\d+\nHELLO\n", system.output(script, "member"))
    assert "not needed by the system worker" in system.output("gpl doctor", "member")
    assert system.output("systemd-analyze verify --man=no gpl-worker.service 2>&1") == ""


@pytest.mark.parametrize("command", [
    "dpkg --install /mnt/newer.deb",
    "systemctl restart gpl-worker",
    "systemctl kill --kill-whom=main --signal=KILL gpl-worker",
    "dpkg --remove gpl; dpkg --install /mnt/gpl.deb",
], ids=["upgrade", "restart", "crash", "reinstallation"])
def test_a_job_and_its_follower_survive(system, command):
    job = system.start_gated_job("member", "/run/gate")
    follower = system.start(f"gpl logs -f {job}", "member")
    assert follower.stdout.readline() == "before\n"
    before = main_pid(system)
    system.output(command)
    poll(lambda: main_pid(system) not in (before, "0\n"), "a new worker")
    finish(system, job)
    assert (follower.communicate(timeout=60)[0], follower.returncode) == ("after\n", 0)


def test_a_reload_executes_the_installed_binary_in_the_same_process(system):
    job = system.start_gated_job("member", "/run/gate")
    before = main_pid(system)
    system.output("cp /usr/bin/gpl /usr/bin/gpl.new; mv /usr/bin/gpl.new /usr/bin/gpl; systemctl reload gpl-worker")
    poll(lambda: main_pid(system) != before or system.run(f"test /proc/{before.strip()}/exe -ef /usr/bin/gpl")[0] == 0,
         "the new binary")
    finish(system, job)
    assert main_pid(system) == before


def test_an_upgrade_reports_limits_until_the_unit_of_the_jobs_has_them(system):
    def restrict(unit):
        system.output(f"""mkdir /etc/systemd/system/{unit}.d; cd /etc/systemd/system/{unit}.d
            printf '%s\\n' [Service] MemoryMax=4G CPUQuota=150% 'DeviceAllow=/dev/null rw' >limits.conf
            systemctl daemon-reload""")
    warning = "do not restrict jobs: CPUQuota= DeviceAllow= MemoryMax=."
    assert system.output("gpl doctor --units") == ""
    restrict("gpl-worker.service")
    assert warning in system.output("dpkg --install /mnt/newer.deb 2>&1")
    poll(lambda: system.run("gpl doctor")[0] == 0, "the restarted worker's connection to its keeper")
    assert warning in system.output("gpl doctor")
    restrict("gpl-helper@.service")
    assert system.output("gpl doctor --units") == ""


def test_an_upgrade_leaves_a_stopped_worker_stopped(system):
    system.output("systemctl stop gpl-worker; dpkg --install /mnt/newer.deb")
    code, _, err = system.run("gpl run -- true", "member")
    assert code == 125 and "systemctl start gpl-worker" in err


def test_a_purge_stops_the_worker_and_keeps_the_key(system):
    key = system.output("gpl status > /dev/null; cat /etc/gpl/cluster.key")
    system.output("dpkg --purge gpl")
    assert main_pid(system) == "0\n"
    assert system.output("find /etc/systemd /run -name 'gpl' -o -name 'gpl-worker.service'") == ""
    assert system.output("cat /etc/gpl/cluster.key") == key


def test_the_system_worker_joins_another_cluster(system):
    system.add_user("other", member=False)
    system.output(f"""mkdir -p .config/gpl; printf %s '{CONFIGURATION}' > .config/gpl/gpl.toml
                      gpl coordinator --listen 127.0.0.1:7500 --detach""", "other")
    system.output("gpl leave")
    poll(lambda: main_pid(system) == "0\n", "the worker's exit")
    system.output("""runuser -u other -- gpl key show | runuser -u gpl -- gpl key set
                     echo GPL_WORKER_OPTIONS=--join=127.0.0.1:7500 > /etc/default/gpl
                     systemctl restart gpl-worker""")
    assert system.output("mkdir project; cd project; gpl run --allow-pending -- id -un", "other").startswith("gpl-")


def test_the_units_run_from_the_tarball(booted):
    booted.output("""tar -C /usr/local --strip-components=1 -xf /mnt/gpl-*.tar.gz
                     systemd-sysusers; systemctl enable --now gpl-worker""")
    booted.add_user("member")
    assert booted.output("mkdir project; cd project; gpl run -- id -un", "member").startswith("gpl-")
    # Without libpam-systemd, nothing else tells the user's service manager where its runtime directory is.
    booted.output("""mkdir -p /etc/systemd/system/user@.service.d
                     printf '[Service]\\nEnvironment=XDG_RUNTIME_DIR=/run/user/%%i\\n' \\
                         > /etc/systemd/system/user@.service.d/runtime.conf
                     systemctl daemon-reload; systemctl start user@$(id -u member)""")
    booted.output("""mkdir -p .config/gpl; cp /etc/gpl/gpl.toml .config/gpl
                     XDG_RUNTIME_DIR=/run/user/$(id -u) systemctl --user enable --now gpl-worker""", "member")
    poll(lambda: booted.run("test -S .local/state/gpl/*/peer.sock", "member")[0] == 0, "the user's worker")
    assert booted.output("cd project; gpl run -- id -un", "member") == "member\n"
