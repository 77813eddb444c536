"""Runs the commands of docs/examples/README.md as they are written. GPL_EXAMPLES_ENV has the frameworks' CPU builds."""
import json
import os
import pathlib
import re
import shutil

import pytest
from conftest import ROOT, eventually
from fake_gpus import FakeGpus
from machines import cluster, machines

CONDA = pathlib.Path(os.environ["GPL_EXAMPLES_ENV"]).resolve()
EXAMPLES = ROOT / "docs" / "examples"
NVCC = shutil.which("nvcc")
TIMEOUT_SECONDS = 900


def activate(machine):
    machine.bash("mount -t tmpfs none /run/lock; mount -t tmpfs none /dev/shm", check=True)
    machine.write_config('cpus = 2\nforward_env = ["TPU_*", "JAX_*"]\n')
    machine.env.update(CONDA_PREFIX=str(CONDA), PATH=f"{CONDA}/bin:{machine.env['PATH']}",
                       TPU_SKIP_MDS_QUERY="1", JAX_PLATFORMS="cpu")


@pytest.fixture(scope="module")
def lab(gpl):
    """The first of two workers, which have the same environment."""
    with machines(gpl, 2, names=["lab1", "lab2"], hosts="127.0.0.1 localhost\n127.0.1.1 {name}\n") as workers:
        for worker in workers:
            activate(worker)
        cluster(*workers)
        eventually(lambda: workers[0]("run", "--nodes", "2", "--explain", "--", "true").returncode == 0)
        yield workers[0]


@pytest.fixture
def example(lab, request):
    """Runs the named commands in a fresh copy of the examples, and returns their output."""
    lab.work = lab.base / re.sub(r"\W", "_", request.node.name)
    shutil.copytree(EXAMPLES, lab.work)
    page = (EXAMPLES / "README.md").read_text()
    blocks = dict(re.findall(r"<!-- stack: (\S+) -->\n```sh\n(.*?)```", page, re.DOTALL))

    def run(name, **options):
        done = lab.command("bash", "-ec", blocks["gpus"] + blocks[name], text=True, timeout=TIMEOUT_SECONDS, **options)
        assert done.returncode == 0, done.stdout + done.stderr
        return done.stdout
    return run


@pytest.mark.skipif(NVCC is None, reason="nvcc is not installed")
def test_the_cuda_program_compiles_and_falls_back_to_the_cpu(lab, example):
    assert example("cuda", env={"PATH": f"{lab.env['PATH']}:{os.path.dirname(NVCC)}"}) == "mean 5 on cpu\n"


def test_the_cupy_program_falls_back_to_numpy(example):
    assert example("cupy") == "mean 5 with numpy\n"


def test_the_transcode_returns_a_scaled_video(lab, example):
    example("transcode")
    facts = lab.command(CONDA / "bin/ffprobe", "-v", "error", "-show_entries", "stream=codec_name,height",
                        "-of", "csv=p=0", "out/clip.mp4", text=True)
    assert facts.stdout.strip() == "h264,360"


def test_batch_inference_returns_the_labels_of_every_shard(lab, example):
    example("inference")
    for shard in range(4):
        labels = (lab.work / "labels" / f"{shard}.txt").read_text().split()
        assert (len(labels), set(labels)) == (1000, set("0123"))


@pytest.mark.parametrize("name", ["sweep-jax", "sweep-tensorflow"])
def test_the_sweep_finds_the_better_rate(example, name):
    losses = {rate: float(loss) for rate, loss in re.findall(r"rate (\S+) loss (\S+) on cpu", example(name))}
    assert losses == {"0.01": pytest.approx(1.67, abs=0.02), "0.3": pytest.approx(0, abs=1e-4)}


def test_distributed_training_converges_on_two_machines(lab, example):
    assert float(re.search(r"ranks 2 loss (\S+) on cpu", example("training"))[1]) < 1e-3
    assert (lab.work / "model.pt").exists()


def test_the_service_answers_another_job(example):
    assert "[0.5, 0.5]" in example("service")


def test_the_gpu_check_computes_with_the_real_frameworks(gpl):
    with machines(gpl, 1) as (machine,):
        activate(machine)
        FakeGpus(machine, 1)
        done = machine("doctor", "--gpus", "--json", "--environment", CONDA, "--timeout", "10m", timeout=3600)
    summaries = {check["name"]: check["summary"] for check in json.loads(done.stdout)["checks"]}
    for name in ("torch", "jax", "tensorflow", "mlx", "onnxruntime"):
        assert summaries[name] == "this build has no cuda support, but computes correctly on the CPU", done.stdout
