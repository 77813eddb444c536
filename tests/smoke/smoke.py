"""The main features of gpl, once each. Every test gets a new Machine, so that one failure does not cause others."""
import contextlib
import json
import os
import pathlib
import platform
import re
import select
import shutil
import socket
import subprocess
import sys
import tempfile
import traceback
from unittest import SkipTest

from machine import BINARY, TIMEOUT_SECONDS, Machine, eventually, is_running, process_field

SERVER = """
import contextlib, os, socket
server = socket.create_server(("127.0.0.1", int(os.environ["PORT"])))
while True:
    with contextlib.suppress(OSError), server.accept()[0] as client:
        client.sendall(client.recv(100).upper())
"""


def expect(actual, expected):
    assert actual == expected, f"expected {expected!r}, got {actual!r}"


def require_macos():
    if sys.platform != "darwin":
        raise SkipTest("needs macOS")


def test_a_local_run_separates_stdout_and_stderr(gpl):
    done = gpl.run("run", "--local", "--quiet", "--", "sh", "-c", "echo out; echo err >&2")
    expect((done.returncode, done.stdout, done.stderr), (0, "out\n", "err\n"))


def test_exit_codes_are_those_of_a_shell(gpl):
    gpl("run", "--local", "--", "sh", "-c", "exit 7", code=7)
    gpl("run", "--local", "--", "sh", "-c", "kill -TERM $$", code=143)
    gpl("run", "--local", "--", "no-such-command", code=127)


def test_stdin_reaches_the_job(gpl):
    gpl.start_worker()
    for options in (["--local"], []):
        expect(gpl("run", *options, "--stdin", "--", "wc", "-c", stdin="x" * 300000), "300000")


def test_a_detached_worker_runs_a_submitted_job(gpl):
    gpl("worker", "--detach", "--log", gpl.log)
    try:
        job = gpl("submit", "--", "sh", "-c", "echo hello; exit 3")
        gpl("wait", job, code=3)
        expect(gpl("logs", job), "hello")
    finally:
        gpl("worker", "stop")


def test_each_task_of_an_array_has_a_log(gpl):
    gpl.start_worker()
    job = gpl("submit", "--array", "0-3", "--", "printenv", "GPL_TASK_ID")
    gpl("wait", job)
    expect([gpl("logs", f"{job}.{task}") for task in range(4)], list("0123"))


def check_files(gpl, *options):
    data = os.urandom(3 << 20)
    (gpl.home / "data").write_bytes(data)
    (gpl.work / "staged").write_text("first")
    gpl("run", *options, "--data", gpl.home / "data", "--out", "result", "--", "sh", "-c", "cat staged data >result")
    assert (gpl.work / "result").read_bytes() == b"first" + data


def test_data_is_uploaded_and_results_are_downloaded(gpl):
    gpl.start_worker()
    check_files(gpl)


def test_cancel_ends_the_process_tree(gpl):
    gpl.start_worker()
    (gpl.work / "tree.py").write_text(
        "import os, subprocess\n"
        "children = [subprocess.Popen(['sleep', '60'], start_new_session=new) for new in (False, True)]\n"
        "print(os.getpid(), *(child.pid for child in children), flush=True)\n"
        "children[0].wait()\n")
    job, pids = gpl.start_job("python3 tree.py | head -n 1")
    expect([is_running(pid) for pid in pids.split()], [True] * 3)
    gpl("cancel", job)
    gpl("wait", job, code=130)
    eventually(lambda: not any(map(is_running, pids.split())), f"the end of the processes {pids}")


def test_a_killed_gpl_leaves_no_tool_running(gpl):
    (gpl.work / ".git").mkdir()
    (gpl.work / ".git/HEAD").write_text("ref: refs/heads/main\n")
    started = gpl.home / "git.pid"
    (gpl.home / "bin/git").write_text(f"#!/bin/sh\necho $$ >{started}; exec sleep 60\n")
    (gpl.home / "bin/git").chmod(0o755)
    client = gpl.start("run", "--local", "--", "true")
    pid = eventually(lambda: started.exists() and started.read_text().strip(), "the start of git")
    client.kill()
    eventually(lambda: not is_running(pid), "the end of git")


def test_an_output_file_that_is_left_open_is_named(gpl):
    gpl.env["XDG_STATE_HOME"] += " ß"
    done = gpl.run("run", "--local", "--", "sh", "-c", "sleep 60 >log 2>&1 &")
    assert done.returncode == 0 and "'log' was still open" in done.stderr, done


def test_the_time_limit_ends_a_job(gpl):
    gpl.start_worker()
    gpl("run", "--time-limit", "1s", "--", "sleep", "60", code=124)


def test_a_job_survives_a_restart_and_a_crash_of_the_worker(gpl):
    gpl.start_worker()
    job, pid = gpl.start_job(f"echo $$; until [ -e {gpl.home}/finish ]; do sleep 0.1; done; echo $$")
    gpl("worker", "restart")
    gpl.worker.kill()
    gpl.worker.wait()
    gpl.start_worker()
    (gpl.home / "finish").touch()
    gpl("wait", job)
    expect(gpl("logs", job).split(), [pid, pid])


def test_a_job_runs_on_a_second_peer(gpl):
    address = gpl.start_worker()
    with contextlib.closing(Machine(gpl.home.with_name("second"))) as second:
        second("key", "set", stdin=gpl("key", "show"))
        second.start_worker(f"--join={address}")
        check_files(gpl, "--label", "smoke=second", "--allow-pending")


def test_a_forwarded_port_reaches_a_service(gpl):
    gpl.start_worker()
    served = gpl.run("serve", "--name", "upper", "--", "python3", "-c", SERVER)
    assert served.returncode == 0 and "all interfaces" not in served.stderr, served
    forward = gpl.start("forward", "upper", "0", "--json", "--quiet", stdout=subprocess.PIPE)
    assert select.select([forward.stdout], [], [], TIMEOUT_SECONDS)[0], "gpl forward printed no port"
    port = json.loads(forward.stdout.readline())["port"]
    with socket.create_connection(("127.0.0.1", port), TIMEOUT_SECONDS) as client:
        client.sendall(b"hello")
        expect(client.recv(100), b"HELLO")


def test_a_port_of_another_program_is_not_taken_for_a_service(gpl):
    gpl.start_worker()
    gpl("serve", "--name", "idle", "--detach", "--", "sh", "-c", "echo $PORT; sleep 60")
    port = eventually(lambda: gpl.run("logs", "1").stdout.split(), "the port")[-1]
    with socket.create_server(("127.0.0.1", int(port))):
        eventually(lambda: "belongs to another program" in gpl("status", "1"), "the reason")


def test_a_python_function_returns_its_result(gpl):
    gpl.start_worker()
    (gpl.work / "squares.py").write_text(
        "import gpulayer\n"
        "@gpulayer.function()\n"
        "def square(n): return n * n\n"
        "if __name__ == '__main__': print(square.remote(3), *square.map([4, 5]))\n")
    done = subprocess.run([sys.executable, "squares.py"], cwd=gpl.work, capture_output=True, text=True,
                          env=dict(gpl.env, PYTHONPATH=gpl("python", "--path")), timeout=TIMEOUT_SECONDS)
    assert (done.returncode, done.stdout) == (0, "9 16 25\n"), done


def test_a_terminal_job_reads_typed_input(gpl):
    gpl.start_worker()
    master, slave = os.openpty()
    screen = bytearray()

    def read_screen():
        if select.select([master], [], [], 0)[0]:
            screen.extend(os.read(master, 4096))
        return screen

    script = "test -t 0 && echo prompt$((1 + 1)) >/dev/tty && read line && echo got-$line"
    client = gpl.start("run", "--stdin", "--tty", "--", "sh", "-c", script, stdin=slave, stdout=slave, stderr=slave)
    try:
        eventually(lambda: b"prompt2" in read_screen(), "the prompt")
        os.write(master, b"hello\r")
        # On macOS, a process cannot finish closing a terminal until its output has been read.
        eventually(lambda: b"got-hello" in read_screen() and client.poll() is not None, "the reply and the exit")
        expect(client.returncode, 0)
    except AssertionError as error:
        raise AssertionError(f"the terminal shows {bytes(screen)}") from error
    finally:
        os.close(master)
        os.close(slave)


def test_names_that_differ_only_in_case_are_never_merged(gpl):
    gpl.start_worker()
    for name in ("upper", "lower"):
        (gpl.home / name).write_text(name)
    done = gpl.run("run", "--data", "../upper=NAME", "--data", "../lower=name", "--", "cat", "NAME", "name")
    if (gpl.home / "UPPER").exists():
        assert done.returncode in (2, 125) and not done.stdout and "name" in done.stderr.lower(), done
    else:
        expect((done.returncode, done.stdout), (0, "upperlower"))


def test_a_job_gets_the_mps_device(gpl):
    require_macos()
    expect([device["kind"] for device in json.loads(gpl("devices", "--json"))["accelerators"]], ["mps"])
    gpl.start_worker()
    gpl("run", "--gpu", "mps", "--", "true")


def test_a_job_prevents_idle_sleep(gpl):
    require_macos()
    gpl.start_worker()
    job, guard = gpl.start_job("echo $PPID; sleep 60")
    assert "gpl" in process_field(guard, "command"), "the job's parent is not its guard"

    def asserted():
        report = subprocess.check_output(["pmset", "-g", "assertions"], text=True, errors="replace")
        return re.search(rf"caffeinate asserting on behalf of Process ID {guard}\b", report)

    eventually(asserted, "the power assertion")
    gpl("cancel", "--wait", job)
    eventually(lambda: not asserted(), "the end of the power assertion")


def run_test(name, test):
    """Prints the result, and returns 'passed', 'failed' or 'skipped'."""
    # The TMPDIR of macOS would take half of the 104 bytes of a socket's path.
    directory = pathlib.Path(tempfile.mkdtemp(prefix="gpl-smoke-", dir="/tmp"))
    try:
        with contextlib.closing(Machine(directory / "first")) as gpl:
            test(gpl)
    except SkipTest as reason:
        print(f"SKIPPED: {name}: {reason}")
        return "skipped"
    except Exception:
        print(f"FAILED  {name}\n{traceback.format_exc()}")
        for log in sorted(directory.glob("*/worker.log")):
            print(f"Log of the {log.parent.name} worker:\n{log.read_text(errors='replace')[-2000:]}")
        return "failed"
    finally:
        # gpl makes cached directories read-only.
        subprocess.run(["chmod", "-R", "u+rwX", directory], capture_output=True)
        shutil.rmtree(directory, ignore_errors=True)
    print(f"ok      {name}")
    return "passed"


def main():
    sys.stdout.reconfigure(line_buffering=True)
    if not os.access(BINARY, os.X_OK):
        sys.exit(f"tests/smoke/run: {BINARY} is not executable. Run scripts/build, or set GPL_BINARY")
    print(f"{BINARY} on {platform.platform()}, Python {platform.python_version()}")
    tests = {name[5:].replace("_", " "): test for name, test in globals().items() if name.startswith("test_")}
    results = [run_test(name, test) for name, test in tests.items()
               if any(text in name for text in sys.argv[1:] or [""])]
    print(", ".join(f"{results.count(result)} {result}" for result in ("passed", "failed", "skipped")))
    return 1 if "failed" in results or not results else 0


if __name__ == "__main__":
    sys.exit(main())
