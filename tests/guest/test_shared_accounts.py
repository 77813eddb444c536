"""Shared accounts with real logins and a real name service."""
import json

from machine import poll

NINA = {"userName": "nina", "uid": 5001, "gid": 100, "homeDirectory": "/srv/nina", "shell": "/bin/sh"}


def add_nina(guest):
    """nss-systemd stands in for LDAP."""
    guest.put("/etc/userdb/nina.user", json.dumps(NINA))
    guest.put("/etc/userdb/lab.group", json.dumps({"groupName": "lab", "gid": 7000}))
    guest.run("""cd /etc/userdb; ln -sf nina.user 5001.user; ln -sf lab.group 7000.group
                 echo {} >nina:lab.membership; echo {} >nina:gpl.membership; install -d -o 5001 -m 700 /srv/nina""")


def test_a_job_reads_its_owners_home_on_another_machine_and_is_hers_there(guest):
    guest.put("/etc/gpl-accounts", "shared-accounts\n")
    lab2 = guest.add_worker()
    guest.login("echo private >note && gpl submit --on lab2 --no-stage -- sh -c 'id -un; cat note'", "alice")
    assert lab2.out("gpl wait last && gpl logs last", "alice") == "alice\nprivate\n"
    assert "belongs to another user" in lab2.run("gpl logs 1", "bob", check=False).stderr


def test_a_directory_users_job_waits_through_an_outage_and_then_runs_as_her(guest):
    guest.put("/etc/gpl-accounts", "shared-accounts\n")
    add_nina(guest)
    job = guest.submit_held("--no-stage -- sh -c 'id -un; id -Gn'", "nina")
    guest.run(f"rm /etc/userdb/nina.user; gpl release {job}")
    poll(lambda: "finds no such user" in " ".join(guest.out(f"gpl explain {job}", check=False).split()), "the reason")
    add_nina(guest)
    name, groups = guest.out(f"gpl wait {job} && gpl logs {job}", "nina").splitlines()
    assert name == "nina" and "lab" in groups.split()
    assert json.loads(guest.out(f"gpl status --json {job}"))["jobs"][0]["user"] == "nina"
