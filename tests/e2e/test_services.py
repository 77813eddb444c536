"""gpl serve: readiness, restarts, updates and idleness, across hosts."""
import json
import os
import signal

import pytest
from conftest import eventually
from namespaces import needs_namespaces
from services import (control, forward, lab, read_until, receive, send, serve, server, service, socket_in, status,
                      steady_load, wait_for)
from test_habits import said

pytestmark = needs_namespaces


@pytest.fixture
def laptop(gpl):
    """A client of `laptop.lab1`, which has one GPU."""
    with lab(gpl, 1, gpus=1) as (client, client.lab1):
        yield client


def test_serve_shows_why_it_waits_and_connections_wait_with_it(laptop):
    for flag in ("closed", "sick"):
        control(laptop, f"v1.{flag}").touch()
    client = laptop.start("serve", "--name", "web", "--ready", "/health", "--env", "URL=h:{port} ${port}",
                          *server(laptop))
    read_until(client.stderr, b"web (job 1) is starting on lab1: nothing listens on port")
    early = forward(laptop).connect("/")
    control(laptop, "v1.closed").unlink()
    read_until(client.stderr, b"starting on lab1: /health returned 503")
    assert service(laptop)["replicas"][0]["connections"] == 0
    control(laptop, "v1.slow").touch()
    control(laptop, "v1.sick").unlink()
    out, err = client.communicate(timeout=30)
    assert err.endswith(b"gpl: web is ready. Connect with: gpl forward web 8000\n")
    assert (client.returncode, out) == (0, b"")
    facts = receive(early)
    port = str(facts["port"])
    assert [facts["env"][name] for name in ("PORT", "GPL_PORT", "URL")] == [port, port, f"h:{port} ${{port}}"]
    assert service(laptop)["restarts"] == 0


def test_job_commands_apply_to_a_service_from_a_job_file(laptop):
    (laptop.work / "web.toml").write_text(
        f'name = "web"\nreplicas = 2\nready = "/health"\nstart_timeout = "1m"\n'
        f'command = {json.dumps(server(laptop)[1:])}\n')
    assert laptop("serve", "web.toml", "--detach").stdout == b"1\n"
    wait_for(laptop, ready=2)
    assert "serving 2/2" in said(laptop, "status")
    assert said(laptop.lab1, "logs", "web").count("started v1") == 2
    assert said(laptop, "exec", "web", "ls") == "web.toml\n"
    assert "ready on lab1" in said(laptop, "explain", "web")
    assert "cannot be renamed" in said(laptop, "modify", "web", "--name", "other", code=1)
    assert status(laptop)["on_loss"] == "replace"
    assert "does not apply to a replica" in said(laptop, "cancel", "--wait", "1.1", code=2)
    assert "no such replica" in said(laptop, "cancel", "web.2", code=1)
    said(laptop, "cancel", "web.1")
    eventually(lambda: said(laptop, "logs", "1.1").count("started v1") == 2)
    said(laptop, "cancel", "--wait", "web")
    assert status(laptop)["outcome"]["kind"] == "cancelled"


def test_a_crashed_replica_keeps_its_gpu_and_restarts_after_its_child_is_gone(laptop):
    serve(laptop, "--gpus", "1", "--port", "8080", port=8080)
    said(laptop, "submit", "--gpus", "1", "--priority", "9", "--", "sleep", "600")
    port = forward(laptop)
    port.get("/crash")
    wait_for(laptop, restarts=1, ready=1)
    assert port.get()["env"]["GPL_ATTEMPT"] == "2"
    assert not control(laptop, "overlap").exists()
    assert status(laptop, 2)["state"] == "queued"


def test_a_crash_loop_shows_its_last_lines(laptop):
    script = r"printf 'loading\nno such model\033[2J\n' >&2; exit 7"
    text = said(laptop, "serve", "--name", "web", "--", "sh", "-c", script, code=1)
    assert "did not become ready: exited with code 7" in text and "keeps restarting" in text
    for words in (["status"], ["status", "web"]):
        shown = eventually(lambda: "\n  no such model" in (shown := said(laptop, *words)) and shown)
        assert "failing 0/1" in shown and "\033" not in shown
    serve(laptop)
    wait_for(laptop, 1, state="ended", replaced_by=2)


def test_a_replica_that_is_not_ready_in_time_is_restarted(laptop):
    text = said(laptop, "serve", "--name", "web", "--start-timeout", "1s", "--", "sleep", "600", code=1)
    assert "did not become ready: not ready within 1s: nothing listens on port" in text
    assert service(laptop)["restarts"] >= 1


def test_an_unready_replica_gets_no_new_connections(laptop):
    serve(laptop, "--ready", "/health", "--replicas", "2")
    wait_for(laptop, ready=2)
    port = forward(laptop)
    control(laptop, "v1.sick.0").touch()
    wait_for(laptop, ready=1)
    assert {port.get()["env"]["GPL_TASK_ID"] for _ in range(6)} == {"1"}
    assert "unready on lab1: /health returned 503" in said(laptop, "status", "web")
    control(laptop, "v1.sick.0").unlink()
    wait_for(laptop, ready=2, restarts=0)


def test_a_port_of_another_program_is_never_taken_for_the_replica(laptop):
    def why():
        return [replica["why"] for replica in service(laptop)["replicas"]]

    def other_program():
        listener = socket_in(laptop.lab1)
        listener.bind(("127.0.0.1", 8080))
        listener.listen()
        return listener
    control(laptop, "v1.closed").touch()
    with other_program():
        serve(laptop, "--detach", "--port", "8080", port=8080)
        eventually(lambda: why() == ["waiting for port 8080, which is in use by another program"])
    eventually(lambda: why() == ["nothing listens on port 8080 yet"])
    with other_program():
        eventually(lambda: why() == ["port 8080 belongs to another program"])
    control(laptop, "v1.closed").unlink()
    assert forward(laptop).get()["port"] == 8080
    second = serve(laptop, "--detach", "--port", "8080", name="second", port=8080)
    assert status(laptop, second)["why"] == "waiting for port 8080, which job 1 uses on lab1"


def test_serve_reports_replicas_that_do_not_fit(laptop):
    assert "only 2 of 3 replicas" in said(laptop, "serve", "--name", "web", "--replicas", "3", *server(laptop))


def test_a_server_on_all_interfaces_causes_a_warning(laptop):
    assert "listens on all interfaces" in said(laptop, "serve", "--name", "web", *server(laptop), "0.0.0.0")
    assert forward(laptop).get()["version"] == "v1"


def test_logs_rotate_and_a_stopped_reader_does_not_block_the_server(laptop):
    serve(laptop)
    reader = laptop.start("attach", "web")
    laptop.host.started.append(reader)
    assert reader.stdout.readline() == b"started v1\n"
    forward(laptop).get("/log?100")
    eventually(lambda: laptop("logs", "--tail", "1", "web").stdout == b"the last line\n")
    [log] = laptop.lab1.state.glob("gpl/*/attempts/0.*/stdout")
    assert log.stat().st_blocks * 512 < 70 << 20


def test_an_update_on_one_gpu_drains_holds_connections_and_keeps_the_gpu(laptop):
    serve(laptop, "--gpus", "1")
    said(laptop, "submit", "--gpus", "1", "--priority", "9", "--", "sleep", "600")
    port = forward(laptop)
    with steady_load(port) as responses, port.connect("/") as old:
        receive(old)
        serve(laptop, "--gpus", "1", "--detach", version="v2")
        eventually(lambda: service(laptop, 1)["replicas"][0]["state"] == "draining")
        held = port.connect("/")
        assert receive(send(old))["version"] == "v1"
        old.close()
        assert receive(held)["version"] == "v2"
    assert responses[-1]["version"] == "v2"
    eventually(lambda: service(laptop, 1)["replaced_by"] == status(laptop)["job"] == 3)
    assert status(laptop, 2)["state"] == "queued"


@pytest.mark.parametrize("gpus, script, cause", [
    (1, "exit 9", "exited with code 9"), (1, "sleep 600", "not ready within 3s"), (0, "true", "exited with code 0")])
def test_a_failed_update_is_rolled_back(laptop, gpus, script, cause):
    needs = ["--gpus", "1"] * gpus
    serve(laptop, *needs)
    if gpus:
        said(laptop, "submit", *needs, "--priority", "9", "--", "sleep", "600")
    with steady_load(forward(laptop)) as responses:
        text = said(laptop, "serve", "--name", "web", *needs, "--start-timeout", "3s", "--", "sh", "-c", script, code=1)
    assert cause in text and "rolled back to job 1" in text
    assert len({response["pid"] for response in responses}) == 1 + gpus
    assert status(laptop)["job"] == 1
    said(laptop, "cancel", "--wait", "web")
    assert status(laptop)["job"] == 1


def test_an_update_says_where_the_checkpoint_is_and_why_its_port_is_wrong(laptop):
    serve(laptop, "--checkpoint", "saved")
    assert "cannot wait for job 1" in said(laptop, "serve", "--name", "web", "--data", "1:saved", "--", "ls", code=2)
    assert "run 'gpl get 1'" in said(laptop, "serve", "--name", "web", "--checkpoint", "saved", "--detach",
                                     *server(laptop, "v2", 8080))
    eventually(lambda: "listens on 8080. If that is the server, make it use {port}" in said(laptop, "status", "2"))


def test_an_old_attempt_is_kept_only_for_a_file_that_no_later_one_has(laptop):
    def logged():
        return said(laptop, "logs", "web")
    script = 'echo $$ >pid; [ $GPL_ATTEMPT = 1 ] && echo work >note; echo "run $GPL_ATTEMPT"; exec sleep 600'
    said(laptop, "serve", "--name", "web", "--detach", "--", "sh", "-c", script)
    for attempt in range(1, 8):
        eventually(lambda: f"run {attempt}" in logged())
        said(laptop, "cancel", "web.0")
    eventually(lambda: "run 2" not in logged())
    said(laptop, "get", "web", "note")
    assert (laptop.work / "note").read_text() == "work\n"


def test_modify_changes_the_number_of_replicas(laptop):
    serve(laptop)
    with steady_load(forward(laptop)) as responses:
        said(laptop, "modify", "web", "--replicas", "2")
        eventually(lambda: responses[-1]["env"]["GPL_TASK_ID"] == "1")
        said(laptop, "modify", "web", "--replicas", "1")
        eventually(lambda: len(service(laptop)["replicas"]) == 1)
    said(laptop, "submit", "--", "sleep", "600")
    assert "is not a service" in said(laptop, "modify", "2", "--replicas", "2", code=1)


def test_an_idle_service_frees_its_gpu_until_the_next_connection(laptop):
    serve(laptop, "--gpus", "1", "--idle", "1s", "--detach")
    port = forward(laptop)
    with port.connect("/") as connection:
        first = receive(connection)
        said(laptop, "run", "--", "sleep", "1.5")
        assert receive(send(connection))["pid"] == first["pid"]
        wait_for(laptop, state="serving")
    said(laptop, "run", "--gpus", "1", "--", "true")
    assert (service(laptop)["state"], status(laptop)["reason"]) == ("idle", "idle")
    assert port.get()["pid"] != first["pid"]


def test_a_job_waits_for_its_service_and_keeps_its_address_when_its_peer_restarts(gpl):
    with lab(gpl, 2) as (laptop, one, two):
        assert "no service is named 'my-llm'" in said(laptop, "run", "--service", "my-llm", "--", "true", code=125)
        control(laptop, "v1.closed").touch()
        serve(laptop, "--on", "lab1", "--detach", name="my-llm")
        for peer in ("lab1", "lab2"):
            said(laptop, "submit", "--on", peer, "--service", "my-llm", *server(laptop, "user", 7000))
        assert [status(laptop, job)["reason"] for job in (2, 3)] == ["service"] * 2
        control(laptop, "v1.closed").unlink()
        near, far = (forward(laptop, job, 0, "--remote-port", "7000") for job in (2, 3))
        assert [port.get("/ask?GPL_SERVICE_MY_LLM")["version"] for port in (near, far)] == ["v1"] * 2
        two.worker.kill()
        two.worker.wait()
        two.work_on()
        said(laptop, "run", "--on", "lab2", "--", "true")
        assert far.get("/ask?GPL_SERVICE_MY_LLM")["version"] == "v1"


def test_an_update_and_a_leader_kill_fail_no_connection(gpl):
    with lab(gpl, 3) as (laptop, *peers):
        name = eventually(lambda: laptop.told("status")["leader"])
        [leader] = (peer for peer in peers if peer.name == name)
        said(leader, "peers", "drain")
        serve(laptop, "--replicas", "2")
        with steady_load(forward(laptop, "web", 0, "--peers", f"{leader.host.v4},{laptop.env['GPL_PEERS']}")) as seen:
            control(laptop, "v2.closed").touch()
            serve(laptop, "--replicas", "2", "--detach", version="v2")
            os.kill(leader.worker.pid, signal.SIGKILL)
            count = len(seen)
            eventually(lambda: len(seen) > count + 10)
            control(laptop, "v2.closed").unlink()
            wait_for(laptop, 1, state="ended", replaced_by=2)
        assert (seen[0]["version"], seen[-1]["version"]) == ("v1", "v2")


def test_new_connections_avoid_the_replica_of_a_leader_that_hangs_or_dies(gpl):
    with lab(gpl, 3) as (laptop, *peers):
        serve(laptop, "--replicas", "3")
        port = forward(laptop)
        eventually(lambda: len({port.get()["env"]["GPL_PEER"] for _ in range(9)}) == 3)
        name = eventually(lambda: laptop.told("status")["leader"])
        [leader] = (peer for peer in peers if peer.name == name)
        for fault in (signal.SIGSTOP, signal.SIGKILL):
            os.kill(leader.worker.pid, fault)
            assert name not in {port.get()["env"]["GPL_PEER"] for _ in range(9)}


def test_draining_a_peer_moves_its_replica(gpl):
    with lab(gpl, 2) as (laptop, one, _):
        serve(laptop)
        with steady_load(forward(laptop)) as seen:
            said(one, "peers", "drain", seen[0]["env"]["GPL_PEER"])
        assert seen[-1]["env"]["GPL_PEER"] != seen[0]["env"]["GPL_PEER"]


def test_the_python_context_managers(laptop):
    (laptop.work / "main.py").write_text(f"""
import contextlib, gpulayer, json, urllib.request
with gpulayer.serve({server(laptop)[1:]!r}, name="web", ready="/health", idle=600) as web:
    with gpulayer.forward("web", 8123) as second:
        with contextlib.suppress(gpulayer.Error):
            gpulayer.serve({server(laptop, "v2")[1:]!r}, name="web", local_port=8123).__enter__()
        print(second.address, [json.load(urllib.request.urlopen(each.url))["version"] for each in (web, second)])
print(web.job.wait())
for wrong in gpulayer.forward("missing"), gpulayer.serve(["no-such-program"], name="bad"):
    try:
        wrong.__enter__()
    except gpulayer.Error as error:
        print(error)
""")
    done = laptop.bash("PYTHONPATH=$(gpl python --path) /usr/bin/python3 main.py")
    assert done.stdout.startswith(b"127.0.0.1:8123 ['v1', 'v1']\n130\n"), done.stderr.decode()
    assert b"no job is named 'missing'" in done.stdout and b"did not become ready" in done.stdout
    assert b"keeps restarting" not in done.stdout
    wait_for(laptop, "bad", state="ended")


@pytest.mark.parametrize("words, message", [
    ("serve -- true", "missing --name"),
    ("serve web -- true", "give the name with --name"),
    ("serve --name 12 -- true", "not a valid service name"),
    ("serve --name last -- true", "read it as a job ID"),
    ("serve --name a --replicas 257 -- true", "from 1 to 256"),
    ("serve --name a --ready health -- true", "such as /health"),
    ("serve --name a --port 65536 -- true", "from 1 to 65535"),
    ("serve --name a --service a -- true", "cannot use itself"),
    ("run --forward http -- true", "is not PORT or ADDR:PORT"),
    ("forward a", "and a local port"),
    ("forward a 8000:80", "--remote-port"),
])
def test_usage_errors(run, words, message):
    assert message in said(run, *words.split(), code=2)
