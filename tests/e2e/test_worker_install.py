"""gpl worker install and uninstall, with stand-ins for systemctl, loginctl and launchctl."""
import contextlib
import os
import plistlib
import signal
import sys

import pytest
from conftest import eventually
from processes import alive


# Records its arguments, and starts the worker that the installed file describes. A file PROGRAM.denied makes it fail.
STAND_IN = r"""
import os, pathlib, plistlib, shlex, subprocess, sys
program, words = pathlib.Path(sys.argv[0]), sys.argv[1:]
with open(program.with_name("calls"), "a") as calls:
    print(program.name, *words, file=calls)
if program.with_suffix(".denied").exists():
    sys.exit("Access denied")
environment = {name: os.environ[name] for name in ("HOME", "TMPDIR", "GPL_CRASH_LOG")}
if "start" in words:
    unit = pathlib.Path(os.environ["XDG_CONFIG_HOME"], "systemd/user", words[-1])
    for key, _, value in (line.replace("%%", "%").partition("=") for line in unit.read_text().splitlines()):
        if key == "Environment":
            environment.update([shlex.split(value)[0].split("=", 1)])
        if key == "ExecStart":
            command = shlex.split(value.replace("$$", "$"))
elif "bootstrap" in words:
    agent = plistlib.loads(pathlib.Path(words[-1]).read_bytes())
    command = agent["ProgramArguments"]
    environment.update(agent["EnvironmentVariables"])
elif "stop" in words or "bootout" in words:
    if program.with_name("started").exists():
        program.with_name("started").unlink()
        subprocess.run(["gpl", "worker", "stop"], check=True)
    sys.exit()
else:
    sys.exit()
program.with_name("started").touch()
subprocess.Popen(command, env=environment, cwd="/", stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL,
                 start_new_session=True)
"""
AWKWARD = "a b\"c'd\\e%h$HOME<&>"


@pytest.fixture
def place(run):
    run.env["PATH"] = str(run.bin)
    (run.home / "Library/Logs").mkdir(parents=True)
    yield run
    run("worker", "stop")
    for process in alive():
        if process.name == "gpl-keeper":  # it may still be waiting for its first peer
            with contextlib.suppress(ProcessLookupError):
                os.kill(process.pid, signal.SIGTERM)
    eventually(lambda: not alive())


def provide(place, *programs):
    for name in programs:
        (place.bin / name).write_text(f"#!{sys.executable}{STAND_IN}")
        (place.bin / name).chmod(0o755)


def calls(place):
    return (place.bin / "calls").read_text().splitlines()


def units(place):
    return list(place.config.glob("systemd/user/*"))


def test_install_takes_over_a_detached_worker_with_its_options_and_jobs_and_can_be_undone(place):
    provide(place, "systemctl", "loginctl")
    gate = place.base / "gate"
    assert place("worker", "--detach", "--cpus", "1", "--log", AWKWARD).returncode == 0
    job = place("submit", "--", "/bin/sh", "-c", f"echo once; until [ -e {gate} ]; do /bin/sleep 0.05; done",
                check=True, text=True).stdout.strip()
    eventually(lambda: place("logs", job).stdout)
    (place.work / AWKWARD).unlink()
    for _ in range(2):
        done = place("worker", "install", text=True)
        assert done.returncode == 0 and "starts at boot" in done.stderr, done.stderr
        [unit] = units(place)
        assert ' worker "--cpus=1" "--log=/' in unit.read_text()
    assert (place.work / AWKWARD).exists()
    assert {f"systemctl --user enable --force {unit}", "loginctl --no-ask-password enable-linger"} <= set(calls(place))
    gate.touch()
    assert place("wait", job).returncode == 0
    assert place("logs", job).stdout == b"once\n"
    for _ in range(2):
        assert place("worker", "uninstall").returncode == 0
    assert not units(place) and f"systemctl --user disable {unit.name}" in calls(place)
    assert place("worker", "stop").returncode == 1


def test_denied_lingering_names_the_command_for_an_administrator(place):
    provide(place, "systemctl", "loginctl")
    (place.bin / "loginctl.denied").touch()
    program = place.base / AWKWARD
    program.symlink_to(place.gpl)
    done = place.command(program, "worker", "install", text=True)
    assert done.returncode == 1
    assert "Access denied" in done.stderr and "run: sudo loginctl enable-linger " in done.stderr
    assert place("peers").returncode == 0


def test_an_installation_that_cannot_work_changes_nothing(place):
    done = place("worker", "install", text=True)
    assert done.returncode == 1 and "neither systemd nor launchd" in done.stderr
    provide(place, "systemctl", "loginctl")
    for options in (["--cpus", "many"], ["--join"], ["--ephemeral"], ["--log", "a\nExecStart=b"]):
        assert place("worker", "install", *options).returncode == 2, options
    assert place("coordinator", "install").returncode == 2
    (place.bin / "systemctl.denied").touch()
    done = place("worker", "install", text=True)
    assert done.returncode == 1 and "service manager is unreachable" in done.stderr
    assert not units(place)


def test_install_sets_up_the_launchd_agent(place):
    provide(place, "launchctl")
    agent, log = place.home / "Library/LaunchAgents/gpl.worker.plist", place.work / AWKWARD
    done = place("worker", "install", "--log", AWKWARD, text=True)
    assert done.returncode == 0, done.stderr
    assert plistlib.loads(agent.read_bytes())["ProgramArguments"][-2:] == ["worker", f"--log={log}"]
    eventually(lambda: "created cluster" in log.read_text())
    assert f"launchctl bootstrap gui/{os.getuid()} {agent}" in calls(place)
    assert place("worker", "uninstall").returncode == 0
    assert not agent.exists() and place("worker", "stop").returncode == 1
