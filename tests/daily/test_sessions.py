"""Real programs in a session of `gpl dev`, through a dropped link and a restart of the worker."""
import os
import subprocess

import pytest
from conftest import eventually
from sessions import Session, new_project, session_site, sh


@pytest.fixture(scope="module")
def site(gpl):
    with session_site(gpl) as hosts:
        new_project(hosts[0], "echo first > file")
        yield hosts


def editor_responds(laptop):
    """Requests code-server's page through a SOCKS proxy, as VS Code reaches its server."""
    page = sh(laptop, "ssh -fMN -S ~/control -D 1080 -o ExitOnForwardFailure=yes dev.gpl >/dev/null 2>&1; "
                      "curl -sL --socks5 127.0.0.1:1080 http://127.0.0.1:8080/ || true; "
                      "ssh -S ~/control -O exit dev.gpl")
    return "workbench" in page


def check_tools(laptop, session):
    sh(laptop, "head -c 5000000 /dev/urandom > ~/sent; rsync ~/sent dev.gpl:; "
               "echo get sent ~/back | sftp -b - dev.gpl; cmp ~/sent ~/back; scp dev.gpl:sent ~/back")
    eventually(lambda: editor_responds(laptop), 120)
    return session("tmux list-panes -aF '#{pane_pid}'; kill -0 $(cat pid) && cat pid")


def test_everyday_tools_outlast_a_dropped_link_and_a_restart(site):
    laptop, _, _, gpu = site
    editor = gpu.base / "editor"
    editor.mkdir()
    subprocess.run(["nsenter", "-t", str(gpu.holder.pid), "-m", "mount", "--bind", os.environ["GPL_EDITOR_ENV"],
                    editor], check=True)
    with Session(laptop, "--gpus", "1", "--edit-ssh-config") as session, session.syncing() as expect:
        # The session's user may be unable to read the path that is compiled into OpenSSL.
        session(f"tmux new -d; export OPENSSL_CONF={editor}/ssl/openssl.cnf; "
                f"nohup {editor}/bin/node {editor}/share/code-server --auth none --disable-telemetry "
                "--disable-update-check --bind-addr 127.0.0.1:8080 >editor.log 2>&1 & echo $! > pid")
        processes = check_tools(laptop, session)

        laptop.net.pull_cable(laptop.host)
        sh(laptop, "echo offline > file")
        expect("not syncing", seconds=120)
        laptop.net.plug_cable(laptop.host)
        expect("synced file", seconds=120)
        assert check_tools(laptop, session) == processes

        gpu.stop()
        gpu.work_on()
        assert check_tools(laptop, session) == processes
        sh(laptop, "echo restarted >> file")
        expect("synced file", 2)
        assert session("cat file").split() == ["offline", "restarted"]


@pytest.mark.parametrize("shell, file", [("zsh", ".zshrc"), ("fish", ".config/fish/config.fish")])
def test_other_shells_read_their_files_and_keep_the_jobs_python(site, shell, file):
    laptop, _, _, gpu = site
    sh(gpu, f"mkdir -p ~/.config/fish; echo 'export PATH=/usr/bin:/bin MINE=read' > ~/{file}")
    with Session(laptop, "--on", "gpu", "--env", f"SHELL=/usr/bin/{shell}") as session:
        assert f"read\n{gpu.tmp}" in session("$SHELL -ic 'echo $MINE; command -v python3'")
