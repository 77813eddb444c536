"""gpl dev, with a real ssh and sshd."""
import json

import pytest
from conftest import eventually
from locked_projects import FAKE_UV, PROJECT, write_files
from members import ok, refused
from pythons import Venv
from sessions import Session, new_project, session_site, sh, write_wheel
from system_worker import private_system


@pytest.fixture(scope="module")
def site(gpl):
    with session_site(gpl) as hosts:
        yield hosts


@pytest.fixture
def laptop(site):
    new_project(site[0], "mkdir src; for name in a b c src/d; do echo first > $name; done; echo '*.log' > .gplignore")
    return site[0]


def test_a_login_has_the_jobs_directory_gpus_and_python_despite_start_up_files(site, laptop):
    sh(site[3], "echo 'export PATH=/usr/bin:/bin CUDA_VISIBLE_DEVICES=7' > ~/.bashrc")
    venv = Venv(laptop.home / "venv").install("base", "2")
    tool = venv.root / "bin/tool"
    tool.write_text(f"#!{venv.root}/bin/python\nimport base, extra\nprint(base.version, extra.version)\n")
    tool.chmod(0o755)
    write_wheel(laptop.work, "extra")
    with Session(laptop, "--gpus", "1", env=venv.active(laptop)) as session:
        cards = ok(laptop, "exec", session.job, "printenv", "CUDA_VISIBLE_DEVICES")
        script = "echo $(cat a) $CUDA_VISIBLE_DEVICES $(tool)"
        assert session("pip -q install --no-index *.whl; " + script) == f"first {cards} 2 1"
        screen = session("-tt", input=f"cd src\ncd ..; {script}; exit\n".encode())
        assert f"first {cards} 2 1" in screen and "dev.gpl:./src$" in screen
        assert session.ssh("exit 3").returncode == 3
        message = refused(laptop, "run", "--on", "gpu", "--", "tool", env=venv.active(laptop))
        assert "No module named 'extra'" in message


def test_a_session_is_found_again_and_ssh_config_changes_only_on_request(laptop):
    sh(laptop, "mkdir ~/.ssh; printf 'Host *\\n  User other\\n' > ~/kept; ln -s ../kept ~/.ssh/config")
    with Session(laptop) as session:
        assert (laptop.home / "kept").read_text() == "Host *\n  User other\n"
        for _ in range(2):
            assert Session(laptop, "--edit-ssh-config").job == session.job
        assert (laptop.home / "kept").read_text().count("Include") == 1
        assert sh(laptop, "echo get a copy | sftp -b - dev.gpl >&2; cat copy") == "first"
        assert "Run the command there" in refused(laptop, "dev", "--sync", cwd=laptop.work / "src", code=2)
    done = session.ssh("true")
    assert done.returncode == 255 and b"the session has ended" in done.stderr


def test_a_session_that_is_still_ending_is_replaced(laptop):
    first = Session(laptop, "--grace", "1s")
    first("trap '' TERM; sleep 60 >/dev/null 2>&1 &")
    ok(laptop, "cancel", first.job)
    with Session(laptop) as second:
        assert second.job != first.job


def test_a_session_is_found_through_a_route_that_is_another_owner(site):
    login, gpu = site[2:]
    with Session(login) as session:
        eventually(lambda: gpu("status", session.job).returncode == 0, what="that the other peer has the job")
        assert Session(login, "--peers", gpu.host.v4).job == session.job


def test_neither_another_member_nor_another_user_of_the_worker_can_enter(site, laptop):
    _, other, _, gpu = site
    with Session(laptop, "--on", "gpu") as session:
        assert "another user" in refused(other, "__dev", "proxy", session.job)
        assert "another user" in refused(other, "dev", "--from", session.job, code=125)
        port = ok(laptop, "exec", session.job, "printenv", "GPL_PORT")
        assert sh(gpu, f"ss -Htln sport = {port}").split()[3::5] == [f"127.0.0.1:{port}"]
        script = (f"ssh-keygen -q -t ed25519 -N '' -f ~/own; mkdir ~/.ssh; cp ~/own.pub ~/.ssh/authorized_keys; "
                  f"ssh -F none -i ~/own -o StrictHostKeyChecking=no -p {port} lab@127.0.0.1 true")
        assert b"Permission denied (publickey)" in gpu.bash(script).stderr


def test_sync_sends_edits_and_deletions_but_keeps_what_was_edited_in_the_session(laptop):
    with Session(laptop) as session:
        session("touch -r b time; echo there > b; touch -r time b; rm time; echo there > c")
        sh(laptop, "echo second > a; echo here > b; rm -r c src; touch skipped.log")
        with session.syncing() as expect:
            expect("b is not synced")
            expect("c stays in the session")
            assert "already running" in refused(laptop, "dev", "--sync")
            sh(laptop, "mkdir -p ../src/new; cd ../src; echo 'echo ran' > 'new/$(x) y'; chmod +x new/*; "
                       "ln -s ../a link; cd -; mv ../src .")
            expect("src/new/$(x) y")
            assert session("ls; cat src/link b c; src/new/*").split() == "a b c src second there there ran".split()
        session("echo third > a")
    sh(laptop, "rm -r src")
    message = refused(laptop, "get", "dev")
    assert f"b.gpl-{session.job}" in message
    backup = message.split("replaced files are in ")[1].splitlines()[0]
    assert sh(laptop, f"cd {backup}; grep -r .") == "a:second"
    assert sh(laptop, "cat a b b.gpl-* c; test ! -e src").split() == ["third", "here", "there", "there"]


def test_a_downloaded_file_can_be_edited_further_but_its_deletion_stays_local(laptop):
    with Session(laptop) as session:
        session("echo there > a; echo weights > model")
        ok(laptop, "get", "dev")
        sh(laptop, "echo here >> a")
        with session.syncing() as expect:
            expect("synced a")
            sh(laptop, "rm model b")
            expect("synced b")
        assert session("cat a model; test ! -e b").split() == ["there", "here", "weights"]


def test_from_opens_the_failed_task_with_its_old_files_and_its_checkpoint(laptop):
    job = ok(laptop, "submit", "--each-line", "-", "--checkpoint", "ckpt", "--env", "RATE=3", "--", "sh", "-c",
             'mkdir -p ckpt; echo "saved-$0" > ckpt/state; [ "$0" = good ]', input=b"good\nbad\n")
    refused(laptop, "wait", job)
    sh(laptop, "echo fixed > a")
    assert "--stage cannot be combined" in refused(laptop, "dev", "--from", job, "--stage", "a", code=2)
    with Session(laptop, "--from", job, "--gpus", "1") as session:
        assert session("echo $(cat a ckpt/state) $RATE $GPL_TASK_LINE $GPL_PEER") == "first saved-bad 3 bad gpu"
        with session.syncing() as expect:
            expect("synced a")
        assert session("cat a") == "fixed"


@pytest.mark.parametrize("options", [(), ("--checkpoint", ".")])
def test_from_has_the_files_as_the_failed_job_left_them(laptop, options):
    sh(laptop, "mkdir -p logs; echo 0 | tee logs/kept > gone")
    job = ok(laptop, "submit", *options, "--", "sh", "-c", "echo 1 | tee a > logs/new; rm gone; false")
    refused(laptop, "wait", job)
    with Session(laptop, "--from", job) as session:
        assert session("cat a logs/kept logs/new; test ! -e gone").split() == ["1", "0", "1"]
    assert ok(laptop, "ls", session.job) == ""


def test_from_has_the_values_of_a_grid_task(laptop):
    job = ok(laptop, "submit", "--grid", "x=good,bad", "--", "test", "{x}", "=", "good")
    refused(laptop, "wait", job)
    assert "ran: test bad" in laptop("dev", "--from", job, text=True).stderr
    with Session(laptop, "--from", job) as session:
        assert session("echo $GPL_GRID_X") == "bad"


def test_get_keeps_a_local_edit_that_a_session_from_an_older_job_never_had(laptop):
    job = ok(laptop, "submit", "--", "false")
    refused(laptop, "wait", job)
    sh(laptop, "sleep 0.02; echo here > a")
    with Session(laptop, "--from", job) as session:
        session("echo there | tee a b")
        assert f"a.gpl-{session.job}" in refused(laptop, "get", session.job)
    assert sh(laptop, "cat a a.gpl-* b").split() == ["here", "there", "there"]


def test_sync_comes_to_rest_if_its_own_output_is_in_the_project(laptop):
    log = laptop.work / "nohup.out"
    with Session(laptop) as session, open(log, "wb") as file:
        process = laptop.start("dev", "--sync", stdout=file, stderr=file)
        try:
            eventually(lambda: "synced nohup.out" in log.read_text(), 30)
            eventually(lambda: session("cat nohup.out; sleep 0.2") == log.read_text().strip(), 30)
        finally:
            process.terminate()
            process.wait()


def test_sync_does_not_send_the_local_environment_of_a_lock_file(site, laptop):
    write_files(site[3].bin, {"uv": FAKE_UV}, 0o755)
    write_files(laptop.work, {**PROJECT, ".venv/local": ""})
    with Session(laptop, "--on", "gpu", "--environment", "uv.lock") as session:
        (laptop.work / ".venv/local").write_text("changed")
        sh(laptop, "echo second > a")
        with session.syncing() as expect:
            expect("synced")
        assert session("cat a; test ! -e .venv/local") == "second"


def test_tmux_and_sync_continue_after_a_restart_of_the_worker(site, laptop):
    gpu = site[3]
    with Session(laptop, "--on", "gpu") as session, session.syncing() as expect:
        session("tmux new -d -s kept")
        gpu.worker.kill()
        gpu.worker.wait()
        sh(laptop, "echo second > a")
        gpu.work_on()
        expect("synced a")
        session("tmux send-keys -t kept 'echo $(cat a) $(command -v python)' Enter")
        eventually(lambda: f"second {gpu.tmp}" in session("tmux capture-pane -pJ -t kept"))


@pytest.mark.parametrize("words, message", [
    (["--name", "a\nProxyCommand x"], "cannot name a session"), (["--name", "last"], "cannot name a session"),
    (["--sync", "--no-stage"], "cannot be combined"),
    (["--", "bash"], "unexpected argument")])
def test_bad_options_are_refused(laptop, words, message):
    assert message in refused(laptop, "dev", *words, code=2)


def test_a_session_runs_under_its_owners_account_on_the_system_worker(gpl, tmp_path):
    with private_system(tmp_path, gpl) as system:
        system.output("install payload /usr/bin/gpl\nuseradd --system --user-group --home-dir /var/lib/gpl gpl")
        system.configure_worker()
        system.add_user("ana")
        system.add_user("bob")
        system.start_worker()
        started = json.loads(system.output("mkdir ~/p; cd ~/p; gpl dev --json --quiet --edit-ssh-config", "ana"))
        user, private = system.output("ssh -qtt dev.gpl 'id -un; echo $GPL_SESSION'", "ana").split()
        assert user.startswith("gpl-")
        for attempt in (f"ls {private}", f"gpl run -- ls {private}", f"gpl exec {started['job']} true"):
            assert system.run(attempt, "bob")[0] != 0
        system.output("mv /usr/sbin/sshd /usr/sbin/gone")
        code, output = system.run("gpl dev --name second 2>&1", "ana")[:2]
        assert code == 1 and "Install openssh-server" in output
