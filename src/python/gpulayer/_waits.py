"""Reports when a job waits without a timeout for its own calls, so that the cluster can detect a deadlock."""
from __future__ import annotations

import contextlib
import itertools
import os
import queue
import threading
from typing import TYPE_CHECKING, Any, ContextManager, Iterable, Iterator, List, TypeVar

if TYPE_CHECKING:
    from ._futures import JobNumber

T = TypeVar("T")
is_nested = "GPL_JOB_ID" in os.environ  # A warm interpreter starts without it, so the runner sets this.
_tokens = itertools.count(1)
_UNREPORTED = contextlib.nullcontext()


@contextlib.contextmanager
def _reported(jobs: Iterable[JobNumber | None]) -> Iterator[None]:
    token = next(_tokens)
    by_link: dict[Any, list[int]] = {}
    pending, seen = list(jobs), set()
    while pending:
        job = pending.pop()
        if job and job not in seen and (request := job.request):
            seen.add(job)
            pending += job.inputs
            by_link.setdefault(request[0], []).append(request[1])
    try:
        for link, requests in by_link.items():
            link.report_wait(token, requests)
        yield
    finally:
        for link in by_link:
            link.report_wait(token, [])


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
