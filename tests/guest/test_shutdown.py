"""Real reboots: a job's last save, and a rootless worker that returns."""
import pytest
from machine import poll

# The save takes longer than the default grace period.
TRAIN = """[ "$GPL_ATTEMPT" = 1 ] || { echo "resumed from $(cat ck/state)"; exit; }
trap 'echo SIGTERM; sleep 12; echo last >ck/state; echo last >/srv/nfs/last; exit 0' TERM
mkdir ck; echo early >ck/state; echo ready; sleep 3000 & wait
"""


def start_training(guest, user):
    job = guest.out("mkdir -p work && cd work && cat >train.sh && "
                    "gpl submit --on-loss restart --checkpoint ck --grace 60s -- sh train.sh",
                    user, stdin=TRAIN).strip()
    poll(lambda: "ready" in guest.out(f"gpl logs {job}", user, check=False), "the job to start")
    return job


def check_resumed(guest, user, job, exported):
    guest.run(f"gpl wait {job}", user)
    log = guest.out(f"gpl logs {job}", user)
    assert log.count("SIGTERM") == 1 and "resumed from last" in log, log
    assert guest.out(f"cat {exported}/last") == "last\n"


@pytest.mark.parametrize("before", ["restart", "stop"])
def test_a_reboot_lets_a_job_save_to_nfs_and_keeps_its_checkpoint(guest, before):
    exported = guest.mount_nfs("/srv/nfs")
    job = start_training(guest, "alice")
    guest.run(f"systemctl {before} gpl-worker")
    if before == "restart":
        guest.await_worker()
        assert guest.out(f"gpl logs {job}", "alice") == "ready\n"
    guest.reboot()
    guest.await_worker()
    check_resumed(guest, "alice", job, exported)


def test_an_installed_rootless_worker_returns_after_a_reboot_and_resumes_its_job(guest):
    exported = guest.mount_nfs("/srv/nfs")
    # Without polkit, only root can enable lingering.
    guest.run("loginctl enable-linger bob")
    guest.put("/tmp/gpl.toml", 'mdns = false\nlisten = "127.0.0.1:7460"\n')
    guest.login("install -D -m 600 /tmp/gpl.toml .config/gpl/gpl.toml && gpl worker install --log 'a b%h$x.log'", "bob")
    assert guest.succeeds("test -e 'a b%h$x.log'", "bob")
    job = start_training(guest, "bob")
    guest.login("gpl worker install", "bob")
    guest.reboot()
    poll(lambda: guest.succeeds("ss -Hltn | grep -q 127.0.0.1:7460"), "the rootless worker")
    check_resumed(guest, "bob", job, exported)
    guest.login("gpl worker uninstall", "bob")
    assert not guest.succeeds("ss -Hltn | grep -q 127.0.0.1:7460")
    assert guest.out("find .config/systemd -name 'gpl*'", "bob") == ""
