"""--each-file, --chunk, --skip-existing, and inputs that pass from task to task."""
import json
import os

import pytest
from capabilities import needs
from continuity import contents, one_worker, shell, write
from members import ok, refused

node = pytest.fixture(one_worker)
pytestmark = needs("uts_namespace")

EACH = ("--each-file", "in/*.txt", "--out", "out/{stem}.up")


@pytest.mark.parametrize("shared_files", [0, 300])
def test_a_task_sees_only_its_own_file_whatever_its_name(node, shared_files):
    names = ["a", "b c", "$(exit 3)", "it's", "[x]"]
    write(node, {f"in/{name}.txt": name for name in names} | {"in/.hidden.txt": "", "in/notes": "", ".gitignore": "out"}
          | {f"lib/{number}": "" for number in range(shared_files)})
    ok(node, "run", *EACH, *shell("{ cat {}; echo; ls in | grep -c .; } > out/{stem}.up"))
    assert contents(node, "out") == {f"{name}.up": f"{name}\n2\n" for name in names}
    assert len(ok(node, "ls", "last").split(".up")) == len(names) + 1 and ".txt" not in ok(node, "ls", "last")


def test_a_directory_is_one_task_and_is_appended_to_a_command_without_placeholders(node):
    write(node, {"cases/a/deep/x": "", "cases/b/y": "", ".gitignore": "cases"})
    job = node.submit("--each-file", "cases/*", *shell('echo $0 $GPL_GRID_NAME $(find cases -type f)'))
    ok(node, "wait", job)
    assert [ok(node, "logs", f"{job}.{task}") for task in (0, 1)] == ["cases/a a cases/a/deep/x", "cases/b b cases/b/y"]


def test_files_behind_links_and_in_subdirectories_arrive(node, tmp_path):
    (tmp_path / "deep").mkdir()
    (tmp_path / "a.txt").write_text("a")
    (tmp_path / "deep/a.txt").write_text("deep")
    (node.place.work / "in").symlink_to(tmp_path)
    ok(node, "run", "--each-file", "in/**/*.txt", "--out", "out/{}.up", *shell("mkdir -p out/{dir}; cp {} out/{}.up"))
    assert contents(node, "out") == {"in/a.txt.up": "a", "in/deep/a.txt.up": "deep"}


def test_skip_existing_repeats_a_task_that_failed_after_writing_half(node):
    write(node, {"in/a.txt": "good", "in/b.txt": "bad", "in/c.txt": "good", "out/c.up": "mine"})
    command = ("run", *EACH, "--skip-existing", *shell("cat {} >> out/{stem}.up; grep -q good {}"))
    assert "skipped 1 task" in refused(node, *command)
    write(node, {"in/b.txt": "good now"})
    assert b"skipped 2 tasks" in node(*command, check=True).stderr
    assert contents(node, "out") == {"a.up": "good", "b.up": "good now", "c.up": "mine"}
    assert b"nothing to run" in node(*command, check=True).stderr
    assert json.loads(ok(node, "submit", "--json", *command[1:]))["job"] is None


def test_skip_existing_extends_a_grid(node):
    for values, runs in (("1", ["ran1"]), ("1,2", ["ran2"])):
        said = ok(node, "run", "--grid", f"n={values}", "--out", "x", "--skip-existing",
                  *shell("grep -rh ran; echo ran{n} | tee x"))
        assert [word for word in said.split() if word.startswith("ran")] == runs


@pytest.mark.parametrize("options, content", [((), "new"), (("--as-it-was",), "old")])
def test_a_rerun_keeps_the_file_of_each_task(node, options, content):
    write(node, {"in/a.txt": "a", "in/b.txt": "old"})
    job = node.submit("--each-file", "in/*.txt", *shell("cat in/b.txt"))
    node("wait", job)
    os.remove(node.place.work / "in/a.txt")
    write(node, {"in/b.txt": "new"})
    again = ok(node, "rerun", *options, f"{job}.1")
    ok(node, "wait", again)
    assert ok(node, "logs", f"{again}.1") == content


def test_chunks_end_at_gaps_and_at_the_last_number(node):
    ok(node, "run", "--array", "1-7,20-21", "--chunk", "3", "--out", "f/{first}", *shell("printf {last} > f/{first}"))
    assert contents(node, "f") == {"1": "3", "4": "6", "7": "7", "20": "21"}


def test_braces_stay_without_these_options(node):
    assert ok(node, "run", "--array", "0", "--", "echo", "{}", "{stem}", "{first}").endswith("{} {stem} {first}")


def test_a_task_reads_its_counterpart_while_other_tasks_still_run(node):
    first = node.submit("--array", "0-2",
                        *shell("[ $GPL_TASK_ID != 2 ] || sleep 600; mkdir o; echo $GPL_TASK_ID > o/same"))
    second = node.submit("--array", "0-1", "--after", f"{first}:each", "--data", f"{first}:o", "--", "cat", "o/same")
    ok(node, "wait", second)
    assert [ok(node, "logs", f"{second}.{task}") for task in (0, 1)] == ["0", "1"]
    ok(node, "cancel", first)


@pytest.mark.parametrize("options, message", [
    (("--each-file", "none/*"), "no file matches"),
    (("--each-file", "/usr/bin/a*"), "not inside the project"),
    (("--each-file", "in/*", "--out", "out/{stem}"), "would both become"),
    (("--each-file", "in/*", "--out", "out", "--skip-existing"), "differs for each task"),
    (("--each-file", "in/*", "--checkpoint", "{stem}"), "is replaced only"),
    (("--each-file", "in/*", "--grid", "a=1"), "cannot be combined"),
    (("--chunk", "2"), "requires --array"),
    (("--chunk", "0", "--array", "1-2"), "1 or more"),
    (("--skip-existing",), "requires --each-file"),
])
def test_invalid_options_are_refused(node, options, message):
    write(node, {"in/a.avi": "", "in/a.mov": ""})
    assert message in refused(node, "submit", *options, "--", "true", code=2)


def test_the_whole_directory_has_the_inputs_and_the_outputs_of_skipped_tasks(node):
    write(node, {"in/a.txt": "a", "in/b.txt": "b", "out/a.up": "A", ".gitignore": "out"})
    job = node.submit(*EACH, "--skip-existing", *shell("tr b B < {} > out/{stem}.up"))
    assert ok(node, "run", "--data", f"{job}:out", "--data", f"{job}:in", *shell("cat in/* out/*")) == "bAB"


def test_the_whole_directory_of_a_repair_has_the_files_of_the_other_tasks(node):
    write(node, {"cases/a/in": "", "cases/b/in": "", "cases/b/bad": ""})
    job = node.submit("--each-file", "cases/*", *shell("cd {}; [ ! -e bad ] && touch out"))
    node("wait", job)
    os.remove(node.place.work / "cases/b/bad")
    job = ok(node, "rerun", "--failed", job)
    reader = ("--data", f"{job}+:cases", *shell("cd cases; echo */*"))
    assert ok(node, "run", *reader) == "a/in a/out b/in b/out"
    assert sorted(ok(node, "run", "--array", "0-1", "--after", f"{job}:each", *reader).splitlines()) == [
        "[0] a/in a/out", "[1] b/in b/out"]


def test_skip_existing_does_not_take_the_output_of_another_task(node):
    write(node, {"in/a": "", "in/a_b": "", "out/a_b_1": ""})
    done = node("run", "--each-file", "in/*", "--out", "out/{name}_*", "--skip-existing", "--", "touch", "out/{name}_1")
    assert sorted(contents(node, "out")) == ["a_1", "a_b_1"] and b"several tasks" in done.stderr


def test_skip_existing_keeps_the_directories_of_the_outputs(node):
    write(node, {"in/a": "", "in/b": "", "out/in/a": ""})
    ok(node, "run", "--each-file", "in/*", "--out", "out/{}", "--skip-existing", "--", "touch", "out/{}")
    assert sorted(contents(node, "out")) == ["in/a", "in/b"]


def test_a_follower_with_another_list_of_files_is_warned(node):
    write(node, {"in/a": "", "in/b": ""})
    job = node.submit("--each-file", "in/*", "--", "true")
    for pattern, differs in (("in/*", False), ("in/b*", True)):
        done = node("run", "--each-file", pattern, "--after", f"{job}:each", "--", "true", check=True)
        assert (b"paired by number" in done.stderr) == differs


def test_a_repair_keeps_skipped_outputs_but_not_files_that_the_user_deleted(node):
    write(node, {"in/a.txt": "", "in/b.txt": "", "in/c.txt": "c", "out/a.up": "", "out/old": "", ".gitignore": "*.up"})
    job = node.submit(*EACH, "--skip-existing", *shell("grep . {} > out/{stem}.up"))
    node("wait", job)
    os.rename(node.place.work / "out/old", node.place.work / "out/new")
    write(node, {"in/b.txt": "b"})
    job = ok(node, "rerun", "--failed", job)
    assert ok(node, "run", "--data", f"{job}+:out", "--", "ls", "out").split() == ["a.up", "b.up", "c.up", "new"]


def test_a_task_that_omits_its_output_is_named(node):
    write(node, {"in/a.txt": "a", "in/b.txt": ""})
    done = node("run", *EACH, *shell("[ ! -s {} ] || cp {} out/{stem}.up"))
    assert done.returncode == 125 and b".1'" in done.stderr
    assert b"did not write 'out/b.up'" in node("logs", "last").stderr
    assert b"did not write" not in node("run", *EACH, *shell("cp {} out/{stem}.up"), check=True).stderr
    os.remove(node.place.work / "in/a.txt")
    assert b"'in/a.txt' no longer exists" in node("rerun", "last").stderr


def test_an_earlier_output_that_matches_the_inputs_gets_a_warning(node):
    write(node, {"a.txt": "a"})
    command = ("run", "--each-file", "*.txt", "--out", "{stem}2.txt", "--", "cp", "{}", "{stem}2.txt")
    assert [b"both an input and" in node(*command, check=True).stderr for _ in range(2)] == [False, True]
