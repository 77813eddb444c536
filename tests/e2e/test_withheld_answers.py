"""What a Python program and a person at a terminal see when a job reads a withheld file."""
import os
import select
import time

import pytest
from conftest import IS_PORTABLE
from test_functions import script, with_package

pytestmark = pytest.mark.skipif(IS_PORTABLE, reason="it cannot observe reads")


def test_a_warm_call_is_stopped(peer, run):
    (run.work / ".gitignore").write_text("rate\n")
    (run.work / "rate").write_text("0.5")
    said = script(with_package(run), "@gpulayer.function\ndef look(path): return path and open(path).read()", """
        assert look.remote("") == look.remote("") == ""
        assert error_of(lambda: look.remote("rate"))""")
    assert "--data rate" in said


@pytest.mark.parametrize("path, answer, output, rule", [
    ("rate", "s", b"0.5", "!/rate\n"), ("rate", "h", b"default", "/rate\n"),
    ("src/a.bin", "s", b"0.5", "!/src/*.bin\n"), ("src/a.bin", "h", b"default", "/src/*.bin\n")])
def test_a_terminal_is_asked_and_the_answer_is_recorded(peer, run, path, answer, output, rule):
    (run.work / ".gitignore").write_text("rate\n*.bin\n")
    (run.work / "src").mkdir()
    for name in "rate", "src/a.bin", "src/b.bin", "src/main.py", "log":
        (run.work / name).write_text("0.5")
    command = f"echo once >> log; ls src/main.py && cat {path} || echo default"
    pid, terminal = os.forkpty()
    if pid == 0:
        os.chdir(run.work)
        os.execve(run.gpl, ["gpl", "run", "--", "sh", "-c", command], run.env)
    seen, deadline = b"", time.monotonic() + 30
    for awaited in (b"[s/h/Q]", output):
        while awaited not in seen and time.monotonic() < deadline:
            seen += os.read(terminal, 4096) if select.select([terminal], [], [], 1)[0] else b""
        os.write(terminal, answer.encode() + b"\n")
    assert os.waitpid(pid, 0)[1] == 0 and (run.work / ".gplignore").read_text() == rule, seen
    assert (run.work / "log").read_text() == "0.5once\n"
    os.close(terminal)
