"""squeue, sacct, sinfo, scancel and scontrol. tests/sbatch compares them with a real Slurm."""
import re

import pytest

from cluster import Cluster, Node
from conftest import eventually
from members import admit

DATE = r"\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d"


def shell_in(place):
    """Installs the commands. The result runs a line, and returns its stdout, or the stderr of a failure."""
    assert place("slurm", "install", place.bin).returncode == 0

    def shell(line: str, code: int = 0) -> str:
        done = place.bash("set -e; " + line)
        assert done.returncode == code, done
        assert code == 0 or done.stdout == b""
        return (done.stderr if code else done.stdout).decode()
    return shell


@pytest.fixture
def sh(peer):
    return shell_in(peer.place)


def drain(sh) -> None:
    eventually(lambda: sh("squeue -h") == "")


def test_sacct_prints_the_documented_formats(sh):
    """Headers and widths are those of sacct 22.05.8: see tests/sbatch/test_sacct_headers.py. Values follow sacct(1)."""
    sh("sbatch -J a-very-long-name -p gpu -A lab -t 90 --mem 1G --comment note --wrap 'exit 3'")
    sh("gpl submit -- sh -c 'kill -9 $$'")
    drain(sh)
    sh("sbatch -H --wrap true; sbatch -H --wrap true; scancel 4")
    assert sh("sacct") == (
        "JobID           JobName  Partition    Account  AllocCPUS      State ExitCode \n"
        "------------ ---------- ---------- ---------- ---------- ---------- -------- \n"
        "1            a-very-lo+        gpu        lab          1     FAILED      3:0 \n"
        "2                    sh       main                     1     FAILED      0:9 \n"
        "3                  wrap       main                     1    PENDING      0:0 \n"
        "4                  wrap       main                     1  CANCELLED      0:0 \n")
    assert sh("sacct -bp -j 1") == "JobID|State|ExitCode|\n1|FAILED|3:0|\n"
    assert sh("sacct -o JobID,State,NodeList --parsable2 -j 3 -j 99") == (
        "JobID|State|NodeList\n3|PENDING|None assigned\n")
    assert sh("sacct -X --noheader --format=jobid,state%20,partition%-5 --job 1") == f"{'1':12} {'FAILED':>20} gpu   \n"
    assert sh("sacct -X --parsable2 --clusters all --noheader --format=JobIdRaw,State --starttime 2020-01-01T00:00 "
              "--endtime now --name wrap") == "3|PENDING\n4|CANCELLED\n"
    assert re.fullmatch(rf"({DATE},){{3}}00:00:\d\d,01:30:00,1G,note,\n",
                        sh("sacct -nP --delimiter , -j 1 -o submit,start,end,elapsed,time,reqmem,comment,averss"))
    for options, jobs in {"-s PD": "3", "-s F": "", "-s f,ca -S now-1hour -E now": "124", "-S 00:00": "1234",
                          "-S 2020-01-01 -E 2020-01-02": "", "-r gpu": "1", "-A lab": "1", "-u someone": ""}.items():
        assert sh(f"sacct -nP -o jobid {options}").split() == list(jobs), options
    assert sh("squeue -h -t all -p gpu -o '%i %t %r'") == "1 F NonZeroExitCode\n"


def test_unsupported_options_and_fields_are_refused_by_name(sh):
    for line, name in {"squeue --json": "--json", "squeue -o %W": ": W", "squeue -O Licenses": "Licenses",
                       "squeue -S z": ": z", "squeue -o %99999i": "10000", "sacct -o JobID,Energy": "Energy",
                       "sacct -S soon": "soon", "sacct -j 1.batch": "1.batch", "sinfo -o %O": ": O",
                       "scancel -i 1": "-i", "scancel ''": "Invalid job id", "scontrol suspend 1": "suspend",
                       "scontrol update JobId=1 Nice=3": "Nice"}.items():
        assert name in sh(line, 1), line


def test_the_tasks_of_an_array_have_their_own_states(sh):
    sh("sbatch -a 0-9%1 --wrap 'echo; test $SLURM_ARRAY_TASK_ID = 2 && exec sleep 600; exit $SLURM_ARRAY_TASK_ID'")
    eventually(lambda: sh("squeue -h -o '%i %t %r'") == "1_[3-9%1] PD JobArrayTaskLimit\n1_2 R None\n")
    sh("scancel 1000004 '1_[6,7]'")
    eventually(lambda: sh("sacct -nP -j 1 -o jobid,jobidraw,state").split() == [
        "1_0|1000000|COMPLETED", "1_1|1000001|FAILED", "1_2|1000002|RUNNING", "1_[4,6-7%1]|1|CANCELLED",
        "1_[3,5,8-9%1]|1|PENDING"])
    assert re.fullmatch(rf"{DATE}\|{DATE}\|00:00:\d\d\n", sh("sacct -nP -j 1_1 -o start,end,elapsed"))
    assert sh("squeue -hr -t PD -o %i").split() == ["1_3", "1_5", "1_8", "1_9"]
    assert "/slurm-1_2.out\n" in sh("scontrol show job 1000002")
    assert "whole array" in sh("scontrol hold 1_3", 1)
    sh("scancel -t PD")
    eventually(lambda: sh("squeue -h -o %i") == "1_2\n")
    sh("scancel 1")
    drain(sh)


def test_a_listing_of_several_pages_is_complete(sh):
    sh("sbatch -H --wrap true; for i in 2 3; do gpl submit --after 1 --array 0-9999999 -- true; done")
    sh("sbatch -H -a 0-4999 --wrap true; scancel 3_5000000")
    assert sh("squeue -h -S i -o %i").split() == ["1", "2_[0-9999999]", "3_[0-4999999,5000001-9999999]", "4_[0-4999]"]
    assert sh("squeue -hr -j 4 -o %20K").split() == [str(task) for task in range(5000)]


def test_a_requeued_job_never_looks_final(sh, run):
    sh("""sbatch --wrap 'trap "until test -e go; do sleep 0.05; done; exit" TERM; touch started; sleep 600 & wait'""")
    eventually((run.work / "started").exists)
    sh("scontrol requeuehold 1")
    (run.work / "go").touch()

    def is_pending():
        state, accounted = sh("squeue -h -o %t; sacct -nP -o state").split()
        assert state in ("CG", "PD") and accounted in ("RUNNING", "PENDING")
        return state == "PD"
    eventually(is_pending)
    assert " Restarts=1 " in sh("scontrol show job 1")


def test_names_cannot_control_the_terminal_or_add_lines(sh):
    sh(r"sbatch -H -J ééé -p $'\e[2J' --comment $'a\n2 CD' --wrap true")
    assert sh("squeue -h -o '%2j|%P|%k'") == "éé|\\u001b[2J|a\\u000a2 CD\n"
    assert "\x1b" not in sh("sacct; scontrol show job")


def test_the_job_of_a_child_peer_is_not_taken_for_the_clusters_job_with_its_number(sh, run):
    sh("sbatch -H -J kept --wrap true")
    (run.work / "job.sh").write_text("#!/bin/bash -e\n#SBATCH -t 1\nscontrol show job $SLURM_JOB_ID\n"
                                     "! scontrol update JobId=$SLURM_JOB_ID JobName=changed\n")
    assert sh("SLURM_JOB_ID=7 gpl run --local job.sh 2>&1").count("job 1 is in no queue") == 2
    assert sh("squeue -h -o %j") == "kept\n"


def test_without_a_worker_only_a_scripts_scontrol_show_succeeds(run):
    sh = shell_in(run)
    for line in ("squeue", "sacct", "sinfo", "scancel 1", "scontrol ping", "scontrol show job 1"):
        assert ": error: " in sh(line, 1)
    (run.work / "job.sh").write_text("#!/bin/bash -e\n#SBATCH -t 1\nscontrol show job $SLURM_JOB_ID\n"
                                     "scontrol show node\nscontrol show hostnames | wc -l\n")
    assert sh("gpl run job.sh").split()[-1] == "1"


def test_another_member_sees_the_job_but_not_its_paths(gpl, run):
    with Cluster(gpl, run.base, 1) as cluster:
        [lab], laptop = cluster.nodes, Node(gpl, run.base / "laptop", "laptop")
        admit(lab, laptop, "ana")
        owner, other = shell_in(lab.place), shell_in(laptop.place)
        owner("mkdir private; cd private; sbatch -H -p gpu --comment private -o private.log --wrap true")
        assert "private" in owner("scontrol show job 1")
        assert "permission denied" in other("scancel 1", 1)
        for _ in ("pending", "ended"):
            shown = other("scontrol show job 1")
            assert "Partition=gpu" in shown and "private" not in shown
            owner("scancel 1")
        owner("mkdir private2; sbatch -H -D private2 --wrap true; rmdir private2; scontrol release 2")
        eventually(lambda: "private2" in owner("sacct -nP -j 2 -o SystemComment"))
        assert "private" not in other("scontrol show job 2")


def test_a_follower_lists_current_jobs_or_fails(gpl, run):
    with Cluster(gpl, run.base, 2) as cluster:
        first, second = (shell_in(node.place) for node in cluster.nodes)
        assert second("sinfo -h -o '%P %D %t %N'") == "main* 2 idle lab[1-2]\n"
        first("gpl submit --nodes 2 -- sleep 600")
        assert second("squeue -h -o '%i %D'") == "1 2\n"
        eventually(lambda: second("squeue -h -o '%t %N'") in ("R lab[1-2]\n", "R lab[2,1]\n"))
        first("scancel 1")
        drain(second)
        assert second("sacct -anP -o jobid,state,nnodes") == "1|CANCELLED|2\n"
        cluster.nodes[0].kill()
        assert "leader" in second("squeue", 1)
