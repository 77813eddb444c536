"""Jobs and machines of different platforms. The stage `arm` uses a real aarch64 binary."""
import os
import shutil
import subprocess

import pytest
from capabilities import missing, require
from conftest import Peer
from members import ok

OWN = f"linux/{os.uname().machine}"
MACOS_PROGRAM = b"\xcf\xfa\xed\xfe\x0c\0\0\x01".ljust(64, b"\0")


def refusal(place, *words):
    done = place(*words)
    assert done.returncode == 125, done.stderr
    return done.stderr.decode()


def test_a_job_can_require_a_platform(peer, run):
    for local in ([], ["--local"]):
        ok(run, "run", *local, "--platform", OWN, "--", "true")
        assert f"platform macos/aarch64 requested, but the machine is {OWN}" in refusal(
            run, "run", *local, "--platform", "Darwin/arm64", "--", "true")
    assert run("run", "--platform", "windows", "--", "true").returncode == 2


def test_a_program_is_not_sent_where_it_cannot_run(peer, run):
    shutil.copy("/bin/true", run.work / "native")
    (run.work / "tool").write_bytes(MACOS_PROGRAM)
    ok(run, "run", "--", "./native")
    reason = f"the program is built for macos/aarch64, but the machine is {OWN}"
    assert reason in refusal(run, "run", "--", "./tool")
    assert "emulator" not in refusal(run, "run", "--", "./tool")
    assert reason in refusal(run, "submit", "--data", "tool=bin/other", "--", "bin/other")
    assert reason in run("run", "--explain", "--", "./tool").stdout.decode()
    assert run("run", "--platform", "any", "--", "./tool").returncode == 126


@pytest.mark.parametrize("state, verdict", [("enabled", 0), ("disabled", 125)])
def test_a_machine_with_an_emulator_accepts_the_program(run, state, verdict):
    require("mount_namespace")
    header = b"\x7fELF".ljust(18, b"\0") + b"\xf3\0"
    (run.work / "riscv").write_bytes(header.ljust(64, b"\0"))
    handlers = run.base / "fs" / "binfmt_misc"
    handlers.mkdir(parents=True)
    (handlers / "status").write_text("enabled\n")
    (handlers / "qemu").write_text(f"{state}\ninterpreter /qemu\nflags: PF\noffset 0\nmagic {header.hex()}\nmask ff\n")
    worker = Peer(run).start(before=["unshare", "-m", "sh", "-c", 'mount --bind fs /proc/sys/fs; exec "$@"', "sh"])
    try:
        assert run("submit", "--", "./riscv").returncode == verdict
        if state == "disabled":
            assert "built for linux/riscv64" in refusal(run, "run", "--platform", "linux", "--", "./riscv")
            assert "emulator" in refusal(run, "run", "--", "./riscv")
        assert "riscv64 requested" in refusal(run, "submit", "--platform", "riscv64", "--", "./riscv")
    finally:
        worker.end()


def test_a_worker_in_a_container_finds_the_emulator_of_its_host(run):
    if missing("own_binfmt"):
        pytest.skip("needs binfmt_misc in a user namespace")
    start = b"\x7fELF\2\1\1".ljust(16, b"\0") + b"\2\0"
    for name, machine in (("riscv", b"\xf3"), ("power", b"\x15")):
        (run.work / name).write_bytes((start + machine).ljust(64, b"\0"))
        (run.work / name).chmod(0o755)
    magic = "".join(f"\\x{byte:02x}" for byte in start + b"\xf3\0")
    (run.base / "handler").write_text(f":riscv:M::{magic}::/bin/echo:F")
    container = """mkdir list; mount -t binfmt_misc none list; cat handler > list/register
                   mount -t tmpfs none /proc/sys/fs; exec env --ignore-signal=CHLD "$@" """
    worker = Peer(run).start(before=["unshare", "-rm", "sh", "-ec", container, "sh"])
    try:
        done = run("run", "--", "./riscv", "emulated")
        assert done.stdout.endswith(b"/riscv emulated\n"), done.stderr
        assert "built for linux/ppc64le" in refusal(run, "run", "--", "./power")
    finally:
        worker.end()


def make_environment(root, platform):
    subprocess.run(["/usr/bin/python3", "-m", "venv", "--without-pip", root], check=True)
    [site] = root.glob("lib/*/site-packages")
    (site / "fast.py").write_text(f"print({platform!r})\n")
    info = site / "fast-1.0.dist-info"
    info.mkdir()
    (info / "METADATA").write_text("Metadata-Version: 2.1\nName: fast\nVersion: 1.0\n")
    (info / "WHEEL").write_text(f"Wheel-Version: 1.0\nTag: cp311-cp311-{platform}\n")
    (info / "RECORD").write_text(f"fast.py,sha256={platform},1\n")


@pytest.mark.skipif(os.uname().machine != "x86_64", reason="needs the i686 personality")
def test_an_environment_of_another_platform_is_refused_with_commands_that_work(run):
    make_environment(run.work / ".venv", "linux_x86_64")
    make_environment(run.base / "remote" / "fast", "linux_i686")
    for name in ("pyproject.toml", "uv.lock"):
        (run.work / name).touch()
    run.write_config(f'mdns = false\nlisten = "127.0.0.1:0"\nenvironments = ["{run.work}/fast"]\n')
    require("mount_namespace")
    elsewhere = 'mount --bind remote work; exec setarch i686 "$@"'
    worker = Peer(run).start(before=["unshare", "-m", "sh", "-c", elsewhere, "sh"])
    try:
        text = refusal(run, "run", "--name", "two words", "--", ".venv/bin/python", "-m", "fast")
        assert "is built for linux/x86_64, but the machine is linux/i686" in text
        on_worker, with_uv = (line[4:].strip() for line in text.splitlines() if "gpl run" in line)
        assert run.bash(on_worker).stdout == b"linux_i686\n"
        assert with_uv == "gpl run --name 'two words' --environment none -- uv run --isolated --locked python -m fast"
    finally:
        worker.end()
