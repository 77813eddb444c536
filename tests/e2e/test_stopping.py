"""--grace and --signal, and checkpoints that a kill must not damage."""
import contextlib
import json

import pytest
from capabilities import needs
from cluster import Cluster
from conftest import eventually
from gates import Gate
from members import ok, refused

pytestmark = needs("uts_namespace")

PYTHON = "/usr/bin/python3"
# It logs each signal, and never exits by itself.
STUBBORN = """
import os, signal, sys, time
for number in (signal.SIGUSR1, signal.SIGTERM):
    signal.signal(number, lambda number, _: os.write(1, signal.Signals(number).name.encode() + b"\\n"))
print("ready", flush=True)
time.sleep(600)
"""
SAVER = """
import glob, os, signal, sys, time
def write(path, text):
    os.makedirs(os.path.dirname(path), exist_ok=True)
    file = open(path, "w")
    file.write(text)
    file.flush()
    return file
if os.environ["GPL_ATTEMPT"] == "1":
    write("ckpt/last", "old").close()
    sys.exit(1)
if os.environ["GPL_ATTEMPT"] == "2":
    os.mkdir("ckpt/step2")
    time.sleep(0.3)
    exec(sys.argv[1])
    os.kill(os.getpid(), signal.SIGKILL)
print({path: os.path.isdir(path) or open(path).read() for path in sorted(glob.glob("ckpt/**/*", recursive=True))})
"""


@pytest.fixture
def start(gpl, run):
    with contextlib.ExitStack() as stack:
        yield lambda settings="": stack.enter_context(Cluster(gpl, run.base, 1, ["cpus = 1\n" + settings])).nodes[0]


def preempt_stubborn_job(node, *options):
    job = node.submit("--preemptible", *options, "--", PYTHON, "-c", STUBBORN)
    eventually(lambda: "ready" in ok(node, "logs", job))
    return job, node.submit("--", "sleep", "600")


def test_the_signal_spares_a_shell_that_does_not_handle_it(run):
    done = run("run", "--time-limit", "2s", "--signal", "USR1@500ms", "--grace", "100ms", "--", "sh", "-c",
               '"$@"; echo after', "sh", PYTHON, "-c", STUBBORN)
    assert (done.returncode, done.stdout.split()) == (124, [b"ready", b"SIGUSR1", b"SIGTERM"])


def test_the_signal_and_the_grace_period_apply_to_the_time_limit_of_a_local_run(run):
    done = run("run", "--time-limit", "2s", "--signal", "usr1@500ms", "--grace", "300ms", "--", PYTHON, "-c", STUBBORN)
    assert (done.returncode, done.stdout.split()) == (124, [b"ready", b"SIGUSR1", b"SIGTERM"])
    assert b"time limit of 2s" in done.stderr


@pytest.mark.parametrize("options, words", [
    (["--signal", "KILL@5s"], "can handle"), (["--signal", "NOPE@5s"], "such as USR1@2m"),
    (["--grace", "2h"], "at most 1h"),
    (["--signal", "USR1@5m", "--time-limit", "5m"], "must be longer"), (["--signal", "USR1@"], "--signal")])
def test_invalid_stop_options_are_refused(run, options, words):
    done = run("run", *options, "--", "true")
    assert done.returncode == 2 and words in done.stderr.decode()


def test_preemption_sends_the_signal_first_and_the_worker_caps_the_wait(start):
    node = start('max_grace = "1s"')
    job, regular = preempt_stubborn_job(node, "--signal", "USR1@1h", "--grace", "1h")
    eventually(lambda: node.runs(regular))
    logs = node("logs", str(job))
    assert sorted(logs.stdout.split()) == [b"SIGTERM", b"SIGUSR1", b"ready"]
    assert b"limits --grace to 1s" in logs.stderr


def test_a_cancellation_cuts_a_long_warning_short(start):
    node = start()
    job, regular = preempt_stubborn_job(node, "--signal", "USR1@30m", "--grace", "500ms")
    eventually(lambda: "SIGUSR1" in ok(node, "logs", job))
    assert "SIGTERM" not in ok(node, "logs", job) and node.job(job)["signal_lead_ms"] == 1_800_000
    ok(node, "cancel", job)
    eventually(lambda: node.runs(regular))


@pytest.mark.parametrize("save, restored", [
    ('file = write("ckpt/last", "torn")', {"ckpt/last": "old"}),
    ('os.remove("ckpt/last"); write("ckpt/tmp", "x").close(); os.rename("ckpt/tmp", "ckpt/note");'
     'write("ckpt/step2/a", "new").close(); file = write("ckpt/step2/b", "torn")',
     {"ckpt/last": "old"}),
    ('write("ckpt/step2/tmp", "new").close(); os.rename("ckpt/step2/tmp", "ckpt/last");'
     'file = write("ckpt/step2/tmp", "torn")', {"ckpt/last": "new"}),
    ('write("ckpt/step2/a", "new").close(); os.rename("ckpt/step2", "ckpt/done")',
     {"ckpt/done": True, "ckpt/done/a": "new", "ckpt/last": "old"}),
    ('write("ckpt/step2/a", "new").close(); write("ckpt/tmp", "step2").close(); os.rename("ckpt/tmp", "ckpt/last");'
     'write("ckpt/step3/config", "x").close(); file = write("ckpt/step3/a", "torn"); time.sleep(0.3)',
     {"ckpt/last": "step2", "ckpt/step2": True, "ckpt/step2/a": "new"}),
], ids=["in place", "several files", "renamed file", "renamed directory", "renamed pointer"])
def test_a_killed_save_is_dropped_whole(start, save, restored):
    done = start()("run", "--checkpoint", "ckpt", "--retries", "2", "--", PYTHON, "-c", SAVER, save)
    assert (done.returncode, done.stdout.decode().strip()) == (0, str(restored)), done.stderr.decode()


@pytest.mark.parametrize("script, expected", [
    ("trap 'echo 2 > ckpt/a; sleep 600' TERM; while sleep 0.1; do :; done", "1"),
    ("trap '' TERM; echo 2 | tee ckpt/a > ckpt/b; sleep 600", "2"),
    ("exec 3> ckpt/a; echo torn >&3; exec sleep 600", "1"),
], ids=["between two files", "not saving", "no handler"])
def test_the_time_limit_leaves_the_last_whole_save(start, script, expected):
    done = start()("run", "--checkpoint", "ckpt", "--checkpoint-every", "1s", "--retries", "2", "--time-limit", "1s",
                   "--grace", "2s", "--", "sh", "-c",
                   f"case $GPL_ATTEMPT in 1) mkdir ckpt; sleep 0.1; echo 1 > ckpt/a; echo 1 > ckpt/b; exit 1;;"
                   f"2) {script};; 3) cat ckpt/a;; esac")
    assert (done.returncode, done.stdout.decode().strip()) == (0, expected)


def test_a_killed_job_passes_on_its_whole_checkpoint_and_keeps_the_unfinished_save(start):
    node = start()
    job = node.submit("--checkpoint", "ckpt", "--retries", "1", "--", PYTHON, "-c", SAVER,
                      'file = write("ckpt/last", "torn")')
    assert node("wait", str(job)).returncode == 137
    assert ok(node, "run", "--after", f"{job}:any", "--data", f"{job}:ckpt", "--", "cat", "ckpt/last") == "old"
    ok(node, "get", job)
    assert (node.place.work / "gpl-interrupted/ckpt/last").read_text() == "torn"


def test_a_save_does_not_count_if_a_wrapper_hides_its_kill(start):
    done = start()("run", "--checkpoint", "ckpt", "--retries", "2", "--", "sh", "-c", '"$@" || exit 1', "sh",
                   PYTHON, "-c", SAVER, 'file = write("ckpt/last", "torn"); time.sleep(1)')
    assert (done.returncode, done.stdout.decode().strip()) == (0, str({"ckpt/last": "old"}))


def test_a_periodic_copy_waits_for_the_rest_of_a_save(start):
    node = start()
    # The first copy is due after 4 to 6 seconds, and the pauses are shorter than a quarter of the interval.
    job = node.submit("--checkpoint", "ckpt", "--checkpoint-every", "4s", "--", "sh", "-c",
                      "mkdir ckpt; for n in $(seq 24); do touch ckpt/$n; sleep 0.3; done; echo saved; sleep 600")
    eventually(lambda: node.job(job)["checkpoint_state"] == "saved")
    assert ok(node, "logs", job) == "saved"


COUNT = ("mkdir -p ckpt out; n=$(($(cat ckpt/n$GPL_TASK_ID 2>/dev/null || echo 0) + 1)); echo $(cat code) $n;"
         "echo $n > ckpt/n$GPL_TASK_ID; touch out/$GPL_TASK_ID.$n; exit 1")


def rerun(node, *words):
    job = ok(node, "rerun", *words)
    node("wait", job)
    return job


def test_resume_uses_the_current_files_and_reaches_past_a_rerun_that_never_saved(start):
    node = start()
    code = node.place.work / "code"
    code.write_text("first")
    job = node.submit("--checkpoint", "ckpt", "--out", "out", "--array", "0-1", "--", "sh", "-c",
                      f"grep -q broken code && exit 1; {COUNT}")
    node("wait", str(job))
    code.write_text("broken")
    job = rerun(node, job)
    code.write_text("fixed")
    job = rerun(node, "--resume", job)
    assert [ok(node, "logs", f"{job}.{task}") for task in (0, 1)] == ["fixed 2"] * 2
    code.write_text("unused")
    job = rerun(node, "--resume", "--as-it-was", f"{job}.1")
    assert ok(node, "logs", f"{job}.1") == "fixed 3"
    ok(node, "get", job, "out")
    assert sorted(path.name for path in node.place.work.glob("out/*")) == ["1.1", "1.2", "1.3"]


def test_resume_needs_a_job_with_a_checkpoint_directory(start):
    node = start()
    assert "has no --checkpoint" in refused(node, "rerun", "--resume", str(node.submit("--", "true")), code=2)


def test_the_checkpoint_of_a_job_that_never_saved_is_the_one_that_it_was_given(start):
    node = start()
    (node.place.work / "code").write_text("step")
    command = ("--checkpoint", "ckpt", "--", "sh", "-c", COUNT)
    crashed = node.submit("--checkpoint", "ckpt", "--", "sh", "-c", "sleep 1; exit 1")
    first = node.submit("--after", f"{crashed}:any", "--data", f"{crashed}:ckpt", *command)
    node("wait", str(first))
    assert ok(node, "logs", first) == "step 1"
    assert node("run", "--data", f"{crashed}:ckpt", *command).stdout == b"step 1\n"

    never_ran = node.submit("--allow-pending", "--on", "lab9", "--data", f"{first}:ckpt", *command)
    ok(node, "cancel", never_ran)
    assert node("run", "--data", f"{never_ran}:ckpt", *command).stdout == b"step 2\n"


def test_the_out_files_of_a_lost_attempt_come_from_its_checkpoint(gpl, run):
    with Cluster(gpl, run.base, 2) as cluster:
        lab1, lab2 = cluster.nodes
        job = lab1.submit("--on", "lab2", "--checkpoint", "ckpt", "--checkpoint-every", "1s", "--out", "out", "--",
                          "sh", "-c", "mkdir out; echo a > out/1; mkdir ckpt; touch ckpt/1; sleep 600")
        eventually(lambda: lab1.job(job)["checkpoint_state"] == "saved")
        lab2.lose()
        done = lab1("get", "--json", str(job), "out")
        assert [file["path"] for file in json.loads(done.stdout)["jobs"][0]["files"]] == ["out/1"]
        assert (lab1.place.work / "out/1").read_text() == "a\n"


def test_a_node_without_a_checkpoint_of_its_own_still_saves_its_out_files(gpl, run):
    gate = Gate(run)
    script = ("mkdir out; [ -e ckpt ] && exec touch out/$GPL_TASK_ID.2; touch out/$GPL_TASK_ID.1;"
              f"[ $GPL_TASK_ID = 0 ] || touch {gate.path}; {gate.wait};"
              "[ $GPL_TASK_ID = 0 ] && mkdir ckpt && touch ckpt/1 && sleep 3 && exit 1; sleep 600")
    with Cluster(gpl, run.base, 2) as cluster:
        lab1 = cluster.nodes[0]
        job = lab1.submit("--nodes", "2", "--checkpoint", "ckpt", "--checkpoint-every", "1s", "--out", "out", "--",
                          "sh", "-c", script)
        lab1("wait", str(job))
        # The new job can have the first one's files only from its checkpoints.
        ok(lab1, "attach", ok(lab1, "rerun", "--resume", job))
        assert sorted(path.name for path in lab1.place.work.glob("out/*")) == ["0.1", "0.2", "1.1", "1.2"]
