"""gpl 0.3.0 left small output unsynced, with a copy in the keeper's journal. The migration restores it."""
import shutil

import pytest
import released_state
from capabilities import needs
from conftest import Peer


@pytest.mark.parametrize("kill_at", [
    None, *(pytest.param(call, marks=needs("ptrace")) for call in ("write:when=1", "write:when=2", "syncfs"))])
def test_output_that_a_power_cut_took_returns_from_the_journal(run, kill_at):
    attempts = released_state.unpack(run, "3b350c39") / "attempts"
    emptied = [attempts / "0.1.0" / name for name in ("stdout", "stderr")]
    for path in emptied:
        path.write_bytes(b"")
    shutil.rmtree(attempts / "0.6.2")
    if kill_at:
        paths = [f"--trace-path={path}" for path in (attempts, *emptied)]
        call, _, when = kill_at.partition(":")
        killed = run.command("strace", "-o", "/dev/null", *paths, "-e",
                             f"inject={call}:signal=KILL:{when or 'when=1'}", run.gpl, "worker")
        assert killed.returncode == -9, killed.stderr
    worker = Peer(run)
    worker.start()
    try:
        done = run("logs", "succeeded")
        assert (done.stdout, done.stderr) == (b"out\n", b"err\n")
        assert sorted(run("logs", "ended-array").stdout.splitlines()) == [b"[1] 1", b"[2] 2", b"[3] 3"]
        run("wait", "queued", "interrupted")
    finally:
        worker.end()
