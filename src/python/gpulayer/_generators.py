"""The caller's side of a remote generator."""
from __future__ import annotations

import concurrent.futures
import contextlib
import os
import queue
import threading
import time
import weakref
from typing import Any, Callable, Generic, Mapping, TypeVar

from . import _futures, _waits
from ._actor_messages import STOPPED, WINDOW
from ._errors import ActorError, Error, SerializationError
from ._futures import FAILED, VALUE
from ._kinds import refusal
from ._method_calls import StreamCall
from ._replicas import Replicas

T_co = TypeVar("T_co", covariant=True)

_END, _NOT_YET = object(), object()


class Stream(Generic[T_co]):
    """The items of a remote generator, for `for` or `async for`. Created by `stream` of a function or a method.

    The generator is stopped when the stream is closed, leaves its `with` block or is no longer referenced.
    """

    def __init__(self, replicas: Replicas, call: StreamCall) -> None:
        self._replicas, self._call = replicas, call
        self._number = _waits.for_method((replicas.primary or replicas.all[0]).number, call.writer.futures)
        self._lock, self._consumed, self._is_closed = threading.Lock(), 0, False
        self._stop = weakref.finalize(self, _stop, replicas, call, _futures.callback_queue())
        self._stop.atexit = False

    @property
    def job(self) -> int | None:
        """The number of the job that runs the generator, or None as for a Future."""
        return self._number.wait() if self._number else None

    def __iter__(self) -> Stream[T_co]:
        return self

    def __aiter__(self) -> Stream[T_co]:
        return self

    def __next__(self) -> T_co:
        try:
            while (item := self._take()) is _NOT_YET:
                _futures.avoid_deadlock(self._call.writer.futures)
                with _waits.waiting_for([self._number]):
                    self._wait(self._can_take)
        except KeyboardInterrupt:  # A notebook keeps the traceback, and with it this stream.
            self._stop()
            self._call.end = FAILED, Error("the stream was stopped by Ctrl-C")
            raise
        if item is _END:
            raise StopIteration
        return item

    async def __anext__(self) -> T_co:
        while (item := self._take()) is _NOT_YET:
            with _waits.awaiting(self._number):
                await self._wait_async(self._can_take)
        if item is _END:
            raise StopAsyncIteration
        return item

    def close(self) -> None:
        """Stop the generator, and wait up to 10 seconds for it to end. An exception in its cleanup is raised here."""
        if self._begin_close():
            while (seconds := self._seconds_to_wait()) > 0:
                self._wait(lambda: self._call.end, seconds)
            self._raise_cleanup_error()

    async def aclose(self) -> None:
        """Like `close`, without blocking the event loop."""
        if self._begin_close():
            while (seconds := self._seconds_to_wait()) > 0:
                await self._wait_async(lambda: self._call.end, seconds)
            self._raise_cleanup_error()

    def __enter__(self) -> Stream[T_co]:
        return self

    def __exit__(self, kind: object, *_: object) -> None:
        if kind is KeyboardInterrupt:
            self._begin_close()
        self.close()

    async def __aenter__(self) -> Stream[T_co]:
        return self

    async def __aexit__(self, *_: object) -> None:
        await self.aclose()

    def __repr__(self) -> str:
        return f"<gpulayer stream of {self._replicas.title}>"

    def __reduce__(self) -> Any:
        raise SerializationError("a Stream works only in the program that created it. Convert it to a list")

    def _can_take(self) -> object:
        return self._call.items or self._call.end or self._is_closed

    def _take(self) -> Any:
        if os.getpid() != self._replicas.pid:
            raise Error(f"the stream belongs to process {self._replicas.pid}. Create another one in this process")
        if self._is_closed:
            return _END
        call = self._call
        end = call.end  # Read first, because the last items may arrive in between.
        try:
            weight, data = call.items.popleft()
        except IndexError:
            weight = 0
        if not weight:
            return self._take_end(*end) if end else _NOT_YET
        with self._lock:
            self._consumed += weight
            if self._consumed - call.consumed >= WINDOW // 4 and not end:
                call.consumed = self._consumed
                self._replicas.steered.append(call)
                self._replicas.wake()
        value, error = _futures.outcome_of(VALUE, data)
        if error is not None:
            raise error
        return value

    def _take_end(self, kind: int, data: Any) -> object:
        """A failure is raised by every later read too, so that no reader takes it for the end."""
        if kind == STOPPED or (kind == VALUE and self._call.stop_deadline):
            raise ActorError(f"{self._replicas.title} was closed before the stream ended")
        error = None if kind == VALUE else _futures.outcome_of(kind, data)[1]
        if isinstance(error, (StopIteration, StopAsyncIteration)):
            raise RuntimeError(f"the function raised {type(error).__name__}") from error
        if error is not None:
            raise error
        return _END

    def _wait(self, is_ready: Callable[[], object], seconds: float = -1) -> None:
        """May return early."""
        woken = threading.Lock()
        woken.acquire()
        self._call.waiters.add(woken.release)
        try:
            if not is_ready():
                woken.acquire(timeout=seconds)
        finally:
            self._call.waiters.discard(woken.release)

    async def _wait_async(self, is_ready: Callable[[], object], seconds: float | None = None) -> None:
        import asyncio
        loop, woken = asyncio.get_running_loop(), asyncio.Event()

        def wake() -> None:
            with contextlib.suppress(RuntimeError):  # The loop is closed.
                loop.call_soon_threadsafe(woken.set)
        self._call.waiters.add(wake)
        try:
            if not is_ready():
                with contextlib.suppress(asyncio.TimeoutError):
                    await asyncio.wait_for(woken.wait(), seconds)
        finally:
            self._call.waiters.discard(wake)

    def _begin_close(self) -> bool:
        """Return whether the stream was open."""
        if self._is_closed or os.getpid() != self._replicas.pid:
            return False
        self._is_closed = True
        self._stop()
        self._replicas.wake()
        self._call.wake()
        return True

    def _seconds_to_wait(self) -> float:
        return 0 if self._call.end else (self._call.stop_deadline or 0) - time.monotonic()

    def _raise_cleanup_error(self) -> None:
        end = self._call.end
        error = _futures.outcome_of(_futures.RAISED, end[1])[1] if end and end[0] == STOPPED and end[1] else None
        if error is not None:
            raise error


def _stop(replicas: Replicas, call: StreamCall, callbacks: queue.SimpleQueue[Callable[[], object]]) -> None:
    """The collector may call this while a lock is held. The stop is still sent before any later call."""
    call.stop()
    call.items.clear()
    if call.answer:
        replicas.steered.append(call)
        callbacks.put(replicas.wake)


def of_method(replicas: Replicas, method: str, args: Any, kwargs: Mapping[str, Any]) -> Stream[Any]:
    call = StreamCall(method, args, kwargs)
    stream: Stream[Any] = Stream(replicas, call)
    replicas.add([call])
    return stream


class _GeneratorJob(Replicas):
    """A function as an actor with one call. Its stream ends with the job's answer, which follows the output files."""

    def __init__(self, name: str, call: StreamCall) -> None:
        super().__init__(name)
        self.title, self.is_generator = f"the generator {name}", True
        self.request = {"generator": True}
        self._call, call.answer = call, self._on_call_answer
        self._call_answer: tuple[int, Any] | None = None
        self._job_answer: tuple[int, Any] | None = None

    def _on_call_answer(self, kind: int, data: Any) -> None:
        self._call_answer = kind, data
        self._settle()

    def on_job_answer(self, kind: int, data: Any) -> None:
        self._job_answer = kind, data
        self._settle()

    def _settle(self) -> None:
        call, job = self._call_answer, self._job_answer
        if not call or not job:
            return
        if call[0] == FAILED and isinstance(call[1], ActorError):
            number = self.all[0].number
            restarted = Error(f"job {number and number.value}: {self.title} was restarted or unreachable for an hour, "
                              "and a stream cannot be resumed")
            call = (FAILED, restarted) if job[0] in (VALUE, FAILED) else job
        self._call.set_end(*(job if call[0] == VALUE else call))


def of_function(function: Any, options: Mapping[str, Any], args: Any, kwargs: Mapping[str, Any]) -> Stream[Any]:
    if message := refusal("generator", options):
        raise TypeError(f"stream() {message}")
    call = StreamCall("__call__", args, kwargs)
    # The job must not hold resources that the calls of these futures need.
    _futures.avoid_deadlock(call.writer.futures)
    concurrent.futures.wait([future for future in call.writer.futures if not future.done()])
    job = _GeneratorJob(getattr(function, "__qualname__", type(function).__name__), call)
    with contextlib.ExitStack() as on_error:
        on_error.callback(job.abort)
        job.add_replica(function, options, ((), {}), 0)
        stream: Stream[Any] = Stream(job, call)
        _waits.note_ending([job.all[0].number], call.is_paused)
        job.add([call])
        job.close(False)
        on_error.pop_all()
    return stream
