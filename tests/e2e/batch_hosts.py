"""Two workers with the Slurm commands and a shared directory. Neither can resolve the other's name."""
import contextlib
import json
import shutil

from conftest import CASES, eventually
from machines import cluster, machines
from test_needs import card


@contextlib.contextmanager
def batch_hosts(gpl):
    """Yields the first machine."""
    with machines(gpl, 2, hosts="127.0.0.1 localhost\n127.0.1.1 {name}\n") as (first, second):
        for machine in (first, second):
            machine.bash("mount -t tmpfs none /run/lock; mount -t tmpfs none /dev/shm", check=True)
            machine.write_config("cpus = 2\n")
            shutil.copy(CASES / "nvidia/fake_nvidia_smi.py", machine.bin / "nvidia-smi")
            (machine.bin / "nvidia-smi").chmod(0o755)
            (machine.bin / "case.json").write_text(json.dumps({"driver": "550.54", "gpus": [card(0), card(1)]}))
        cluster(first, second)
        assert first("slurm", "install", first.base / "slurm").returncode == 0
        eventually(lambda: first("run", "--nodes", "2", "--explain", "--", "true").returncode == 0)
        yield first


def slurm(machine, name, *words, **options):
    """The commands are not on the caller's PATH, so a job finds only its own."""
    return machine.command(machine.base / "slurm" / name, *words, text=True, **options)


def write_script(machine, directives, body):
    (machine.work / "job.sbatch").write_text(f"#!/bin/bash\n#SBATCH -o out {directives}\n{body}\n")
    (machine.work / "out").write_text("")
    return "job.sbatch"


def output_of(machine):
    return (machine.work / "out").read_text().splitlines()


def sbatch(machine, directives, body, **options):
    """Runs a script to its successful end, and returns its output lines."""
    done = slurm(machine, "sbatch", "--wait", write_script(machine, directives, body), **options)
    assert done.returncode == 0, "\n".join([done.stderr, *output_of(machine)])
    return output_of(machine)
