"""Real servers from GPL_SERVERS_ENV, started from a laptop on two workers that see none of its files.

The examples of docs/services.md run here as they are written.
"""
import json
import os
import pathlib
import re
import shutil
import signal
import subprocess

import pytest
from conftest import ROOT, eventually
from services import Port, forward, lab, read_until, service, status, wait_for
from test_habits import said

CONDA = pathlib.Path(os.environ["GPL_SERVERS_ENV"]).resolve()
PROGRAMS = pathlib.Path(__file__).parent / "programs"
TIMEOUT = 600  # seconds; the first job uploads the environment
WHERE = "import os; os.environ['GPL_PEER']"


@pytest.fixture(scope="module")
def client(gpl):
    with lab(gpl, 2) as (laptop, *workers):
        laptop.workers = {worker.name: worker for worker in workers}
        for worker in workers:
            worker.hide(laptop)
            worker.command("mount", "-t", "tmpfs", "none", CONDA, check=True)
        # A job has the real home directory, which Jupyter must leave alone.
        jupyter = laptop.base.parent / "jupyter"
        jupyter.mkdir()
        (jupyter / "jupyter_server_config.py").write_text("c.ServerApp.allow_root = True\n")
        directories = ["JUPYTER_CONFIG_DIR", "JUPYTER_DATA_DIR", "IPYTHONDIR"]
        laptop.write_config(f"forward_env = {json.dumps(directories)}\n")
        laptop.env.update(dict.fromkeys(directories, str(jupyter)), JUPYTER_TOKEN="test-token", CONDA_PREFIX=str(CONDA),
                          PATH=f"{CONDA}/bin:{laptop.env['PATH']}")
        shell(laptop, f"mkdir ~/models; python {PROGRAMS}/make_model.py ~/models/model.gguf")
        for worker in workers:
            shell(laptop, f"gpl run --on {worker.name} -- python -c pass")
        yield laptop


@pytest.fixture
def laptop(client, request):
    """In a directory of the test's own. Its jobs and background commands end with the test."""
    client.work = client.home / request.node.name
    shutil.copytree(PROGRAMS, client.work)
    earlier = len(client.host.started)
    yield client
    for process in client.host.started[earlier:]:
        process.kill()
        process.wait()
    client("cancel", "--wait", "all")


def shell(laptop, script):
    done = laptop.bash("set -e\n" + script, text=True, timeout=TIMEOUT)
    assert done.returncode == 0, done.stdout + done.stderr
    return done.stdout


def example(name):
    page = (ROOT / "docs" / "services.md").read_text()
    return re.search(rf"<!-- stack: {name} -->\n```\w+\n(.*?)```", page, re.DOTALL)[1]


def start_example(laptop, name, ready=b"gpl: forwarding"):
    """Runs an example whose last command serves a port. Returns that process once the port is bound."""
    *first, last = example(name).splitlines()
    shell(laptop, "\n".join(first))
    process = laptop.start(command=["bash", "-c", "exec " + last], stderr=subprocess.STDOUT)
    laptop.host.started.append(process)
    read_until(process.stdout, ready)
    return process


def replica(laptop, name):
    [only] = service(laptop, name)["replicas"]
    return only


# llama-server

def test_every_token_arrives_before_llama_server_generates_more(laptop):
    """Suspends the server in the middle of a response. A relay that buffers would withhold the last bytes."""
    start_example(laptop, "llama")
    running = replica(laptop, "llm")

    def sockets():
        return shell(laptop.workers[running["peer"]], f"ss -Htinp state established sport = :{running['port']}")

    def bytes_sent():
        return max(map(int, re.findall(r"bytes_acked:(\d+)", sockets())))

    body = json.dumps({"prompt": "hello", "max_tokens": 30000, "stream": True})
    with Port(laptop, 8000).connect() as connection, connection.makefile("rb") as stream:
        connection.sendall(f"POST /v1/completions HTTP/1.1\r\nContent-Length: {len(body)}\r\n\r\n{body}".encode())
        received = read_until(stream, b'"text"')
        pid = int(re.search(r"pid=(\d+)", sockets())[1])
        for _ in range(3):
            os.kill(pid, signal.SIGSTOP)
            try:
                while (missing := bytes_sent() - len(received)) > 0:
                    received += stream.read(missing)
            finally:
                os.kill(pid, signal.SIGCONT)
            assert b"[DONE]" not in received
            received += read_until(stream, b'"text"')


def test_jobs_on_both_machines_use_llama_server(laptop):
    start_example(laptop, "llama")
    assert re.fullmatch(r"lab\d [a-z]{8}\n", shell(laptop, example("service")))
    for name in laptop.workers:
        output = shell(laptop, f"gpl run --on {name} --service llm -- python evaluate.py")
        assert re.fullmatch(name + r" [a-z]{8}\n", output)


def test_a_forward_follows_llama_server_through_an_update_and_an_idle_period(laptop):
    def tokens():
        return len(re.findall(r'"text":"[a-z]"', shell(laptop, example("curl"))))
    start_example(laptop, "llama")
    old = status(laptop, "llm")["job"]
    assert tokens() == 8
    (laptop.work / "llm.toml").write_text(example("job-file"))
    shell(laptop, "gpl serve llm.toml")
    wait_for(laptop, old, state="ended", replaced_by=old + 1)
    assert tokens() == 8
    assert "model.gguf" in said(laptop, "logs", "llm")
    shell(laptop, "gpl serve --idle 1s llm.toml")
    wait_for(laptop, "llm", state="idle")
    assert tokens() == 8


def test_python_serves_llama_server_for_the_length_of_a_block(laptop):
    (laptop.work / "main.py").write_text(example("python"))
    assert "model.gguf" in shell(laptop, "PYTHONPATH=$(gpl python --path) python main.py")
    wait_for(laptop, "trial", state="ended")


# Jupyter

def run_cell(laptop, code):
    return shell(laptop, f'python browser.py run "{code}"').strip("'\n")


def test_jupyter_in_a_job_runs_a_cell_and_ctrl_c_downloads_its_notebooks(laptop):
    (laptop.work / "notebooks").mkdir()
    job = start_example(laptop, "jupyter-job")
    assert run_cell(laptop, WHERE) in laptop.workers
    shell(laptop, "python browser.py save top.ipynb; python browser.py save notebooks/nested.ipynb")
    assert not list(laptop.work.rglob("*.ipynb"))
    job.send_signal(signal.SIGINT)
    output, _ = job.communicate(timeout=60)
    assert b"http://localhost:8888/lab" in output
    assert (laptop.work / "top.ipynb").exists() and (laptop.work / "notebooks/nested.ipynb").exists(), output.decode()


def test_jupyter_as_a_service_runs_a_cell_and_a_restart_restores_only_the_checkpoint(laptop):
    start_example(laptop, "jupyter-service")
    assert run_cell(laptop, WHERE) == replica(laptop, "lab")["peer"]
    shell(laptop, "python browser.py save top.ipynb; python browser.py save notebooks/nested.ipynb")
    said(laptop, "cancel", f"{status(laptop, 'lab')['job']}.0")
    assert run_cell(laptop, "import glob; glob.glob('**/*.ipynb', recursive=True)") == "['notebooks/nested.ipynb']"
    said(laptop, "get", "lab")
    assert (laptop.work / "top.ipynb").exists() and (laptop.work / "notebooks/nested.ipynb").exists()


def test_jupyter_with_no_stage_saves_into_a_shared_directory(laptop):
    laptop.work = shutil.copytree(PROGRAMS, laptop.base.parent / "shared")
    shell(laptop, "gpl serve --name lab --secret JUPYTER_TOKEN --no-stage -- jupyter lab --no-browser --port {port}")
    forward(laptop, "lab", 8888)
    shell(laptop, "python browser.py save top.ipynb")
    assert (laptop.work / "top.ipynb").exists()


# TensorBoard

def test_tensorboard_shows_the_losses_of_a_running_job(laptop):
    def losses():
        done = laptop.command("curl", "-sf", f"localhost:6006/data/plugin/scalars/scalars?run={job}.0/runs&tag=loss")
        return [value for _, _, value in json.loads(done.stdout or "[]")]
    process = start_example(laptop, "tensorboard", b"http://127.0.0.1:6006/")
    job = json.loads(said(laptop, "status", "--json", "train"))["jobs"][0]["job"]
    assert "<tb-webapp" in shell(laptop, "curl -sSf --compressed localhost:6006")
    eventually(lambda: losses() == [4, 2, 1], 60)
    process.terminate()
    assert process.wait(timeout=30) == 0
