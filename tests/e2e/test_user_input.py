"""Files and values as people write them, dependencies, and large commands."""
import json
import resource

import pytest
from conftest import Peer, as_nobody, eventually, lines
from processes import alive

ENCODINGS = {
    "windows": lambda text: text.replace("\n", "\r\n").encode("utf-8-sig"),
    "powershell": lambda text: text.replace("\n", "\r\n").encode("utf-16"),
    "old mac": lambda text: text.rstrip("\n").replace("\n", "\r").encode(),
}


@pytest.fixture
def worker(run):
    """A worker that the test starts itself."""
    worker = Peer(run)
    yield worker
    worker.end()


def succeed(place, *words, **options):
    done = place(*words, **options)
    assert done.returncode == 0, done.stderr.decode()
    return done


def submit(place, *options, script):
    return succeed(place, "submit", *options, "--", "sh", "-c", script).stdout.decode().strip()


@pytest.mark.parametrize("encode", ENCODINGS.values(), ids=ENCODINGS)
def test_every_kind_of_file_is_read_in_every_encoding(peer, run, encode):
    files = {"list": "é.wav\n\n \nb c\n", ".env": "A=1\nB='2 3'\n", ".gplignore": "# no\nsecret\n", "secret": "",
             "job.toml": 'command = ["sh", "-c", "echo $A $B $0 $(ls -d s* 2>&-)"]\n'
                         'each_line = "list"\nenv_file = [".env"]\n'}
    for name, text in files.items():
        (run.work / name).write_bytes(encode(text))
    done = succeed(run, "run", "job.toml")
    assert sorted(lines(done.stdout)) == ["[0] 1 2 3 é.wav", "[3] 1 2 3 b c"]
    key = succeed(run, "key", "show").stdout.decode()
    other = {"XDG_CONFIG_HOME": str(run.home / "config"), "XDG_STATE_HOME": str(run.home / "state")}
    succeed(run, "key", "set", input=encode(key), env=other)
    (run.home / "config/gpl/cluster.key").write_bytes(encode(key))
    assert succeed(run, "key", "show", env=other).stdout.decode() == key


def test_more_blank_lines_than_an_array_has_gaps_are_skipped_too(peer, run):
    done = succeed(run, "run", "--each-line", "-", "--", "echo", "got", input=b"x\n\n" * 1100)
    assert sorted(lines(done.stdout)) == sorted(f"[{2 * task}] got x" for task in range(1100))


def test_a_trailing_space_is_kept(peer, run):
    done = succeed(run, "run", "--each-line", "-", "--", "printf", r"<%s>\n", input=b"a \n")
    assert done.stdout == b"[0] <a >\n"


def test_map_reads_nan_and_refuses_broken_lines(run):
    (run.work / "f.py").write_text("def f(x):\n    assert x != 'bad'\n    return type(x).__name__\n")
    records = ENCODINGS["powershell"]('{"loss": NaN}\n\nFalse\nNaN\nbad\n')
    done = run("map", "f.py:f", input=records)
    assert (done.returncode, lines(done.stdout)) == (1, ['"dict"', '"bool"', '"str"', "null"])
    for message in (b"skipped 1 blank line (line 2)", b"gpl: line 5: AssertionError"):
        assert message in done.stderr
    broken = run("map", "f.py:f", input=b'[1]\n{"loss": 0.\n')
    assert (broken.returncode, broken.stdout) == (2, b"") and b"invalid JSON in line 2" in broken.stderr


def test_call_takes_pythons_constants_and_refuses_broken_json(run):
    done = succeed(run, "call", "builtins:dict", "a=False", "b=True", "c=None", 'd="None"', 'e="[1,"')
    assert json.loads(done.stdout) == {"a": False, "b": True, "c": None, "d": "None", "e": "[1,"}
    broken = run("call", "builtins:dict", "e=[1,", text=True)
    assert broken.returncode == 2 and """write 'e="[1,"'""" in broken.stderr


@pytest.mark.parametrize("words, warning", [
    (["run", "--env", ".env", "--", "true"], "use --env-file"),
    (["run", "--env", "A = 1", "--", "true"], "not a usual variable name"),
    (["run", "--time=90", "--", "true"], "--time-limit 90m"),
    (["submit", "--dependency=afterok:1", "--", "true"], "did you mean --after?"),
    (["run", "crlf.sh"], "gpl run -- ./crlf.sh"),
    (["run", "pasted.sbatch"], "a curly quote"),
])
def test_a_likely_mistake_is_named(run, words, warning):
    (run.work / ".env").write_text('A=1\nB="C:\\new"\n')
    (run.work / "pasted.sbatch").write_bytes("#SBATCH --job-name=“my job”\n".encode())
    (run.work / "crlf.sh").write_bytes(b"#!/bin/sh\r\ntrue\r\n")
    (run.work / "crlf.sh").chmod(0o755)
    assert warning in run(*words).stderr.decode()


@pytest.mark.parametrize("line, cause", [
    ("B=$HOME/x", b"are not expanded"), ("B=~/x", b"are not expanded"), ('B="C:\\new"', b"is a line break")])
def test_an_environment_file_is_refused_if_a_value_would_arrive_changed(run, line, cause):
    (run.work / ".env").write_text(f"A=1\n{line}\n")
    done = run("run", "--quiet", "--env-file", ".env", "--", "printenv", "B")
    assert (done.returncode, done.stdout) == (2, b"") and b".env:2: " in done.stderr and cause in done.stderr
    value = line[2:].strip('"')
    (run.work / ".env").write_text(f"B='{value}'\n")
    assert succeed(run, "run", "--env-file", ".env", "--", "printenv", "B").stdout.decode() == value + "\n"


@pytest.mark.parametrize("entry", [".env", "A = 1"])
def test_a_variable_that_the_job_would_not_get_is_refused(run, entry):
    (run.work / ".env").touch()
    assert run("run", "--env", entry, "--", "true").returncode == 2


def test_a_rerun_refuses_an_option_in_place_of_its_command(run):
    succeed(run, "run", "--", "true")
    done = run("rerun", "last", "--", "--lr", "1")
    assert done.returncode == 2 and b"pass --append" in done.stderr


def test_a_job_file_may_use_the_home_directory_and_usual_spellings(run):
    (run.home / "input").write_text("found\n")
    (run.work / "job.toml").write_text(
        'command = ["cat", "input"]\ndata = ["~/input"]\nmemory = "16 mb"\ntime_limit = "1.5h"\n')
    assert succeed(run, "run", "job.toml").stdout == b"found\n"
    explained = run("run", "--gpu", "CUDA", "--explain", "--json", "--", "true")
    assert json.loads(explained.stdout)["asked"]["kind"] == "cuda"


def test_an_environment_file_on_the_command_line_overrides_the_job_file(run):
    (run.work / "job.toml").write_text('command = ["printenv", "A", "B"]\nenv = { A = "job", B = "job" }\n')
    (run.work / ".env").write_text("A=file\nB=file\n")
    assert succeed(run, "run", "--env", "B=flag", "job.toml", "--env-file", ".env").stdout == b"file\nflag\n"


def test_map_prints_nan_only_for_a_record_that_has_it(run):
    done = run("map", "builtins:list", input=b'[NaN, -Infinity]\n["NaN", 1e999]\n')
    assert (done.returncode, lines(done.stdout)) == (1, ["[NaN, -Infinity]", "null"])


def test_a_chain_of_fallbacks_stops_at_the_first_success(peer, run):
    job = submit(run, script="exit 1")
    for _ in range(3):
        job = submit(run, "--after", f"{job}:fail", script="true")
    assert [run("wait", str(job)).returncode for job in (1, 2, 3, 4)] == [1, 0, 125, 125]


def test_a_task_starts_once_its_counterpart_has_succeeded(peer, run):
    # Task 2 succeeds only in a retry after the file exists, so it holds no CPU meanwhile.
    go = run.home / "go"
    first = submit(run, "--array", "0-2", "--retries", "50", "--retry-on", "75",
                   script=f"case $GPL_TASK_ID in 1) exit 1;; 2) test -e {go} || exit 75;; esac")
    second = submit(run, "--array", "0-2", "--after", f"{first}:each", script="true")
    assert [run("wait", f"{second}.{task}").returncode for task in (0, 1)] == [0, 125]
    go.touch()
    succeed(run, "wait", f"{second}.2")
    [job] = json.loads(succeed(run, "status", "--json", second).stdout)["jobs"]
    assert job["after"] == [{"job": 1, "how": "each"}]


@pytest.mark.parametrize("flags", [[], ["--as-it-was"]])
def test_jobs_that_are_rerun_together_keep_their_order(peer, run, flags):
    submit(run, script="exit 1")
    submit(run, "--after", "1", script="true")
    run("wait", "1-2")
    assert succeed(run, "rerun", *flags, "2", "1").stdout == b"3\n4\n"
    assert [run("wait", job).returncode for job in "34"] == [1, 125]
    assert b"does not wait for job 1" in succeed(run, "rerun", *flags, "2").stderr
    succeed(run, "wait", "5")


def test_the_advice_for_failed_tasks_includes_the_arrays_that_they_follow(peer, run):
    submit(run, "--array", "0-1", script="exit $GPL_TASK_ID")
    submit(run, "--array", "0-1", "--after", "1:each", script="true")
    done = run("run", "--array", "0-1", "--after", "2:each", "--", "true")
    assert b"To retry them: gpl rerun --failed 1 2 3\n" in done.stderr
    succeed(run, "rerun", "--failed", "1", "2", "3")
    assert [run("wait", job).returncode for job in "456"] == [1, 125, 125]


@pytest.mark.parametrize("arguments", [[f"data/recording-{n:08}.wav" for n in range(3000)], ["x" * 100_000, ""]],
                         ids=["many", "long"])
def test_a_command_that_is_too_long_for_the_log_runs(peer, run, arguments):
    wanted = "".join(f"{argument}\n" for argument in arguments).encode()
    assert succeed(run, "run", "--", "printf", r"%s\n", *arguments).stdout == wanted
    [job] = json.loads(succeed(run, "status", "--json", "1").stdout)["jobs"]
    assert (job["command"][2:], job["command_truncated"]) == (arguments, False)
    for flags in ([], ["--as-it-was"]):
        assert succeed(run, "attach", succeed(run, "rerun", *flags, "1").stdout.decode().strip()).stdout == wanted


def test_a_gang_escapes_the_output_that_it_quotes(peer, run):
    done = run("run", "--nodes", "1", "--", "sh", "-c", r'printf "Error\033]0;title\007\n" >&2; exit 3')
    [own] = [line for line in lines(done.stderr) if "ended first" in line]
    assert r"Error\u001b]0;title\u0007" in own


def test_a_job_outlasts_a_shortage_of_processes_and_the_cause_is_named(run, worker):
    def as_user(*words):
        return run.command(*as_nobody(), *words, check=True).stdout

    def limit_processes(count):
        for process in alive():
            if process.name in ("gpl-keeper", "gpl-guard"):
                run.command(*as_nobody(), "prlimit", "--pid", process.pid, f"--nproc={count}:")

    run.give_to_nobody()
    (run.config / "gpl").chmod(0o777)
    worker.start(before=as_nobody())
    as_user(run.gpl, "run", "--", "true")
    limit_processes(1)
    as_user(run.gpl, "submit", "--", "echo", "ran")
    eventually(lambda: b"temporarily unavailable" in as_user(run.gpl, "explain", "2"))
    limit_processes(resource.getrlimit(resource.RLIMIT_NPROC)[0])
    assert as_user(run.gpl, "attach", "2") == b"ran\n"


def test_ignore_rules_that_cannot_match_are_named(run):
    (run.work / ".gplignore").write_bytes(b"# C:\\x\r\ndata\\raw\r\n\\#a\r\n./data\r\ndata/ # big\r\n")
    assert b".gplignore, lines 2, 4 and 5: " in succeed(run, "run", "--quiet", "--", "true").stderr


def test_map_names_pasted_markup_and_keeps_trailing_spaces(run):
    assert b"lines 1 and 3" in run("map", "builtins:len", input=b"```json\n{}\n```\n").stderr
    done = succeed(run, "map", "--strict", "builtins:len", input=b"#tag\nab \n")
    assert done.stdout == b"4\n3\n"
