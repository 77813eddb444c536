"""What signals to `gpl run` do, and what time limits do."""
import contextlib
import os
import signal
import subprocess
import time

import pytest
from conftest import eventually, lines, walk
from gates import Gate
from processes import alive, besides_queue

STUBBORN = "trap '' INT TERM HUP; echo ready; while :; do sleep 0.05; done"


def start_ready(run, script, *options, **more):
    """A job of sh that has said `ready`. bash 5.2 can loop forever on a SIGINT just as it starts to wait."""
    job = run.start("run", *options, "--", "sh", "-c", script, **more)
    assert job.stdout.readline() == b"ready\n"
    return job


def finish(job):
    out, err = job.communicate(timeout=30)
    return job.returncode, out, err


def interrupt_twice(place, *options):
    """Checks that a job survives one SIGINT, and that the second kills it without a SIGTERM and its grace period."""
    job = start_ready(place, "trap 'echo int' INT; trap 'echo term' TERM; echo ready; while :; do sleep 0.05; done",
                      *options)
    job.send_signal(signal.SIGINT)
    assert job.stdout.readline() == b"int\n"
    assert job.poll() is None
    job.send_signal(signal.SIGINT)
    assert finish(job)[:2] == (130, b"")


@pytest.mark.parametrize("name", ["INT", "TERM", "USR1", "USR2"])
def test_a_signal_is_passed_on_and_the_handlers_own_code_comes_back(run, name):
    job = start_ready(run, f"trap 'echo got {name}; exit 7' {name}; echo ready;"
                           "while :; do sleep 0.02; done")
    job.send_signal(getattr(signal, "SIG" + name))
    assert finish(job)[:2] == (7, f"got {name}\n".encode())


@pytest.mark.parametrize("name, code", [("INT", 130), ("TERM", 143), ("USR1", 138)])
def test_a_job_that_does_not_handle_a_signal_ends_by_it(run, name, code):
    # No shell: they ignore or put off some of these until they have started their command.
    script = "import resource, signal, time; signal.signal(signal.SIGINT, signal.SIG_DFL)\n" \
             "resource.setrlimit(resource.RLIMIT_CORE, (0, 0))\n" \
             "print('ready', flush=True); time.sleep(60)"
    job = run.start("run", "--", "/usr/bin/python3", "-c", script)
    assert job.stdout.readline() == b"ready\n"
    job.send_signal(getattr(signal, "SIG" + name))
    assert finish(job) == (code, b"", b"")


def test_a_signal_goes_to_the_whole_group_of_the_job(run):
    job = start_ready(run, "trap 'wait; exit 3' TERM;"
                           "sh -c 'trap \"echo child; exit\" TERM; echo ready; sleep 60 & wait' & wait")
    job.terminate()
    code, out, _ = finish(job)
    assert (code, out) == (3, b"child\n")


def test_a_job_may_live_through_an_interrupt(run):
    gate = Gate(run)
    job = start_ready(run, f"trap 'echo caught' INT; echo ready; {gate.wait}; echo end; exit 2")
    job.send_signal(signal.SIGINT)
    assert job.stdout.readline() == b"caught\n"
    gate.open()
    assert finish(job)[:2] == (2, b"end\n")


def test_a_second_interrupt_kills_and_leaves_with_130(run):
    interrupt_twice(run)


def test_term_may_come_twice_without_harm(run):
    job = start_ready(run, f"trap 'echo caught' TERM; echo ready; until [ -e {run.base}/over ]; do sleep 0.1; done; exit 2")
    job.terminate()
    assert job.stdout.readline() == b"caught\n"
    job.terminate()
    (run.base / "over").touch()
    assert finish(job)[0] == 2


def test_a_hangup_ends_the_job_with_129(run):
    job = start_ready(run, "trap 'echo saved; exit 0' TERM HUP; echo ready;"
                           "while :; do sleep 0.02; done")
    job.send_signal(signal.SIGHUP)
    assert finish(job)[:2] == (129, b"saved\n")


def test_timeout_gives_124_and_leaves_nothing(run):
    done = run.bash("timeout 2 gpl run -- sleep 600; echo $?")
    assert done.stdout == b"124\n"
    assert besides_queue() == []


def test_timeout_around_several_processes_leaves_nothing(run):
    done = run.bash("timeout 0.5 gpl run -- sh -c 'sleep 61 & setsid sleep 62 & sleep 63'; echo $?")
    assert done.stdout == b"124\n"
    assert besides_queue() == []


def test_an_ignored_interrupt_stays_ignored_as_for_any_background_command(run):
    done = run.bash("gpl run -- sh -c 'echo $$ >{0}/pid; sleep 0.6; echo whole; exit 3' &"
                    "pid=$!; until [ -s {0}/pid ]; do sleep 0.02; done; kill -INT $pid;"
                    "wait $pid; echo $?".format(run.base))
    assert lines(done.stdout) == ["whole", "3"]


def test_nohup_keeps_a_hangup_away(run):
    done = run.bash("nohup gpl run -- sh -c 'echo x >{0}/on; sleep 0.6; echo whole' >{0}/log 2>&1 &"
                    "pid=$!; until [ -s {0}/on ]; do sleep 0.02; done; kill -HUP $pid;"
                    "wait $pid; echo $?".format(run.base))
    assert done.stdout == b"0\n"
    assert b"whole\n" in (run.base / "log").read_bytes()


def test_two_seconds_of_stop_lose_nothing(run):
    gate = Gate(run)
    job = run.start("run", "--", "bash", "-c",
                    "for ((i = 0; i < 40; i++)); do printf '%s\\n' {1..200}; sleep 0.02; done; " + gate.wait)
    first = job.stdout.readline()
    job.send_signal(signal.SIGSTOP)
    gate.open()
    time.sleep(2)
    assert job.poll() is None
    job.send_signal(signal.SIGCONT)
    code, out, _ = finish(job)
    assert code == 0 and lines(first + out) == [str(i) for i in range(1, 201)] * 40


def test_a_time_limit_gives_124(run):
    began = time.monotonic()
    done = run("run", "--time-limit", "1s", "--", "sh", "-c", "echo begun; sleep 600")
    assert (done.returncode, done.stdout) == (124, b"begun\n")
    assert b"time limit of 1s" in done.stderr
    assert time.monotonic() - began > 0.9


def test_a_time_limit_lets_the_job_clean_up_and_is_still_124(run):
    done = run("run", "--time-limit", "1s", "--", "bash", "-c",
               "trap 'echo saved; exit 0' TERM; while :; do sleep 0.02; done")
    assert (done.returncode, done.stdout) == (124, b"saved\n")


def test_a_time_limit_that_is_not_reached_changes_nothing(run):
    done = run("run", "--time-limit", "1h30m", "--", "sh", "-c", "exit 3")
    assert (done.returncode, done.stderr) == (3, b"")


def test_a_job_that_ignores_sigterm_is_killed_after_its_grace_period(run):
    began = time.monotonic()
    done = run("run", "--time-limit", "00:00:01", "--grace", "2s", "--", "bash", "-c", STUBBORN)
    assert (done.returncode, done.stdout) == (124, b"ready\n")
    assert time.monotonic() - began > 3


@pytest.fixture
def slow_to_stage(run):
    """A folder whose private copy takes a while."""
    with open(run.work / "large", "wb") as file:
        for _ in range(300):
            file.write(os.urandom(1 << 10) * (1 << 10))
    return run


def stopped_in_staging(run, *command):
    """A `gpl run` whose peer SIGSTOP holds in the first half of its copy, and that peer. A run that gets further is repeated."""
    def copied_bytes():
        with contextlib.suppress(FileNotFoundError):
            return [copy.stat().st_blocks * 512 for copy in walk(run.state, "large")]

    for _ in range(10):
        job = run.start("run", "--", *command)
        eventually(lambda: copied_bytes() or job.poll() is not None, what="staging")
        [peer] = [process.pid for process in alive() if process.name == "gpl-queue"]
        os.kill(peer, signal.SIGSTOP)
        if any(size < 150 << 20 for size in copied_bytes() or []):
            return job, peer
        os.kill(peer, signal.SIGCONT)
        assert finish(job)[0] == 0
        (run.base / "ran").unlink(missing_ok=True)
    pytest.skip("staging is too fast to interrupt on this file system")


@pytest.mark.parametrize("name, code", [("TERM", 143), ("INT", 130), ("HUP", 129)])
def test_a_signal_before_staging_is_done_leaves_nothing(slow_to_stage, name, code):
    run = slow_to_stage
    job, peer = stopped_in_staging(run, "touch", str(run.base / "ran"))
    job.send_signal(getattr(signal, "SIG" + name))
    os.kill(peer, signal.SIGCONT)
    assert finish(job) == (code, b"", b"")
    assert not (run.base / "ran").exists()


def test_an_interrupt_while_git_thinks_ends_it_at_once(run):
    subprocess.run(["git", "init", "-q", str(run.work)], check=True)
    (run.work / "file").write_text("x\n")
    tool = run.bin / "git"
    tool.write_text("#!/bin/sh\nexec sleep 78\n")
    tool.chmod(0o755)
    job = run.start("run", "--", "true")
    eventually(lambda: any(process.command == "sleep 78" for process in alive(job.pid)), 30, "git")
    job.send_signal(signal.SIGINT)
    assert finish(job) == (-signal.SIGINT, b"", b"")
    eventually(lambda: not besides_queue(), 30, "that nothing is left")


@pytest.mark.parametrize("words, code", [(("run", "--gpus", "1", "--", "true"), -signal.SIGINT), (("worker",), 0)])
def test_an_interrupt_while_devices_are_looked_at_ends_it_at_once(run, words, code):
    tool = run.bin / "nvidia-smi"
    tool.write_text("#!/bin/sh\nexec sleep 77\n")
    tool.chmod(0o755)
    gpl = run.start(*words)
    eventually(lambda: any(process.command == "sleep 77" for process in alive()), 30, "the look")
    gpl.send_signal(signal.SIGINT)
    assert gpl.wait(timeout=30) == code
    assert b"timed out" not in gpl.stderr.read()
    run.stop_private_queue()
    # A keeper that was started and to which no peer came waits a while for one.
    eventually(lambda: not alive(), 30, "that nothing is left")


def test_the_words_about_a_limit_are_silent_with_quiet(run):
    done = run("run", "--quiet", "--time-limit", "1s", "--", "sleep", "60")
    assert (done.returncode, done.stderr) == (124, b"")


def test_a_signal_to_the_process_group_of_gpl_is_not_delivered_twice(run):
    gate = Gate(run)
    job = start_ready(run, f"trap 'echo caught' USR1; echo ready; {gate.wait}; sleep 0.3; exit 5",
                      start_new_session=True)
    os.killpg(job.pid, signal.SIGUSR1)
    assert job.stdout.readline() == b"caught\n"
    gate.open()
    assert finish(job)[:2] == (5, b"")


def test_the_job_of_a_gpl_that_is_killed_in_its_staging_never_starts(slow_to_stage):
    run = slow_to_stage
    job, peer = stopped_in_staging(run, "touch", str(run.base / "ran"))
    job.kill()
    job.communicate()
    os.kill(peer, signal.SIGCONT)
    assert run("wait", "last").returncode != 0 and not (run.base / "ran").exists()
    eventually(lambda: list(run.tmp.iterdir()) == [], what="the removal of TMPDIR")
