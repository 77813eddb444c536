"""The backup procedures of docs/operating.md and gpl-worker(1), with rootless workers."""
import contextlib
import shutil

from conftest import eventually, walk
from gates import Gate
from machines import cluster, machines, together
from members import ok, refused
from released_state import state_directory
from test_functions import script, with_package

WARNING = "Revocations and key rotations since the backup are undone"


def stop(machine):
    machine.stop()
    eventually(lambda: not (state_directory(machine) / "keeper.sock").exists(), what="that the keeper exits")
    # A keeper that is still starting has no socket yet, and its removal of files can outlast it.
    search = ("pgrep", "--ns", machine.holder.pid, "--nslist", "net", "-f", "^gpl-| keeper ")
    eventually(lambda: machine.command(*search).returncode == 1, what="that nothing changes the state directory")


def back_up(machine):
    stop(machine)
    machine.command("cp", "-a", state_directory(machine), machine.base / "backup", check=True)
    machine.work_on()


def restore(machine):
    state = state_directory(machine)
    shutil.move(state, machine.base / "damaged")
    shutil.move(machine.base / "backup", state)
    (state / "peer" / "inode").unlink()
    machine.log.unlink()
    machine.work_on()


def test_a_restore_warns_of_revocations_even_after_a_restart(gpl):
    with machines(gpl, 1) as (lab1,):
        back_up(lab1.work_on())
        assert WARNING not in lab1.said() + lab1("status").stderr.decode()
        assert "nothing to recover" in refused(lab1, "peers", "recover")
        stop(lab1)
        restore(lab1)
        eventually(lambda: WARNING in lab1.said())
        lab1.stop()
        lab1.work_on()
        assert WARNING in lab1("status", "--everyone").stderr.decode()
        assert WARNING in lab1("doctor").stdout.decode()


def test_the_other_machines_keep_their_results_when_a_cluster_is_restored(gpl):
    with machines(gpl, 2) as (lab1, lab2):
        def train(name):
            job = ok(lab2, "submit", "--on", "lab2", "--", "sh", "-c", f"echo weights >{name}")
            ok(lab1, "wait", job)
            return job
        cluster(lab1, lab2)
        earlier = train("earlier")
        lab2.stop()
        back_up(lab1)
        together(lab1, lab2.work_on())
        train("later")
        copied = ok(lab2, "submit", "--on", "lab1", "--out", "copied", "--", "sh", "-c", "echo weights >copied")
        eventually(lambda: lab1.told("status", copied)["jobs"][0]["file_copies"] == 2)
        lab2.stop()
        stop(lab1)

        restore(lab1)
        ok(lab1, "peers", "recover")
        together(lab1, lab2.work_on())
        ok(lab1, "get", earlier)
        assert (lab1.work / "earlier").read_text() == "weights\n"
        assert int(train("new")) > 1_000_000
        # The restored queue does not know these jobs.
        eventually(lambda: lab2("get", "L3").returncode == 0, what="that the files reach the private queue")
        ok(lab2, "get", "L2")
        assert (lab2.work / "later").read_text() == (lab2.work / "copied").read_text() == "weights\n"
        assert "discarded-job-2" in ok(lab2, "history")


def test_a_job_that_runs_during_a_restore_keeps_its_files(gpl):
    with machines(gpl, 2) as (lab1, lab2):
        cluster(lab1, lab2)
        lab2.stop()
        back_up(lab1)
        together(lab1, lab2.work_on())
        job = ok(lab2, "submit", "--on", "lab2", "--", "sh", "-c", "echo weights >model; echo saved; sleep 99")
        eventually(lambda: b"saved" in lab2("logs", job).stdout)
        lab2.stop()
        stop(lab1)

        restore(lab1)
        ok(lab1, "peers", "recover")
        together(lab1, lab2.work_on())
        eventually(lambda: lab2("get", "L1").returncode == 0, what="that the files reach the private queue")
        assert (lab2.work / "model").read_text() == "weights\n"


def test_the_last_copies_of_a_checkpoint_and_a_value_survive_a_restore(gpl):
    with machines(gpl, 2) as (lab1, lab2):
        cluster(lab1, lab2)
        lab2.stop()
        back_up(lab1)
        together(lab1, lab2.work_on())
        job = ok(lab2, "submit", "--on", "lab1", "--checkpoint", "ck", "--checkpoint-every", "1s", "--", "sh", "-c",
                 "mkdir -p ck; echo weights >ck/model; sleep 99")
        script(with_package(lab2), "", "gpulayer.function(int).options(on='lab2').spawn('42').wait()")
        gate = Gate(lab2)
        script(lab2, "", f"gpulayer.function(os.system).options(on='lab2').spawn({gate.wait + '; exit 1'!r})")
        eventually(lambda: "on lab1 and lab2" in ok(lab2, "status", job) and lab2("exec", "3", "true").returncode == 0)
        state = state_directory(lab2)
        lab2.worker.kill()
        lab2.worker.wait()
        journal = (state / "attempts/exits").read_bytes()
        gate.open()  # The end of this call reaches no log.
        eventually(lambda: (state / "attempts/exits").read_bytes() != journal)
        ok(lab1, "cancel", job)
        lab1("wait", job)
        stop(lab1)

        restore(lab1)
        ok(lab1, "peers", "recover")
        # A peer that cannot keep the copies does not join.
        obstacle = state / f"peer/held-before-{(state_directory(lab1) / 'peer/epoch').read_text()}"
        obstacle.touch()
        assert lab2.work_on(wait=False).worker.wait(60) != 0 and "cannot keep the checkpoints" in lab2.said()
        obstacle.unlink()
        together(lab1, lab2.work_on())
        with contextlib.suppress(AssertionError):
            eventually(lambda: "results of job 3" in lab2.said())
        assert "results of job 3" in lab2.said(), lab2.said()
        assert not walk(state_directory(lab2), "*held-before-*")
        ok(lab2, "data", "prune")
        ok(lab2, "get", "L1")
        assert (lab2.work / "ck/model").read_text() == "weights\n"
        script(lab2, "", "assert [gpulayer.job(run).result(trust=True) for run in ('L2', 'L3')] == [42, 256]")
