#!/usr/bin/python3 -S
"""Stands for sbatch, squeue and scancel, by the name under which it is called. Jobs run on the same host.

$FAKE_SLURM holds a directory for each job. While the file `full` exists there, jobs stay pending. While `lose_reply`
exists, sbatch submits and then reports a timeout.
"""
import os
import pathlib
import subprocess
import sys

SPOOL = pathlib.Path(os.environ["FAKE_SLURM"])
RUN = """
while [ -e ../full ] && [ ! -e cancelled ]; do sleep 0.1; done
if [ -e cancelled ]; then echo CANCELLED >> states; exit; fi
sh script > "$1" 2>&1 & echo $! > pid; echo RUNNING >> states
if wait $!; then echo COMPLETED; else echo FAILED; fi >> states
"""


def sbatch(arguments):
    options = dict(word.partition("=")[::2] for word in arguments)
    script = sys.stdin.read()
    if options.get("--partition") == "none":
        sys.exit("sbatch: error: invalid partition specified: none")
    if "--test-only" in options:
        return
    job = SPOOL / str(101 + len(list(SPOOL.glob("[0-9]*"))))
    job.mkdir()
    (job / "script").write_text(script)
    (job / "name").write_text(options["--job-name"])
    (job / "states").write_text("PENDING\n")
    variables = dict(os.environ, SLURM_JOB_ID=job.name, SLURM_CPUS_ON_NODE="1", SLURM_JOB_END_TIME="4000000000")
    # gpl kills what is left of sbatch's process group, and `setsid -f` may exit before its child has left the group.
    subprocess.Popen(["setsid", "-f", "sh", "-c", RUN, "sh", options["--output"]], cwd=job, env=variables,
                     stdin=subprocess.DEVNULL, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL,
                     start_new_session=True).wait()
    if (SPOOL / "lose_reply").exists():
        sys.exit("sbatch: error: Batch job submission failed: Socket timed out on send/recv operation")
    print(job.name)


def squeue(_):
    for states in SPOOL.glob("*/states"):
        state = states.read_text().split()[-1]
        place = "Resources|" if state in ("PENDING", "CANCELLED") else "None|node"
        print(f"{states.parent.name}|{states.with_name('name').read_text()}|{state}|{place}")


def scancel(jobs):
    for job in jobs:
        (SPOOL / job / "cancelled").touch()
        if (SPOOL / job / "states").read_text().split()[-1] == "RUNNING":
            os.kill(int((SPOOL / job / "pid").read_text()), 15)


{"sbatch": sbatch, "squeue": squeue, "scancel": scancel}[os.path.basename(sys.argv[0])](sys.argv[1:])
