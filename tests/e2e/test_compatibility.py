"""The two promises to users of a release: its stored data opens whole, and its public surface keeps working."""
import hashlib
import itertools
import os
import re
import signal
import sys

import pytest
import released_cluster
import surface
from capabilities import needs
from conftest import CASES, Peer, eventually
from format_1 import has_migrated, migrate
from released_state import (CONFIGURATION, RELEASES, check_jobs, check_local_history, check_private_queue, start_worker,
                            succeed, unpack)

ARCHIVES = sorted(path.name.removesuffix(".tar.xz") for path in RELEASES.glob("*.tar.xz"))
CLUSTERS = [name for name in ARCHIVES if "-cluster" in name]
PRIVATE_QUEUES = [name for name in ARCHIVES if name.endswith("-private")]


def test_every_recorded_release_has_its_state_directories():
    releases = {path.stem for path in RELEASES.glob("*.txt")} - {"unreleased"}
    assert releases >= {"78f5371", "21ac9a7", "cdfc4db0", "3b350c39", "6d672863"}
    names = releases | {f"{release}-cluster" for release in releases - {"78f5371", "21ac9a7"}}
    private = {f"{release}-private" for release in releases - {"78f5371", "21ac9a7", "cdfc4db0", "3b350c39"}}
    assert set(ARCHIVES) == names | private | {f"{name}-snapshot" for name in names}


def test_the_recorded_types_of_the_last_release_never_change():
    """tests/wire/released_types_test.cc compares the stored types with this file."""
    assert hashlib.sha256((CASES / "wire" / "stored-0.4.0.txt").read_bytes()).hexdigest().startswith("1b9e98ecac92511a")


@pytest.mark.parametrize("archive", [name for name in ARCHIVES if name not in CLUSTERS + PRIVATE_QUEUES])
def test_a_released_state_directory_opens_whole(run, archive):
    unpack(run, archive)
    key = (run.config / "gpl" / "cluster.key").read_text()
    worker = start_worker(run)
    assert "resumed cluster" in worker.log.read_text()
    check_jobs(run)
    check_local_history(run)
    assert succeed(run, "key", "show") == key
    worker.end()


@needs("ptrace")
@pytest.mark.parametrize("archive", [name for name in ARCHIVES if name.count("-") == 1 and name.endswith("-snapshot")])
def test_kills_around_the_cut_lose_nothing(run, archive):
    log = unpack(run, archive) / "peer" / "log"
    assert has_migrated(migrate(run))
    segments = [argument for path in log.glob("wal-*") for argument in ("-P", path)]
    trace = run.base / "trace"
    calls = "pwrite64,fdatasync"
    slowly = ("strace", "-f", "-b", "execve", "-o", trace, *segments, "-e", f"trace={calls}",
              "-e", f"inject={calls}:delay_enter=50ms")

    def level_changes():
        return succeed(run, "wal", "dump", log).count("set feature level")
    before = level_changes()
    for count in itertools.count(1):
        trace.write_text("")
        worker = Peer(run).start(wait=False, before=slowly)
        threads = eventually(lambda: re.findall(r"^(\d+) +\w+\(", trace.read_text(), re.M)[count - 1:])
        os.kill(int(threads[0]), signal.SIGKILL)
        worker.process.wait()
        if level_changes() > before:
            break
    assert count > 1
    worker = start_worker(run)
    check_jobs(run)
    worker.end()


@pytest.mark.parametrize("archive", PRIVATE_QUEUES)
def test_a_released_private_queue_opens_whole(run, archive):
    unpack(run, archive)
    check_private_queue(run)


@pytest.mark.parametrize("archive", CLUSTERS)
def test_a_released_cluster_opens_whole(gpl, archive):
    with released_cluster.lab(gpl) as everyone:
        released_cluster.unpack(everyone, archive)
        released_cluster.check(everyone)
        if not archive.startswith("cdfc4db0"):
            released_cluster.check_level_4(everyone)
        if archive.startswith("6d672863"):
            released_cluster.check_level_5(everyone)


def test_the_public_surface_changes_only_as_the_changelog_says(run):
    recorded = surface.recorded()
    found = surface.use(run, recorded)
    lost = set(surface.not_in(recorded, found))
    intended = recorded & surface.intended_differences()
    assert lost == intended, "the recorded entries that no longer work differ from those that the changelog names"
    # A machine with other devices has other values.
    new = [entry for entry in surface.not_in(found, recorded) if not entry.startswith("value ")]
    # The option table declares these. They must be recorded by the time of a release, which renames this file.
    if (RELEASES / "unreleased.txt").exists():
        commands = ("run", "submit", "serve", "dev", "call", "map", "rerun")
        declared = ("job-file ", "service-file ", *(f"flag {command} " for command in commands))
        new = [entry for entry in new if not entry.startswith(declared)]
    assert not new, f"these entries are new; record them with `{surface.RECORD_COMMAND}`:\n" + "\n".join(new)


def test_a_changed_type_counts_as_a_loss_and_null_does_not():
    recorded = {"json status .job number", "json status .name null", "json status .why string", "flag run --json"}
    found = {"json status .job string", "json status .name string", "json status .why null", "flag run --json VALUE"}
    assert surface.not_in(recorded, found) == ["flag run --json", "json status .job number"]
    nullable = {"json run .code number", "json run .code null"}
    assert surface.not_in(nullable, {"json run .code string", "json run .code null"}) == ["json run .code number"]


def warning(source):
    return f"gpl: warning: {source} 65536 means 65536 bytes; add a unit, such as 65536M or 65536G\n"


def test_a_memory_size_without_a_unit_counts_bytes_and_warns(run):
    done = run("run", "--memory", "65536", "--", "echo", "ran")
    assert (done.returncode, done.stdout, done.stderr.decode()) == (0, b"ran\n", warning("--memory"))


@pytest.mark.parametrize("options", [("--memory", "65536", "--quiet"), ("--memory", "64Ki"), ("--memory", "1048576")])
def test_a_size_that_is_plausible_or_quiet_does_not_warn(run, options):
    done = run("run", *options, "--", "true")
    assert (done.returncode, done.stderr) == (0, b"")


def test_a_gpu_memory_size_without_a_unit_warns(run):
    done = run("run", "--explain", "--on", "nowhere", "--gpu-memory", "65536", "--", "true")
    assert done.returncode == 1 and done.stderr.decode() == warning("--gpu-memory")


def test_a_job_file_takes_a_memory_size_without_a_unit(run):
    (run.work / "job.toml").write_text('command = ["true"]\nmemory = "65536"\n')
    done = run("run", "job.toml")
    assert (done.returncode, done.stderr.decode()) == (0, warning("--memory"))


def test_python_takes_a_memory_size_without_a_unit(run):
    program = "import gpulayer; f = gpulayer.function(memory=65536)(abs); print(f.remote(-1), f.remote(-2))"
    path = succeed(run, "python", "--path").strip()
    done = run.command(sys.executable, "-B", "-c", program, env={"PYTHONPATH": path})
    assert (done.returncode, done.stdout) == (0, b"1 2\n")
    # The interpreter exceeds that size, which the queue may also report.
    printed = done.stderr.decode().splitlines(keepends=True)
    assert {line for line in printed if "(peak " not in line} == {warning("--memory")}


@pytest.mark.parametrize("source", ["--memory", "gpl.toml: memory"])
def test_a_worker_takes_a_memory_size_without_a_unit(run, source):
    if source != "--memory":
        run.write_config(CONFIGURATION + 'memory = "65536"\n')
    worker = start_worker(run, *(["--memory", "65536"] if source == "--memory" else []))
    log = worker.log.read_text()
    worker.end()
    assert log.startswith(warning(source)) and "64.0 KiB" in log
