"""An administrator of the system worker: the authors of changes, the homes of job accounts, and new logins."""
import contextlib
import json
import shlex

import pytest
from capabilities import needs
from container import poll
from system_worker import private_system

MIB = 1 << 20
# A tmpfs cannot be the source of an ID-mapped mount before Linux 6.3.
SMALL_DISK = """truncate -s 100M /run/disk; mkfs.ext4 -q -m 0 /run/disk
                mount -o loop /run/disk /var/lib/gpl; rmdir /var/lib/gpl/lost+found"""


@contextlib.contextmanager
def lab(gpl, directory, preparation=""):
    """ana and bob are local users. The login `laptop` has joined as the member carol."""
    with private_system(directory, gpl) as system:
        system.output("install payload /usr/bin/gpl\n"
                      f"useradd --system --user-group --home-dir /var/lib/gpl gpl\n{preparation}")
        system.configure_worker()
        system.add_user("ana")
        system.add_user("bob")
        system.add_user("laptop", member=False)
        system.start_worker()
        system.output(f"echo {system.output('gpl invite carol').strip()} | gpl join", "laptop")
        yield system


@pytest.fixture(scope="module")
def shared_system(gpl, tmp_path_factory):
    with lab(gpl, tmp_path_factory.mktemp("system")) as system:
        yield system


@pytest.fixture
def system(shared_system):
    yield shared_system
    shared_system.run("gpl cancel --wait 1-1000; find /var/lib/gpl/accounts/*/home -mindepth 1 -delete")


def job(system, user, script, verb="run"):
    return system.output(f"cd $(mktemp -d -p ~); gpl {verb} -- sh -c {shlex.quote(script)}", user).strip()


def start(system, user, script="true"):
    """Submits a job that keeps running after `script`. Returns its number."""
    number = job(system, user, f"{script}; echo ready; exec sleep 600", "submit")
    poll(lambda: system.job(number)["state"] == "running", "the record of the job's start")
    poll(lambda: system.run(f"gpl logs {number}", user)[1] == "ready\n", "the job's output")
    return number


def refusal(system, command, user="root"):
    code, out, err = system.run(command, user)
    assert code == 1, out + err
    return err


def disk(system):
    [usage] = json.loads(system.output("gpl data --json"))["disks"]
    return usage


def home_sizes(system):
    """In whole MiB, by person."""
    return {home["user"]: home["bytes"] // MIB for home in disk(system)["homes"]}


@pytest.mark.parametrize("login, person", [("ana", "ana"), ("laptop", "carol")], ids=["local user", "member"])
def test_the_history_and_the_owner_learn_that_root_entered_and_cancelled_a_job(system, login, person):
    number = start(system, login)
    system.output(f"gpl exec {number} -- true; gpl cancel --wait {number}")

    def events():
        return [line for line in system.output("gpl members --history").splitlines() if f"job {number} of " in line]
    poll(lambda: len(events()) >= 2, "the two events")
    for line, action in zip(events(), ("exec", "cancel"), strict=True):
        assert action in line.split() and "root" in line and f"job {number} of {person}" in line
    status = system.output(f"gpl status {number}", login)
    assert "at the request of root" in status.splitlines()[0]
    assert "entered with 'gpl exec' by root" in status and "cancelled by root" in status
    changes = system.job(number, login)["changes"]
    assert [(each["action"], each["by"].split("@")[0]) for each in changes] == [("exec", "root"), ("cancel", "root")]


def test_an_owners_own_actions_are_not_recorded(system):
    number = start(system, "ana")
    system.output(f"gpl exec {number} -- true; gpl cancel --wait {number}", "ana")
    assert system.job(number, "ana")["changes"] == []
    assert f"job {number} of " not in system.output("gpl members --history")


def test_homes_are_counted_by_person(system):
    job(system, "laptop", "mkdir -m 700 -p ~/.cache/hub; head -c 3M /dev/urandom > ~/.cache/hub/model")
    job(system, "ana", "head -c 1M /dev/urandom > ~/notes")
    usage = disk(system)
    assert [(home["user"], home["bytes"] // MIB) for home in usage["homes"][:2]] == [("carol", 3), ("ana", 1)]
    assert usage["complete"] and usage["homes_bytes"] == sum(home["bytes"] for home in usage["homes"])
    table = system.output("gpl data")
    assert "HOMES" in table and "carol" in table and "gpl data rm-home" in table


@pytest.mark.parametrize("login, person", [("ana", "ana"), ("laptop", "carol")], ids=["local user", "member"])
@pytest.mark.parametrize("is_owner", [True, False], ids=["by the owner", "by root"])
def test_one_home_is_emptied_and_remains_usable(system, login, person, is_owner):
    job(system, "bob", "touch ~/kept")
    job(system, login, "mkdir -p ~/.cache/a/b; head -c 2M /dev/urandom > ~/.cache/a/b/model; "
                       "chmod 500 ~/.cache/a/b; chmod 0 ~/.cache/a")
    command, user = ("gpl data rm-home", login) if is_owner else (f"gpl data rm-home {person}", "root")
    assert f"emptied the home of {person}" in system.output(f"{command} 2>&1", user)
    assert home_sizes(system)[person] == 0
    assert job(system, login, "ls -A ~; touch ~/new") == ""
    assert job(system, "bob", "ls -A ~") == "kept"
    if not is_owner:
        poll(lambda: f"home of {person}" in system.output("gpl members --history"), "the event")


@pytest.mark.parametrize("login, person", [("ana", "ana"), ("laptop", "carol")], ids=["local user", "member"])
def test_another_user_cannot_empty_a_home(system, login, person):
    job(system, login, "touch ~/kept")
    job(system, "bob", "true")
    assert "only an administrator" in refusal(system, f"gpl data rm-home {person}", "bob")
    system.output("gpl data rm-home", "bob")
    assert "found no home of" in refusal(system, "gpl data rm-home stranger")
    assert job(system, login, "ls -A ~") == "kept"


def test_a_home_is_not_emptied_while_its_owners_job_runs(system):
    number = start(system, "laptop", "touch ~/kept")
    for command, user in [("gpl data rm-home", "laptop"), ("gpl data rm-home carol", "root")]:
        assert f"job {number} is using the home" in refusal(system, command, user)
    assert system.output(f"gpl exec {number} -- sh -c 'ls -A ~'", "laptop") == "kept\n"
    job(system, "ana", "true")
    system.output("gpl data rm-home", "ana")
    system.output(f"gpl cancel --wait {number}; gpl data rm-home", "laptop")
    assert job(system, "laptop", "ls -A ~") == ""


def test_links_in_a_home_are_neither_counted_nor_followed(system):
    """The worker could read and delete the targets."""
    system.output("mkdir /tmp/outside; head -c 2M /dev/urandom > /tmp/outside/file", "gpl")
    job(system, "laptop", "cd; mkdir inner; ln -s /tmp/outside /tmp/outside/file .; ln -s /tmp/outside inner")
    assert home_sizes(system)["carol"] == 0
    system.output("gpl data rm-home", "laptop")
    assert job(system, "laptop", "ls -A ~") == ""
    assert system.output("stat -c %s /tmp/outside/file") == f"{2 * MIB}\n"


@needs("ext4_loop_device")
@pytest.mark.parametrize("command, user", [("gpl data rm-home", "laptop"), ("gpl data rm-home carol", "root")],
                         ids=["by the owner", "by root"])
def test_a_home_that_has_filled_the_disk_is_found_and_emptied(gpl, tmp_path, command, user):
    with lab(gpl, tmp_path, SMALL_DISK) as system:
        def closed():
            return json.loads(system.output("gpl peers --json"))["peers"][0]["closed"]
        number = job(system, "laptop", "mkdir ~/.cache; cat /dev/zero > ~/.cache/model 2> /dev/null", "submit")
        poll(lambda: closed() == "out of disk space", "the machine to close")
        poll(lambda: system.job(number)["outcome"], "the job's end")
        assert home_sizes(system)["carol"] > 50
        system.output(command, user)
        poll(lambda: not closed(), "the machine to open")
        assert job(system, "laptop", "ls -A ~; echo ran") == "ran"


def test_a_running_job_keeps_the_name_of_its_account_after_useradd(system):
    """useradd replaces /etc/passwd and /etc/group. sshd refuses logins to a session whose account has no entry."""
    number = start(system, "laptop")
    names = f"gpl exec {number} -- sh -c 'id -un; id -gn'"
    before = system.output(names, "laptop")
    assert before.startswith("gpl-")
    for options, name in [("", "student"), ("--system", "daemon2")]:
        system.output(f"useradd {options} {name}")
        poll(lambda: system.run(names, "laptop")[:2] == (0, before), "the account's entries", seconds=10)
        system.output(f"gpl exec {number} -- id {name}", "laptop")
    assert before.split()[0] not in system.output("cat /etc/passwd /etc/group")
