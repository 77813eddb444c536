"""Real trainers with checkpoints of 500 MB reach the loss of an uninterrupted run across every kind of interruption."""
import os
import pathlib
import re
import shutil
import time

import pytest
from cluster import Cluster
from conftest import eventually
from members import ok
from processes import alive

PROGRAMS = pathlib.Path(__file__).with_name("programs")
ENVIRONMENT = {"HF_HUB_OFFLINE": "1", "PYTHONDONTWRITEBYTECODE": "1"}
TRAINERS = {
    "transformers": (["train_transformers.py"], "--resume"),
    "peft": (["train_transformers.py", "--peft"], "--resume"),
    "lightning": (["train_lightning.py"], "--ckpt-path last"),
}
ATTEMPT_SECONDS = 300


def final_loss(output):
    return re.search(r"final loss (\S+)", output)[1]


def uninterrupted_loss(run, command):
    directory = shutil.copytree(PROGRAMS, run.base / "uninterrupted")
    done = run.command(*command, cwd=directory, env=ENVIRONMENT | {"TMPDIR": str(directory)}, timeout=600)
    assert done.returncode == 0, done.stderr.decode()
    newest = [directory / "checkpoints/checkpoint-18.ckpt", *directory.glob("checkpoints/checkpoint-18/*")]
    assert sum(path.stat().st_size for path in newest if path.is_file()) > 450e6
    shutil.rmtree(directory)
    return final_loss(done.stdout.decode())


def await_waiting(home, job, ledger, count):
    """Returns the process ID of the trainer once this many attempts have saved and wait for their interruption."""
    def pids():
        assert home.job(job)["state"] != "ended", home("logs", str(job)).stderr.decode()
        return re.findall(r"wait (\d+)", ledger.read_text())[count - 1:]
    return int(eventually(pids, 3 * ATTEMPT_SECONDS, f"that {count} attempts have waited")[0])


def await_new_copy(home, job):
    """Waits until `home` holds a copy of the checkpoint that was completed after this call."""
    since = time.monotonic()

    def has_copy():
        elapsed = time.monotonic() - since
        saved = re.search(rf"saved (\d+)s ago, on .*{home.name}", ok(home, "status", str(job)))
        return saved and int(saved[1]) + 1 < elapsed
    eventually(has_copy, ATTEMPT_SECONDS, "that the checkpoint is copied")


@pytest.mark.parametrize("trainer", TRAINERS)
def test_a_trainer_reaches_the_same_loss_after_five_interruptions(gpl, run, trainer):
    arguments, resume = TRAINERS[trainer]
    command = [os.environ["GPL_TRAINERS_ENV"] + "/bin/python", *arguments]
    expected = uninterrupted_loss(run, command)
    ledger = run.base / "ledger"
    ledger.touch()
    variables = [f"--env={name}={value}" for name, value in (ENVIRONMENT | {"LEDGER": ledger}).items()]
    with Cluster(gpl, run.base, 2, ["cpus = 1"] * 2) as cluster:
        home, worker = cluster.nodes
        shutil.copytree(PROGRAMS, home.place.work, dirs_exist_ok=True)
        job = home.submit("--on", worker.name, "--environment", "none", *variables, "--preemptible", "--retries", "3",
                          "--checkpoint", "checkpoints", "--checkpoint-every", "10s", f"--resume-args={resume}",
                          "--", *command)

        pid = await_waiting(home, job, ledger, 1)
        ok(home, "modify", str(job), "--time-limit", "10s")
        eventually(lambda: pid not in (process.pid for process in alive()), 60, "that the time limit is enforced")
        ok(home, "modify", str(job), "--time-limit", "none")

        await_waiting(home, job, ledger, 2)
        ok(home, "run", "--on", worker.name, "--no-stage", "--", "true", timeout=ATTEMPT_SECONDS)

        # Meanwhile, one attempt fails during its second save, and one is killed just after its first.
        await_waiting(home, job, ledger, 3)
        # The first copy may have been started before the trainer's save.
        await_new_copy(home, job)
        await_new_copy(home, job)
        worker.lose()
        eventually(lambda: home("peers", "forget", worker.name).returncode == 0, 120, "that the worker is forgotten")
        assert home("wait", str(job), timeout=ATTEMPT_SECONDS).returncode != 0
        resumed = ok(home, "rerun", "--resume", str(job)).split()[-1]
        ok(home, "wait", resumed, timeout=ATTEMPT_SECONDS)

        # Each attempt has started from the last whole save of the one before.
        assert re.findall(r"start (\d+)", ledger.read_text()) == ["0", "3", "6", "9", "12", "15"]
        assert final_loss(ok(home, "logs", resumed)) == expected
