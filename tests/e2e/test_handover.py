"""The results of an ephemeral worker's tasks outlive the worker."""
import contextlib
import shutil
import signal
import subprocess
import time

import pytest
from conftest import eventually, walk
from ephemeral import Ephemeral, coordinate
from machines import machines
from members import ok
from services import status


@pytest.fixture
def site(gpl):
    with machines(gpl, 3, ["login", "node", "other"]) as (login, node, other):
        for machine in (node, other):
            machine.write_config("cpus = 2\n")
        yield login, node, other


@contextlib.contextmanager
def worker_on(login, node):
    """Runs an ephemeral worker. At the end it vanishes with its disk, without leaving the cluster."""
    if login.worker is None:
        coordinate(login)
    worker = Ephemeral(login, node)
    yield worker
    if worker.process.poll() is None:
        worker.kill()
    shutil.rmtree(worker.scratch, ignore_errors=True)


def submit(login, script, *options):
    return ok(login, "submit", "--allow-pending", *options, "--", "sh", "-c", script)


def last_words(text):
    return sorted(line.split()[-1] for line in text.splitlines() if "gpl: " not in line)


def fetched(machine, job):
    """Returns the contents of the job's output files, sorted."""
    target = machine.base / f"fetched{job}"
    target.mkdir()
    ok(machine, "get", job, cwd=target)
    return sorted(path.read_text().strip() for path in target.rglob("*") if path.is_file())


def copies(machine, job):
    shown = status(machine, job)
    return shown["output_copies"], shown["file_copies"]


def test_logs_and_files_survive_the_worker_and_a_restart_of_their_holder(site):
    login, node, _ = site
    with worker_on(login, node):
        single = submit(login, "echo hello; echo a > a; mkdir d; echo b > d/b; ln -s a link")
        silent = submit(login, "true")
        array = submit(login, "echo $GPL_TASK_ID | tee f$GPL_TASK_ID", "--array", "100-199")
        ok(login, "wait", single, silent, array)
        assert status(login, single)["kept_files"] == 3
    login.worker.kill()
    login.worker.wait()
    coordinate(login)
    numbers = [str(number) for number in range(100, 200)]
    assert (ok(login, "logs", single), ok(login, "logs", silent)) == ("hello", "")
    assert last_words(ok(login, "logs", array)) == numbers
    assert fetched(login, single) == ["a", "a", "b"]
    assert fetched(login, array) == numbers
    assert copies(login, single) == copies(login, array) == (1, 1)
    for job in (single, array):
        ok(login, "forget", job)
    assert walk(login.state, "copies/*") == []
    assert copies(login, single) == (1, None)


def test_followers_get_each_line_and_value_once(site):
    login, node, _ = site
    with worker_on(login, node):
        assert ok(login, "run", "--out", "a", "--", "sh", "-c", "echo hi | tee a") == "hi"
        assert (login.work / "a").read_text() == "hi\n"
        lines = ok(login, "run", "--array", "100-199", "--", "sh", "-c", "echo $GPL_TASK_ID")
        assert last_words(lines) == [str(number) for number in range(100, 200)]
        # More than one window of each source.
        lines = ok(login, "run", "--array", "1-2", "--", "seq", "-f", "%0999.0f", "6000")
        assert len(lines.splitlines()) == 12000
        login.env["PYTHONPATH"] = ok(login, "python", "--path")
        (login.work / "main.py").write_text(
            "import gpulayer\n@gpulayer.function\ndef square(x): return x * x\n"
            "if __name__ == '__main__': print(square.remote(3), sum(square.map(range(10))))\n")
        done = login.command("/usr/bin/python3", "main.py")
        assert done.stdout == b"9 285\n", done.stderr


def test_another_worker_uses_the_files_and_reruns_the_job(site):
    login, node, other = site
    (login.work / "input").write_text("data\n")
    with worker_on(login, node) as first:
        job = submit(login, "cat input | tee made")
        ok(login, "wait", job)
        first.stop()
    with worker_on(login, other):
        assert ok(login, "run", "--data", f"{job}:made", "--", "cat", "made") == "data"
        again = ok(login, "rerun", job)
        ok(login, "wait", again)
    assert ok(login, "logs", again) == "data"


def test_gang_nodes_and_replicas_leave_their_logs(site):
    login, node, other = site
    with worker_on(login, node), worker_on(login, other):
        gang = submit(login, "hostname | tee $(hostname)", "--nodes", "2")
        ok(login, "wait", gang)
        ok(login, "serve", "--name", "web", "--", "/usr/bin/python3", "-uSc",
           "import socket, time; print('up'); s = socket.create_server(('127.0.0.1', {port})); time.sleep(99)")
        service = str(int(gang) + 1)
        ok(login, "cancel", "--wait", service)
    assert last_words(ok(login, "logs", gang)) == fetched(login, gang) == ["node", "other"]
    assert last_words(ok(login, "logs", service)) == ["up"]


@pytest.mark.parametrize("shape", [[], ["--array", "1-1"]], ids=["single", "array"])
def test_a_requeued_task_keeps_its_follower_checkpoint_and_earlier_log(site, shape):
    login, node, other = site
    started = node.base / "started"
    script = f"cat ckpt/step 2>/dev/null && exit; mkdir ckpt; echo two > ckpt/step; echo one; touch {started}; sleep 99"
    with worker_on(login, node) as first:
        run = login.start("run", *shape, "--checkpoint", "ckpt", "--", "sh", "-c", script, stdout=subprocess.PIPE)
        eventually(started.exists)
        first.stop(signal.SIGUSR1)
    with worker_on(login, other):
        assert last_words(run.communicate(timeout=30)[0].decode()) == ["one", "two"]
        assert run.returncode == 0
    assert last_words(ok(login, "logs", "1")) == ["one", "two"]


def test_a_further_permanent_peer_gets_second_copies(site):
    login, node, other = site
    with worker_on(login, node) as worker:
        job = submit(login, "echo $GPL_TASK_ID | tee a$GPL_TASK_ID", "--array", "1-3", "--out", "a*")
        ok(login, "wait", job)
        worker.stop()
    other.take_key(login)
    other.work_on("--join")
    eventually(lambda: copies(other, job) == (2, 2), 20, "that the results have two copies")
    login.stop()
    assert last_words(ok(other, "logs", job)) == fetched(other, job) == ["1", "2", "3"]


def test_a_full_holder_delays_outcomes_and_evicts_no_adopted_result(site):
    login, node, _ = site
    login.command("mount", "-t", "tmpfs", "-o", "size=100m,mode=700", "none", login.state, check=True)

    def leave_free(megabytes):
        login.bash(f"cd {login.state}; rm -f fill; "
                   f"fallocate -l $(($(df -m --output=avail . | tail -1) - {megabytes}))M fill", check=True)

    with worker_on(login, node) as worker:
        leave_free(9)
        small = submit(login, "echo kept | tee a", "--out", "a")
        ok(login, "wait", small)
        large = submit(login, "printf %06000000d 1 > a")
        saving = submit(login, "mkdir c; head -c 6000000 /dev/urandom > c/a", "--checkpoint", "c")
        time.sleep(2.5)  # eviction runs every 2 s, and must spare the small job
        for job, what in ((large, "results"), (saving, "checkpoint")):
            eventually(lambda: f"cannot hand over the {what} of job {job}" in worker.said())
            assert status(login, job)["state"] != "ended"
        leave_free(40)
        ok(login, "wait", large, saving)
    assert [ok(login, "logs", small)] == fetched(login, small) == ["kept"]
    assert [len(text) for text in fetched(login, large)] == [6000000]


def test_a_task_whose_files_fit_nowhere_does_not_hold_back_the_others(site):
    login, node, _ = site
    login.command("mount", "-t", "tmpfs", "-o", "size=50m,mode=700", "none", login.state, check=True)
    go = node.base / "go"
    with worker_on(login, node) as worker:
        job = submit(login, f"if [ $GPL_TASK_ID = 1 ]; then yes | head -c 60000000 > a; "
                            f"else until [ -e {go} ]; do sleep 0.05; done; echo small > b; fi", "--array", "1-2")
        eventually(lambda: "cannot hand over" in worker.said())
        go.touch()
        eventually(lambda: status(login, job)["succeeded"] == 1)


def test_a_holder_that_cannot_write_the_log_says_so(site):
    login, node, _ = site
    with worker_on(login, node) as worker:
        mirrors = next(login.state.glob("gpl/*")) / "mirrors"
        mirrors.mkdir(exist_ok=True)
        login.command("mount", "-t", "tmpfs", "-o", "ro", "none", mirrors, check=True)
        job = submit(login, "echo kept")
        eventually(lambda: "the output cannot be stored" in worker.said())
        login.command("mount", "-o", "remount,rw", mirrors, check=True)
        ok(login, "wait", job)
    assert ok(login, "logs", job) == "kept"


def test_another_peer_holds_the_results_while_the_home_peer_is_down(site):
    login, node, other = site
    started, go = node.base / "started", node.base / "go"
    with worker_on(login, node):
        other.take_key(login)
        other.work_on("--join")
        name, = set(login.peers()) - {"login", "other"}
        script = f"echo one; touch {started}; until [ -e {go} ]; do sleep 0.05; done; echo two | tee a"
        job = submit(other, script, "--on", name)
        eventually(started.exists)
        other.stop()
        go.touch()
        ok(login, "wait", job)
    other.work_on()
    eventually(lambda: copies(other, job) == (2, 2), 20, "that the home peer completes its copy")
    assert ok(other, "logs", job) == "one\ntwo"
    assert fetched(other, job) == ["two"]


@contextlib.contextmanager
def unreported_results(login, node, holder):
    """A job's results are handed over, but its worker cannot reach the leader. Afterwards, they must be whole."""
    started, go = node.base / "started", node.base / "go"
    with worker_on(login, node) as worker:
        holder.take_key(login)
        holder.work_on("--join")
        name, = set(login.peers()) - {"login", "other"}
        script = f"touch {started}; until [ -e {go} ]; do sleep 0.05; done; echo kept | tee a"
        job = submit(holder, script, "--on", name)
        eventually(started.exists)
        node.host.drop("output", "ip daddr", login.host.v4)
        go.touch()
        eventually(lambda: walk(holder.state, "copies/*"), 30, "that the home peer adopts the file")
        yield
        ok(login, "wait", job)
        # The worker starts a job only after it has renewed its lease. Until then, a signal makes it exit with 1.
        ok(login, "run", "--on", name, "--", "true")
        worker.stop()
    assert [ok(login, "logs", job)] == fetched(login, job) == ["kept"]


def test_a_holder_does_not_leave_before_the_worker_has_reported(site):
    _, node, holder = site
    with unreported_results(*site):
        leave = holder.start("leave")
        # It may refuse results that were still arriving, and then has nothing to wait for.
        with contextlib.suppress(subprocess.TimeoutExpired):
            leave.wait(2)
        node.host.run("nft", "flush ruleset", check=True)
        errors = leave.communicate(timeout=60)[1]
        assert leave.returncode == 0, errors
