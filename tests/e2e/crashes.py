"""A pytest plugin that fails a test during which a gpl process dies of a signal that the test did not send.

There are two sources. Every gpl process that has GPL_CRASH_LOG appends its crash or sanitizer report to that file. For
the children of the test process and the orphans that it adopts, the exit status also shows the other signals.
"""
import atexit
import functools
import os
import pathlib
import re
import shutil
import signal
import subprocess
import sys
import tempfile

import pytest
from processes import children

# A test sends these to a client by typing into its terminal, or by closing its terminal or pipe.
_INDIRECT = {signal.SIGINT, signal.SIGQUIT, signal.SIGHUP, signal.SIGPIPE}
# gpl sends these to its own helpers and jobs, and tests send them with kill(1).
_TERMINATING = {signal.SIGKILL, signal.SIGTERM}

_deaths = []
_sent_in_test = set()
_sent_to = set()  # (process ID, signal). A fixture may collect a process several tests later.


@functools.lru_cache(maxsize=None)
def log():
    """The file for GPL_CRASH_LOG. Every user can append to it."""
    directory = pathlib.Path(tempfile.mkdtemp(prefix="gpl-e2e-crashes-"))
    atexit.register(shutil.rmtree, directory, ignore_errors=True)
    directory.chmod(0o755)
    path = directory / "log"
    path.touch()
    path.chmod(0o666)
    return path


def take_reports():
    """Returns the reports and removes them. A test that makes gpl crash on purpose calls this."""
    text = log().read_text(errors="replace")
    if text:
        log().write_text("")
    return text


def _record_exit(name, pid, status, excused):
    if not os.WIFSIGNALED(status):
        return
    number = os.WTERMSIG(status)
    if number not in excused | _sent_in_test and (pid, number) not in _sent_to:
        _deaths.append(f"{name} (process {pid}) died of signal {number} ({signal.strsignal(number)})\n")


def record_orphan(process, status):
    if process.name == "gpl" or process.name.startswith("gpl-"):
        excused = _TERMINATING if process.name == "gpl-keeper" else _TERMINATING | _INDIRECT
        _record_exit(process.name, process.pid, status, excused)


def _record_child(child, status):
    arguments = [str(argument) for argument in child.args] if isinstance(child.args, (list, tuple)) else []
    if any(os.path.basename(argument) == "gpl" for argument in arguments):
        is_peer = "worker" in arguments or "coordinator" in arguments
        _record_exit(" ".join(arguments)[-200:], child.pid, status, set() if is_peer else _INDIRECT)


def _record_sent_signals(event, arguments):
    if event in ("os.kill", "os.killpg"):
        _sent_to.add(tuple(arguments))
        # A group has other members, and wrappers such as strace die of the signal that ended their child.
        if event == "os.killpg" or arguments[0] not in children():
            _sent_in_test.add(arguments[1])
    elif event == "subprocess.Popen" and re.search(r"\bp?kill[ ':]", str(arguments[1]), re.IGNORECASE):
        _sent_in_test.update(_TERMINATING)


def pytest_configure():
    sys.addaudithook(_record_sent_signals)
    handle_exit = subprocess.Popen._handle_exitstatus  # Both poll() and wait() call it.

    def record_and_handle_exit(child, status):
        _record_child(child, status)
        handle_exit(child, status)
    subprocess.Popen._handle_exitstatus = record_and_handle_exit


@pytest.hookimpl(hookwrapper=True)
def pytest_runtest_makereport(call):
    """Checks after the teardown, which for the last test includes that of the module's fixtures."""
    report = (yield).get_result()
    if call.when != "teardown":
        return
    found = take_reports() + "".join(_deaths)
    _deaths.clear()
    _sent_in_test.clear()
    if found:
        report.outcome = "failed"
        report.longrepr = f"E   a gpl process crashed:\n{found}{report.longrepr or ''}"
