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
from conftest import IS_PORTABLE, TIME_SCALE, eventually
from empty_servers import provide
from fake_gpus import FakeGpus
from machines import machines

pytestmark = pytest.mark.keeps_files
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
    assert run("status").returncode == 1
    done = run("run", "--array", "0-1", "--", "printenv", "GPL_TASK_ID")
    assert (done.returncode, done.stderr.decode().count(STARTED)) == (0, 1)
    assert sorted(re.findall(r"\d$", done.stdout.decode(), re.MULTILINE)) == ["0", "1"]
    assert f"pid={peer_of(run)}," not in subprocess.check_output(["ss", "-Hlntup"], text=True)
    assert IS_PORTABLE or pathlib.Path(f"/proc/{peer_of(run)}/comm").read_text() == "gpl-queue\n"
    assert not (run.config / "gpl/cluster.key").exists()
    assert sum(path.lstat().st_blocks * 512 for path in run.state.rglob("*")) < 2_000_000
    assert run("submit", "--", "true").stderr == b""


def test_other_work_stays_local_and_defaults_start_nothing(run):
    (run.work / ".gpl.toml").write_text("retries = 2\n")
    ok(run, "run", "--", "true")
    assert run("run", "--local", "--array", "0-1", "--", "true").returncode == 2
    assert run("logs", "1").returncode == 1
    assert peer_of(run) is None
    ok(run, "submit", "--", "true")
    assert ok(run, "run", "--env", "X=1", "--", "sh", "-c", "echo ${GPL_PEERS-local}") == "local"
    assert "not in a cluster" in run("invite", "bob").stderr.decode()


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


def test_a_number_or_a_name_that_cannot_be_recorded_is_an_error(run):
    ok(run, "wait", ok(run, "submit", "--name", "train", "--", "true"))
    [jobs] = run.state.glob("gpl/*/jobs")
    (jobs / "named").touch()
    done = run("run", "--name", "train", "--", "echo", "ran")
    assert done.returncode != 0 and done.stdout == b"" and b"named" in done.stderr
    (jobs / "last").unlink()
    (jobs / "last").mkdir()
    done = run("submit", "--", "true")
    assert done.returncode != 0 and b"jobs/last" in done.stderr


def test_a_rejected_submission_is_no_local_run(run):
    first = ok(run, "submit", "--", "true")
    assert run("submit", "--service", "typo", "--", "true").returncode != 0
    [counter] = run.state.glob("gpl/*/jobs/last")
    assert int(counter.read_text()) > int(first), "the rejection has used a number"
    ok(run, "submit", "--", "true")
    ok(run, "submit", "--after", "last", "--", "true")


def test_a_long_name_is_recorded(run):
    name = "n" * 200
    ok(run, "submit", "--name", name, "--", "true")
    ok(run, "run", "--name", name, "--", "true")
    assert "means local run L2" in run("submit", "--after", name, "--", "true").stderr.decode()


@pytest.mark.parametrize("text", ["", "2x"])
def test_a_damaged_record_of_a_name_is_an_error_until_a_run_replaces_it(run, text):
    first = ok(run, "submit", "--name", "train", "--", "true")
    ok(run, "run", "--name", "train", "--", "true")
    records = list(run.state.glob("gpl/*/jobs/named/*"))  # of "train" and "last"
    for record in records:
        record.write_text(text)
    done = run("submit", "--after", "train", "--", "true", text=True)
    assert done.returncode != 0 and done.stdout == ""
    assert any(f"{record} is damaged" in done.stderr for record in records) and "Give the job's number" in done.stderr
    ok(run, "submit", "--after", first, "--", "true")
    ok(run, "run", "--name", "train", "--", "true")
    assert "means local run" in run("submit", "--after", "train", "--", "true", text=True).stderr


def test_a_forgotten_checkpoint_is_gone(run):
    first = ok(run, "submit", "--checkpoint", "ck", "--", "sh", "-c", "mkdir -p ck; echo secret >> ck/n; false")
    run("wait", first)
    run("wait", ok(run, "rerun", "--resume", first))
    ok(run, "forget", "--everything", "all")
    assert [path for path in run.state.glob("gpl/*/store/objects/*") if b"secret" in path.read_bytes()] == []
    eventually(lambda: "deleted since" in ok(run, "status", first))
    assert b"deleted or lost" in run("rerun", "--resume", first).stderr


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
    assert ok(run, "logs", again) == "tool1 1 unset"
    assert run("submit", "--gpus", "2", "--", "true", env=shells[0]).returncode == 125
    ok(run, "run", "--retries", "1", "--gpus", "2", "--", "true")


def test_numbers_names_and_last_find_both_local_runs_and_jobs(run):
    def make(text, *options):
        report = ok(run, "run", "--json", "--name", "train", *options, "--", "sh", "-c", f"echo {text} > x")
        return json.loads(report)["job"]

    def fetched(word):
        ok(run, "get", "--force", str(word))
        text = (run.work / "x").read_text().strip()
        (run.work / "x").unlink()
        return text

    numbers = [make("a"), make("b", "--retries", "1"), make("c"), make("d", "--retries", "1")]
    assert numbers == [1, 2, 3, 4]
    assert [fetched(word) for word in (1, 2, 3, "last", "train")] == list("abcdd")
    assert make("e") == 5
    assert "the later local run L5 is not in the queue" in run("logs", "last").stderr.decode()
    assert b"means local run L5" in run("rerun", "last").stderr
    assert fetched("last") == "e"
    make("f")
    for word in ("last", "train"):
        assert "means local run L6" in run("submit", "--data", f"{word}:x", "--", "true").stderr.decode()
    assert fetched("train") == "f"
    ok(run, "wait", ok(run, "submit", "--name", "prepare", "--", "true"))
    run("run", "--name", "prepare", "--", "false")
    assert run("submit", "--after", "prepare", "--", "true").returncode == 2
    assert run("get", "99").returncode != 0


def test_python_uses_the_queue_only_for_what_needs_it(run):
    (run.work / "main.py").write_text(
        "import os, gpulayer\n"
        "def where(): return os.environ.get('GPL_PEERS', 'local')\n"
        "plain, retried = gpulayer.function(where), gpulayer.function(retries=1)(where)\n"
        "if __name__ == '__main__': print(plain.remote(), plain.spawn().result(), retried.remote(), plain.remote())\n")
    done = run.command("python3", "main.py", env={"PYTHONPATH": ok(run, "python", "--path")})
    assert done.stdout == b"local private:// private:// local\n", done.stderr.decode()


@pytest.mark.parametrize("case", ["login node", "allocation", "key", "peers", "ssh", "job"])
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
    elif case == "ssh":
        provide(run.bin, ssh="exit 255")
        run.write_config('peers = ["ssh://lab1"]\n')
    else:
        words = ["run", "--", "gpl", *words]
    assert run(*words, env=variables).returncode == 125
    assert not list(run.state.glob("gpl/*/peer/private"))


def test_a_queue_neither_outranks_a_configured_cluster_nor_is_left_in_its_place(run):
    job = ok(run, "submit", "--", "echo", "kept")
    ok(run, "wait", job)
    run.write_config('peers = ["127.0.0.1:9"]\n')
    assert [run(*words).returncode for words in (("submit", "--", "true"), ("leave",))] == [125, 125]
    assert run("run", "--after", job, "--", "true").returncode == 2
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


@pytest.mark.keeps_files
@pytest.mark.parametrize("has_queue", [False, True])
def test_last_warns_if_it_passes_over_a_run_without_files(run, has_queue):
    if has_queue:
        ok(run, "wait", ok(run, "submit", "--", "true"))
    ok(run, "run", "--", "touch", "model")
    assert run("ls", "last").stderr == b""
    run("run", "--", "false")
    assert f"the later run L{2 + has_queue} kept no files" in run("get", "last", text=True).stderr
