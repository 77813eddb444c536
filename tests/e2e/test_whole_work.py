"""Results and consumers have every file, also after renames, repairs and resumptions."""
import os

import pytest
from capabilities import needs
from cluster import Cluster
from continuity import blocker, contents, one_worker, shell, write
from members import ok

node = pytest.fixture(one_worker)
pytestmark = needs("uts_namespace")

SHOW = shell("cd set; grep -r . | sort | xargs")


@pytest.mark.parametrize("options", [(), ("--local",)])
def test_a_renamed_directory_keeps_its_unchanged_files(node, options):
    write(node, {"base/config": "c", "base/weights": "w", "a/x": "1", "b/x": "2"})
    for name in "ab":
        os.utime(node.place.work / name / "x", (1, 1))
    ok(node, "run", *options, "--out", ".",
       *shell("sleep 0.05; printf new > base/weights; mv base tuned; rm -r b; mv a b"))
    assert contents(node, "tuned") == {"config": "c", "weights": "new"}
    assert contents(node, "b") == {"x": "1"}


@pytest.mark.parametrize("other_files", [0, 300])
def test_the_whole_directory_is_as_the_last_stage_left_it(node, other_files):
    write(node, {"set/kept": "0", "set/gone": "0", "set/old/x": "0"} | {f"lib/{n}": "" for n in range(other_files)})
    first = node.submit(*shell("cd set; rm -r gone old; mkdir old; echo 1 | tee a b old/y"))
    second = node.submit("--data", f"{first}+:set=in/here", *shell("rm in/here/b"))
    third = node.submit("--data", f"{second}+:in/here=set", *shell("echo 3 > set/c"))
    for spelling in (third, f"{third}+"):
        done = node("run", "--data", f"{spelling}:set", *SHOW, check=True)
        assert done.stdout == b"a:1 c:3 kept:0 old/y:1\n" and b"warning" not in done.stderr


def test_each_task_of_a_grid_passes_on_its_whole_directory(node):
    write(node, {"set/kept": "0", "set/gone": "0"})
    job = node.submit("--grid", "n=a,b", *shell("echo {n} > set/new; [ {n} = a ] || rm set/gone"))
    assert ok(node, "run", "--data", f"{job}:set", *SHOW).split() == [
        "0_n=a/set/gone:0", "0_n=a/set/kept:0", "0_n=a/set/new:a", "1_n=b/set/kept:0", "1_n=b/set/new:b"]


def test_an_output_file_outlives_the_source_of_its_job(node):
    write(node, {"model": "old", "set/kept": "0"})
    job = node.submit(*shell("echo new | tee model > set/new"))
    ok(node, "wait", job)
    ok(node, "data", "prune")
    os.remove(node.place.work / "set/kept")
    assert ok(node, "run", "--data", f"{job}:model", "--", "cat", "model") == "new"
    assert node("run", "--data", f"{job}:set", *SHOW).returncode == 125


def test_there_is_no_warning_if_the_tasks_together_rewrite_every_file(node):
    write(node, {"set/0": "old", "set/1": "old"})
    job = node.submit("--name", "c++", "--array", "0-1", *shell("echo new > set/$GPL_TASK_ID"))
    ok(node, "wait", job)
    done = node("run", "--data", "c++:set", *SHOW, check=True)
    assert done.stdout == b"0:new 1:new\n" and b"warning" not in done.stderr


@pytest.mark.parametrize("options", [(), ("--as-it-was",)])
def test_a_repaired_pipeline_reads_the_old_and_the_new_tasks(node, tmp_path, options):
    limit, gate = tmp_path / "limit", blocker(node)
    jobs = [node.submit("--after", f"{gate}:any", "--array", "0-2", *shell(
        f"mkdir set; cp {limit} set/half$GPL_TASK_ID; "
        f"[ $GPL_TASK_ID -le $(cat {limit}) ] && mv set/* set/$GPL_TASK_ID"))]
    jobs.append(node.submit("--data", f"{jobs[0]}:set", *SHOW))
    for last in "012":
        limit.write_text(last)
        if last == "0":
            ok(node, "cancel", gate)
        else:
            jobs = ok(node, "rerun", *options, "--failed", *jobs).split()
        node("wait", *jobs)
    assert ok(node, "logs", jobs[1]) == "0:0 1:1 2:2"
    assert ok(node, "attach", ok(node, "rerun", *options, jobs[1])) == "0:0 1:1 2:2"


def test_a_task_that_was_not_repaired_is_named(node):
    job = node.submit("--array", "0-1", *shell('mkdir set; echo x > set/$GPL_TASK_ID; [ "$FIXED" ]'))
    node("wait", job)
    repair = ok(node, "rerun", "--env", "FIXED=1", f"{job}.0")
    done = node("run", "--data", f"{repair}:set", *SHOW)
    assert done.returncode == 125 and f"task 1 of job {job}".encode() in done.stderr
    assert ok(node, "run", "--after", f"{repair}:any", "--data", f"{repair}:set", *SHOW) == "0:x"


def test_the_whole_directory_includes_the_work_of_the_job_that_was_resumed(node):
    job = node.submit("--checkpoint", "ck",
                      *shell('mkdir -p ck set; echo >> ck/n; echo x > set/$(wc -l < ck/n); [ $0 = ok ]'))
    node("wait", job)
    assert ok(node, "run", "--data", ok(node, "rerun", "--resume", "--append", job, "--", "ok") + "+:set",
              *SHOW) == "1:x 2:x"


def test_both_versions_of_an_output_that_started_again_are_kept(node):
    job = node.submit("--checkpoint", "ck", "--retries", "1", "--out", "rows.txt",
                      *shell("mkdir -p ck; echo $GPL_ATTEMPT | tee ck/n > rows.txt; [ $GPL_ATTEMPT = 2 ]"))
    ok(node, "wait", job)
    ok(node, "get", job, "rows.txt")
    ok(node, "get", job, "gpl-earlier")
    assert list(contents(node,
                         "gpl-earlier").values()) == ["1\n"] and (node.place.work / "rows.txt").read_text() == "2\n"


def test_the_layers_of_a_queued_job_survive_forget_and_prune(node):
    write(node, {"set/kept": "unique"})
    first = node.submit(*shell("echo 1 > set/a"))
    second = node.submit("--data", f"{first}+:set", *shell("echo 2 > set/b"))
    ok(node, "wait", second)
    gate = blocker(node)
    third = node.submit("--after", f"{gate}:any", "--data", f"{second}+:set", *SHOW)
    for command in (("forget", first), ("data", "prune"), ("cancel", gate)):
        ok(node, *command)
    assert ok(node, "attach", third) == "a:1 b:2 kept:unique"


def test_a_producer_resumes_together_with_its_consumer(node):
    gate = blocker(node)
    first = node.submit("--after", f"{gate}:any", "--checkpoint", "set",
                        *shell("mkdir -p set; echo $0 >> set/a; [ $0 = 5 ]"))
    second = node.submit("--data", f"{first}:set", *SHOW)
    ok(node, "cancel", gate)
    node("wait", second)
    assert ok(node, "attach", ok(node, "rerun", "--resume", "--append", first, second, "--", "5").split()[1]) == \
        "a:5 a:sh"
    assert b"not a path inside" in node("run", "--data", f"{first}+:.=x", "--", "true").stderr


def test_a_leaving_peer_hands_over_what_queued_jobs_continue(gpl, run):
    with Cluster(gpl, run.base, 1) as cluster:
        [lab1] = cluster.nodes
        write(lab1, {"set/kept": "0"})
        jobs = [lab1.submit(*shell(f"echo {n} > set/a")) for n in "12"]
        ok(lab1, "wait", *jobs)
        os.remove(lab1.place.work / "set/kept")
        later = ("--allow-pending", "--on", "lab3")
        consumer = lab1.submit(*later, "--data", f"{jobs[0]}+:set", *SHOW)
        resumed = ok(lab1, "rerun", *later, "--resume", "--checkpoint", "set", jobs[1], *SHOW)
        ok(lab1, "forget", jobs[1])
        lab2 = cluster.add()
        cluster.settle()
        ok(lab1, "leave")
        lab1.process.wait(30)
        cluster.nodes.reverse()  # a new node joins the first one
        cluster.add()
        assert [ok(lab2, "attach", job) for job in (consumer, resumed)] == ["a:1 kept:0", "a:2"]


def test_a_resumed_array_keeps_the_checkpoints_that_were_downloaded(node):
    node("run", "--array", "0-1", "--checkpoint", "set", "--out", "set",
         *shell("mkdir -p set; echo x > set/$0$GPL_TASK_ID; [ $0 = ok ]"))
    job = ok(node, "rerun", "--resume", "--append", "last", "--", "ok")
    assert ok(node, "run", "--data", f"{job}+:set", *SHOW) == "ok0:x ok1:x sh0:x sh1:x"
