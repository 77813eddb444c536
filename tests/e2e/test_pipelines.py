"""`--data JOB:PATH` and `gpl rerun --missing`: files pass from job to job inside the cluster."""
import itertools
import json
import os

import pytest
from cluster import Cluster
from conftest import eventually
from continuity import without_copies
from gates import Gate
from machines import Machine, cluster, machines
from namespaces import needs_namespaces

pytestmark = needs_namespaces

MEG = 1 << 20
INTERMEDIATE_BYTES = int(os.environ.get("GPL_TEST_INTERMEDIATE_MIB", "6")) * MEG
TIMEOUT = 60 + INTERMEDIATE_BYTES // MEG


def succeed(place, *words):
    done = place(*words, timeout=TIMEOUT)
    assert done.returncode == 0, done.stderr.decode()
    return done.stdout.decode()


def submit(place, *options, script):
    return succeed(place, "submit", *options, "--", "sh", "-c", script).strip()


def summary(place, job):
    return json.loads(succeed(place, "status", "--json", job))["jobs"][0]


def output(place, job):
    succeed(place, "wait", job)
    return succeed(place, "logs", job)


def failure_to_start(place, job):
    assert place("wait", job).returncode == 125
    outcome = summary(place, job)["outcome"]
    assert outcome["kind"] == "failed to start"
    return outcome["message"]


@pytest.fixture(scope="module")
def lab(gpl):
    """Two peers, and a host without one."""
    with machines(gpl, 3) as three:
        cluster(*three[:2])
        yield three


@pytest.fixture
def new_user(gpl, lab, tmp_path):
    """Makes users of the host without a peer, each with a client key of their own."""
    numbers = itertools.count()

    def make():
        base = tmp_path / f"user{next(numbers)}"
        base.mkdir()
        user = Machine(gpl, base, lab[2].host, "laptop")
        user.take_key(lab[0], "client")
        return user
    return make


@pytest.fixture
def place(new_user):
    return new_user()


def test_a_remote_client_queues_three_stages_and_never_receives_the_intermediate_file(lab, new_user):
    laptop = new_user()
    gate = Gate(laptop)
    received = laptop.received_bytes()
    prepare = submit(laptop, "--on", "lab1", script=(
        f"{gate.wait}; head -c {INTERMEDIATE_BYTES} /dev/urandom > big.bin; cksum < big.bin"))
    array = submit(laptop, "--on", "lab2", "--array", "0-3", "--data", f"{prepare}:big.bin=in/data", script=(
        "mkdir sums; cksum < in/data > sums/$GPL_TASK_ID"))
    aggregate = submit(laptop, "--on", "lab1", "--data", f"{array}:sums", script="cat sums/* > all; cat all")
    assert [summary(laptop, job)["state"] for job in (array, aggregate)] == ["blocked", "blocked"]
    assert not list(laptop.tmp.iterdir())

    gate.open()
    assert output(lab[0], aggregate) == 4 * output(lab[0], prepare)
    assert laptop.received_bytes() - received < MEG
    succeed(laptop, "wait", aggregate)  # Its peer may be lab2, which learns of the end later.
    # The inputs are not output files.
    succeed(laptop, "get", array)
    succeed(laptop, "get", aggregate)
    files = sorted(str(path.relative_to(laptop.work)) for path in laptop.work.rglob("*") if path.is_file())
    assert files == ["all", "sums/0", "sums/1", "sums/2", "sums/3"]


def test_a_missing_path_or_a_conflict_fails_the_dependent_with_the_reason(lab):
    array = submit(lab[0], "--array", "1-2", script="echo $GPL_TASK_ID > mine; echo x > same")
    missing, conflict, same = (submit(lab[0], "--data", f"{array}:{path}", script=f"cat {path}")
                               for path in ("typo", "mine", "same"))
    assert f"cannot use 'typo' from job {array}: no such output file" in failure_to_start(lab[0], missing)
    assert "such as 'mine'" in failure_to_start(lab[0], missing)
    assert b"no job is named 'prep'" in lab[0]("submit", "--data", "prep:mine", "--", "true").stderr
    assert "tasks 1 and 2 both wrote 'mine'" in failure_to_start(lab[0], conflict)
    assert output(lab[0], same) == "x\n"


def test_the_files_of_another_users_job_are_refused(new_user):
    ana, ben = new_user(), new_user()
    job = submit(ana, script="echo private > notes")
    done = ben("submit", "--data", f"{job}:notes", "--", "cat", "notes")
    assert done.returncode == 125 and b"belongs to another user" in done.stderr
    assert output(ana, submit(ana, "--data", f"{job}:notes", script="cat notes")) == "private\n"


def test_a_delivered_file_is_still_an_input_and_replaces_the_local_one(place):
    report = succeed(place, "run", "--json", "--out", "model", "--", "sh", "-c", "echo stored > model")
    job = json.loads(report)["job"]
    (place.work / "model").write_text("edited\n")
    plan = json.loads(succeed(place, "run", "--dry-run", "--json", "--data", "last:./model", "--", "true"))
    assert (plan["files"], plan["inputs"]) == ([], [{"job": job, "path": "model", "name": "model"}])
    assert succeed(place, "run", "--data", f"{job}:model", "--", "cat", "model") == "stored\n"
    for options in ([], ["--as-it-was"]):
        assert output(place, succeed(place, "rerun", *options, "last").strip()) == "stored\n"


def test_the_files_of_a_failed_job_are_used_only_on_request(place):
    gate = Gate(place)
    producer = submit(place, script=f"{gate.wait}; echo half > part; exit 3")
    implied = submit(place, "--data", f"{producer}:part", script="cat part")
    anyway = submit(place, "--after", f"{producer}:any", "--data", f"{producer}:part", script="cat part")
    gate.open()
    assert f"job {producer} failed" in failure_to_start(place, implied)
    assert output(place, anyway) == "half\n"
    done = place("run", "--data", f"{producer}:part", "--", "cat", "part")
    assert done.returncode == 125 and f"--after {producer}:any".encode() in done.stderr
    for options in ([], ["--as-it-was"], ["--as-it-was", "--name", "changed"]):
        assert f"job {producer} failed" in failure_to_start(place, succeed(place, "rerun", *options, implied).strip())
        for words in ([anyway], ["--after", f"{producer}:any", implied]):
            assert output(place, succeed(place, "rerun", *options, *words).strip()) == "half\n"


def test_a_retry_resumes_from_its_own_checkpoint_and_not_from_the_input(place):
    first = submit(place, script="mkdir ckpt; echo 1 > ckpt/step; echo seed > seed")
    second = submit(place, "--data", f"{first}:ckpt", "--data", f"{first}:seed", "--checkpoint", "ckpt",
                    "--retries", "1", script="cat seed ckpt/step; grep -q 2 ckpt/step || ! echo 2 > ckpt/step")
    assert output(place, second).endswith("seed\n2\n")


def test_every_node_of_a_gang_gets_the_input_and_the_newest_checkpoint_of_node_0(place):
    first = submit(place, script="echo weights > model")
    gang = submit(place, "--nodes", "2", "--retries", "2", "--checkpoint", "ckpt",
                  "--data", f"{first}:model", script="""
        if [ "$GPL_ATTEMPT" = 3 ]; then echo $(cat model ckpt/state)
        elif [ "$RANK" = 0 ]; then mkdir -p ckpt; echo $GPL_ATTEMPT > ckpt/state; exit 1
        else exec sleep 600
        fi""")
    assert output(place, gang).count("weights 2") == 2


def test_a_dependent_waits_for_an_unreachable_holder_and_lost_tasks_can_be_rerun(gpl, tmp_path):
    with Cluster(gpl, tmp_path, 2) as two:
        home, worker = two.nodes
        with without_copies(home):
            producer = submit(home, "--on", worker.name, "--array", "0-1",
                              script="mkdir out; echo x > out/$GPL_TASK_ID")
            succeed(home, "wait", producer)
            assert succeed(home, "rerun", "--missing", producer) == ""
            worker.kill()
        dependent = submit(home, "--on", home.name, "--data", f"{producer}:out", script="cat out/*")
        eventually(lambda: f"cannot use 'out' from job {producer}" in home.log.read_text(), 30, "that it waits")
        worker.restart(wait=True)
        assert output(home, dependent) == "x\nx\n"

        succeed(home, "forget", producer)
        late = submit(home, "--data", f"{producer}:out", script="true")
        assert f"cannot use 'out' from job {producer}" in failure_to_start(home, late)
        again = succeed(home, "rerun", "--missing", f"{producer}.1").strip()
        succeed(home, "wait", again)
        succeed(home, "get", again)
        assert os.listdir(home.place.work / "out") == ["1"]


def test_inputs_do_not_become_output_files_when_the_peer_restarts(gpl, tmp_path):
    with Cluster(gpl, tmp_path, 1) as one:
        [node] = one.nodes
        gate = Gate(node.place)
        first = submit(node, script="echo x > in")
        second = submit(node, "--data", f"{first}:in", script=f"{gate.wait}; cat in > out")
        eventually(lambda: node.runs(second), 30, "that the dependent runs")
        node.restart(wait=True)
        gate.open()
        succeed(node, "wait", second)
        succeed(node, "get", second)
        assert os.listdir(node.place.work) == ["out"]
        eventually(lambda: not list(node.state().glob("store/pins/*.inputs-*")), 30, "that the inputs are unpinned")


def test_forget_keeps_the_files_until_a_queued_dependent_has_ended(gpl, tmp_path):
    with Cluster(gpl, tmp_path, 2) as two:
        leader, holder = two.nodes
        gate = Gate(leader.place)
        succeed(holder, "run", "--on", holder.name, "--out", "in", "--", "sh", "-c", "echo x > in")
        dependent = submit(holder, "--after", submit(holder, script=gate.wait), "--data", "1:in", script="cat in")
        assert b"will be deleted when it ends" in holder("forget", "1").stderr
        # Without a leader, the restarted peer does not know the dependent.
        leader.pause()
        holder.restart()
        eventually(lambda: "a majority of the voters is unreachable" in holder.log.read_text(), 60)
        assert list(holder.state().glob("attempts/*/files/in"))
        leader.resume()
        gate.open()
        assert output(leader, dependent) == "x\n"
        eventually(lambda: not any(list(node.state().glob("forget/*")) for node in two.nodes), 30, "the deletion")
        assert b"no longer stored" in leader("get", "1", "in").stderr


def test_a_job_takes_over_a_hundred_inputs(place):
    producer = submit(place, script="echo x > in")
    inputs = [word for number in range(101) for word in ("--data", f"{producer}:in=all/{number}")]
    assert output(place, submit(place, *inputs, script="cat all/*")) == "x\n" * 101


def test_rerunning_a_pipeline_connects_the_new_jobs(place):
    producer = submit(place, script="echo $GPL_JOB_ID > in")
    dependent = submit(place, "--data", f"{producer}:in", script="cat in")
    done = place("rerun", f"{producer},{dependent}")
    again, reader = done.stdout.decode().split()
    assert output(place, reader) == f"{again}\n"
