"""Where --data appears in a job."""
import json
import os

import pytest
from capabilities import needs
from conftest import eventually
from continuity import one_worker, shell, write
from members import ok, refused

node = pytest.fixture(one_worker)
pytestmark = needs("uts_namespace")


def test_an_input_replaces_the_stale_copy_at_its_own_path(node):
    write(node, {"data/tokens/train": "old"})
    first, second = (node.submit(*shell(f"echo {text} > data/tokens/train")) for text in ("one", "two"))
    read = ("--", "cat", "data/tokens/train", "tokens/train")
    job = node.submit("--data", f"{first}:data/tokens", *read)
    assert ok(node, "attach", job).split() == ["one", "one"]
    for options in ((), ("--as-it-was",)):
        assert ok(node, "attach", ok(node, "rerun", *options, job)).split() == ["one", "one"]
        again = ok(node, "rerun", *options, "--data", f"{second}:data/tokens", job)
        assert ok(node, "attach", again).split() == ["two", "two"]
    write(node, {"tokens/train": "other"})
    assert ok(node, "run", "--data", f"{first}:data/tokens", *read).split() == ["one", "other"]
    assert "--no-stage" in refused(node, "run", "--no-stage", "--data", f"{first}:data/tokens", *read, code=2)


def test_data_of_the_project_keeps_its_path_and_its_base_name(node):
    write(node, {".gitignore": "sets", "sets/a/train/x": "a\n", "sets/b/train/x": "b\n", "sets/c/x": "c\n"})
    job = node.submit("--data", "sets/a/train", "--data", "sets/b/train/", "--data", node.place.work / "sets/c",
                      "--", "cat", "sets/a/train/x", "sets/b/train/x", "sets/c/x", "train/x", "c/x")
    for each in (job, ok(node, "rerun", job), ok(node, "rerun", "--as-it-was", job)):
        assert ok(node, "attach", each).split() == ["a", "b", "c", "b", "c"]
        assert json.loads(ok(node, "status", "--json", each))["jobs"][0]["stage"] == []
    assert ok(node, "data").count("sets/c") == 1


def test_data_reaches_wherever_stage_does(node, tmp_path):
    write(node, {".gitignore": "secret\nset", "secret": "s\n", "../beside/x": "x\n", "set/plain": ""})
    (tmp_path / "blob").write_text("linked\n")
    os.symlink(tmp_path / "blob", node.place.work / "set/link")
    assert ok(node, "run", "--data", ".", "--", "cat", "secret") == "s"
    assert ok(node, "run", "--data", "../beside", *shell("cat ../beside/x beside/x")).split() == ["x", "x"]
    assert ok(node, "run", "--data", "set", *shell("test ! -L set/link && cat set/link")) == "linked"


def test_an_argument_that_is_a_data_path_names_the_copy(node, tmp_path):
    corpus = tmp_path / "corpus.txt"
    corpus.write_text("text")
    write(node, {"sets/x": "", "train": ""})
    inside = node.place.work / "sets/x"
    job = node.submit("--data", corpus, "--data", inside, "--data", "train=t",
                      "--", "echo", corpus, f"--file={corpus}", inside, "sets/x", "train", f"{corpus}.bak")
    expected = f"corpus.txt --file=corpus.txt sets/x sets/x train {corpus}.bak"
    assert ok(node, "attach", job) == ok(node, "attach", ok(node, "rerun", job)) == expected


def test_a_file_stays_withheld_in_an_input_of_another_name(node):
    write(node, {"d/.env": "KEY=private", "d/plain": "plain"})
    job = node.submit("--", "touch", "d/new")
    data = ("--out", "", "--data", f"{job}:d=e")
    assert ok(node, "run", *data, "--", "ls", "-A", "e").split() == [".env", "new", "plain"]
    assert "withheld from the job of --data" in refused(node, "run", *data, "--", "cat", "e/.env", code=125)


def test_no_placeholder_is_created_through_the_link_of_an_input(node, tmp_path):
    write(node, {"nest/inner/.env": "KEY=private", "nest/inner/plain": ""})
    job = node.submit(*shell(f"mkdir made; ln -s {tmp_path} made/inner"))
    assert ok(node, "run", "--out", "", "--data", f"{job}:made=nest", "--", "readlink", "nest/inner") == str(tmp_path)
    assert not (tmp_path / ".env").exists()


def test_data_above_the_limit_is_refused_before_it_is_read(peer):
    run = peer.place
    (run.base / "set").mkdir()
    for number in range(70):
        with open(run.base / "set" / str(number), "wb") as part:
            part.truncate(1 << 40)
    done = run("submit", "--data", run.base / "set", "--", "true")
    assert done.returncode == 125 and b"at most 64 TiB" in done.stderr


def reads_much(run, *options, **where):
    """Whether the client reads over 10 MB. A shell's counter includes the children that it has waited for."""
    done = run.command("sh", "-ec", '"$@"; grep rchar /proc/$$/io; exit', "sh", run.gpl, "run", *options, "--", "true",
                       check=True, **where)
    return int(done.stdout.split()[1]) > 10_000_000


def test_unchanged_data_is_not_read_again_beside_other_data_or_from_elsewhere(peer):
    run = peer.place
    for path, size in (("set/shard", 20_000_000), ("more/weights", 1)):
        (run.base / path).parent.mkdir()
        (run.base / path).write_bytes(b"x" * size)

    def reads_shard(*options, **where):
        return reads_much(run, *options, "--data", run.base / "set", **where)
    assert reads_shard()
    eventually(lambda: not reads_shard())
    assert not reads_shard("--data", run.base / "more")
    assert not reads_shard(cwd=run.base / "more")
    (run.base / "set/shard").write_text("changed")
    assert run("run", "--data", run.base / "set", "--", "cat", "set/shard").stdout == b"changed"


def test_data_inside_other_data_or_the_directory_is_read_once(peer):
    run = peer.place
    (run.work / "set/sub").mkdir(parents=True)
    (run.work / "set/sub/shard").write_bytes(b"x" * 20_000_000)
    choices = [[], ["--data", "set", "--data", "set/sub"], ["--data", "set/sub"]]
    eventually(lambda: not any([reads_much(run, *options) for options in choices]))
    assert not any(reads_much(run, *options) for options in 2 * choices)
