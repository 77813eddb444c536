"""The GPU idle limit and job caches, in cases that take many samples or several hosts."""
import subprocess
import time

import pytest
from cluster import Cluster
from conftest import eventually
from fake_gpus import add_gpu_node
from members import ok, refused
from sessions import Session, new_project, session_site

SLEEPER = ("--gpus", "1", "--", "sleep", "600")
SEVERAL_SAMPLES_S = 10


@pytest.fixture
def cluster(gpl, run):
    with Cluster(gpl, run.base, 0) as made:
        yield made


def await_status(node, job, text):
    eventually(lambda: text in ok(node, "status", job), 60, f"{text!r} in the status")


def test_one_waiter_stops_one_job_of_the_cluster_and_never_one_with_unknown_load(cluster):
    nodes = [add_gpu_node(cluster, 1, 'gpu_idle_limit = "3s"\n') for _ in range(3)]
    nodes[0].gpus.set(0, utilization=None)
    cluster.settle()
    unknown, *idle = (node.submit("--on", node.name, *SLEEPER) for node in nodes)
    for job in idle:
        await_status(nodes[0], job, "GPUs idle for over 3s, stops if another job needs them")
    waiter = nodes[0].submit(*SLEEPER)
    eventually(lambda: nodes[0].runs(waiter), 60)
    nodes[0].submit("--on", nodes[0].name, *SLEEPER)
    time.sleep(SEVERAL_SAMPLES_S)
    assert nodes[0].runs(unknown) and sum(nodes[0].runs(job) for job in idle) == 1


def test_a_restart_inside_the_window_warns_again_and_one_during_the_stop_keeps_the_reason(cluster):
    node = add_gpu_node(cluster, 1)
    job = node.submit("--gpus", "1", "--gpu-idle-limit", "5s", "--grace", "5s", "--",
                      "sh", "-c", "trap '' TERM; sleep 600")
    node.submit(*SLEEPER)
    for stage in ("about to stop for job 2", "stopping for job 2"):
        await_status(node, job, stage)
        node.kill()
        node.restart(wait=True)
    refused(node, "wait", job, code=124)
    assert node("logs", str(job)).stderr.count(b"Unless it uses them") == 2
    assert node.job(job)["outcome"]["reason"] == "GPU idle limit"


def test_a_gang_stops_once_all_nodes_are_idle_even_if_it_exits_with_0_on_its_signal(cluster):
    lab1, lab2 = (add_gpu_node(cluster, 1) for _ in range(2))
    lab2.gpus.set(0, utilization=80)
    cluster.settle()
    gang = lab1.submit("--nodes", "2", "--gpus", "1", "--gpu-idle-limit", "3s", "--signal", "USR1@20s", "--",
                       "sh", "-c", "trap 'exit 0' USR1; while :; do sleep 1; done")
    waiter = lab1.submit("--gpus", "1", "--", "true")
    time.sleep(SEVERAL_SAMPLES_S)
    assert lab1.runs(gang) and b"idle" not in lab1("logs", str(gang)).stderr
    lab2.gpus.set(0, utilization=0)
    refused(lab1, "wait", gang, code=124, timeout=90)
    ok(lab1, "wait", waiter)


def test_tasks_that_share_a_card_stop_together_and_are_retried(cluster):
    node = add_gpu_node(cluster, 1, 'gpu_idle_limit = "1s"\ncpus = 2\n')
    array = node.submit("--array", "1-2", "--gpu-share", "--gpu-memory", "4G", "--retries", "1", *SLEEPER)
    ok(node, "run", "--gpus", "1", "--", "true", timeout=90)
    assert node.job(array)["reason"] == "retry_delay"


def test_a_python_call_raises_an_error_with_the_reason(cluster):
    node = add_gpu_node(cluster, 1)
    (node.place.work / "main.py").write_text(
        "import time, gpulayer\n"
        "@gpulayer.function(gpus=1, gpu_idle_limit=1)\n"
        "def hold(seconds):\n"
        "    time.sleep(seconds)\n"
        "if __name__ == '__main__':\n"
        "    first = hold.submit(600)\n"
        "    time.sleep(3)\n"
        "    hold.submit(0).result()\n"
        "    print(first.exception())\n")
    done = node.place.command("python3", "main.py", env={"PYTHONPATH": ok(node, "python", "--path")}, timeout=90)
    assert b"GPU idle limit of 1s" in done.stdout, done.stderr.decode()


def test_a_session_shows_the_warning_in_its_terminal_and_keeps_its_edits(gpl):
    with session_site(gpl) as (ana, bob, _, _):
        new_project(ana, "echo first > file")
        with Session(ana, "--gpus", "2", "--gpu-idle-limit", "3s") as session:
            login = ana.start(command=["sh", "-c", 'ssh -tt -F "$0" "$1"', session.config, session.host],
                              stdin=subprocess.PIPE)
            login.stdin.write(b"echo edited > file\n")
            login.stdin.flush()
            eventually(lambda: session("cat file") == "edited")
            own_cache = session("echo $GPL_CACHE_DIR")
            assert ok(bob, "run", "--gpus", "1", "--", "printenv", "GPL_CACHE_DIR", timeout=90) != own_cache
            assert b"Unless it uses them within 3s" in login.communicate(timeout=60)[0]
            refused(ana, "wait", session.job, code=124)
            ok(ana, "get", session.job)
            assert (ana.work / "file").read_text() == "edited\n"
