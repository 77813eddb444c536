"""The stage `repair`: whole clusters are replaced under load, and the keeper is killed thousands of times."""
import concurrent.futures
import contextlib
import os
import random
import signal
import threading
import time

import pytest
from capabilities import needs
from cluster import Cluster
from conftest import eventually
from members import ok

pytestmark = needs("uts_namespace")

MACHINES = 5
KEEPER_KILLS = int(os.environ.get("KEEPER_KILLS", "2000"))
# Each new keeper reads all earlier attempts, so the time for one peer grows with the square of its kills.
KILLS_PER_PEER = 100
TRAIN = """mkdir -p ckpt out; step=$(cat ckpt/step 2>/dev/null || echo 0)
while [ ! -e "$1" ]; do
  rm "$1.fail" 2>/dev/null && exit 1
  step=$((step + 1)); echo $step > out/$step; echo $step > ckpt/tmp; mv ckpt/tmp ckpt/step; sleep 1
done; echo $step > out/last"""
SERVER = ("--", "sh", "-c", "[ $TOKEN = secret ] && exec /usr/bin/python3 -m http.server --bind 127.0.0.1 $PORT")
FETCH = ("--", "/usr/bin/python3", "-c", "import os, urllib.request as web;"
         "print(web.urlopen('http://' + os.environ['GPL_SERVICE_WEB'] + '/input').read().decode())")


def await_repair(node):
    """The count includes an item only after a few seconds."""
    for _ in range(3):
        time.sleep(2)
        eventually(lambda: node.status()["single_copies"] == 0, 60, "two copies of everything")


@pytest.mark.parametrize("how", ["leave", "loss"])
def test_all_machines_are_replaced_one_by_one(gpl, run, how):
    with Cluster(gpl, run.base, MACHINES) as cluster:
        first, secret = cluster.nodes[0], {"TOKEN": "secret"}
        (first.place.work / "input").write_text("file")
        producer = first.submit("--on", "lab2", "--out", "model", "--", "sh", "-c",
                                "echo log; echo m > model; echo u > mid")
        ok(first, "wait", producer)
        # Only the last new machine can run these.
        later = ("--allow-pending", "--on", f"lab{2 * MACHINES}")
        consumer = first.submit(*later, "--data", f"{producer}:mid", "--", "cat", "mid")
        queued = first.submit(*later, "--secret", "TOKEN", "--", "sh", "-c", "cat input; echo $TOKEN", env=secret)
        ok(first, "hold", consumer, queued)
        training = first.submit("--on-loss", "retry", "--retries", "20", "--checkpoint", "ckpt",
                                "--checkpoint-every", "1s", "--out", "out", "--", "sh", "-c", TRAIN, "sh",
                                run.base / "stop")
        ok(first, "serve", "--name", "web", "--secret", "TOKEN", *SERVER, env=secret)

        for old in cluster.nodes[:]:
            newest = cluster.add()
            eventually(lambda: [row["state"] for row in newest.peers().values()] == ["up"] * (MACHINES + 1), 60)
            await_repair(newest)
            if how == "leave":
                drain = newest.place.start("peers", "drain", old.name)
                eventually(lambda: newest.peers()[old.name]["state"].startswith("drain"))
                # A drained machine does not move a running job, so its attempt is made to fail.
                if old.name in newest.job(training)["where"]:
                    (run.base / "stop.fail").touch()
                drain.communicate(timeout=120)
                ok(old, "leave", timeout=120)
                old.process.wait(30)
            else:
                old.lose()
                eventually(lambda: newest("peers", "forget", old.name).returncode == 0, 60)
                eventually(lambda: old.name not in newest.peers(), 240, f"that {old.name} is removed")
            # New machines join through the first of the list.
            cluster.nodes.append(cluster.nodes.pop(0))
            await_repair(newest)

        # The training and the service may hold all CPUs of the last machine.
        (run.base / "stop").touch()
        ok(newest, "attach", training)
        ok(newest, "release", consumer, queued)
        with contextlib.suppress(AssertionError):
            eventually(lambda: newest.job(consumer)["state"] == "ended", 60)
        assert newest.job(consumer)["state"] == "ended", ok(newest, "explain", consumer)
        assert (ok(newest, "attach", consumer), ok(newest, "attach", queued)) == ("u", "filesecret")
        assert ok(newest, "run", "--service", "web", *FETCH) == "file"
        ok(newest, "get", producer, "model")
        assert ((newest.place.work / "model").read_text(), ok(newest, "logs", producer)) == ("m\n", "log")
        out = newest.place.work / "out"
        steps = range(1, int((out / "last").read_text()) + 1)
        assert [(out / str(step)).read_text() for step in steps] == [f"{step}\n" for step in steps]


@pytest.mark.parametrize("earlier_kills", range(0, KEEPER_KILLS, KILLS_PER_PEER))
def test_no_run_succeeds_without_its_results_while_the_keeper_is_killed(run, peer, earlier_kills):
    finished = threading.Event()

    def run_jobs(name):
        codes = []
        while not finished.is_set():
            done = run("run", "--no-git", "--out", name, "--", "sh", "-c", f"echo answer; echo $$ > {name}")
            if done.returncode == 0:
                assert done.stdout == b"answer\n" and int((run.work / name).read_text()), done.stderr.decode()
            (run.work / name).unlink(missing_ok=True)
            codes.append(done.returncode)
        return codes

    (run.work / ".gplignore").write_text("result*\n")
    with concurrent.futures.ThreadPoolExecutor() as pool:
        clients = [pool.submit(run_jobs, f"result{number}") for number in range(3)]
        try:
            kills = 0
            wanted = min(KILLS_PER_PEER, KEEPER_KILLS - earlier_kills)
            while kills < wanted and not any(client.done() for client in clients):
                done = run("run", "--no-git", "--", "sh", "-c", "ps -o ppid= -p $PPID")
                time.sleep(random.uniform(0, 0.05))
                if done.returncode == 0 and int(done.stdout) == peer.keeper():
                    with contextlib.suppress(ProcessLookupError):
                        os.kill(int(done.stdout), signal.SIGKILL)
                        kills += 1
        finally:
            finished.set()
        codes = [code for client in clients for code in client.result()]
    print(f"{kills} kills, {codes.count(0)} runs succeeded and {codes.count(125)} were lost")
    assert set(codes) == {0, 125}
