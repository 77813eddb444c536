"""Short calls wait on a worker by default, and are no worse off there than in the queue."""
import concurrent.futures

import pytest
from cluster import Cluster
from conftest import eventually
from members import ok
from test_bursts import entries
from test_functions import script, with_package


COUNT, SLOW = 200, 100


class Burst:
    """Calls from `home` that run on one CPU of `worker`. Job SLOW also runs the Python statement `action`."""

    def __init__(self, cluster, hosts):
        nodes = [cluster.add(options=("--cpus", "1")) for _ in range(hosts)]
        cluster.settle()
        self.home, self.worker, self.log = nodes[0], nodes[-1], cluster.base / "ran"
        if hosts > 1:
            ok(self.home, "peers", "drain")
        with_package(self.home.place)

    def run(self, action):
        """Returns the jobs that gave no value."""
        script(self.home.place, f"""
            import os, signal, time
            def work(job):
                with open("{self.log}", "a") as log:
                    print(job, file=log)
                if job == {SLOW}:
                    while not os.path.exists("{self.log}.arrived"):
                        time.sleep(0.002)
                    {action}
                return job""", f"""
            futures = [gpulayer.function(work).submit(job) for job in range(1, {COUNT + 1})]
            # On a slow machine, calls are recalled, and later ones overtake them.
            ran = []
            while {SLOW} not in ran:
                time.sleep(0.002)
                if os.path.exists("{self.log}"):
                    with open("{self.log}") as log:
                        ran = [int(line) for line in log if line[-1].isspace()]
            for job in ran[:ran.index({SLOW})]:
                futures[job - 1].result()
            open("{self.log}.arrived", "w").close()
            failed = [each.job for each in futures if each.exception() or each.result() != each.job]
            with open("{self.log}.failed", "w") as file:
                print(*failed, file=file)""", timeout=120)
        return list(map(int, self.log.with_suffix(".failed").read_text().split()))

    def ran(self):
        return list(map(int, self.log.read_text().split())) if self.log.exists() else []


def bytes_in(node, pattern):
    return sum(path.stat().st_size for path in node.state().glob(pattern))


@pytest.fixture
def cluster(gpl, run):
    with Cluster(gpl, run.base, 0) as made:
        yield made


def test_a_lost_worker_costs_only_its_running_call(cluster):
    burst = Burst(cluster, 2)
    home = burst.home
    with concurrent.futures.ThreadPoolExecutor() as pool:
        # A stopped peer can neither report the finished calls nor return the waiting ones.
        failed = pool.submit(burst.run, f"os.kill({burst.worker.process.pid}, signal.SIGSTOP); time.sleep(600)")
        eventually(lambda: SLOW in burst.ran() or failed.done(), 60)
        burst.worker.lose()
        ok(home, "peers", "resume")
        eventually(lambda: len(burst.ran()) >= COUNT, 60)
        eventually(lambda: home("peers", "forget", burst.worker.name).returncode == 0, 60)
        assert failed.result() == [SLOW]
    assert sorted(burst.ran()) == list(range(1, COUNT + 1))
    ok(home, "wait", *(str(job) for job in range(1, COUNT + 1) if job != SLOW))
    assert any("place ahead" in names for names in entries(home))


@pytest.mark.parametrize("hosts", [1, 2])
def test_waiting_calls_are_queued_and_obey_hold_cancel_and_priority(cluster, hosts):
    burst, gate = Burst(cluster, hosts), cluster.base / "gate"
    home = burst.home
    with concurrent.futures.ThreadPoolExecutor() as pool:
        failed = pool.submit(burst.run, f"while not os.path.exists('{gate}'): time.sleep(0.01)")
        try:
            eventually(lambda: SLOW in burst.ran() and home("status", str(COUNT)).returncode == 0, 60)
            waiting = sorted(set(range(SLOW, COUNT + 1)) - set(burst.ran()))
            held, cancelled, other, urgent = *waiting[:3], waiting[8]
            assert home.job(held)["state"] == "queued"
            assert b"despite" not in home("hold", str(held), check=True).stderr
            ok(home, "cancel", str(cancelled))
            ok(home, "modify", str(urgent), "--priority", "5")
            eventually(lambda: home.job(urgent)["position"] == 1 and home.job(other)["position"])
        finally:
            gate.touch()
        eventually(lambda: len(burst.ran()) >= COUNT - 2, 60)
        assert held not in burst.ran()
        ok(home, "release", str(held))
        assert failed.result() == [cancelled]
    ran = burst.ran()
    assert ran[ran.index(SLOW) + 1] == urgent and len(ran) == len(set(ran)) == COUNT - 1
    if hosts > 1:  # The worker has returned the calls behind the slow one. Those attempts need no copy.
        eventually(lambda: home.job(held)["output_copies"] == 2)
        eventually(lambda: bytes_in(home, "mirrors/*/*") < bytes_in(burst.worker, "attempts/records/*") + 200)
