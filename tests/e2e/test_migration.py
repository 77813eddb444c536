"""The migration of a state directory of format 1. Tests with the old binary are in tests/upgrade."""
import fcntl
import os
import shutil
import signal

import pytest
from capabilities import needs
from format_1 import (EXIT_NO_SERVICE, OldLog, changing_calls, contents, has_migrated, log_with_rare_commands, migrate,
                      migrate_with_fault)
from released_state import check_jobs, check_local_history, jobs, start_worker, succeed, unpack


def unpack_again(place, name="78f5371"):
    shutil.rmtree(place.state / "gpl", ignore_errors=True)
    (place.config / "gpl" / "cluster.key").unlink(missing_ok=True)
    return unpack(place, name)


def spread(calls, count):
    """About `count` calls at even distances."""
    return calls[::max(1, len(calls) // count)]


def refusal(place, state):
    """The message of a migration that fails without changing the peer's files."""
    def peer_files():
        return {name: content for name, content in contents(state).items() if not name.startswith("jobs/")}
    before = peer_files()
    done = migrate(place)
    assert done.returncode == EXIT_NO_SERVICE and done.stderr.endswith(b". The old files are unchanged\n"), done.stderr
    assert peer_files() == before
    return done.stderr.decode()


def test_the_first_start_migrates_and_the_second_changes_nothing(run):
    state = unpack(run, "78f5371")
    first = migrate(run)
    assert has_migrated(first) and b"(9 jobs) from format 1" in first.stderr
    migrated = contents(state)
    assert not [name for name in migrated if name.endswith((".new", ".z")) or "log.old" in name]
    succeed(run, "wal", "check", state / "peer" / "log")
    second = migrate(run)
    assert has_migrated(second) and b"format 1" not in second.stderr
    assert contents(state) == migrated


def test_local_history_needs_no_worker(run):
    unpack(run, "78f5371")
    check_local_history(run)


@needs("ptrace")
def test_kill_during_the_migration_loses_nothing(run):
    """GPL_TEST_KILLS=1000 tries every call."""
    state = unpack(run, "78f5371")
    old = contents(state)
    calls = changing_calls(run)
    migrated = contents(state)
    committed = set()
    for call in spread(calls, int(os.environ.get("GPL_TEST_KILLS", "10"))):
        unpack_again(run)
        assert migrate_with_fault(run, call, "signal=KILL").returncode == -signal.SIGKILL, call
        left = contents(state)
        is_committed = not old.items() <= left.items()
        # From the commit until the end there is no log, so no release can start on half of the files.
        assert not is_committed or left.get("peer/log/wal-00000000000000000001") in (
            None, migrated["peer/log/wal-00000000000000000001"]), call
        committed.add(is_committed)
        assert has_migrated(migrate(run)), call
        assert contents(state) == migrated, call
    assert committed == {False, True}
    worker = start_worker(run)
    check_jobs(run)
    worker.end()


@needs("ptrace")
def test_a_full_disk_is_reported_and_loses_nothing(run):
    state = unpack(run, "78f5371")
    old = contents(state)
    calls = [call for call in changing_calls(run) if call[0] in ("write", "syncfs") or call[0].startswith("rename")]
    migrated = contents(state)
    endings = set()
    for call in spread(calls, 8):
        unpack_again(run)
        done = migrate_with_fault(run, call, "error=ENOSPC")
        assert done.returncode == EXIT_NO_SERVICE and b"No space left on device" in done.stderr, (call, done.stderr)
        ending = done.stderr.decode().rsplit(". ", 1)[1].strip()
        endings.add(ending)
        if ending == "The old files are unchanged":
            assert contents(state) == old, call
        assert has_migrated(migrate(run)), call
        assert contents(state) == migrated, call
    assert endings == {"The old files are unchanged", "Nothing is lost: correct this and start the worker again"}


@pytest.mark.parametrize("pattern, offset", [("wal-*", 400), ("snapshot-*", 20), ("snapshot-*", 200),
                                             ("snapshot-*", -1)])
def test_a_damaged_log_is_reported_and_left_alone(run, pattern, offset):
    state = unpack(run, "78f5371" if pattern == "wal-*" else "78f5371-snapshot")
    path = min((state / "peer" / "log").glob(pattern))
    content = bytearray(path.read_bytes())
    content[offset] ^= 1
    path.write_bytes(content)
    message = refusal(run, state)
    assert f"{path.name} is damaged" in message and "Restore the state directory from a backup" in message


def test_an_entry_that_cannot_be_decoded_is_reported(run):
    log = OldLog()
    log.add(6, 1)
    assert "log entry 2 cannot be read" in refusal(run, log.write(run))


def test_a_damaged_chunk_is_reported_and_the_rest_is_migrated(run):
    state = unpack(run, "78f5371")
    [chunk] = (state / "store" / "objects").glob("*.z")
    chunk.write_bytes(chunk.read_bytes()[:-1])
    done = migrate(run)
    assert has_migrated(done) and f"{chunk} is damaged" in done.stderr.decode()
    succeed(run, "wal", "check", state / "peer" / "log")


def test_a_running_worker_is_not_migrated_under(run):
    state = unpack(run, "78f5371")
    with open(state / "peer" / "lock", "rb") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        assert "its worker is still running" in refusal(run, state)


def test_a_keeper_with_a_running_job_is_not_migrated_under(run):
    state = unpack(run, "78f5371")
    with open(state / "keeper.lock", "rb") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        assert "is still running job 9." in refusal(run, state)


def test_losses_and_pruning_have_their_old_effect(run):
    log, expected = log_with_rare_commands()
    log.write(run)
    worker = start_worker(run)
    succeed(run, "wait", "5,6")
    assert {name: job["exit_status"] for name, job in jobs(run).items()} == expected
    worker.end()


def test_an_oversized_entry_that_may_be_uncommitted_is_refused_with_a_remedy(run):
    log = OldLog()
    log.submit("probe", padding="a" * 60000)
    log.submit("large", padding="a" * (60000 + 65536 - len(log.entries[-1])))
    assert "log entry 3 is too large" in refusal(run, log.write(run))
    shutil.rmtree(run.state / "gpl")
    log.submit("proof", placed=True)
    log.report_exit(1, 0)
    log.write(run)
    assert has_migrated(migrate(run))
