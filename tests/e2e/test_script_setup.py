"""Set-up lines of a batch script either work or cause a warning at submission."""
import pytest
from members import ok
from test_batch_scripts import script, succeed


def warnings(done):
    return [line for line in done.stderr.splitlines() if "warning: " in line]


@pytest.mark.parametrize("body, advice", [
    ("module load cuda", "'module' may not be defined"),
    ("source ./setup.sh", "'module' may not be defined"),
    ("conda activate train", "activate the environment before you submit"),
    ("source activate train", "activate the environment before you submit"),
    ("source .venv/bin/activate", ".venv/bin/activate may not exist"),
    ("head=${SLURM_NODELIST:0:5}", "scontrol show hostnames"),
    (". /etc/profile.d/modules.sh\nmodule load cuda", None),
    ("echo $((2 * SLURM_GPUS))", "does not set SLURM_GPUS"),
    ("echo SLURM_GPUS=$SLURM_GPUS", "does not set SLURM_GPUS"),
    ("SLURM_FLAGS=-l; srun $SLURM_FLAGS true", None),
    ("# module load cuda\necho module load cuda", None),
    ("python3 -m venv v\n. v/bin/activate", None),
])
def test_lines_that_will_fail_are_reported(run, body, advice):
    (run.work / "setup.sh").write_text("module purge\n")
    found = warnings(succeed(run, "run", script(run, [], f"exit\n{body}"), text=True))
    assert [advice in line for line in found] == ([True] if advice else [])


def test_a_job_of_the_private_queue_has_the_callers_module_function(run):
    script(run, [], "module load tool")
    done = run.bash('module() { echo "loaded $2"; }; export -f module; gpl run job.sbatch', check=True, text=True)
    assert done.stdout == "loaded tool\n"


def test_sbatch_passes_on_module(peer, run):
    ok(run, "slurm", "install", run.bin)
    run.bash("mkdir -p .venv/bin; echo 'echo active' > .venv/bin/activate", check=True)
    script(run, ["-o out"], "module load tool\nsource .venv/bin/activate")
    submit = 'module() { echo "loaded $2"; }; export -f module; sbatch --wait job.sbatch'
    assert not warnings(run.bash(submit, check=True, text=True))
    assert (run.work / "out").read_text() == "loaded tool\nactive\n"


def test_a_host_name_that_other_nodes_may_not_resolve_is_reported(run):
    script(run, ["-N2"], "MASTER_ADDR=$(hostname)")
    [warning] = warnings(run("run", "job.sbatch", text=True))
    assert "scontrol show hostnames" in warning


def test_a_script_after_the_dashes_is_told_which_variables_it_lacks(peer, run):
    script(run, [], "echo $SLURM_JOB_ID $SLURM_ARRAY_TASK_ID $SLURM_CPUS_PER_TASK ${SLURM_NTASKS:-1}", name="a.sh")
    [warning] = warnings(succeed(run, "run", "--array", "1", "--", "bash", "a.sh", text=True))
    assert "a.sh reads SLURM_JOB_ID, which" in warning
    assert not warnings(succeed(run, "run", "--array", "1", "--env", "SLURM_JOB_ID=1", "--", "bash", "a.sh", text=True))
    [warning] = warnings(succeed(run, "run", "--", "sh", "-c", "echo $SLURM_ARRAY_TASK_ID", text=True))
    assert "reads SLURM_ARRAY_TASK_ID" in warning
