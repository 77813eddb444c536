"""sacct's headers, widths and alignment must be those of the real sacct. Start this through tests/sbatch/run.

With --completion, the real sacct reads a text file and needs no accounting database.
"""
import subprocess

from real_slurm import GPL, both_schedulers

NOT_IN_SLURM_22_05 = {"Restarts", "StdErr", "StdOut"}


def test_every_field_has_slurms_header(tmp_path):
    with both_schedulers(tmp_path / "daemons") as env:
        (tmp_path / "jobs").touch()
        (tmp_path / "slurm.conf").write_text("ClusterName=test\nSlurmctldHost=node1(127.0.0.1)\n"
                                             f"JobCompType=jobcomp/filetxt\nJobCompLoc={tmp_path}/jobs\n")

        def output(*command) -> str:
            return subprocess.check_output(command, env=dict(env, SLURM_CONF=f"{tmp_path}/slurm.conf"), text=True)

        output(GPL, "slurm", "--quiet", "install", tmp_path / "bin")
        ours = tmp_path / "bin/sacct"
        fields = ",".join(sorted(set(output(ours, "--helpformat").split()) - NOT_IN_SLURM_22_05))
        for options in (["-o", fields], ["-po", fields], ["-Po", fields], ["-o", "jobid%3,state%-12,elap,alloc,time"]):
            assert output(ours, *options) == output("sacct", "--completion", *options)
