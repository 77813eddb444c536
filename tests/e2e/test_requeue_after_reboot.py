"""#SBATCH --requeue when the job's machine restarts."""
import subprocess

from cluster import NAMED, Cluster
from conftest import eventually
from test_batch_scripts import script


def test_only_a_script_that_asks_for_it_is_requeued_after_a_reboot(run, gpl):
    with Cluster(gpl, run.base, 1) as cluster:
        [node] = cluster.nodes
        node.restart("--cpus", "4", wait=True)
        place = node.place
        node("slurm", "install", str(place.base / "slurm"), check=True)
        body = f'echo "run $SLURM_RESTART_COUNT" >> {run.base}/$SLURM_JOB_ID; [ "$SLURM_RESTART_COUNT" ] || sleep 600'
        node.submit(script(place, [], body))
        node.submit(script(place, ["--requeue"], body))
        for flags in [], ["--no-requeue"]:
            # After a reboot, only the host name shows that the directory is the same.
            subprocess.run([*NAMED, node.name, place.base / "slurm/sbatch", *flags, "job.sbatch"],
                           env=place.env, cwd=place.work, check=True)
        eventually(lambda: all(node.runs(job) and (run.base / str(job)).exists() for job in range(1, 5)))
        node.lose()
        node.boot()
        assert [node("wait", job).returncode for job in "1234"] == [125, 0, 0, 125]
        assert [(run.base / job).read_text() for job in "23"] == ["run \nrun 1\n"] * 2


def test_a_script_with_requeue_still_runs_without_a_worker(run):
    assert run("run", script(run, ["--requeue"], "echo ran"), check=True).stdout == b"ran\n"
