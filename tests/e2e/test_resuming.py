"""A job resumes from a whole state, with its outputs, the order of its files and its resume arguments."""
import re

import pytest
from capabilities import needs
from cluster import Cluster
from conftest import eventually
from continuity import contents, one_worker, shell, write
from members import ok, refused
from test_generations import SHOW, attempts

node = pytest.fixture(one_worker)
pytestmark = needs("uts_namespace")

# The pauses let the keeper watch each new directory before the job writes there.
SAVE = ("save() { mkdir -p out/step-$1; sleep 0.1; echo $1 > out/step-$1/.tmp; mv out/step-$1/.tmp out/step-$1/model;"
        " eval \"$2\"; echo $1 > out/step-$1/state; sleep 0.3; }; ")


@pytest.mark.parametrize("checkpoint", ["out", "."])
@pytest.mark.parametrize("failure, steps", [
    ("save 2 'exit 1'", "1"), ("save 2 'exec 3> out/step-2/state; kill -9 $$'", "1"), ("save 2; kill -9 $$", "12"),
    ("mkdir out/step-2; sleep 0.1", "1")], ids=["fewer files", "open file", "whole", "only a directory"])
def test_the_last_save_is_kept_or_dropped_whole_and_earlier_ones_stay(node, checkpoint, failure, steps):
    said = ok(node, "run", "--checkpoint", checkpoint, "--out", "", *attempts(
        f"{SAVE} save 1; {failure}", "find * -mindepth 1 | sort"))
    assert said.split() == [f"out/step-{step}{name}" for step in steps for name in ("", "/model", "/state")]


@pytest.mark.parametrize("torn", ["echo 2 > ck/a", "echo 2 > ck/a; seq 9 > ck/b"], ids=["files", "bytes"])
def test_a_save_in_place_that_falls_short_gives_way_to_the_stored_one(node, torn):
    done = node("run", "--checkpoint", "ck", "--out", "", *attempts(
        "mkdir ck; sleep 0.1; echo 1 > ck/a; seq 999 > ck/b", torn, "cat ck/a; wc -l < ck/b"), check=True)
    assert done.stdout.split() == [b"1", b"999"] and b"last save is left out" in done.stderr


def test_a_log_keeps_its_rows_when_the_save_beside_it_is_dropped(node):
    assert ok(node, "run", "--checkpoint", "ck", "--out", "", *attempts(
        "mkdir ck; sleep 0.1; echo 1 >> ck/rows; echo 1 > ck/a; echo 1 > ck/b", "echo 2 >> ck/rows; echo 2 > ck/a",
        SHOW)) == "ck/a:1 ck/b:1 ck/rows:1 ck/rows:2"


def test_a_file_that_is_rewritten_with_the_same_ending_is_no_log(node):
    assert ok(node, "run", "--checkpoint", "ck", "--out", "", *attempts(
        "mkdir ck; sleep 0.1; printf '1%999s' > ck/a; echo 1 > ck/b", "printf '2%1999s' > ck/a", "cat ck/a")) == "1"


def test_a_dropped_save_deletes_no_local_file(node):
    write(node, {"kept/old": "0"})
    node("run", "--checkpoint", "kept", *attempts("echo 1 > kept/a", "rm kept/old; exec 3> kept/a; kill -9 $$"))
    assert contents(node, "kept") == {"old": "0", "a": "1\n"}


def test_an_open_log_that_was_never_stored_does_not_cost_the_save(node):
    assert ok(node, "run", "--checkpoint", "ck", "--out", "", *attempts(
        "mkdir ck; sleep 0.1; exec 3> ck/trace; echo 1 >&3; sleep 0.1; echo 1 > ck/a; sleep 0.5; kill -9 $$",
        SHOW)) == "ck/a:1 ck/trace:1"


@pytest.mark.parametrize("options", [["--out", "rows", "--out", "gone*"], []])
def test_an_attempt_finds_its_earlier_outputs_in_place(node, options):
    for name in ("rows", "gone"):
        (node.place.work / name).unlink(missing_ok=True)
    done = node("run", "--checkpoint", "state", *options, *attempts(
        "mkdir -p state; echo 1 | tee state/at gone >> rows", "echo 2 >> rows; rm gone",
        "echo 3 >> rows; rm -r state; [ ! -e gone ] || exit 1"), check=True)
    assert (node.place.work / "rows").read_text() == "1\n2\n3\n" and b"warning" not in done.stderr
    assert not (node.place.work / "gone").exists()


@pytest.mark.parametrize("checkpoint", ["runs", "."])
def test_restored_files_and_directories_keep_their_order_of_time(node, checkpoint):
    said = ok(node, "run", "--checkpoint", checkpoint, "--out", "", *attempts(
        "for n in 8 9 10 1; do mkdir -p runs/$n; sleep 0.05; echo > runs/$n/f; sleep 0.05; done",
        "cd runs; for time in mtime ctime; do [ $time = mtime ] || c=c; ls -dtr$c *; ls -tr$c */f; done"))
    assert said.split() == ["8", "9", "10", "1", "8/f", "9/f", "10/f", "1/f"] * 2


def test_the_resume_arguments_are_appended_only_when_a_checkpoint_is_restored(node):
    job = node.submit("--checkpoint", "ck", "--resume-args", "--from 'a b'", "--retries", "2", *shell(
        'echo "$GPL_ATTEMPT:$#:$2"; [ $GPL_ATTEMPT = 1 ] || { mkdir -p ck; echo > ck/at; }; exit 1'), "sh")
    assert node("attach", job).stdout.decode().splitlines() == ["1:0:", "2:0:", "3:2:a b"]
    for options, first in ((["--resume"], "1:2:a b"), ([], "1:0:"), (["--resume", "--resume-args", "x y"], "1:2:y")):
        assert node("attach", ok(node, "rerun", "--retries", "0", *options, job)).stdout.decode().strip() == first
    assert "requires --checkpoint" in refused(node, "run", "--resume-args", "x", "--", "true", code=2)
    assert "would not get" in refused(node, "run", "--checkpoint", "ck", "--resume-args", "x", *shell("true"), code=2)
    assert "quote" in refused(node, "run", "--checkpoint", "ck", "--resume-args", "'x", "--", "true", code=2)


def test_a_save_beside_a_changing_file_reads_the_model_at_most_twice(gpl, run):
    size = 100_000_000
    with Cluster(gpl, run.base, 1) as cluster:
        node = cluster.nodes[0]

        def bytes_read():
            return int(re.search(r"rchar: (\d+)", open(f"/proc/{node.process.pid}/io").read())[1])

        before = bytes_read()
        job = node.submit("--checkpoint", "out", "--checkpoint-every", "1s", *shell(
            f"mkdir out; head -c {size} /dev/urandom > new; mv new out/model; n=0;"
            "while sleep 0.02; do echo $((n += 1)) > new; mv new out/status; done"))
        eventually(lambda: node.job(job)["checkpoint_state"] == "saved", 60)
        assert size <= bytes_read() - before < 2 * size
