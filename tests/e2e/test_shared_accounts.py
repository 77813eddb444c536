"""System workers that share their Unix accounts, and users who are not in /etc/passwd."""
import json
import shlex

import pytest
from container import poll
from system_worker import LISTENER, private_system

# lab2 has its own account table, and another user ID for eve.
START_LAB2 = f"""
hostname lab2
for directory in /var/lib/gpl /run/gpl; do mount --bind /run/lab2$directory $directory; done
for file in gpl-accounts machine-id passwd; do mount --bind /run/lab2/$file /etc/$file; done
mount -t tmpfs none /run/lock
sleep infinity >/dev/null 2>&1 &
echo $! >/run/lab2/pid
python3 -c {shlex.quote(LISTENER)} /run/lab2/helper.sock /usr/bin/gpl __helper >/dev/null
mount --bind /run/lab2/helper.sock /run/gpl-helper.sock
setpriv --reuid=gpl --regid=gpl --init-groups \
    env HOME=/var/lib/gpl gpl worker --join=127.0.0.1:7457 --listen 127.0.0.1:7458 --detach
"""
# Results are cached for some seconds, so each test has its own users. Of lost, it knows only the ID.
# It knows half for the worker, but at first not for the root helper.
GETENT = """#!/bin/sh
case "$1 $2" in
    "passwd nina" | "passwd 5001") echo nina:x:5001:100::/home/nina:/bin/sh ;;
    "passwd olga" | "passwd 5002") echo olga:x:5002:100::/home/olga:/bin/sh ;;
    "passwd 5003") echo lost:x:5003:100::/:/bin/sh ;;
    "passwd 5005") echo $$ >/tmp/getent-hangs; exec sleep 600 ;;
    "passwd half" | "passwd 5006") [ -e /tmp/directory-is-back ] || [ "$(id -u)" != 0 ] || exit 2
        echo half:x:5006:100::/:/bin/sh ;;
    "initgroups "*) echo "$2    0 100 7000" ;;
    *) exit 2 ;;
esac
"""


@pytest.fixture(scope="module")
def system(gpl, tmp_path_factory):
    with private_system(tmp_path_factory.mktemp("system"), gpl) as system:
        system.output("""install payload /usr/bin/gpl; mkdir -p /etc/gpl
            printf 'mdns = false\\nlisten = "127.0.0.1:7457"\\n' > /etc/gpl/gpl.toml
            useradd --system --user-group --home-dir /var/lib/gpl gpl
            useradd --system --create-home --groups gpl robot""")
        for user in ("ana", "bob", "eve"):
            system.add_user(user)
        system.start_worker()
        # The state directory is on a file system that has ID-mapped mounts.
        system.output(f"""printf %s {shlex.quote(GETENT)} | install /dev/stdin /usr/bin/getent
            install -d -o gpl -g gpl -m 750 /var/lib/gpl/lab2 /run/lab2/var/lib/gpl /run/lab2/run/gpl
            mount --bind /var/lib/gpl/lab2 /run/lab2/var/lib/gpl
            touch /etc/gpl-accounts /etc/machine-id /run/lab2/gpl-accounts
            printf %032d 2 > /run/lab2/machine-id
            sed 's/^eve:x:[0-9]*/eve:x:4321/' /etc/passwd > /run/lab2/passwd
            unshare --mount --uts sh -ec {shlex.quote(START_LAB2)}""")
        yield system


@pytest.fixture(autouse=True)
def shared(system):
    set_tables(system, "shared-accounts", "shared-accounts")
    yield
    system.run("gpl cancel --wait 1-1000")


def set_tables(system, lab1, lab2):
    system.output(f"echo {shlex.quote(lab1)} > /etc/gpl-accounts; echo {shlex.quote(lab2)} > /run/lab2/gpl-accounts")


def command(script, user, machine="lab1"):
    """Returns a root script that runs `script` in a new directory. `user` is a name, or an ID outside /etc/passwd."""
    enter = "nsenter --target $(cat /run/lab2/pid) --mount --uts" if machine == "lab2" else ""
    return (f"{enter} setpriv --reuid={user} --regid=100 --groups=gpl "
            f"sh -ec {shlex.quote('export HOME=$(mktemp -d); mkdir ~/work; cd ~/work; ' + script)}")


def run(system, script, user, machine="lab1"):
    return system.run(command(script, user, machine))


def output(system, script, user, machine="lab1"):
    return system.output(command(script, user, machine))


def await_on_lab2(system, script):
    """Waits until lab2's replica, which can lag behind lab1's, makes `script` succeed."""
    poll(lambda: run(system, script, "root", "lab2")[0] == 0, f"'{script}' on lab2")


def await_reason(system, number, reason):
    poll(lambda: reason in " ".join(system.run(f"gpl explain {number}")[1].split()), f"the reason '{reason}'")
    assert system.job(number)["state"] not in ("succeeded", "failed")


def test_a_job_runs_as_its_submitter_and_is_hers_on_the_other_machine(system):
    number = output(system, "gpl submit --on lab2 --out who -- sh -c 'id -un | tee who'", "ana").strip()
    await_on_lab2(system, f"gpl status {number}")
    assert output(system, "gpl wait last; gpl logs last; gpl get last >&2; cat who", "ana", "lab2") == "ana\nana\n"
    assert output(system, "gpl rerun last >&2; gpl wait last; gpl logs last", "ana", "lab2") == "ana\n"
    assert json.loads(output(system, f"gpl status --json {number}", "bob", "lab2"))["jobs"][0]["user"] == "ana"
    code, _, err = run(system, f"gpl logs {number}", "bob", "lab2")
    assert code != 0 and "belongs to another user" in err


def test_the_owner_enters_updates_and_cancels_from_the_other_machine(system):
    number = output(system, "gpl submit --exclude lab2 -- sh -c 'echo up; exec sleep 600'", "ana").strip()
    poll(lambda: system.run(f"gpl logs {number}")[1], "the job's output")
    await_on_lab2(system, f"gpl exec {number} -- true")
    assert output(system, f"gpl exec {number} -- id -un; gpl cancel --wait {number} >&2", "ana", "lab2") == "ana\n"
    serve = "gpl serve --detach --name web -- sleep 600"
    output(system, serve, "ana")
    await_on_lab2(system, f"gpl status {int(number) + 1}")
    assert "another user" in run(system, serve, "bob", "lab2")[2]
    output(system, serve, "ana", "lab2")


@pytest.mark.parametrize("lab1, lab2", [("shared-accounts", ""), ("", "shared-accounts")])
def test_both_machines_need_the_setting(system, lab1, lab2):
    set_tables(system, lab1, lab2)
    assert output(system, "gpl run --on lab2 -- id -un", "ana").startswith("gpl-")
    number = output(system, "gpl submit -- true", "ana").strip()
    await_on_lab2(system, f"gpl status {number}")
    assert "belongs to another user" in run(system, f"gpl logs {number}", "ana", "lab2")[2]


@pytest.mark.parametrize("user", ["root", "gpl", "robot", "nobody"])
def test_nobody_vouches_for_a_system_account(system, user):
    assert output(system, "gpl run --on lab2 -- id -un", user).startswith("gpl-")


def test_a_client_cannot_claim_an_account_by_its_name(system):
    ticket = system.output("gpl invite ana").strip()
    script = f"echo {shlex.quote(ticket)} | gpl join >&2; gpl run --on lab2 -- id -un"
    assert output(system, script, "ana").startswith("gpl-")


def test_a_rootless_worker_does_not_vouch_for_its_user(system):
    key = system.output("gpl key show", "gpl").strip()
    script = f"""echo {shlex.quote(key)} | gpl key set >&2; echo 'mdns = false' > ~/.config/gpl/gpl.toml
                 gpl worker --join=127.0.0.1:7457 --listen 127.0.0.1:7459 --detach >&2
                 trap 'gpl leave >&2' EXIT; gpl run --on lab2 -- id -un"""
    assert output(system, script, "ana").startswith("gpl-")


def test_a_job_submits_further_jobs_as_its_owner(system):
    assert output(system, "gpl run --on lab2 -- gpl run --exclude lab2 -- id -un", "ana") == "ana\n"


def test_a_line_of_the_table_takes_precedence(system):
    set_tables(system, "shared-accounts\nlocal:ana bob", "shared-accounts\nlocal:ana bob")
    assert output(system, "gpl run --exclude lab2 -- id -un; gpl run --on lab2 -- id -un", "ana") == "bob\nana\n"


def test_a_job_that_is_submitted_while_the_table_has_a_typo_keeps_its_account(system):
    set_tables(system, "shared-accounts\ntypo", "shared-accounts")
    assert output(system, "gpl run --on lab2 -- id -un", "ana") == "ana\n"


def test_the_same_name_with_another_id_is_another_person(system):
    number = output(system, "gpl submit --on lab2 -- true", "eve").strip()
    await_reason(system, number, "eve has the user ID 4321 here")
    assert "belongs to another user" in run(system, f"gpl cancel {number}", "eve", "lab2")[2]


def test_a_directory_user_has_her_name_groups_and_quota(system):
    uid, groups, home = output(system, "gpl run --on lab2 -- sh -c 'id -u; id -G; echo ~'", 5001).splitlines()
    assert (uid, home) == ("5001", "/home/nina") and "7000" in groups.split() and "0" not in groups.split()
    assert "nina" in system.output("gpl usage")
    system.output("gpl quota nina --cpus 1")
    quotas = system.output("gpl quota --json")
    poll(lambda: output(system, "gpl quota --json", "root", "lab2") == quotas, "the quota on lab2")
    assert "quota" in run(system, "gpl submit --cpus 2 -- true", 5001, "lab2")[2]


def test_a_quota_from_before_directory_users_had_names_still_applies(system):
    system.output("gpl quota 'uid 5002' --cpus 1")
    assert "quota" in run(system, "gpl submit --cpus 2 -- true", 5002)[2]


@pytest.mark.parametrize("row", ["local:olga olga", "local:olga olga 5002 100 /home/olga"])
def test_the_table_can_name_a_directory_user(system, row):
    set_tables(system, row, "")
    assert output(system, "gpl run --exclude lab2 -- id -u", 5002) == "5002\n"


def test_a_job_waits_while_the_directory_lacks_its_account(system):
    await_reason(system, output(system, "gpl submit -- true", 5003).strip(), "'getent passwd lost' finds no such user")


def test_a_job_waits_if_the_directory_fails_just_before_its_start(system):
    number = output(system, "gpl submit --exclude lab2 -- id -u", 5006).strip()
    await_reason(system, number, "'getent passwd half' finds no such user")
    assert system.output(f"touch /tmp/directory-is-back; gpl wait {number}; gpl logs {number}") == "5006\n"


def test_a_user_without_a_name_cannot_submit(system):
    code, _, err = run(system, "gpl status >&2; gpl submit -- true", 5004)
    assert code == 125 and "cannot determine your account" in err


def test_a_hung_directory_does_not_delay_other_users(system):
    """It comes last, because after a timeout the worker avoids the directory for a while."""
    with system.start(command("gpl submit -- true", 5005)) as hung:
        poll(lambda: system.run("test -s /tmp/getent-hangs")[0] == 0, "getent to start")
        assert output(system, "gpl run --exclude lab2 -- id -un", "ana") == "ana\n"
        system.output("kill $(cat /tmp/getent-hangs) || true")
        assert "cannot determine your account" in hung.communicate(timeout=60)[1]
