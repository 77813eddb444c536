"""--image with a stand-in for Docker. The stage `guest` uses the real one."""
import json
import os
import signal

import pytest
from capabilities import require
from conftest import Peer, eventually
from fake_docker import FakeDocker
from fake_gpus import FakeGpus
from members import ok, refused
from processes import guard_of
from test_containers import LOOPBACK, install, runtime_rows

IMAGE = ("--image", "tools", "--")
STUBBORN = ("sh", "-c", "trap '' TERM; setsid sleep 600 & echo ready; wait")


@pytest.fixture
def docker(run):
    require("pid_namespace")
    install(run)
    docker = FakeDocker(run)
    yield docker
    docker.close()


@pytest.fixture
def worker(run, docker):
    run.write_config(LOOPBACK + 'container_runtimes = ["docker"]\n')
    peer = Peer(run).start()
    yield peer
    peer.end()


def test_a_local_run_has_its_user_streams_secrets_and_exit_code(run, docker):
    run.env["KEY"] = "hidden"
    done = run("run", "-q", "-i", "--secret", "KEY", "--out", "result", *IMAGE,
               "sh", "-c", "cat > result; echo $KEY $NVIDIA_VISIBLE_DEVICES; exit 3", input=b"typed")
    assert (done.returncode, done.stdout, done.stderr) == (3, b"hidden void\n", b"")
    assert (run.work / "result").read_text() == "typed"
    [call] = docker.calls
    assert {f"--user={os.geteuid()}:{os.getegid()}", "--cap-drop=ALL", "--rm"} <= set(call)
    assert "hidden" not in str(call)


def test_a_container_has_its_owners_cache(run, docker):
    cache = ok(run, "run", *IMAGE, "printenv", "GPL_CACHE_DIR")
    assert f"--mount=type=bind,source={cache},destination={cache}" in docker.calls[0]


def test_a_container_has_its_worker_data(run, docker):
    ok(run, "run", "--worker-data", "/usr/share", *IMAGE, "true")
    assert "--mount=type=bind,source=/usr/share,destination=/usr/share" in docker.calls[0]


def test_a_missing_command_is_a_failed_start(run, docker, worker):
    refused(run, "run", *IMAGE, "absent", code=127)
    outcome = json.loads(ok(run, "status", "--json", "last"))["jobs"][0]["outcome"]
    assert outcome["message"] == "docker cannot start the command in tools: absent: executable file not found"


def test_a_container_gets_only_its_card(run, docker):
    gpus = FakeGpus(run, 2)
    run.env["CUDA_VISIBLE_DEVICES"] = "1"
    job = ("run", "--gpus", "1", *IMAGE, "printenv", "CUDA_VISIBLE_DEVICES")
    refusal = refused(run, *job, code=125)
    assert "NVIDIA Container Toolkit" in " ".join(refusal.split())
    (run.bin / "nvidia-container-runtime-hook").touch(0o755)
    eventually(lambda: run(*job).returncode == 0)  # The queue tests the runtime again after 5 s.
    assert ok(run, *job) == "0"
    assert f'--gpus="device={gpus.case["gpus"][1]["uuid"]}"' in docker.calls[0]


@pytest.mark.parametrize("info, reason", [("elsewhere|[]", "runs on elsewhere"), ("|[]", "does not respond"),
                                          (f"{os.uname().nodename}|[name=rootless]", "rootless Docker")])
def test_an_unsuitable_daemon_is_refused(run, docker, info, reason):
    run.env["DOCKER_FAKE_INFO"] = info
    for _ in range(2):  # The second job arrives after the queue has tested the runtime.
        assert reason in refused(run, "run", *IMAGE, "true", code=125)


def test_a_worker_does_not_use_docker_by_default(run, docker):
    peer = Peer(run).start()
    assert "only if container_runtimes" in runtime_rows(run)["docker"]
    refused(run, "run", *IMAGE, "true", code=125)
    peer.end()


def test_a_cancelled_job_gets_one_sigterm(run, docker, worker):
    script = "trap 'echo saved; done=1' TERM; echo ready; until [ $done ]; do sleep 0.05; done 2>&-"
    job = ok(run, "submit", *IMAGE, "sh", "-c", script)
    eventually(lambda: ok(run, "logs", job) == "ready")
    assert json.loads(ok(run, "peers", "--json"))["peers"][0]["container_runtimes"] == ["docker"]
    assert ok(run, "exec", job, "--", "echo", "beside") == "beside"
    ok(run, "cancel", "--wait", job)
    assert ok(run, "logs", job) == "ready\nsaved" and not docker.running()


def test_a_process_below_a_shell_gets_the_grace_period(run, docker, worker):
    script = "trap 'sleep 0.3; echo saved; exit' TERM; echo ready; sleep 600 & wait"
    job = ok(run, "submit", *IMAGE, "sh", "-c", 'sh -c "$0"; true', script)
    eventually(lambda: ok(run, "logs", job) == "ready")
    ok(run, "cancel", "--wait", job)
    assert ok(run, "logs", job) == "ready\nsaved"


def test_a_service_in_a_container_becomes_ready(run, docker, worker):
    ok(run, "serve", "--name", "web", *IMAGE, "python3", "-m", "http.server", "--bind", "127.0.0.1", "{port}")
    ok(run, "cancel", "--wait", "web")


def test_a_job_ends_at_its_time_limit_only_after_its_container(run, docker):
    done = run("run", "--time-limit", "1s", "--grace", "1s", *IMAGE, *STUBBORN)
    assert done.returncode == 124 and not docker.running()


@pytest.mark.parametrize("victim", ["client", "guard"])
def test_no_container_outlives_a_killed_local_run(run, docker, victim):
    with run.start("run", "-q", *IMAGE, "sh", "-c", "setsid sleep 600 & echo ready; wait") as client:
        assert client.stdout.readline() == b"ready\n" and docker.running()
        os.kill(client.pid if victim == "client" else guard_of(client.pid), signal.SIGKILL)
        eventually(lambda: not docker.running())
    # Listing the runs removes the files of a killed one.
    eventually(lambda: run("history").returncode == 0 and not list(run.tmp.iterdir()))


def test_no_container_outlives_a_killed_keeper(run, docker, worker):
    job = ok(run, "submit", *IMAGE, "sh", "-c", "echo ready; sleep 600")
    eventually(lambda: ok(run, "logs", job) == "ready")
    os.kill(worker.keeper(), signal.SIGKILL)
    eventually(lambda: not docker.running())
    assert run("wait", job).returncode != 0
    eventually(lambda: not list(run.tmp.iterdir()))


def test_ctrl_c_stops_a_pull(run, docker):
    with run.start("run", "-q", "--image", "slow", "--", "true") as client:
        assert client.stdout.readline() == b"pulling\n"
        client.send_signal(signal.SIGINT)
        assert client.wait(timeout=30) != 0
    assert [call[:2] for call in docker.calls] == [["rm", "--force"]]
