"""Slurm batch scripts."""
import json
import os
import signal
import subprocess

import pytest
from capabilities import needs
from cluster import Cluster
from conftest import CASES, eventually, lines, worker_cpus
from gates import Gate

two_cpus = pytest.mark.skipif(worker_cpus() < 2, reason="needs two CPUs")


def script(place, directives, body, shell="#!/bin/bash", name="job.sbatch"):
    head = "".join(f"#SBATCH {line}\n" for line in directives)
    (place.work / name).write_text(f"{shell}\n{head}{body}\n")
    return name


def succeed(place, *words, **options):
    done = place(*words, **options)
    assert done.returncode == 0, done.stderr.decode()
    return done


def test_an_array_script_writes_its_files_and_skips_site_options(peer, run):
    script(run, ["-J sweep", "--array=1-2", "-p gpu --mail-type=END", "-o logs/%x_%A_%3a.out", "-e logs/%a.err"],
           'cd "$SLURM_SUBMIT_DIR"\necho "$SLURM_JOB_ID $1" | tee "r$SLURM_ARRAY_TASK_ID"; echo oops >&2')
    done = succeed(run, "run", "job.sbatch", "arg")
    assert sorted(lines(done.stdout)) == ["[1] 1000001 arg", "[2] 1000002 arg"]
    assert [line for line in lines(done.stderr) if "--partition, --mail-type" in line]
    for name in ("r2", "logs/sweep_1_002.out"):
        assert (run.work / name).read_text() == "1000002 arg\n"
    assert (run.work / "logs/1.err").read_text() == "oops\n"


def test_exclude_does_not_stop_a_plain_run(run):
    succeed(run, "run", script(run, [f"-x {os.uname().nodename}"], "true"))


def test_an_invalid_exclude_is_refused(run):
    done = run("run", script(run, ["-x n[1-"], "touch ran"))
    assert done.returncode == 2 and b"--exclude: " in done.stderr and not (run.work / "ran").exists()


def test_wait_ends_the_remaining_tasks(run):
    done = run("run", script(run, [], "srun -O -n2 --wait=1 sh -c '[ $SLURM_PROCID = 0 ] || sleep 600'"))
    assert done.returncode != 0 and b"(--wait)" in done.stdout + done.stderr


def test_flags_before_and_after_the_script_override_it(peer, run):
    script(run, ["-J old", "--array=1-9", "--time=5"], "true", name="job.sh")
    job = succeed(run, "submit", "--name", "new", "job.sh", "--array", "4").stdout.decode().strip()
    succeed(run, "wait", job)
    [summary] = json.loads(succeed(run, "status", "--json", job).stdout)["jobs"]
    assert (summary["name"], summary["tasks"], summary["command"]) == ("new", 1, ["job.sh"])
    succeed(run, "get", job)
    assert (run.work / "slurm-1_4.out").exists()


@pytest.mark.parametrize("shell", ["#!/bin/bash", "#!/bin/bash -l", "#!/usr/bin/env bash", "#!/bin/sh", ""])
def test_the_shell_has_variables_that_programs_do_not_see(run, shell):
    script(run, ["-o out"], 'echo "$SLURM_JOB_ID $SLURM_NTASKS $(srun printenv SLURM_PROCID)"; srun env; exit 3', shell)
    done = run("run", "job.sbatch")
    first, *variables = lines(done.stdout)
    assert (done.returncode, first) == (3, "1 1 0")
    names = {line.partition("=")[0] for line in variables}
    assert "SLURM_CPUS_PER_TASK" in names
    assert not names & {"SLURM_JOB_ID", "SLURM_JOBID", "SLURM_NTASKS", "SLURM_NODELIST", "SLURM_TASKS_PER_NODE"}


@pytest.mark.parametrize("flags", [[], ["--no-stage"]])
def test_a_windows_script_outside_the_directory_runs(run, flags):
    (run.home / "job.sh").write_bytes("#!/bin/bash\r\n#SBATCH -D sub -o out\r\necho hi\r\n".encode("utf-16"))
    succeed(run, "run", *flags, run.home / "job.sh")
    assert (run.work / "sub/out").read_text() == "hi\n"


@pytest.mark.parametrize("directive, wanted", [("-J x", "1--3"), ("--export=A", "1--"), ("--export=ALL,B=2", "1-2-3"),
                                               ("--export=NONE", "--")])
def test_export_selects_the_variables(run, directive, wanted):
    script(run, [directive], 'echo "$A-$B-$(printenv C)"')
    assert lines(succeed(run, "run", "job.sbatch", env={"A": "1", "C": "3"}).stdout) == [wanted]


def test_an_environment_file_overrides_the_variables_of_the_caller(run):
    (run.work / ".env").write_text("RATE=file\n")
    script(run, ["-o /dev/stdout"], 'echo "$RATE"; PATH=/bin; bash -c "echo \\$PATH"')
    done = succeed(run, "run", "--env-file", ".env", "job.sbatch", env={"RATE": "shell"})
    assert lines(done.stdout) == ["file", "/bin"]


def test_an_exported_password_is_passed_as_a_secret(peer, run):
    script(run, ["--export=ALL"], 'test "$PGPASSWORD" = "$(echo uhagre2 | tr a-z n-za-m)"')
    succeed(run, "run", "job.sbatch", env={"PGPASSWORD": "hunter2"})
    assert json.loads(succeed(run, "status", "--json", "1").stdout)["jobs"][0]["secrets"] == ["PGPASSWORD"]


def test_a_script_after_the_dashes_is_a_command(run):
    script(run, ["--array=1-3"], 'echo "<$SLURM_ARRAY_TASK_ID>"')
    done = succeed(run, "run", "--", "bash", "job.sbatch")
    assert done.stdout == b"<>\n"


def test_an_unsupported_option_is_refused_with_its_line(run):
    script(run, ["-n 1", "--deadline=noon"], "true")
    done = run("run", "job.sbatch")
    assert done.returncode == 2 and b"job.sbatch:3: #SBATCH: gpl does not support --deadline" in done.stderr


def test_an_array_of_commands_can_return_to_its_submit_directory(peer, run):
    (run.work / "input").write_text("here\n")
    done = succeed(run, "run", "--array", "1", "--", "sh", "-c", "cd $SLURM_SUBMIT_DIR && cat input")
    assert done.stdout == b"[1] here\n"


@two_cpus
def test_srun_starts_the_tasks_and_returns_the_highest_code(run):
    script(run, ["-n 2"], "srun -l bash -c 'echo $SLURM_PROCID/$SLURM_NTASKS $RANK; exit $((RANK * 5))'")
    done = run("run", "job.sbatch")
    assert done.returncode == 5
    assert sorted(line for line in lines(done.stdout) if not line.startswith("gpl:")) == ["0: 0/2 0", "1: 1/2 1"]


def test_steps_wait_for_a_free_cpu_and_explain_what_they_cannot_do(run):
    script(run, ["-n 1"], "for i in 1 2 3; do srun sh -c 'mkdir held && sleep 0.1 && rmdir held' & done; wait\n"
                          "srun -n 2 true; srun --pty x")
    done = run("run", "job.sbatch")
    too_many, unsupported = lines(done.stdout)
    assert done.returncode == 2 and "needs 2 CPUs" in too_many and "--pty is not supported" in unsupported


@two_cpus
def test_srun_and_mpirun_start_one_mpi_world(run):
    subprocess.run(["mpicc", "-o", run.work / "sum", CASES / "workloads/mpi_sum.c"], check=True)
    (run.work / "size.py").write_text("from mpi4py import MPI\nprint(f'size {MPI.COMM_WORLD.size}\\n', end='')\n")
    script(run, ["-n 2"], "set -e; srun ./sum > a; mpirun ./sum > b; srun python3 size.py")
    assert lines(succeed(run, "run", "job.sbatch").stdout).count("size 2") == 2
    assert sorted(lines((run.work / "a").read_bytes())) == sorted(lines((run.work / "b").read_bytes()))


def test_a_signal_reaches_the_script_once_and_its_last_output_is_kept(run):
    script(run, ["-o out"], "trap 'echo caught; exit 9' INT; echo ready; while :; do sleep 0.05; done", "#!/bin/sh")
    process = run.start("run", "job.sbatch")
    assert process.stdout.readline() == b"ready\n"
    process.send_signal(signal.SIGINT)
    assert process.communicate(timeout=30)[0] == b"caught\n"
    assert (run.work / "out").read_text() == "ready\ncaught\n"


def test_a_rerun_takes_the_corrected_script(peer, run):
    script(run, ["-o out"], "exit 1")
    assert run("run", "job.sbatch").returncode == 1
    script(run, ["-o out"], "echo fixed")
    assert succeed(run, "attach", succeed(run, "rerun", "1").stdout.decode().strip()).stdout == b"fixed\n"
    assert run("wait", succeed(run, "rerun", "--as-it-was", "1").stdout.decode().strip()).returncode == 1


@needs("uts_namespace")
def test_srun_reaches_the_other_node_with_the_variables_of_the_script(gpl, run):
    with Cluster(gpl, run.base, 2) as cluster:
        place = cluster.nodes[0].place
        eventually(lambda: place("run", "--nodes", "2", "--explain", "--", "true").returncode == 0)
        (place.work / "input").write_text("staged")
        script(place, ["--nodes=2", "--ntasks-per-node=1", "-o out"],
               "export INPUT=$PWD/input ODD=\"it's \\$x\"\nscontrol show hostnames $SLURM_JOB_NODELIST | wc -l\n"
               "srun bash -c 'echo $SLURM_PROCID/$SLURM_NTASKS $GPL_NODE_RANK $(cat $INPUT) $ODD'")
        succeed(place, "run", "job.sbatch")
        assert sorted(lines((place.work / "out").read_bytes())) == ["0/2 0 staged it's $x", "1/2 1 staged it's $x", "2"]


@pytest.mark.parametrize("array, step", [("1-5:4", "4"), ("1,5", "1")])
def test_the_tasks_of_an_array_know_its_step_and_do_not_share_an_output_file(peer, run, array, step):
    script(run, [f"--array={array}", "-o all.log"], "echo $SLURM_ARRAY_TASK_ID $SLURM_ARRAY_TASK_STEP")
    assert b"they write all_%a.log" in succeed(run, "run", "job.sbatch").stderr
    assert [(run.work / f"all_{task}.log").read_text() for task in (1, 5)] == [f"1 {step}\n", f"5 {step}\n"]


def test_tasks_in_a_posix_shell_have_the_unexported_variables(run):
    code = 'echo "$SLURM_JOB_ID $SLURM_NTASKS $1$(printenv SLURM_NTASKS)"'
    (run.work / script(run, [], code, "#!/bin/sh", "task")).chmod(0o755)
    script(run, ["-n 1"], f"srun -N 1-1 -t 5 sh -e -c '{code}' - a; srun sh -e task b; srun ./task c")
    assert lines(succeed(run, "run", "job.sbatch").stdout) == ["1 1 a", "1 1 b", "1 1 c"]


def test_a_program_gets_a_shell_variable_only_if_the_script_exports_it(run):
    (run.work / "train.py").write_text("import os\nprint(os.environ['SLURM_JOB_ID'])\n")
    script(run, ["-o out"], "echo SLURM_JOB_ID=$SLURM_JOB_ID; python3 train.py $SLURM_NTASKS")
    done = run("run", "job.sbatch")
    assert done.returncode == 1 and b"KeyError" in (run.work / "out").read_bytes()
    script(run, ["-o out"], "export SLURM_JOB_ID\nsrun python3 train.py")
    done = succeed(run, "run", "job.sbatch")
    assert done.stdout == b"2\n" and b"warning" not in done.stderr


@needs("uts_namespace", "mount_namespace")
@pytest.mark.parametrize("hosts, name", [("127.0.1.1\tlab1.example lab1", "lab1"), ("# 127.0.1.1 lab1", "localhost")])
def test_a_single_node_has_its_host_name_if_that_resolves(run, hosts, name):
    (run.home / "hosts").write_text(hosts)
    script(run, ["-o out"], "scontrol show hostnames $SLURM_JOB_NODELIST")
    done = run.command("unshare", "-mu", "sh", "-ec", "hostname lab1; mount -B ~/hosts /etc/hosts; gpl run job.sbatch")
    assert lines(done.stdout) == [name], done.stderr


@two_cpus
def test_every_task_gets_all_of_the_input(run):
    script(run, ["-n 2"], "seq 100000 | tee list | srun wc -l; srun wc -l < list\n"
                          "mkfifo $TMPDIR/p; cat list |\n"
                          "srun sh -c 'if [ $RANK = 0 ]; then cat $TMPDIR/p; else wc -l > $TMPDIR/p; fi'")
    assert lines(succeed(run, "run", "job.sbatch").stdout) == ["100000"] * 5


@two_cpus
@pytest.mark.parametrize("sender", ["gpl", "script"])
def test_each_task_gets_sigterm_once(peer, run, sender):
    # srun is stopped meanwhile, so that a second signal cannot merge with the first.
    (run.work / "task.py").write_text(
        "import os, signal\nsignal.pthread_sigmask(signal.SIG_BLOCK, [15])\n"
        "print(os.getppid(), flush=True)\nsignal.sigwait([15])\nos.kill(os.getppid(), signal.SIGCONT)\n"
        "print('twice' if signal.sigtimedwait([15], 0.5) else 'once')\n")
    gate = Gate(run)
    script(run, ["-n 2"], "exec srun python3 task.py" if sender == "gpl" else
           f"srun python3 task.py & {gate.wait}; kill $!; wait")
    process = run.start("run", "job.sbatch")
    [srun] = {int(process.stdout.readline()) for _ in range(2)}
    if sender == "gpl":
        os.kill(srun, signal.SIGSTOP)
        succeed(run, "cancel", "1")
    gate.open()
    assert process.communicate(timeout=60)[0] == b"once\nonce\n"


def test_the_output_file_records_a_termination(peer, run):
    script(run, ["-o out"], "echo ready; exec sleep 600")
    process = run.start("run", "--no-stage", "job.sbatch")
    assert process.stdout.readline() == b"ready\n"
    succeed(run, "modify", "1", "--time-limit", "1s")
    process.communicate(timeout=60)
    assert process.returncode == 124
    assert (run.work / "out").read_text().startswith("ready\ngpl: the job received SIGTERM")


@pytest.mark.parametrize("line, code, cause", [("srun ./crlf", 2, b"Windows (CRLF) line ends"),
                                               ("srun -l echo hi > /dev/full", 1, b"No space left on device")])
def test_srun_names_the_cause_of_a_failure(run, line, code, cause):
    (run.work / script(run, [], "true", "#!/bin/sh\r", "crlf")).chmod(0o755)
    done = run("run", script(run, ["-n 1"], line))
    assert done.returncode == code and cause in done.stdout


@two_cpus
def test_srun_writes_the_files_that_it_is_given(run):
    script(run, ["-n 2"], "srun -n1 -o a.%J -e e sh -c 'echo out; echo err >&2'; srun -o b/%s-%t printenv RANK")
    assert succeed(run, "run", "job.sbatch").stdout == b""
    assert [(run.work / name).read_text() for name in ("a.1.0", "e", "b/1-1")] == ["out\n", "err\n", "1\n"]


def test_a_sourced_file_gets_its_variables(run):
    (run.work / "config").write_text("echo $PROJECT $SLURM_MEM_PER_CPU $SLURM_JOB_PARTITION\n")
    script(run, ["--mem-per-cpu=20M -p gpu"], 'source "$SLURM_SUBMIT_DIR/config"')
    done = succeed(run, "run", "job.sbatch", env={"PROJECT": "p"})
    assert done.stdout == b"p 20 gpu\n"
