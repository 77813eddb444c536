"""Combines the submits of a function with `coalesce=True` into shared jobs."""
from __future__ import annotations

import contextlib
import functools
import itertools
import os
import threading
import time
from typing import Any, Callable, Hashable, Mapping, Tuple

from . import _arguments, _futures, _globals, _jobs, _waits
from ._futures import FAILED, Future

_MAX_CALLS = 4096  # of one job
_MAX_TASKS = 16
_ACCEPTED_SECONDS = 1
# A batch is sent when the program pauses, and at the latest after the longer time.
_PAUSE_SECONDS = 0.001
_MAX_DELAY_SECONDS = 0.05

_Key = Tuple[Hashable, str]  # The second part is the options.


class _Batch:
    """Calls of one function with the same options and context."""

    def __init__(self, function: Any, pickled: bytes, options: Mapping[str, Any], context: _jobs.Context) -> None:
        self._function, self._pickled, self._options, self._context = function, pickled, options, context
        self.calls: list[tuple[bytes, Future[Any]]] = []
        self.created_at = time.monotonic()
        self._number = _waits.JobNumber()
        self._number.request = context.link, 0  # It has no ID yet, and 0 stands for all requests.
        self._sent: Future[None] = Future()
        _futures.await_at_exit(self._sent)

    def add(self, record: bytes) -> Future[Any]:
        future: Future[Any] = Future()
        future._belong_to(self._number)
        future.add_done_callback(lambda done: done.cancelled() and done.set_running_or_notify_cancel())
        _futures.await_at_exit(future)
        self.calls.append((record, future))
        return future

    def send(self) -> None:
        """Submit the job. A refusal is raised here and by the futures."""
        calls, callbacks = [each for each in self.calls if not each[1].cancelled()], _futures.callback_queue()
        futures = {index: future for index, (_, future) in enumerate(calls)}

        def answer(index: int, kind: int, data: Any) -> None:
            if future := futures.pop(index, None):
                callbacks.put(functools.partial(_futures.settle, future, kind, data))
        try:
            if not calls:
                return
            job = _jobs.submit(self._function, self._options, [((), {})] * len(calls), answer,
                               [self._pickled, *(record for record, _ in calls)], self._context,
                               batch=-(-len(calls) // _MAX_TASKS))
            self._number.value = job.number.wait()
            _futures.awaited(job.ended, job)
        except BaseException as error:
            for index in list(futures):
                answer(index, FAILED, error)
            raise
        finally:
            self._number.known.set()
            self._sent.set_result(None)

        finished = itertools.count(1)

        def cancel_unless_wanted(_: object) -> None:
            # Only cancelled calls are then still unanswered.
            if next(finished) == len(calls) and futures:
                job.ended.cancel()
        for _, future in calls:
            future.add_done_callback(cancel_unless_wanted)


class _Coalescer:
    """Collects calls into batches, which one thread submits."""

    def __init__(self) -> None:
        self._changed = threading.Condition()
        self._pending: dict[_Key, _Batch] = {}
        self._accepted_at: dict[str, float] = {}  # by options
        threading.Thread(target=self._run, name="gpulayer", daemon=True).start()

    def add(self, key: _Key, record: bytes, new_batch: Callable[[], _Batch]) -> Future[Any]:
        with self._changed:
            self._changed.wait_for(lambda: key not in self._pending or len(self._pending[key].calls) < _MAX_CALLS)
            if time.monotonic() < self._accepted_at.get(key[1], float("-inf")) + _ACCEPTED_SECONDS:
                if key not in self._pending:
                    self._pending[key] = new_batch()
                    self._changed.notify_all()
                return self._pending[key].add(record)
        # The first call goes alone, so that `submit` raises the refusal of its options.
        batch = new_batch()
        future = batch.add(record)
        self._send(key, batch)
        return future

    def _send(self, key: _Key, batch: _Batch) -> None:
        try:
            batch.send()
        except BaseException:
            self._accepted_at.pop(key[1], None)
            raise
        now = time.monotonic()
        with self._changed:
            self._accepted_at = {each: at for each, at in self._accepted_at.items() if now < at + _ACCEPTED_SECONDS}
            self._accepted_at[key[1]] = now

    def _send_next(self) -> None:
        with self._changed:
            key = next(iter(self._changed.wait_for(lambda: self._pending)))
            batch, count = self._pending[key], 0
            while count < len(batch.calls) < _MAX_CALLS and time.monotonic() < batch.created_at + _MAX_DELAY_SECONDS:
                count = len(batch.calls)
                self._changed.wait(_PAUSE_SECONDS)
            del self._pending[key]
            self._changed.notify_all()
        self._send(key, batch)

    def _run(self) -> None:
        while True:
            with contextlib.suppress(Exception):  # The futures have it.
                self._send_next()


@functools.lru_cache(maxsize=None)
def _coalescer(_pid: int) -> _Coalescer:
    return _Coalescer()


def submit(function: Any, options: Mapping[str, Any], arguments: _jobs.Arguments) -> Future[Any] | None:
    """Return None if the call needs a job of its own, as gpulayer(3) lists. So does the call that opens the link."""
    if _jobs.outer_options is not None or options.get("out") or options.get("checkpoint"):
        return None
    context = _jobs.context_for(options)
    if not context.link:
        return None
    writer = _arguments.Writer()
    record, = writer.records([arguments])
    if writer.segments or writer.futures:
        return None
    pickled = _globals.function_record(function, "the function", writer.used)
    # A batch keeps its context alive, so these ids are unique.
    key = (pickled, id(context.program), id(context.variables), id(context.link)), repr(context.words)
    return _coalescer(os.getpid()).add(key, record, lambda: _Batch(function, pickled, options, context))
