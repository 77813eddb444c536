"""Set-up lines of a batch script either work or cause a warning at submission."""
import pytest
from members import ok
from test_batch_scripts import script, succeed


def warnings(done):
    return [line for line in done.stderr.splitlines() if "warning: " in line]


@pytest.mark.parametrize("body, advice", [
    ("module load cuda", "uses 'module'"),
    ("if true; then ml gcc; fi", "uses 'module'"),
    ("source ./setup.sh", "uses 'module'"),
    ("conda activate train", "activate the environment before you submit"),
    ("source activate train", "activate the environment before you submit"),
    ("source .venv/bin/activate", "--environment .venv"),
    ("bash -c '. \"$SLURM_SUBMIT_DIR/env/bin/activate\" && python x.py'", "--environment ./env"),
    (". /site/env.sh", "/site/env.sh, which does not exist"),
    ("module --quiet load cuda", "uses 'module'"),
    ("head=${SLURM_NODELIST:0:5}", "scontrol show hostnames"),
    ("set -e\nclear", "--env TERM"),
    ("set -eu\nLD_LIBRARY_PATH=/x:$LD_LIBRARY_PATH", "--env LD_LIBRARY_PATH"),
    ("echo $((2 * SLURM_GPUS))", "does not set SLURM_GPUS"),
    ("echo SLURM_GPUS=$SLURM_GPUS", "does not set SLURM_GPUS"),
    ("SLURM_FLAGS=-l; srun $SLURM_FLAGS true", None),
    ("[ -f /site/env.sh ] && . /site/env.sh", None),
    ("# module load cuda\necho module load cuda", None),
    ("python3 -m venv v\n. v/bin/activate", None),
])
def test_lines_that_will_fail_are_reported(run, body, advice):
    (run.work / "setup.sh").write_text("module purge\n")
    found = warnings(succeed(run, "run", script(run, [], f"exit\n{body}"), text=True))
    assert [advice in line for line in found] == ([True] if advice else [])


def test_the_advice_about_modules_works(peer, run):
    (run.base / "init").mkdir()
    (run.base / "init/bash").write_text('module() { echo "$2 from $MODULEPATH"; }\n')
    env = {"MODULESHOME": str(run.base), "MODULEPATH": "/my modules"}
    [warning] = warnings(run("run", script(run, [], "module load tool"), env=env, text=True))
    script(run, [], warning.split("first use: ")[1] + "\nmodule load tool")
    done = succeed(run, "run", "job.sbatch", env=env, text=True)
    assert done.stdout == "tool from /my modules\n" and not warnings(done)


def test_sbatch_passes_on_module_and_warns_without_it(peer, run):
    ok(run, "slurm", "install", run.bin)
    run.bash("mkdir -p .venv/bin; echo 'echo active' > .venv/bin/activate", check=True)
    script(run, ["-o out"], "module load tool\nsource .venv/bin/activate")
    submit = 'module() { echo "loaded $2"; }; export -f module; sbatch --wait {} job.sbatch'
    assert not warnings(run.bash(submit.replace("{}", ""), check=True, text=True))
    assert (run.work / "out").read_text() == "loaded tool\nactive\n"
    [warning] = warnings(run.bash(submit.replace("{}", "--export=NONE"), text=True))
    assert "uses 'module'" in warning


def test_conda_may_come_from_a_site_file_or_a_module(peer, run):
    ok(run, "slurm", "install", run.bin)
    (run.base / "anaconda").write_text(". /site/etc/profile.d/conda.sh\n")
    submit = f"module() {{ :; }}; export -f module; MODULEPATH={run.base} sbatch --test-only job.sbatch"
    for line, count in ((f". {run.base}/anaconda", 0), ("module load anaconda", 0), ("module load gcc", 1)):
        script(run, [], f"{line}\nconda activate train")
        assert len(warnings(run.bash(submit, check=True, text=True))) == count


def test_a_module_path_or_host_name_that_the_job_may_lack_is_reported(run):
    script(run, ["-N2"], "module load tool; MASTER_ADDR=$(hostname)", "#!/bin/bash -l")
    path, host = warnings(run("run", "job.sbatch", env={"MODULESHOME": "/m", "MODULEPATH": "/own"}, text=True))
    assert "export MODULEPATH=/own" in path and "scontrol show hostnames" in host


def test_a_script_after_the_dashes_is_told_which_variables_it_lacks(peer, run):
    script(run, [], "echo $SLURM_JOB_ID $SLURM_ARRAY_TASK_ID $SLURM_CPUS_PER_TASK ${SLURM_NTASKS:-1}", name="a.sh")
    [warning] = warnings(succeed(run, "run", "--array", "1", "--", "bash", "a.sh", text=True))
    assert "a.sh reads SLURM_JOB_ID, which" in warning
    assert not warnings(succeed(run, "run", "--array", "1", "--env", "SLURM_JOB_ID=1", "--", "bash", "a.sh", text=True))
    [warning] = warnings(succeed(run, "run", "--", "sh", "-c", "echo $SLURM_ARRAY_TASK_ID", text=True))
    assert "reads SLURM_ARRAY_TASK_ID" in warning
