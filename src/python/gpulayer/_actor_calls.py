"""Runs the calls of an actor on its worker: plain methods, coroutines and generators."""
from __future__ import annotations

import collections
import contextlib
import os
import pickle
import threading
import time
from functools import partial
from typing import Any, Callable, NamedTuple

from . import _arguments, _values
from ._actor_loop import MainThread, ThreadPool, is_async
from ._actor_messages import ITEM, MIN_ITEM_WEIGHT, STOPPED, WINDOW
from ._futures import RAISED, VALUE

_SLICE_SECONDS = 0.001  # after which a generator lets other work use the main thread
_BLOCKING_SECONDS = 5  # after which a generator that delays other calls is reported


class Context(NamedTuple):
    """The runner's part in each call."""
    shared: str | None  # the caller's directory for large results, if it is on this machine
    encode_error: Callable[[BaseException], bytes]
    after_call: Callable[[], None]


class _Call:
    def __init__(self, number: int, request: bytearray, is_stream: bool) -> None:
        self.number, self.request, self.is_stream = number, request, is_stream
        self.method, self.began = "", 0.0
        self.task: object = None  # The loop has only a weak reference.
        self.sent = self.consumed = 0  # the weight of a stream's items
        self.is_stopped = self.is_paused = self.has_ended = False
        self.iterator: Any = None  # if the main thread runs it
        self.wake: Callable[[], object] | None = None  # called on the main thread after a credit or a stop

    def must_pause(self) -> bool:
        return self.sent - self.consumed >= WINDOW and not self.is_stopped


class CallScheduler:
    """Starts calls in order, while one of `concurrency` slots is free. Call its public methods on the main thread.

    A stream frees its slot with its first item. Otherwise its consumer could wait for a call that waits for the
    consumer. `send` must be thread-safe.
    """

    def __init__(self, instance: Any, concurrency: int, main: MainThread, context: Context, files: str,
                 send: Callable[[int, int, int, bytes], None]) -> None:
        self._instance, self._concurrency, self._main = instance, concurrency, main
        self._context, self._files, self._send = context, files, send
        self._pool = ThreadPool()
        self._calls: dict[int, _Call] = {}  # until they end, by number
        self._waiting: collections.deque[_Call] = collections.deque()
        self._slots: set[_Call] = set()
        self._last_added = 0
        self._iterating: _Call | None = None  # the plain generator that has the main thread
        self._blocker, self._blocked_since = (0, 0), 0.0  # a stream's number and `sent`
        self._warned: set[str] = set()  # methods

    def add(self, number: int, request: bytearray, is_stream: bool) -> None:
        call = self._calls[number] = _Call(number, request, is_stream)
        self._last_added = number
        self._waiting.append(call)
        self._start_waiting()

    def credit(self, number: int, consumed: int) -> None:
        call = self._calls.get(number)
        if call and not call.is_stopped:
            call.consumed = max(call.consumed, consumed)
            if call.wake:
                call.wake()

    def stop(self, number: int) -> None:
        call = self._calls.get(number)
        if not call or call.is_stopped:
            return
        call.is_stopped = True
        if not call.began:
            self._waiting.remove(call)
            return self._finish(call)
        if self._concurrency == 1:  # Later calls see the effects of the generator's cleanup.
            self._slots.add(call)
        if call.wake:
            call.wake()

    def close(self) -> None:
        """Run the cleanup of the main thread's generators and tasks. They send nothing more."""
        self._send = lambda *_: None
        for call in list(self._calls.values()):
            call.is_stopped = True
            with contextlib.suppress(Exception):
                _close(call.iterator)
        self._main.close()
        self._instance = None

    def warn_if_blocked(self, last_received: int) -> None:
        """Poll this from one other thread. A deadlock looks like a slow generator, so no call fails."""
        call, now = self._blocking_stream(last_received), time.monotonic()
        blocker = (call.number, call.sent) if call else (0, 0)
        if blocker != self._blocker:
            self._blocker, self._blocked_since = blocker, now
        if call and now - self._blocked_since >= _BLOCKING_SECONDS and call.method not in self._warned:
            self._warned.add(call.method)
            text = (f"gpl: calls of the actor {type(self._instance).__name__} are waiting for its generator "
                    f"{call.method}(), because concurrency={self._concurrency}. If the generator needs one of these "
                    "calls, it will never continue. Create the actor with a higher concurrency\n")
            with contextlib.suppress(OSError):
                os.write(2, text.encode())

    def _blocking_stream(self, last_received: int) -> _Call | None:
        if call := self._iterating:
            delays_others = last_received > self._last_added or any(
                not (each is call or each.has_ended or each.must_pause()) for each in self._calls.copy().values())
            return call if delays_others else None
        slots = self._slots.copy()
        if self._waiting and slots and all(each.is_stream and each.method for each in slots):
            oldest = min(slots, key=lambda each: each.number)
            return oldest
        return None

    def _start_waiting(self) -> None:
        while self._waiting and len(self._slots) < self._concurrency:
            call = self._waiting.popleft()
            self._slots.add(call)
            self._start(call)

    def _free_slot(self, call: _Call, has_ended: bool) -> None:
        if has_ended:
            del self._calls[call.number]
            call.task = call.wake = None
        if has_ended or not call.is_stopped:
            self._slots.discard(call)
        self._start_waiting()

    def _start(self, call: _Call) -> None:
        call.began = time.perf_counter()
        try:
            call.method, record, futures, directories = pickle.loads(call.request)
            reader = _arguments.Reader([self._files, *(directories if self._context.shared else ())], futures)
            args, kwargs = reader.arguments(record)
            method = getattr(self._instance, call.method)
            if self._concurrency > 1 and not is_async(method):
                return self._pool.start(partial(self._invoke, call, method, args, kwargs, True))
        except BaseException as error:
            return self._finish(call, error=error)
        self._invoke(call, method, args, kwargs, False)

    def _invoke(self, call: _Call, method: Any, args: list[Any], kwargs: dict[str, Any], is_in_pool: bool) -> None:
        try:
            value = method(*args, **kwargs)
        except BaseException as error:
            return self._finish(call, error=error)
        args.clear()
        kwargs.clear()
        self._continue(call, value, is_in_pool)

    def _continue(self, call: _Call, value: Any, is_in_pool: bool = False) -> None:
        """Await, iterate or return the value of a method."""
        is_coroutine = hasattr(type(value), "cr_await")
        try:
            if is_coroutine or (call.is_stream and hasattr(value, "__aiter__")):
                if is_in_pool:
                    return self._main.post(partial(self._continue, call, value))
                call.task = self._main.start_task((self._await if is_coroutine else self._stream_async)(call, value))
                return
            if call.is_stream and not hasattr(value, "__next__"):
                raise TypeError(f"stream() needs a generator or an iterator, but the call returned "
                                f"{type(value).__name__}. Use remote()")
            if call.is_stream and self._concurrency > 1 and not is_in_pool:
                return self._pool.start(partial(self._stream_in_thread, call, value))
        except Exception as error:
            return self._finish(call, error=error)
        if not call.is_stream:
            self._finish(call, value)
        elif is_in_pool:
            self._stream_in_thread(call, value)
        else:
            call.iterator, call.wake = value, partial(self._resume, call)
            self._stream_slice(call)

    async def _await(self, call: _Call, coroutine: Any) -> None:
        try:
            value = await coroutine
        except BaseException as error:
            return self._finish(call, error=error)
        if call.is_stream:
            return self._main.post(partial(self._continue, call, value))
        self._finish(call, value)

    def _resume(self, call: _Call) -> None:
        if call.is_paused:
            call.is_paused = False
            self._stream_slice(call)

    def _stream_slice(self, call: _Call) -> None:
        until = time.perf_counter() + _SLICE_SECONDS
        while not call.must_pause():
            self._iterating = call
            has_more = self._step(call, call.iterator)
            self._iterating = None
            if not has_more:
                return
            if time.perf_counter() > until:
                return self._main.post(partial(self._stream_slice, call))
        call.is_paused = True

    def _stream_in_thread(self, call: _Call, iterator: Any) -> None:
        """A generator keeps its thread, because blocks such as `with torch.no_grad()` are thread-local."""
        woken = threading.Event()
        call.wake = woken.set
        while self._step(call, iterator):
            while call.must_pause():
                woken.wait()
                woken.clear()

    def _step(self, call: _Call, iterator: Any) -> bool:
        """Send the next item and return True, or end the call."""
        try:
            try:
                item = call if call.is_stopped else next(iterator, call)
                if item is not call:
                    self._send_item(call, item)
                    return True
            except BaseException:
                _close(iterator)
                raise
            _close(iterator)
        except BaseException as error:
            self._finish(call, error=error)
        else:
            self._finish(call)
        return False

    async def _stream_async(self, call: _Call, iterable: Any) -> None:
        import asyncio
        woken, task = asyncio.Event(), asyncio.current_task()
        call.wake = lambda: task.cancel() if task and call.is_stopped else woken.set()
        try:
            iterator = iterable.__aiter__()
            try:
                until = time.perf_counter() + _SLICE_SECONDS
                while not call.is_stopped:
                    self._send_item(call, await iterator.__anext__())
                    while call.must_pause():
                        await woken.wait()
                        woken.clear()
                    if time.perf_counter() > until:  # The generator may never await anything.
                        await asyncio.sleep(0)
                        until = time.perf_counter() + _SLICE_SECONDS
            except StopAsyncIteration:
                pass
            finally:
                call.wake = None
                if hasattr(iterator, "aclose"):
                    await iterator.aclose()
        except BaseException as error:
            if not (call.is_stopped and isinstance(error, asyncio.CancelledError)):
                return self._finish(call, error=error)
        self._finish(call)

    def _encode(self, value: Any) -> bytes:
        """A copy, because the value may change before the caller confirms it."""
        return b"".join(_values.result_pieces(value, self._context.shared))

    def _send_item(self, call: _Call, item: Any) -> None:
        data, shared = self._encode(item), self._context.shared
        size = os.stat(f"{shared}/{data[1:].decode()}").st_size if data[:1] == _values.SHARED else len(data)
        weight = max(size, MIN_ITEM_WEIGHT)
        self._context.after_call()
        self._send(ITEM, call.number, weight, data)
        if not call.sent:
            self._main.post(partial(self._free_slot, call, False))
        call.sent += weight

    def _finish(self, call: _Call, value: Any = None, error: BaseException | None = None) -> None:
        call.has_ended = True
        if error is not None:
            kind, data = RAISED, self._context.encode_error(error)
        else:
            try:
                kind, data = VALUE, b"" if call.is_stream else self._encode(value)
            except BaseException as failure:
                kind, data = RAISED, self._context.encode_error(failure)
        self._context.after_call()
        microseconds = 0 if call.is_stream else int((time.perf_counter() - call.began) * 1e6)
        self._send(STOPPED if call.is_stopped else kind, call.number, microseconds, data)
        self._main.post(partial(self._free_slot, call, True))


def _close(iterator: Any) -> None:
    if hasattr(iterator, "close"):
        iterator.close()
