"""Real tools that drive Slurm, on two gpl workers with a shared directory. Start this through tests/sbatch/run."""
import os
import pathlib
import shutil

import pytest
from conftest import eventually
from machines import machines, together
from members import ok

PROGRAMS = pathlib.Path(__file__).with_name("tools")
HOSTS = "127.0.0.1 localhost\n10.77.0.1 lab1\n10.77.0.2 lab2\n"


@pytest.fixture
def login(gpl):
    """The first of two workers with one CPU each."""
    with machines(gpl, 2, hosts=HOSTS, ipv6=False) as (one, two):
        one.work_on("--cpus", "1")
        two.take_key(one)
        two.work_on("--join", "--cpus", "1")
        together(one, two)
        for private in (one.state, one.config, one.tmp):
            two.command("mount", "-t", "tmpfs", "none", private, check=True)
        ok(one, "slurm", "install", one.bin)
        shutil.copytree(PROGRAMS, one.work, dirs_exist_ok=True)
        yield one
        print(ok(one, "status", "--all"))
        for path in [*one.work.rglob("*.*out"), *one.work.rglob("*.*err"), *one.work.glob(".snakemake/s*/**/*.log")]:
            print("---", path.name, path.read_text()[-1500:])


def run_tool(login, *words, **options):
    done = login.command(*words, text=True, timeout=300, **options)
    assert done.returncode == 0, done.stdout + done.stderr
    eventually(lambda: login.command("squeue", "-h", check=True).stdout == b"", 60, "an empty queue")


def run_python(login, *arguments):
    path = f"{os.environ['GPL_SLURM_TOOLS_ENV']}/bin:{login.env['PATH']}"
    run_tool(login, "python", *arguments, env={"PATH": path, "PYTHONPATH": str(login.work)})


def hosts_that_worked(login):
    return sorted(path.stem for path in login.work.glob("*.host"))


@pytest.mark.parametrize("case", ["call", "failure", "cancel", "checkpoint"])
def test_submitit_controls_a_job(login, case):
    run_python(login, "use_submitit.py", case)


@pytest.mark.parametrize("command", ["use_submitit.py map_array", "use_submitit.py two_nodes", "use_dask.py",
                                     "use_parsl.py blocks", "use_parsl.py srun"])
def test_a_python_tool_uses_both_hosts(login, command):
    run_python(login, *command.split())
    assert hosts_that_worked(login) == ["lab1", "lab2"]


@pytest.mark.parametrize("mode", [["--slurm"], ["--slurm", "--default-resources", "slurm_account=lab"],
                                  ["--cluster", "sbatch --parsable", "--cluster-cancel", "scancel"]],
                         ids=["slurm", "account", "cluster"])
def test_snakemake_uses_both_hosts(login, mode):
    account = "lab" if "slurm_account=lab" in mode else ""
    run_tool(login, "snakemake", "--jobs", "2", *mode, env={"USER": "root", "SBATCH_ACCOUNT": account})
    assert (login.work / "all.txt").read_text().split() == ["4", "9"]
    assert hosts_that_worked(login) == ["lab1", "lab2"]
