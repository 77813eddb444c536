"""The queue that gpl starts on a machine without a cluster."""
import contextlib
import json
import os
import pathlib
import re
import signal
import socket
import struct
import subprocess
import time

import pytest
from capabilities import missing, needs
from conftest import IS_PORTABLE, TIME_SCALE, eventually, walk, worker_cpus
from empty_servers import provide
from fake_gpus import FakeGpus
from machines import machines
from processes import alive

STARTED = "gpl: started a private queue on this machine. It exits when idle, and keeps its jobs\n"
PRIVATE = ("--peers", "private://")
# A new peer must outlast the time that its first client needs to connect.
SHORT_IDLE_TIME = f'queue_idle_time = "{50 * TIME_SCALE}ms"\n'


def ok(place, *words, **options):
    done = place(*words, **options)
    assert done.returncode == 0, done.stderr.decode()
    return done.stdout.decode().strip()


def peer_of(place):
    """The process that listens in the state directory, or None."""
    for path in place.state.glob("gpl/*/peer.sock"):
        with socket.socket(socket.AF_UNIX) as connection, contextlib.suppress(OSError):
            connection.connect(str(path))
            return struct.unpack("3i", connection.getsockopt(socket.SOL_SOCKET, socket.SO_PEERCRED, 12))[0]
    return None


def has_exited(place):
    """Connects to nothing, because a client keeps the peer alive."""
    return not list(place.state.glob("gpl/*/peer.sock"))


@pytest.fixture(autouse=True)
def without_slurm(run):
    """Slurm's packages may be installed, and its sbatch would search DNS for a site."""
    provide(run.bin, sbatch="exit 1")
    yield
    if peer_of(run):
        run("cancel", "--wait", "all")


def test_an_array_starts_a_queue_without_a_port_or_a_key(run):
    done = run("run", "--array", "0-1", "--", "printenv", "GPL_TASK_ID")
    assert (done.returncode, done.stderr.decode().count(STARTED)) == (0, 0)
    assert sorted(re.findall(r"\d$", done.stdout.decode(), re.MULTILINE)) == ["0", "1"]
    assert f"pid={peer_of(run)}," not in subprocess.check_output(["ss", "-Hlntup"], text=True)
    assert IS_PORTABLE or pathlib.Path(f"/proc/{peer_of(run)}/comm").read_text() == "gpl-queue\n"
    assert not (run.config / "gpl/cluster.key").exists()
    blocks = 0
    for path in walk(run.state):
        with contextlib.suppress(FileNotFoundError):  # The keeper may still be removing the attempt's directory.
            blocks += path.lstat().st_blocks
    assert blocks * 512 < 2_000_000
    assert run("submit", "--", "true").stderr == b""


def test_a_plain_run_is_a_silent_job_with_a_log_and_a_rerun(run):
    done = run("run", "--", "sh", "-c", "echo hello; exit 3")
    assert (done.returncode, done.stdout, done.stderr) == (3, b"hello\n", b"")
    assert ok(run, "logs", "last") == ok(run, "logs", "L1") == "hello"
    assert "exit 3" in ok(run, "status", "last")
    assert run("wait", ok(run, "rerun", "last")).returncode == 3
    assert "not in a cluster" in run("invite", "bob").stderr.decode()
    assert not list(run.state.glob("gpl/*/guard.*"))


def test_a_plain_run_inherits_from_its_own_shell_and_not_from_the_first(run):
    ok(run, "run", "--", "true")
    (run.work / "large").write_bytes(os.urandom(9 << 20))  # Any other job would get an overlay.
    show = "sh -c 'ulimit -n; ulimit -t; nice; id -G; readlink /proc/self/ns/user'"
    groups = "" if missing("other_users") else "setpriv --groups 4242"
    done = run.bash(f"ulimit -n 333 -t 999; {groups} nice -n 7 {show}; echo; {groups} nice -n 7 gpl run -- {show}",
                    text=True)
    direct, job = done.stdout.split("\n\n")
    assert job.strip() == direct and direct.startswith("333\n999\n"), done.stderr
    assert not list(run.state.glob("gpl/*/scratch/*")), "the queue itself has run it"


def test_plain_runs_wait_for_no_cpu(run):
    count = worker_cpus() + 2
    script = f"touch {run.base}/up.$$; until [ $(ls {run.base}/up.* | wc -l) = {count} ]; do sleep 0.05; done"
    clients = [run.start("run", "--", "sh", "-c", script) for _ in range(count)]
    assert [client.communicate(timeout=60) for client in clients] == [(b"", b"")] * count


def test_a_plain_run_passes_a_sweep_that_fills_the_machine(run):
    ok(run, "submit", "--array", f"0-{2 * worker_cpus()}", "--", "sleep", "300")
    assert ok(run, "run", "--", "echo", "passed") == "passed"


def test_a_nested_run_does_not_wait_for_its_parent(run):
    whole = ("run", "--cpus", str(worker_cpus()), "--")
    assert ok(run, *whole, "gpl", "run", "--", "gpl", *whole, "echo", "nested") == "nested"


def test_the_queue_keeps_no_pipe_of_its_first_caller(run):
    assert run.bash("gpl run -- echo done 3>&1 4>&2 | cat").stdout == b"done\n"
    assert peer_of(run)


def test_a_plain_run_survives_its_peer_and_not_its_client(run):
    client = run.start("run", "--", "sh", "-c", "echo $$; exec sleep 300")
    job, first = int(client.stdout.readline()), peer_of(run)
    os.kill(first, signal.SIGKILL)
    eventually(lambda: peer_of(run) not in (None, first))
    os.kill(job, 0)
    client.kill()
    client.communicate()
    assert run("wait", "last").returncode != 0
    with pytest.raises(ProcessLookupError):
        os.kill(job, 0)


@pytest.mark.parametrize("case", ["login node", "allocation"])
def test_where_no_daemon_may_stay_a_run_leaves_a_job_and_no_process(run, case):
    if case == "login node":
        provide(run.bin, sbatch="echo slurm 23.11.4")
    else:
        run.env["SLURM_JOB_ID"] = "7"
    (run.work / "input").write_text("source\n")
    assert ok(run, "run", "--out", "", "--", "sh", "-c", "cat input; echo weights > model") == "source"
    assert len(ok(run, "run", "--out", "", "--array", "0-1", "--", "echo", "task").splitlines()) == 2
    eventually(lambda: not alive())
    assert (ok(run, "logs", "1"), ok(run, "logs", "2.1")) == ("source", "task")
    ok(run, "get", "1")
    assert (run.work / "model").read_text() == "weights\n"
    eventually(lambda: not alive())


def test_a_child_peer_ends_its_tasks_when_its_client_is_killed(run):
    client = run.start("run", "--array", "0-9", "--", "sh", "-c", "echo up; exec sleep 300", env={"SLURM_JOB_ID": "7"})
    client.stdout.readline()
    client.kill()
    client.communicate()
    eventually(lambda: not alive())
    assert run("wait", "last").returncode != 0


@needs("mount_namespace", "tmpfs")
@pytest.mark.skipif(IS_PORTABLE, reason="it knows no namespaces")
def test_a_run_in_a_container_sees_the_containers_files(run):
    ok(run, "run", "--", "true")
    inside = f"mount -t tmpfs none {run.tmp}; echo inside > {run.tmp}/f; "
    inside += f"gpl run -- sh -c 'cat {run.tmp}/f; touch $TMPDIR/x'"
    assert run.command("unshare", "--mount", "sh", "-ec", inside).returncode == 0
    assert ok(run, "logs", "last") == "inside"


def test_a_plain_run_ignores_the_limits_on_lending(run):
    run.write_config("cpus = 0\n")
    assert ok(run, "run", "--cpus", "1", "--", "echo", "ran") == "ran"
    assert run("run", "--array", "0-1", "--", "true").returncode == 125


def test_local_addresses_the_queue_beside_a_cluster(peer):
    run = peer.place
    ok(run, "run", "--", "echo", "in the cluster")
    report = json.loads(ok(run, "run", "--local", "--json", "--", "echo", "private"))
    assert (ok(run, "logs", f"L{report['job']}"), ok(run, "logs", "last")) == ("private", "in the cluster")


def test_hints_beside_a_cluster_name_the_private_job(peer):
    run = peer.place
    job = ok(run, "submit", "--local", "--", "touch", "model")
    ok(run, "wait", job)
    assert f"gpl get {job}" in ok(run, "status", job) and f"gpl get {job}" in ok(run, "status", "--local", "--all")
    again = ok(run, "rerun", job)
    assert again.startswith("L") and run("wait", again).returncode == 0


@pytest.mark.parametrize("options", [[], ["--as-it-was"]])
def test_a_rerun_fails_if_it_reads_input_that_was_not_stored(run, options):
    assert ok(run, "run", "--", "wc", "-l", input=b"a\nb\n") == "2"
    for _ in range(2):
        assert run("wait", ok(run, "rerun", *options, "last")).returncode == 125
        assert b"standard input was not stored" in run("logs", "last").stderr
    ok(run, "run", "--", "true", input=b"unread\n")
    ok(run, "wait", ok(run, "rerun", *options, "last"))


def test_a_retry_of_a_plain_run_gets_the_input_again(run):
    (run.work / ".gpl.toml").write_text("retries = 1\n")
    done = run("run", "--", "sh", "-c", f"cat; [ -e {run.base}/tried ] || ! touch {run.base}/tried", input=b"line\n")
    assert (done.returncode, done.stdout) == (0, b"line\n" * 2)


@pytest.mark.skipif(IS_PORTABLE, reason="it knows no control groups")
@pytest.mark.parametrize("kills", ["true", "false"])
def test_a_submission_says_if_logout_will_kill_the_job(run, kills):
    ok(run, "submit", "--", "true")
    provide(run.bin, busctl=f"echo b {kills}")
    (run.base / "cgroup").write_text("0::/user.slice/user-0.slice/session-3.scope\n")
    inside = f"mount --bind {run.base}/cgroup /proc/{peer_of(run)}/cgroup; gpl submit -- true"
    done = run.command("unshare", "--mount", "sh", "-ec", inside)
    assert done.returncode == 0 and (b"killed when you log out" in done.stderr) == (kills == "true")


def test_twenty_first_submissions_start_one_peer(run):
    clients = [run.start("submit", "--", "true") for _ in range(20)]
    results = [client.communicate(timeout=60) for client in clients]
    assert len({int(out) for out, _ in results}) == 20
    assert b"".join(err for _, err in results).decode() == STARTED
    ok(run, "wait", "all")


def test_no_submission_is_lost_while_the_peer_exits(run):
    run.write_config(SHORT_IDLE_TIME)
    jobs = []
    for number in range(12):
        jobs.append(ok(run, "submit", "--", "echo", str(number)))
        ok(run, "wait", jobs[-1])
        time.sleep((0.04 + 0.007 * number) * TIME_SCALE)  # This sweeps the moment of the exit.
    eventually(lambda: has_exited(run))
    assert [ok(run, "logs", job) for job in jobs] == [str(number) for number in range(12)]


def test_the_peer_stays_for_a_job_and_a_client_replaces_a_killed_one(run):
    run.write_config(SHORT_IDLE_TIME)
    gate = run.base / "gate"
    client = run.start("run", "--retries", "1", "--", "sh", "-c",
                       f"echo began; until [ -e {gate} ]; do sleep 0.05; done; echo ended")
    assert client.stdout.readline() == b"began\n"
    first = peer_of(run)
    os.kill(first, signal.SIGKILL)
    eventually(lambda: peer_of(run) not in (None, first))
    gate.touch()
    assert (client.communicate(timeout=60)[0], client.returncode) == (b"ended\n", 0)


def test_waiting_jobs_continue_after_a_crash_without_a_client(run):
    gate, done = run.base / "gate", run.base / "done"
    first = ok(run, "submit", "--", "sh", "-c", f"until [ -e {gate} ]; do sleep 0.05; done")
    ok(run, "submit", "--after", first, "--", "touch", str(done))
    os.kill(peer_of(run), signal.SIGKILL)
    gate.touch()
    eventually(done.exists)


def test_a_repeated_sigterm_does_not_restart_the_queue(run):
    ok(run, "run", "--", "true")
    peer, deadline = peer_of(run), time.monotonic() + 30
    with contextlib.suppress(ProcessLookupError):
        while time.monotonic() < deadline:
            os.kill(peer, signal.SIGTERM)
            time.sleep(0)
    eventually(lambda: not alive(), 10, "that the queue stays stopped")


def test_a_number_that_cannot_be_recorded_is_an_error(run):
    ok(run, "run", "--", "true")
    [counter] = run.state.glob("gpl/*/jobs/last")
    counter.unlink()
    counter.mkdir()
    done = run("submit", "--", "true")
    assert done.returncode != 0 and b"jobs/last" in done.stderr


def test_a_forgotten_checkpoint_is_gone(run):
    first = ok(run, "submit", "--checkpoint", "ck", "--", "sh", "-c", "mkdir -p ck; echo secret >> ck/n; false")
    run("wait", first)
    run("wait", ok(run, "rerun", "--resume", first))
    ok(run, "forget", "--everything", "all")
    assert [path for path in run.state.glob("gpl/*/store/objects/*") if b"secret" in path.read_bytes()] == []
    eventually(lambda: "deleted since" in ok(run, "status", first))
    done = run("rerun", "--resume", first)
    assert done.returncode == 1 and b"no longer stored" in done.stderr


def test_each_job_has_the_path_and_cards_of_its_own_shell(run):
    FakeGpus(run, 2)
    show = ("--retries", "1", "--gpus", "1", "--", "sh", "-c", "echo $(tool) $CUDA_VISIBLE_DEVICES ${NCCL_DEBUG-unset}")
    shells = []
    for index in (1, 0):
        (run.base / str(index)).mkdir()
        provide(run.base / str(index), tool=f"echo tool{index}")
        shells.append({"PATH": f"{run.base / str(index)}:{run.env['PATH']}", "CUDA_VISIBLE_DEVICES": str(index)})
    assert ok(run, "run", *show, env={**shells[0], "NCCL_DEBUG": "INFO"}) == "tool1 1 INFO"
    assert ok(run, "run", *show, env=shells[1]) == "tool0 0 unset"
    again = ok(run, "rerun", "2", env=shells[0])
    ok(run, "wait", again)
    assert ok(run, "logs", again) == "tool0 1 unset", "a rerun has the original variables, and this shell's cards"
    assert run("submit", "--gpus", "2", "--", "true", env=shells[0]).returncode == 125
    ok(run, "run", "--retries", "1", "--gpus", "2", "--", "true")


def test_last_and_a_name_mean_the_newest_job(run):
    ok(run, "wait", ok(run, "submit", "--name", "train", "--", "touch", "model"))
    run("run", "--name", "train", "--", "sh", "-c", "exit 3")
    assert [run("wait", word).returncode for word in ("last", "train")] == [3, 3]
    assert run("get", "last").returncode != 0 and not (run.work / "model").exists()


@pytest.mark.parametrize("case", ["login node", "allocation", "key", "peers", "ssh"])
def test_no_queue_starts_where_work_belongs_elsewhere(run, case):
    words, variables = ["submit", "--", "true"], {}
    if case == "login node":
        provide(run.bin, sbatch="echo slurm 23.11.4")
    elif case == "allocation":
        variables["SLURM_JOB_ID"] = "7"
    elif case == "key":
        ok(run, "worker", "--detach")
        key = (run.config / "gpl/cluster.key").read_bytes()
        ok(run, "leave")
        ok(run, "key", "set", input=key)
    elif case == "peers":
        run.write_config('peers = ["127.0.0.1:9"]\n')
    else:
        provide(run.bin, ssh="exit 255")
        run.write_config('peers = ["ssh://lab1"]\n')
    assert run(*words, env=variables).returncode == 125
    assert not list(run.state.glob("gpl/*/peer/private"))


def test_a_queue_neither_outranks_a_configured_cluster_nor_is_left_in_its_place(run):
    job = ok(run, "submit", "--", "echo", "kept")
    ok(run, "wait", job)
    run.write_config('peers = ["127.0.0.1:9"]\n')
    assert [run(*words).returncode for words in (("submit", "--", "true"), ("leave",))] == [125, 125]
    assert ok(run, "logs", *PRIVATE, job) == "kept"
    assert b"deleted the private queue" in run("leave", env={"GPL_PEERS": "private://"}).stderr


def test_a_worker_that_cannot_start_leaves_the_queue_private(run):
    ok(run, "wait", ok(run, "submit", "--", "true"))
    with socket.create_server(("127.0.0.1", 0)) as taken:
        assert run("worker", "--detach", "--listen", f"127.0.0.1:{taken.getsockname()[1]}").returncode == 1
    assert not (run.config / "gpl/cluster.key").exists()
    assert ok(run, "submit", "--", "true") == "2"


def test_top_shows_the_gpus_without_a_worker(run):
    FakeGpus(run, 2)
    assert ok(run, "top").count("RTX 4090") == 2


def test_a_worker_continues_the_queue_while_a_job_runs(run):
    gate = run.base / "gate"
    earlier = ok(run, "submit", "--", "echo", "earlier")
    running = ok(run, "submit", "--", "sh", "-c",
                 f"echo began; until [ -e {gate} ]; do sleep 0.05; done; gpl status -q")
    eventually(lambda: ok(run, "logs", running) == "began")
    assert "is now an ordinary cluster" in run("worker", "--detach").stderr.decode()
    gate.touch()
    ok(run, "wait", running)
    assert ok(run, "logs", earlier) == "earlier"
    assert json.loads(ok(run, "run", "--json", "--", "true"))["job"] == 3
    ok(run, "invite", "bob")
    ok(run, "leave")


def test_joining_a_cluster_keeps_the_queue(gpl):
    with machines(gpl, 2) as (lab1, lab2):
        provide(lab2.bin, sbatch="exit 1")
        lab1.work_on()
        ok(lab2, "wait", ok(lab2, "submit", "--", "sh", "-c", "echo log; echo weights > model"))
        held = ok(lab2, "submit", "--allow-pending", "--on", "absent", "--", "true")
        web = lab2.start("web", "--port", "0", stderr=subprocess.STDOUT)
        next(line for line in web.stdout if b"http://" in line)
        lab2.take_key(lab1)
        assert ok(lab2, "run", "--", "hostname") == "lab1"
        assert "has 1 unfinished job" in lab2("worker", "--join", "--detach").stderr.decode()
        ok(lab2, "cancel", *PRIVATE, held)
        assert "pass --peers private://" in lab2("worker", "--join", "--detach").stderr.decode()
        assert b"was moved or deleted" in web.communicate(timeout=60)[0], "it must not show the other cluster"
        assert ok(lab2, "run", "--on", "lab2", "--", "hostname") == "lab2"
        assert ok(lab2, "logs", *PRIVATE, "1") == "log"
        ok(lab2, "get", *PRIVATE, "1")
        assert (lab2.work / "model").read_text() == "weights\n"
        ok(lab2, "wait", *PRIVATE, ok(lab2, "rerun", *PRIVATE, "1"))
