"""Advice on failed Python jobs, and the paths in their tracebacks."""
import contextlib
import os
import pty

import pytest


@pytest.fixture(params=["local", "queued"])
def either(request, run):
    if request.param == "queued":
        request.getfixturevalue("peer")
    return run


def on_terminal(run, *words):
    master, slave = pty.openpty()
    process = run.start(*words, stdout=slave, stderr=slave)
    os.close(slave)
    shown = b""
    with open(master, "rb", buffering=0) as screen, contextlib.suppress(OSError):
        while data := screen.read(65536):
            shown += data
    process.wait()
    return shown.decode()


def test_a_breakpoint_without_a_terminal_hints_at_one(either):
    (either.work / "stop.py").write_text("def f():\n    breakpoint()\n    return 1\n")
    for done in (either("run", "--", "python3", "-Bc", "import stop; stop.f()"), either("call", "stop.py:f")):
        assert (done.returncode, done.stderr.count(b"gpl run -t")) == (1, 1), done.stderr


def test_only_a_terminal_gets_local_paths_in_a_traceback(either):
    (either.work / "fail.py").write_text("1 / 0\n")
    assert f'File "{either.work}/fail.py", line 1' in on_terminal(either, "run", "--", "python3", "fail.py")
    assert f'File "{either.state}/' in either("run", "--", "python3", "fail.py").stderr.decode()


def test_megabytes_of_rewritten_frames_arrive_whole(run, peer):
    (run.work / "frames.py").write_text("print(f'File \"{__file__}\", line 1 {0:01000}\\n' * 6000, end='')\n")
    assert on_terminal(run, "run", "--", "python3", "frames.py").count('/frames.py", line 1') == 6000
    assert f'File "{run.work}/frames.py"' in on_terminal(run, "logs", "--tail", "1", "last")
