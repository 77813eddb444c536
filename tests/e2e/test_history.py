"""What a cluster remembers of jobs that have ended, and what its loop is spared."""
import contextlib
import json
import os
import re
import signal
import subprocess

from capabilities import needs
from cluster import Cluster
from conftest import eventually

BALLAST = "x" * 50_000


def run_with_ballast(node, count):
    """More than a MiB of descriptions: they go into a snapshot. Returns the first job."""
    jobs = [node.submit("--", "sh", "-c",
                        f'echo "{number} ${{#0}} ${{#1}}"', BALLAST, "y" * 2000) for number in range(count)]
    assert node("wait", "all").returncode == 0
    eventually(lambda: list(node.state().glob("peer/log/snapshot-*")), 30, "a snapshot")
    return jobs[0]


def is_whole_for(node, job):
    assert node.job(job)["command"][-1] == "y" * 2000
    again = node("rerun", "--as-it-was", str(job))
    assert again.returncode == 0, again.stderr
    assert node("attach", again.stdout.decode().strip()).stdout == b"0 50000 2000\n"


def test_an_ended_job_is_whole_from_the_disk_also_after_a_restart(gpl, run):
    with Cluster(gpl, run.base, 1) as cluster:
        [node] = cluster.nodes
        job = run_with_ballast(node, 25)
        is_whole_for(node, job)
        node.restart(wait=True)
        is_whole_for(node, job)


def test_a_peer_that_joins_later_has_the_history_when_the_founder_is_gone(gpl, run):
    with Cluster(gpl, run.base, 1) as cluster:
        [founder] = cluster.nodes
        job = run_with_ballast(founder, 25)
        founder.restart(wait=True)  # its log begins behind the snapshot now
        second = cluster.add()
        cluster.settle()
        assert list(second.state().glob("peer/log/snapshot-*"))
        assert founder("leave").returncode == 0
        assert second.job(job)["command"][-2:] == [BALLAST, "y" * 2000]
        # Like a source, the variables of an ended job leave with the machine that stores them.
        done = second("rerun", str(job))
        assert done.returncode != 0 and b"variables are no longer stored" in done.stderr


def test_jobs_that_ended_without_an_attempt_are_told_in_detail(peer):
    run = peer.place
    for _ in range(3):
        assert run("submit", "--allow-pending", "--gpus", "64", "--", "true").returncode == 0
    assert run("cancel", "--wait", "all").returncode == 0
    assert [job["job"] for job in json.loads(run("status", "--json", "1-3").stdout)["jobs"]] == [1, 2, 3]


@contextlib.contextmanager
def syncs_of_loop(node, found):
    """The loop is the first thread."""
    log = node.place.base / "syncs"
    tracer = subprocess.Popen(["strace", "-y", "-e", "trace=fsync,fdatasync,syncfs", "-o", log, "-p", str(node.process.pid)],
                              stderr=subprocess.PIPE)
    try:
        assert b"attached" in tracer.stderr.readline()
        yield
    finally:
        tracer.terminate()
        tracer.communicate()
    found.extend(re.findall(r"^\w*sync.*", log.read_text(), re.MULTILINE))


@needs("ptrace_attach")
def test_no_peer_syncs_on_its_loop_for_a_job(gpl, run):
    with Cluster(gpl, run.base, 2) as cluster:
        home, worker = cluster.nodes
        (home.place.work / "input").write_bytes(os.urandom(1000))
        found = []
        with syncs_of_loop(home, found), syncs_of_loop(worker, found):
            done = home("run", "--on", worker.name, "--secret", "TOKEN", "--out", "made", "--", "sh", "-c",
                        'echo "$TOKEN" | tee made', env={"TOKEN": "hush"})
        assert (done.returncode, done.stdout) == (0, b"hush\n")
        assert not found


@needs("ptrace_attach")
def test_a_submit_that_is_taken_back_while_its_secret_is_synced_leaves_none(peer):
    # The sync of the secrets' directory lasts until strace is terminated.
    slow = subprocess.Popen(["strace", "-f", "-e", "trace=fsync", "-e", "inject=fsync:delay_exit=600000000",
                             "-P", peer.state().resolve() / "secrets", "-o", "/dev/null", "-p", str(peer.process.pid)],
                            stderr=subprocess.PIPE)
    try:
        assert b"attached" in slow.stderr.readline()
        client = peer.place.start("submit", "--secret", "TOKEN", "--", "sleep", "60", env={"TOKEN": "hush"})
        eventually(lambda: list(peer.state().glob("secrets/*")), 30, "that it is written")
        client.send_signal(signal.SIGINT)
        client.communicate(timeout=60)
        slow.terminate()
        eventually(lambda: not list(peer.state().glob("secrets/*")), 20, "that it is gone")
    finally:
        slow.terminate()
        slow.communicate()


def test_a_description_that_cannot_be_read_is_said_to_be_missing(gpl, run):
    with Cluster(gpl, run.base, 1) as cluster:
        [node] = cluster.nodes
        job = run_with_ballast(node, 25)
        node.restart(wait=True)  # no description is in its memory
        assert node.job(job)["why"] is None
        for snapshot in node.state().glob("peer/log/snapshot-*"):
            snapshot.write_bytes(b"")
        assert b"cannot be read from this peer's disk" in node("status", str(job)).stdout
        refused = node("rerun", str(job))
        assert refused.returncode == 1 and b"Use another peer" in refused.stderr


def test_short_jobs_in_a_row_have_an_empty_temporary_folder_each_and_none_stays(peer):
    for _ in range(3):
        for words in ("true", 'touch "$TMPDIR/left"'):
            assert peer.place("run", "--", "sh", "-c", f'test -z "$(ls -A "$TMPDIR")" && {words}').returncode == 0
    for meddle in (lambda folder: folder.rmdir(), lambda folder: (folder / "late").touch()):
        assert peer.place("run", "--", "true").returncode == 0
        for folder in peer.place.tmp.iterdir():
            with contextlib.suppress(OSError):  # one of before, which is being removed
                meddle(folder)
        assert peer.place("run", "--", "sh", "-c", 'cd "$TMPDIR" && test -z "$(ls -A)"').returncode == 0
    eventually(lambda: not list(peer.place.tmp.iterdir()), 30, "that the last one is removed")


def test_a_job_whose_files_another_peer_keeps_outlives_twenty_thousand_others(run, gpl):
    with Cluster(gpl, run.base, 2) as cluster:
        leader, other = cluster.nodes
        (leader.place.work / "input").write_text("x")
        kept = leader.submit("--on", other.name, "--", "sh", "-c", "echo made > result")
        plain = leader.submit("--on", other.name, "--", "true")
        assert leader("wait", str(kept), str(plain), timeout=20).returncode == 0
        first = last = leader.submit("--no-stage", "--cpus", "10000", "--allow-pending", "--", "true")
        while last - first < 20_100:  # in small rounds: each submit costs more as the queue grows
            assert leader("cancel", "all", timeout=120).returncode == 0
            count = min(last - first + 1, 32)
            # The newest jobs are rerun, because the oldest may be pruned during the last round.
            clients = [leader.place.start("rerun", "-q", "--as-it-was", f"{last - count + 1}-{last}",
                                          stdout=subprocess.DEVNULL) for _ in range(8)]
            assert [client.communicate(timeout=300)[1] for client in clients] == [b""] * 8
            last += 8 * count
        assert leader("cancel", "all", timeout=120).returncode == 0
        eventually(lambda: leader("status", str(plain)).returncode == 1, 30, "that the oldest are pruned")
        assert leader("get", str(kept), timeout=20).returncode == 0
        assert (leader.place.work / "result").read_text() == "made\n"
