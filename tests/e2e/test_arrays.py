"""Arrays: one job with many tasks, through a peer."""
import json
import os
import pty
import re
import select
import signal
import time

import pytest
from conftest import Peer, eventually, lines, worker_cpus
from gates import Gate


def numbered_lines(data):
    """What each task wrote, by its number."""
    tasks = {}
    for line in lines(data):
        task, text = re.fullmatch(r"\[(\d+)\] ?(.*)", line).groups()
        tasks.setdefault(int(task), []).append(text)
    return tasks


@pytest.fixture
def queue(peer, run):
    """`run`, with a peer to go through."""
    return run


def job_of(run, words):
    done = run("submit", *words)
    assert done.returncode == 0, done.stderr
    return done.stdout.decode().strip()


def test_each_number_runs_once_and_its_lines_are_whole(queue):
    done = queue("run", "--array", "5-304", "--", "sh", "-c",
                 'printf "%s " "$GPL_TASK_ID"; echo "$SLURM_ARRAY_TASK_ID"; echo err >&2')
    assert done.returncode == 0, done.stderr
    assert numbered_lines(done.stdout) == {task: [f"{task} {task}"] for task in range(5, 305)}
    assert numbered_lines(done.stderr) == {task: ["err"] for task in range(5, 305)}


def test_each_line_of_a_file_is_the_last_word(queue):
    words = ["plain", "two words", "$HOME; exit 9", "", "ä\\n"]
    (queue.work / "list").write_text("".join(f"{word}\n" for word in words))
    done = queue("run", "--each-line", "list", "--", "sh", "-c", 'printf "%s|%s\\n" "$1" "$GPL_TASK_LINE"', "x")
    assert done.returncode == 0, done.stderr
    assert numbered_lines(done.stdout) == {task: [f"{word}|{word}"] for task, word in enumerate(words) if word}


def test_lines_come_from_standard_input_too(queue):
    done = queue("run", "--each-line", "-", "--", "echo", input=b"a\nb\nlast without an end")
    assert numbered_lines(done.stdout) == {0: ["a"], 1: ["b"], 2: ["last without an end"]}


def test_the_failing_task_of_the_lowest_number_gives_the_code(queue):
    done = queue("run", "--array", "0-9", "--", "sh", "-c",
                 'case $GPL_TASK_ID in 3) sleep 0.3; exit 7;; 6) exit 9;; esac')
    assert done.returncode == 7
    said = done.stderr.decode()
    assert "2 of 10 tasks failed (3, 6)" in said
    job = re.search(r"gpl logs (\d+)\.3", said)[1]
    assert f"gpl rerun {job}.3 {job}.6" in said
    again = queue("rerun", f"{job}.3", f"{job}.6")
    assert again.returncode == 0
    assert queue("wait", *again.stdout.decode().split()).returncode == 7


def test_no_more_than_asked_run_at_once(queue):
    done = queue("run", "--array", "0-7%1", "--no-stage", "--", "sh", "-c",
                 "mkdir lock && sleep 0.05 && rmdir lock")
    assert done.returncode == 0, done.stderr


def test_after_too_many_failures_the_rest_is_cancelled(queue):
    done = queue("run", "--array", "0-9999%1", "--max-failures", "3", "--json", "--", "false")
    assert done.returncode == 1
    job = str(json.loads(done.stdout)["job"])
    [shown] = json.loads(queue("status", "--json", job).stdout)["jobs"]
    assert 3 <= shown["failed"] == 10_000 - shown["cancelled"] < 5000 and "--max-failures" in shown["why"]
    assert f"{shown['cancelled']} stopped by --max-failures (0-9999)" in done.stderr.decode()
    assert queue("status", "-q", "--failed", job).stdout.decode() == f"{job}.0-9999\n"


def test_only_some_codes_are_tried_again(queue):
    script = 'echo x >> "$0.$GPL_TASK_ID"; exit $((GPL_TASK_ID + 4))'
    done = queue("run", "--array", "0-1", "--no-stage", "--retries", "2", "--retry-on", "5", "--",
                 "sh", "-c", script, str(queue.work / "tries"))
    assert done.returncode == 4
    assert (queue.work / "tries.0").read_text() == "x\n"
    assert (queue.work / "tries.1").read_text() == "x\n" * 3


def test_what_each_writes_goes_to_a_file_of_its_own(queue):
    done = queue("run", "--array", "1-3", "--output-dir", "logs", "--", "sh", "-c", 'echo "$GPL_TASK_ID"; echo e >&2')
    assert (done.returncode, done.stdout, done.stderr) == (0, b"", b"")
    for task in (1, 2, 3):
        assert (queue.work / "logs" / f"{task}.out").read_text() == f"{task}\ne\n"


def test_results_of_all_come_back(queue):
    done = queue("run", "--array", "0-4", "--out", "out", "--", "sh", "-c",
                 'mkdir -p out; echo "$GPL_TASK_ID" > "out/$GPL_TASK_ID"; echo "$GPL_TASK_ID" > same')
    assert done.returncode == 0, done.stderr
    assert [(queue.work / "out" / str(task)).read_text() for task in range(5)] == [f"{task}\n" for task in range(5)]
    assert queue("get", "last", "same").returncode == 1  # five of one name
    job = json.loads(queue("status", "--json", "last").stdout)["jobs"][0]["job"]
    assert queue("get", f"{job}.3", "same", "--into", "three").returncode == 0
    assert (queue.work / "three" / "same").read_text() == "3\n"


def test_tasks_are_chosen_for_logs_wait_cancel_and_exec(queue):
    job = job_of(queue, ["--array", "0-3%1", "--", "sh", "-c",
                         'echo "it is $GPL_TASK_ID"; [ "$GPL_TASK_ID" != 1 ] || exec sleep 1000'])
    assert queue("wait", f"{job}.0").returncode == 0
    assert queue("logs", f"{job}.0").stdout == b"it is 0\n"
    eventually(lambda: queue("logs", f"{job}.1").stdout == b"it is 1\n")
    assert queue("exec", f"{job}.1", "--", "sh", "-c", 'echo "$GPL_TASK_ID"').stdout == b"1\n"
    assert queue("cancel", f"{job}.1", f"{job}.3").returncode == 0
    assert queue("wait", job, timeout=30).returncode == 130
    assert queue("wait", f"{job}.2").returncode == 0
    assert queue("logs", "last.2").stdout == b"it is 2\n"
    assert numbered_lines(queue("logs", job).stdout) == {task: [f"it is {task}"] for task in range(3)}


def test_an_interrupt_cancels_all(queue):
    client = queue.start("run", "--array", "0-99999", "--", "sh", "-c", "echo on; exec sleep 1000")
    assert client.stdout.readline().endswith(b"on\n")
    client.send_signal(signal.SIGINT)
    client.communicate(timeout=30)
    assert client.returncode == 130
    [job] = json.loads(queue("status", "--json", "last").stdout)["jobs"]
    eventually(lambda: json.loads(queue("status", "--json", "last").stdout)["jobs"][0]["state"] == "ended", 20)
    assert job["tasks"] == 100_000


def test_a_peer_that_is_killed_goes_on_and_none_runs_twice(queue, peer):
    marks = queue.base / "marks"
    marks.mkdir()
    client = queue.start("run", "--array", "0-399", "--", "sh", "-c", f'mkdir {marks}/$GPL_TASK_ID && echo "$GPL_TASK_ID"')
    time.sleep(0.3)
    for _ in range(3):
        peer.kill()
        peer.restart()
        time.sleep(0.3)
    out, err = client.communicate(timeout=60)
    assert client.returncode == 0, err
    assert numbered_lines(out) == {task: [str(task)] for task in range(400)}


def test_a_keeper_that_is_killed_loses_what_runs_and_what_it_has_not_heard_of(queue, peer):
    marks = queue.base / "marks"
    marks.mkdir()
    client = queue.start("run", "--array", "0-799", "--", "sh", "-c", f"mkdir {marks}/$GPL_TASK_ID || echo twice")
    eventually(lambda: len(list(marks.iterdir())) > 50, 20)
    os.kill(peer.keeper(), signal.SIGKILL)
    out, err = client.communicate(timeout=60)
    assert out == b""
    [job] = json.loads(queue("status", "--json", "last").stdout)["jobs"]
    # Of each slot the one that runs, and the one before it if that had ended only just now.
    assert job["succeeded"] + job["failed"] == 800 and job["failed"] <= 2 * worker_cpus(), err


def test_what_a_task_leaves_behind_no_later_one_finds(queue):
    """Folders go from task to task, and most of these leave them as they were."""
    script = """ls -A . "$TMPDIR" | grep left; case $GPL_TASK_ID in *07) touch left;; *57) touch "$TMPDIR/left";; esac"""
    done = queue("run", "--array", "0-999", "--", "sh", "-c", script)
    assert (done.returncode, done.stdout) == (0, b""), done.stderr


def test_what_python_has_compiled_no_later_task_finds(queue):
    (queue.work / "file").write_text("")
    done = queue("run", "--array", "0-11%1", "--", "sh", "-c", "mkdir __pycache__ && touch __pycache__/x.pyc && sleep 0.02")
    assert done.returncode == 0, done.stderr


def test_a_folder_that_a_task_has_moved_is_whole_for_the_next(queue):
    (queue.work / "data").mkdir()
    (queue.work / "data" / "file").write_text("")
    done = queue("run", "--array", "0-11%1", "--", "sh", "-c", "cat data/file && mv data old && mkdir data && sleep 0.02")
    assert done.returncode == 0, done.stderr


@pytest.mark.parametrize("how", [[], ["--as-it-was"]])
def test_tasks_that_are_run_again_see_the_whole_array_and_share_its_limit(queue, how):
    script = ('[ -e "$0" ] || exit $((GPL_TASK_ID % 2)); mkdir "$0/lock" && sleep 0.2 && rmdir "$0/lock" && '
              "echo $SLURM_ARRAY_TASK_MIN $SLURM_ARRAY_TASK_MAX $SLURM_ARRAY_TASK_COUNT")
    assert queue("run", "--array", "2-7%1", "--", "sh", "-c", script, str(queue.base / "mended")).returncode == 1
    (queue.base / "mended").mkdir()
    again = queue("rerun", "--failed", *how, "last").stdout.decode().split()
    assert len(again) == 1 and queue("wait", *again).returncode == 0
    assert numbered_lines(queue("logs", *again).stdout) == {task: ["2 7 6"] for task in (3, 5, 7)}


def test_what_fails_again_is_found_again(queue):
    script = 'mkdir "$0/$GPL_TASK_ID" 2>/dev/null && exit $((GPL_TASK_ID % 2)); exit $((GPL_TASK_ID % 4 == 1))'
    assert queue("run", "--array", "0-11", "--", "sh", "-c", script, str(queue.base)).returncode == 1
    assert queue("wait", queue("rerun", "--failed", "last").stdout.decode().strip()).returncode == 1
    assert queue("status", "-q", "--failed", "last").stdout == b"2.1,2.5,2.9\n"


def test_failures_with_more_gaps_than_an_array_can_have_are_run_again(queue):
    first = 1 << 62  # numbers that take the most room
    script = 'case $GPL_TASK_ID in *[13579]) exit 1;; esac'
    assert queue("run", "--array", f"{first}-{first + 2005}", "--", "sh", "-c", script, timeout=120).returncode == 1
    again = queue("rerun", "--failed", "last")
    assert again.stdout == b"2\n3\n" and len(again.stderr) < 400
    assert [job["tasks"] for job in json.loads(queue("status", "--json", "2-3").stdout)["jobs"]] == [1001, 2]
    assert queue("cancel", "--wait", "2-3").returncode == 0
    assert queue("run", "--array", "0,20000000", "--", "true").returncode == 0


def test_tasks_are_named_by_lists_and_steps(queue):
    done = queue("run", "--array", "20,0-9:4,3-4%2", "--output-dir", "o", "--", "sh", "-c",
                 "[ $GPL_TASK_ID = 8 ] || echo $SLURM_ARRAY_TASK_MIN $SLURM_ARRAY_TASK_MAX $SLURM_ARRAY_TASK_COUNT")
    assert done.returncode == 0, done.stderr
    assert {file.stem: file.read_text() for file in (queue.work / "o").iterdir()} == {
        "8": "", **{str(task): "0 20 5\n" for task in (0, 3, 4, 20)}}
    assert queue("wait", "last.1-99").returncode == 0
    for command in ("logs", "wait", "cancel", "rerun"):
        assert b"no such tasks" in queue(command, "last.5-7").stderr


def test_a_terminal_sees_how_far_it_is_while_output_goes_to_files(queue):
    screen, terminal = pty.openpty()
    gate, shown = Gate(queue), bytearray()
    client = queue.start("run", "--array", "0-2%1", "--output-dir", "o", "--", "sh", "-c",
                         f"echo hi; [ $GPL_TASK_ID != 2 ] || {gate.wait}", stderr=terminal)

    def shows_progress():
        if select.select([screen], [], [], 0)[0]:
            shown.extend(os.read(screen, 65536))
        return re.search(rb"\[=+> *\] [12]/3", shown)
    eventually(shows_progress)
    gate.open()
    assert client.communicate(timeout=30)[0] == b""
    os.close(terminal)
    os.close(screen)
    assert (queue.work / "o/2.out").read_text() == "hi\n"


def test_a_file_for_output_that_cannot_be_written_is_named_and_fails_the_run(queue):
    (queue.work / "o/2.out").mkdir(parents=True)
    done = queue("run", "--array", "0-3", "--output-dir", "o", "--", "echo", "hi")
    assert done.returncode == 125 and b"o/2.out: Is a directory" in done.stderr
    assert (queue.work / "o/3.out").read_text() == "hi\n"


def test_one_task_is_followed_to_its_own_end(queue):
    job = job_of(queue, ["--array", "0-1%1", "--", "sh", "-c", "echo hi; sleep $((GPL_TASK_ID * 600))"])
    assert queue("logs", "-f", f"{job}.0", timeout=20).stdout == b"hi\n"
    for command in ("logs", "get"):
        none = queue(command, f"{job}.9")
        assert none.returncode == 1 and b"no such tasks" in none.stderr
    assert queue("cancel", "--wait", job).returncode == 0


def test_a_silent_task_has_an_empty_file(queue):
    for words in (["0-1", "--", "echo", "old"], ["0-2", "--", "true"]):
        assert queue("run", "--output-dir", "logs", "--array", *words).returncode == 0
    assert [(queue.work / "logs" / f"{task}.out").read_text() for task in range(3)] == [""] * 3
    assert queue("run", "--output-dir", "stopped", "--array", "0-9999%1", "--max-failures", "1", "--", "false").returncode == 1
    assert not (queue.work / "stopped" / "9999.out").exists()


def test_why_tasks_could_not_start_is_told(queue):
    done = queue("run", "--array", "0-3", "--", "./none")
    assert done.returncode == 127 and b"./none: No such file" in done.stderr


def test_cancelled_tasks_do_not_count_for_the_rate(queue):
    job = job_of(queue, ["--array", "0-99999%1", "--", "sleep", "0.5"])
    assert queue("cancel", f"{job}.100-99999").returncode == 0
    assert queue("wait", f"{job}.0").returncode == 0
    assert re.search(r"; (1/s|\d+/h), ", queue("status", job).stdout.decode())
    assert queue("cancel", "--wait", job).returncode == 0


def test_silent_tasks_that_end_while_the_peer_is_away_leave_no_folder(queue, peer):
    began, gate = queue.base / "began", queue.base / "gate"
    script = (f"touch left; rm left; mkdir __pycache__; touch {began}; "  # Any other directory would be a result.
              f"until [ -e {gate} ]; do sleep 0.05; done; rm {began}")
    job = job_of(queue, ["--array", "0-0", "--", "sh", "-c", script])
    eventually(began.exists, 30)
    peer.kill()
    gate.touch()
    eventually(lambda: not began.exists(), 30)
    time.sleep(0.3)
    peer.restart()
    assert queue("wait", job).returncode == 0
    eventually(lambda: not list(queue.state.glob("gpl/*/attempts/[0-9]*")), 30)


@pytest.mark.parametrize("why", ["hold", "drain", "slow"])
def test_tasks_that_were_placed_ahead_are_given_back(queue, why):
    """Short ones, so that many are placed at once; then one that lasts."""
    ran, gate = queue.base / "ran", queue.base / "gate"
    script = f"echo $GPL_TASK_ID >> {ran}; [ $GPL_TASK_ID != 12 ] || until [ -e {gate} ]; do sleep 0.05; done"
    job = job_of(queue, ["--array", "0-299" + ("%2" if why == "slow" else "%1"), "--", "sh", "-c", script])
    eventually(lambda: ran.exists() and "12" in ran.read_text().split(), 20)
    if why == "slow":
        eventually(lambda: len(ran.read_text().split()) == 300, 30, "that the other slot has run the rest")
        gate.touch()
    else:
        assert queue(*{"hold": ["hold", job], "drain": ["peers", "drain", "--no-wait"]}[why]).returncode == 0
        time.sleep(2)
        gate.touch()
        assert queue("wait", f"{job}.12").returncode == 0
        time.sleep(0.5)
        assert "13" not in ran.read_text().split()
        assert queue(*{"hold": ["release", job], "drain": ["peers", "resume"]}[why]).returncode == 0
    assert queue("wait", job, timeout=30).returncode == 0
    assert sorted(map(int, ran.read_text().split())) == list(range(300))


def test_few_descriptors_are_enough(run):
    peer = Peer(run, "--cpus", "2")
    peer.start(before=["prlimit", "--nofile=64:64"])
    try:
        assert run("run", "--array", "0-299", "--", "echo", timeout=25).stdout.count(b"\n") == 300
    finally:
        peer.end()


def test_the_largest_array_holds_up_no_job_of_a_higher_priority(queue):
    largest = job_of(queue, ["--array", "1-10000000", "--", "true"])
    assert queue("run", "--priority", "1", "--", "echo", "through").stdout == b"through\n"
    assert queue("cancel", "--wait", largest).returncode == 0


@pytest.mark.parametrize("words, near", [
    (["--array", "0-3999999999"], "the limit of 10000000"),
    (["--array", "9-1"], "9-1"), (["--array", "x"], "x"), (["--array", "0-9%0"], "0-9%0"), (["--array", "%4"], "%4"),
    (["--each-line", "none"], "none"), (["--each-line", "/dev/null"], "is empty"),
    (["--max-failures", "0", "--array", "0-1"], "0"), (["--retry-on", "3"], "--retries"), (["--array", "0-9:0"], "0-9:0"), (["--array", "0-99999:2"], "gaps"),
    (["--array", "0-2002:2"], "gaps"), (["--array", "1,"], "1,"), (["--retry-on", "0"], "0"), (["--retry-on", "300"], "300"),
])
def test_what_makes_no_sense_is_told(queue, words, near):
    done = queue("run", *words, "--", "touch", str(queue.base / "ran"))
    assert done.returncode == 2 and near in done.stderr.decode()
    assert not (queue.base / "ran").exists()


def test_an_array_of_one_task_says_why_it_could_not_start(queue):
    done = queue("run", "--array", "0-0", "--", "nonesuch")
    assert done.returncode == 127 and b"nonesuch" in done.stderr


def test_the_longest_line_that_is_taken_can_be_run(queue):
    longest = 128 * 1024 - len("GPL_TASK_LINE=") - 1
    for length, code in ((longest, 0), (longest + 1, 2)):
        (queue.work / "list").write_text("x" * length + "\n")
        assert queue("run", "--each-line", "list", "--", "true").returncode == code


def test_status_says_that_a_job_waits_for_its_next_try(queue):
    job = job_of(queue, ["--retries", "20", "--no-stage", "--", "false"])
    eventually(lambda: b"failed, retrying in" in queue("status", job).stdout, 30)
    assert queue("cancel", job).returncode == 0


def test_no_task_begins_because_the_one_before_it_is_cancelled(queue):
    for turn in range(5):
        ran = queue.work / f"ran{turn}"
        job = job_of(queue, ["--no-stage", "--array", "0-99999%1", "--", "sh", "-c",
                             'echo $GPL_TASK_ID >> $0; [ $GPL_TASK_ID != 300 ] || exec sleep 100', str(ran)])
        deadline = time.monotonic() + 30
        while not (ran.exists() and ran.read_text().endswith("300\n")):  # at once: its guard has the next for 50 ms
            assert time.monotonic() < deadline
        assert queue("cancel", "--wait", job).returncode == 0
        assert ran.read_text().split()[-1] == "300"


def test_the_private_queue_fills_a_folder_for_the_output(run):
    done = run("run", "--local", "--output-dir", "logs", "--", "echo", "x")
    assert (done.returncode, done.stdout) == (0, b"") and [path.read_text() for path in (run.work / "logs").glob("*.out")] == ["x\n"]
