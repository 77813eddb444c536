"""Crash reports, the hardening of the release binary, and the check that fails a test after a crash."""
import contextlib
import json
import os
import pathlib
import re
import signal
import subprocess
import sys

import crashes
import pytest
from conftest import ROOT, Peer, binary, eventually
from processes import guard_of


def crash(run, pid, role, number=signal.SIGSEGV):
    """Returns the report without its prefix."""
    os.kill(pid, number)
    version = run("--version", text=True).stdout.split()[1]
    line = eventually(crashes.take_reports)
    heading = f"gpl: crash: {role} (version {version}, process {pid}) died of {number.name}; backtrace:"
    assert re.fullmatch(re.escape(heading) + r"( 0x[0-9a-f]+){4,}\n", line)
    return line.removeprefix("gpl: crash: ").strip()


def warnings_of_doctor(run, code=0):
    done = run("doctor", "--json")
    assert done.returncode == code, done.stdout.decode()
    return [row["text"] for row in json.loads(done.stdout)["rows"]
            if (row["subject"], row["level"]) == ("crash", "warn")]


def test_a_peer_logs_its_crash_and_doctor_reports_it_before_and_after_a_restart(run, peer):
    assert warnings_of_doctor(run) == []
    report = crash(run, peer.process.pid, "the peer", signal.SIGABRT)
    assert peer.process.wait(30) == -signal.SIGABRT
    assert [report in text for text in warnings_of_doctor(run, code=1)] == [True]
    peer.start()
    eventually(lambda: run("doctor").returncode == 0)  # A restarted peer can serve before its keeper is connected.
    assert [report in text for text in warnings_of_doctor(run)] == [True]
    assert peer.log.read_text().count(report) == 1
    os.utime(peer.state() / "last-crash", (0, 0))
    assert warnings_of_doctor(run) == []


@pytest.mark.parametrize("role", ["gpl-keeper", "gpl-guard"])
def test_the_crash_of_a_supervisor_reaches_the_log_of_the_peer(run, peer, role):
    client = run.start("run", "--", "sh", "-c", "echo started; exec sleep 600")
    assert client.stdout.readline() == b"started\n"
    report = crash(run, peer.keeper() if role == "gpl-keeper" else guard_of(peer.keeper()), role)
    client.communicate(timeout=60)
    assert client.returncode == 125
    eventually(lambda: report in peer.log.read_text())
    eventually(lambda: run("doctor").returncode == 0, what="that a keeper is connected")
    assert [report in text for text in warnings_of_doctor(run)] == [True]
    assert run("run", "--", "true").returncode == 0
    assert peer.log.read_text().count(report) == 1


def test_the_crash_of_an_idle_guard_reaches_the_log_of_the_peer(run, peer):
    def crash_idle_guard():
        """A guard exits after two idle seconds, so this may come too late."""
        assert run("run", "--array", "1-8", "--", "true").returncode == 0
        if guard := guard_of(peer.keeper()):
            with contextlib.suppress(ProcessLookupError):
                return crash(run, guard, "gpl-guard")
    report = eventually(crash_idle_guard)
    eventually(lambda: report in peer.log.read_text())
    assert run("run", "--", "true").returncode == 0


def test_doctor_reports_the_crash_of_the_guard_of_a_local_run(run):
    client = run.start("run", "--", "sh", "-c", "echo started; exec sleep 600")
    assert client.stdout.readline() == b"started\n"
    report = crash(run, guard_of(client.pid), "gpl-guard")
    client.communicate(timeout=60)
    assert client.returncode == 125
    assert [report in text for text in warnings_of_doctor(run)] == [True]


def test_a_job_that_crashes_is_not_reported_as_a_crash_of_gpl(run, peer):
    assert run("run", "--", "sh", "-c", "kill -SEGV $$").returncode == 139
    assert warnings_of_doctor(run) == []


def test_the_symbol_file_names_the_functions_of_a_backtrace(run):
    peer = Peer(run).start()
    addresses = re.findall(r"0x\w+", crash(run, peer.process.pid, "the peer"))
    peer.process.wait(30)
    peer.end()
    names = subprocess.check_output(["addr2line", "-Cf", "-e", f"{binary()}.symbols", *addresses], text=True)
    assert "main" in names.splitlines() and "serve_once" in names


def test_the_release_binary_is_hardened():
    headers = subprocess.check_output(["readelf", "--wide", "--segments", "--dynamic", binary()], text=True)
    assert "GNU_RELRO" in headers and "BIND_NOW" in headers and re.search(r"GNU_STACK.* RW ", headers)
    # The C library has its own checks, so only the references of gpl's code show the compiler's options.
    used = subprocess.check_output(["nm", "-uC", *(ROOT / "build").glob("libgpl_*.a")], text=True)
    assert "__stack_chk_fail" in used and "__glibcxx_assert_fail" in used and "__snprintf_chk" in used


CARELESS_TESTS = """
import os, signal
import crashes
from conftest import eventually

def test_keeper(run, peer):
    os.system(f"kill -SEGV {eventually(peer.keeper)}")
    eventually(crashes.log().read_text)

def test_peer(run, peer):
    os.system(f"kill -XFSZ {peer.process.pid}")
    peer.process.wait()

def test_sent(run, peer):
    peer.kill()
"""


def test_a_test_that_overlooks_a_dead_process_fails(run):
    (run.work / "test_careless.py").write_text(CARELESS_TESTS)
    done = run.command(sys.executable, "-B", "-m", "pytest", "-q", "-p", "conftest", text=True, timeout=180,
                       env={"PYTHONPATH": str(pathlib.Path(__file__).parent), "GPL_BINARY": run.gpl, "TMPDIR": "/tmp"})
    assert re.findall(r"ERROR at teardown of (\w+)", done.stdout) == ["test_keeper", "test_peer"], done.stdout
    assert done.returncode == 1 and "died of SIGSEGV" in done.stdout and "died of signal 25" in done.stdout
