"""The caller's side of an actor: its queue of method calls, and a job and a connection for each replica."""
from __future__ import annotations

import collections
import concurrent.futures
import contextlib
import itertools
import json
import os
import pickle
import shutil
import socket
import sys
import tempfile
import threading
import time
import weakref
from typing import Any, Callable, Mapping, Sequence

from . import _arguments, _futures, _jobs, _link, _pickling, _segments, _values
from ._actor_messages import CALL, CLOSE, DROP, HELLO, RECEIVED, SOCKET_NAME, Connection
from ._errors import ActorError
from ._futures import FAILED, RAISED, VALUE

_MAX_LOSSES = 3  # of one input of a map, which may be what kills the replicas
# Calls that were sent cannot be cancelled, so only this much work is sent ahead.
_SECONDS_AHEAD = 0.01
_MAX_CALLS_AHEAD = 64
_QUIET_SECONDS = 5


class MethodCall:
    """`answer(kind, data)` is called at most once, under the lock of the replicas, and must not block."""

    def __init__(self, method: str, record: bytes, writer: _arguments.Writer, answer: Callable[[int, Any], None],
                 future: _futures.Future[Any] | None = None, is_of_map: bool = False) -> None:
        self.method, self.record, self.writer, self.future, self.is_of_map = method, record, writer, future, is_of_map
        self.answer: Callable[[int, Any], None] | None = answer  # None once it is answered or abandoned
        self.position = 0
        self.losses = 0

    def finish(self, kind: int, data: Any) -> None:
        answer, self.answer, self.future = self.answer, None, None
        if answer:
            answer(kind, data)


class Replicas:
    """Distributes the calls. Those of a map go to any replica, and all others to the primary one."""

    def __init__(self, name: str) -> None:
        self.name, self.pid = name, os.getpid()
        self.changed = threading.Condition()
        self.all: list[Replica] = []
        self.primary: Replica | None = None
        self.direct: collections.deque[MethodCall] = collections.deque()
        self.mapped: collections.deque[MethodCall] = collections.deque()
        self.is_closing = False
        self.has_started = False
        self.seconds: dict[str, float] = {}  # that a call of each method is expected to take
        self._failure: BaseException | None = None  # of the last replica that ended
        self._positions = itertools.count()

    def start(self, cls: type, options: Mapping[str, Any], arguments: _jobs.Arguments, count: int,
              restarts: int) -> None:
        """Return when the first instance has been constructed, or raise the reason why none was."""
        try:
            for _ in range(count):
                replica = Replica(self, restarts)
                with self.changed:
                    self.all.append(replica)
                replica.start(cls, options, arguments)
            with self.changed:
                self.changed.wait_for(lambda: self.primary or self._failure)
                if self._failure:
                    raise self._failure
                self.has_started = True
        except BaseException:
            self.abort()
            raise

    def add(self, calls: Sequence[MethodCall]) -> None:
        if os.getpid() != self.pid:
            raise ActorError(f"the actor {self.name} belongs to process {self.pid}. Create another one in this process")
        with self.changed:
            if self.is_closing:
                raise ActorError(f"the actor {self.name} is closed")
            for call in calls:
                call.position = next(self._positions)
                (self.mapped if call.is_of_map else self.direct).append(call)
            self._fail_if_none_is_left()
            self.changed.notify_all()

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
            queues = [each for each in (self.mapped, self.direct if replica is self.primary else None) if each]
            source = min(queues, key=lambda each: each[0].position, default=None)
            if not source or (source[0].answer and not replica.has_room_for(source[0])):
                return None
            call = source.popleft()
            if call.answer and (not call.future or call.future.set_running_or_notify_cancel()):
                return call
            call.answer = None

    def is_finished(self) -> bool:
        """Whether it is closing and every call has its answer. Requires the lock."""
        running = (call for replica in self.all for call in replica.sent.values())
        return self.is_closing and not any(call.answer for call in itertools.chain(self.direct, self.mapped, running))

    def resend(self, calls: Sequence[MethodCall], reason: str) -> None:
        """Queue these inputs of maps again. The first was running when its replica was lost. Requires the lock."""
        if calls:
            calls[0].losses += 1
            if calls[0].losses >= _MAX_LOSSES:
                calls[0].finish(FAILED, ActorError(f"{reason}. This input was running each of {_MAX_LOSSES} times"))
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
        """End the actor after the calls that are queued."""
        if os.getpid() != self.pid:
            return
        try:
            with self.changed:
                self.is_closing = True
                self.changed.notify_all()
                if wait:
                    self.changed.wait_for(lambda: self.is_finished() and all(
                        replica.has_ended or replica.is_cancelled for replica in self.all))
        except BaseException:
            self.abort()
            raise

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


class Replica:
    """One job. One thread accepts its connections and receives, and another sends. The group's lock guards it."""

    def __init__(self, group: Replicas, restarts: int) -> None:
        self._group, self._restarts = group, restarts
        self._shared = _segments.directory_for()
        self._job: _link.Calls | None = None
        self._identity = ""  # of the instance
        self._last_sent = self._last_answered = 0
        self._has_large_answer = self._was_told_to_close = False
        self._resent: set[int] = set()  # among `sent`, to other replicas
        self._lost_at: float | None = None  # the connection, until that has been reported
        self._end: tuple[int, Any] | None = None  # the job's answer
        self._greeting: tuple[Connection, Mapping[str, Any], list[tuple[int, MethodCall]]] | None = None
        self.sent: dict[int, MethodCall] = {}  # and not answered, by number
        self.connection: Connection | None = None
        self.has_ended = self.is_cancelled = False

    @property
    def number(self) -> _futures.JobNumber | None:
        return self._job.number if self._job else None

    def start(self, cls: type, options: Mapping[str, Any], arguments: _jobs.Arguments) -> None:
        directory = tempfile.mkdtemp(dir=self._shared)
        listener = socket.socket(socket.AF_UNIX)
        try:
            listener.bind(os.path.join(directory, SOCKET_NAME))
            listener.listen()
            self._job = _jobs.submit(cls, options, [arguments], self._on_job_answer, actor=directory,
                                     restarts=self._restarts, group=id(self._group))
        except BaseException:
            listener.close()
            shutil.rmtree(directory, ignore_errors=True)
            self.has_ended = True
            raise
        # Python 3.12 starts no thread while the program waits for its calls at exit, so these two are permanent.
        threading.Thread(target=self._live, args=(listener, directory), name="gpulayer", daemon=True).start()
        threading.Thread(target=self._send_calls, name="gpulayer", daemon=True).start()

    def cancel(self) -> None:
        if self._job and not self.is_cancelled and not self.has_ended:
            self._job.cancel()
        self.is_cancelled = True

    def has_room_for(self, call: MethodCall) -> bool:
        if len(self.sent) < (2 if call.is_of_map else 1):
            return True
        ahead = sum(self._group.seconds.get(each.method, _SECONDS_AHEAD) for each in self.sent.values())
        return ahead < _SECONDS_AHEAD and len(self.sent) < _MAX_CALLS_AHEAD

    def _on_job_answer(self, _: int, kind: int, data: Any) -> None:
        """The job's one call is the constructor. It has an answer if that fails, and when the actor ends."""
        self._end = self._end or (kind, data)

    def _cause_of_end(self) -> BaseException:
        assert self._end
        error = _futures.outcome_of(*self._end)[1]
        if error and self._end[0] in (RAISED, FAILED):
            return error
        return ActorError(f"the actor {self._group.name} has died: {error or 'it was not reached for an hour'}")

    def _live(self, listener: socket.socket, directory: str) -> None:
        assert self._job
        group = self._group

        def wake(_: object) -> None:
            with contextlib.suppress(OSError), socket.socket(socket.AF_UNIX) as waker:
                waker.setblocking(False)
                waker.connect(os.path.join(directory, SOCKET_NAME))
            # A child process of the actor may hold the other end. The answers that have arrived can still be read.
            if self.connection:
                self.connection.shut_down()
        self._job.ended.add_done_callback(wake)
        listener.settimeout(0.1)
        while not self._job.has_ended.is_set():
            with group.changed:
                # A constructor that has raised an exception is not tried again.
                has_failed = self._restarts and self._end and self._end[0] == RAISED
                if (has_failed or (group.is_finished() and not self._was_told_to_close)) and not self.is_cancelled:
                    self.cancel()
                    group.changed.notify_all()
                self._warn_if_unreachable()
            with contextlib.suppress(OSError, ValueError, MemoryError):
                self._converse(Connection(listener.accept()[0]))
        listener.close()
        shutil.rmtree(directory, ignore_errors=True)
        cause = self._cause_of_end()
        with group.changed:
            self.has_ended = True
            self._lose_instance(group.error_for(cause))
            if group.has_started and not group.is_closing and any(not each.has_ended for each in group.all):
                _warn(f"continuing with the other replicas, because one instance of {group.error_for(cause)}")
            group.on_end(cause)
            group.changed.notify_all()

    def _warn_if_unreachable(self) -> None:
        if self._lost_at and time.monotonic() > self._lost_at + _QUIET_SECONDS and not self.is_cancelled:
            self._lost_at = None
            job = self.number and self.number.value
            if job and not self._end and not self._was_told_to_close:
                _warn(f"waiting for the actor {self._group.name}, which is unreachable. See 'gpl status {job}'")

    def _lose_instance(self, error: ActorError) -> None:
        lost = {number: call for number, call in self.sent.items() if call.answer and number not in self._resent}
        self._group.resend([call for call in lost.values() if call.is_of_map], str(error))
        for call in lost.values():
            if not call.is_of_map:
                call.finish(FAILED, ActorError(*error.args))
        self.sent, self._resent, self._last_sent, self._last_answered = {}, set(), 0, 0

    def _converse(self, connection: Connection) -> None:
        group = self._group
        try:
            # The response comes when the constructor has returned.
            connection.send(HELLO, 0, self._last_answered, [self._identity.encode()])
            self._await_hello(connection)
            head, data = connection.receive()
            hello = json.loads(data)
            with group.changed:
                if self._identity not in ("", hello["identity"]):
                    if not self._restarts:  # A cluster before gpl 0.3.0 runs a preempted or lost actor again.
                        self._end = FAILED, ActorError(f"the actor {group.name} has died: its worker stopped it or was "
                                                       "lost. Pass restarts=N to have it rebuilt")
                        return self.cancel()
                    _warn(f"the actor {group.name} has died and was rebuilt. Its earlier state is lost")
                    self._lose_instance(ActorError(f"the actor {group.name} died during this call, which was not "
                                                   "repeated. The actor has been rebuilt"))
                self._identity, self.connection, self._lost_at = hello["identity"], connection, None
                group.primary = group.primary or self
                missed = [each for each in self.sent.items() if each[0] > head.number]
                self._greeting = connection, hello, missed
                group.changed.notify_all()
            while True:
                self._take_answer(connection)
        finally:
            connection.shut_down()
            with group.changed:
                if self.connection:
                    self.connection, self._lost_at = None, time.monotonic()
                if sum(not each.has_ended for each in group.all) > 1:
                    waiting = {number: call for number, call in self.sent.items()
                               if call.is_of_map and call.answer and number not in self._resent}
                    self._resent.update(waiting)
                    group.resend(list(waiting.values()), f"a replica of the actor {group.name} was lost")
                group.changed.notify_all()

    def _await_hello(self, connection: Connection) -> None:
        """A replica that is still being constructed when the actor closes is cancelled."""
        assert self._job
        while not connection.is_readable(0.1):
            with self._group.changed:
                if self._group.is_finished() or self._end:
                    raise ConnectionError("the actor has ended")

    def _take_answer(self, connection: Connection) -> None:
        head, data = connection.receive()
        with self._group.changed:
            call = self.sent.pop(head.number, None)
            if not call:
                return
            self._resent.discard(head.number)
            self._last_answered, self._has_large_answer = head.number, head.size >= _segments.MIN_SHARED_BYTES
            seconds = self._group.seconds
            seconds[call.method] = max(head.extra / 1e6, seconds.get(call.method, _SECONDS_AHEAD) / 2)
            call.finish(head.kind, _values.claim(data, self._shared) if head.kind == VALUE else data)
            if self._group.mapped or self._group.direct or self._group.is_closing or self._has_large_answer:
                self._group.changed.notify_all()

    def _send_calls(self) -> None:
        while self._send_on_next_connection():
            pass

    def _send_on_next_connection(self) -> bool:
        with self._group.changed:
            self._group.changed.wait_for(lambda: self._greeting or self.has_ended)
            if not self._greeting:
                return False
            (connection, hello, missed), self._greeting = self._greeting, None
        files: dict[str, Callable[[], object]] = {name: lambda: None for name in hello["files"]}
        try:
            while missed:
                self._send_call(connection, None if hello["shares"] else files, *missed.pop(0))
            while self._send_next(connection, None if hello["shares"] else files):
                pass
        except OSError:
            connection.shut_down()
        return True

    def _send_next(self, connection: Connection, files: dict[str, Callable[[], object]] | None) -> bool:
        group = self._group
        with group.changed:
            while True:
                if self.connection is not connection:
                    return False
                call = group.take(self)
                if call or self._has_large_answer or group.is_finished():
                    break
                group.changed.wait()
            confirms, self._has_large_answer = self._has_large_answer, False
            if call:
                self._last_sent += 1
                self.sent[self._last_sent] = call
            elif not confirms and self.sent:  # Nobody wants the answers of these calls.
                self.cancel()
                group.changed.notify_all()
                return False
            elif not confirms:
                self._was_told_to_close = True
            number = self._last_sent
        if call:
            self._send_call(connection, files, number, call)
        else:
            connection.send(RECEIVED if confirms else CLOSE, 0, self._last_answered)
        return bool(call or confirms)

    def _send_call(self, connection: Connection, files: dict[str, Callable[[], object]] | None, number: int,
                   call: MethodCall) -> None:
        """`files` has the segments that the replica has a copy of. It is None if the replica reads the originals."""
        # An earlier call that one of the futures needs may have to be sent again, by this thread.
        while pending := [future for future in call.writer.futures if not future.done()]:
            concurrent.futures.wait(pending, 0.1)
            if self.connection is not connection:
                raise ConnectionError("the connection was lost")
        try:
            futures = call.writer.resolve_futures(lambda _: False)
        except Exception as error:
            with self._group.changed:
                self.sent.pop(number, None)
                call.finish(FAILED, error)
                self._group.changed.notify_all()
            return
        if files is not None:
            for segment in list(call.writer.segments.values()):
                if segment.name not in files:
                    connection.send_file(segment.name, segment.path, segment.size)
                files[segment.name] = weakref.ref(segment)
            # Earlier calls that are still unanswered keep their segments alive.
            for name in [name for name, segment in files.items() if not segment() and not _is_in_use(name, self)]:
                connection.send(DROP, pieces=[name.encode()])
                del files[name]
        request = (call.method, call.record, futures, call.writer.directories())
        connection.send(CALL, number, self._last_answered, [pickle.dumps(request, _pickling.PROTOCOL)])


def _is_in_use(name: str, replica: Replica) -> bool:
    return any(name in call.writer.segments for call in list(replica.sent.values()))


def _warn(text: str) -> None:
    with contextlib.suppress(Exception):
        print("gpl: " + text, file=sys.stderr, flush=True)
