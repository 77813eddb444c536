"""Warnings about what a job really does, where reading its scripts would show nothing."""
import pytest
from batch_hosts import batch_hosts
from test_batch_scripts import script, succeed

# Maps the files that it is given, as the dynamic loader would.
LOADER = """import mmap, os, sys, time
os.makedirs("jaxlib", exist_ok=True)
files = [open(name + ".so", "a+b") for name in sys.argv[1:]]
maps = [mmap.mmap(file.fileno(), file.truncate(1)) for file in files]
time.sleep(1.5)
"""


@pytest.mark.parametrize("step, warnings", [
    ("-n2 python3 load.py libmpi", 1),
    ("-n2 --mpi=none python3 load.py libmpi", 0),
    ("-n2 env PMI_RANK=0 python3 load.py libmpi", 0),
    ("-n2 python3 load.py libtorch libmpi", 0),
])
def test_srun_warns_once_if_separate_tasks_load_mpi(run, step, warnings):
    (run.work / "load.py").write_text(LOADER)
    done = succeed(run, "run", script(run, [], f"srun -O {step}"), text=True)
    assert (done.stdout + done.stderr).count("--mpi=pmix") == warnings


def test_srun_warns_if_only_a_library_loads_jax(run):
    (run.work / "load.py").write_text(LOADER)
    done = succeed(run, "run", script(run, [], "srun -O -n2 python3 load.py jaxlib/core"), text=True)
    assert (done.stdout + done.stderr).count("'import jax'") == 1


@pytest.fixture(scope="module")
def lab(gpl):
    with batch_hosts(gpl) as first:
        (first.work / "load.py").write_text(LOADER)
        (first.work / "torchrun").write_text(LOADER)
        (first.work / "connected.py").write_text("import jax")
        yield first


@pytest.mark.parametrize("flags, command, advice", [
    ("", "TORCHELASTIC_RUN_ID=none WORLD_SIZE=1 sleep 1", "--nnodes"),
    ("", "TORCHELASTIC_RUN_ID=none sleep 1", None),
    ("--launcher plain", "TORCHELASTIC_RUN_ID=none WORLD_SIZE=1 sleep 1", None),
    ("", "python3 torchrun --standalone", "--standalone"),
    ("", "python3 -m torchrun --standalone", "--standalone"),
    ("--launcher torchrun", "python3 torchrun --standalone", "--standalone"),
    ("", "ACCELERATE_USE_CPU=False sleep 1", "--launcher accelerate"),
    ("", "PMI_SIZE=2 MPI_LOCALNRANKS=2 sleep 1", "--launcher mpich"),
    ("", "python3 load.py libmpi", "with mpirun"),
    ("", "python3 load.py jaxlib/core", "--framework jax"),
    ("", "python3 load.py jaxlib/core connected.py", None),
    ("", "echo '`Trainer.fit` stopped: `max_epochs=1` reached.'", "num_nodes"),
])
def test_nodes_that_form_separate_worlds_fail(lab, flags, command, advice):
    done = lab("run", "--nodes", "2", *flags.split(), "--", "sh", "-c", command, text=True)
    assert done.returncode == (125 if advice else 0), done.stderr
    found = [line for line in done.stderr.splitlines() if "its own" in line]
    assert len(found) == bool(advice) and all(advice in line for line in found), done.stderr


def test_torchrun_in_a_script_gets_its_settings(lab):
    show = ["--", "sh", "-c", "echo $PET_NODE_RANK/$PET_NNODES/$PET_NPROC_PER_NODE/${PET_MASTER_PORT:+port}"]
    assert sorted(succeed(lab, "run", "--nodes", "2", *show).stdout.split()[1::2]) == [b"0/2/1/port", b"1/2/1/port"]
    assert succeed(lab, "run", "--nodes", "2", "--launcher", "plain", *show).stdout.split()[1::2] == [b"///"] * 2


def test_intels_mpirun_gets_hosts_and_ranks_per_host(lab):
    (lab.work / "mpirun").write_text('#!/bin/sh\necho $I_MPI_PERHOST $(wc -l < "$I_MPI_HYDRA_HOST_FILE")\n')
    (lab.work / "mpirun").chmod(0o755)
    assert succeed(lab, "run", "--nodes", "2", "--ranks-per-node", "3", "--", "./mpirun").stdout == b"[node0] 3 2\n"
