"""Checkpoints of patterns, logs of any name, and the previous generation."""
import pytest
from capabilities import needs
from cluster import Cluster
from conftest import eventually
from continuity import contents, one_worker, shell, write
from members import ok, refused

node = pytest.fixture(one_worker)
pytestmark = needs("uts_namespace")

SHOW = "grep -r . * | sort | xargs"
# The rank dies in the middle of its second save. Its launcher stays for longer than a save takes, and says nothing.
SLOW_LAUNCHER = """
import os, sys, time
if os.environ["GPL_ATTEMPT"] == "3":
    sys.exit(print(open("state").read()))
if os.environ["GPL_ATTEMPT"] == "1":
    print("whole", file=open("state", "w"), flush=True)
elif os.fork() == 0:
    file = open("state", "w")
    print("torn", file=file, flush=True)
    time.sleep(2)
    os.kill(os.getpid(), 9)
else:
    os.wait()
    time.sleep(11)
sys.exit(1)
"""


def attempts(*scripts):
    cases = "".join(f"{number}) {script}; exit {int(number < len(scripts))};; "
                    for number, script in enumerate(scripts, 1))
    return "--retries", str(len(scripts) - 1), *shell(f"case $GPL_ATTEMPT in {cases}esac")


@pytest.mark.parametrize("other_files", [0, 300])
def test_the_current_directory_is_restored_with_every_change(node, other_files):
    write(node, {"kept": "0", "gone": "0", "rows": "0\n", "dir/x": "0"} | {f"lib/{n}": "" for n in range(other_files)})
    said = ok(node, "run", "--checkpoint", ".", "--out", "out", *attempts(
        "rm gone; echo 1 >> rows; mkdir empty out; echo 1 | tee temporary > out/first; mv dir moved",
        "echo 2 >> rows; rm temporary; mkdir dir; echo 2 > dir/y", f"rmdir empty && {SHOW}"))
    assert said == "dir/y:2 kept:0 moved/x:0 out/first:1 rows:0 rows:1 rows:2"
    assert contents(node, "out") == {"first": "1\n"}


def test_a_pattern_restores_only_its_matches(node):
    assert ok(node, "run", "--checkpoint", "md.*", *attempts("echo 1 | tee md.cpt md.log > other",
                                                             SHOW)) == "md.cpt:1 md.log:1"


def test_resume_combines_the_changes_with_the_edited_code(node):
    write(node, {"job.sh": "echo saved > state; exit 1"})
    job = node.submit("--checkpoint", ".", "--", "sh", "job.sh")
    node("wait", job)
    write(node, {"job.sh": "echo $(cat state) $1"})
    assert ok(node, "attach", ok(node, "rerun", "--resume", "--append", job, "--", "--more")) == "saved --more"


@pytest.mark.parametrize("checkpoint", ["ck", "."])
def test_a_killed_job_keeps_a_log_of_any_name(node, checkpoint):
    assert ok(node, "run", "--checkpoint", checkpoint, *attempts(
        "mkdir ck; echo 1 > ck/md.trr", "exec 3>> ck/md.trr; echo 2 >&3; kill -9 $$",
        SHOW)) == "ck/md.trr:1 ck/md.trr:2"


def test_a_torn_file_that_is_named_like_a_log_is_not_saved(node):
    """The pause is for the portable back end, whose file times cannot tell a job's first tick from its staging."""
    assert ok(node, "run", "--checkpoint", "ck", *attempts(
        "mkdir ck; echo whole > ck/state.csv", "sleep 0.05; exec 3> ck/state.csv; echo x >&3; kill -9 $$",
        SHOW)) == "ck/state.csv:whole"


def test_a_large_open_log_does_not_hold_up_saves(gpl, run):
    with Cluster(gpl, run.base, 1) as cluster:
        node = cluster.nodes[0]
        job = node.submit("--checkpoint", "ck", "--checkpoint-every", "1s", *attempts(
            "mkdir ck; truncate -s 300M ck/md.trr", "exec 3>> ck/md.trr; echo >&3; echo 2 > ck/step; exec sleep 600"))
        eventually(lambda: node("attach", ok(node, "rerun", "--resume", "--retries", "0", job, "--", "cat", "ck/step"))
                   .stdout == b"2\n", 60, "a save of the second attempt")


def test_a_torn_save_behind_a_slow_launcher_is_left_out(node):
    assert ok(node, "run", "--checkpoint", ".", "--checkpoint-every", "1s", "--retries", "2", "--", "/usr/bin/python3",
              "-c",
              SLOW_LAUNCHER, timeout=90) == "whole"


def test_retries_that_fail_on_a_torn_save_leave_the_previous_generation(node):
    job = node.submit("--checkpoint", "ck", *attempts(
        "mkdir ck; echo whole > ck/state", "echo torn > ck/state", "echo 3 > ck/events3",
        "echo 4 > ck/events4; exit 1"))
    node("wait", job)
    for which, state in (("latest", "torn"), ("previous", "whole")):
        assert ok(node, "attach", ok(node, "rerun", "--resume", "--generation", which, job, "--", "cat",
                                     "ck/state")) == state


def test_a_job_that_succeeded_has_no_previous_generation(node):
    ok(node, "run", "--checkpoint", "ck", *attempts("mkdir ck; echo 1 > ck/state", "echo 2 > ck/state"))
    assert "no previous checkpoint" in refused(node, "rerun", "--resume", "--generation", "previous", "last")
    assert "requires --resume" in refused(node, "rerun", "--generation", "previous", "last", code=2)


def test_a_job_without_a_checkpoint_can_be_resumed_from_its_files(node):
    ok(node, "run", "--out", "", *shell("mkdir ck; echo 1 | tee other > ck/step"))
    assert ok(node, "attach", ok(node, "rerun", "--resume", "--checkpoint", "ck", "last", *shell(SHOW))) == "ck/step:1"


@needs("mount_namespace")
def test_resume_takes_the_newer_files_of_a_machine_that_crashed(gpl, run):
    with Cluster(gpl, run.base, 1) as cluster:
        node = cluster.nodes[0]
        job = node.submit("--checkpoint", "?", "--out", "frame", *attempts(
            "echo 1 | tee a > b", "echo 2 | tee frame > b; echo ready; sleep 600"))
        eventually(lambda: "ready" in ok(node, "logs", job))
        node.lose()
        node.boot()
        node("wait", job)
        for which, state in (("latest", "a:1 b:1"), ("unsaved", "a:1 b:2 frame:2")):
            assert ok(node, "attach", ok(node, "rerun", "--resume", "--generation", which, job, *shell(SHOW))) == state
        assert (node.place.work / "frame").read_text() == "2\n"


def test_every_node_gets_the_changes_of_node_0_beneath_its_own(gpl, run):
    with Cluster(gpl, run.base, 2) as cluster:
        save = ("[ $RANK = 1 ] && echo $GPL_ATTEMPT >> own || echo $GPL_ATTEMPT > model; "
                f"mkdir -p {run.base}/$GPL_ATTEMPT/$RANK; "
                f"until [ -e {run.base}/$GPL_ATTEMPT/$((1 - RANK)) ]; do sleep 0.1; done")
        said = ok(cluster.nodes[0], "run", "--nodes", "2", "--checkpoint", ".", *attempts(save, save, SHOW), timeout=90)
        assert "model:2 own:1 own:2" in said


def test_a_status_file_does_not_displace_the_previous_generation(node):
    job = node.submit("--checkpoint", "ck", "--checkpoint-every", "1s", *attempts(
        "mkdir ck; seq 100 > ck/state",
        "echo > ck/state; for n in 1 2 3; do echo $n > ck/status; sleep 2; done; exit 1"))
    node("wait", job)
    assert ok(node, "attach", ok(node, "rerun", "--resume", "--generation", "previous", job,
                                 *shell("wc -l < ck/state"))) == "100"


def test_a_torn_file_of_a_pattern_is_not_the_result(node):
    node("run", "--checkpoint", ".", "--out", "ck", *attempts("mkdir ck; echo whole > ck/state",
                                                              "sleep 0.05; exec 3> ck/state; kill -9 $$"))
    assert contents(node, "ck") == {"state": "whole\n"}


def test_one_large_change_does_not_freeze_the_previous_generation(node):
    job = node.submit("--checkpoint", ".", "--checkpoint-every", "1s", *shell(
        "for n in 1 2 3; do echo $n > new; truncate -s 2M new; [ $n != 2 ] || truncate -s 30M cache; mv new state; "
        f"until [ -e {node.place.work}/go$n ]; do sleep 0.1; done; done; "
        "echo torn | dd of=state conv=notrunc; exit 1"))

    def resumed(*options):
        return node("attach", ok(node, "rerun", "--resume", *options, job, "--", "head", "-1", "state")).stdout

    for step in "123":
        eventually(lambda: resumed() == f"{step}\n".encode(), 60, f"save {step}")
        write(node, {f"go{step}": ""})
    node("wait", job)
    assert resumed("--generation", "previous") == b"3\n"


def test_an_edit_wins_unless_the_job_has_changed_the_content_too(node):
    write(node, {"job.sh": "echo job > both; exit 1", "both": "0"})
    job = node.submit("--checkpoint", ".", *shell("chmod +x job.sh; ./job.sh"))
    node("wait", job)
    for version in "12":
        write(node, {"job.sh": f"echo {version} $(cat both)", "both": version})
        job = ok(node, "rerun", "--resume", job)
        done = node("attach", job, check=True)
        assert done.stdout.decode() == f"{version} job\n" and b"'both' changed both" in done.stderr


def test_a_job_that_is_resumed_from_its_files_keeps_its_deletions(node):
    write(node, {"todo/a": "1", "todo/b": "2"})
    ok(node, "run", "--", "mv", "todo/a", "done")
    assert ok(node, "attach", ok(node, "rerun", "--resume", "--checkpoint", ".", "last", *shell(SHOW))) == \
        "done:1 todo/b:2"


@needs("mount_namespace")
@pytest.mark.parametrize("checkpoint", [".", "set"])
def test_the_whole_directory_lacks_what_a_lost_attempt_has_deleted(gpl, run, checkpoint):
    with Cluster(gpl, run.base, 1) as cluster:
        node = cluster.nodes[0]
        write(node, {"set/a": "1", "set/b": "2"})
        job = node.submit("--checkpoint", checkpoint, "--checkpoint-every", "1s", *shell("mv set/a set/c; sleep 600"))
        eventually(lambda: node("attach", ok(node, "rerun", "--resume", job, "--", "cat", "set/c")).stdout, 60)
        node.lose()
        node.boot()
        node("wait", job)
        resumed = ok(node, "rerun", "--resume", job, "--", "true")
        assert ok(node, "run", "--data", f"{resumed}+:set", "--", "ls", "set").split() == ["b", "c"]


def test_a_restarted_log_warns_its_download_and_its_consumer(node):
    ran = node("run", "--checkpoint", "ck*", *attempts("echo 1 | tee ck > run.log", "echo 2 >> run.log"), check=True)
    for done in (ran, node("run", "--data", "last:run.log=input", "--", "true", check=True)):
        assert b"last attempt wrote" in done.stderr


def test_a_save_that_cannot_be_watched_is_judged_by_its_times(node):
    write(node, {f"ck/{number}/x": "" for number in range(1030)})
    assert ok(node, "run", "--checkpoint", "ck", *attempts(
        "sleep 0.1; echo 1 > ck/a; sleep 0.1; echo 1 > ck/b", "sleep 0.1; echo 2 > ck/a", "cat ck/a")) == "1"
