"""--peers ssh://HOST and gpl peers add, against a real sshd."""
import contextlib
import filecmp
import os
import select
import signal
import types

import pytest
from cluster import numbered, numbers, own_words
from conftest import eventually
from gates import Gate
from machines import machines
from members import listed, ok, refused
from pythons import Venv
from services import wait_for
from sshd import Sshd, allow_only_ssh, client_directory, make_key

OLD_GPL = "echo unknown command >&2; exit 2"


def write_script(path, text):
    path.parent.mkdir(parents=True, exist_ok=True)
    path.write_text(f"#!/bin/sh\n{text}\n")
    path.chmod(0o755)


@pytest.fixture(scope="module")
def site(gpl):
    """The laptop reaches only the sshd of login. `gpl peers add` has made node a worker. spare has no gpl."""
    with machines(gpl, 4, names=["laptop", "login", "node", "spare"]) as (laptop, login, node, spare):
        for machine in (login, node, spare):
            machine.hide(laptop)
        for machine in (node, spare):
            (machine.bin / "gpl").unlink()
            machine.env["PATH"] = f"{machine.bin}:/usr/bin:/bin"
        login.work_on()
        sshd = Sshd(login, "MaxSessions 3").admit(laptop)
        node_sshd, spare_sshd = (Sshd(machine).admit(laptop, "ProxyJump login") for machine in (node, spare))
        for server in (sshd, node_sshd):
            server.profile.write_text("echo Welcome; printf 'no newline'; echo 'module: not found' >&2\n")
        allow_only_ssh(laptop, login)
        laptop.env["GPL_PEERS"] = "ssh://login"
        ok(laptop, "peers", "add", "ssh://node")
        yield types.SimpleNamespace(laptop=laptop, login=login, node=node, spare=spare, sshd=sshd,
                                    node_sshd=node_sshd, spare_sshd=spare_sshd)


@pytest.fixture
def laptop(site):
    return site.laptop


@pytest.fixture
def spare(site):
    yield site.spare
    site.spare_sshd.profile.write_text("")
    site.spare.bash(f"rm -rf {site.spare.bin}/* {site.spare.home}/.local", check=True)


def python(machine):
    return ["env", f"PYTHONPATH={ok(machine, 'python', '--path')}", "/usr/bin/python3", "-c"]


def test_a_job_on_another_machine_gets_its_files_and_returns_its_results(laptop):
    data = os.urandom(3_000_000)
    (laptop.work / "input").write_bytes(data)
    done = laptop("run", "--on", "node", "--out", "copy", "--", "sh", "-c", "cp input copy; hostname | tee x; exit 3")
    assert (done.returncode, done.stdout) == (3, b"node\n") and own_words(done.stderr), done.stderr
    assert (laptop.work / "copy").read_bytes() == data
    assert ok(laptop, "logs", "last") == "node"
    ok(laptop, "get", "last")
    for name in ("input", "copy", "x"):
        (laptop.work / name).unlink()


def test_a_job_belongs_to_the_account_on_the_host(site, laptop):
    (laptop.home / "set").mkdir()
    (laptop.home / "set/file").write_text("data")
    job = ok(laptop, "submit", "--on", "node", "--data", laptop.home / "set", "--", "sh", "-c", "echo up; sleep 60")
    eventually(lambda: ok(laptop, "logs", job) == "up")
    assert ok(laptop, "exec", job, "--", "hostname") == "node"
    assert "set" in ok(laptop, "data", "ls")
    assert site.login.told("status", "last")["jobs"][0]["job"] == int(job)
    ok(laptop, "cancel", job)


@pytest.mark.parametrize("worker", ["login", "node"])
def test_editable_sources_are_sent_even_if_the_host_has_the_same_environment(site, laptop, worker):
    source = laptop.home / f"source-{worker}"
    source.mkdir()
    (source / "mine.py").write_text("print('from the laptop')\n")
    venv = Venv(site.login.home / f"venv-{worker}").install_editable("mine", source, {"mine.pth": f"{source}\n"})
    output = ok(laptop, "run", "--on", worker, "--", "python", "-c", "import mine", env=venv.active(laptop))
    assert output == "from the laptop"


def test_commands_share_one_connection(site, laptop):
    ok(laptop, "status")
    before = site.sshd.logins()
    for command in ("status", "peers", "members", "usage"):
        ok(laptop, command)
    assert ok(laptop, "call", "--on", "node", "math:sqrt", "16") == "4.0"
    assert site.sshd.logins() == before


def test_more_commands_than_sessions_can_run_at_once(site, laptop):
    job = ok(laptop, "submit", "--", "sleep", "60")
    before = site.sshd.sessions()
    waiting = [laptop.start("wait", job) for _ in range(4)]
    eventually(lambda: site.sshd.sessions() == before + 4)
    ok(laptop, "cancel", job)
    for process in waiting:
        process.communicate(timeout=30)
    assert {process.returncode for process in waiting} == {site.login("wait", job).returncode}


def test_the_users_own_shared_connection_is_used(site, laptop):
    site.sshd.admit(laptop, f"ControlPath {laptop.base}/own", "RequestTTY force", "RemoteCommand false", alias="own")
    laptop.bash("ssh -fNM own > /dev/null 2>&1", check=True)
    before = site.sshd.logins()
    ok(laptop, "status", "--peers", "ssh://root@own:22")
    assert site.sshd.logins() == before


def test_a_run_resumes_after_the_link_drops(site, laptop):
    gate = Gate(site.node, "dropped")
    process = laptop.start("run", "--on", "node", "--", "sh", "-c", f"({numbered(100, 0.01)}); {gate.wait}; exit 7")
    first = process.stdout.readline()
    before = site.sshd.logins()
    site.sshd.drop_connections()
    gate.open()
    rest, errors = process.communicate(timeout=60)
    assert (process.returncode, first + rest) == (7, numbers(0, 100)) and own_words(errors), errors
    assert site.sshd.logins() == before + 1


def test_a_run_resumes_after_the_link_goes_silent(site, laptop):
    site.sshd.admit(laptop, "ServerAliveInterval 1", "ServerAliveCountMax 1", alias="impatient")
    process = laptop.start("run", "--peers", "ssh://impatient", "--", "sh", "-c", numbered(100, 0.01))
    first = process.stdout.readline()
    port = site.sshd.log.read_text().rsplit("Accepted publickey", 1)[1].split(" port ")[1].split()[0]
    site.login.host.drop("output", "tcp dport", port)
    rest, errors = process.communicate(timeout=60)
    assert (process.returncode, first + rest) == (0, numbers(0, 100)), errors


def test_a_run_resumes_after_the_peer_restarts(site, laptop):
    process = laptop.start("run", "--on", "node", "--", "sh", "-c", numbered(100, 0.01))
    first = process.stdout.readline()
    ok(site.login, "worker", "restart")
    rest, errors = process.communicate(timeout=60)
    assert (process.returncode, first + rest) == (0, numbers(0, 100)), errors


def test_ctrl_c_cancels_the_job_and_spares_the_connection_through_a_jump_host(site, laptop):
    site.sshd.admit(laptop, "ProxyJump login", alias="inner")
    process = laptop.start("run", "--peers", "ssh://inner", "--", "sh", "-c", "echo up; sleep 60",
                           start_new_session=True)
    assert process.stdout.readline() == b"up\n"
    before = site.sshd.logins()
    os.killpg(process.pid, signal.SIGINT)
    process.communicate(timeout=30)
    eventually(lambda: laptop.told("status", "--peers", "ssh://inner", "last")["jobs"][0]["state"] != "running")
    assert site.sshd.logins() == before


@contextlib.contextmanager
def on_terminal(machine, *command):
    """Yields expect(text, reply), which waits for the text and then types the reply."""
    master, slave = os.openpty()
    process = machine.host.start("setsid", "--ctty", *command, env=machine.env, cwd=machine.work,
                                 stdin=slave, stdout=slave, stderr=slave)

    def expect(text, reply=b""):
        seen = b""
        while text not in seen:
            assert select.select([master], [], [], 30)[0], seen
            seen += os.read(master, 1)
        os.write(master, reply)
    try:
        yield expect
        assert process.wait(timeout=30) == 0
    finally:
        os.close(master)
        os.close(slave)


@pytest.fixture
def passphrase(site, laptop):
    """The server accepts only a key with a passphrase from now on. Yields what to type."""
    key = client_directory(laptop) / "locked"
    site.sshd.admit(laptop, f"IdentityFile {key}", alias="locked")
    before = site.sshd.authorized_keys.read_text()
    site.sshd.authorized_keys.write_text(make_key(key, "secret"))
    site.sshd.drop_connections()
    yield b"secret\n"
    site.sshd.authorized_keys.write_text(before)


@pytest.mark.parametrize("option", ["--stdin", "-t"])
def test_ssh_prompts_again_after_a_drop_and_the_job_does_not_get_the_reply(site, laptop, passphrase, option):
    gate = site.login.home / f"gate{option}"
    script = f'echo up; until [ -e {gate} ]; do sleep 0.05; done; echo back; read line; echo "<$line>"'
    with on_terminal(laptop, "gpl", "run", "--peers", "ssh://locked", option, "--", "sh", "-c", script) as expect:
        expect(b"passphrase", passphrase)
        expect(b"up\r")
        site.sshd.drop_connections()
        expect(b"passphrase", passphrase)
        gate.touch()
        expect(b"back\r", b"input\n")
        expect(b"<input>")


def test_python_prompts_and_calls_a_function(laptop, passphrase):
    script = """
import gpulayer, socket
@gpulayer.function(on="node", peers="ssh://locked")
def where():
    return socket.gethostname()
print("ran on", where.remote())
"""
    with on_terminal(laptop, *python(laptop), script) as expect:
        expect(b"passphrase", passphrase)
        expect(b"ran on node")


def test_python_streams_from_a_function_and_an_actor(laptop):
    (laptop.work / "streams.py").write_text("""
import gpulayer
class Source:
    async def items(self, count):
        for n in range(count): yield n
if __name__ == "__main__":
    print(sum(gpulayer.function(iter, on="node").stream(range(1000))))
    print(sum(gpulayer.actor(Source, on="node", concurrency=2).remote().items.stream(1000)))
""")
    done = laptop.command(*python(laptop)[:-1], "streams.py", start_new_session=True)
    assert (done.returncode, done.stdout) == (0, b"499500\n" * 2), done.stderr


def test_ctrl_c_at_the_prompt_ends_ssh_and_restores_the_terminal(laptop, passphrase):
    script = "trap : INT; gpl status --peers ssh://locked; until stty -a | grep -q ' echo '; do sleep 0.05; done"
    with on_terminal(laptop, "sh", "-c", script) as expect:
        expect(b"passphrase", b"\x03")


def test_a_failed_login_is_not_repeated(site, laptop, passphrase):
    before = site.sshd.log.read_text().count("Connection from")
    assert "Permission denied" in refused(laptop, "run", "--", "true", code=125)
    assert site.sshd.log.read_text().count("Connection from") == before + 1


SERVER = ["python3", "-c", """
import os, socket
server, kept = socket.create_server(("127.0.0.1", int(os.environ["PORT"]))), []
print("up", flush=True)
while True:
    kept.append(server.accept()[0])
    kept[-1].send(socket.gethostname().encode())
"""]


def test_a_forward_carries_all_connections_to_all_workers_in_one_session(site, laptop):
    cpus = site.login.told("devices")["host"]["cpus"]
    ok(laptop, "serve", "--name", "names", "--replicas", 2, "--cpus", cpus, "--", *SERVER)
    wait_for(site.login, "names", ready=2)  # gpl serve returns when the first replica is ready.
    before = site.sshd.sessions()
    done = laptop.command(*python(laptop), """
import gpulayer, socket
with gpulayer.forward("names", peers="ssh://login") as end:
    connections = [socket.create_connection((end.host, end.port)) for _ in range(40)]
    print(*sorted({each.recv(9).decode() for each in connections}))
end.job.cancel()
""", env={"GPL_PEERS": ""}, start_new_session=True)
    assert (done.returncode, done.stdout) == (0, b"login node\n"), done.stderr
    assert site.sshd.sessions() == before + 3  # routes, tunnels and cancel


def test_a_forwarded_port_works_again_after_the_link_drops(site, laptop):
    def ask():
        return laptop.bash("head -c 4 < /dev/tcp/127.0.0.1/8000").stdout
    process = laptop.start("run", "--on", "node", "--forward", "8000", "--", *SERVER)
    assert process.stdout.readline() == b"up\n"
    assert ask() == b"node"
    site.sshd.drop_connections()
    assert ask() == b"node"
    process.terminate()
    process.communicate(timeout=30)


def test_the_same_configuration_serves_a_client_and_a_worker(site, laptop):
    for machine in (laptop, site.node):
        machine.write_config('peers = ["ssh://broken", "ssh://login"]\n')
    site.sshd.admit(laptop, "ProxyCommand false", alias="broken")
    ok(site.node, "worker", "restart")
    for machine in (laptop, site.node):
        assert sorted(ok(machine, "peers", "--quiet", env={"GPL_PEERS": ""}).split()) == ["login", "node"]
        machine.write_config("")


def test_completion_uses_only_an_open_connection(site, laptop):
    site.sshd.admit(laptop, alias="fresh")
    env = {"GPL_PEERS": "ssh://fresh"}
    assert ok(laptop, "complete", "peers", "drain", "n", env=env) == ""
    ok(laptop, "status", env=env)
    assert "node" in ok(laptop, "complete", "peers", "drain", "n", env=env)


def test_drain_does_not_default_to_the_host(laptop):
    assert "name the peer" in refused(laptop, "peers", "drain", code=2)


def test_errors_say_what_the_host_lacks(laptop, spare):
    def error():
        return refused(laptop, "status", "--peers", "ssh://spare", code=125)
    assert "gpl is not installed there" in error()
    write_script(spare.bin / "gpl", OLD_GPL)
    assert f"{spare.bin}/gpl there is too old" in error()
    write_script(spare.home / ".local/bin/gpl", f'exec {spare.gpl} "$@"')
    assert "no worker or coordinator is running on spare. Run 'gpl worker --detach'" in error()


@pytest.mark.parametrize("shell", ["bash", "zsh", "fish"])
def test_the_login_shell_does_not_matter(site, laptop, spare, shell):
    site.spare_sshd.profile.write_text(f'exec {shell} "$@"\n')
    assert "gpl is not installed there" in refused(laptop, "status", "--peers", "ssh://spare", code=125)


def test_the_login_node_that_runs_the_peer_is_named(site, laptop, spare):
    (spare.bin / "gpl").symlink_to(spare.gpl)
    identity = spare.base / "identity"
    identity.write_text("a" * 32)
    spare.bash(f"for file in /etc/machine-id /proc/sys/kernel/random/boot_id; do mount --bind {identity} $file; done")
    site.spare_sshd.profile.write_text(f"export XDG_STATE_HOME={site.login.state}\n")
    assert "use ssh://login" in refused(laptop, "status", "--peers", "ssh://spare", code=125)


def test_an_added_machine_has_the_binary_and_no_cluster_key(site, laptop):
    [copy] = (site.node.home / ".local/bin").iterdir()
    assert copy.name == "gpl" and filecmp.cmp(copy, laptop.gpl, shallow=False)
    assert ("node", "machine", "worker") in [row[:3] for row in listed(laptop)]
    assert not (site.node.config / "gpl/cluster.key").exists()


def test_adding_a_peer_again_only_starts_its_worker(site, laptop):
    before = listed(laptop)
    assert "already a peer" in refused(laptop, "peers", "add", "ssh://node", code=0)
    ok(site.node, "worker", "stop")
    assert "added node" in refused(laptop, "peers", "add", "ssh://node", code=0)
    assert listed(laptop) == before


@pytest.mark.parametrize("program, script, message", [
    ("bin/uname", '[ $1 = -n ] && echo spare || echo Darwin arm64', "spare runs Darwin arm64"),
    ("bin/cat", "head -c 1000", "wrong hash"),
    ("home/.local/bin/gpl", OLD_GPL, "does not run. Remove it")])
def test_a_failed_installation_leaves_no_file(laptop, spare, program, script, message):
    write_script(spare.base / program, script)
    assert message in refused(laptop, "peers", "add", "ssh://spare")
    assert set(spare.home.glob(".local/bin/*")) <= {spare.base / program}


def test_adding_can_be_repeated_after_the_worker_failed_to_start(laptop, spare):
    (spare.bin / "gpl").symlink_to(spare.gpl)
    spare.write_config('listen = "127.0.0.1:x"\n')
    assert "gpl: spare: " in refused(laptop, "peers", "add", "ssh://spare")
    spare.write_config("")
    ok(laptop, "peers", "add", "ssh://spare")
    assert ok(laptop, "run", "--on", "spare", "--", "hostname") == "spare"
    assert not spare.told("status")["active"]
    ok(spare, "leave")


def test_a_machine_that_is_added_as_an_administrator_may_vote(laptop, spare):
    as_admin = ("peers", "add", "--role", "admin", "ssh://spare")
    ok(laptop, "peers", "add", "ssh://spare")
    assert "'gpl leave' there, 'gpl revoke spare' here" in refused(laptop, *as_admin, code=2)
    ok(spare, "leave")
    ok(laptop, "revoke", "spare")
    ok(laptop, *as_admin)
    assert ("spare", "machine", "admin") in [row[:3] for row in listed(laptop)]
    ok(spare, "leave")


def test_a_missing_ssh_is_reported(laptop):
    done = laptop.command("env", "PATH=/nonexistent", laptop.gpl, "status")
    assert done.returncode == 125 and b"Install the OpenSSH client" in done.stderr


@pytest.mark.parametrize("address, reason", [
    ("", "host is empty"), ("-V", "host starts with '-'"), ("-V@a", "user starts with '-'"), ("@a", "user is empty"),
    ("a b", "contains ' '"), ("a/path", "contains '/'"), ("a:0", "port"), ("a:65536", "port"), ("[::1", "']'"),
    ("::1", "brackets"), ("a:secret@b", "password"), pytest.param("a" * 507, "longer than 512 bytes", id="long")])
def test_a_bad_address_is_a_usage_error(laptop, address, reason):
    for command in (["status", "--peers"], ["peers", "add"]):
        done = laptop(*command, f"ssh://{address}")
        assert done.returncode == 2 and reason in done.stderr.decode() and b"secret" not in done.stderr
