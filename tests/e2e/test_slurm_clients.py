"""The calls that tools make to Slurm's commands."""
from conftest import eventually
from test_slurm_queries import shell_in


def test_batchspawner_recognizes_an_unreachable_cluster(run):
    assert shell_in(run)("squeue -h -j 1", 1).startswith("slurm_load_jobs error: Unable to contact slurm controller")


def test_batchtools_finds_the_job_id_in_merged_output(peer):
    assert shell_in(peer.place)("sbatch -H --mail-type=FAIL --wrap true 2>&1") == "Submitted batch job 1\n"


def test_toil_gets_the_priority_of_a_partition(peer):
    assert shell_in(peer.place)("sinfo -a -o '%P %p'") == "PARTITION PRIO_TIER\nmain* 1\n"


def test_snakemake_can_ask_for_steps_and_cpu_time(peer):
    sh = shell_in(peer.place)
    (peer.place.work / "busy.py").write_text("import time\nwhile time.process_time() < 1.1: pass\n")
    sh("sbatch --wait --wrap 'python3 busy.py'")
    assert sh("sacct -n -j 1.0 -o Reason") == ""
    eventually(lambda: "00:00:01" <= sh("sacct -nP -j 1 -o TotalCPU") < "00:00:10")
