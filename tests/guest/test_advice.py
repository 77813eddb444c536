"""Messages that depend on a real installation."""


def test_a_local_run_with_its_state_on_nfs_leaves_nothing(guest):
    exported = guest.mount_nfs("/srv/nfs")
    done = guest.run("mkdir -p /srv/nfs/home/work && cd /srv/nfs/home/work && "
                     "HOME=/srv/nfs/home gpl run --local -- true", "alice")
    assert done.stderr == ""
    assert guest.out(f"find {exported}/home/.local/state/gpl/*/jobs -mindepth 1 -type d") == ""


def test_doctor_and_the_journal_describe_the_system_worker(guest):
    report = guest.out("touch /etc/gpl/gpl.toml; gpl doctor", check=False)
    assert "system worker: /etc/gpl/gpl.toml\n" in report and "/root/.config" not in report
    journal = guest.out("journalctl -o cat _SYSTEMD_INVOCATION_ID=$(systemctl show -P InvocationID gpl-worker)")
    assert "sudo -u gpl gpl key show" in journal and "--detach" not in journal


def test_a_detached_worker_warns_that_lingering_is_off(guest):
    said = guest.run("gpl worker --detach --listen 127.0.0.1:7460 && gpl worker stop", "alice").stderr
    assert "gpl: warning: lingering is off." in said and "with sudo" in said
