"""After the loss of a server: reaching the others, removing it, and resuming its jobs."""
import contextlib
import os
import select
import signal
import socket
import subprocess
import time

import pytest
from capabilities import needs
from cluster import Cluster
from conftest import NOBODY, eventually, scaled
from continuity import without_copies
from empty_servers import ALL, empty_servers, init, switch_off
from members import ok, refused

pytestmark = needs("uts_namespace")

TRAIN = "[ -e out/step ] && exec cat out/step; mkdir -p out; echo 1 > out/step; sleep 600"


@pytest.fixture
def two(run, gpl):
    with Cluster(gpl, run.base, 2) as cluster:
        yield cluster.nodes


@pytest.fixture
def servers(gpl):
    with empty_servers(gpl, 2) as (laptop, lab1, lab2):
        laptop.settings.unlink()
        yield laptop, lab1, lab2


def submit_training(home, worker, *options):
    """Returns the job once its checkpoint has two copies."""
    job = home.submit("--on", worker.name, "--checkpoint", "out", "--checkpoint-every", "1s", *options,
                      "--", "sh", "-c", TRAIN)
    eventually(lambda: f"ago, on {worker.name} and {home.name}" in ok(home, "status", job)
               or f"ago, on {home.name} and {worker.name}" in ok(home, "status", job))
    return job


def remove(home, lost):
    lost.lose()
    eventually(lambda: home("peers", "forget", lost.name).returncode == 0, 60)


def forget_on_terminal(node, name, reply):
    """Returns the exit code."""
    master, slave = os.openpty()
    with open(master, "r+b", buffering=0) as terminal, open(slave, "rb"):
        process = subprocess.Popen(["setsid", "--wait", "--ctty", node.place.gpl, "peers", "forget", name],
                                   env=node.place.env, cwd=node.place.work, stdin=slave, stdout=slave, stderr=slave)
        try:
            seen = b""
            while b"[y/N]" not in seen:
                assert select.select([terminal], [], [], scaled(30))[0], seen
                seen += terminal.read(4096)
            terminal.write(reply)
            return process.wait(timeout=scaled(60))
        finally:
            process.kill()


def test_forget_offers_to_recover_and_the_pinned_job_resumes(two):
    leader, survivor = two
    job = submit_training(survivor, leader)
    leader.lose()
    eventually(lambda: survivor.status()["leader"] is None)
    started = time.monotonic()
    assert "gpl peers recover" in refused(survivor, "peers", "forget", "lab1")
    assert time.monotonic() - started < 15
    assert forget_on_terminal(survivor, "lab1", b"\n") == 1
    assert survivor.status()["leader"] is None
    assert forget_on_terminal(survivor, "lab1", b"y\n") == 0
    assert list(survivor.peers()) == ["lab2"]
    resumed = survivor("rerun", "--resume", job)
    assert resumed.returncode == 0 and b"lab1 has left the cluster" in resumed.stderr, resumed.stderr
    assert ok(survivor, "attach", int(resumed.stdout)) == "1"


def test_resume_keeps_a_typed_pin_and_refuses_unsaved_files_of_a_removed_machine(two):
    home, worker = two
    job = submit_training(home, worker)
    remove(home, worker)
    assert "lab2" in refused(home, "rerun", "--resume", "--on", "lab2", job)
    assert "unsaved files" in refused(home, "rerun", "--resume", "--generation", "unsaved", "--on", "", job)


def test_resume_names_a_lost_input_and_the_command_that_creates_it_again(two):
    home, worker = two
    with without_copies(home):
        prepare = home.submit("--on", "lab2", "--", "sh", "-c", "mkdir set; echo rows > set/a")
        train = home.submit("--on", "lab2", "--data", f"{prepare}:set", "--checkpoint", "out", "--", "cat", "set/a")
        ok(home, "wait", train)
        remove(home, worker)
    assert f"'gpl rerun --resume {prepare} {train}'" in refused(home, "rerun", "--resume", train)
    assert ok(home, "attach", ok(home, "rerun", "--resume", prepare, train).split()[-1]) == "rows"


def test_silent_addresses_do_not_add_up_their_timeouts(two):
    home, _ = two
    with contextlib.ExitStack() as stack:
        silent = [stack.enter_context(socket.create_server(("127.0.0.1", 0))) for _ in range(8)]
        peers = ",".join([*(f"127.0.0.1:{each.getsockname()[1]}" for each in silent), home.address()])
        started = time.monotonic()
        ok(home, "peers", "--peers", peers)
        assert time.monotonic() - started < 12


def test_a_command_does_not_wait_for_a_silent_ssh_host(servers):
    laptop, lab1, _ = servers
    init(laptop, *ALL[:2])
    lab1.sshd.drop_connections()
    lab1.sshd.process.send_signal(signal.SIGSTOP)
    started = time.monotonic()
    assert "this command uses ssh://lab2" in refused(laptop, "peers", code=0)
    assert time.monotonic() - started < 15


def start_run(laptop, server, peers):
    script = f"echo up; until [ -e {server.home}/gate ]; do sleep 0.05; done; echo done; exit 7"
    # The shell drops the path of the test's own binary, which this user may be unable to read.
    as_user = ["setpriv", f"--reuid={NOBODY}", f"--regid={NOBODY}", "--clear-groups",
               "sh", "-c", 'shift; exec "$0" "$@"', laptop.program]
    process = laptop.start("run", "--peers", peers, "--on", server.name, "--", "sh", "-c", script, command=as_user)
    assert process.stdout.readline() == b"up\n"
    return process


def test_an_attached_run_continues_through_another_ssh_host(servers):
    laptop, lab1, lab2 = servers
    init(laptop, *ALL[:2])
    process = start_run(laptop, lab1, "ssh://lab2,ssh://lab1")
    switch_off(lab2)
    (lab1.home / "gate").touch()
    rest, errors = process.communicate(timeout=60)
    assert (process.returncode, rest) == (7, b"done\n") and b"continues through ssh://lab1" in errors, errors


def test_an_attached_run_does_not_continue_in_another_cluster(servers):
    laptop, lab1, _ = servers
    init(laptop, "ssh://lab2")
    laptop.settings.unlink()
    init(laptop, "ssh://lab1")
    process = start_run(laptop, lab1, "ssh://lab1,ssh://lab2")
    switch_off(lab1)
    try:
        assert b"Waiting to reconnect" in next(line for line in process.stderr if b"reconnect" in line
                                               or b"continues through" in line)
    finally:
        process.kill()
        process.communicate()
        (lab1.home / "gate").touch()
