"""The caller's side of an actor: its queue of method calls, which its replicas share."""
from __future__ import annotations

import collections
import itertools
import os
import threading
import weakref
from typing import Any, Iterator, Mapping, Sequence

from . import _jobs, _waits
from ._actor_messages import STOPPED
from ._errors import ActorError
from ._futures import FAILED
from ._method_calls import MethodCall, StreamCall
from ._replica import Replica

_MAX_LOSSES = 3  # of one input of a map, which may be what kills the replicas

live: weakref.WeakSet[Replicas] = weakref.WeakSet()  # Their threads keep them alive until their jobs end.
os.register_at_fork(after_in_child=live.clear)


class Replicas:
    """Distributes the calls. Those of a map go to any replica, and all others to the primary one."""

    def __init__(self, name: str, concurrency: int = 1) -> None:
        self.name, self.title, self.pid, self.concurrency = name, f"the actor {name}", os.getpid(), concurrency
        self.is_generator = False
        self.request: dict[str, Any] = {}  # is added to that of each job
        if concurrency > 1:
            self.request = {"concurrency": concurrency}
        self.changed = threading.Condition()
        self.all: list[Replica] = []
        self.primary: Replica | None = None
        self.direct: collections.deque[MethodCall] = collections.deque()
        self.mapped: collections.deque[MethodCall] = collections.deque()
        self.steered: collections.deque[StreamCall] = collections.deque()  # with a new credit or stop; needs no lock
        self.is_closing = False
        self.has_started = self._has_outputs = False
        self.seconds: dict[str, float] = {}  # that a call of each method is expected to take
        self._failure: BaseException | None = None  # of the last replica that ended
        self._positions = itertools.count()

    def start(self, cls: type, options: Mapping[str, Any], arguments: _jobs.Arguments, count: int,
              restarts: int) -> None:
        """Return when the first instance has been constructed, or raise the reason why none was."""
        self._has_outputs = bool(options.get("out"))
        try:
            for _ in range(count):
                self.add_replica(cls, options, arguments, restarts)
            with _waits.waiting_for(each.number for each in self.all), self.changed:
                self.changed.wait_for(lambda: self.primary or self._failure)
                if self._failure:
                    raise self._failure
                self.has_started = True
        except BaseException:
            self.abort()
            raise

    def add_replica(self, target: Any, options: Mapping[str, Any], arguments: _jobs.Arguments, restarts: int) -> None:
        replica = Replica(self, restarts)
        with self.changed:
            self.all.append(replica)
        replica.start(target, options, arguments)
        live.add(self)

    def on_job_answer(self, kind: int, data: Any) -> None:
        """Called without the lock when a replica's job has its result."""

    def add(self, calls: Sequence[MethodCall]) -> None:
        if os.getpid() != self.pid:
            raise ActorError(f"the actor {self.name} belongs to process {self.pid}. Create another one in this process")
        with self.changed:
            if self.is_closing:
                raise ActorError(f"the actor {self.name} is closed")
            for call in calls:
                call.position = next(self._positions)
                (self.mapped if call.is_of_map else self.direct).append(call)
            if self._failure is not None:
                self._fail_if_none_is_left()
            self.changed.notify_all()
        for call in calls:
            for future in call.writer.futures:
                future.add_done_callback(self.wake)

    def wake(self, _: object = None) -> None:
        with self.changed:
            self.route_steered()
            self.changed.notify_all()

    def route_steered(self) -> None:
        """Pass credits and stops to the replicas of their streams. Requires the lock."""
        while self.steered:
            call = self.steered.popleft()
            if not any(replica.steer(call) for replica in self.all) and call.stop_deadline:
                call.finish(STOPPED, b"")

    def withdraw(self, calls: Sequence[MethodCall]) -> None:
        """Those that were sent still run, but are not answered."""
        with self.changed:
            for call in calls:
                if call.future and call.future.cancelled() and call.answer:
                    call.future.set_running_or_notify_cancel()
                call.answer = call.future = None
            self.changed.notify_all()

    def take(self, replica: Replica) -> MethodCall | None:
        """Return the next call that the replica should get now. Requires the lock."""
        while True:
            source = self.mapped
            if replica is self.primary and self.direct and (not source or self.direct[0].position < source[0].position):
                source = self.direct
            if not source or (source[0].answer and not replica.has_room_for(source[0])):
                return None
            call = source.popleft()
            if call.answer and (not call.future or call.future.set_running_or_notify_cancel()):
                return call
            call.answer = None

    def _open_calls(self) -> Iterator[MethodCall]:
        return itertools.chain(self.direct, self.mapped, *(replica.sent.values() for replica in self.all))

    def is_finished(self) -> bool:
        """Whether it is closing and no answer is awaited. Requires the lock."""
        return self.is_closing and not any(call.is_awaited() for call in self._open_calls())

    def stop_streams(self) -> None:
        with self.changed:
            for call in self._open_calls():
                if isinstance(call, StreamCall):
                    call.stop()
                    self.steered.append(call)
            self.wake()

    def resend(self, calls: Sequence[MethodCall], reason: str) -> None:
        """Queue these inputs of maps again. The first ones were running on a lost replica. Requires the lock."""
        for call in calls[:self.concurrency]:
            call.losses += 1
            if call.losses >= _MAX_LOSSES:
                call.finish(FAILED, ActorError(f"{reason}. This input was running each of {_MAX_LOSSES} times"))
        self.mapped.extendleft(reversed(calls))

    def on_end(self, failure: BaseException) -> None:
        """Requires the lock."""
        self._failure = failure
        if self.primary and self.primary.has_ended:
            self.primary = next((each for each in self.all if each.connection and not each.has_ended), None)
        self._fail_if_none_is_left()

    def _fail_if_none_is_left(self) -> None:
        if all(replica.has_ended for replica in self.all):
            self._fail_queued(self._failure)

    def _fail_queued(self, cause: BaseException | None) -> None:
        for waiting in (self.direct, self.mapped):
            while waiting:
                call = waiting.popleft()
                if call.answer and (not call.future or call.future.set_running_or_notify_cancel()):
                    call.finish(FAILED, self.error_for(cause))
                call.answer = None

    def error_for(self, cause: BaseException | None) -> ActorError:
        if isinstance(cause, ActorError):
            return ActorError(*cause.args)
        error = ActorError(f"the actor {self.name} could not be rebuilt: {cause!r}")
        error.__cause__ = cause
        return error

    def close(self, wait: bool) -> None:
        """End the actor after the calls that are queued. With `wait`, streams are stopped, as they may never end."""
        if os.getpid() != self.pid:
            return
        try:
            with self.changed:
                self.is_closing = True
                self.changed.notify_all()
                running = [each.number for each in self.all if each.connection and not self.is_generator]
                _waits.note_ending(running)
                if wait:
                    self.stop_streams()
                    with _waits.waiting_for(running):
                        self.changed.wait_for(lambda: self.is_finished() and all(
                            replica.has_ended or replica.is_cancelled for replica in self.all))
        except BaseException:
            self.abort()
            raise

    def close_and_check(self) -> None:
        """End the actor, and raise an Error if its output files could not be downloaded."""
        self.close(True)
        for replica in self.all if self._has_outputs else ():
            replica.check_closing()

    def abort(self) -> None:
        """End the actor now."""
        if os.getpid() != self.pid:
            return
        with self.changed:
            self.is_closing = True
            closed = ActorError(f"the actor {self.name} was closed before the call finished")
            self._fail_queued(closed)
            for replica in self.all:
                for call in replica.sent.values():
                    call.finish(FAILED, self.error_for(closed))
                replica.cancel()
            self.changed.notify_all()
