"""Fair share, quotas, usage and preemption, with several login names on one machine."""
import json

import pytest
from capabilities import require
from cluster import Cluster
from conftest import Place, eventually
from gates import Gate


class Person:
    """A remote client with a derived key. Its user ID has no passwd entry, so gpl takes its name from $USER."""

    PREFIX = ["unshare", "--map-user=54321"]

    def __init__(self, node, name, role="client"):
        require("user_namespace")
        (node.place.base / name).mkdir()
        self.place = Place(node.place.gpl, node.place.base / name)
        self.place.env.update(USER=name, GPL_PEERS=node.address())
        assert self("key", "set", input=node("key", "derive", role).stdout).returncode == 0

    def __call__(self, *words, **options):
        return self.place.command(*self.PREFIX, self.place.gpl, *words, **options)

    def submit(self, *words):
        done = self("submit", *words)
        assert done.returncode == 0, done.stderr
        return int(done.stdout)


@pytest.fixture
def node(run, gpl):
    with Cluster(gpl, run.base, 1, ["cpus = 2\n"]) as made:
        yield made.nodes[0]


def usage(client):
    return {person["name"]: person for person in json.loads(client("usage", "--json").stdout)["people"]}


def test_a_newcomer_runs_while_an_array_of_a_million_is_queued(node):
    ana, bob = Person(node, "ana"), Person(node, "bob")
    array = ana.submit("--array", "1-1000000", "--priority", "9", "--", "true")
    eventually(lambda: usage(bob)["ana"]["cpu_hours"] > 2 / 3600)
    assert bob("run", "--", "echo", "hello", timeout=20).stdout == b"hello\n"
    assert ana("cancel", array).returncode == 0


def test_status_and_explain_follow_the_fair_order(node):
    ana, bob = Person(node, "ana"), Person(node, "bob")
    ana.submit("--cpus", "2", "--", "sleep", "300")
    earlier, later = ana.submit("--", "true"), bob.submit("--", "true")
    assert [node.job(job)["position"] for job in (later, earlier)] == [1, 2]
    assert node.job(earlier)["reason"] == "fair_share"
    assert b"bob goes first by fair share" in ana("explain", earlier).stdout


def test_a_cap_holds_across_a_restart_until_it_is_lifted(node):
    ana = Person(node, "ana")
    assert node("quota", "--default", "--cpus", "1").returncode == 0
    refused = ana("submit", "--cpus", "2", "--", "true")
    assert refused.returncode == 125 and b"exceeds ana's quota of 1 CPU (2 requested)" in refused.stderr
    ana.submit("--", "sleep", "300")
    waiting = ana.submit("--", "true")
    node.restart()
    eventually(lambda: b"limited by ana's quota of 1 CPU" in ana("explain", waiting).stdout)
    assert node.job(waiting)["reason"] == "quota"
    assert b"limited by ana's quota" in ana("run", "--explain", "--", "true").stdout
    assert node("quota", "ana", "--cpus", "none").returncode == 0
    assert ana("wait", waiting).returncode == 0


def test_everybody_reads_quotas_and_only_administrators_set_them(node):
    assert node("quota", "ana", "--share", "3", "--memory", "2GiB").returncode == 0
    for person in Person(node, "ana"), Person(node, "eve", "observer"):
        denied = person("quota", "ana", "--share", "9")
        assert denied.returncode == 1 and b"permission denied" in denied.stderr
        assert json.loads(person("quota", "--json").stdout)["people"] == [
            {"name": "ana", "share": 3, "caps": {"gpus": None, "cpus": None, "memory_bytes": 2 << 30},
             "default_time_ms": None, "max_time_ms": None, "default_memory_bytes": None}]
    assert node("quota", "ana", "--reset").returncode == 0
    assert usage(node) == {}


@pytest.mark.parametrize("words", ["ana --share 0", "ana --share none", "ana --gpus -1", "ana --cpus 1000001", "a@b",
                                   "ana --memory 16", "--gpus 1", "ana --default", "ana bob",
                                   "ana --max-time 5", "ana --default-time 0s", "ana --default-memory 0"])
def test_an_invalid_quota_is_a_usage_error(run, words):
    assert run("quota", *words.split()).returncode == 2


def test_an_attached_preemptible_job_yields_and_resumes_from_its_checkpoint(node):
    ana, bob = Person(node, "ana"), Person(node, "bob")
    assert node("quota", "ana", "--cpus", "1").returncode == 0
    script = 'cat ckpt/step 2>&- && exit 3; trap "mkdir ckpt; echo 7 > ckpt/step" TERM; sleep 300 & echo ready; wait'
    (ana.place.work / "job.toml").write_text(
        f"command = ['sh', '-c', '{script}']\npreemptible = true\ncpus = 2\ncheckpoint = 'ckpt'\n")
    with ana.place.start("run", "job.toml", command=ana.PREFIX) as job:
        assert job.stdout.readline() == b"ready\n"
        assert usage(ana)["ana"]["preemptible"]["cpus"] == 2
        assert bob("run", "--", "true").returncode == 0
        assert (job.communicate(timeout=30)[0], job.returncode) == (b"7\n", 3)


def test_preempted_function_calls_return_each_result_once(node):
    gate, started = Gate(node.place), node.place.base / "started"
    (node.place.work / "work.py").write_text(
        f"import os\ndef twice(x):\n    if x == 5: os.system({f'touch {started}; {gate.wait}'!r})\n    return 2 * x\n")
    (node.place.work / "numbers").write_text("".join(f"{number}\n" for number in range(40)))
    with open(node.place.work / "numbers") as numbers, \
            node.place.start("map", "--preemptible", "work.py:twice", stdin=numbers) as calls:
        eventually(started.exists)
        assert node("run", "--cpus", "2", "--", "touch", gate.path).returncode == 0
        out, err = calls.communicate(timeout=30)
        assert ([int(line) for line in out.split()], calls.returncode) == (list(range(0, 80, 2)), 0), err
