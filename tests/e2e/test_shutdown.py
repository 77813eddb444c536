"""A shutdown gives each job one SIGTERM and its grace period, and keeps its last save. systemctl is a stand-in."""
import os
import signal

import pytest
from cluster import Cluster
from conftest import eventually, worker_cpus


# It exits with 0 after its last save, as training programs do.
TRAIN = """[ "$GPL_ATTEMPT" = 1 ] || { echo "resumed from $(cat ck/state)"; exit; }
trap 'echo SIGTERM; sleep 0.2; echo last >ck/state; exit 0' TERM
mkdir ck; echo early >ck/state; echo ready; sleep 1000 & wait"""


def set_system_state(node, system, user="running"):
    program = node.place.bin / "systemctl"
    program.write_text(f'#!/bin/sh\ncase "$*" in\nis-system-running) echo {system};;\n'
                       f'"--user is-system-running") echo {user};;\nesac\nexit 1\n')
    program.chmod(0o755)


def start_job(node, *options, script=TRAIN):
    job = node.submit("--checkpoint", "ck", *options, "--", "sh", "-c", script)
    eventually(lambda: b"ready" in node("logs", str(job)).stdout)
    return job


def check_resumed(node, job, save=b"last"):
    assert node("wait", str(job)).returncode == 0
    log = node("logs", str(job)).stdout
    assert b"resumed from " + save in log
    return log


def test_a_single_machine_resumes_from_the_last_save_and_a_job_that_must_not_repeat_is_lost(run, gpl):
    if worker_cpus() < 2:
        pytest.skip("needs two CPUs")
    with Cluster(gpl, run.base, 1) as cluster:
        [node] = cluster.nodes
        again = start_job(node, "--on-loss", "restart")
        once = start_job(node)
        set_system_state(node, "stopping")
        assert node.stop() == 0
        eventually(lambda: not node.others())
        node.boot()
        assert check_resumed(node, again).count(b"SIGTERM") == 1
        waited = node("wait", str(once))
        assert waited.returncode == 125 and b"its machine was shut down" in waited.stdout + waited.stderr
        assert node("logs", str(once)).stdout == b"ready\nSIGTERM\n"


def test_another_machine_resumes_from_the_last_save_while_the_first_is_off(run, gpl):
    with Cluster(gpl, run.base, 2) as cluster:
        stays, leaves = cluster.nodes
        assert stays("peers", "drain").returncode == 0
        job = start_job(stays, "--on-loss", "restart")
        assert stays("peers", "resume").returncode == 0
        set_system_state(leaves, "stopping")
        assert leaves.stop() == 0
        assert stays("wait", str(job)).returncode == 0
        assert b"resumed from last" in stays("logs", str(job)).stdout


def test_stopping_the_worker_leaves_a_job_running_and_a_terminated_keeper_keeps_its_save(run, gpl):
    with Cluster(gpl, run.base, 1) as cluster:
        [node] = cluster.nodes
        job = start_job(node, "--on-loss", "restart")
        # This worker does not belong to the user's service manager.
        set_system_state(node, "degraded", user="stopping")
        assert node.stop() == 0
        assert [path.read_text() for path in node.state().glob("attempts/[0-9]*/stdout")] == ["ready\n"]
        os.kill(node.others()[0], signal.SIGTERM)
        eventually(lambda: not node.others())
        node.boot()
        assert check_resumed(node, job).count(b"SIGTERM") == 1


def test_a_save_that_was_not_synced_before_the_reboot_is_not_used(run, gpl):
    with Cluster(gpl, run.base, 1) as cluster:
        [node] = cluster.nodes
        job = start_job(node, "--on-loss", "restart")
        assert node.stop() == 0
        os.kill(node.others()[0], signal.SIGTERM)
        eventually(lambda: not node.others())
        [marker] = node.state().glob("attempts/*/synced")
        marker.unlink()
        node.boot()
        check_resumed(node, job, save=b"\n")


def test_the_jobs_own_grace_period_applies_and_a_save_that_it_cuts_short_is_not_used(run, gpl):
    script = TRAIN.replace("sleep 0.2; echo last >ck/state", "exec 3>ck/state; echo torn >&3; sleep 5")
    with Cluster(gpl, run.base, 1) as cluster:
        [node] = cluster.nodes
        node.stop()
        node.place.env["MANAGERPID"] = "1"
        node.restart(wait=True)
        job = start_job(node, "--on-loss", "restart", "--grace", "1s", script=script)
        set_system_state(node, "running", user="stopping")
        assert node.stop() == 0
        eventually(lambda: not node.others())
        node.boot()
        check_resumed(node, job, save=b"\n")


def test_a_save_is_not_used_if_its_guard_is_killed_meanwhile(run, gpl):
    torn_save = "exec 3>ck/state; echo torn >&3; kill -KILL $PPID; sleep 5"
    script = TRAIN.replace("sleep 0.2; echo last >ck/state", torn_save)
    with Cluster(gpl, run.base, 1) as cluster:
        [node] = cluster.nodes
        job = start_job(node, "--on-loss", "restart", script=script)
        set_system_state(node, "stopping")
        assert node.stop() == 0
        eventually(lambda: not node.others())
        node.boot()
        check_resumed(node, job, save=b"\n")
