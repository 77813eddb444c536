"""--on-loss restart, with real reboots and kills."""
import os
import signal

import pytest
from cluster import Cluster
from conftest import eventually


@pytest.fixture
def two(run, gpl):
    with Cluster(gpl, run.base, 2) as made:
        yield made.nodes


def test_a_job_restarts_from_its_checkpoint_after_a_reboot_and_only_on_request(two):
    home, worker = two
    script = 'cat ckpt/step 2>&- && exit; mkdir new; echo 7 > new/step; mv -T new ckpt; sleep 300'
    options = ["--on", "lab2", "--checkpoint", "ckpt", "--checkpoint-every", "1s", "--", "sh", "-c", script]
    restarting, waiting = home.submit("--on-loss", "restart", *options), home.submit("--retries", "2", *options)
    eventually(lambda: home.job(restarting)["checkpoint_state"] == "saved" and home.runs(waiting))
    worker.lose()
    worker.boot()
    restarted = home("attach", str(restarting))
    assert restarted.stdout == b"7\n" and b"gpl: restarting the job on lab2 (attempt 2)" in restarted.stderr
    lost = home("attach", str(waiting))
    assert lost.returncode == 125 and b"--on-loss restart" in lost.stderr


@pytest.mark.parametrize("survives", [False, True])
def test_without_a_reboot_a_job_restarts_only_if_no_process_survives(run, two, survives):
    home, worker = two
    pid_file = run.base / "pid"
    job = home.submit("--on", "lab2", "--on-loss", "restart", "--", "sh", "-c",
                      f"[ $GPL_ATTEMPT = 2 ] && exit; cd /; TMPDIR=/ sleep 300 & echo $! > {pid_file}; wait")
    eventually(lambda: home.runs(job) and pid_file.exists() and pid_file.read_text())
    child = int(pid_file.read_text())
    # A new keeper must not find these processes while they exit.
    worker.pause()
    worker.kill_others(spared=child if survives else None)
    worker.resume()
    done = home("attach", str(job))
    if survives:
        os.kill(child, signal.SIGKILL)
    assert done.returncode == (125 if survives else 0), done.stderr


def test_a_job_that_is_lost_before_its_first_checkpoint_says_so(two):
    home, worker = two
    script = "mkdir ckpt; touch ckpt/step; echo ready; sleep 300"
    with home.place.start("run", "--on", "lab2", "--checkpoint", "ckpt", "--", "sh", "-c", script) as job:
        assert job.stdout.readline() == b"ready\n"
        worker.lose()
        worker.boot()
        assert b"--checkpoint ckpt was not saved before the job was lost" in job.communicate(timeout=60)[1]
