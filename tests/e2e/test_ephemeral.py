"""`gpl worker --ephemeral`, started by hand."""
import json
import signal

import pytest
from conftest import CASES, eventually
from ephemeral import Ephemeral, coordinate, process_tree, signal_all
from machines import machines
from members import listed, ok, refused
from services import serve, status, wait_for
from test_needs import card

RESUMABLE = """
if [ -e ckpt/step ]; then echo "resumed at $(cat ckpt/step)"; exit; fi
trap 'mkdir -p ckpt; echo 7 > ckpt/step; exit 0' TERM
sleep 1.1; touch "$1"; while :; do sleep 0.1; done
"""


@pytest.fixture
def site(gpl):
    with machines(gpl, 2, ["login", "node"]) as (login, node):
        coordinate(login)
        yield login, node


def test_it_runs_jobs_leaves_when_idle_and_leaves_nothing_behind(site):
    login, node = site
    job = ok(login, "submit", "--allow-pending", "--", "hostname")
    worker = Ephemeral(login, node, "--idle-timeout", "1s")
    assert worker.process.wait(timeout=30) == 0, worker.said()
    assert "idle for 1s" in worker.said()
    assert list(login.peers()) == ["login"]
    assert [row for row in listed(login) if row[0] == "spot"] == []
    assert [*worker.scratch.iterdir(), *node.state.iterdir(), *node.tmp.iterdir()] == []
    assert ok(login, "logs", job) == "node"
    assert status(login, job)["used"]["peak_memory_bytes"] > 0


def test_in_a_pod_a_task_is_killed_before_the_memory_limit(site):
    login, node = site
    node.bash("mount -t tmpfs none /sys/fs/cgroup; cd /sys/fs/cgroup; echo 1 > memory.oom.group;"
              "echo 1000000000 > memory.max; printf 'anon 1000\\nfile 990000000\\n' > memory.stat", check=True)
    worker = Ephemeral(login, node)
    large = ok(login, "submit", "--", "sh", "-c", "echo ready; exec sleep 600")
    eventually(lambda: ok(login, "logs", large) == "ready")
    node.bash("echo anon 990000000 > /sys/fs/cgroup/memory.stat", check=True)
    assert login("wait", large).returncode == 137 and "Killed the largest task" in worker.said()
    node.bash("echo anon 1000 > /sys/fs/cgroup/memory.stat", check=True)
    ok(login, "run", "--", "true")


def test_two_on_one_node_offer_only_their_allocations(site):
    login, node = site
    node.bash(f"mount -t tmpfs none /run/lock; install {CASES}/nvidia/fake_nvidia_smi.py {node.bin}/nvidia-smi")
    cards = [card(index) for index in range(4)]
    (node.base / "case.json").write_text(json.dumps({"driver": "550.54", "gpus": cards}))
    node.write_config('forward_env = ["SLURM_*"]\n')
    node.env.update(FAKE_SMI_CASE=str(node.base / "case.json"), SLURM_JOB_ID="77", SLURM_CPUS_ON_NODE="1",
                    SLURM_MEM_PER_NODE="512", SLURM_JOB_END_TIME="4000000000")
    for visible in "13":
        node.env["CUDA_VISIBLE_DEVICES"] = visible
        Ephemeral(login, node)
    for too_much in (["--gpus", "2"], ["--cpus", "2"], ["--memory", "600Mi"]):
        refused(login, "run", *too_much, "--", "true", code=125)
    meet = f"touch {node.base}/t$GPL_TASK_ID; until [ -e {node.base}/t1 -a -e {node.base}/t2 ]; do sleep 0.05; done"
    seen = ok(login, "run", "--gpus", "1", "--array", "1-2", "--", "sh", "-c",
              f"{meet}; echo $CUDA_VISIBLE_DEVICES $SLURM_JOB_ID")
    assert sorted(line.split()[-1] for line in seen.splitlines()) == [cards[1]["uuid"], cards[3]["uuid"]]


@pytest.mark.parametrize("ending", ["warning", "scancel", "time limit"])
def test_a_running_job_is_checkpointed_and_requeued(site, ending):
    login, node = site
    started = node.base / "started"
    job = ok(login, "submit", "--allow-pending", "--checkpoint", "ckpt", "--", "sh", "-c", RESUMABLE, "sh", started)
    first = Ephemeral(login, node, *(["--time-limit", "12s"] if ending == "time limit" else []))
    eventually(started.exists)
    if ending == "warning":
        first.process.send_signal(signal.SIGUSR1)
    elif ending == "scancel":
        signal_all(process_tree(first.process.pid), signal.SIGTERM)
    assert first.process.wait(timeout=30) == 0, first.said()
    assert status(login, job)["state"] == "queued"
    Ephemeral(login, node)
    ok(login, "wait", job)
    assert "resumed at 7" in ok(login, "logs", job)


def test_an_array_and_a_service_outlive_their_worker(site):
    login, node = site
    ran = node.base / "ran"
    first = Ephemeral(login, node, "--cpus", "2")
    serve(login)
    job = ok(login, "submit", "--array", "1-200", "--", "sh", "-c", f"echo $GPL_TASK_ID >> {ran}; sleep 0.01")
    eventually(lambda: ran.exists() and len(ran.read_text().split()) > 20)
    first.stop()
    Ephemeral(login, node)
    ok(login, "wait", job)
    tasks = ran.read_text().split()
    assert len(set(tasks)) == 200 and len(tasks) <= 202, "only interrupted tasks run again"
    wait_for(login, ready=1, restarts=0)


def test_a_job_goes_there_only_if_its_time_limit_fits(site):
    login, node = site
    Ephemeral(login, node, "--time-limit", "1h")
    assert "is at most 53m" in refused(login, "run", "--time-limit", "56m", "--", "true", code=125)
    job = ok(login, "submit", "--allow-pending", "--time-limit", "2h", "--", "true")
    ok(login, "run", "--time-limit", "50m", "--", "true")
    assert status(login, job)["state"] == "queued"
    Ephemeral(login, node, "--time-limit", "3h")
    ok(login, "wait", job)


def test_with_the_key_at_hand_it_requests_its_own_ticket(site):
    login, node = site
    node.take_key(login)
    ok(node, "worker", "--ephemeral", f"--join={login.host.v4}", "--detach")
    assert ("ephemeral", "machine", "worker", "active") in listed(login)
    assert ok(login, "run", "--", "hostname") == "node"


def test_the_next_worker_deletes_the_directory_of_a_killed_one(site):
    login, node = site
    alive = Ephemeral(login, node)
    kept = set(alive.scratch.iterdir())
    Ephemeral(login, node).kill()
    abandoned, = set(alive.scratch.iterdir()) - kept
    # A killed process that is still syncing a file keeps the lock.
    node.command("flock", "--timeout", "30", abandoned / "owner", "true", check=True)
    Ephemeral(login, node).stop()
    assert set(alive.scratch.iterdir()) == kept


def test_mistakes_are_explained_and_leave_nothing_behind(site):
    login, node = site
    start = ("worker", "--ephemeral", "--idle-timeout", "1s")
    assert "needs --ephemeral" in refused(node, "worker", "--time-limit", "1h", code=2)
    assert "--time-limit" in refused(node, *start, "--time-limit", "soon", code=2)
    assert "Slurm job" in refused(node, *start, "--detach", env={"SLURM_JOB_ID": "7"}, code=2)
    assert "gpl invite NAME --role worker" in refused(node, *start)
    assert "for a person" in refused(node, *start, input=ok(login, "invite", "bob").encode(), code=2)
    ticket = ok(login, "invite", "spot", "--role", "worker")
    assert ticket not in refused(node, *start, "--ticket-file", ticket, code=2)
    ok(node, *start, input=ticket.encode())
    assert "already used" in refused(node, *start, input=ticket.encode())
    assert list(node.tmp.iterdir()) == []
