"""Drains and updates that keep a service up, and connections that close at once."""
import pytest
from conftest import eventually
from members import ok, refused
from services import control, forward, lab, receive, send, serve, server, service, status

DIES_AFTER_BIND = "import os, socket, time; s = socket.create_server(('127.0.0.1', int(os.environ['PORT']))); " \
                  "time.sleep(2); raise SystemExit(3)"
SINK = """
import os, socket
server = socket.create_server(("127.0.0.1", int(os.environ["PORT"])))
while True:
    with server.accept()[0] as one:
        try:
            print(one.recv(99).decode(), end="", flush=True)
        except OSError:
            pass
"""


@pytest.fixture(scope="module")
def site(gpl):
    with lab(gpl, 2) as hosts:
        yield hosts


@pytest.fixture
def laptop(site):
    yield site[0]
    for name in ("lab1", "lab2"):
        ok(site[1], "peers", "resume", name)
    ok(site[0], "cancel", "--wait", "web")


@pytest.mark.parametrize("options, overlaps", [([], True), (["--on-loss", "wait"], False)])
def test_a_drain_starts_the_replacement_first_unless_that_is_forbidden(site, laptop, options, overlaps):
    serve(laptop, *options)
    port = forward(laptop)
    with port.connect("/") as held:
        old = receive(held)["env"]["GPL_PEER"]
        ok(site[1], "peers", "drain", "--no-wait", old)
        expected = {"draining", "ready"} if overlaps else {"draining"}
        eventually(lambda: {replica["state"] for replica in service(laptop)["replicas"]} == expected)
        if overlaps:
            assert port.get()["env"]["GPL_PEER"] != old
        assert receive(send(held))["env"]["GPL_PEER"] == old
    ok(site[1], "peers", "drain", old)
    assert port.get()["env"]["GPL_PEER"] != old


def test_a_drain_ends_although_the_replacement_cannot_run_beside_the_replica(site, laptop):
    _, *command = server(laptop)
    ok(laptop, "serve", "--name", "web", "--", "flock", "-n", control(laptop, "lock"), *command)
    old = service(laptop)["replicas"][0]["peer"]
    ok(site[1], "peers", "drain", old)
    assert forward(laptop).get()["env"]["GPL_PEER"] != old


@pytest.mark.parametrize("options, cause", [
    (["--", "/usr/bin/python3", "-c", DIES_AFTER_BIND], "did not stay ready: exited with code 3"),
    (["--update-timeout", "2s", "--min-ready", "0s", "--", "sleep", "600"], "--update-timeout")])
def test_an_update_that_dies_soon_or_never_starts_is_rolled_back(laptop, options, cause):
    job = serve(laptop)
    text = refused(laptop, "serve", "--name", "web", *options, code=1)
    assert cause in text and f"rolled back to job {job}" in text
    assert status(laptop)["job"] == job and forward(laptop).get()["version"] == "v1"


def test_a_connection_that_writes_and_closes_is_delivered_or_reported(laptop):
    ok(laptop, "serve", "--name", "web", "--", "/usr/bin/python3", "-c", SINK)
    done = laptop("run", "--service", "web", "--", "bash", "-c",
                  "for i in $(seq 30); do echo m > /dev/tcp/${GPL_SERVICE_WEB/:/\\/}; done; sleep 1")
    assert done.returncode == 0
    eventually(lambda: ok(laptop, "logs", "web").split() == ["m"] * 30 or b"dropped the data" in done.stderr)
