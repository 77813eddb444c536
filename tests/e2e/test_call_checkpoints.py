"""The option `checkpoint` of Python calls."""
from cluster import Cluster
from conftest import eventually
from test_functions import script, with_package
from test_habits import said


STEPS = """
import os, pathlib, signal, sys, time
def step(text):
    os.makedirs("saved", exist_ok=True)
    with open("saved/steps", "a") as file: file.write(text)
    return pathlib.Path("saved/steps").read_text()
def twice(text, ballast=None):
    if len(steps := step(text)) < 2: raise ValueError("not yet")
    return steps
def until_stopped(saves_at_once):
    if os.path.exists("saved/steps"): return step("-resumed")
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(step("stopped")))
    if saves_at_once: step("periodic")
    print("waiting")
    time.sleep(600)
class Counter:
    def add(self): return step("x")
    def crash(self): os._exit(3)
"""


def test_each_call_resumes_from_its_own_checkpoint(peer, run):
    script(with_package(run), STEPS, """
        function = gpulayer.function(checkpoint="saved", checkpoint_every=60, retries=1)(twice)
        large, spawned = function.submit("a", os.urandom(200_000)), function.spawn("b")
        assert list(function.map("cd")) == ["cc", "dd"]
        assert (large.result(), spawned.result()) == ("aa", "bb")
        assert list(gpulayer.function(checkpoint="saved")(step).map("ef", chunksize=2)) == ["e", "f"]
        with gpulayer.actor(checkpoint="saved", restarts=1)(Counter).remote() as counter:
            assert counter.add.remote() == "x"
            assert isinstance(error_of(counter.crash.remote), gpulayer.ActorError)
            assert counter.add.remote() == "xx"
        """)


def test_a_rerun_of_a_spawned_call_resumes(peer, run):
    script(with_package(run), STEPS, """
        failed = gpulayer.function(checkpoint="saved")(twice).spawn("a")
        assert isinstance(error_of(failed.result), ValueError)
        for expected in "aa", "aaa":
            assert gpulayer.job(int(os.popen("gpl rerun -q --resume last").read())).result() == expected
        """)


def test_a_preempted_call_saves_and_returns_the_value_of_its_next_attempt(gpl, run):
    with Cluster(gpl, run.base, 1, ["cpus = 1\n"]) as cluster:
        place = cluster.nodes[0].place
        (place.work / "steps.py").write_text(STEPS)
        caller = place.start("call", "-q", "--preemptible", "--checkpoint", "saved", "steps.py:until_stopped", "false")
        assert caller.stderr.readline() == b"waiting\n"
        said(place, "run", "--", "true")
        assert (caller.communicate(timeout=60)[0], caller.returncode) == (b'"stopped-resumed"\n', 0)


def test_a_running_call_is_saved_and_survives_the_loss_of_its_keeper(gpl, run):
    with Cluster(gpl, run.base, 1) as cluster:
        node = cluster.nodes[0]
        (node.place.work / "steps.py").write_text(STEPS)
        caller = node.place.start("call", "-q", "--checkpoint", "saved", "--checkpoint-every", "1s", "--on-loss",
                                  "restart", "steps.py:until_stopped", "true")
        assert caller.stderr.readline() == b"waiting\n"
        eventually(lambda: "ago, on lab1" in said(node.place, "status", 1))
        node.kill_others()
        assert (caller.communicate(timeout=60)[0], caller.returncode) == (b'"periodic-resumed"\n', 0)
