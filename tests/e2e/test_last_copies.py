"""Neither gpl leave nor the history limits delete the last copy of a result that nobody has fetched."""
import os
import shutil

import pytest
from capabilities import needs, require
from cluster import Cluster, Node
from conftest import eventually, walk
from members import ok, refused
from sessions import Session
from system_worker import private_system
from test_functions import script, with_package

pytestmark = needs("uts_namespace")

DO = """
    @gpulayer.function
    def do(text): return eval(text)
    """


@pytest.fixture
def cluster(gpl, tmp_path):
    with Cluster(gpl, tmp_path, 1) as made:
        yield made


@pytest.fixture
def small_cluster(gpl, tmp_path):
    require("tmpfs")
    node = Node(gpl, tmp_path / "lab1", "lab1")
    node.place.command("mount", "-t", "tmpfs", "-o", "size=512m,mode=700", "none", node.place.state, check=True)
    try:
        with Cluster(gpl, tmp_path, 0) as made:
            made.add(node=node)
            yield made
    finally:
        node.place.command("umount", "-l", node.place.state, check=True)


def fill_disk(node, free_bytes):
    with open(node.place.state / "filler", "wb") as file:
        os.posix_fallocate(file.fileno(), 0, shutil.disk_usage(node.place.state).free - free_bytes)


def finish(node, command, *options):
    job = node.submit(*options, "--", "sh", "-c", command)
    ok(node, "wait", job)
    return job


def leave(node, *options):
    done = node("leave", *options, text=True)
    assert done.returncode == 0, done.stderr
    node.process.wait(30)
    return done.stderr


def downloaded(node, *words):
    directory = node.place.base / "got"
    shutil.rmtree(directory, ignore_errors=True)
    ok(node, "get", *words, "--into", directory)
    return {str(path.relative_to(directory)): path.read_text().strip()
            for path in directory.rglob("*") if path.is_file()}


def add_worker(cluster):
    node = cluster.add()
    cluster.settle()
    return node


def lose_after_checkpoint(home, worker, command):
    job = home.submit("--on", worker.name, "--checkpoint", "ck", "--checkpoint-every", "1s", "--", "sh", "-c",
                      f"mkdir new; cd new; {command}; cd ..; mv -T new ck; sleep 600")
    eventually(lambda: '"saved"' in ok(home, "status", "--json", job), 30)
    worker.lose()
    eventually(lambda: home("peers", "forget", worker.name).returncode == 0, 30)
    eventually(lambda: worker.name not in home.peers(), 30)
    return job


def test_the_last_machine_keeps_what_nobody_has_fetched(cluster):
    [node] = cluster.nodes
    downloaded(node, finish(node, "echo fetched > model"))
    finish(node, "mkdir d; echo m > d/model; ln -s d/model link; echo u > other", "--out", "d", "--name", "train")
    finish(node, "echo $GPL_TASK_ID > part$GPL_TASK_ID", "--array", "0-1")
    finish(node, "echo $GPL_TASK_ID > same", "--array", "0-1")
    grid = finish(node, "echo {lr} > loss", "--grid", "lr=1,2")
    message = leave(node)
    assert "job 2 as L2" in message and f"job {grid} as L5" in message and "job 1 " not in message
    assert downloaded(node, "train") == {"d/model": "m", "link": "m", "other": "u"}
    assert downloaded(node, "3") == {"part0": "0", "part1": "1"}
    assert downloaded(node, "L4") == {"4.0/same": "0", "4.1/same": "1"}
    assert downloaded(node, "last") == {"0_lr=1/loss": "1", "1_lr=2/loss": "2"}
    assert "d/model" in ok(node, "ls", "L2")


def test_the_key_is_gone_when_the_last_machine_has_left(cluster):
    [node] = cluster.nodes
    finish(node, "echo m > model")
    [key] = walk(node.place.base, "cluster.key")
    ok(node, "leave")
    assert not key.exists()
    node.process.wait(30)


def test_a_leader_without_a_successor_reports_that_it_has_not_left(cluster):
    [home] = cluster.nodes
    add_worker(cluster).lose()
    done = home("leave", text=True)
    assert done.returncode == 1 and "has not left" in done.stderr and "gpl peers forget" in done.stderr


def test_force_keeps_nothing(cluster):
    [node] = cluster.nodes
    finish(node, "echo m > model")
    leave(node, "--force")
    assert ok(node, "history", "--quiet") == ""


def test_files_that_fit_nowhere_else_are_kept(cluster):
    [home] = cluster.nodes
    worker = add_worker(cluster)
    (home.state() / "copies").write_text("")  # stands for a full disk
    finish(home, "echo log; echo m > model", "--on", "lab2", "--out", "model")
    message = leave(worker)
    assert "job 1 as L1" in message and "last copy" not in message
    refused(worker, "forget", "last", code=1)
    assert downloaded(worker, "L1") == {"model": "m"}
    worker.place.write_config(f'mdns = false\npeers = ["{home.address()}"]\n')
    assert downloaded(worker, "--local", "last") == {"model": "m"}
    finish(worker, "echo n > newer")
    assert downloaded(worker, "last", "L1") == {"2/newer": "n", "L1/model": "m"}
    assert "no job L1" in refused(worker, "cancel", "L1", "2", code=1)


def test_second_copies_and_checkpoints_are_kept_without_disk_space(small_cluster):
    [home] = small_cluster.nodes
    worker = add_worker(small_cluster)
    copied = finish(home, "seq 500000 > model", "--on", "lab2", "--out", "model")
    small_cluster.quiesce()
    assert home.job(copied)["file_copies"] == 2
    lose_after_checkpoint(home, worker, "seq 5000000 > large; seq 2 500000 > medium; echo s > small; ln -s small link")
    expected = downloaded(home, 2)
    fill_disk(home, 256 << 10)
    leave(home)
    assert downloaded(home, "L1")["model"].endswith("\n500000")
    assert len(expected) == 4 and downloaded(home, "L2") == expected
    assert downloaded(home, "L2", "ck/small") == {"ck/small": "s"}
    assert "ck/large" in ok(home, "ls", "--local", "last")


def test_small_files_get_a_copy_although_a_large_one_does_not_fit(small_cluster):
    [home] = small_cluster.nodes
    worker = add_worker(small_cluster)
    fill_disk(home, 100 << 20)
    job = finish(home, "echo m > model; yes | head -c 60M > large", "--on", "lab2")
    eventually(lambda: "not enough free disk space" in home.log.read_text(), 30)
    small_cluster.quiesce()
    assert home.job(job)["file_copies"] == 1
    worker.lose()
    assert downloaded(home, job, "model") == {"model": "m"}
    assert "large" in refused(home, "get", job)


def test_the_files_of_a_job_that_filled_the_disk_are_kept(small_cluster):
    [node] = small_cluster.nodes
    finish(node, "echo m > model; cat /dev/zero > large 2> /dev/null; true")
    leave(node)
    assert downloaded(node, "last", "model") == {"model": "m"}


def test_unread_spawned_values_are_kept(cluster):
    [node] = cluster.nodes
    script(with_package(node.place), DO, """
        assert do.remote("1") == 1 and do.spawn("2").result() == 2
        for text in ("3", "b'x' * 3_000_000", "1 / 0"): do.spawn(text).wait()""")
    said = leave(node)
    assert "job 3 as L3" in said and "List them with 'gpl status --local --all'" in said
    assert [job["job"] for job in node.status("--local", "--all")["jobs"]] == [3, 4, 5]
    script(node.place, "", """
        def read(run): return gpulayer.job(run).result(trust=True)
        assert read("L3") == 3 and read("L4") == b"x" * 3_000_000
        assert isinstance(error_of(read, "L5"), ZeroDivisionError)
        assert "trust=True" in str(error_of(gpulayer.job("L3").result))""")


def test_the_edits_of_a_session_are_kept(cluster):
    [node] = cluster.nodes
    Session(node.place)("echo edited > train.py")
    leave(node, "--end-jobs")
    assert downloaded(node, "dev") == {"train.py": "edited"}


def test_an_interrupted_leave_loses_nothing_and_can_be_repeated(cluster):
    [home] = cluster.nodes
    worker = add_worker(cluster)
    (home.state() / "copies").write_text("")
    job = finish(home, "echo m > model", "--on", "lab2")
    client = worker.place.start("leave")
    # Without its leader, the worker cannot get beyond keeping the job.
    eventually(lambda: "cannot keep a second copy" in home.log.read_text(), 30)
    eventually(lambda: home("status").returncode == 0)
    home.pause()
    eventually(lambda: (worker.state() / "jobs/1/import").exists(), 45)
    client.kill()
    client.communicate()
    worker.kill()
    home.restart(wait=True)
    worker.restart(wait=True)
    cluster.settle()
    assert "model" in ok(worker, "ls", job)
    leave(worker)
    assert ok(worker, "history", "--quiet") == "L2"
    assert downloaded(worker, "L2") == {"model": "m"}


def test_a_new_cluster_finishes_an_interrupted_clean_up(cluster):
    [node] = cluster.nodes
    finish(node, "echo old > old")
    state = node.state()
    node.lose()
    (state / "peer").rename(state / "left")
    node.log.unlink()
    node.start()
    assert downloaded(node, finish(node, "echo new > new")) == {"new": "new"}


def test_only_administrators_can_read_what_the_system_worker_keeps(gpl, tmp_path):
    with private_system(tmp_path, gpl) as system:
        system.output("install payload /usr/bin/gpl; useradd --system --user-group --home-dir /var/lib/gpl gpl")
        system.configure_worker()
        system.add_user("ana")
        system.add_user("bob")
        system.start_worker()
        system.output("mkdir p; cd p; gpl wait $(gpl submit -- sh -c 'mkdir d; echo private > d/model')", "ana")
        assert "'sudo -u gpl gpl get L1'" in system.output("gpl leave 2>&1")
        path = system.output("ls /var/lib/gpl/*/jobs/1/attempts/*/files/d/model").strip()
        system.output(f"! gpl get L1 && ! cat {path}", "bob")
        assert system.output("cd $(mktemp -d); gpl get --quiet L1; cat d/model", "gpl") == "private\n"


def test_the_history_drops_calls_first_and_irreplaceable_items_last(small_cluster):
    [home] = small_cluster.nodes
    ok(home, "history", "--keep-jobs", "1001")
    lost = lose_after_checkpoint(home, add_worker(small_cluster), "echo weights > model")
    script(with_package(home.place), DO, """
        do.spawn("'unread'").wait()
        do.spawn("'read'").result()""")
    finish(home, "echo submitted")
    ok(home, "run", "--out", "out", "--", "sh", "-c", "echo attached | tee out")
    unread, read, submitted, attached, first_call = range(lost + 1, lost + 6)
    script(home.place, "", """
        call = gpulayer.function(assign_ahead=True)(abs)
        call.submit(0).result()  # The history drops calls in the order of their ends.
        for future in [call.submit(i) for i in range(1009)]: future.result()""", timeout=180)
    eventually(lambda: home("status", str(first_call)).returncode == 1, 30)
    assert (ok(home, "logs", submitted), ok(home, "logs", attached)) == ("submitted", "attached")

    script(home.place, "", """
        call = gpulayer.function(assign_ahead=True)(abs)
        for i in range(1010): call.spawn(i)""", timeout=180)
    eventually(lambda: home("status", str(attached)).returncode == 1, 180)
    assert "no job" in refused(home, "status", read)
    assert downloaded(home, lost) == {"ck/model": "weights"}
    script(home.place, "", f"\nassert gpulayer.job({unread}).result() == 'unread'")
    ok(home, "history", "--keep-jobs", "1000")
    eventually(lambda: home("status", str(lost)).returncode == 1, 30)
