"""#SBATCH --requeue when the job's machine restarts."""
import subprocess

import pytest
from cluster import NAMED, Cluster
from conftest import eventually
from test_batch_scripts import script


@pytest.mark.parametrize("sbatch_flags, directives, is_requeued", [
    ([], ["--requeue"], True), (["--no-requeue"], ["--requeue"], False),
    (None, ["--requeue"], True), (None, [], False)])
def test_only_a_script_that_asks_for_it_is_requeued_after_a_reboot(run, gpl, sbatch_flags, directives, is_requeued):
    with Cluster(gpl, run.base, 1) as cluster:
        [node] = cluster.nodes
        place, log = node.place, run.base / "runs"
        file = script(place, directives,
                      f'echo "run $SLURM_RESTART_COUNT" >> {log}; [ "$SLURM_RESTART_COUNT" ] || sleep 600')
        if sbatch_flags is None:
            node.submit(file)
        else:
            node("slurm", "install", str(place.base / "slurm"), check=True)
            # After a reboot, only the host name shows that the directory is the same.
            subprocess.run([*NAMED, node.name, place.base / "slurm/sbatch", *sbatch_flags, file],
                           env=place.env, cwd=place.work, check=True)
        eventually(lambda: node.runs(1) and log.exists() and log.read_text())
        node.lose()
        node.boot()
        assert node("wait", "1").returncode == (0 if is_requeued else 125)
        assert log.read_text() == "run \n" + "run 1\n" * is_requeued


def test_a_script_with_requeue_still_runs_without_a_worker(run):
    assert run("run", script(run, ["--requeue"], "echo ran"), check=True).stdout == b"ran\n"
