"""Grids through a peer: values, result directories, failures and reruns."""
import json
import pathlib
import re
import sys

import pytest
from members import ok
from test_grid_inputs import TEXTS, rows_of
from test_web import NO_MACHINE, Web

pytestmark = pytest.mark.usefixtures("peer")


def results(directory, name):
    return {path.parent.name: path.read_text() for path in sorted(directory.glob(f"*/{name}"))}


def grid_of(run, job):
    return json.loads(ok(run, "status", "--json", job))["jobs"][0]["grid"]


def test_each_task_gets_its_values_as_text_and_a_safe_directory(run):
    texts = [*TEXTS, "same", "same", "SAME", "ä" * 300, "x" * 300]
    done = run("run", "--grid-file", "-", "--env", "E={v}", "--out", "out", "--", "sh", "-c",
               'printf "%s|" {v} "$0" "$E" "$GPL_GRID_V" > out; printf %s "$GPL_TASK_NAME" > name; test ! -e x', "{v}",
               input=rows_of(texts))
    assert done.returncode == 0, done.stderr
    found = results(run.work, "out")
    assert list(found.values()) == [f"{text}|" * 4 for text in texts]
    assert len({name.lower() for name in found}) == len(texts)
    assert all(re.fullmatch(r"\d\d_v=[-\w.]{0,32}", name, re.ASCII) and ".." not in name for name in found)
    ok(run, "get", "last", "name", "--into", "got")
    assert results(run.work / "got", "name") == {name: name for name in found}


def test_a_failed_task_is_shown_and_rerun_with_its_values(run):
    (run.work / "train.sh").write_text('echo try $GPL_ATTEMPT; [ "$1" != 0.2 ]')
    done = run("run", "--grid", "lr=0.1:0.3:0.1", "--retries", "1", "--", "sh", "train.sh", "{lr}")
    assert done.returncode == 1 and b"[1 lr=0.2] try 2" in done.stdout and b"failed: 1.1 lr=0.2" in done.stderr
    assert b"failed: 1.1 lr=0.2" in run("wait", "1").stderr
    assert re.search(r"1\.1 +failed \(1\) .* lr=0\.2", ok(run, "status", "1"))
    assert grid_of(run, "1.2")["tasks"] == [{"task": 2, "values": {"lr": "0.3"}, "directory": "2_lr=0.3"}]
    (run.work / "train.sh").write_text('printf "$1" > model')
    ok(run, "wait", ok(run, "rerun", "--failed", "1"))
    ok(run, "get", "last")
    assert results(run.work, "model") == {"1_lr=0.2": "0.2"}


def test_array_limits_the_running_tasks(run):
    ok(run, "run", "--grid", "n=1:4", "--array", "%1", "--no-stage", "--",
       "sh", "-c", "mkdir l && sleep 0.0{n} && rmdir l")


def test_a_tail_does_not_read_all_of_a_progress_bar(run, peer):
    def bytes_read():
        return int(pathlib.Path(f"/proc/{peer.process.pid}/io").read_text().split()[1])

    script = "import os\nfor i in range(1000): os.write(2, b'\\r%99d' % i * 100); os.write(1, b'%d\\n' % i)"
    ok(run, "wait", ok(run, "submit", "--", sys.executable, "-c", script))
    before = bytes_read()
    done = run("logs", "1", "--tail", "10", text=True)
    assert bytes_read() - before < 5_000_000
    assert (done.stdout.split(), done.stderr.split()) == ([str(i) for i in range(991, 1000)], ["999"])


def test_a_tail_per_task_has_the_last_lines_of_each(run):
    ok(run, "run", "--grid", "n=30000,2", "--", "seq", "{n}")
    assert ok(run, "logs", "1", "--tail", "1", "--per-task") == "[0 n=30000] 30000\n[1 n=2] 2"
    assert "\n" not in ok(run, "logs", "1", "--tail", "1")
    assert run("logs", "1", "--per-task").returncode == 2


def test_another_job_gets_the_files_of_all_tasks_or_of_one(run):
    ok(run, "run", "--grid", "n=a,b", "--", "sh", "-c", "echo {n} > {n}.pt; ln -s {n}.pt best")
    assert ok(run, "run", "--data", "1:best=all", "--data", "1.1:best", "--",
              "cat", "all/0_n=a/best", "all/1_n=b/best", "best").split() == ["a", "b", "b"]


@pytest.mark.parametrize("staging", [[], ["--no-stage"]])
def test_a_large_file_is_stored_with_the_jobs_files(run, staging):
    rows = "a,b\n" + "".join(f"row{number},{number}\n" for number in range(5000))
    done = run("run", *staging, "--grid-file", "-", "--grid", "c=x,y", "--array", "0,9999", "--",
               "echo", "{a}", "{b}{c}", input=rows.encode())
    line = "[9999 a=row4999 b=4999 c=y] row4999 4999y"
    assert line in done.stdout.decode(), done.stderr
    ok(run, "wait", ok(run, "rerun", "1"))
    assert line in ok(run, "logs", "2")
    last = {"task": 9999, "values": {"a": "row4999", "b": "4999", "c": "y"}, "directory": "9999_c=y"}
    assert grid_of(run, "2")["tasks"][1] == last
    with Web(run) as web:
        assert web.api("jobs/2/tasks")["next"] == 9999
        assert [dict(task["values"]) for task in web.api("jobs/2/tasks", task=9999)["tasks"]] == [last["values"]]


def test_ten_million_points_survive_a_restart(run, peer):
    ok(run, "submit", *NO_MACHINE, "--grid", "a=1:5000000", "--grid", "b=x,y", "--", "echo", "{a}{b}")
    peer.kill()
    peer.start()
    assert re.search(r"1\.9999999 .* a=5000000 b=y", ok(run, "status", "1.9999999"))


def test_python_takes_a_dictionary(run):
    program = "import gpulayer; gpulayer.run(['echo', '{a}|{b}'], grid={'a': ['[1,2]', '$AB:4'], 'b': range(2)})"
    done = run.command(sys.executable, "-B", "-c", program, env={"PYTHONPATH": ok(run, "python", "--path")}, text=True)
    assert [line.split()[-1] for line in sorted(done.stdout.splitlines())] == [
        "[1,2]|0", "[1,2]|1", "$AB:4|0", "$AB:4|1"]


def test_a_batch_script_takes_values_as_arguments(run):
    (run.work / "job.sh").write_text('#!/bin/sh\n#SBATCH --job-name=sweep\nprintf %s "$1" > out\n')
    ok(run, "run", "--grid", "v=a,$(b)", "--out", "out", "job.sh", "{v}")
    assert list(results(run.work, "out").values()) == ["a", "$(b)"]


def test_a_rerun_replaces_a_file_with_one_column(run):
    run("run", "--grid-file", "-", "--", "echo", "{a}", input=b"a\n1\n2\n", check=True)
    run("rerun", "last", "--grid-file", "-", "--", "echo", "{b}", input=b"b\n3\n", check=True)
    ok(run, "wait", "last")
    assert [task["values"] for task in grid_of(run, "last")["tasks"]] == [{"b": "3"}]
    assert b"Did you mean {b}?" in run("rerun", "last", "--", "echo", "{B}").stderr
