"""The inputs of ended jobs make room on a full disk, and a client turns to another peer."""
import json
import os
import re
import subprocess

import pytest
from capabilities import needs
from cluster import Cluster, Node
from conftest import eventually
from members import ok, refused

pytestmark = needs("tmpfs", "uts_namespace")

MIB = 1 << 20


@pytest.fixture
def start(gpl, run):
    """Starts a cluster whose first peer has a disk of 96 MiB."""
    node = Node(gpl, run.base / "lab1", "lab1")
    subprocess.run(["mount", "-t", "tmpfs", "-o", "size=96m,mode=700", "none", node.place.state], check=True)
    try:
        with Cluster(gpl, run.base, 0) as cluster:
            def start_peers(count, settings=""):
                cluster.add(settings, node=node)
                for _ in range(count - 1):
                    cluster.add()
                return cluster.settle().nodes
            yield start_peers
    finally:
        subprocess.run(["umount", "-l", node.place.state], check=True)


def run_with_new_data(node, *options, name="set"):
    (node.place.base / name).write_bytes(os.urandom(8 * MIB))
    return node("run", "--data", node.place.base / name, *options, "--", "test", "-s", name)


def test_evict_inputs_deletes_the_oldest_unpinned_inputs(start):
    [node] = start(1, "evict_inputs = true")
    assert run_with_new_data(node, name="pinned").returncode == 0
    ok(node, "data", "pin", "pinned")
    for number in range(14):
        done = run_with_new_data(node, name=f"set{number}")
        assert done.returncode == 0, done.stderr.decode()
    names = {os.path.basename(row["name"]) for row in json.loads(ok(node, "data", "ls", "--json"))["data"]}
    assert {"pinned", "set12", "set13"} <= names and "set0" not in names


def test_a_jobs_cache_makes_room_for_an_upload(start):
    [node] = start(1)
    cache = ok(node, "run", "--", "printenv", "GPL_CACHE_DIR")
    subprocess.run(["sh", "-c", "cat /dev/zero > large; truncate -s -8M large"], cwd=cache, check=True)
    done = run_with_new_data(node)
    assert (done.returncode, os.listdir(cache)) == (0, []), done.stderr.decode()


def test_inputs_that_another_peer_holds_make_room(start):
    lab1, _ = start(2)
    for _ in range(14):
        done = run_with_new_data(lab1, "--on", "lab2")
        assert (done.returncode, done.stderr) == (0, b"")
    ok(lab1, "wait", ok(lab1, "rerun", "--as-it-was", 1))


def test_the_last_copy_stays_and_the_refusal_names_a_way_out(start):
    [node] = start(1)
    job = ("submit", "--allow-pending", "--on", "lab9", "--data", node.place.base / "set", "--", "true")
    for _ in range(14):
        (node.place.base / "set").write_bytes(os.urandom(8 * MIB))
        done = node(*job)
        if done.returncode != 0:
            break
        ok(node, "cancel", done.stdout.decode().strip())
    assert done.returncode == 125 and b"evict_inputs = true" in done.stderr and b"'gpl data prune'" in done.stderr

    [disk] = json.loads(ok(node, "data", "ls", "--json"))["disks"]
    assert disk["inputs_bytes"] > 56 * MIB
    assert abs(sum(size for key, size in disk.items() if key.endswith("_bytes")) - 96 * MIB) < 2 * MIB
    ok(node, "data", "prune")
    assert run_with_new_data(node).returncode == 0


def test_a_client_whose_peer_is_full_uses_another(start):
    lab1, lab2 = start(2)
    (lab1.place.work / "input").write_text("text")
    disk = os.statvfs(lab1.place.state)
    (lab1.place.state / "filler").write_bytes(bytes(disk.f_bavail * disk.f_frsize - 2 * MIB))
    job = ("--on", "lab2", "--", "cat", "input")
    done = lab1("run", "--peers", lab1.address(), *job)
    assert (done.returncode, done.stdout) == (0, b"text") and b"continues through lab2" in done.stderr
    assert f"pass --peers {lab2.address()}" in refused(lab1, "run", *job, code=125)


def test_an_upload_that_cannot_fit_goes_to_the_requested_machine_at_once(start):
    lab1, _, _ = start(3)
    (lab1.place.work / "input").write_bytes(os.urandom(100 * MIB))
    done = lab1("run", "--peers", lab1.address(), "--on", "lab3", "--", "test", "-s", "input")
    assert done.returncode == 0 and b"continues through lab3" in done.stderr
    assert not list(lab1.place.state.glob("gpl/*/store/objects/*.f"))


def test_a_failed_save_appears_in_the_output_of_the_job(start):
    [node] = start(1)
    job = node.submit("--checkpoint", "ck", "--checkpoint-every", "1s", "--", "sh", "-c",
                      "mkdir ck; head -c 55M /dev/urandom > ck/model; sleep 600")
    eventually(lambda: b"warning: cannot save the checkpoint" in node("logs", str(job)).stderr, 60)


def test_the_copies_of_a_checkpoint_leave_the_job_its_room(start):
    [node] = start(1)
    done = node("run", "--checkpoint", "ck", "--checkpoint-every", "1s", "--out", "", "--", "sh", "-c",
                "mkdir ck; for n in 1 2 3 4; do head -c 22M /dev/urandom > new && mv new ck/model || exit;"
                "sleep 3; done")
    assert done.returncode == 0 and b"cannot save" not in done.stderr, done.stderr.decode()


def test_a_checkpoint_is_copied_to_a_machine_without_room_for_the_jobs_data(start):
    small, large = start(2)
    (large.place.base / "set").write_bytes(os.urandom(100 * MIB))
    job = large.submit("--on", large.name, "--data", large.place.base / "set", "--checkpoint", "ck",
                       "--checkpoint-every", "1s", "--", "sh", "-c", "mkdir ck; echo 7 > ck/at; sleep 600")
    eventually(lambda: re.search(f"saved .* ago, on .*{small.name}", ok(large, "status", job)), 60)


def test_a_warning_waits_until_the_disk_has_space(start):
    [node] = start(1)
    ready, filler = node.place.base / "ready", node.place.state / "filler"
    job = node.submit("--checkpoint", "ck", "--checkpoint-every", "1s", "--", "sh", "-c",
                      f"mkdir ck; head -c 1M /dev/urandom > model; touch {ready}; "
                      f"while [ -e {ready} ]; do sleep 0.1; done; mv model ck; sleep 600")
    eventually(ready.exists)
    subprocess.run(["sh", "-c", f"cat /dev/zero > {filler}"], stderr=subprocess.DEVNULL)
    ready.unlink()
    eventually(lambda: b"the last attempt to save it failed" in node("status", str(job)).stdout, 60)
    filler.unlink()
    eventually(lambda: b"warning: cannot save the checkpoint" in node("logs", str(job)).stderr, 20)


def test_a_failed_last_save_is_reported(start):
    [node] = start(1)
    done = node("run", "--checkpoint", "ck", "--", "sh", "-c", "mkdir ck; head -c 55M /dev/urandom > ck/model; exit 1")
    assert b"warning: the last checkpoint of job 1 was not saved: " in done.stderr
