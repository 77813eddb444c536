"""What people expect who come from srun, ssh, tmux, docker and git: on one machine."""
import datetime
import json
import re
import signal
import subprocess
import time

import pytest
from capabilities import require
from conftest import IS_PORTABLE, Peer, eventually, make_git, walk
from screens import screen_of


@pytest.fixture(params=["local", "worker"])
def either(request, run):
    if request.param == "worker":
        request.getfixturevalue("peer")
    return run


@pytest.fixture
def one_cpu(run):
    peer = Peer(run, "--cpus", "1").start()
    yield run
    peer.end()


def said(place, *words, code=0, **options):
    done = place(*words, stderr=subprocess.STDOUT, **options)
    assert done.returncode == code, done.stdout.decode()
    return done.stdout.decode()


def job(place, number):
    return json.loads(said(place, "status", "--json", number))["jobs"][0]


def runs(place, number):
    eventually(lambda: job(place, number)["state"] == "running", 20)


def gate(place, name):
    """For a job's script: waits until the test has made that file."""
    return f"until [ -e {place.base}/{name} ]; do sleep 0.02; done"


def test_the_log_of_a_submitted_job_names_the_withheld_file(peer, run):
    run.bash("echo data/ > .gitignore; mkdir data; echo rows > data/train.npz")
    said(run, "submit", "--", "sh", "-c", "cat data/*")
    said(run, "wait", "last", code=125)
    assert "--data data" in said(run, "logs", "last")


QUESTIONS = """git rev-parse HEAD; git rev-parse --short HEAD; git describe --dirty; git describe --tags --long --always
git status --porcelain -b; git log -1; git branch --show-current; git diff HEAD"""


def history(run):
    git = make_git(run.work)
    (run.work / "sub").mkdir()
    for number, name in enumerate(("old-secret", "a", "b", "sub/c", "d", "e")):
        (run.work / name).write_text(f"content of {name}\n")
        git("add", ".")
        # Among commits of one second git describe miscounts.
        run.bash(f"GIT_COMMITTER_DATE=202{number}-01-01T00:00 git -c user.name=t -c user.email=t@t commit -m 'commit {number}'", check=True)
    git("tag", "-a", "v1.0", "-m", "one", "HEAD~1")
    git("checkout", "-b", "side", "HEAD~3")
    git("rm", "old-secret")
    git("commit", "-m", "side")
    git("checkout", "main")
    git("merge", "side")
    git("remote", "add", "origin", "https://ana:hunter2@example.org/p.git")
    git("config", "http.extraheader", "Authorization: hunter2")
    git("update-ref", "refs/remotes/origin/main", "HEAD~1")
    git("branch", "-u", "origin/main")
    return git


def test_git_in_the_copy(either):
    run = either
    history(run)
    for change, dirty in (("", 0), ("git tag v2", 0), ("echo x > new", 0), ("echo more >> a; rm b", 1),
                          ("git add a new; git mv d moved", 1), ("git rm -q e", 1), ("git checkout -q --detach", 1)):
        run.bash(change, check=True)
        asked = QUESTIONS + ("" if "detach" in change else "; git status")
        here = run.bash(asked, check=True).stdout.decode()
        assert said(run, "run", "--", "sh", "-ec", asked) == here, change
        assert said(run, "run", "--", "printenv", "GPL_GIT_COMMIT", "GPL_GIT_DIRTY") == f"{here[:41]}{dirty}\n"
        untracked = ["--stage", "../new"] * (run.work / "new").exists()
        below = said(run, "run", "-q", *untracked, "--", "sh", "-ec", QUESTIONS, cwd=run.work / "sub")
        assert below == run.bash(QUESTIONS).stdout.decode(), change
    everything = said(run, "run", "--out", ".", "-q", "--", "sh", "-c",
                      "git remote get-url origin; cat .git/config; git cat-file --batch-all-objects --batch | tr -cd ' -~'; git tag mine")
    assert everything.startswith("https://example.org/p.git\n")
    assert not re.search("hunter2|content of old|commit 0", everything) and b"mine" not in run.bash("git tag").stdout
    assert said(run, "run", "--no-git", "--", "sh", "-c", "[ ! -e .git ] && echo $GPL_GIT_COMMIT") == "\n"


def test_a_submodule_answers_for_itself(run):
    git = history(run)
    git("submodule", "add", str(run.work), "lib")
    git("commit", "-m", "lib")
    asked = "git describe --dirty; git status -s; git -C lib rev-parse HEAD; git -C lib tag -f mine > /dev/null"
    (run.work / "lib/a").write_text("changed")
    assert said(run, "run", "--", "sh", "-ec", asked + "; echo $GPL_GIT_DIRTY") == run.bash(asked).stdout.decode() + "1\n"


def test_what_a_gplignore_names_does_not_travel_by_git(run):
    history(run)
    run.bash("printf 'a\\nb\\n' > .gplignore; rm a; echo more >> b")
    assert b"content of" not in run("run", "--", "git", "cat-file", "--batch-all-objects", "--batch").stdout


def test_no_filter_that_a_repository_names_is_run(run):
    git = history(run)
    git("config", "filter.a=b.clean", f"touch {run.base}/ran")
    run.bash("echo '* filter=a=b' > .gitattributes; touch -d 2001-01-01 a")
    assert said(run, "run", "--", "printenv", "GPL_GIT_DIRTY") == "0\n" and not (run.base / "ran").exists()


def test_get_brings_files_as_often_as_one_asks(either):
    run = either
    for word in "ab":
        name = re.search(r"gpl get (L?)", said(run, "run", "--out", "", "--", "sh", "-c", f"echo {word} > made"))[1]
    for _ in range(2):
        said(run, "get", f"{name}1", f"{name}2", "ma*")
        assert run.bash(f"cat {name}[12]/made; rm -r {name}[12]").stdout == b"a\nb\n"
    said(run, "forget", f"{name}1")
    said(run, "get", f"{name}1", code=1)
    assert [path.read_text() for path in walk(run.state, "made")] == ["b\n"]

    steps = "; ".join(f"echo {step} > ckpt/last; echo; {gate(run, step)}" for step in "123")
    client = run.start("run", "--out", "", "--", "sh", "-c", f"mkdir ckpt; touch other; {steps}")
    for step in "12":
        client.stdout.readline()
        assert "has not ended" in said(run, "get", "last", "ckpt/*")
        assert (run.work / "ckpt/last").read_text() == f"{step}\n" and not (run.work / "other").exists()
        said(run, "forget", "last", code=1)
        (run.base / step).touch()
    client.stdout.readline()
    (run.work / "ckpt/last").write_text("mine\n")
    assert "changed locally" in said(run, "get", "last", code=1)
    (run.base / "3").touch()
    client.communicate()


@pytest.fixture
def small_disk(run):
    require("tmpfs")
    run.command("mount", "-t", "tmpfs", "-o", "size=64m,mode=700", "none", run.state, check=True)
    peer = Peer(run).start()
    yield run
    peer.end()
    run.command("umount", "-l", run.state, check=True)


def test_doctors_advice_for_a_full_disk_is_true(small_disk):
    run = small_disk
    said(run, "submit", "--", "sh", "-c", "cat /dev/zero > large 2> /dev/null; echo last words >&2")
    said(run, "wait", "1")
    assert b"gpl forget all" in run("doctor").stdout
    eventually(lambda: run("submit", "--", "true").returncode == 125)
    said(run, "forget", "all")
    assert said(run, "logs", "1") == "last words\n"
    eventually(lambda: run("run", "--", "true").returncode == 0, 20)


def test_at_a_full_disk_the_last_words_are_not_what_is_dropped(small_disk):
    run = small_disk
    said(run, "submit", "--", "sh", "-c", "seq 300000; for i in 1 2 3; do cat /dev/zero >> large 2> /dev/null; seq 300000; done; seq 12000 >&2")
    said(run, "wait", "1")
    done = run("logs", "-q", "1")
    gap, last_words = done.stderr.split(b"\n", 1)
    assert done.returncode == 125 and gap.endswith(b"of output omitted here")
    assert last_words == run.bash("seq 12000").stdout and done.stdout[-65536:] == run.bash("seq 300000").stdout[-65536:]
    assert job(run, 1)["left_out_bytes"] > 0


def test_logs_in_the_order_in_which_the_job_wrote(peer, run):
    pieces = ["1\n", "2\n", "3\n", "\r10%", "\r100%\n", "5\n"]
    script = "; ".join(f"printf %s '{piece}' >&{to}; {gate(run, at)}" for at, (piece, to) in enumerate(zip(pieces, "212221")))
    said(run, "submit", "--", "sh", "-c", script)
    for at in range(len(pieces)):
        eventually(lambda: said(run, "logs", "1") == "".join(pieces[:at + 1]))
        if at == 2:
            time.sleep(1.1)
            then = datetime.datetime.now().strftime("%F %T")
            follower = run.start("logs", "-f", "-n", "1", "1", stderr=subprocess.STDOUT)
            assert follower.stdout.readline() == b"3\n"
        (run.base / str(at)).touch()
    assert follower.communicate()[0] == b"100%\n5\n"
    assert said(run, "logs", "1", "--stdout") == "2\n5\n"
    assert said(run, "logs", "1", "--tail", "4") == "2\n3\n100%\n5\n"
    assert said(run, "logs", "1", "--tail", "1", "--stderr") == "100%\n"
    assert said(run, "logs", "1", "--since", then) == "100%\n5\n"
    assert [line[:19] >= then for line in said(run, "logs", "1", "--timestamps").splitlines()] == [False] * 3 + [True] * 2
    said(run, "run", "--", "seq", "500000")
    assert said(run, "logs", "2", "-n", "30000") == run.bash("seq 470001 500000").stdout.decode()
    assert said(run, "logs", "1", "2", "-n", "1") == "[1] 5\n[2] 500000\n"


def test_a_job_that_has_filled_the_disk_before_its_first_word_can_be_cancelled(small_disk):
    run = small_disk
    said(run, "submit", "--", "sh", "-c", f"cat /dev/zero > large 2> /dev/null; touch {run.base}/full; seq 100000")
    eventually((run.base / "full").exists)
    time.sleep(0.3)
    said(run, "cancel", "--wait", "1")


def test_lines_that_follow_each_other_at_once_keep_their_order(peer, run):
    said(run, "run", "--", "sh", "-c", "echo 1 >&2; echo 2; echo 3; echo 4 >&2; echo 5; echo 6 >&2; printf 7; echo 8 >&2")
    assert said(run, "logs", "1") == "1\n2\n3\n4\n5\n6\n78\n"
    assert said(run, "logs", "1", "-n", "1") == "8\n"
    # Packets and plain bytes in one pipe.
    mixed = "for i in $(seq 300); do seq $((i * 9)) > /dev/stdout; seq $((i * 7)); echo $i >&2; done"
    done, plain = run("run", "--", "sh", "-c", mixed), run.bash(mixed)
    assert (done.stdout, done.stderr) == (plain.stdout, plain.stderr)


def test_rerun_takes_the_mend_that_was_advised(peer, run):
    script = "cat ckpt/n || { mkdir ckpt; echo one > ckpt/n; exit 1; }"
    said(run, "run", "--checkpoint", "ckpt", "--", "sh", "-c", script, code=1)
    assert "gpl rerun --resume 1" in said(run, "rerun", "1")
    said(run, "rerun", "1", "--data", "1:ckpt=ckpt")
    assert "was not saved" in said(run, "run", "--after", "last", "--checkpoint", "typo", "--", "true")
    assert said(run, "logs", "3") == "one\n"


def test_a_log_that_grows_does_not_keep_a_checkpoint_from_being_saved(peer, run):
    said(run, "submit", "--checkpoint", "c", "--checkpoint-every", "1s", "--", "sh", "-c", "mkdir c; while sleep 0.01; do echo; done > c/log")
    eventually(lambda: time.sleep(0.5) or "c, saved" in said(run, "status", "1"), 90)


def test_what_failed_once_more(one_cpu):
    run = one_cpu
    run.bash("echo 'cat set/f; [ $1 = good ]' > s.sh; printf 'good\\nbad\\nworse\\ngood\\n' > lines; mkdir ../set; echo then > ../set/f")
    for word in ("bad", "bad", "good"):
        said(run, "submit", "--name", f"sweep-{word}", "--data", "../set", "--", "sh", "s.sh", word)
    said(run, "submit", "--each-line", "lines", "--data", "../set", "--", "sh", "s.sh")
    run("wait", "all")
    for _ in range(3):
        said(run, "submit", "--", "sleep", "600")
    runs(run, 5)
    said(run, "cancel", "7")
    for words, selector in (("--failed", "1-2,4.1-2"), ("--running", "5"), ("--queued", "6"), ("--running --queued", "5-6"),
                            ("--name sweep-*", "1-3"), ("--failed 4", "4.1-2"), ("--since 1h", "1-7"), ("--failed --since 1ms", "")):
        assert said(run, "status", "-q", *words.split()).strip() == selector
    assert (job(run, 7)["failed"], job(run, 7)["cancelled"]) == (0, 1)
    said(run, "cancel", "all")
    run.bash("echo 'echo $1 $(cat set/f)' > s.sh; rm lines; echo now > ../set/f")
    assert "8\n9\n10\ngpl: resubmitted 1-2,4.1-2 with the current files" in said(run, "rerun", "1-2,4.1-2")
    said(run, "wait", "8-10")
    assert said(run, "logs", "8", "10.2") == "[8] bad now\n[10.2] worse now\n"
    assert said(run, "rerun", "--as-it-was", "1") == "11\n"
    assert "with the original files" in said(run, "rerun", "1", cwd=run.base)
    assert [said(run, "attach", number, code=1) for number in ("11", "12")] == ["then\n"] * 2


def test_rerun_takes_the_failed_ones_of_jobs_and_tasks(peer, run):
    for words in (["--", "true"], ["--", "false"], ["--array", "0-5", "--", "sh", "-c", "exit $((GPL_TASK_ID % 3 * 130))"]):
        said(run, "submit", *words)
    run("wait", "all")
    assert said(run, "rerun", "--failed", "1") == "gpl: nothing to rerun: none of the selected jobs failed\n"
    assert "gpl: resubmitted 2,3.1-2,3.4-5 with" in said(run, "rerun", "--failed", "all")
    assert "gpl: resubmitted 3.2 with" in said(run, "rerun", "--failed", "3.2-3")
    run("wait", "all")


def test_a_name_is_one_job_and_a_pattern_all_that_match(peer, run):
    for name in ("Llama", "train", "train"):
        said(run, "run", "--out", "", "--name", name, "--", "sh", "-c", f"echo {name} | tee made")
    assert said(run, "logs", "Llama") == "Llama\n"
    said(run, "get", "Llama", "made")
    assert (run.work / "made").read_text() == "Llama\n"
    assert "several jobs are named 'train' (2-3)" in said(run, "forget", "train", code=2)
    assert "no job is named 'trian'" in said(run, "cancel", "trian", code=2)
    said(run, "submit", "--name", "train", "--", "sleep", "600")
    assert [said(run, "status", "-q", word).split() for word in ("train", "tr*")] == [["4"], ["2", "3", "4"]]
    said(run, "run", "--out", "", "--name", "tr[a]in", "--", "false", code=1)
    assert said(run, "status", "-q", "tr[a]in") == "5\n"
    said(run, "cancel", "train")
    said(run, "submit", "--name", "tr[b]in", "--", "sleep", "0.5")
    said(run, "wait", "tr???in", code=1)


def test_time_is_added_to_a_limit_and_makes_none(peer, run):
    for limit in (["--time-limit", "1h"], []):
        said(run, "submit", *limit, "--", "sleep", "600")
    for _ in range(2):
        said(run, "modify", "all", "--time-limit", "+2h")
    assert " 5h" in said(run, "status", "1") and "limit" not in said(run, "status", "2")
    said(run, "cancel", "all")


def test_the_log_of_a_function_is_what_it_printed(peer, run):
    said(run, "call", "builtins:print", "hello")
    assert said(run, "logs", "1") == "hello\n"
    said(run, "call", "math:log", "0", code=1)
    assert "gpl logs --stdout 2" in said(run, "logs", "2") and "ValueError" in said(run, "logs", "--stdout", "2")


def test_a_shell_inside_a_job_is_hung_up_with_it_and_runs_nothing_half_typed(peer, run):
    said(run, "submit", "--", "sleep", "600")
    eventually(lambda: run("exec", "1", "true").returncode == 0, 20)
    with screen_of(run) as screen:
        screen.type("gpl exec -t 1 env PS1=the're> ' sh")
        screen.shows("there>")
        screen.keys("-l", f"touch {run.base}/half")
        screen.shows("/half")
        said(run, "cancel", "1")
        assert "the terminal was closed" in screen.shows("[129] here>")
    assert not (run.base / "half").exists()


def test_each_task_has_its_checkpoint_and_counts_its_tries(peer, run):
    run.bash("mkdir -p runs/ckpt; touch runs/ckpt/staged; for i in $(seq 300); do echo > $i; done")
    script = "cd runs/ckpt; [ $GPL_ATTEMPT != 2 ] || rm staged; touch $GPL_TASK_ID.$GPL_ATTEMPT; [ $GPL_ATTEMPT = 3 ] && echo *"
    out = said(run, "run", "--out", "", "-q", "--array", "0-1", "--retries", "2", "--checkpoint", "./runs/ckpt/",
               "--", "sh", "-c", script)
    lines = [line for line in out.splitlines() if not (IS_PORTABLE and "whether that save is whole" in line)]
    assert sorted(lines) == ["[0] 0.1 0.2 0.3", "[1] 1.1 1.2 1.3"]
    said(run, "get", "1.1", "--into", "got")
    assert run.bash("cd got/runs/ckpt; echo *").stdout == b"1.1 1.2 1.3\n"
    said(run, "forget", "1")
    said(run, "get", "1", code=1)
    assert "is not a subdirectory" in said(run, "submit", "--checkpoint", "..", "--", "true", code=2)


def test_looking_harms_nothing(one_cpu):
    run = one_cpu
    for words, key in ((["run", "--", "sh", "-c", "while echo; do sleep 0.05; done"], signal.SIGQUIT),
                       (["attach", "1"], signal.SIGINT), (["logs", "-f", "1"], signal.SIGINT)):
        client = run.start(*words)
        client.stdout.readline()
        client.send_signal(key)
        assert b"job 1 keeps running. Reconnect with 'gpl attach 1'" in client.communicate()[1]
        assert client.returncode == 128 + key
    run.bash("gpl attach 1 | head -n 1")
    time.sleep(0.3)
    assert job(run, 1)["state"] == "running"
    said(run, "cancel", "1")
    client = run.start("run", "--retries", "3", "--", "sh", "-c", "echo; exec sleep 600")
    client.stdout.readline()
    client.send_signal(signal.SIGINT)
    assert client.communicate(timeout=30)[0] == b"" and client.returncode == 130


def test_without_a_worker_a_job_cannot_be_left(run):
    client = run.start("run", "--", "sh", "-c", f"echo; {gate(run, 'end')}")
    client.stdout.readline()
    client.send_signal(signal.SIGQUIT)
    assert b"cannot detach" in client.stderr.readline()
    (run.base / "end").touch()
    assert client.wait() == 0


def test_a_terminal(either):
    with screen_of(either) as screen:
        screen.type("stty -g > ../before; gpl run -t -- env PS1='job$((1))> ' bash --norc")
        screen.shows("job1>")
        screen.type("stty size; sh -c 'echo asleep$((1)); exec sleep 600'")
        assert "24 100" in screen.shows("asleep1")
        screen.resize(90, 30)
        screen.keys("C-c")
        screen.type("until [ \"$(stty size)\" = '30 90' ]; do sleep 0.1; done; exit 7")
        screen.shows("[7] here>")
        screen.type("stty -g | cmp - ../before && echo same$((1))")
        screen.shows("same1")
    assert b" ff 0a" in either("run", "-t", "--", "od", "-tx1", input=b"\xff\n").stdout
    assert "no-such" in said(either, "run", "-t", "--", "no-such", code=127)


def test_waiting_speaks(one_cpu):
    run = one_cpu
    said(run, "submit", "--", "sleep", "600")
    began = time.monotonic()
    piped = run.start("run", "--", "true")
    eventually(lambda: run("status", "2").returncode == 0)
    follower = run.start("logs", "-f", "2")
    with screen_of(run) as screen:
        screen.type("gpl run -- true")
        screen.shows("job 3: waiting")
    assert b"job 1" in follower.stderr.readline()
    assert b"job 2: waiting" in piped.stderr.readline() and time.monotonic() - began >= 10
    said(run, "cancel", "1")
    assert piped.communicate() == (b"", b"") and follower.wait() == 0


def test_words(one_cpu):
    run = one_cpu
    assert said(run, "help", "run") == said(run, "run", "-h") and "stop" in said(run, "worker", "-h")
    for word, meant in (("stop", "cancel"), ("kill", "cancel"), ("ps", "status"), ("ls", "status"), ("rm", "forget"), ("tpo", "top")):
        assert f"did you mean '{meant}'" in said(run, word, code=2) and said(run, meant, "-h")
    assert "did you mean" not in said(run, "worker", "--sytem", code=2)
    assert "--memory 16 means 16 bytes" in said(run, "run", "--memory", "16", "--", "true")
    assert "--name needs a value" in said(run, "submit", "--name", "--quiet", "--", "true", code=2)
    assert "gpl get L1" in said(run, "run", "--out", "", "--local", "--", "touch", "local")
    assert said(run, "logs", "L1") == "" and "job L1" in said(run, "get", "L1")
    assert "has stopped" in said(run, "worker", "stop") and "no worker" in said(run, "worker", "stop", code=1)


def test_modify(one_cpu):
    run = one_cpu
    said(run, "submit", "--time-limit", "3s", "--", "sleep", "600")
    runs(run, 1)
    said(run, "modify", "1", "--time-limit", "none")
    for number in "23":
        said(run, "submit", "--", "sh", "-c", f"echo {number} >> {run.base}/order")
    said(run, "modify", "3", "--priority", "5", "--name", "first")
    assert "job 3: " in said(run, "explain", "2", "3") and job(run, 3)["name"] == "first"
    said(run, "wait", "1", "--timeout", "3s", code=1)
    said(run, "modify", "1", "--time-limit", "1s")
    said(run, "wait", "1", "2", "3", code=124)
    assert (run.base / "order").read_text() == "3\n2\n"
    assert "has ended" in said(run, "modify", "1", "--priority", "1", code=1)


def test_status_and_top_fit_the_terminal(one_cpu):
    run = one_cpu
    run.bash("gpl run -- true; for i in $(seq 30); do gpl submit -- sleep 600; done")
    with screen_of(run, 50, 20) as screen:
        screen.type("gpl status")
        text = screen.shows("more (gpl status --all")
        numbers = [int(number) for number in re.findall(r"^(\d+) ", text, re.M)]
        assert "Cluster" in text and numbers == sorted(numbers) and f"and {31 - len(numbers)} more" in text
        assert screen.text("-J").count("\n") == 20  # no line is folded
        screen.type("gpl top")
        screen.shows("31 submitted, 1 ended")
        said(run, "cancel", "all")
        assert screen.shows("31 submitted, 31 ended").startswith("Cluster")
        screen.keys("q")
        screen.shows("here> gpl top")
