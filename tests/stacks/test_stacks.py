"""Real ML programs, submitted from a laptop to two workers that see none of its files. GPL_STACKS_ENV has them.

The manual's shell examples with the marker "stack" run here as they are written.
"""
import json
import os
import pathlib
import re
import shutil
import subprocess
import zipfile

import pytest
from conftest import CASES, ROOT, eventually
from machines import cluster, machines
from test_needs import card

CONDA = pathlib.Path(os.environ["GPL_STACKS_ENV"]).resolve()
PROGRAMS = pathlib.Path(__file__).parent / "programs"
OFFLINE = {"TPU_SKIP_MDS_QUERY": "1", "JAX_PLATFORMS": "cpu", "UV_OFFLINE": "1", "HF_HUB_OFFLINE": "1"}
MINUTES = 900  # seconds; the first job uploads the environment


@pytest.fixture(scope="module")
def lab(gpl):
    hosts = "127.0.0.1 localhost\n127.0.1.1 {name}\n"
    with machines(gpl, 3, names=["laptop", "lab1", "lab2"], hosts=hosts, docker0=True) as (laptop, *workers):
        for worker in workers:
            for other in {laptop, *workers} - {worker}:
                worker.hide(other)
            worker.bash(f"mount -t tmpfs none {CONDA}; mount -t tmpfs none /run/lock; mount -t tmpfs none /dev/shm\n"
                        f"install {CASES}/nvidia/fake_nvidia_smi.py {worker.bin}/nvidia-smi", check=True)
            worker.env["FAKE_SMI_CASE"] = str(worker.base / "case.json")
            (worker.base / "case.json").write_text(json.dumps({"driver": "580.65", "gpus": [card(0), card(1)]}))
        cluster(*workers)
        laptop.take_key(workers[0])
        laptop.write_config('forward_env = ["TPU_*", "JAX_*", "UV_*", "HF_*"]\n')
        laptop.env.update(OFFLINE, GPL_PEERS=workers[0].host.v4)
        eventually(lambda: laptop("run", "--nodes", "2", "--gpus", "2", "--explain", "--", "true").returncode == 0)
        yield laptop


@pytest.fixture
def laptop(lab, request):
    """In a directory of the test's own, with no environment active."""
    lab.work = lab.base / re.sub(r"\W", "_", request.node.name)
    shutil.copytree(PROGRAMS, lab.work)
    before = dict(lab.env)
    yield lab
    lab.env = before


@pytest.fixture
def conda(laptop):
    laptop.env.update(CONDA_PREFIX=str(CONDA), PATH=f"{CONDA}/bin:{laptop.env['PATH']}", PYTHONDONTWRITEBYTECODE="1")
    return laptop


def shell(machine, script):
    done = machine.command("bash", "-ec", script, text=True, timeout=MINUTES)
    assert done.returncode == 0, done.stdout + done.stderr
    return done


def recipe(name):
    pages = "".join(page.read_text() for page in (ROOT / "docs").glob("*.md"))
    [code] = re.findall(f"<!-- stack: {name} -->\n```sh\n(.*?)```", pages, re.DOTALL)
    return code


def results(done):
    found = re.findall(r"result rank=(\d+) world=(\d+) loss=([\d.]+)", done.stdout)
    return sorted((int(rank), int(world), float(loss)) for rank, world, loss in found)


def assert_one_world(done, size, loss):
    expected = [(rank, size, pytest.approx(loss, rel=1e-4)) for rank in range(size)]
    assert results(done) == expected, done.stdout + done.stderr


@pytest.fixture(scope="module")
def single_loss(lab):
    alone = {"RANK": "0", "WORLD_SIZE": "1", "MASTER_ADDR": "127.0.0.1", "MASTER_PORT": "29500",
             "GLOO_SOCKET_IFNAME": "lo"}
    [(_, _, loss)] = results(lab.command(CONDA / "bin/python", "-B", PROGRAMS / "train_ddp.py", env=alone, text=True))
    return loss


# conda and pixi

def test_a_conda_environment_is_activated_and_relocated(conda):
    (conda.work / "train.py").write_text(
        "import json, os, ssl, sys, sysconfig, torch\n"
        "print(json.dumps([sys.prefix, os.environ['CONDA_PREFIX'], os.environ['XML_CATALOG_FILES'],\n"
        "                  sysconfig.get_config_var('BINDIR'), ssl.get_default_verify_paths().openssl_cafile]))\n")
    prefix, *paths = json.loads(shell(conda, recipe("conda")).stdout)
    assert prefix != str(CONDA)
    # The last two are written into a Python file and into libcrypto.
    assert [path for path in paths if prefix not in path] == []


def test_a_pixi_environment_needs_no_pixi_on_the_worker(laptop):
    (laptop.work / "pixi.toml").write_text(
        '[workspace]\nchannels = ["conda-forge"]\nplatforms = ["linux-64"]\n[dependencies]\npython = "3.12.*"\n'
        '[activation.env]\nDATA = "$CONDA_PREFIX/share"\n')
    # Only the machine itself, outside the test's network, reaches conda-forge.
    subprocess.run([CONDA / "bin/pixi", "install", "--quiet"], cwd=laptop.work, check=True,
                   env=dict(os.environ, PIXI_CACHE_DIR=str(laptop.base / "pixi-cache")))
    (laptop.work / "train.py").write_text(
        "import os, ssl, sys\nprint(sys.prefix, os.environ['DATA'], ssl.get_default_verify_paths().openssl_cafile)\n")
    prefix, data, certificates = shell(laptop, recipe("pixi")).stdout.split()
    assert ".pixi" not in prefix and data == f"{prefix}/share" and certificates.startswith(prefix)


# uv

def test_uv_run_uses_the_environment_that_was_sent(laptop):
    shutil.copy(CONDA / "bin/uv", laptop.bin)
    (laptop.work / "wheels").mkdir()
    with zipfile.ZipFile(laptop.work / "wheels/dep-1.0-py3-none-any.whl", "w") as wheel:
        wheel.writestr("dep.py", "VALUE = 42\n")
        wheel.writestr("dep-1.0.dist-info/METADATA", "Metadata-Version: 2.1\nName: dep\nVersion: 1.0\n")
        wheel.writestr("dep-1.0.dist-info/WHEEL", "Wheel-Version: 1.0\nRoot-Is-Purelib: true\nTag: py3-none-any\n")
        wheel.writestr("dep-1.0.dist-info/RECORD", "")
    (laptop.work / "pyproject.toml").write_text(
        '[project]\nname = "p"\nversion = "1"\ndependencies = ["dep"]\n'
        '[tool.uv]\nno-index = true\nfind-links = ["wheels"]\n')
    (laptop.work / ".gitignore").write_text("wheels\n")
    (laptop.work / "train.py").write_text("import dep, os\nprint(dep.VALUE, os.path.exists('.venv'))\n")
    laptop.env["UV_PYTHON"] = "/usr/bin/python3"
    assert shell(laptop, recipe("uv")).stdout == "42 False\n"
    # With an option that needs the real uv, which here travels as an input file.
    (laptop.work / ".env").write_text("A=1\n")
    line = f"gpl run --data {CONDA}/bin/uv --env UV_CACHE_DIR=/dev/shm/uv -- ./uv run --env-file .env python train.py"
    assert shell(laptop, line).stdout == "42 False\n"


# Launchers

def test_torchrun(conda, single_loss):
    assert_one_world(shell(conda, "gpl run --nodes 2 --gpus 2 -- torchrun train_ddp.py"), 4, single_loss)


def test_torchrun_in_a_script(conda, single_loss):
    assert_one_world(shell(conda, "gpl run --nodes 2 --gpus 2 -- sh -c 'true; torchrun train_ddp.py'"), 4, single_loss)


def test_two_torchrun_jobs_share_a_machine(conda):
    (conda.work / "meet.py").write_text(
        "import os, sys, time\nopen(f'/dev/shm/{sys.argv[1]}', 'w')\n"
        "while not os.path.exists(f'/dev/shm/{sys.argv[2]}'): time.sleep(0.1)\n")
    run = "gpl run --on lab1 --time-limit 5m -- torchrun --nproc-per-node 1 meet.py"
    shell(conda, f"{run} a b & first=$!; {run} b a; wait $first")


def test_accelerate_on_cpus(conda, single_loss):
    assert_one_world(shell(conda, recipe("accelerate")), 2, single_loss)


def test_accelerate_starts_a_rank_for_each_gpu(conda, single_loss):
    """The GPUs are simulated, so accelerate's GPU launcher starts ranks that compute on CPUs."""
    done = shell(conda,
                 "gpl run --nodes 2 --gpus 2 --env ACCELERATE_USE_CPU=1 -- accelerate launch train_accelerate.py")
    assert_one_world(done, 4, single_loss)
    assert "[3] result rank=3" in done.stdout


def test_accelerate_in_a_script(conda, single_loss):
    (conda.work / "train.sh").write_text("accelerate launch train_accelerate.py\n")
    assert "pass --launcher accelerate" in shell(conda, "gpl run --nodes 2 -- sh train.sh || [ $? = 125 ]").stderr
    assert_one_world(shell(conda, "gpl run --nodes 2 --launcher accelerate -- sh train.sh"), 2, single_loss)


def test_the_contract_of_deepspeed(conda, single_loss):
    """conda-forge's deepspeed needs a CUDA build of PyTorch, so the ranks use DDP."""
    done = shell(conda, "gpl run --nodes 2 --gpus 2 -- deepspeed --num_gpus 2 train_ddp.py --expect-local-rank")
    assert_one_world(done, 4, single_loss)


def test_lightning(conda, single_loss):
    assert_one_world(shell(conda, recipe("lightning")), 4, single_loss)
    assert_one_world(shell(conda, "gpl run --nodes 2 --env DEVICES=1 -- python train_lightning.py"), 2, single_loss)


def test_jax_without_an_option_and_with_debians_hosts_file(conda):
    [(_, _, loss)] = results(shell(conda, "python train_jax.py --alone"))
    assert_one_world(shell(conda, recipe("jax")), 2, loss)


def batch(machine, directives, line):
    (machine.work / "job.sbatch").write_text(f"#!/bin/bash\n#SBATCH --time=5 {directives}\n{line}\n")
    return shell(machine, "gpl run job.sbatch")


def test_lightning_in_a_batch_script(conda, single_loss):
    assert_one_world(batch(conda, "--nodes=2 --ntasks-per-node=2", "srun python train_lightning.py"), 4, single_loss)


def test_jax_in_a_batch_script(conda):
    [(_, _, loss)] = results(batch(conda, "--ntasks=1", "python train_jax.py --alone"))
    for directives in ("--ntasks=2", "--nodes=2"):
        assert_one_world(batch(conda, directives, "srun python train_jax.py"), 2, loss)


# Data and sweeps

def test_a_hydra_sweep(conda):
    lines = sorted(line.partition("] ")[2] for line in shell(conda, recipe("hydra")).stdout.splitlines())
    assert lines == [f"lr={lr} seed={seed}" for lr in (0.01, 0.1) for seed in (1, 2)]
    assert len(list(conda.work.glob("*_lr=*/outputs/*/*/.hydra/overrides.yaml"))) == 4


def test_a_hugging_face_cache(conda):
    model, commit = conda.home / ".cache/huggingface/hub/models--org--model", "1" * 40
    for folder in ("blobs", "refs", f"snapshots/{commit}"):
        (model / folder).mkdir(parents=True)
    (model / "refs/main").write_text(commit)
    (model / "blobs/abc").write_text("weights")
    (model / f"snapshots/{commit}/config.json").symlink_to("../../blobs/abc")
    (conda.work / "train.py").write_text(
        "import huggingface_hub\nprint(open(huggingface_hub.hf_hub_download('org/model', 'config.json')).read())\n")
    assert shell(conda, recipe("hugging-face")).stdout == "weights\n"
