"""The shells that editors start in a session, and logins that fail."""
import json

import pytest
from machines import machines
from members import ok, refused
from sessions import Session, session_site, sh


@pytest.fixture(scope="module")
def site(gpl):
    with session_site(gpl) as hosts:
        yield hosts


def test_every_form_of_login_shell_keeps_the_sessions_gpu_and_python(site):
    sh(site[3], "echo 'export PATH=/usr/bin:/bin CUDA_VISIBLE_DEVICES=7' | tee ~/.bashrc ~/.profile")
    script = "'echo $CUDA_VISIBLE_DEVICES $(command -v python3) $0' -l"
    with Session(site[0], "--gpus", "1") as session:
        expected = session(f"sh -c {script}")
        for options in ("-i -l -c", "-ilc", "-lc", "--login -c", "-o pipefail -lic"):
            assert session(f"$SHELL {options} {script}").splitlines()[-1] == expected, options


def test_a_session_without_terminals_warns_and_only_a_new_one_without_logins_is_cancelled(site):
    laptop, gpu = site[0], site[3]
    sh(gpu, "echo '[ ! -t 0 ] || exit 1' > ~/.bashrc")
    done = laptop("dev", "--on", "gpu", "--json")
    assert done.returncode == 0 and b"a login with a terminal failed" in done.stderr
    sh(gpu, "echo 'exit 1' > ~/.bashrc")
    job = str(json.loads(done.stdout)["job"])
    assert f"'gpl cancel {job}' ends it" in refused(laptop, "dev")
    ok(laptop, "cancel", "--wait", job)
    message = refused(laptop, "dev", "--on", "gpu")
    assert "| Accepted publickey" in message and "is cancelled" in message


@pytest.mark.parametrize("check_code", [0, 1])
def test_penalties_are_turned_off_if_sshd_accepts_the_option(gpl, check_code):
    with machines(gpl, 1) as (machine,):
        (machine.work / "sshd").write_text(f'#!/bin/sh\n[ $1 != -t ] || exit {check_code}\necho "$@"\n')
        sh(machine, "chmod +x sshd; mount --bind sshd /usr/sbin/sshd")
        machine.env["GPL_SESSION"] = str(machine.work / "session")
        arguments = machine("__dev", "host", "dev").stdout
        assert arguments.startswith(b"-D") and (b"PerSourcePenalties=no" in arguments) == (check_code == 0)
