"""Inside a batch job: variables, node names, srun's options and signals."""
import shutil

import pytest
from batch_hosts import batch_hosts, output_of, sbatch, slurm, write_script
from capabilities import needs
from conftest import eventually
from ephemeral import Ephemeral
from machines import Machine, machines

# Prints each USR1 and USR2 that it gets, and exits at the latter.
LISTENER = """import os, signal
signals = [signal.SIGUSR1, signal.SIGUSR2]
signal.pthread_sigmask(signal.SIG_BLOCK, signals)
for number in signals:
    signal.signal(number, print)
os.write(1, b"ready\\n")
while signal.sigwait(signals) == signal.SIGUSR1:
    os.write(1, b"task USR1\\n")
os.write(1, b"task USR2\\n")
"""


@pytest.fixture(scope="module")
def lab(gpl):
    with batch_hosts(gpl) as first:
        (first.work / "listen.py").write_text(LISTENER)
        yield first


def wait_for_lines(lab, line, count):
    eventually(lambda: output_of(lab).count(line) >= count, what=f"{count} times '{line}'")


def test_the_script_and_its_steps_export_slurms_variables(lab):
    shown = "printenv SLURM_{NTASKS,TASKS_PER_NODE,NNODES,PROCID,NODEID,GTIDS,STEP_ID} RANK | xargs"
    assert sbatch(lab, "-N2 -n3 --overcommit", f"""
        {shown}
        srun bash -c '{shown}' | sort
        srun -n1 -r1 bash -c '{shown}'
        srun -n1 --preserve-env bash -c '{shown}'
        srun sh -c "test \\$SLURM_TASK_PID/\\$SLURM_JOB_ID = \\$$/$GPL_JOB_ID"
    """) == ["3 2,1 2 0 0 0", "3 2,1 2 0 0 0,1 0", "3 2,1 2 1 0 0,1 0", "3 2,1 2 2 1 2 0", "1 1 1 0 0 0 1",
             "3 2,1 2 0 0 0 2"]


def test_a_script_that_requests_no_tasks_has_a_task_count_only_in_steps(lab):
    assert sbatch(lab, "", "echo ${SLURM_NTASKS-unset}; srun printenv SLURM_NTASKS") == ["unset", "1"]


ADDRESSES = "for node in $(scontrol show hostnames); do echo $node $(srun -N1 -n1 -w $node hostname --ip-address); done"


def test_nodes_have_the_names_of_sinfo_and_these_resolve_on_every_node(lab):
    found = sbatch(lab, "-N2", ADDRESSES + "\nsrun getent hosts $(sinfo -Nho %N) | awk '{print $2, $1}'")
    assert sorted(found) == ["lab1 10.77.0.1"] * 3 + ["lab2 10.77.0.2"] * 3


def test_the_address_of_a_node_is_right_without_a_private_hosts_file(lab):
    expected = ["10.77.0.1 10.77.0.1", "10.77.0.2 10.77.0.2"]
    assert sorted(sbatch(lab, "-N2 --export=ALL,GPL_SLURM_ADDRESSES=1", ADDRESSES)) == expected
    assert lab("run", "--no-stage", write_script(lab, "-N2", ADDRESSES)).returncode == 0
    assert sorted(output_of(lab)) == expected


def test_steps_select_their_nodes(lab):
    selections = {"-n1 -w $second": "1", "-w $second": "0 1", "-x $first,unknown": "1", "-N1 -r1": "1",
                  "-N1 -w $first,$second": "0", "-O -n3 -m cyclic": "0 1 0",
                  "--jobid $SLURM_JOB_ID --exact --exclusive --cpu-bind=none --mpi=none -W 60": "0 1"}
    steps = [f"srun -l {options} printenv GPL_NODE_RANK | sort | cut -c4- | xargs" for options in selections]
    assert sbatch(lab, "-N2", "\n".join(["read first second < <(scontrol show hostnames | xargs)", *steps])) == \
        list(selections.values())


def test_a_step_that_cannot_run_names_the_cause(lab):
    causes = {"-w lab9": "not a node of this job", "-w ''": "expected node names", "-r2": "--relative",
              "-w lab1 -x lab1": "same node", "--jobid=999": "own job", "--wait=soon": "expected a number",
              "-D /missing": "/missing", "-i missing": "missing", "--bcast": "--bcast", "--pty": "--pty",
              "--ntasks-per-gpu=1": "no GPUs", "--multi-prog /dev/null": "no command for task 0"}
    found = sbatch(lab, "-N2", "\n".join(f"srun {options} true; echo $?" for options in causes))
    assert found[1::2] == ["1"] * len(causes)
    for line, cause in zip(found[::2], causes.values()):
        assert line.startswith("srun: error: ") and cause in line


def test_both_nodes_get_the_callers_environment_as_the_script_left_it(lab):
    caller = {"A": "it's $a", "B": "b", "BASH_FUNC_module%%": "() { echo loaded; }"}
    assert sbatch(lab, "-N2", """
        unset B; export C=c; mkdir -p below
        srun -D below bash -c 'echo "$A,$B,$C" $(module) ${PWD##*/} $(squeue -hj $SLURM_JOB_ID -o %T)'
        srun --export=NONE sh -c 'echo "$A,$C"'
        srun --export=C,D=d sh -c 'echo "$A,$C,$D"'
    """, env=caller) == ["it's $a,,c loaded below RUNNING"] * 2 + [","] * 2 + [",c,d"] * 2


def test_a_remote_task_gets_any_variable_and_ps_does_not_show_it(lab):
    assert sbatch(lab, "-N2 --export=ALL,log.level=3", """export TOKEN=hidden$$
        srun -n1 -r1 printenv log.level
        srun -n1 -r1 sh -c '! grep -sl "TOKEN=hidden[0-9]" /proc/[0-9]*/cmdline | grep .'""") == ["3"]


def test_a_login_shell_keeps_the_commands_and_the_callers_bash_env(lab):
    (lab.work / "init").write_text("greet() { echo hello; }\n")
    for shell in ("bash", "bash -l"):
        slurm(lab, "sbatch", "-W", "-o", "out", input=f"#!/bin/{shell}\nsrun echo $(greet) $BASH_ENV\n",
              env={"BASH_ENV": "./init"})
        assert output_of(lab)[-1] == "hello ./init"


def test_input_reaches_the_script_and_the_tasks_on_both_nodes(lab):
    for rank in "01":
        (lab.work / f"in{rank}").write_text(f"file{rank}\n")
    found = sbatch(lab, "-N2 --input=in1", """
        cat; srun -i in%t cat | sort; srun cat <<< both; srun -l -i 1 cat < in0; srun -i none cat < in0
        seq 9999 > long; srun true < long""")
    assert found == ["file1", "file0", "file1", "both", "both", "1: file0"]


def test_a_task_can_start_a_step(lab):
    assert sbatch(lab, "-n2", "srun srun -n1 echo inner") == ["inner"] * 2


def test_tasks_share_gpus(lab):
    found = sbatch(lab, "-N2 -O --gres=gpu:2 --ntasks-per-gpu=2", "srun -l printenv SLURM_STEP_GPUS | sort | cut -c4-")
    assert found == [found[0], found[0], found[2], found[2]] * 2 and found[0] != found[2]


def test_each_rank_can_have_its_own_program(lab):
    (lab.work / "programs").write_text("# comment\n1-2 echo worker %t %o '%t  x'\n* echo main\n")
    assert sbatch(lab, "-N2", "srun -O -n3 --multi-prog programs ! | sort") == \
        ["main !", "worker 1 0 %t  x !", "worker 2 1 %t  x !"]


def test_wait_kills_a_remaining_task_on_the_other_node(lab):
    assert sbatch(lab, "-N2", """
        srun --wait=1 sh -c 'trap "" HUP; [ $SLURM_PROCID = 0 ] || flock lock sleep 600'
        echo $?; flock lock true""")[-1] == "137"


def test_a_nested_job_does_not_inherit_the_layout_of_its_parent(lab):
    inner = "echo $A $SLURM_NNODES ${SLURM_NTASKS-} $MASTER_ADDR $(srun printenv SLURM_STEP_NUM_TASKS)"
    [job] = sbatch(lab, "-N2 -n2", f"A=a srun -N1 -r1 sbatch --parsable -o inner --wrap '{inner}'")
    assert lab("wait", job).returncode == 0
    assert (lab.work / "inner").read_text() == "a 1 1\n"


def test_output_files_follow_slurms_conventions(lab):
    (lab.work / "step").write_text("old\n")
    assert sorted(sbatch(lab, f"--array=1-2 --open-mode=append -e {lab.base}/new/%a",
                         "echo $SLURM_ARRAY_TASK_ID; srun -o step echo new")) == ["1", "2"]
    assert (lab.work / "step").read_text() == "old\nnew\nnew\n" and (lab.base / "new/2").exists()
    assert slurm(lab, "sbatch", "-W", "-o", "step/x", "--wrap", "touch ran").returncode == 1
    assert not (lab.work / "ran").exists()


def test_a_job_fails_if_its_output_does_not_fit_on_the_disk(lab):
    done = slurm(lab, "sbatch", "-W", "--parsable", "-o", "/dev/full", "--wrap", "echo result")
    logs = lab("logs", done.stdout.strip(), text=True)
    assert done.returncode == 1 and "result" in logs.stdout and "/dev/full" in logs.stderr


def test_scancel_signals_the_steps_the_shell_or_both(lab):
    script = write_script(lab, "-N2", "trap 'echo shell' USR1\nsrun sh -c 'python3 listen.py; echo wrapper' &\n"
                                      "until wait; do :; done")
    job = slurm(lab, "sbatch", "--parsable", script).stdout.strip()
    wait_for_lines(lab, "ready", 2)
    eventually(lambda: lab("exec", job, "--", "true").returncode == 0, what="that the worker knows of the start")
    for options, shell, tasks in (([], 0, 2), (["--batch"], 1, 2), (["--full"], 2, 4)):
        assert slurm(lab, "scancel", "--signal=USR1", *options, job).returncode == 0
        wait_for_lines(lab, "shell", shell)
        wait_for_lines(lab, "task USR1", tasks)
    slurm(lab, "scancel", "--signal=USR2", job)
    assert lab("wait", job).returncode == 0
    assert sorted(output_of(lab)) == sorted(["ready", "shell", "task USR1", "task USR1", "task USR2", "wrapper"] * 2)


@pytest.mark.parametrize("nodes, target, expected", [(1, "", ["task USR1"]), (2, "", ["task USR1"] * 2),
                                                     (2, "B:", ["shell"])])
def test_the_signal_before_the_time_limit_reaches_its_target_once(lab, nodes, target, expected):
    script = write_script(lab, f"-N{nodes} --signal={target}SIGUSR1@599",
                          "trap 'echo shell' USR1\nsrun python3 listen.py &\nuntil wait; do :; done")
    job = slurm(lab, "sbatch", "--parsable", script).stdout.strip()
    wait_for_lines(lab, "ready", nodes)
    assert lab("modify", job, "--time-limit", "10m").returncode == 0
    wait_for_lines(lab, expected[0], len(expected))
    slurm(lab, "scancel", "--signal=USR2", job)
    assert lab("wait", job).returncode == 0
    assert output_of(lab) == ["ready"] * nodes + expected + ["task USR2"] * nodes


def test_a_lead_beyond_the_time_limit_does_not_signal_at_the_start(lab):
    assert sbatch(lab, "--time=1 --signal=B:USR2@90", "sleep 0.2; echo done") == ["done"]


@pytest.mark.parametrize("value", ["X:USR1", "USR3", "USR1@", "USR1@65536", "KILL"])
def test_a_bad_signal_is_refused(lab, value):
    done = lab("run", write_script(lab, f"--signal={value}", "true"))
    assert done.returncode == 2 and b"signal" in done.stderr


def test_preemption_signals_the_tasks_on_both_nodes(lab):
    script = write_script(lab, "-N2 -c2 --signal=USR2@600 --open-mode=append", "srun python3 listen.py")
    job = lab("submit", "--preemptible", "--no-stage", script).stdout.decode().strip()
    wait_for_lines(lab, "ready", 2)
    assert lab("run", "--", "true").returncode == 0
    lab("cancel", job)
    lab("wait", job)
    assert output_of(lab).count("task USR2") == 2


@needs("other_users")
@needs("user_namespace")
def test_steps_and_signals_work_with_the_private_hosts_file_of_an_ordinary_user(gpl):
    with machines(gpl, 1, hosts="127.0.0.1 localhost\n") as [machine]:
        shutil.copy(gpl, machine.work / "gpl")
        (machine.work / "listen.py").write_text(LISTENER)
        write_script(machine, "", ADDRESSES + "\nsrun python3 listen.py | { read; scancel -s USR2 1; cat; }")
        machine.command("chown", "-R", "1234", machine.base, check=True)
        machine.command("setpriv", "--reuid=1234", "--regid=1234", "--clear-groups", "sh", "-ec",
                        "./gpl worker --detach; ./gpl slurm install bin; bin/sbatch --wait job.sbatch", check=True)
        assert output_of(machine) == ["lab1 127.0.1.1", "task USR2"]


def test_a_qualified_host_name_needs_no_user_namespace_for_one_node(gpl):
    with machines(gpl, 1, hosts="127.0.0.1 localhost {name}.test\n") as [machine]:
        machine.command("hostname", "lab1.test", check=True)
        shutil.copy(gpl, machine.work / "gpl")
        write_script(machine, "", "srun -w lab1 stat -c %u /; scontrol show hostnames")
        machine.command("chown", "-R", "1234", machine.base, check=True)
        machine.command("setpriv", "--reuid=1234", "--regid=1234", "--clear-groups", "sh", "-ec",
                        "./gpl worker --detach; ./gpl slurm install bin; bin/sbatch -W job.sbatch", check=True)
        assert output_of(machine) == ["0", "lab1.test"]


@pytest.fixture
def spare(gpl, lab):
    """A third worker, whose own host name does not resolve."""
    base = lab.base.parent / "spare"
    base.mkdir()
    return Ephemeral(lab, Machine(gpl, base, lab.host, "spare", "127.0.0.1 localhost\n"))


def test_a_worker_without_a_hosts_entry_is_addressable_and_its_withdrawal_signals_all_nodes(lab, spare):
    assert sbatch(lab, "-w spare", ADDRESSES) == ["spare 127.0.1.1"]
    assert sbatch(lab, "-w spare --export=ALL,GPL_SLURM_ADDRESSES=1", ADDRESSES) == ["localhost 127.0.0.1"]
    script = write_script(lab, "-N3 --signal=USR2@600", "srun python3 listen.py")
    job = slurm(lab, "sbatch", "--parsable", script).stdout.strip()
    wait_for_lines(lab, "ready", 3)
    spare.stop()
    wait_for_lines(lab, "task USR2", 3)
    lab("cancel", job)
