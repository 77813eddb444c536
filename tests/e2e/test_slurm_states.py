"""How squeue, sacct, sinfo and scontrol report resources, limits and failures of machines.

The sacct values 0:0 for TIMEOUT and 0:125 for OUT_OF_MEMORY, the order of TRES and the unit of MaxRSS follow public
transcripts of Slurm, such as github.com/galaxyproject/galaxy/pull/6832 and github.com/nebius/soperator/pull/321.
"""
import re
import sys

import pytest

from cluster import Cluster
from conftest import eventually
from fake_gpus import add_gpu_node
from test_slurm_queries import DATE, drain, shell_in


@pytest.fixture
def cluster(gpl, run):
    with Cluster(gpl, run.base, 0) as made:
        yield made


def await_output(sh, line: str, expected: str) -> None:
    eventually(lambda: sh(line) == expected, 60, f"that {line} prints {expected!r}")


def test_gpus_are_listed_for_jobs_and_nodes(cluster):
    sh = shell_in(add_gpu_node(cluster, 3).place)
    sh("for i in 1 2; do sbatch --gres gpu:2 --mem 100 --wrap 'sleep 600'; done")
    await_output(sh, "squeue -h -o '%i %t %b %r'", "2 PD gres:gpu:2 Resources\n1 R gres:gpu:2 None\n")
    tres = "billing=1,cpu=1,gres/gpu=2,mem=100M,node=1"
    assert sh("sacct -nP -o reqtres,alloctres") == f"{tres}|{tres}\n{tres}|\n"
    assert sh("sinfo -h -O gres,gresused").split() == ["gpu:3", "gpu:2"]
    assert {"Gres=gpu:3", "AllocTRES=cpu=1,mem=100M,gres/gpu=2", "TresPerNode=gres:gpu:2"} <= set(
        sh("scontrol show node; scontrol show job 1").split())
    sh("scancel --me")
    await_output(sh, "sinfo -h -O gresused:", "gpu:0\n")


def test_exceeded_limits_have_their_states_and_the_peak_memory_is_reported(cluster):
    sh = shell_in(cluster.add(options=("--limits", "enforce")).place)
    allocate = f'{sys.executable} -c "import time; data = bytes([1]) * (100 << 20); time.sleep(%d)"'
    sh("gpl submit --time-limit 1s -- sleep 600")
    sh(f"sbatch --mem 30 --wrap '{allocate % 600}'; sbatch --wrap '{allocate % 0}'")
    drain(sh)
    assert sh("sacct -nbP").split() == ["1|TIMEOUT|0:0", "2|OUT_OF_MEMORY|0:125", "3|COMPLETED|0:0"]
    assert sh("squeue -h -t to,oom -S i -o '%t %R'") == "TO (TimeLimit)\nOOM (OutOfMemory)\n"
    assert 80 << 10 < int(sh("sacct -nP -j 3 -o maxrss").removesuffix("K\n")) < 1 << 20


def test_tasks_without_output_have_times(cluster):
    sh = shell_in(cluster.add().place)
    sh("sbatch -W -a 0-2 --wrap true; gpl submit --array 0-2 -- true; gpl submit --array 0-1 -- /missing")
    drain(sh)
    # A worker deletes the records of such tasks within a second.
    sh("sbatch -W -a 0 --wrap 'sleep 1.2'")
    listed = sh("sacct -nP -o start,end,elapsedraw")
    assert re.fullmatch(rf"({DATE}\|{DATE}\|\d+\n){{9}}", listed) and not listed.endswith("|0\n"), listed


def test_a_preempted_job_is_pending_again(cluster):
    sh = shell_in(cluster.add(options=("--cpus", "1")).place)
    sh("gpl submit --preemptible -- sh -c 'echo started; exec sleep 600'")
    await_output(sh, "gpl logs 1", "started\n")
    sh("sbatch --wrap 'sleep 600'")
    await_output(sh, "sacct -nP -o state,restarts,end", "PENDING|1|Unknown\nRUNNING|0|Unknown\n")
    sh("scancel --me")
    drain(sh)


def test_exclusive_jobs_and_drained_and_lost_nodes(cluster):
    lab1, lab2, _ = (cluster.add(options=("--cpus", cpus)) for cpus in "121")
    cluster.settle(3)
    sh = shell_in(lab1.place)
    sh("sbatch -W --exclusive -N 3 --wrap true; sbatch --exclusive --no-requeue -w lab2 --wrap 'touch up; sleep 600'")
    eventually((lab1.place.work / "up").exists)
    assert sh("sacct -nP -o reqcpus,alloccpus; squeue -h -o '%c|%C'").split() == ["3|4", "1|2", "1|2"]

    sh("gpl peers drain --no-wait lab2; gpl peers drain lab3")
    await_output(sh, "sinfo -hN -o '%t %C'", "idle 0/1/0/1\ndrng 2/0/0/2\ndrain 0/0/1/1\n")
    assert "State=ALLOCATED+DRAIN\n" in sh("scontrol show node lab2")
    lab2.lose()
    eventually(lambda: lab1.peers()["lab2"]["state"] == "unreachable", 60)
    assert re.fullmatch(rf"Not responding +Unknown +{DATE} lab2\n.* lab3\n", sh("sinfo -hR"))
    assert sh("sinfo -hd -o '%N %T %C'; squeue -h -o %t") == "lab2 down* 0/0/2/2\nR\n"
    eventually(lambda: lab1("peers", "forget", "lab2").returncode == 0, 60)
    await_output(sh, "sacct -nP -j 2 -o state,nodelist", "NODE_FAIL|lab2\n")
