"""Slurm's commands and gpl's must print the same and exit alike. Start this through tests/sbatch/run.

Both schedulers start empty and get the same commands in the same directory, so their job IDs match. Only dates and
elapsed times are masked. A comparison that is narrower than that says why.
"""
import re
import subprocess

from real_slurm import GPL, both_schedulers, wait_until

# Each line is a shell command. Its stdout, stderr and exit code are compared, except after these prefixes:
#   until:   repeats the command until it succeeds, and compares nothing
#   fails:   both print an error, in their own words
#   fields:  each NAME=VALUE that gpl prints is also in Slurm's output
SCENARIO = r"""
squeue
squeue --version | cut -d' ' -f2  # Debian calls it slurm-wlm
sacct --version | cut -d' ' -f2
scontrol show job
scontrol ping
sinfo
sinfo -l
sinfo -N
sinfo -Nel
sinfo -s
sinfo -R
sinfo -o %P
sinfo -h -p main -t idle -n 'node[1-2]' -o '%n %c %m %G %f %R'
sinfo -t down -N
fails: sinfo -t bad
fails: sinfo --bad
scontrol show config | grep MinJobAge
scontrol show hostnames 'a[08-10],b,c[1-2]x[3,5]'
SLURM_NODELIST='n[1-2]' scontrol show hostname
scontrol show hostlist a2,a1,a3,b
scontrol show hostlistsorted a10,a9,b,a8
fields: scontrol show partition
scontrol show node nowhere

sbatch --wait --mem 100 --wrap 'exit 3'
sbatch --wait --mem 100 --parsable -J fine --wrap 'echo $SLURM_JOB_ID $SLURM_JOB_NAME'; cat slurm-2.out
sbatch -J long-running -t 90 --mem 200 --comment hi -A lab -o %x-%j.log wait.sh
until: grep -q 'start 0' long-running-3.log && test $(squeue -h | wc -l) = 1
sbatch -H -a 0-9%4 -t 2-0 --mem 100 wait.sh
sbatch -H -a 1-9:2 -J odd wait.sh
sbatch -d afterok:3 wait.sh
sbatch -c 2 -J wide wait.sh
sbatch -c 2 -J wide wait.sh
sbatch --begin now+1hour -J later wait.sh
until: ! squeue -t PD -o %r | grep -q None
fails: sbatch --bad wait.sh
fails: sbatch missing.sh
fails: sbatch -t never wait.sh
fails: echo true | sbatch

squeue -S i
squeue -j 3,4,5,7,8
squeue -l -t all -S i
squeue --start -j 6
squeue --noheader -o '%i %t' -t all -p main -u root -S i
squeue --noheader --format='%i %t' --job '1,3'
squeue '--format=%i|%T' --states=all --noheader --name fine
squeue -r -j 5
squeue -j 4_3
squeue -j 4_3,4_5
squeue -j 4_77
squeue -j 1
squeue -j 99
squeue -j 98,99
squeue -j x
squeue --me -t running
squeue -t f,CD -S -i
squeue -u nobody
squeue -A lab
squeue -w node1
squeue -p other
squeue -n wide,odd -S j,-i
squeue -j 3,4 -S -l -o '%a %A %b %B %c %C %D %e %F %k %K %l %m %N %o %q %r %S %V %Z'
squeue -j 6 -o '%E %L'
squeue -j 3,4 -o 'id %.3i %3T|%.3l|'
squeue -j 3 -O 'jobid,name:.6,state:3|,UserName:|,NumTasks,tres-alloc:40'
squeue -t all -j 1,2 -S i -O exit_code,RestartCnt,StdOut:200
SQUEUE_FORMAT='%i %j' squeue -j 3
fails: squeue -t bad
fails: squeue --bad
fails: squeue -o
fails: sacct --bad
sinfo -o '%t %T %C %A %F'
sinfo -O partition,nodehost,gres,gresused,allocmem,statecompact
fields: scontrol show node node1
fields: scontrol show job 3
fields: scontrol -o show jobid=4
fields: scontrol show jobid -dd 1
scontrol show job 4_3 | grep -o 'ArrayJobId.*'  # raw IDs of tasks differ
scontrol show job 99
scontrol show job x
scontrol show bad
scontrol show
scontrol bad

scontrol uhold 8; squeue -j 8
scontrol release 8; squeue -j 8 -o %t
scontrol hold
fails: scontrol hold 99
fails: scontrol release 1
scontrol update JobId=6 TimeLimit=1:30:00 JobName=renamed; squeue -j 6 -o '%j %l'
scontrol update job=3 timelimit=+10; squeue -j 3 -o %l
scontrol update JobId=4 ArrayTaskThrottle=2; squeue -j 4
scontrol update JobId=99 TimeLimit=3
scontrol update JobId=1 TimeLimit=3
scontrol update JobId=6 TimeLimit=x
scontrol update JobId=6 Bad=x
scontrol update JobId=6
scontrol requeue 99
scontrol requeue 6

scancel
scancel x
scancel 99
scancel 1
scancel -v 1
scancel -v 99
scancel -t bad
scancel -s BAD 3
scancel -s USR1 99
scancel -n other 3; squeue -j 3
scancel '4_[1-2]' 4_5; squeue -j 4
scancel -n wide; squeue -t CA -n wide -S i
scancel 5; squeue -t all -j 5
scancel -u root -t PENDING; squeue
scancel 3 --batch --signal USR1
until: grep -q signalled long-running-3.log
scontrol requeuehold 3
until: squeue -h -j 3 -t PD | grep -q ' PD '
squeue -j 3 -O jobid,state,restartcnt
scancel --me; squeue -t all -j 3 -o %T

srun -Q echo one 'two words'
srun -Q -n 2 -l printenv SLURM_PROCID | sort
echo input | srun -Q cat
srun -Q sh -c 'exit 5' 2> /dev/null
fails: srun --bad true
fails: srun
mkdir sub; sbatch -H -Q -D sub wait.sh; squeue -t PD -o '%j %Z'
realpath $(squeue -h -t PD -o %o); scancel -t PD  # with -D, Slurm prints the path as it was typed
sbatch -W -Q -a 1-2 -J pair --wrap 'exit $((SLURM_ARRAY_TASK_ID - 1))'
until: test -z "$(squeue -h)"
squeue -t all -n pair -S i -o '%K %T %R'
"""
WAIT = """#!/bin/bash
trap 'echo signalled' USR1
echo start ${SLURM_RESTART_COUNT:-0}
while true; do sleep 0.2; done
"""
# gpl has its own scale of priorities.
OWN_FIELDS = ("Priority=",)


def masked(text: str) -> str:
    text = re.sub(r"\d{4}-\d\d-\d\dT[\d:]{8}|\w{3} \w{3} \d\d [\d:]{8} \d{4}", "DATE", text)
    return re.sub(r"(?<=  )\d:\d\d(?= )|(?<=RunTime=)[\d:]+", "TIME", text)


def play(env: dict[str, str], directory) -> list[tuple[str, int, str, str]]:
    directory.mkdir()
    (directory / "wait.sh").write_text(WAIT)

    def shell(line: str) -> subprocess.CompletedProcess[str]:
        return subprocess.run(["bash", "-o", "pipefail", "-c", re.sub(r"^\w+: ", "", line)], cwd=directory, env=env,
                              stdin=subprocess.DEVNULL, capture_output=True, text=True, timeout=120)

    results = []
    for line in filter(None, SCENARIO.splitlines()):
        if line.startswith("until:"):
            wait_until(lambda: shell(line).returncode == 0, line)
        else:
            done = shell(line)
            results.append((line, done.returncode, masked(done.stdout), done.stderr))
    return results


def agree(slurm: tuple[str, int, str, str], gpl: tuple[str, int, str, str]) -> bool:
    line, code, out, errors = gpl
    if line.startswith("fails:"):
        return slurm[:3] == gpl[:3] and all((code, errors, slurm[3]))
    if line.startswith("fields:"):
        fields = {field for field in out.split() if not field.startswith(OWN_FIELDS)}
        return (code, errors) == (slurm[1], slurm[3]) and len(fields) > 10 and fields <= set(slurm[2].split())
    return slurm == gpl


def test_the_commands_print_the_same_and_exit_alike(tmp_path):
    with both_schedulers(tmp_path / "daemons") as env:
        subprocess.run([GPL, "slurm", "--quiet", "install", tmp_path / "bin"], env=env, check=True)
        slurm = play(env, tmp_path / "work")
        (tmp_path / "work").rename(tmp_path / "slurm")
        gpl = play(dict(env, PATH=f"{tmp_path}/bin:{env['PATH']}"), tmp_path / "work")
    differences = [f"$ {theirs[0]}\nSlurm: {theirs[1:]}\ngpl:   {ours[1:]}"
                   for theirs, ours in zip(slurm, gpl) if not agree(theirs, ours)]
    print(f"{len(gpl)} command lines compared", *differences, sep="\n")
    assert not differences
