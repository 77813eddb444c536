"""Beside a data set of many files, a job costs what has changed."""
import json
import os
import pathlib

import pytest
from capabilities import needs
from conftest import eventually
from continuity import one_worker, shell, write
from machines import cluster, machines
from members import ok
from namespaces import needs_namespaces

node = pytest.fixture(one_worker)
pytestmark = needs("uts_namespace")
COUNT = 24_000  # too many to copy for each task


def make_set(directory, count=COUNT):
    """A flat listing of it takes 2 MB, and 0.8 MB compressed."""
    for number in range(count):
        if number % 1000 == 0:
            (directory / f"{number // 1000}").mkdir(parents=True)
        (directory / f"{number // 1000}/image_{number}.jpg").write_text(f"{number}\n")
    return directory


def bytes_read(node, action):
    def count():
        return int(pathlib.Path(f"/proc/{node.process.pid}/io").read_text().split()[1])
    before = count()
    action()
    return count() - before


@needs_namespaces
def test_an_edit_sends_little_to_each_peer(gpl):
    with machines(gpl, 3, names=["laptop", "entry", "box"]) as (laptop, entry, box):
        cluster(entry, box)
        laptop.take_key(entry)
        laptop.env.update(GPL_PEERS=entry.host.v4)
        data = make_set(laptop.base / "set")

        def train():
            before = [peer.received_bytes() for peer in (entry, box)]
            output = ok(laptop, "run", "--on", "box", "--data", data, "--", "cat", "code", "set/7/image_7000.jpg")
            return output.split(), max(peer.received_bytes() - earlier for peer, earlier in zip((entry, box), before))
        write(laptop, {"code": "one\n"})
        assert train()[0] == ["one", "7000"]
        for path, expected in ((laptop.work / "code", ["two", "7000"]), (data / "7/image_7000.jpg", ["two", "two"])):
            path.write_text("two\n")
            output, received = train()
            assert output == expected and received < 300_000


def test_a_task_reads_no_listing_and_its_changes_are_found(node):
    write(node, {".gitignore": "set"})
    make_set(node.place.work / "set")

    def array():
        ok(node, "run", "--data", "set", "--array", "1-4", "--out", "", *shell("echo > result"))
    array()
    assert bytes_read(node, array) < 1_000_000
    script = """echo new > set/3/image_3000.jpg; : >> set/9/image_9000.jpg
                rm -r set/5 set/23/image_23999.jpg; echo > set/0/a"""
    job = node.submit("--data", "set", *shell(script))
    ok(node, "wait", job)
    ok(node, "get", job, "--into", "got")
    got = node.place.work / "got"
    files = sorted(str(path.relative_to(got)) for path in got.rglob("*") if path.is_file())
    assert files == ["set/0/a", "set/3/image_3000.jpg"]
    listed = ok(node, "run", "--data", f"{job}:set=left", *shell("test ! -e left/5 && find left -type f | wc -l"))
    assert int(listed) == COUNT - 1000


def test_each_task_on_an_overlay_starts_fresh_and_only_changes_reach_the_peer(node):
    data = make_set(node.place.base / "set")
    script = """test -e set/0/image_0.jpg && test ! -e made || exit 1
                case $GPL_TASK_ID in *5) echo $GPL_TASK_ID > made;; *7) rm set/0/image_0.jpg;; *9) echo text;; esac"""
    job = node.submit("--data", data, "--array", "1-40", *shell(script))
    ok(node, "wait", job)

    def switches():
        return sum(int(line.split()[1]) for status in pathlib.Path(f"/proc/{node.process.pid}/task").glob("*/status")
                   if status.parent.name != str(node.process.pid)
                   for line in status.read_text().splitlines() if line.startswith("voluntary"))
    write(node, {"code": "edited"})
    before = switches()
    ok(node, "run", "--data", data, "--array", "1-300", "--", "true")
    assert switches() - before < 3000  # Staging and collecting one task wake the peer's threads about 25 times.
    ok(node, "get", job, "--per-task", "--into", "got")
    assert sorted(int(path.read_text()) for path in (node.place.work / "got").rglob("made")) == [5, 15, 25, 35]
    assert ok(node, "logs", job).count("text") == 4


def test_a_task_with_its_own_file_reads_only_a_few_pages(node):
    write(node, {".gitignore": "set\n*.in\nzz\nout"})
    make_set(node.place.work / "set")
    names = ["0.in", "s.in", "set.in", *(f"x{number:02}.in" for number in range(20)), "zz/deep/last.in"]
    (node.place.work / "zz/deep").mkdir(parents=True)
    write(node, {name: f"{name}\n" for name in names})
    script = 'mkdir out; cat "$0" set/7/image_7000.jpg > out/$GPL_TASK_ID; rm set/8/image_8000.jpg; echo >> "$0"'

    def array():
        job = node.submit("--data", "set", "--each-file", "**/*.in", *shell(script), "{}")
        ok(node, "wait", job)
        return job
    job = array()
    assert bytes_read(node, array) < 1_000_000 * len(names)
    ok(node, "get", job, "--into", "got")
    got = node.place.work / "got"
    assert sorted(path.read_text() for path in (got / "out").iterdir()) == [f"{name}\n7000\n" for name in names]
    assert [(got / name).read_text() for name in names] == [f"{name}\n\n" for name in names]


def test_a_deletion_that_empties_the_upper_layer_comes_home(node):
    write(node, {"a.in": "a", "code": ""})
    ok(node, "run", "--data", make_set(node.place.base / "set"), "--each-file", "*.in", "--", "rm", "{}")
    assert not (node.place.work / "a.in").exists()


@needs_namespaces
def test_the_files_of_many_tasks_reach_another_machine(gpl):
    with machines(gpl, 2, names=["entry", "box"]) as (entry, box):
        cluster(entry, box)
        make_set(entry.work / "set", 1200)
        job = ok(entry, "submit", "--on", "box", "--each-file", "set/*/*.jpg", "--", "sed", "s/^/content /", "{}")
        eventually(lambda: b"content 0\n" in entry("logs", job).stdout)
        ok(entry, "cancel", job)


def test_a_save_does_not_read_the_listings_of_other_jobs(node):
    data = make_set(node.place.base / "set", 5000)
    script = "mkdir out; for n in 1 2 3; do echo $n > new; mv new out/state; sleep 1.2; done"

    def saves():
        ok(node, "run", "--out", "", "--checkpoint", "out", "--checkpoint-every", "1s", *shell(script))
    for number in range(5):
        write(node, {"code": str(number)})
        ok(node, "run", "--data", data, "--", "true")
    for _ in range(2):  # The first checkpoint that is freed reads each listing once.
        saves()
    assert bytes_read(node, saves) < 400_000


def test_a_data_set_that_no_job_holds_outlasts_the_age_limit(node):
    for name in ("kept", "removed"):
        (node.place.base / name).write_bytes(os.urandom(2_000_000))
    ok(node, "run", "--data", node.place.base / "kept", "--data", node.place.base / "removed", "--", "true")
    for path in (node.state() / "store/objects").iterdir():
        os.utime(path, (1, 1))
    # This releases all inputs of the job, and collects the store.
    eventually(lambda: node("data", "rm", node.place.base / "removed").returncode == 0)
    assert [each["name"] for each in json.loads(ok(node, "data", "--json"))["data"]] == [str(node.place.base / "kept")]


def test_forgetting_everything_deletes_the_inputs_from_other_jobs(node):
    write(node, {"code": "text"})
    producer = node.submit(*shell("mkdir out; echo $((6 * 7))-marker > out/file"))
    consumer = node.submit("--data", f"{producer}:out", "--", "true")
    ok(node, "wait", consumer, node.submit("--", "true"))  # The second job keeps their common source.
    objects = node.state() / "store/objects"
    assert any(b"42-marker" in path.read_bytes() for path in objects.iterdir())
    ok(node, "forget", "--everything", producer, consumer)
    assert node.place.command("grep", "-rq", "42-marker", objects).returncode == 1
