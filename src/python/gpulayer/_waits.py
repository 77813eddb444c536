"""Reports when a job waits without a timeout for its own calls, so that the cluster can detect a deadlock."""
from __future__ import annotations

import contextlib
import itertools
import os
import queue
import threading
import time
from typing import Any, Callable, ContextManager, Iterable, Iterator, List, Sequence, TypeVar

from . import _thread_states

T = TypeVar("T")
is_nested = "GPL_JOB_ID" in os.environ  # A warm interpreter starts without it, so the runner sets this.
_tokens = itertools.count(1)
_UNREPORTED = contextlib.nullcontext()
_lock = threading.RLock()
_POLL_SECONDS = 0.1
SIGNAL_SECONDS = 0.5  # Python handles a signal that arrives just before a thread blocks only when that wait ends.
_active: dict[int, tuple[int | None, list[JobNumber | None]]] = {}  # by token: the blocked thread and the awaited jobs
_ending: dict[JobNumber, Callable[[], bool]] = {}  # closing actors and generators, and whether each is paused
_sent: dict[Any, list[int]] = {}  # the requests that each link knows to be awaited
_is_watching = False


class Latch:
    """A threading.Event that cannot be cleared. Each call has three, and Events would burden the garbage collector."""
    __slots__ = ("_lock", "_unset")

    def __init__(self) -> None:
        self._lock = threading.Lock()
        self._lock.acquire()
        self._unset = {"lock": self._lock}

    def is_set(self) -> bool:
        return not self._unset

    def set(self) -> None:
        if lock := self._unset.pop("lock", None):  # Only one thread gets it.
            lock.release()

    def wait(self, timeout: float | None = None) -> None:
        """Only threads other than the main one may pass a timeout, because Ctrl-C could leave the lock taken."""
        if timeout is None and self._unset:
            with self._lock:
                pass
        elif self._unset and self._lock.acquire(timeout=timeout or 0):
            self._lock.release()


class JobNumber:
    """Becomes known when the cluster has accepted the job, or never will."""

    def __init__(self) -> None:
        self.value: int | None = None
        self.known = Latch()
        self.request: tuple[Any, int] | None = None  # the link and its ID for the job, until the job ends
        self.inputs: list[JobNumber | None] = []  # the jobs whose results it needs in order to start
        self.is_of_method = False  # see for_method

    def wait(self) -> int | None:
        self.known.wait()
        return self.value


def _reset_after_fork() -> None:
    global _lock, _active, _ending, _sent, _is_watching
    _lock, _active, _ending, _sent, _is_watching = threading.RLock(), {}, {}, {}, False


os.register_at_fork(after_in_child=_reset_after_fork)


def _lacks_arguments(job: JobNumber) -> bool:
    return job.is_of_method and any(each and each.request for each in job.inputs)


def _requests_by_link(jobs: Iterable[JobNumber | None]) -> dict[Any, list[int]]:
    by_link: dict[Any, list[int]] = {}
    pending, seen = list(jobs), set()
    while pending:
        job = pending.pop()
        if job and job not in seen and (request := job.request):
            seen.add(job)
            pending += job.inputs
            if not _lacks_arguments(job):
                by_link.setdefault(request[0], []).append(request[1])
    return by_link


def _report() -> None:
    """Requires the lock."""
    global _sent
    jobs: list[JobNumber | None] = []
    waits = list(_active.values())
    if waits and _thread_states.is_blocked({thread for thread, _ in waits}):
        jobs += (job for _, awaited in waits for job in awaited)
        # A closing actor cannot end before the arguments of its calls are ready.
        stalled = {job.request for job in jobs if job and _lacks_arguments(job)}
        jobs += (job for job, is_paused in list(_ending.items()) if not is_paused() and job.request not in stalled)
    before, _sent = _sent, _requests_by_link(jobs)
    for link in {*before, *_sent}:
        if before.get(link) != _sent.get(link):
            link.report_wait(1, _sent.get(link, []))


def _watch() -> None:
    global _is_watching
    while True:
        time.sleep(_POLL_SECONDS)
        with _lock:
            _report()
            if not _active:
                _is_watching = False
                return


@contextlib.contextmanager
def _reported(jobs: Iterable[JobNumber | None], thread: int | None) -> Iterator[None]:
    global _is_watching
    token = next(_tokens)
    try:
        with _lock:
            _active[token] = thread, list(jobs)
            if not _is_watching:
                try:
                    threading.Thread(target=_watch, name="gpulayer", daemon=True).start()
                    _is_watching = True
                except RuntimeError:  # The program is exiting.
                    _report()
        yield
    finally:
        with _lock:
            _active.pop(token, None)
            if not _active:
                _report()


def note_ending(jobs: Iterable[JobNumber | None], is_paused: Callable[[], bool] = lambda: False) -> None:
    """Add these to every wait, unless paused. The cluster otherwise assumes that they keep their resources."""
    global _ending
    if is_nested:
        with _lock:
            _ending = {job: check for job, check in _ending.items() if job.request}
            _ending.update((job, is_paused) for job in jobs if job)


def for_method(actor: JobNumber | None, futures: Sequence[Any]) -> JobNumber | None:
    """Return the job of a method call. While Futures among its arguments are pending, a wait is for those alone."""
    inputs = [each._number for each in futures if not each.done()] if is_nested else None
    if not actor or not inputs:
        return actor
    job = JobNumber()
    job.value, job.known, job.request = actor.value, actor.known, actor.request
    job.inputs, job.is_of_method = inputs, True
    return job


def waiting_for(jobs: Iterable[JobNumber | None], timeout: float | None = None) -> ContextManager[None]:
    """Return a context in which this thread is blocked until one of the jobs makes progress."""
    return _reported(jobs, threading.get_ident()) if is_nested and timeout is None else _UNREPORTED


def awaiting(job: JobNumber | None) -> ContextManager[None]:
    """Like `waiting_for`, for a coroutine. Its thread may have other tasks and timers."""
    return _reported([job], None) if is_nested else _UNREPORTED


def get(answers: queue.SimpleQueue[T], jobs: Iterable[JobNumber | None]) -> T:
    """Like `answers.get()`. A short wait is not reported."""
    with contextlib.suppress(queue.Empty):
        return answers.get(timeout=0.1)
    with waiting_for(jobs):
        return get_interruptibly(answers)


def get_interruptibly(answers: queue.SimpleQueue[T]) -> T:
    while True:
        try:
            return answers.get(timeout=SIGNAL_SECONDS)
        except queue.Empty:
            pass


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
