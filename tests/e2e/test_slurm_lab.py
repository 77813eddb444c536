"""Slurm's commands for a member whose jobs run under a worker's account."""
import pathlib

import pytest
from conftest import eventually
from ephemeral import coordinate
from machines import cluster, machines
from members import admit, ok
from namespaces import needs_namespaces
from sessions import run_as
from test_slurm_submit import shell, write_program

pytestmark = needs_namespaces


@pytest.fixture(scope="module")
def lab(gpl):
    """lab2 shares the files of the member's machine, and lab1 does not. The workers' user has no name."""
    with machines(gpl, 3) as (one, two, login):
        one.hide(login)
        for machine, name, uid in (one, "lab", 5001), (two, "lab", 5001), (login, "ana", 5002):
            ok(machine, "slurm", "install", machine.bin)
            run_as(machine, name, uid)
        for worker in one, two:
            (worker.base / "passwd").write_text("")
        login.work.chmod(0o777)
        two.write_config("cpus = 2\n")
        cluster(one, two)
        admit(one, login, "member")
        yield one, two, login


def test_a_chain_of_jobs_belongs_to_its_first_submitter(lab):
    _, worker, login = lab
    other = shell(worker, "sbatch -H --parsable -J last --wrap true").strip()
    write_program(login.work / "second", """sbatch -Q -H -J last --wrap true
        for who in --me "-u $USER" "-u $(id -u)"; do squeue -h -n last -o %u $who; done""")
    assert shell(login, "USER=ana sbatch -QW --wrap 'sbatch -W -o seen second' && cat seen").split() == ["ana"] * 3
    assert shell(login, "squeue -h --me -o %j && scancel --me && squeue -h -o %u") == "last\n5001\n"
    ok(worker, "cancel", other)


def test_a_job_number_in_the_environment_does_not_change_the_owner(lab):
    _, worker, login = lab
    ours, theirs = (shell(who, "sbatch --parsable -w lab2 --wrap 'sleep 600'").strip() for who in (login, worker))
    submit = "sbatch -H --parsable --wrap true"
    inside = "GPL_PEER=lab2 GPL_BATCH_IN_PLACE=1"
    for who, line in (login, f"{inside} GPL_JOB_ID={theirs} {submit}"), (worker, f"GPL_JOB_ID={ours} {submit}"):
        number = shell(who, line).strip()
        assert shell(login, f"squeue -h -j {number} -o %u") == ("ana\n" if who is login else "5001\n")
        ok(who, "cancel", number)
    ok(login, "cancel", "--wait", ours)
    ok(worker, "cancel", "--wait", theirs)


@pytest.mark.parametrize("mode, options, message", [
    ("777", "-w lab1", "shares the directory"), ("700", "-w lab2", "cannot enter the directory"),
    ("755", "-w lab2", "The job runs as 5001"), ("777", "-w lab1 -a 1-5000", "shares the directory")])
def test_sbatch_reports_a_directory_that_the_job_cannot_use(lab, mode, options, message):
    def is_reported():  # sbatch does not wait long for a slow worker
        done = lab[2].bash(f"mkdir -p -m {mode} {mode}; sbatch -D {mode} {options} --wrap true", text=True)
        return (done.returncode, done.stdout) == (1, "") and message in done.stderr
    eventually(is_reported)


def test_scancel_by_an_administrator_spares_a_namesake(lab):
    _, worker, login = lab
    theirs, ours = (shell(who, "sbatch -H --parsable --wrap true").strip() for who in (login, worker))
    (worker.base / "passwd").write_text("member:x:5001:5001::/:/bin/sh\n")
    try:
        for who in "--me", "-u member", "-n wrap":
            assert "another user named member" in shell(worker, f"scancel {who} 2>&1")
    finally:
        (worker.base / "passwd").write_text("")
    assert shell(worker, f"squeue -h -o %i -j {theirs},{ours} && scancel {theirs}").split() == [theirs]


def test_test_only_compares_all_nodes_with_the_quota(lab):
    admin, _, login = lab
    ok(admin, "quota", "member", "--cpus", "1")
    for options in "-c2", "-N2", "--exclusive -w lab2":
        eventually(lambda: b"exceeds your quota" in login.bash(f"sbatch --test-only {options} --wrap true").stderr)
    shell(login, "sbatch --test-only -c2 --wrap true", 1)
    shell(login, "sbatch --test-only --wrap true")
    ok(admin, "quota", "member", "--cpus", "none")


def test_sbatch_cancels_a_job_whose_id_it_cannot_print(lab):
    assert "is cancelled" in shell(lab[2], "sbatch -H -J unseen --wrap true 2>&1 > /dev/full", 1)
    assert shell(lab[2], "squeue -h -n unseen") == ""


def test_requeuehold_of_a_task_warns_that_it_holds_the_array(lab):
    login = lab[2]
    number = shell(login, "sbatch --parsable -a 1 --wrap 'touch started; sleep 600'").strip()
    eventually((login.work / "started").exists)
    assert f"scontrol release {number}" in shell(login, f"scontrol requeuehold {number}_1 2>&1")
    ok(login, "cancel", "--wait", number)


def test_sacctmgr_lists_the_accounts_that_snakemake_may_choose(lab):
    shell(lab[2], "sbatch -W -A physics --wrap true")
    query = "sacctmgr -n -s list user ana format=account%256"
    assert shell(lab[2], f"SBATCH_ACCOUNT=new {query}").split() == ["new", "physics"]
    assert "supports only" in shell(lab[2], "sacctmgr add account x 2>&1", 1)


def test_a_job_waits_for_a_sharing_machine_that_is_down(lab):
    _, worker, login = lab
    worker.stop()
    number = shell(login, "sbatch --parsable --wrap true").strip()
    eventually(lambda: b"not shared with lab1" in login("explain", number).stdout)
    worker.work_on()
    ok(login, "wait", number)


def test_a_job_waits_for_a_pool_that_may_share_its_directory(gpl):
    with machines(gpl, 2) as (login, other):
        other.hide(login)
        login.env["FAKE_SLURM"] = str(login.home)
        for name in ("sbatch", "squeue", "scancel"):
            (login.bin / name).symlink_to(pathlib.Path(__file__).with_name("fake_slurm.py"))
        coordinate(login)
        other.take_key(login)
        other.work_on("--join")
        eventually(lambda: login("run", "--", "true").returncode == 0)
        ok(login, "pool", "add", "slurm", "--cpus", "1", "--max", "1", "--poll-interval", "1s")
        shell(login, "gpl slurm install links && links/sbatch -W --wrap true")
        shell(login, """mkdir gone && number=$(links/sbatch --parsable -H -D gone --wrap true) && rmdir gone &&
                        gpl release $number && gpl wait $number""", 125)
