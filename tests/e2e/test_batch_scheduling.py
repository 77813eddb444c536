"""Requeue, begin times, exclusive machines, host lists and shared directories of batch scripts."""
import pytest
from conftest import eventually
from gates import Gate
from machines import machines
from members import admit, ok
from namespaces import needs_namespaces
from test_batch_scripts import script

pytestmark = needs_namespaces
FIRST_RUN = '[ -z "$SLURM_RESTART_COUNT" ]'


@pytest.fixture(scope="module")
def lab(gpl):
    """lab2 and lab3 have the role worker, so their jobs have no rights. lab2 does not share lab1's files."""
    with machines(gpl, 3) as three:
        first = three[0].work_on()
        three[1].hide(first)
        for worker in three[1:]:
            admit(first, worker, worker.name, "worker")
            worker.work_on()
        eventually(lambda: [peer["state"] for peer in first.peers().values()] == ["up"] * 3)
        ok(first, "slurm", "install", first.base / "slurm")
        yield three


@pytest.fixture
def home(lab, request):
    """The first machine, in a new directory. lab2 has another directory at that path."""
    lab[0].work = lab[0].base / request.node.name[:40]
    lab[0].work.mkdir()
    lab[1].command("mkdir", lab[0].work, check=True)
    return lab[0]


def slurm(home, program, *words, code=0):
    done = home.command(home.base / "slurm" / program, *words)
    assert done.returncode == code, done.stderr.decode()
    return (done.stderr if code else done.stdout).decode().strip()


def sbatch(home, options, body):
    return slurm(home, "sbatch", "--parsable", *options.split(), "--wrap", body)


def status(home, job):
    return home.told("status", job)["jobs"][0]


def log(home):
    return (home.work / "log").read_text().split() if (home.work / "log").exists() else []


def test_a_followed_job_requeues_itself_with_its_checkpoint_and_secrets(home):
    home.env["TOKEN"] = "secret"
    script(home, ["-x lab[1,3-9]", "--export=ALL"], f"""if {FIRST_RUN}; then
        mkdir -p state; echo saved > state/step; scontrol requeue $SLURM_JOB_ID; kill -KILL 0; fi
        echo $(cat state/step) $TOKEN $SLURM_RESTART_COUNT $GPL_PEER""")
    done = home("run", "--checkpoint", "state", "job.sbatch")
    assert (done.returncode, done.stdout) == (0, b"saved secret 1 lab2\n"), done.stderr


def test_a_staged_job_that_loses_its_files_does_not_requeue_forever(home):
    script(home, [], "[ $GPL_ATTEMPT -lt 3 ] && exit 1; [ -e step ] || { touch step; scontrol requeue $SLURM_JOB_ID; }")
    done = home("run", "--retries", "2", "job.sbatch")
    assert done.returncode == 130
    assert b"warning: the job has requeued itself" in done.stderr and b"cancelled instead of requeued" in done.stderr


def test_one_task_is_requeued_from_outside_and_held(home):
    job = sbatch(home, "-a 0-1", 'trap "exit 0" TERM; echo $SLURM_ARRAY_TASK_ID:$SLURM_RESTART_COUNT >> log\n'
                 f"if {FIRST_RUN} && [ $SLURM_ARRAY_TASK_ID = 1 ]; then sleep 600 & wait; fi")
    eventually(lambda: len(log(home)) == 2)
    slurm(home, "scontrol", "requeuehold", f"{job}_1")
    eventually(lambda: status(home, job)["state"] == "held")
    ok(home, "release", job)
    ok(home, "wait", job)
    assert sorted(log(home)) == ["0:", "1:", "1:1"]
    assert "already finished" in slurm(home, "scontrol", "requeue", job, code=1)


def test_a_gang_finds_its_directory_and_is_requeued_by_its_second_node(home):
    job = sbatch(home, "-N 2", f"""srun sh -c 'echo $GPL_PEER:$SLURM_RESTART_COUNT >> log'
        if {FIRST_RUN}; then srun sh -c '[ $SLURM_NODEID = 0 ] || scontrol requeue $SLURM_JOB_ID; sleep 600'; fi""")
    ok(home, "wait", job)
    assert sorted(log(home)) == ["lab1:", "lab1:1", "lab3:", "lab3:1"]


def test_no_requeue_refuses_a_requeue(home):
    done = home("run", script(home, ["--no-requeue"], "scontrol requeue $SLURM_JOB_ID"))
    assert done.returncode == 1 and b"--no-requeue" in done.stdout


def test_a_directory_with_the_same_path_is_not_shared(home):
    ok(home, "wait", sbatch(home, "-x lab1 -a 1-8 -o /dev/null", "echo $GPL_PEER$SLURM_RESTART_COUNT >> log"))
    assert (log(home), [path.name for path in home.work.iterdir()]) == (["lab3"] * 8, ["log"])
    for options in "-w lab2", "-w lab[1-2]":
        job = sbatch(home, f"--hold {options}", "true")
        ok(home, "release", job)
        assert home("wait", job).returncode == 125
        assert "another directory has this path" in " ".join(ok(home, "status", job).split())


def test_a_clone_with_the_same_name_and_inodes_does_not_share_the_directory(home):
    boot = "/proc/sys/kernel/random"
    done = home.command("unshare", "--mount", "--time", "--boottime=1000", "--monotonic=1000", "--fork",
                        "sh", "-ec", f"""
        cat {boot}/uuid > boot; mount --bind boot {boot}/boot_id; {home.base}/slurm/sbatch -W -w lab1 --wrap true""")
    assert done.returncode == 1 and b"another directory has this path" in done.stderr


def test_a_job_waits_for_its_begin_time(home):
    late = sbatch(home, "--begin now+2days", "true")
    ok(home, "wait", sbatch(home, "--begin now+1", "true"))
    assert status(home, late)["reason"] == "begin_time"
    assert b"--begin time is in 1d23h" in home("explain", late).stdout
    ok(home, "cancel", late)


def test_an_exclusive_job_and_a_singleton_run_alone(home):
    gate = Gate(home)
    whole = sbatch(home, "--exclusive -w lab3 -J one", f"{gate.wait}; echo $SLURM_CPUS_ON_NODE >> log")
    others = [sbatch(home, options, "true") for options in ("-w lab3", "-J one -d singleton")]
    ok(home, "wait", sbatch(home, f"-d after:{whole}", "true"))
    assert [status(home, job)["reason"] for job in others] == ["resources", "dependency"]
    gate.open()
    ok(home, "wait", *others)
    ok(home, "run", "--no-stage", script(home, ["--exclusive -x lab[1-2]"], "echo $SLURM_CPUS_ON_NODE >> log"))
    ok(home, "wait", ok(home, "rerun", "--memory", "100M", "last"))
    assert log(home) == [slurm(home, "sinfo", "-h", "-n", "lab3", "-o", "%c")] * 3


def test_a_notification_avoids_a_worker_that_the_script_excludes(home):
    ok(home, "peers", "drain")
    try:
        for excluded, other in ("lab2", "lab3"), ("lab3", "lab2"):
            (home.work / "job.sbatch").write_text(f"#SBATCH --begin=now+1hour -x {excluded}\ntrue\n")
            job = ok(home, "submit", "--notify", "hostname", "job.sbatch")
            ok(home, "cancel", job)
            assert ok(home, "logs", "-f", f"notify-{job}") == other
    finally:
        ok(home, "peers", "resume")
