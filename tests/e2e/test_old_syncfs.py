"""Before Linux 5.8, only fsync reports that a file could not be written. On any version, only the first sync does."""
import subprocess

import pytest
from capabilities import needs
from conftest import Peer, eventually
from gates import Gate
from members import ok
from released_state import unpack

pytestmark = needs("ptrace")
OLD_KERNEL = ["setarch", "--uname-2.6"]


def failing(run, path=None):
    only = ["-P", path] if path else []
    return ["strace", "-f", "-o", run.base / "trace", *only, "-e", "trace=fsync", "-e", "inject=fsync:error=EIO"]


def test_a_download_of_many_files_fails(run):
    ok(run, "run", "--out", "", "--", "sh", "-c", "echo 1 | tee $(seq 100)")
    done = run.command(*OLD_KERNEL, *failing(run), run.gpl, "get", "last")
    assert done.returncode == 1 and b"Input/output error" in done.stderr


def test_a_download_fails_after_an_error_in_an_early_sync(run):
    tracer = ["strace", "-f", "-o", run.base / "trace", "-e", "trace=fdatasync", "-e", "inject=fdatasync:error=EIO"]
    peer = Peer(run).start()
    try:
        ok(run, "run", "--out", "", "--", "sh", "-c", "head -c 20M /dev/urandom > model")
        done = run.command(*tracer, run.gpl, "get", "last")
        assert done.returncode == 1 and b"Input/output error" in done.stderr
        assert not (run.work / "model").exists()
        ok(run, "get", "last")
        assert (run.work / "model").stat().st_size == 20 << 20
    finally:
        peer.end()


def test_a_migration_fails(run):
    path = next(unpack(run, "78f5371").glob("attempts/*/stdout"))
    done = run.command(*OLD_KERNEL, *failing(run, path), run.gpl, "worker", "--log", run.work)
    assert b"Input/output error" in done.stderr


@needs("ptrace_attach")
@pytest.mark.parametrize("damaged", ["model", "other"])
def test_the_keeper_marks_only_written_files_as_synced(run, damaged):
    peer, gate = Peer(run).start(before=OLD_KERNEL), Gate(run)
    try:
        ok(run, "submit", "--", "sh", "-c", f"echo 1 > model; {gate.wait}")
        [model] = eventually(lambda: list(peer.state().glob("attempts/*/work/**/model")))
        keeper = peer.keeper()
        peer.stop()
        command = [*failing(run, model.with_name(damaged)), f"-p{keeper}"]
        with subprocess.Popen(command, stderr=subprocess.PIPE) as tracer:
            try:
                assert b"attached" in tracer.stderr.readline()
                gate.open()
                tracer.wait(timeout=60)
            finally:
                tracer.kill()
        assert any(peer.state().glob("attempts/*/synced")) == (damaged == "other")
    finally:
        peer.end()
