"""Restarts of a worker. tests/upgrade repeats them with the binary of the last release."""
import contextlib
import json
import os
import pathlib
import shutil
import signal
import socket
import subprocess
import sys

import pytest
from capabilities import needs
from conftest import Peer, eventually
from gates import Gate
from held import submit_held
from processes import alive
from test_keeper_generations import OtherBuild


def ok(place, *words, **options):
    done = place(*words, **options)
    assert done.returncode == 0, done.stderr.decode()
    return done.stdout.decode()


def peers(place):
    return json.loads(ok(place, "peers", "--json"))


def state_of(place, job):
    return json.loads(ok(place, "status", "--json", job))["jobs"][0]["state"]


def install(run):
    """Puts a new copy of the binary in place by renaming, as package managers do, and returns its path."""
    shutil.copy(run.gpl, run.base / "gpl.new")
    return (run.base / "gpl.new").rename(run.base / "gpl")


def runs_binary(pid, binary):
    try:
        return os.path.samefile(f"/proc/{pid}/exe", binary)
    except (FileNotFoundError, PermissionError, ProcessLookupError):  # A process that exits can give any of these.
        return False


@pytest.fixture
def worker(run):
    """A worker that the test starts itself."""
    worker = Peer(run)
    yield worker
    run("worker", "stop")
    worker.end()


def test_a_job_that_is_submitted_while_the_cluster_is_created_waits_for_the_worker(run, worker):
    gate = Gate(run)
    tool = run.bin / "nvidia-smi"
    tool.write_text(f"#!/bin/sh\n{gate.wait}\necho No devices were found; exit 6\n")
    tool.chmod(0o755)
    worker.start(wait=False)
    eventually(lambda: run("status").returncode == 0)
    submit = run.start("submit", "--", "sh", "-c", "umask", umask=0o027)
    notice = submit.stderr.readline()
    gate.open()
    assert submit.communicate(timeout=60)[0] == b"1\n"
    assert ok(run, "attach", "1") == "0027\n" and b"the worker is still starting" in notice


def test_restart_keeps_the_options_environment_and_jobs_of_a_detached_worker(run, worker):
    started = run.command("nice", "-n", "1", run.gpl, "worker", "--detach", "--cpus", "1", "--log", "relative.log",
                          env={"LANG": "C"}, cwd=run.base)
    assert started.returncode == 0, started.stderr
    gate = Gate(run)
    job = ok(run, "submit", "--", "sh", "-c", f"echo before; {gate.wait}; echo after").strip()
    eventually(lambda: state_of(run, job) == "running")
    installed = install(run)
    done = run.command(installed, "worker", "restart")
    assert done.returncode == 0 and b"has restarted" in done.stderr, done.stderr

    def only_worker():
        """The process that was replaced waits until its detached successor serves."""
        pids = [process.pid for process in alive() if runs_binary(process.pid, installed)]
        return len(pids) == 1 and pids[0]
    pid = eventually(only_worker)
    assert os.getpriority(os.PRIO_PROCESS, pid) == min(os.nice(0) + 1, 19)
    assert b"LANG=C" in pathlib.Path(f"/proc/{pid}/environ").read_bytes().split(b"\0")
    assert os.path.samefile(f"/proc/{pid}/fd/2", run.base / "relative.log")
    assert peers(run)["peers"][0]["cpus"] == 1
    gate.open()
    ok(run, "wait", job)
    assert ok(run, "logs", job) == "before\nafter\n"


@needs("ptrace")
def test_a_keeper_that_exits_during_a_slow_removal_leaves_no_temporary_files(run, worker):
    # The process that removes files first lowers its priority.
    worker.start(before=["strace", "-Dfo", "/dev/null", "-e", "inject=setpriority:delay_enter=3s"])
    for _ in range(2):
        ok(run, "run", "--", "sh", "-c", "touch $TMPDIR/file")
    worker.kill()
    for process in alive():
        if process.name == "gpl-keeper":
            with contextlib.suppress(ProcessLookupError):
                os.kill(process.pid, signal.SIGTERM)
    eventually(lambda: not any(run.tmp.iterdir()))


def test_a_foreground_worker_restarts_in_the_same_process(run, worker):
    worker.start(before=["prlimit", "--nofile=512:4096"])
    installed = install(run)
    assert run.command(installed, "worker", "restart").returncode == 0
    assert worker.process.poll() is None and runs_binary(worker.process.pid, installed)

    # The signal alone switches to the file that the worker was started from.
    installed = install(run)
    assert not runs_binary(worker.process.pid, installed)
    worker.process.send_signal(signal.SIGUSR1)
    eventually(lambda: runs_binary(worker.process.pid, installed))

    # A new keeper gives jobs the limit that the worker was first started with, and no blocked signal.
    assert ok(run, "run", "--", "true") == ""
    keeper = worker.keeper()
    os.kill(keeper, signal.SIGTERM)
    eventually(lambda: worker.keeper() not in (None, keeper))
    assert ok(run, "run", "--", "sh", "-c", "ulimit -n") == "512\n"
    assert ok(run, "run", "--", "grep", "SigBlk", "/proc/self/status").split() == ["SigBlk:", "0" * 16]


def test_restart_leaves_the_worker_running_if_it_could_not_start_again(run, peer):
    configuration = (run.config / "gpl" / "gpl.toml").read_text()
    run.write_config(configuration + "max_feature_level = 0\n")
    # The worker's configuration counts, not that of the caller.
    done = run("worker", "restart", env={"XDG_CONFIG_HOME": str(run.base / "other")})
    assert done.returncode == 2 and not (run.base / "other").exists()
    assert b"was not restarted" in done.stderr and b"max_feature_level" in done.stderr
    run.write_config(configuration)
    assert ok(run, "run", "--", "echo", "still here") == "still here\n"
    assert peer.log.read_text().count("cluster") == 1


def test_restart_reports_why_the_new_worker_failed_to_start(run, peer):
    with socket.create_server(("127.0.0.1", 0)) as taken:
        run.write_config(f'mdns = false\nlisten = "127.0.0.1:{taken.getsockname()[1]}"\n')
        done = run("worker", "restart")
    assert done.returncode == 1
    assert str(peer.log).encode() in done.stderr and b"Address already in use" in done.stderr


def test_restart_without_a_worker_fails(run):
    done = run("worker", "restart")
    assert done.returncode == 1 and b"gpl worker --detach" in done.stderr


def test_restart_includes_a_private_queue_that_was_moved_aside(run, worker):
    ok(run, "wait", ok(run, "submit", "--", "true").strip())
    ok(run, "key", "new")
    run.write_config((run.config / "gpl" / "gpl.toml").read_text() + 'queue_idle_time = "1s"\n')
    worker.start()
    gate = Gate(run)
    job = ok(run, "submit", "--peers", "private://", "--", "sh", "-c", gate.wait).strip()
    done = run("worker", "restart")
    assert done.returncode == 0 and done.stderr.count(b"has restarted") == 2, done.stderr
    gate.open()
    ok(run, "wait", "--peers", "private://", job)
    eventually(lambda: all(process.name != "gpl-queue" for process in alive()))


# It has the arguments of a worker, and greets each client as a peer of protocol 5.
OTHER_WORKER = r"""
import contextlib, os, signal, socket
if "CAN_RESTART" in os.environ:
    signal.pthread_sigmask(signal.SIG_BLOCK, [signal.SIGUSR1])
with socket.socket(socket.AF_UNIX) as listener:
    listener.bind("peer.sock")
    listener.listen()
    print(flush=True)
    while True:
        with listener.accept()[0] as client, contextlib.suppress(OSError):
            client.recv(4096)
            client.sendall(b"\x0f\0\0\0\x01\x92\x00\x92\x00\x93\x01\x05\xc4\x050.4.0")
"""


@contextlib.contextmanager
def other_worker(run, **variables):
    [state] = run.state.glob("gpl/*")
    (state / "worker").write_text(OTHER_WORKER)
    (state / "peer.sock").unlink(missing_ok=True)
    process = subprocess.Popen([sys.executable, "worker"], cwd=state, env=run.env | variables, stdout=subprocess.PIPE)
    try:
        process.stdout.readline()
        yield process
    finally:
        process.kill()
        process.communicate()


@pytest.mark.parametrize("policy", ["retry", "fail"])
def test_a_package_restarts_a_worker_of_another_protocol_only_if_no_job_needs_contact(run, worker, policy):
    worker.start()
    gate = Gate(run)
    ok(run, "run", "--on-loss", policy, "--", "echo", "ended")
    jobs = [ok(run, "submit", "--on-loss", each, "--", "sh", "-c", gate.wait).strip() for each in ("wait", policy)]
    eventually(lambda: all(state_of(run, job) == "running" for job in jobs))
    ok(run, "__service", "check-restart")
    ok(run, "worker", "stop")
    with other_worker(run, CAN_RESTART="1"):
        done = run("__service", "check-restart")
        assert done.returncode == 1 and done.stderr.endswith(f": {jobs[1]}\n".encode()), done.stderr
        gate.open()
        eventually(lambda: run("__service", "check-restart").returncode == 0)


def test_restart_names_the_jobs_of_a_keeper_that_is_too_old_and_changes_nothing(run, peer):
    gate = Gate(run)
    job = ok(run, "submit", "--", "sh", "-c", gate.wait).strip()
    eventually(lambda: state_of(run, job) == "running")
    [path] = run.state.glob("gpl/*/keeper.sock")
    OtherBuild(path, ok(run, "--version").split()[1], "0.3.0", protocol=11)
    for command in (["worker", "restart"], ["__service", "check-upgrade"]):
        done = run(*command)
        assert done.returncode == 1 and f"running jobs: {job}. ".encode() in done.stderr, done.stderr
    gate.open()
    ok(run, "wait", job)
    eventually(lambda: run("__service", "check-upgrade").returncode == 0)


def test_restart_does_not_signal_a_worker_that_the_signal_would_kill(run, peer):
    ok(run, "worker", "stop")
    with other_worker(run) as process:
        done = run("worker", "restart")
        assert done.returncode == 1 and b"run 'gpl worker stop'" in done.stderr and process.poll() is None


def test_a_job_that_starts_right_after_a_restart_knows_its_machine(run, worker):
    """The first look at the machine is held up until the job has been placed."""
    gate, hold = Gate(run), run.base / "hold"
    tool = run.bin / "nvidia-smi"
    tool.write_text(f"#!/bin/sh\n[ ! -e {hold} ] || {gate.wait}\necho No devices were found; exit 6\n")
    tool.chmod(0o755)
    worker.start()
    jobs = [submit_held(run, "--", "printenv", "GPL_PEER"),
            submit_held(run, "--environment", "system", "--", "python3", "-c", "print(1)")]
    worker.end()
    hold.touch()
    worker.start(wait=False)
    ok(run, "release", *jobs)
    eventually(lambda: all(state_of(run, job) != "queued" for job in jobs))
    # A round trip through the log, which gives a premature start the time to happen.
    ok(run, "modify", jobs[0], "--name", "renamed")
    gate.open()
    ok(run, "wait", *jobs)
    name = peers(run)["peers"][0]["peer"]
    assert [ok(run, "logs", job) for job in jobs] == [f"{name}\n", "1\n"]


@needs("mount_namespace")
def test_an_environment_named_by_its_path_is_still_offered_after_a_restart(run, peer):
    venv = run.base / "worker-only" / "venv"
    subprocess.run([sys.executable, "-m", "venv", "--without-pip", venv], check=True)

    def elsewhere(*words):
        """A client that cannot see the environment, as on another machine."""
        return run.command("unshare", "-m", "sh", "-c", 'mount -t tmpfs none "$0" && exec "$@"', venv.parent,
                           run.gpl, *words)
    job = submit_held(elsewhere, "--environment", venv, "--", "printenv", "VIRTUAL_ENV")
    peer.end()
    peer.log.write_text("")
    peer.start()
    ok(run, "release", job)
    assert "never" not in ok(run, "explain", job)
    ok(run, "wait", job)
    assert ok(run, "logs", job) == f"{venv}\n"


def test_a_function_can_call_gpl_after_the_binary_of_its_keeper_was_replaced(run, worker):
    installed = install(run)
    assert run.command(installed, "worker", "--detach").returncode == 0
    ok(run, "run", "--", "true")
    install(run)
    (run.work / "where.py").write_text(
        "import os, gpulayer\n"
        "def binary():\n"
        "    return os.path.realpath(os.path.join(os.path.dirname(gpulayer.__file__), 'gpl'))\n")
    assert json.loads(ok(run, "call", "where.py:binary")) == str(installed)
