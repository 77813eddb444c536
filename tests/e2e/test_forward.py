"""gpl forward and gpl run --forward: byte streams, routing and access."""
import collections
import hashlib
import os
import signal
import socket
import subprocess
import time

import pytest
from capabilities import needs
from conftest import as_nobody, eventually
from machines import machines
from namespaces import needs_namespaces
from services import (Port, control, forward, lab, read_all, read_until, receive, send, serve, server, service,
                      socket_in, wait_for)
from test_habits import said

pytestmark = needs_namespaces


@pytest.fixture
def laptop(gpl):
    with lab(gpl, 1) as (client, client.lab1):
        yield client


def run_with_forward(machine, *options, port="{port}"):
    client = machine.start("run", "--forward", "8888", *options, *server(machine, port=port))
    machine.host.started.append(client)
    assert client.stdout.readline() == b"started v1\n", client.stderr.read().decode()
    return client


@pytest.fixture(scope="module", params=["direct", "relayed", "local"])
def port(request, gpl):
    """A forward straight to the worker, through another peer, or without a cluster."""
    with lab(gpl, 2) as (laptop, _, two):
        if request.param == "local":
            run_with_forward(laptop, "--local")
            yield Port(laptop, 8888)
            return
        if request.param == "relayed":
            laptop.host.ip("route", "add", "prohibit", two.host.v4)
            laptop.host.setting("net.ipv6.conf.eth0.disable_ipv6", 1)
        serve(laptop, "--on", "lab2")
        yield forward(laptop)


def test_half_close_passes_in_both_directions(port):
    data = os.urandom(9_000_000)
    connection = port.connect("/hash")
    connection.sendall(data)
    connection.shutdown(socket.SHUT_WR)
    assert read_all(connection).decode() == hashlib.sha256(data).hexdigest()
    with port.connect("/sink") as connection:
        assert connection.recv(1) == b""
        connection.sendall(data)
    received = control(port.machine, "received")
    eventually(lambda: received.exists() and received.read_bytes() == data)


def test_a_stalled_reader_holds_back_its_server_and_no_other_connection(port):
    stalled = port.connect("/flood?200")
    sent = control(port.machine, "sent")
    eventually(lambda: sent.exists() and sent.stat().st_size > 0)
    time.sleep(1)
    assert port.get()["version"] == "v1"
    assert sent.stat().st_size < 100
    assert sum(map(len, iter(lambda: stalled.recv(1 << 20), b""))) == 200 << 20


def test_another_local_user_cannot_connect(port):
    script = f"import urllib.request; urllib.request.urlopen('http://localhost:{port.address[1]}')"
    assert port.machine.command("/usr/bin/python3", "-c", script).returncode == 0
    other = port.machine.command(*as_nobody(), "/usr/bin/python3", "-c", script)
    assert other.returncode == 1 and b"Errno" in other.stderr


def test_each_connection_goes_to_the_replica_with_the_fewest(laptop):
    serve(laptop, "--replicas", "2")
    wait_for(laptop, ready=2)
    port = forward(laptop)
    # The forward may learn of one replica before the other.
    eventually(lambda: len({port.get()["env"]["GPL_TASK_ID"] for _ in range(4)}) == 2)
    by_replica = collections.defaultdict(list)
    for connection in [port.connect("/") for _ in range(60)]:
        by_replica[receive(connection)["env"]["GPL_TASK_ID"]].append(connection)
    for connection in by_replica["0"]:
        connection.close()
    expected = [0, len(by_replica["1"])]
    eventually(lambda: [replica["connections"] for replica in service(laptop)["replicas"]] == expected)
    # The forward counts a closed connection a little longer than the worker does.
    eventually(lambda: {port.get()["env"]["GPL_TASK_ID"] for _ in range(20)} == {"0"})


def test_a_connection_that_is_full_in_both_directions_ends_with_either_side(laptop):
    def fill():
        connection = port.connect("/flood?200")
        connection.recv(1)
        connection.settimeout(0.5)
        with pytest.raises(TimeoutError):
            while True:
                connection.send(bytes(1 << 20))
        connection.settimeout(30)
        return connection
    serve(laptop)
    port = forward(laptop)
    fill().close()
    blocked = fill()
    eventually(lambda: service(laptop)["replicas"][0]["connections"] == 1, 30)
    said(laptop, "cancel", "web")
    with pytest.raises(ConnectionError):
        blocked.sendall(bytes(100 << 20))


def test_data_sent_before_a_close_is_delivered_or_reported(laptop):
    control(laptop, "v1.closed").touch()
    serve(laptop, "--detach")
    port = forward(laptop)
    with port.connect("/sink") as held:
        read_until(port.process.stderr, b"connections are waiting")
        held.sendall(b"a metric")
    port.process.send_signal(signal.SIGSTOP)
    os.waitid(os.P_PID, port.process.pid, os.WSTOPPED)
    port.connect("/").close()
    time.sleep(0.5)  # Once the close is acknowledged, no kernel knows the owner.
    port.process.send_signal(signal.SIGCONT)
    read_until(port.process.stderr, b"closed before its user could be checked")
    time.sleep(0.3)
    control(laptop, "v1.closed").unlink()
    received = control(laptop, "received")
    eventually(lambda: received.exists() and received.read_bytes() == b"a metric")


def test_a_forward_survives_its_peer_and_its_service(laptop):
    serve(laptop)
    port = forward(laptop)
    cut = port.connect("/")
    pid = receive(cut)["pid"]
    laptop.lab1.worker.kill()
    laptop.lab1.worker.wait()
    with pytest.raises(ConnectionResetError):
        cut.recv(1)
    held = port.connect("/")
    laptop.lab1.work_on()
    assert receive(held)["pid"] == pid
    said(laptop, "cancel", "--wait", "web")
    read_until(port.process.stderr, b"service web has ended")
    with pytest.raises(ConnectionError):
        port.get()
    serve(laptop, version="v2")
    read_until(port.process.stderr, b"service web is back")
    assert port.get()["version"] == "v2"


@needs("ptrace_attach")
def test_a_server_that_starts_during_the_search_for_it_is_not_taken_for_another_program(laptop):
    control(laptop, "v1.closed").touch()
    said(laptop, "submit", *server(laptop, port=6006))
    eventually(lambda: "started v1" in said(laptop, "logs", "1"))
    [keeper] = laptop.lab1.bash("pgrep --ns $$ --nslist net -f ^gpl-keeper").stdout.split()
    # The keeper's query for the machine's listeners waits until strace is terminated.
    with subprocess.Popen(["strace", "-e", "trace=socket", "-e", "inject=socket:delay_enter=600s", "-p", keeper],
                          stderr=subprocess.PIPE) as tracer:
        try:
            assert b"attached" in tracer.stderr.readline()
            connection = forward(laptop, 1, 6006).connect("/")
            assert tracer.stderr.read(17) == b"socket(AF_NETLINK"
            control(laptop, "v1.closed").unlink()
            eventually(lambda: socket_in(laptop.lab1).connect_ex(("127.0.0.1", 6006)) == 0)
        finally:
            tracer.terminate()
    assert receive(connection)["version"] == "v1"


def test_a_forward_reaches_only_the_ports_of_its_job(laptop):
    for version, number in (("first", 6006), ("second", 6007)):
        said(laptop, "submit", *server(laptop, version, number))
    own = forward(laptop, 1, 6006)
    assert own.get()["version"] == "first"
    assert forward(laptop, 2, 6007).get()["version"] == "second"
    foreign = forward(laptop, 1, 0, "--remote-port", "6007")
    with pytest.raises(ConnectionError):
        foreign.get()
    read_until(foreign.process.stderr, b"port 6007 belongs to another program")
    laptop.host.started.append(laptop.start("exec", "1", *server(laptop, "beside", 6008), "0.0.0.0"))
    eventually(lambda: socket_in(laptop.lab1).connect_ex(("127.0.0.1", 6008)) == 0)
    assert forward(laptop, 1, 6008).get()["version"] == "beside"
    eventually(lambda: "can use port 6008" in said(laptop, "logs", "1"))
    own.get("/exit?0")
    assert own.process.wait(timeout=30) == 0


def test_another_client_key_cannot_use_a_service(laptop):
    serve(laptop)
    stranger = {"XDG_STATE_HOME": str(laptop.base / "stranger")}
    for code, *words in ((1, "forward", "web", "0"), (125, "run", "--service", "web", "--", "true"),
                         (125, "serve", "--name", "web", "--", "true"), (1, "cancel", "web")):
        assert "permission denied" in said(laptop, *words, env=stranger, code=code)
    # The owner keeps the service after an administrator's update, but not its name after its end.
    port = forward(laptop)
    assert "started by another user" in said(laptop.lab1, "serve", "--name", "web", "--", "true", code=125)
    serve(laptop.lab1, "--everyone", version="v2")
    assert port.get()["version"] == "v2"
    said(laptop, "cancel", "--wait", "web")
    said(laptop, "serve", "--name", "web", *server(laptop), env=stranger)
    assert b"permission denied" in port.process.communicate(timeout=30)[1]


def test_a_public_address_admits_other_machines_with_a_warning(laptop):
    serve(laptop)
    read_until(forward(laptop, "web", "0.0.0.0:8000").process.stderr, b"anyone who can reach 0.0.0.0:8000")
    assert Port(laptop.lab1, 8000, laptop.host.v4).get()["version"] == "v1"


@pytest.mark.parametrize("on_worker", [False, True])
def test_run_forward_gives_the_job_the_same_port_if_it_is_free(laptop, on_worker):
    machine = laptop.lab1 if on_worker else laptop
    client = run_with_forward(machine)
    with Port(machine, 8888).connect("/") as connection:
        assert (receive(connection)["port"] == 8888) != on_worker
        assert receive(send(connection, "/exit?5")) == {}
        assert client.wait(timeout=30) == 5


def test_a_taken_local_port_fails_before_the_job_is_submitted(laptop):
    with socket_in(laptop) as other:
        other.bind(("127.0.0.1", 8888))
        other.listen()
        assert "cannot listen on 127.0.0.1:8888" in said(laptop, "run", "--forward", "8888", "--", "true", code=125)
    assert said(laptop, "run", "--", "sh", "-c", "echo $GPL_JOB_ID {port} $PORT") == "1 {port}\n"


def test_a_plain_run_is_relayed_too(gpl):
    with machines(gpl, 1) as (alone,):
        run_with_forward(alone)
        eventually(lambda: socket_in(alone).connect_ex(("127.0.0.1", 8888)) == 0)
        assert Port(alone, 8888).get()["env"]["PORT"] != "8888"
