"""Computes a large result again if its worker has lost it."""
from __future__ import annotations

import concurrent.futures
import contextlib
import os
import threading
import weakref
from typing import Any, Callable, Sequence

from . import _futures, _link
from ._errors import Error
from ._futures import Stored

# A loop that passes each result to the next call must not keep the arguments of all its steps.
_MAX_CHAIN_CALLS = 100
_MAX_CHAIN_BYTES = 1 << 30


class Recipe:
    """The call that made a stored value. It keeps the recipes of its stored arguments, but not their values.

    `segments` are the files of its large arguments, and `repeats` is how often it may run again.
    """

    def __init__(self, link: Any, request: dict[str, Any], records: list[bytes], segments: Sequence[Any],
                 inputs: Sequence[Stored], repeats: int) -> None:
        self._link, self._request, self._records, self._segments = link, request, records, segments
        self.repeats = repeats
        self._pid, self._lock = os.getpid(), threading.Lock()
        self._latest: Callable[[], Stored | None] = lambda: None
        earlier: list[Recipe] = [each.recipe for each in inputs if each.recipe]
        self._calls: int = max((each._calls for each in earlier), default=0)
        self._bytes: int = max((each._bytes for each in earlier), default=0)
        is_linked = self._calls < _MAX_CHAIN_CALLS and self._bytes <= _MAX_CHAIN_BYTES
        self._calls = 1 + (self._calls if is_linked else 0)
        self._bytes = sum(each.size for each in segments) + (self._bytes if is_linked else 0)
        self._inputs = [(each.job, weakref.ref(each), each.recipe if is_linked else None) for each in inputs]
        weakref.finalize(self, link.forget, request["id"]).atexit = False

    def _restore_inputs(self, held: list[Stored]) -> list[int]:
        jobs = []
        for job, reference, recipe in self._inputs:
            value = reference() or (recipe and recipe._latest())
            if value:
                value.restore(held)
            elif recipe and recipe.repeats:
                value = recipe.run(held)
            else:
                raise Error(f"its argument, the result of job {job}, has been deleted")
            held.append(value)
            jobs.append(value.job)
        return jobs

    def run(self, held: list[Stored], lost_job: int = 0) -> Stored:
        """Repeat the call and wait for it. Intermediate values are added to `held`, for other calls that need them."""
        if self._pid != os.getpid():
            raise Error("only the process that made the call can repeat it")
        with self._lock:
            latest = self._latest()
            if latest and latest.job != lost_job:
                return latest
            request = {key: value for key, value in self._request.items()
                       if key not in ("id", "resumes", "stream", "pipelines", "repeatable", "restores")}
            # Other jobs expect a file, even if the value is small this time or is made on this machine.
            header = {**request["header"], "shared": None, "always_stores": True}
            header.pop("stream", None)
            request.update(header=header, repeats=self._request["id"], sources=self._restore_inputs(held),
                           only_now=False)
            answers: list[Any] = []
            calls = _link.Calls(1, lambda _, *answer: answers.append(answer))
            self._link.submit(request, self._records, calls)
            calls.has_ended.wait()
            if calls.refusal:
                raise calls.refusal
            value, error = _futures.outcome_of(*answers[0])
            if not isinstance(value, Stored):
                self.repeats = max(self.repeats - 1, 0)
                raise error or Error("the worker's disk is full")
            self._latest = weakref.ref(value)
            return value


def _in_background(work: Callable[[], None]) -> None:
    try:
        threading.Thread(target=work, name="gpulayer", daemon=True).start()
    except RuntimeError:  # The program is exiting.
        work()


def _check(value: Stored) -> concurrent.futures.Future[None]:
    if value.check and not value.check.done():
        return value.check
    check = value.check = concurrent.futures.Future()

    def work() -> None:
        try:
            value.restore(recomputes=not value.is_downloaded())
        except Error:  # Unless this program has a copy, the job that needs the value reports the loss.
            value.is_only_here = value.is_downloaded()
        finally:
            check.set_result(None)
    _in_background(work)
    return check


def checks_for(futures: Sequence[_futures.Future[Any]]) -> list[Any]:
    """Start restoring the repeatable values among a call's arguments. Returns futures that are done after that."""
    values = [future._stored() for future in futures]
    return [_check(value) for value in values if value and value.recipe and not value.is_only_here]


def restore_for_job(link: Any, request: dict[str, Any], inputs: Sequence[Stored]) -> None:
    """Restore the arguments of a job that could not start. gpl submits it again if any of them has moved."""
    def work() -> None:
        held: list[Stored] = []
        for value in inputs:
            with contextlib.suppress(Exception):  # The job's own error names the missing value.
                value.restore(held)
        link.resume(request["id"], [value.job for value in inputs])
    _futures.callback_queue().put(lambda: _in_background(work))
