"""--json in every command, and command lines as scripts write them."""
import json
import re

import pytest
from conftest import eventually
from members import ok

# One call of each command: its arguments, and the error code or a key of the result. Job 1 has ended, and 2 is queued.
CALLS = """
run --gpus 9 true: refused
submit --dry-run true: files
call json:dumps 3: result
map json:dumps: results
dev --from 99: not_found
serve --name web --gpus 9 true: refused
forward 1 0: not_found
status 99: not_found
top: peers
web 99: not_found
metrics: text
compare 99: not_found
explain 2: verdict
wait --timeout 1ms 2: timeout
logs 1: lines
attach 1: exit_status
hold 2: jobs
release 2: jobs
modify --priority 1 2: jobs
cancel 2: jobs
exec 1 true: refused
rsh 0 true: not_found
rerun 99: not_found
get 1: not_found
ls 1 missing: not_found
forget 1: jobs
history: jobs
data prune: schema
init --force: invalid
coordinator start: invalid
peers drain: schema
pool logs: not_found
leave now: invalid
key derive observer: key
invite bob: ticket
join: invalid
members: members
revoke nobody: refused
usage: people
quota: schema
doctor --timeout never: invalid
devices: schema
match >1 --version 2: match
python --path: path
slurm install links: schema
completion bash: text
wal check missing: failed
worker stop: schema
"""
TABLE = [line.rsplit(": ", 1) for line in CALLS.strip().splitlines()]


def result(run, command, *words, code=None, **options):
    done = run(command, "--json", *words, **options)
    printed = json.loads(done.stdout)
    assert printed["schema"] == 1 and code in (None, done.returncode), done
    assert "error" not in printed or (done.returncode != 0 and printed["error"]["message"]), done
    return printed


def test_every_command_prints_one_object(run, peer):
    assert {call.split()[0] for call, _ in TABLE} == set(re.findall(r"^  (\w+) {2,}\w", ok(run, "--help"), re.M))
    ok(run, "run", "echo", "hello")
    ok(run, "submit", "--allow-pending", "--gpus", "9", "true")
    found = []
    for call, expected in TABLE:
        printed = result(run, *call.split())
        found.append([call, printed["error"]["code"] if "error" in printed else expected in printed and expected])
        assert result(run, call.split()[0], "--no-such-option", code=2)["error"]["code"] == "invalid"
    assert [each for each in found if each not in TABLE] == []


@pytest.mark.parametrize("words, error, code", [("sumbit", "invalid", 2), ("logs 1", "unreachable", 1),
                                                ("status", "unreachable", 1), ("cancel 1", "unreachable", 125)])
def test_a_failure_without_a_cluster_has_a_code(run, words, error, code):
    assert result(run, *words.split(), code=code)["error"]["code"] == error


def test_a_partial_failure_has_both_its_result_and_its_error(run, peer):
    ok(run, "submit", "sleep", "600")
    eventually(lambda: run("exec", "1", "true").returncode == 0)
    assert result(run, "exec", "1", "sh", "-c", "echo text; exit 3", code=3) == {"schema": 1, "exit_status": 3}
    printed = result(run, "cancel", "1", "99", code=1)
    assert printed["jobs"] == [{"job": 1}] and printed["error"]["code"] == "not_found"
    printed = result(run, "map", "math:sqrt", input=b"4\n-1\n", code=1)
    assert printed["results"] == [2, None] and "line 2" in printed["error"]["message"]


def test_log_lines_have_their_task_and_stream(run):
    ok(run, "run", "--array", "1-2", "sh", "-c", "seq 3000; echo end >&$GPL_TASK_ID")
    assert len(result(run, "logs", "1")["lines"]) == 6002
    followed = [line for each in ok(run, "logs", "--json", "-f", "1").splitlines()
                for line in json.loads(each)["lines"]]
    ends = sorted((line["task"], line["stream"]) for line in followed if line["text"] == "end")
    assert ends == [(1, "stdout"), (2, "stderr")]


def test_the_options_of_gpl_end_at_the_command(run):
    assert ok(run, "run", "-q", "printf", "%s,", "--json", "-h", "--", "--gpus") == "--json,-h,--,--gpus,"
    assert run("run", "--gpus", "9", "echo", "--json").stdout == b""


def test_a_job_file_may_be_followed_by_json(run):
    (run.work / "job.toml").write_text("command = 3")
    assert json.loads(run("run", "job.toml", "--json").stdout)["error"]["code"] == "invalid"


@pytest.mark.parametrize("words, hint", [("--out a.png b.png -- true", "unexpected 'b.png'"),
                                         ("train.py -v", "gpl run -- python3 train.py -v")])
def test_an_argument_that_is_no_command_is_not_run(run, words, hint):
    (run.work / "train.py").write_text("print()")
    assert hint in result(run, "run", *words.split(), code=2)["error"]["message"]


def test_the_dry_run_of_submit_is_that_of_run_and_queues_nothing(run, peer):
    (run.work / "input").write_text("text")
    for form in ([], ["--json"]):
        words = ["--dry-run", *form, "--grid", "a=1,2", "echo", "{a}"]
        assert ok(run, "submit", *words) == ok(run, "run", *words)
    assert result(run, "status", "--all")["jobs"] == []
