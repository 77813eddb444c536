"""A sweep under one name: extensions, reruns, pruned tasks, and the directories of its points."""
import json

import pytest
from conftest import eventually
from members import ok
from test_grid import results

pytestmark = pytest.mark.usefixtures("peer")

SCORE = ["--", "sh", "-c", 'echo "score $0"; test ! -e broken-$0 && echo "{\\"score\\": $0}" > m.json', "{n}"]
# The task for "slow" leaves a file, and waits to be cancelled.
SLOW = ["--", "sh", "-c", 'echo $0 > model; echo started $0; [ $0 != slow ] || sleep 600', "{n}"]


def task_rows(run, name):
    jobs = json.loads(ok(run, "status", "--json", name))["jobs"]
    return {f"{job['job']}.{row['task']}": row for job in jobs for row in job["task_rows"]}


def test_a_name_covers_the_newest_run_of_each_point(run):
    (run.work / "broken-5").touch()
    assert run("run", "--name", "s", "--grid", "n=1,5,7", *SCORE).returncode == 1
    ok(run, "wait", ok(run, "rerun", "s", "--grid", "n=9,7"))
    assert run("wait", "s").returncode == 1
    assert ok(run, "status", "-q", "--failed", "s") == "1.1"
    (run.work / "broken-5").unlink()
    ok(run, "rerun", "--failed", "s")
    ok(run, "wait", "s")
    runs = json.loads(ok(run, "compare", "s", "--metrics", "m.json", "--sort", "score", "--json"))["runs"]
    assert [each["id"] for each in runs] == ["1.0", "3.1", "2.1", "2.0"]
    assert {task: row["latest_line"] for task, row in task_rows(run, "s").items()} == {
        "1.0": "score 1", "2.0": "score 9", "2.1": "score 7", "3.1": "score 5"}
    ok(run, "get", "s")
    assert list(results(run.work, "m.json")) == ["0_n=1", "0_n=9", "1_n=5", "1_n=7"]
    ok(run, "run", "--after", "s", "--", "true")
    assert b"consists of" in run("run", "--data", "s:m.json", "--", "true").stderr
    assert b"consists of" in run("run", "--after", "s:each", "--array", "0-1", "--", "true").stderr
    ok(run, "cancel", ok(run, "rerun", "s", "--grid", "n=1", "--cpus", "4000", "--allow-pending"))
    assert "1.0" in task_rows(run, "s")
    ok(run, "run", "--name", "s", "--grid", "n=2", *SCORE)
    assert list(task_rows(run, "s")) == ["6.0"]


def test_a_rerun_replaces_only_its_own_among_equal_lines(run):
    assert run("run", "--name", "s", "--each-line", "-", "--", "false", input=b"a\na\nb\n").returncode == 1
    ok(run, "wait", ok(run, "rerun", "1.1", "--", "true"))
    assert list(task_rows(run, "s")) == ["1.0", "1.2", "2.1"]


def test_a_follower_picks_up_an_extension_and_cancel_stops_all_jobs(run):
    ok(run, "submit", "--name", "s", "--grid", "n=slow", *SLOW)
    follower = run.start("get", "--follow", "s", "--into", "live")
    eventually(lambda: results(run.work / "live", "model"))
    ok(run, "rerun", "s", "--grid", "n=a,slow")
    eventually(lambda: "0_n=a" in results(run.work / "live", "model"))
    ok(run, "cancel", "--wait", "s")
    assert [job["state"] for job in json.loads(ok(run, "status", "--json", "1,2"))["jobs"]] == ["ended"] * 2
    follower.communicate()
    assert list(results(run.work / "live", "model")) == ["0_n=a", "0_n=slow"]


def test_a_pruned_task_fails_neither_the_sweep_nor_its_dependents(run):
    sweep = run.start("run", "--name", "s", "--out", "model", "--grid", "n=a,slow", *SLOW)
    eventually(lambda: "started slow" in run("status", "s", text=True).stdout)
    ok(run, "submit", "--after", "1:each", "--array", "0-1", "--", "echo", "ran")
    ok(run, "submit", "--data", "s:model=all", "--", "ls", "all")
    ok(run, "cancel", "1.1")
    assert sweep.communicate() and sweep.returncode == 0
    ok(run, "wait", "s", "2", "3")
    assert (ok(run, "logs", "2"), ok(run, "logs", "3")) == ("[0] ran", "0_n=a")
    assert run("wait", "1.1").returncode == 130
    assert run("run", "--data", "1.1:model=one", "--", "true").returncode == 125
    assert ok(run, "run", "--data", "1.1:model=one", "--after", "1:any", "--", "cat", "one") == "slow"
    ok(run, "cancel", ok(run, "rerun", "s", "--grid", "n=slow") + ".0")
    ok(run, "wait", "s")
    assert run("wait", "last").returncode == 130


def test_skip_existing_runs_exactly_the_missing_points(run):
    def sweep(*grid):
        (run.base / "ran").write_text("")
        ok(run, "run", "--name", "s", "--skip-existing", "--out", "out", *grid, "--", "sh", "-c",
           'mkdir out; echo "$0" | tee out/a out/b >> "$1"', "{p}/{n}", str(run.base / "ran"))
        return sorted((run.base / "ran").read_text().split())

    assert sweep("--grid", "p=猫,x", "--grid", "n=1") == ["x/1", "猫/1"]
    assert sweep("--grid", "n=2,1", "--grid", "p=狗,x,猫") == ["x/2", "狗/1", "狗/2", "猫/2"]
    (run.work / "1_p=x_n=1/out/b").unlink()
    assert sweep("--grid", "p=x,x,猫", "--grid", "n=1") == ["x/1", "x/1"]
    assert (run.work / "1_p=x_n=1/out/b").exists() and len(list(run.work.glob("*/out"))) == 7
    assert sweep("--grid", "p=鳥", "--grid", "n=1") == ["鳥/1"]
    assert (run.work / "0_p=-_n=1/out/a").read_text() == "猫/1\n" and len(task_rows(run, "s")) == 8
    refused = run("run", "--no-stage", "--skip-existing", "--grid", "n=1", "--out", "o", "--", "true")
    assert refused.returncode == 2 and b"partial file" in refused.stderr


def test_another_sweep_gets_directories_of_its_own(run):
    def sweep(text, *options):
        ok(run, "run", *options, "--grid", "n=1", "--out", "model", "--",
           "sh", "-c", f"echo {text} $GPL_JOB_ID > model")

    sweep("a")
    sweep("a")
    sweep("b")
    sweep("a", "--name", "sgd")
    ok(run, "wait", ok(run, "rerun", "sgd"))
    ok(run, "get", "sgd")
    sweep("b", "--skip-existing")
    sweep("c", "--skip-existing")
    assert results(run.work, "model") == {
        "0_n=1": "a 2\n", "0_n=1@3": "b 3\n", "0_n=1@6": "c 6\n", "0_n=1@sgd": "a 5\n"}


def test_a_sweep_with_hundreds_of_ranges_knows_its_failures(run):
    assert run("run", "--name", "s", "--grid", "n=0:599", "--", "test", "{n}", "!=", "2").returncode == 1
    ok(run, "wait", ok(run, "rerun", ",".join(f"1.{task}" for task in range(1, 600, 2))))
    assert ok(run, "status", "-q", "--failed", "s") == "1.2"
    ok(run, "wait", ok(run, "rerun", "--failed", "s", "--", "true"))
    ok(run, "run", "--after", "s", "--", "true")


def test_a_rerun_replaces_what_was_downloaded_after_its_submission(run):
    command = ["--", "sh", "-c", "echo $GPL_JOB_ID > model"]
    ok(run, "run", "--name", "s", "--grid", "n=1", *command)
    ok(run, "wait", ok(run, "rerun", "s"))
    ok(run, "get", "1")
    ok(run, "get", "s")
    assert results(run.work, "model") == {"0_n=1": "2\n"}


def test_a_copied_project_keeps_its_results_and_repeats_its_failures(run):
    def sweep(name, *options):
        return run("run", "--name", name, "--grid", "n=0,1", "--out", "o", *options, "--",
                   "sh", "-c", "echo $GPL_JOB_ID > o; exit {n}", cwd=run.base / "copy" if options else run.work)

    sweep("a")
    run.command("cp", "-a", run.work, run.base / "copy", check=True)
    assert b"skipped 1 task " in sweep("a", "--skip-existing").stderr
    sweep("b", "--quiet")
    assert results(run.base / "copy", "o") == {
        "0_n=0": "1\n", "0_n=0@b": "3\n", "1_n=1": "1\n", "1_n=1@a": "2\n", "1_n=1@b": "3\n"}
    assert list(task_rows(run, "a")) == ["2.1"]


def test_the_best_value_of_a_resumed_job_is_not_guessed(run):
    script = "mkdir -p out; [ -e out/seen ] && echo loss=5 || { echo loss=1; touch out/seen; exit 1; }"
    assert run("run", "--name", "s", "--checkpoint", "out", "--", "sh", "-c", script).returncode == 1
    ok(run, "wait", ok(run, "rerun", "--resume", "s"))
    done = run("compare", "s", "--metrics", "stdout", "--sort", "loss.min")
    assert done.returncode == 1 and b"lacks the values of job 1" in done.stderr
