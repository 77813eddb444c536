"""The actor workload: each call runs once, in order, on one instance, and its data is unchanged."""
import json
import shutil

from history import AFTERMATH_SECONDS, LOSSES
from hosts import Defect
from lab import PROGRAMS

GPULAYER_ERROR = 3


def actor(round):
    lab = round.lab
    directory = lab.root / "work" / round.key
    directory.mkdir(parents=True)
    shutil.copy(PROGRAMS / "counter.py", directory)
    count = round.rng.choice([10, 40]) if lab.report.completed[round.subject] and not lab.is_calm else 5
    package = lab.insist(lab.laptop, "python", "--path").output.decode().strip()
    caller = lab.laptop.run("counter.py", count, program="/usr/bin/python3", cwd=directory, env={"PYTHONPATH": package})
    calls = [json.loads(line) for line in caller.output.splitlines()]
    _check_calls(caller, calls)
    if caller.returncode == 0 and len(calls) == count:
        round.complete()
    elif caller.returncode != GPULAYER_ERROR or not _may_fail(lab, caller, calls):
        raise Defect("actor-failed", f"after {calls[-1:]}: {caller}")


def _check_calls(caller, calls):
    if not all(call["intact"] for call in calls):
        raise Defect("wrong-value", caller)
    if calls and calls[0]["count"] != 1:
        raise Defect("wrong-actor-state", f"{calls[0]}: {caller}")
    for before, call in zip(calls, calls[1:]):
        if call != {**before, "count": before["count"] + 1}:
            raise Defect("wrong-actor-state", f"{before} was followed by {call}: {caller}")


def _may_fail(lab, caller, calls):
    if not calls:
        return lab.was_disturbed(caller.started)
    if b"the worker's disk is full" in caller.error_output:
        return lab.history.had(["full", *LOSSES, "hand-back"], [calls[-1]["host"]], caller.started)
    return lab.history.had([*LOSSES, "hand-back"], [calls[-1]["host"]], caller.started - AFTERMATH_SECONDS)
