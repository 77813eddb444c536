"""Each owner has a cache directory on each machine, which outlives jobs."""
import fcntl
import json
import os
import pathlib
import subprocess
import time

import pytest
from capabilities import needs
from cluster import Cluster
from conftest import eventually
from machines import cluster, machines
from members import admit, ok
from namespaces import needs_namespaces


@pytest.fixture
def node(gpl, run):
    with Cluster(gpl, run.base, 1) as made:
        yield made.nodes[0]


def shell(machine, script, *options):
    return ok(machine, "run", *options, "--", "sh", "-ec", script)


def cache_of(machine):
    return pathlib.Path(shell(machine, "echo $GPL_CACHE_DIR"))


def add_unit(directory, days_unused, size=1_000_000):
    directory.mkdir(parents=True)
    (directory / "file").write_bytes(os.urandom(size))
    for path in (directory / "file", directory):
        os.utime(path, (time.time() - days_unused * 86400,) * 2)


def test_a_local_run_finds_what_an_earlier_one_compiled(run):
    shell(run, "mkdir -p $TRITON_CACHE_DIR; echo kept > $TRITON_CACHE_DIR/kernel")
    assert shell(run, "cat $TORCHINDUCTOR_CACHE_DIR/triton/kernel") == "kept"


def test_the_users_variables_win_but_those_of_another_job_do_not(run):
    show = "echo $TORCHINDUCTOR_CACHE_DIR $TRITON_CACHE_DIR"
    assert shell(run, show, "--env", "TORCHINDUCTOR_CACHE_DIR=/own") == "/own"
    assert shell(run, show, "--env", "TRITON_CACHE_DIR=/own") == f"{cache_of(run)}/torchinductor /own"
    assert shell(run, show, "--env", "TRITON_CACHE_DIR=/x/caches/0123456789abcdef/files/t") == shell(run, show)


@needs("tmpfs")
def test_compilers_keep_their_defaults_if_the_cache_cannot_hold_programs(run):
    directory = cache_of(run).parent
    subprocess.run(["mount", "-t", "tmpfs", "-o", "noexec", "none", directory], check=True)
    try:
        assert shell(run, "echo $GPL_CACHE_DIR $TORCHINDUCTOR_CACHE_DIR") == f"{directory}/files"
    finally:
        subprocess.run(["umount", "-l", directory], check=True)


@needs("uts_namespace")
def test_prune_spares_a_cache_in_use_across_a_restart_and_follows_no_link(node, run):
    cache = cache_of(node)
    add_unit(cache / "kernels", 0)
    add_unit(run.base / "outside/unit", 0)
    (cache / "environments").symlink_to(run.base / "outside")
    job = node.submit("--", "sleep", "600")
    eventually(lambda: node.runs(job))
    node.kill()
    node.restart(wait=True)
    eventually(lambda: node("data", "prune").returncode == 0)
    assert json.loads(ok(node, "data", "ls", "--json"))["disks"][0]["caches_bytes"] >= 1_000_000
    assert "CACHES" in ok(node, "data", "ls")
    ok(node, "cancel", "--wait", job)
    eventually(lambda: node("data", "prune").returncode == 0 and os.listdir(cache) == [])
    assert (run.base / "outside/unit/file").exists()


@needs("uts_namespace")
def test_a_job_waits_for_an_eviction_in_progress(node):
    cache = cache_of(node)
    lock = os.open(cache.parent, os.O_RDONLY)
    fcntl.flock(lock, fcntl.LOCK_EX)
    job = node.submit("--", "test", "-e", cache / "after")
    time.sleep(0.3)  # lets a job that does not wait fail
    (cache / "after").touch()
    os.close(lock)
    ok(node, "wait", job)


@needs("uts_namespace")
def test_a_warm_interpreter_keeps_the_cache_in_use(node):
    cache = cache_of(node)
    add_unit(cache / "kernels", 0)
    (node.place.work / "m.py").write_text("import os\ndef f():\n    return os.environ['GPL_CACHE_DIR']\n")
    assert str(cache) in ok(node, "call", "m:f")
    ok(node, "data", "prune")
    assert (cache / "kernels/file").exists()


@needs_namespaces
def test_each_member_has_a_cache_of_their_own_without_isolation(gpl):
    with machines(gpl, 3) as (server, ana, bob):
        cluster(server)
        admit(server, ana, "ana")
        admit(server, bob, "bob")
        assert len({cache_of(machine) for machine in (server, ana, bob, ana)}) == 3
