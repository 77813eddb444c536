"""Idioms of public batch scripts, under sbatch and under `gpl run`. See tests/sbatch/README.md."""
import subprocess

import pytest
from batch_hosts import batch_hosts, output_of, sbatch, slurm, write_script
from conftest import CASES


@pytest.fixture(scope="module")
def lab(gpl):
    with batch_hosts(gpl) as first:
        yield first


def gpl_run(lab, directives, body):
    done = lab("run", write_script(lab, directives, body), text=True)
    assert done.returncode == 0, done.stdout + done.stderr
    return output_of(lab)


both_ways = pytest.mark.parametrize("run_script", [sbatch, gpl_run])


@both_ways
@pytest.mark.parametrize("directives, nodes", [
    ("-n2", "0 0"), ("-n3", "0 0 1"), ("-n4 --ntasks-per-node=2", "0 0 1 1"), ("-n2 --gpus-per-task=2", "0 1")])
def test_tasks_span_machines_only_if_none_fits_them(lab, run_script, directives, nodes):
    assert run_script(lab, directives, "srun printenv SLURM_NODEID | sort") == nodes.split()


def test_srun_and_submit_also_span_machines(lab):
    assert slurm(lab, "srun", "-n3", "printenv", "SLURM_NNODES").stdout == "2\n" * 3
    assert "cannot pass stdin" in slurm(lab, "srun", "-n3", "cat", input="data").stderr
    job = lab("submit", "--no-stage", write_script(lab, "-n4", "echo $SLURM_NNODES"), text=True).stdout.strip()
    assert lab("wait", job).returncode == 0 and output_of(lab) == ["2"]
    assert slurm(lab, "sbatch", "-W", "-n3", "--array=1-2", "--wrap", "echo $SLURM_NNODES >> nodes").returncode == 0
    assert (lab.work / "nodes").read_text() == "2\n2\n"
    for options in ("-n5", "-n3 -N1"):
        assert slurm(lab, "sbatch", *options.split(), "--wrap", "true").returncode == 1


@both_ways
def test_an_exclusive_job_gets_the_gpus_unless_it_names_a_number(lab, run_script):
    count = "srun printenv CUDA_VISIBLE_DEVICES | xargs -d, -n1 | grep '^[0-9G]' | wc -l"
    for directives, gpus in (("-N2", "4"), ("--gres=gpu:1", "1"), ("--gres=gpu:0", "0")):
        assert run_script(lab, f"--exclusive {directives}", count) == [gpus]


@both_ways
def test_tasks_on_other_nodes_get_all_input(lab, run_script):
    *sums, first, second = run_script(lab, "-N2 -n4", """
        cd $TMPDIR; head -c 1000000 /dev/urandom > data; cksum < data
        srun cksum < data; (sleep 0.1; cat data) | srun -n2 cksum; srun -n1 -r1 cksum < data
        yes | srun -n2 head -n1""")
    assert sums == sums[:1] * 8 and first == second == "y"


def test_a_step_leaves_the_input_of_a_loop_to_the_script(lab):
    loop = "while read -r n; do srun true; echo $n; done"
    assert gpl_run(lab, "-N2", f"seq 2 > list; {loop} < list") == ["1", "2"]
    warning, *rest = gpl_run(lab, "-N2", f"seq 2 | {loop}")
    assert "cat | srun" in warning and [line for line in rest if line != warning] == ["1", "2"]


def test_mpi_programs_start_from_a_map_file_a_wrapper_and_a_library(lab):
    def compile_with(*words):
        subprocess.run(words, cwd=lab.work, check=True)
    compile_with("mpicc", "-o", "sum", CASES / "workloads/mpi_sum.c")
    compile_with("mpicc", "-shared", "-fPIC", "-o", "libsum.so", CASES / "workloads/mpi_sum.c")
    compile_with("cc", "-o", "indirect", lab.work / "libsum.so")
    (lab.work / "map").write_text("0 ./sum\n1 indirect\n")
    *_, last = sbatch(lab, "-N2", """set -e
        srun ./sum | sort > same; srun --multi-prog map | sort | cmp - same; test -s same
        srun -n1 ./indirect > /dev/null; srun -n1 sh -c 'true; ./sum' > /dev/null
        echo done""")
    assert last == "done"


@pytest.mark.parametrize("directives", ["-N2", "--exclusive"])
def test_all_mpi_ranks_get_the_variables_of_a_staged_script(lab, directives):
    assert gpl_run(lab, directives, "export LOADED=yes; srun -n2 --mpi=pmix printenv LOADED").count("yes") == 2
