"""The workloads that check that the only copy of a result survives gpl leave, bursts of calls and gpl get --follow."""
import contextlib
import dataclasses
import shutil
import threading
import time

from actors import GPULAYER_ERROR
from history import LOSSES, now
from hosts import TIMEOUT_SECONDS, Defect
from lab import PROGRAMS, wait_until

# The file is sparse, and larger than any host's disk, so no peer takes a copy.
UNMOVABLE_BYTES = 320 << 20
_script_lock = threading.Lock()


@dataclasses.dataclass
class Item:
    """A result that nobody fetches before the storm has ended. Each file, or else the value, holds the key."""
    subject: str
    key: str
    number: int
    paths: tuple
    submitted: float


def _directory(lab, key):
    directory = lab.root / "work" / key
    directory.mkdir(parents=True, exist_ok=True)
    return directory


def _python(lab, host, *arguments):
    package = lab.insist(host, "python", "--path").output.decode().strip()
    # In its own place, the script would take gpl's whole repository along as its project.
    directory = _directory(lab, "calls")
    with _script_lock:
        if not (directory / "calls.py").exists():
            shutil.copy(PROGRAMS / "calls.py", directory)
    return host.run("-B", "calls.py", *arguments, program="/usr/bin/python3", cwd=directory,
                    env={"PYTHONPATH": package})


def _submit(round, script, *options):
    submitted = round.lab.laptop.run("submit", "--name", round.key, *options, "--", "sh", "-ec", script,
                                     cwd=_directory(round.lab, round.key))
    return _job_number(round.lab, submitted)


def _job_number(lab, process):
    """Returns None if a fault has prevented the submission."""
    if process.returncode != 0 and not lab.was_disturbed(process.started):
        raise Defect("refused", process)
    return int(process.output) if process.returncode == 0 else None


def unfetched(round):
    """Leaves a spawned value, and a failed job's checkpoint and undeclared file."""
    lab, start = round.lab, now()
    script = f"mkdir -p ck; echo {round.key} >ck/model; echo {round.key} >notes; exit 3"
    if number := _submit(round, script, "--checkpoint", "ck"):
        lab.items.append(Item(round.subject, round.key, number, ("ck/model", "notes"), start))
    key = f"{round.key}value"
    if number := _job_number(lab, _python(lab, lab.laptop, "spawn", key)):
        lab.items.append(Item(round.subject, key, number, (), start))


def leave_unmovable_file(round, host):
    """Gives a machine a result that it cannot hand over."""
    lab, start = round.lab, now()
    script = f"echo {round.key} >model; truncate -s {UNMOVABLE_BYTES} model; exit 3"
    if number := _submit(round, script, "--allow-pending", "--on", host.name):
        lab.items.append(Item(round.subject, round.key, number, ("model",), start))
        wait_until(lambda: lab.status(lab.laptop, number)["jobs"][0]["state"] == "ended", lambda: f"job {number} runs")


def collect_local_runs(lab, host):
    """Downloads what gpl leave has kept on a machine, before that machine is replaced."""
    if host.run("status", "--local").returncode != 0:
        return  # It has no private queue. check_item reports any result that is missing.
    for run in lab.status(host, "--local", "--all")["jobs"]:
        name, target = f"L{run['job']}", lab.kept_by_leave(run["name"])
        target.mkdir(parents=True, exist_ok=True)
        if run["name"].endswith("value"):
            (target / "value").write_bytes(_python(lab, host, "read", name).output)
        else:
            host.run("get", name, "--force", "--into", target)


def burst(round):
    """The burst after the storm exceeds the history's limit by itself."""
    lab = round.lab
    count = lab.history_limit + 20 if lab.is_calm else 150 if lab.report.completed[round.subject] else 20

    def listed():
        return {job["job"] for job in lab.status(lab.laptop, "--name", "burst")["jobs"]}
    # The history keeps the earlier calls that ran on a worker which is now unreachable.
    earlier = listed() if lab.is_calm else set()
    caller = _python(lab, lab.laptop, "burst", count)
    if caller.returncode != 0:
        if caller.returncode != GPULAYER_ERROR or not lab.was_disturbed(caller.started):
            raise Defect("calls-failed", caller)
        return
    if lab.is_calm:
        wait_until(lambda: len(listed() - earlier) <= lab.history_limit, lambda: "the history is not pruned")
    round.complete()


def _local_versions(directory):
    """The versions of the model and of the newest epoch file. 0 stands for none."""
    model = 0
    with contextlib.suppress(FileNotFoundError):
        model = float((directory / "ck/model").read_text())
    return model, max((float(path.name.removeprefix("epoch-")) for path in directory.glob("epoch-*")), default=0)


def follow(round):
    """The files of gpl get --follow never go back in time, whatever happens to the job."""
    lab = round.lab
    directory = _directory(lab, round.key)
    shutil.copy(PROGRAMS / "epochs.sh", directory)
    number = _submit(round, f"exec sh epochs.sh {4 if lab.is_calm else 25}", "--checkpoint", "ck",
                     "--checkpoint-every", "8s", "--on-loss", round.rng.choice(["fail", "restart"]))
    if not number:
        return
    follower = lab.laptop.start("get", "--follow", number, cwd=directory)
    newest, has_ended = (0, 0), False
    while not has_ended and now() < follower.started + 2 * TIMEOUT_SECONDS:
        time.sleep(0.1)
        has_ended = follower.poll() is not None
        before, newest = newest, _local_versions(directory)
        if any(new < old for new, old in zip(newest, before)):
            raise Defect("went-back", f"the versions {before} were replaced by {newest}: {follower}")
    if follower.finish(0).returncode == 0 and newest[0] == newest[1] != 0:
        round.complete()
    elif not lab.was_disturbed(follower.started):
        raise Defect("not-followed", f"{newest}: {follower}")


def _starts_with(path, text):
    with contextlib.suppress(FileNotFoundError), open(path, "rb") as file:
        return file.readline(200) == f"{text}\n".encode()
    return False


def check_item(lab, item, rows):
    """`rows` maps each name to its jobs in gpl status."""
    row = next((row for row in rows[item.key] if row["job"] == item.number), None)
    if row is None:
        raise Defect("job-vanished", item)
    if row["exit_status"] != (3 if item.paths else 0):
        if not lab.history.had([*LOSSES, "full"], since=item.submitted - TIMEOUT_SECONDS):
            raise Defect("unexplained-failure", f"{item}: {row['outcome']}")
        return
    target = _directory(lab, f"{item.key}/fetched")
    if item.paths:
        reader = lab.laptop.run("get", item.number, "--into", target)
    else:
        reader = _python(lab, lab.laptop, "read", item.number)
        (target / "value").write_bytes(reader.output)
    for path in item.paths or ["value"]:
        if not any(_starts_with(place / path, item.key) for place in (target, lab.kept_by_leave(item.key))):
            raise Defect("irreplaceable-item-lost", f"{path} of {item}, on {row['where']}: {reader}")
    lab.report.complete(item.subject)
