"""What a job needs to open its GPU: the driver's path, the site's settings, limits, and the right card."""
import json
import resource
import shlex

import pytest
from capabilities import needs
from conftest import CASES, Peer, eventually
from ephemeral import Ephemeral, coordinate
from machines import machines
from members import ok
from namespaces import needs_namespaces
from pythons import Venv
from system_worker import private_system
from test_ml_stacks import DEVICES, add_cards
from test_needs import card, machine, release  # noqa: F401

FULL = {"memory.used": "23000"}
LOST = {"bad": "Unable to determine the device handle for GPU0000:01:00.0: GPU is lost"}
GPUS = ["--", "printenv", "GPL_GPUS"]


@pytest.fixture
def box(machine):  # noqa: F811
    return machine


@pytest.fixture
def start_worker(box):
    peer = Peer(box.run)
    yield lambda *before: peer.start(before=[*box.inside, *before])
    peer.end()


def printed(where, *words, **options):
    done = where("run", *words, text=True, **options)
    assert done.returncode == 0, done.stderr
    return done.stdout.strip()


def add_driver(place):
    driver = place.base / "driver"
    driver.mkdir()
    (driver / "libcuda.so.1").touch()
    place.env["LD_LIBRARY_PATH"] = f"{place.base}:{driver}"
    return driver


# Variables

def test_a_job_gets_the_drivers_directory_and_the_workers_gpu_settings(box, start_worker):
    driver = add_driver(box.run)
    box.run.env.update(NCCL_DEBUG="WARN", HF_HOME="/hf", UNLISTED="1")
    box.run.write_config('mdns = false\nlisten = "127.0.0.1:0"\nforward_env = ["HF_*"]\n')
    start_worker()
    for name in ("LD_LIBRARY_PATH", "NCCL_DEBUG", "HF_HOME", "UNLISTED"):
        del box.run.env[name]
    show = ["--", "sh", "-c", "echo $LD_LIBRARY_PATH $NCCL_DEBUG $HF_HOME $UNLISTED"]
    assert printed(box, "--gpus", "1", *show) == f"{driver} WARN /hf"
    assert printed(box, "--env", "LD_LIBRARY_PATH=/own", "--env", "NCCL_DEBUG=INFO", *show) == f"/own:{driver} INFO /hf"


@needs_namespaces
def test_an_ephemeral_worker_passes_on_the_sites_variables_without_credentials(gpl):
    with machines(gpl, 2, ["login", "node"]) as (login, node):
        coordinate(login)
        node.env.update(HF_HOME="/hf", HF_TOKEN="t", SLURM_JWT="j")
        Ephemeral(login, node)
        assert ok(login, "run", "--", "sh", "-c", "echo $HF_HOME $HF_TOKEN $SLURM_JWT") == "/hf"


def test_a_gang_leaves_the_interface_to_nccls_configuration_file(box, start_worker):
    start_worker()
    conf = box.run.base / "nccl.conf"
    show = ["-q", "--nodes", "1", "--env", f"NCCL_CONF_FILE={conf}",
            "--", "sh", "-c", "echo ${NCCL_SOCKET_IFNAME-unset}"]
    conf.write_text("#NCCL_SOCKET_IFNAME=fast0\n")
    assert "unset" not in printed(box, *show)
    conf.write_text("NCCL_DEBUG=WARN\nNCCL_SOCKET_IFNAME=fast0\n")
    assert "unset" in printed(box, *show)


# Local runs

def test_a_local_run_respects_the_callers_visible_devices(box):
    assert printed(box, "--gpus", "1", *GPUS, env={"CUDA_VISIBLE_DEVICES": "1"}) == "cuda:1"
    refused = box("run", "--gpus", "2", *GPUS, env={"CUDA_VISIBLE_DEVICES": "1"}, text=True)
    assert refused.returncode == 125 and "CUDA_VISIBLE_DEVICES is '1'" in refused.stderr
    assert printed(box, "--gpus", "2", *GPUS, env={"CUDA_VISIBLE_DEVICES": ""}) == "cuda:0,cuda:1"
    box.run.write_config('devices = ["all"]\n')
    assert printed(box, "--gpus", "2", *GPUS, env={"CUDA_VISIBLE_DEVICES": "1"}) == "cuda:0,cuda:1"


def test_a_run_inside_a_job_does_not_wait_for_that_jobs_card(box):
    assert printed(box, "--gpus", "1", "--", "gpl", "run", "--gpus", "1", *GPUS) == "cuda:1"


def test_a_local_run_takes_a_busy_card_last_and_warns(box):
    box.have(card(0, **FULL), card(1))
    done = box("run", "--gpus", "1", *GPUS, text=True)
    assert (done.stdout, done.stderr) == ("cuda:1\n", "")
    done = box("run", "--gpus", "2", "--", "true", text=True)
    assert done.returncode == 0
    [warning] = done.stderr.splitlines()
    assert "busy GPU" in warning and "cuda:0" in warning


def start_waiting(box, *options):
    job = box.start("run", *options, *GPUS)
    assert b": waiting: " in job.stderr.readline()
    return job


def test_a_waiting_run_does_not_count_its_predecessors_memory(box):
    box.have(card(0))
    holder = box.hold("--gpus", "1")
    box.have(card(0, **FULL))
    waiting = start_waiting(box, "--gpus", "1")
    release(holder)
    assert waiting.communicate(timeout=30) == (b"cuda:0\n", b"")


def test_a_waiting_run_starts_when_an_outside_program_frees_the_memory(box):
    box.have(card(0, **FULL))
    waiting = start_waiting(box, "--gpu-memory", "10G")
    box.have(card(0))
    assert waiting.communicate(timeout=30) == (b"cuda:0\n", b"")


# Warnings

def test_only_a_job_with_several_gpus_is_warned_of_a_faulty_neighbour(box):
    box.have(card(0, **LOST), card(1), card(2))
    assert box("run", "--gpus", "1", "--", "true").stderr == b""
    done = box("run", "--gpus", "2", "--", "true", text=True)
    assert done.returncode == 0 and "cuda:0" in done.stderr and "is faulty. NCCL" in done.stderr


@pytest.mark.parametrize("where", ["local", "worker"])
def test_a_server_build_on_a_jetson_runs_with_a_warning(box, start_worker, where):
    box.have(card(0, name="Orin (nvgpu)", compute_cap="8.7"))
    venv = Venv(box.run.home / "venv").install("torch", "2.9.0+cu126", {
        "torch/version.py": "__version__ = '2.9.0+cu126'\ncuda = '12.6'\n",
        "torch/include/ATen/cuda/CUDAConfig.h": '#define NVCC_FLAGS_EXTRA "-gencode;arch=compute_80,code=sm_80"\n'})
    if where == "worker":
        start_worker()
    done = box("run", "--gpus", "1", "--", "true", env=venv.active(box.run), text=True)
    assert done.returncode == 0 and "a Jetson GPU with compute capability 8.7" in done.stderr


# Limits

def test_jobs_get_raised_soft_limits_and_doctor_reports_them(box, start_worker):
    if resource.getrlimit(resource.RLIMIT_NOFILE)[1] < 4096:
        pytest.skip("the hard limit on open files is below 4096")
    limits = ["prlimit", "--nofile=1024:4096", "--memlock=0:65536"]
    show = ["--", "sh", "-c", "echo $(ulimit -n) $(ulimit -l)"]
    assert printed(box, *show, as_user=limits) == "4096 64"
    start_worker("prlimit", "--nofile=2000:4096", "--memlock=0:65536")
    assert printed(box, *show) == "2000 64"
    [rows] = (value for value in json.loads(box("doctor", "--json").stdout).values() if isinstance(value, list))
    texts = {row["subject"]: row["text"] for row in rows}
    assert texts["open files"] == "at most 2000" and texts["locked memory"].startswith("at most 64")


# Hiding

FAILS_ON_HIDDEN_NODES = """#!/bin/sh
head -c0 /dev/nvidia0 /dev/nvidia1 >/dev/null 2>&1 ||
  { echo "Failed to initialize NVML: Insufficient Permissions"; exit 4; }
exec "$0.real" "$@"
"""


@needs_namespaces
@needs("device_nodes")
def test_hiding_stops_if_the_driver_cannot_work_with_it(gpl):
    with machines(gpl, 1) as (lab,):
        lab.command("sh", "-ec", DEVICES, cwd=lab.base, check=True)
        add_cards(lab, "550.54", card(0), card(1, name="NVIDIA A100"))
        (lab.bin / "nvidia-smi").rename(lab.bin / "nvidia-smi.real")
        (lab.bin / "nvidia-smi").write_text(FAILS_ON_HIDDEN_NODES)
        (lab.bin / "nvidia-smi").chmod(0o755)
        lab.write_config("hide_other_gpus = true\n")
        lab.work_on()
        show = ["--", "sh", "-c", "echo $CUDA_VISIBLE_DEVICES; head -c0 /dev/nvidia0 /dev/nvidia1 >/dev/null"]
        first, second = (lab("run", "--gpu-model", "*A100", *show, text=True) for _ in range(2))
        assert [(done.returncode, done.stdout) for done in (first, second)] == [(0, "1\n")] * 2
        assert "hide_other_gpus does not work" in first.stderr and "Insufficient Permissions" in first.stderr
        assert "hide_other_gpus" not in second.stderr
        eventually(lambda: "hide_other_gpus does not work" in lab.said())
        assert lab("run", *show).returncode == 1  # A job without GPUs still cannot open them.


@needs("device_nodes")
def test_the_system_worker_tests_hiding_too(gpl, tmp_path):
    case = json.dumps({"driver": "550.54", "gpus": [card(0), card(1)]})
    fake = (CASES / "nvidia/fake_nvidia_smi.py").read_text()
    with private_system(tmp_path, gpl) as system:
        system.output("install payload /usr/bin/gpl\n"
                      "useradd --system --user-group --home-dir /var/lib/gpl gpl" + DEVICES)
        for path, text in [("bin/case.json", case), ("bin/nvidia-smi", FAILS_ON_HIDDEN_NODES),
                           ("bin/nvidia-smi.real", fake)]:
            system.output(f"printf %s {shlex.quote(text)} > /usr/{path}; chmod 755 /usr/{path}")
        system.configure_worker()
        system.add_user("ana")
        system.start_worker()
        code, _, err = system.run("cd $(mktemp -d -p ~); gpl run --gpus 1 -- nvidia-smi -L", "ana")
        assert code == 0 and "hide_other_gpus does not work" in err, err
