"""An ordinary user types the README's commands in order, on one machine with nothing set up."""
import pathlib
import re
import shutil
import socket
import subprocess

from conftest import NOBODY, as_nobody, require
from empty_servers import provide
from fake_gpus import FakeGpus
from test_docs import CODE_BLOCK, EXAMPLES, README, commands_in


def readme_commands():
    """.ci/run types the build, the test copies the project, and `gpl init` names other machines."""
    code = "".join(map(commands_in, CODE_BLOCK.finditer(README.read_text().partition("## Performance")[0])))
    return [line for line in code.replace("\\\n", "").splitlines()
            if not line.startswith(("scripts/build", "cp -r docs/", "gpl init ssh://"))]


def as_ordinary_user(run):
    """sshd refuses the account nobody, so its user ID gets another name in a private /etc/passwd."""
    if not as_nobody():
        return []
    require("mount_namespace")
    passwd = run.base / "passwd"
    passwd.write_text(f"ana:x:{NOBODY}:{NOBODY}::{run.home}:/bin/sh\n" + pathlib.Path("/etc/passwd").read_text())
    return ["unshare", "--mount", "sh", "-c", 'mount --bind "$0" /etc/passwd && exec "$@"', passwd, *as_nobody()]


def await_output(process, pattern):
    seen = []
    for line in process.stdout:
        seen.append(line.decode())
        if found := re.search(pattern, seen[-1]):
            return found
    raise AssertionError("".join(seen))


def test_every_command_works(run):
    provide(run.bin, sbatch="exit 1")  # Slurm's packages may be installed.
    FakeGpus(run, 1)
    (run.config / "gpl/gpl.toml").unlink()
    (run.config / "gpl").rmdir()
    shutil.copytree(EXAMPLES.parent / "classifier", run.work, dirs_exist_ok=True)
    user = as_ordinary_user(run)
    run.give_to_nobody()
    with socket.create_server(("127.0.0.1", 0)) as free:
        port = free.getsockname()[1]
    lines = [line.replace("8000", str(port)) for line in readme_commands()]
    assert len(lines) >= 10
    script = []
    for line in lines:
        if not line.startswith(("gpl dev", "gpl forward", "gpl web")):
            script.append(line)
            continue
        done = run.command(*user, "bash", "-exc", "\n".join(script))
        assert done.returncode == 0, done.stderr.decode()
        script.clear()
        words = line.partition("#")[0].split()[1:]
        process = run.start(*words, *(["--port", "0"] if words == ["web"] else []), command=user,
                            stderr=subprocess.STDOUT)
        if words[0] == "dev":
            await_output(process, "ssh dev.gpl")
            assert b"cuda:0" in run.command(*user, run.gpl, "status").stdout
        else:
            address = await_output(process, r"(?:127.0.0.1|localhost):(\d+)")
            fetch = (f"import http.client; c = http.client.HTTPConnection('127.0.0.1', {address[1]}); "
                     "c.request('GET', '/'); c.getresponse()")
            assert run.command(*user, "python3", "-c", fetch).returncode == 0
        process.terminate()
        process.wait()
    assert script == []
    assert (run.work / "out/metrics.csv").read_text().endswith("3,0.3360,0.855\n")
    assert run.command(*user, run.gpl, "leave", "--end-jobs").returncode == 0
