"""The backup procedures of docs/operating.md and gpl-worker(1)."""
from machine import poll

BACK_UP = """set -e
    systemctl stop gpl-worker
    for lock in /var/lib/gpl/*/keeper*.lock; do flock -w 10 $lock true; done
    tar -C / --acls --xattrs --xattrs-include='*' -czf /srv/gpl.tar.gz etc/gpl var/lib/gpl || [ $? = 1 ]
    systemctl start gpl-worker"""
# The old files stay, so that no restored file gets the inode number of its original.
UNPACK = """set -e
    systemctl stop gpl-worker
    mv /var/lib/gpl /var/lib/gpl-damaged
    tar -C / --acls --xattrs --xattrs-include='*' -xzf /srv/gpl.tar.gz"""
ACCEPT = "rm /var/lib/gpl/*/peer/inode && systemctl start gpl-worker"


def submit(guest, options):
    script = f"mkdir -p work && cd work && echo input >file && gpl submit {options} -- cat file"
    return guest.out(script, "alice").strip()


def test_a_restored_worker_explains_itself_once_and_then_has_its_queue(guest):
    ended, held = submit(guest, ""), guest.submit_held("-- cat file", "alice")
    guest.run(f"gpl wait {ended}")
    guest.run(BACK_UP)
    guest.await_worker()
    guest.run(UNPACK + "; systemctl start gpl-worker")
    poll(lambda: guest.succeeds("systemctl is-failed gpl-worker"), "the unit to fail")
    assert guest.out("systemctl show --value -p NRestarts gpl-worker") == "0\n"
    assert "peer/inode" in guest.out("journalctl -u gpl-worker -n 10")
    doctor = guest.run("gpl doctor", check=False)
    assert doctor.returncode == 1 and "peer/inode" in doctor.stdout and "as root" not in doctor.stdout

    guest.run(ACCEPT)
    guest.await_worker()
    logs = guest.out(f"gpl release {held} >&2 && gpl wait {held} && gpl logs {ended} && gpl logs {held}", "alice")
    assert logs == "input\ninput\n"


def test_a_cluster_continues_from_the_backup_of_one_machine(guest):
    lab2 = guest.add_worker()
    submit(guest, "--on lab2")
    held = guest.submit_held("-- cat file", "alice")
    guest.run(BACK_UP)
    guest.await_worker()
    guest.run(f"gpl wait {submit(guest, '--on lab2')}")
    lab2.run("gpl worker stop", "gpl")
    guest.run("mv /srv/lab2/state /srv/lab2/old-state")

    guest.run(f"{UNPACK}; {ACCEPT}")
    poll(lambda: guest.succeeds("gpl status"), "the worker")
    guest.run("gpl peers recover")
    poll(lambda: guest.succeeds("gpl peers forget lab2"), "the removal of lab2")
    guest.add_worker()
    assert guest.out(f"gpl release {held} >&2 && gpl wait {held} && gpl logs {held}", "alice") == "input\n"
    assert guest.out("cd work && gpl run --on lab2 -- hostname", "alice") == "lab2\n"
