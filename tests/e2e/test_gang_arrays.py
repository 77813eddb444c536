"""Arrays and grids in which each task runs on several machines."""
import json

import pytest
from conftest import eventually
from machines import machines
from members import admit, ok
from namespaces import needs_namespaces
from test_batch_scheduling import sbatch, slurm
from test_batch_scripts import script

pytestmark = needs_namespaces


@pytest.fixture(scope="module")
def lab(gpl):
    """lab2 has the role worker, so it must request the key of each gang."""
    with machines(gpl, 2) as (first, second):
        admit(first.work_on(), second, second.name, "worker")
        second.work_on()
        eventually(lambda: first("run", "--nodes", "2", "--explain", "--", "true").returncode == 0)
        ok(first, "slurm", "install", first.base / "slurm")
        yield first


@pytest.fixture
def home(lab, request):
    lab.work = lab.base / request.node.name[:40]
    lab.work.mkdir()
    return lab


def on_two(options, command):
    return ["--nodes", "2", *options.split(), "--", "sh", "-c", command]


def lines(text):
    return sorted(text.splitlines())


def files(directory):
    return {str(path.relative_to(directory)): path.read_text().strip()
            for path in directory.rglob("*") if path.is_file()}


def test_all_nodes_get_the_number_and_line_of_their_task(home):
    (home.work / "list").write_text("a\nb\nc\n")
    output = ok(home, "run", *on_two("--each-line list --array 1-2", "echo $GPL_TASK_ID $SLURM_ARRAY_TASK_ID $0"))
    assert lines(output) == ["[1] [0] 1 1 b", "[1] [1] 1 1 b", "[2] [0] 2 2 c", "[2] [1] 2 2 c"]
    assert lines(ok(home, "logs", "last")) == lines(ok(home, "logs", "--tail", "9", "last")) == lines(output)
    assert lines(ok(home, "logs", "last.2")) == ["[0] 2 2 c", "[1] 2 2 c"]
    assert lines(ok(home, "logs", "--rank", "1", "last")) == ["[1] 1 1 b", "[2] 2 2 c"]
    status = ok(home, "status", "last")
    assert "  nodes      2 per task\n" in status and "at peak per task" not in status


def test_the_nodes_of_a_grid_point_share_its_directory(home):
    ok(home, "run", *on_two("--grid x=a,b --out r* --output-dir logs", "echo {x} | tee r$RANK"))
    assert files(home.work) == {"0_x=a/r0": "a", "0_x=a/r1": "a", "1_x=b/r0": "b", "1_x=b/r1": "b",
                                "logs/0.0.out": "a", "logs/0.1.out": "a", "logs/1.0.out": "b", "logs/1.1.out": "b"}
    ok(home, "get", "last.1", "**", "--into", "one")
    assert sorted(files(home.work / "one").values()) == ["b", "b"]
    again = ok(home, "rerun", "last", "--grid", "x=c").strip()
    assert lines(ok(home, "logs", "-f", again)) == ["[0] c", "[1] c"]


def test_a_file_that_two_nodes_wrote_is_available_from_each(home):
    done = home("run", *on_two("--array 4 --out f", "echo $RANK > f"), text=True)
    assert done.returncode == 125 and ".4.1 --into" in done.stderr
    assert "f was also written by node 0 of task 4." in done.stderr
    ok(home, "get", ok(home, "status", "-q", "last") + ".4.1", "--into", "other")
    assert files(home.work) == {"f": "0", "other/f": "1"}


def test_a_node_stands_for_its_task_where_only_tasks_make_sense(home):
    job = ok(home, "submit", "--name", "last.1.2", *on_two("--grid x=a,b,c", "echo {x}$RANK | tee f"))
    assert json.loads(ok(home, "wait", "--json", f"{job}.2.1"))["jobs"][0]["tasks"] == [2, 2]
    ok(home, "wait", "last.1.2")
    again = ok(home, "rerun", f"{job}.0,{job}.2.1")
    assert [line[-2:] for line in lines(ok(home, "logs", "-f", again))] == ["a0", "a1", "c0", "c1"]
    assert b"Name the whole task" in home("run", "--data", f"{job}.2.1:f", "--", "true").stderr
    assert f"not {job}.2.1".encode() in home("forget", f"{job}.2.1").stderr
    assert sorted(row.get("node", 0) for row in json.loads(ok(home, "ls", "--json", f"{job}.2"))["files"]) == [0, 1]
    ok(home, "get", "--per-task", job)
    assert sorted(files(home.work).values()) == ["a0", "a1", "b0", "b1", "c0", "c1"]


def test_a_task_fails_and_resumes_without_the_others(home):
    command = 'mkdir -p ck; echo $GPL_TASK_ID >> ck/$RANK; '
    command += '[ $GPL_TASK_ID$RANK != 11 ] || [ $(wc -l < ck/1) = 3 ] || exit 3; echo ok'
    done = home("run", *on_two("--array 0-1 --retries 1 --checkpoint ck", command), text=True)
    assert done.returncode == 3 and "1 of 2 tasks failed" in done.stderr and done.stdout.count("[0] [1] ok") == 1
    again = ok(home, "rerun", "--failed", "--resume", "last").strip()
    assert lines(ok(home, "attach", again)) == ["[1] [0] ok", "[1] [1] ok"]


def test_cancelling_a_task_stops_its_nodes_and_starts_the_next(home):
    job = ok(home, "submit", *on_two("--array 0-2%1", "echo up; sleep 600")).strip()
    eventually(lambda: ok(home, "logs", f"{job}.0").count("up") == 2)
    ok(home, "cancel", "--wait", f"{job}.0")
    eventually(lambda: ok(home, "logs", f"{job}.1").count("up") == 2)
    status = json.loads(ok(home, "status", "--json", job))["jobs"][0]
    assert [status[key] for key in ("tasks", "cancelled", "under_way", "waiting")] == [3, 1, 1, 1]
    assert slurm(home, "squeue", "-h", "-t", "R", "-o", "%i %D") == f"{job}_1 2"
    assert ok(home, "exec", f"{job}.1.1", "--", "printenv", "GPL_TASK_ID").strip() == "1"
    ok(home, "cancel", "--wait", job)


def test_a_batch_script_has_both_an_array_and_nodes(home):
    ok(home, "run", script(home, ["--array=1-2", "-N 2", "-o %a.log"],
                           "srun sh -c 'echo $SLURM_ARRAY_TASK_ID:$SLURM_NODEID'"))
    assert [lines((home.work / f"{task}.log").read_text()) for task in (1, 2)] == [["1:0", "1:1"], ["2:0", "2:1"]]


def test_a_task_of_sbatch_requeues_only_its_own_nodes(home):
    ok(home, "wait", sbatch(home, "-a 1-2 -N 2", """srun sh -c 'echo $SLURM_ARRAY_TASK_ID:$SLURM_RESTART_COUNT >> log'
        if [ $SLURM_ARRAY_TASK_ID:$SLURM_RESTART_COUNT = 2: ]; then scontrol requeue $SLURM_JOB_ID; sleep 600; fi"""))
    assert lines((home.work / "log").read_text()) == ["1:", "1:", "2:", "2:", "2:1", "2:1"]


def test_the_failure_limit_of_a_project_applies_and_the_record_has_every_machine(home):
    (home.work / ".gpl.toml").write_text("max_failures = 1\n")
    assert home("run", *on_two("--array 0-3%1", "exit 3")).returncode == 3
    status = json.loads(ok(home, "status", "--json", "last"))["jobs"][0]
    assert status["failed"] == 1 and len(status["provenance"]["machines"]) == 2


def test_exec_enters_the_first_task_of_an_array_without_task_0(home):
    job = ok(home, "submit", *on_two("--array 7", "echo up; sleep 600"))
    eventually(lambda: ok(home, "logs", job).count("up") == 2)
    assert ok(home, "exec", job, "--", "printenv", "GPL_TASK_ID") == "7"
    ok(home, "cancel", "--wait", job)
