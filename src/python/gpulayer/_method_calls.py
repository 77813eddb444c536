"""The caller's record of one call of an actor's method."""
from __future__ import annotations

import collections
import time
from typing import Any, Callable

from . import _arguments, _futures
from ._actor_messages import WINDOW

STOP_SECONDS = 10  # for which the caller waits for a generator that it has stopped


class MethodCall:
    """`answer(kind, data)` is called at most once, under the lock of the replicas, and must not block."""

    def __init__(self, method: str, record: bytes, writer: _arguments.Writer, answer: Callable[[int, Any], None],
                 future: _futures.Future[Any] | None = None, is_of_map: bool = False) -> None:
        self.method, self.record, self.writer, self.future, self.is_of_map = method, record, writer, future, is_of_map
        self.answer: Callable[[int, Any], None] | None = answer  # None once it is answered or abandoned
        self.position = 0
        self.losses = 0

    def is_awaited(self) -> bool:
        return self.answer is not None

    def finish(self, kind: int, data: Any) -> None:
        answer, self.answer, self.future = self.answer, None, None
        if answer:
            answer(kind, data)


class StreamCall(MethodCall):
    """The call of a generator, and its unread items. Its methods take no lock, so a finalizer may call them."""

    def __init__(self, method: str, args: Any, kwargs: Any) -> None:
        writer = _arguments.Writer()
        super().__init__(method, writer.records([(args, kwargs)])[0], writer, self.set_end)
        self.number = 0  # on its replica, once it has been sent
        self.has_yielded = False  # It then no longer counts against the concurrency.
        self.items: collections.deque[tuple[int, Any]] = collections.deque()  # with their weights
        self.end: tuple[int, Any] | None = None  # the answer, which is set after the last item
        self.received = 0  # the weight of all items so far
        self.consumed = 0  # the weight that the producer may replace
        self.stop_deadline: float | None = None
        self.waiters: set[Callable[[], object]] = set()  # Each is called after the next change.

    def is_awaited(self) -> bool:
        return super().is_awaited() and not (self.stop_deadline and time.monotonic() > self.stop_deadline)

    def is_paused(self) -> bool:
        return self.received - self.consumed >= WINDOW and bool(self.answer) and not self.stop_deadline

    def stop(self) -> None:
        self.stop_deadline = self.stop_deadline or time.monotonic() + STOP_SECONDS

    def add_item(self, weight: int, data: Any) -> None:
        self.has_yielded = True
        self.received += weight
        if not self.stop_deadline:
            self.items.append((weight, data))
            self.wake()

    def set_end(self, kind: int, data: Any) -> None:
        self.end = self.end or (kind, data)
        self.wake()

    def wake(self) -> None:
        while self.waiters:
            try:
                waiter = self.waiters.pop()
            except KeyError:  # Another thread has taken it.
                return
            waiter()
