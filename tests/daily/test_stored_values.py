"""Large results of Python calls while their worker is unreachable or removed. These tests wait for real timeouts."""
import subprocess
import sys
import textwrap

import pytest
from cluster import Cluster
from conftest import eventually
from test_functions import HEAD, script, with_package
from test_log_copies import destroy, remove
from test_spawn import DO


LOSES_VALUES = HEAD + """
def step(name):
    print(name, flush=True)
    input()
@gpulayer.function(retries=1)
def grow(data=b""): return data + open("piece", "rb").read() * (1 << 20)
if __name__ == "__main__":
    count = gpulayer.function(lambda data: data.count(b"a"))
    once = gpulayer.function(bytes)
"""


def start_caller(node, main):
    place = with_package(node.place)
    (place.work / "piece").write_text("a")
    (place.work / "main.py").write_text(LOSES_VALUES + textwrap.indent(textwrap.dedent(main), "    "))
    return subprocess.Popen([sys.executable, "main.py"], cwd=place.work, env=place.env, text=True,
                            stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.PIPE)


def test_a_lost_value_is_computed_again_only_if_its_call_allows_retries(run, gpl):
    with Cluster(gpl, run.base, 2) as cluster:
        home, worker = cluster.nodes
        home("peers", "drain", check=True)
        with start_caller(home, """
                chained, passed, raced = grow.submit(grow.submit(b"a" * 100_000)), grow.submit(), grow.submit()
                seen, final = gpulayer.function(os.urandom, on_loss="retry").submit(1 << 20), once.submit(1 << 20)
                seen.result()
                for each in (chained, passed, raced, final): gpulayer.job(each.job).wait()
                # This call's value is lost after its check, and before its job is submitted.
                late = gpulayer.Future()
                waiting = gpulayer.function(lambda data, _: len(data)).submit(raced, late)
                raced._stored().check.result()
                open("piece", "w").write("b")
                step("stored")
                late.set_result(None)
                assert waiting.result() == 1 << 20
                assert chained.result() == b"a" * (100_000 + (2 << 20))
                assert list(count.map([passed] * 3)) == [1 << 20] * 3
                assert once.remote(seen) == seen.result()
                assert f"job {final.job}" in str(error_of(final.result))
                assert f"job {final.job}" in str(error_of(count.remote, final))""") as caller:
            try:
                assert caller.stdout.readline() == "stored\n", caller.stderr.read()
                destroy(worker)
                remove(home, worker)
                home("peers", "resume", check=True)
                _, errors = caller.communicate("\n", timeout=90)
            finally:
                caller.kill()
        assert caller.returncode == 0 and errors.count("Computing it again") == 3, errors


@pytest.mark.parametrize("returns", [True, False], ids=["a brief stop", "a long outage"])
def test_a_value_is_computed_again_only_if_its_worker_stays_away(run, gpl, returns):
    with Cluster(gpl, run.base, 2) as cluster:
        home, worker = cluster.nodes
        home("peers", "drain", check=True)
        with start_caller(home, """
                fetched, passed = grow.submit(), grow.submit()
                for each in (fetched, passed): gpulayer.job(each.job).wait()
                step("stored")
                counted = count.submit(passed)
                assert len(fetched.result()) == counted.result() == 1 << 20""") as caller:
            try:
                assert caller.stdout.readline() == "stored\n", caller.stderr.read()
                worker.stop()
                home("peers", "resume", check=True)
                print(file=caller.stdin, flush=True)
                for _ in range(2):
                    assert "unreachable machine. Waiting" in caller.stderr.readline()
                if returns:
                    worker.start()
                _, errors = caller.communicate(timeout=150)
            finally:
                caller.kill()
        assert caller.returncode == 0 and errors.count("Computing it again") == (0 if returns else 2), errors


def test_spawned_calls_outlive_a_worker_that_dies_after_one_and_during_another(run, gpl):
    with Cluster(gpl, run.base, 2) as cluster:
        home, worker = cluster.nodes
        home("peers", "drain", check=True)
        script(with_package(home.place), DO, """
            do.spawn("bytes(2 << 20)").wait()
            stalls = "print('started') or os.environ['GPL_PEER'] == 'lab2' and time.sleep(600) or "
            for end in ("bytes(3 << 20)", "1 / 0"): do.options(on_loss="retry").spawn(stalls + end)""")
        eventually(lambda: home.job(1)["file_copies"] == 2 and home.runs(2) and home.runs(3), 60)
        destroy(worker)
        script(home.place, "", """
            assert len(gpulayer.job(1).result(timeout=30)) == 2 << 20""")
        eventually(lambda: home("peers", "forget", worker.name).returncode == 0, 30)
        eventually(lambda: worker.name not in home.peers(), 300, "that the leases have ended")
        home("peers", "resume", check=True)
        script(home.place, "", """
            assert len(gpulayer.job(2).result()) == 3 << 20
            error = error_of(gpulayer.job(3).result)
            assert type(error) is ZeroDivisionError, error""")
