"""Reports when a job waits without a timeout for its own calls, so that the cluster can detect a deadlock."""
from __future__ import annotations

import contextlib
import itertools
import os
import queue
import threading
from typing import TYPE_CHECKING, Any, ContextManager, Iterable, Iterator, List, Sequence, TypeVar

if TYPE_CHECKING:
    from ._futures import JobNumber

T = TypeVar("T")
is_nested = "GPL_JOB_ID" in os.environ  # A warm interpreter starts without it, so the runner sets this.
_tokens = itertools.count(1)
_UNREPORTED = contextlib.nullcontext()
_lock = threading.RLock()
_active: dict[int, dict[Any, list[int]]] = {}  # the awaited requests, by token and link
_closing: list[JobNumber] = []  # actors that end after their queued calls


def _reset_after_fork() -> None:
    global _lock, _active, _closing
    _lock, _active, _closing = threading.RLock(), {}, []


os.register_at_fork(after_in_child=_reset_after_fork)


def _requests_by_link(jobs: Iterable[JobNumber | None]) -> dict[Any, list[int]]:
    by_link: dict[Any, list[int]] = {}
    pending, seen = list(jobs), set()
    while pending:
        job = pending.pop()
        if job and job not in seen and (request := job.request):
            seen.add(job)
            pending += job.inputs
            if not (job.is_of_method and any(each and each.request for each in job.inputs)):
                by_link.setdefault(request[0], []).append(request[1])
    return by_link


def _report(token: int) -> None:
    """Requires the lock."""
    _closing[:] = [job for job in _closing if job.request]
    closing = _requests_by_link(_closing)
    for link, requests in _active.get(token, {}).items():
        link.report_wait(token, requests + closing.get(link, []))


@contextlib.contextmanager
def _reported(jobs: Iterable[JobNumber | None]) -> Iterator[None]:
    token, by_link = next(_tokens), _requests_by_link(jobs)
    try:
        with _lock:
            _active[token] = by_link
            _report(token)
        yield
    finally:
        with _lock:
            for link in _active.pop(token, ()):
                link.report_wait(token, [])


def note_closing(actors: Iterable[JobNumber | None]) -> None:
    """Add these to every wait. The cluster would otherwise assume that they never release their resources."""
    if is_nested:
        with _lock:
            _closing.extend(filter(None, actors))
            for token in list(_active):
                _report(token)


def for_method(actor: JobNumber | None, futures: Sequence[Any]) -> JobNumber | None:
    """Return the job of a method call. While Futures among its arguments are pending, a wait is for those alone."""
    inputs = [each._number for each in futures if not each.done()] if is_nested else None
    if not actor or not inputs:
        return actor
    job = type(actor)()
    job.value, job.known, job.request = actor.value, actor.known, actor.request
    job.inputs, job.is_of_method = inputs, True
    return job


def waiting_for(jobs: Iterable[JobNumber | None], timeout: float | None = None) -> ContextManager[None]:
    """Return a context in which this thread or coroutine is blocked until one of the jobs makes progress."""
    return _reported(jobs) if is_nested and timeout is None else _UNREPORTED


def get(answers: queue.SimpleQueue[T], jobs: Iterable[JobNumber | None]) -> T:
    """Like `answers.get()`. A short wait is not reported."""
    with contextlib.suppress(queue.Empty):
        return answers.get(timeout=0.1)
    with waiting_for(jobs):
        return answers.get()


class _ReportingEvent(threading.Event):
    def __init__(self) -> None:
        super().__init__()
        self.jobs: list[JobNumber | None] = []

    def wait(self, timeout: float | None = None) -> bool:
        if self.is_set():
            return True
        with waiting_for(self.jobs, timeout):
            return super().wait(timeout)


class Waiters(List[Any]):
    """Replaces a Future's list of waiters, the only part of it that concurrent.futures.wait and as_completed use."""

    def __init__(self, job: JobNumber | None) -> None:
        super().__init__()
        self._job = job

    def append(self, waiter: Any) -> None:
        # All of the waiter's futures are locked, so none has set the event yet.
        if not isinstance(waiter.event, _ReportingEvent):
            waiter.event = _ReportingEvent()
        waiter.event.jobs.append(self._job)
        super().append(waiter)
