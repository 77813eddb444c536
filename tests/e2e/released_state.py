"""State directories of released commits: how they are made, and what a later release must find in them.

To record the archives of a release in tests/cases/releases, including those of released_cluster.py, as root:

    /usr/bin/python3 tests/e2e/released_state.py BINARY COMMIT

The recording runs in namespaces with a host name, machine ID, boot ID, uptime, kernel version, memory size and
directory of its own. An archive says nothing about the machine that made it but its architecture and Python version.
"""
import contextlib
import ctypes
import json
import os
import pathlib
import pwd
import shutil
import signal
import subprocess
import sys
import tarfile
import tempfile
import time

from conftest import CASES, PR_SET_CHILD_SUBREAPER, Peer, Place, eventually
from processes import alive
from pythons import Venv

RELEASES = CASES / "releases"
CONFIGURATION = 'mdns = false\nlisten = "127.0.0.1:0"\n'
OFFER = 'cpus = 2\nmemory = "4GiB"\n'
# The queued jobs need this label. Only the worker that opens the directory later has it.
LABELLED = CONFIGURATION + 'labels = { stage = "later" }\n'
LATER = ("--allow-pending", "--label", "stage=later")
INPUT = "a line that compresses well\n" * 2000
# No namespace covers the kernel version, so strace replaces the first three fields of a worker's uname(2).
WRAPPER = r"""#!/bin/sh
[ "$1" = worker ] || [ "$STARTS_QUEUE" ] || exec /srv/gpl "$@"
names=$(printf %-65s Linux "$(hostname)" 6.1.0 | tr ' ' '\0' | od -An -v -tx1 | tr -d ' \n')
exec strace -Df --seccomp-bpf -o /dev/null -e trace=uname -e "inject=uname:poke_exit=@arg1=$names" /srv/gpl "$@"
"""

SUCCEEDED, FAILED, CANCELLED, LOST, QUEUED, DEPENDENT, HELD = range(1, 8)


def succeed(place, *words, **options):
    done = place(*words, **options)
    assert done.returncode == 0, (words, done.stderr.decode())
    return done.stdout.decode()


def submit(place, name, script, *options, **more):
    return int(succeed(place, "submit", "--name", name, *options, "--", "sh", "-c", script, **more))


def jobs(place):
    """All jobs by name."""
    listed = json.loads(succeed(place, "status", "--json", "--all", "--everyone"))["jobs"]
    return {job["name"]: job for job in listed}


def await_output(place, job, text):
    eventually(lambda: text in place("logs", job).stdout, 30, f"that job {job} prints {text}")


def start_worker(place, *options):
    (place.base / "peer.log").write_text("")
    return Peer(place, *options).start()


def end_keeper(worker, signal_number=signal.SIGTERM):
    """The keeper of 78f5371 does not exit by itself."""
    keeper = worker.keeper()
    if keeper:
        with contextlib.suppress(ProcessLookupError):
            os.kill(keeper, signal_number)
        eventually(lambda: keeper not in [process.pid for process in alive()], 30, "that the keeper exits")


def padding(place):
    """Configuration that makes the peer's offer large: Python environments with long paths."""
    deep = place.base.joinpath(*["x" * 200] * 14)
    return f"environments = {json.dumps([str(Venv(deep / name).root) for name in 'abcd'])}\n"


def fill_log_until_snapshot(place, log):
    """A snapshot is due after 64 MiB of entries. Each drain and resume logs the peer's offer: see `padding`."""
    while not list(log.glob("snapshot-*")):
        succeed(place, "peers", "drain", "--no-wait")
        succeed(place, "peers", "resume")


def submit_largest_job(place):
    """A queued job that fills a log entry to the last byte."""
    for size in range(65450, 64000, -1):
        if place("submit", "--name", "largest", *LATER, "--env", "A=" + "a" * size, "--", "true").returncode == 0:
            return
    raise AssertionError("no job was accepted")


def populate(place, with_snapshot=False):
    """Uses `place.gpl`, a released binary, and leaves its worker stopped and its keeper killed."""
    (place.work / "input.txt").write_text(INPUT)
    place.write_config(CONFIGURATION + OFFER + (padding(place) if with_snapshot else ""))
    assert place("run", "--local", "--name", "local", "--", "sh", "-c", "echo kept >local.txt; exit 4").returncode == 4
    worker = start_worker(place)
    block = place.base / "block"
    block.touch()
    while_blocked = f"while [ -e {block} ]; do sleep 0.05; done"

    submit(place, "succeeded", "echo out; echo err >&2; wc -l <input.txt >result.txt", "--env", "COLOUR=green")
    submit(place, "failed", "echo attempt; exit 3", "--retries", "1")
    assert place("wait", f"{SUCCEEDED},{FAILED}").returncode == 3
    succeed(place, "cancel", submit(place, "cancelled", "true", *LATER))
    await_output(place, submit(place, "lost", f"echo started; {while_blocked}"), b"started")
    end_keeper(worker, signal.SIGKILL)
    assert place("wait", LOST).returncode == 125
    submit(place, "queued", 'wc -l <input.txt; echo "$TOKEN $COLOUR"', *LATER, "--secret", "TOKEN", "--env",
           "COLOUR=blue", "--priority", "5", env={"TOKEN": "sealed"})
    submit(place, "dependent", "echo second", "--after", QUEUED)
    succeed(place, "hold", submit(place, "held", "echo released", *LATER))
    if "--array" in succeed(place, "submit", "--help"):
        submit(place, "ended-array", "echo $GPL_TASK_ID", "--array", "1-3")
        succeed(place, "wait", "last")
        submit(place, "queued-array", "echo $GPL_TASK_ID", "--array", "4-6%1", *LATER)

    # This job's outcome reaches only the keeper's journal.
    gate = place.base / "gate"
    unreported = submit(place, "unreported", f"echo started; until [ -e {gate} ]; do sleep 0.05; done; "
                        "echo late >late.txt; exit 5")
    await_output(place, unreported, b"started")
    if with_snapshot:
        fill_log_until_snapshot(place, worker.state() / "peer" / "log")
        submit_largest_job(place)
    await_output(place, submit(place, "interrupted", f"echo started; {while_blocked}; echo finished", "--on-loss",
                               "retry"), b"started")
    eventually(lambda: jobs(place)["interrupted"]["state"] == "running", 30, "that the log has the start")
    assert worker.stop() == 0
    journal = worker.state() / "attempts" / "exits"
    before = journal.read_bytes()
    gate.touch()
    eventually(lambda: journal.read_bytes() != before, 30, "that the keeper records the outcome")
    if succeed(place, "--version") != "gpl 0.1.0\n":
        [late] = worker.state().glob("attempts/*/work/**/late.txt")
        work = next(parent for parent in late.parents if parent.parent.parent.name == "attempts")
        eventually(work.with_name("synced").exists, 30, "that the keeper syncs the output files")
    end_keeper(worker, signal.SIGKILL)
    eventually(lambda: not alive(), 30, "that the guards end the jobs")
    block.unlink()
    for left in place.tmp.iterdir():
        shutil.rmtree(left)
    place.write_config(LABELLED)


def populate_private_queue(place):
    """The queue of gpl 0.4.0 shares its job numbers with local runs."""
    (place.work / "input.txt").write_text(INPUT)
    place.write_config(CONFIGURATION + OFFER)
    assert place("run", "--name", "local", "--", "sh", "-c", "echo kept >local.txt; exit 4").returncode == 4
    # The wrapper's strace would keep a pipe open.
    place("submit", "--name", "ended", "--", "sh", "-c", "echo out; wc -l <input.txt >result.txt",
          env={"STARTS_QUEUE": "1"}, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL, check=True)
    succeed(place, "wait", "ended")
    submit(place, "queued", 'wc -l <input.txt; echo "$TOKEN"', *LATER, "--secret", "TOKEN", env={"TOKEN": "sealed"})
    succeed(place, "worker", "stop")
    eventually(lambda: not alive(), 60, "that the keeper exits")


def check_private_queue(place):
    succeed(place, "wait", "ended", "queued")
    assert [succeed(place, "logs", name) for name in ("ended", "queued")] == ["out\n", "2000\nsealed\n"]
    succeed(place, "get", "ended")
    succeed(place, "get", "L1")
    assert place("wait", "local").returncode == 4
    assert [(place.work / name).read_text() for name in ("result.txt", "local.txt")] == ["2000\n", "kept\n"]
    assert submit(place, "new", "true") == 4
    succeed(place, "wait", "new")


def check_local_history(place):
    assert "local.txt" in succeed(place, "ls", "L1")
    [run] = json.loads(succeed(place, "history", "--json"))["jobs"]
    assert (run["name"], run["outcome"], run["command"][:2]) == ("local", "exited 4", ["sh", "-c"])
    succeed(place, "get", "L1", "--into", "local")
    assert (place.work / "local" / "local.txt").read_text() == "kept\n"
    [job] = json.loads(succeed(place, "status", "--json", "L1"))["jobs"]
    assert (job["job"], job["name"]) == (1, "local") and 0 < run["started_ms"] <= run["ended_ms"]
    assert place("wait", "L1").returncode == 4
    assert not list(place.state.glob("gpl/*/jobs/[0-9]*"))


def check_jobs(place):
    """Checks all that `populate` left with the cluster, and runs the queued jobs. Needs a worker."""
    numbers = {name: job["job"] for name, job in jobs(place).items()}
    assert [numbers[name] for name in ("succeeded", "failed", "cancelled", "lost", "queued", "dependent", "held")] == [
        SUCCEEDED, FAILED, CANCELLED, LOST, QUEUED, DEPENDENT, HELD]
    assert sorted(numbers.values()) == list(range(1, len(numbers) + 1))
    assert jobs(place)["held"]["state"] == "held"
    succeed(place, "release", HELD)

    expected = {
        "succeeded": (0, "out\n"), "failed": (3, "attempt\n"), "cancelled": (130, ""), "lost": (125, "started\n"),
        "queued": (0, "2000\nsealed blue\n"), "dependent": (0, "second\n"), "held": (0, "released\n"),
        "unreported": (5, "started\n"), "interrupted": (0, "started\nfinished\n"),
        "largest": (0, ""), "ended-array": (0, "[1] 1\n[2] 2\n[3] 3\n"),
        "queued-array": (0, "[4] 4\n[5] 5\n[6] 6\n")}
    assert set(expected) - set(numbers) <= {"largest", "ended-array", "queued-array"}
    for name, number in numbers.items():
        code, output = expected[name]
        assert place("wait", "--timeout", "30s", number).returncode == code, name
        printed = place("logs", "--stdout", number).stdout.decode()
        if name.endswith("array"):
            printed = "".join(sorted(printed.splitlines(keepends=True)))
        # The output of an earlier attempt may come first.
        assert printed.endswith(output) if name in ("failed", "interrupted") else printed == output, (name, printed)
    assert place("logs", "--stderr", SUCCEEDED).stderr == b"err\n"
    after = jobs(place)
    assert after["dependent"]["started_ms"] >= after["queued"]["ended_ms"]

    for name, file, content in (("succeeded", "result.txt", "2000\n"), ("unreported", "late.txt", "late\n")):
        succeed(place, "get", numbers[name], "--into", name)
        assert (place.work / name / file).read_text() == content

    # An ended job still has its whole description and its tree, and job numbers continue.
    again = int(succeed(place, "rerun", "--as-it-was", SUCCEEDED))
    assert again == len(numbers) + 1
    succeed(place, "wait", again)
    succeed(place, "get", again, "--into", "again")
    assert (place.work / "again" / "result.txt").read_text() == "2000\n"


def state_directory(place):
    [state] = place.state.glob("gpl/*")
    return state


def unpack(place, name):
    """Makes the archive `name` the state directory and key of `place`, and returns the directory."""
    succeed(place, "history")  # This creates the directory, whose name depends on the machine.
    state = state_directory(place)
    with tarfile.open(RELEASES / f"{name}.tar.xz") as archive:
        members = archive.getmembers()
        for member in members:
            member.uid, member.gid = os.geteuid(), os.getegid()
        archive.extractall(state, members, numeric_owner=True)
    if not name.endswith("-private"):
        shutil.move(state / "cluster.key", place.config / "gpl")
    place.write_config(LABELLED)
    return state


def add_state(archive, place, prefix=""):
    # These identify the machine and the directory, or are caches. gpl-wal(5) says to remove peer/inode from a copy.
    left_out = {"machine", "peer/inode", "peer/port", "stat-cache"}
    # With these, the uptime of the machine that runs a test would count towards the retention of ended jobs.
    left_out |= {"uptime", "ended"}

    def select(member):
        name = member.name.removeprefix(prefix)
        is_binary = name.startswith("pools/") and "/bin-" in name  # A pool copies gpl again when it needs to.
        return None if name in left_out or is_binary else member
    for entry in sorted(state_directory(place).iterdir()):
        archive.add(entry, prefix + entry.name, filter=select)


def pack(place, path):
    with tarfile.open(path, "w:xz") as archive:
        add_state(archive, place)
        for key in place.config.glob("gpl/cluster.key"):  # A private queue has none.
            archive.add(key, key.name)


def record(binary, commit):
    """Runs inside the namespaces."""
    import released_cluster  # It imports this module.
    ctypes.CDLL(None).prctl(PR_SET_CHILD_SUBREAPER, 1, 0, 0, 0)
    root = pathlib.Path("/srv")
    # A small file system makes the peer choose small log segments.
    subprocess.run(["mount", "-t", "tmpfs", "-o", "size=384m", "tmpfs", root], check=True)
    subprocess.run(["hostname", "lab1"], check=True)
    subprocess.run(["ip", "link", "set", "lo", "up"], check=True)
    for target, text in (("/etc/machine-id", "1" * 32), ("/proc/meminfo", "MemTotal: 8388608 kB"),
                         ("/proc/sys/kernel/random/boot_id", "11111111-1111-1111-1111-111111111111")):
        source = root / os.path.basename(target)
        source.write_text(text + "\n")
        if os.path.exists(target):
            subprocess.run(["mount", "--bind", source, target], check=True)
    shutil.copy(binary, root / "gpl")
    gpl = root / "wrapper"
    gpl.write_text(WRAPPER)
    gpl.chmod(0o755)
    os.chdir(RELEASES)
    # The peer would offer the Python environments that it finds here.
    for hidden in (pwd.getpwuid(0).pw_dir, "/opt", "/usr/local/lib", "/usr/lib/python3/dist-packages"):
        subprocess.run(["mount", "-t", "tmpfs", "tmpfs", hidden], check=True)
    for name in (commit, f"{commit}-snapshot", f"{commit}-private"):
        (root / name).mkdir()
        place = Place(str(gpl), root / name)
        if name.endswith("-private"):
            populate_private_queue(place)
        else:
            populate(place, with_snapshot=name != commit)
        pack(place, f"{name}.tar.xz")
        shutil.rmtree(root / name)
    subprocess.run(["mount", "-t", "tmpfs", "-o", "mode=755", "tmpfs", "/run"], check=True)
    os.mkdir("/run/lock")
    tempfile.tempdir = str(root)
    released_cluster.record(str(gpl), f"{commit}-cluster.tar.xz", with_snapshot=False)
    released_cluster.record(str(gpl), f"{commit}-cluster-snapshot.tar.xz", with_snapshot=True)


if __name__ == "__main__":
    if len(sys.argv) == 4 and sys.argv[1] == "--inside":
        record(sys.argv[2], sys.argv[3])
    elif len(sys.argv) == 3:
        uptime_s = int(time.clock_gettime(time.CLOCK_BOOTTIME))
        os.execvp("unshare", ["unshare", "--mount", "--uts", "--net", "--time", f"--boottime={3600 - uptime_s}",
                              "--fork", sys.executable, __file__, "--inside", *sys.argv[1:]])
    else:
        sys.exit(__doc__)
