"""Set-up lines of a batch script work as they do in a shell."""
from members import ok
from test_batch_scripts import script


def test_a_job_of_the_private_queue_has_the_callers_module_function(run):
    script(run, [], "module load tool")
    done = run.bash('module() { echo "loaded $2"; }; export -f module; gpl run job.sbatch', check=True, text=True)
    assert done.stdout == "loaded tool\n"


def test_sbatch_passes_on_module(peer, run):
    ok(run, "slurm", "install", run.bin)
    run.bash("mkdir -p .venv/bin; echo 'echo active' > .venv/bin/activate", check=True)
    script(run, ["-o out"], "module load tool\nsource .venv/bin/activate")
    submit = 'module() { echo "loaded $2"; }; export -f module; sbatch --wait job.sbatch'
    assert "warning" not in run.bash(submit, check=True, text=True).stderr
    assert (run.work / "out").read_text() == "loaded tool\nactive\n"
