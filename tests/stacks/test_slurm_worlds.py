"""Frameworks that detect Slurm must form one world on two hosts under sbatch and srun."""
import re
import shutil

import pytest
from batch_hosts import batch_hosts, sbatch
from test_stacks import CONDA, OFFLINE, PROGRAMS

HEAD = "head=$(scontrol show hostnames $SLURM_JOB_NODELIST | head -n 1)\n"
GATHER = """import os, socket, sys
from mpi4py import MPI
found = MPI.COMM_WORLD.gather((socket.gethostname(), os.environ[sys.argv[1]]))
if found:
    print(len(dict(found)), *(value for _, value in found))
"""


@pytest.fixture(scope="module")
def lab(gpl):
    with batch_hosts(gpl) as first:
        shutil.copytree(PROGRAMS, first.work, dirs_exist_ok=True)
        (first.work / "gather.py").write_text(GATHER)
        yield first


def assert_one_world(lab, directives, body):
    env = dict(OFFLINE, PATH=f"{CONDA}/bin:{lab.env['PATH']}", PYTHONDONTWRITEBYTECODE="1", DEVICES="1")
    text = "\n".join(sbatch(lab, f"--time=3 {directives}", body, env=env, timeout=240))
    found = sorted(re.findall(r"result rank=(\d+) world=(\d+) loss=([\d.]+)", text))
    assert found and found == [(rank, "2", found[0][2]) for rank in "01"], text


def test_lightning_finds_the_first_node_through_slurms_variables(lab):
    with open(lab.work / "train_lightning.py", "a") as program:
        program.write("assert type(trainer.strategy.cluster_environment).__name__ == 'SLURMEnvironment'\n")
    assert_one_world(lab, "-N2 --ntasks-per-node=1", "unset MASTER_ADDR MASTER_PORT\nsrun python train_lightning.py")


@pytest.mark.parametrize("directives", ["-N2", "-n2", "-N2 --export=ALL,GPL_SLURM_ADDRESSES=1"])
def test_jax_initializes_without_arguments(lab, directives):
    assert_one_world(lab, directives, "srun python train_jax.py")


@pytest.mark.parametrize("endpoint", ["$head", "$(srun -N1 -n1 -w $head hostname --ip-address)"])
def test_torchrun_under_srun(lab, endpoint):
    assert_one_world(lab, "-N2", HEAD + "srun torchrun --nnodes 2 --nproc_per_node 1 --rdzv_id $SLURM_JOB_ID "
                                        f"--rdzv_backend c10d --rdzv_endpoint {endpoint}:29500 train_ddp.py")


@pytest.mark.parametrize("directives, launcher, variable, expected", [
    ("-N2 -n3", "mpirun", "MARK", "2 x x x"), ("-N2 -n4", "mpirun", "MARK", "2 x x x x"),
    ("-n2", "mpirun", "MARK", "1 x x"), ("-N2 -n3", "srun", "SLURM_PROCID", "2 0 1 2"),
    ("-N2 -n4", "srun --mpi=pmix -n2", "SLURM_NODEID", "2 0 1"),
    ("-N2 -n4", "srun -N1 -n2 -r1", "GPL_NODE_RANK", "1 1 1"), ("-n1", "srun", "MARK", "1 x"),
    ("-n1", "", "MARK", "1 x")])
def test_open_mpi(lab, directives, launcher, variable, expected):
    body = f"export MARK=x\n{launcher} /usr/bin/python3 gather.py {variable}"
    assert sbatch(lab, f"--time=1 {directives}", body) == [expected]
