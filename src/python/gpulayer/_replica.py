"""The caller's end of the connection to one instance of an actor."""
from __future__ import annotations

import collections
import contextlib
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
from typing import TYPE_CHECKING, Any, Callable, Dict, Mapping, Optional

from . import _futures, _jobs, _link, _pickling, _segments, _values, _waits
from ._actor_messages import (CALL, CLOSE, CREDIT, DROP, HELLO, ITEM, RECEIVED, SOCKET_NAME, STOP, STOPPED, STREAM,
                              Connection, Message, Outgoing)
from ._errors import ActorError, Error
from ._futures import FAILED, RAISED, VALUE
from ._method_calls import MethodCall, StreamCall

if TYPE_CHECKING:
    from ._replicas import Replicas

# The segments that the replica has a copy of, by name. It is None if the replica reads the originals.
_Files = Optional[Dict[str, Callable[[], object]]]

# Calls that were sent cannot be cancelled, so only this much work is sent ahead.
_SECONDS_AHEAD = 0.01
_MAX_CALLS_AHEAD = 64
_MAX_UNCONFIRMED_BYTES = 1 << 20
_MESSAGE_OVERHEAD_BYTES = 256  # in the memory of the replica
_QUIET_SECONDS = 5


class Replica:
    """One job. One thread accepts its connections and receives, and another sends. The group's lock guards it."""

    def __init__(self, group: Replicas, restarts: int) -> None:
        self._group, self._restarts = group, restarts
        self._shared = _segments.directory_for()
        self._job: _link.Calls | None = None
        self._identity = ""  # of the instance
        self._last_sent = self._last_received = self._unconfirmed_bytes = 0
        self._was_told_to_close = False
        self._slots: collections.Counter[str] = collections.Counter()  # the calls that have one, by method
        self._generators: set[str] = set()  # the methods that have been streamed
        self._unsent: collections.deque[tuple[int, MethodCall]] = collections.deque()  # among `sent`
        self._steered: set[StreamCall] = set()
        self._resent: set[int] = set()  # among `sent`, to other replicas
        self._lost_at: float | None = None  # the connection, until that has been reported
        self._end: tuple[int, Any] | None = None  # the job's answer
        self._greeting: tuple[Connection, Mapping[str, Any]] | None = None
        self.sent: dict[int, MethodCall] = {}  # and not answered, by number
        self.connection: Connection | None = None
        self.has_ended = self.is_cancelled = False

    @property
    def number(self) -> _waits.JobNumber | None:
        return self._job.number if self._job else None

    def start(self, target: Any, options: Mapping[str, Any], arguments: _jobs.Arguments) -> None:
        directory = tempfile.mkdtemp(dir=self._shared)
        listener = socket.socket(socket.AF_UNIX)
        try:
            listener.bind(os.path.join(directory, SOCKET_NAME))
            listener.listen()
            self._job = _jobs.submit(target, options, [arguments], self._on_job_answer, actor=directory,
                                     restarts=self._restarts, group=id(self._group), **self._group.request)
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
        for call in self.sent.values():
            if isinstance(call, StreamCall) and call.stop_deadline:
                call.finish(STOPPED, b"")

    def check_closing(self) -> None:
        """Raise the error, if any, with which the job ended after the request to close."""
        if self._was_told_to_close and not self.is_cancelled and self._end and self._end[0] == _futures.LOST:
            raise Error(self._end[1].decode(errors="replace"))

    def has_room_for(self, call: MethodCall) -> bool:
        concurrency, seconds = self._group.concurrency, self._group.seconds
        waiting = sum(self._slots.values()) - concurrency
        if waiting < (1 if call.is_of_map else 0):
            return True
        # The replica needs to see one waiting call in order to report a generator that blocks it.
        if waiting == 0 and self._generators and self._generators.issuperset(+self._slots):
            return True
        ahead = sum(count * seconds.get(method, _SECONDS_AHEAD) for method, count in self._slots.items())
        return ahead < _SECONDS_AHEAD * concurrency and waiting + 1 < _MAX_CALLS_AHEAD

    def steer(self, call: StreamCall) -> bool:
        """Queue the stream's credit or stop. Return False if the stream does not run here."""
        if self.sent.get(call.number) is not call:
            return False
        if (call.number, call) in self._unsent:  # It has no items, so this is a stop.
            self._unsent.remove((call.number, call))
            self._remove(call.number)
            return False
        self._steered.add(call)
        return True

    def _remove(self, number: int) -> None:
        call = self.sent.pop(number)
        self._resent.discard(number)
        if not (isinstance(call, StreamCall) and call.has_yielded):
            self._slots[call.method] -= 1

    def _on_job_answer(self, _: int, kind: int, data: Any) -> None:
        """The job's one call is the constructor. It has an answer if that fails, and when the actor ends."""
        self._end = self._end or (kind, data)
        self._group.on_job_answer(*self._end)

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
                if (has_failed or self._is_unwanted()) and not self.is_cancelled:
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

    def _is_unwanted(self) -> bool:
        """Whether to cancel the job instead of waiting for a connection. A generator's job must end normally."""
        has_run = self._group.is_generator and self._last_sent and not self.sent
        return self._group.is_finished() and not self._was_told_to_close and not has_run

    def _warn_if_unreachable(self) -> None:
        if self._lost_at and time.monotonic() > self._lost_at + _QUIET_SECONDS and not self.is_cancelled:
            self._lost_at = None
            job = self.number and self.number.value
            if job and not self._end and not self._was_told_to_close:
                _warn(f"waiting for {self._group.title}, which is unreachable. See 'gpl status {job}'")

    def _lose_instance(self, error: ActorError) -> None:
        lost = {number: call for number, call in self.sent.items() if call.answer and number not in self._resent}
        self._group.resend([call for call in lost.values() if call.is_of_map], str(error))
        for call in lost.values():
            if not call.is_of_map:
                call.finish(FAILED, ActorError(*error.args))
        self.sent, self._resent, self._last_sent, self._last_received = {}, set(), 0, 0
        self._slots.clear()
        self._unsent.clear()

    def _converse(self, connection: Connection) -> None:
        group = self._group
        try:
            # The response comes when the constructor has returned.
            connection.send((HELLO, 0, self._last_received, self._identity.encode()))
            self._await_hello(connection)
            _, last_call, _, data = connection.receive()
            hello = json.loads(data)
            with group.changed:
                if self._identity not in ("", hello["identity"]):
                    if not self._restarts:
                        self._end = FAILED, ActorError(f"the actor {group.name} has died: its worker stopped it or was "
                                                       "lost. Pass restarts=N to have it rebuilt")
                        return self.cancel()
                    _warn(f"the actor {group.name} has died and was rebuilt. Its earlier state is lost")
                    self._lose_instance(ActorError(f"the actor {group.name} died during this call, which was not "
                                                   "repeated. The actor has been rebuilt"))
                self._identity, self.connection, self._lost_at = hello["identity"], connection, None
                group.primary = group.primary or self
                self._unsent = collections.deque(each for each in self.sent.items() if each[0] > last_call)
                self._steered.clear()
                group.steered.extend(call for call in self.sent.values()
                                     if isinstance(call, StreamCall) and (call.consumed or call.stop_deadline))
                self._greeting = connection, hello
                group.changed.notify_all()
            while True:
                self._take_messages(connection.receive_batch())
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
                if self._is_unwanted() or self._end:
                    raise ConnectionError("the actor has ended")

    def _take_messages(self, messages: list[Message]) -> None:
        group = self._group
        with group.changed:
            for kind, number, extra, data in messages:
                self._last_received += 1
                self._unconfirmed_bytes += len(data) + _MESSAGE_OVERHEAD_BYTES
                call = self.sent.get(number)
                value = _values.claim(data, self._shared) if kind in (VALUE, ITEM) else data
                if kind == RAISED and self.number and self.number.value:
                    value = _futures.Raised(self.number.value, data)
                if kind == ITEM and isinstance(call, StreamCall):
                    if not call.has_yielded:
                        self._slots[call.method] -= 1
                    call.add_item(extra, value)
                elif call:
                    self._remove(number)
                    if not isinstance(call, StreamCall):
                        earlier = group.seconds.get(call.method, _SECONDS_AHEAD)
                        group.seconds[call.method] = max(extra / 1e6, earlier / 2)
                    call.finish(kind, value)
            if group.mapped or group.direct or self._unconfirmed_bytes >= _MAX_UNCONFIRMED_BYTES or group.is_finished():
                group.changed.notify_all()

    def _send_calls(self) -> None:
        while self._send_on_next_connection():
            pass

    def _send_on_next_connection(self) -> bool:
        with self._group.changed:
            self._group.changed.wait_for(lambda: self._greeting or self.has_ended)
            if not self._greeting:
                return False
            (connection, hello), self._greeting = self._greeting, None
        files: _Files = None if hello["shares"] else {name: lambda: None for name in hello["files"]}
        try:
            while self._send_batch(connection, files):
                pass
        except OSError:
            connection.shut_down()
        return True

    def _send_batch(self, connection: Connection, files: _Files) -> bool:
        """Wait until there is something to send, and send all of it. Return whether more may follow."""
        group = self._group
        with group.changed:
            while True:
                if self.connection is not connection:
                    return False
                messages, calls = self._take_controls(), self._take_calls()
                if messages or calls or group.is_finished():
                    break
                group.changed.wait(1 if group.is_closing else None)  # A stopped stream is awaited for a limited time.
            is_last, confirmed = not messages and not calls, self._last_received
            if is_last and self.sent:  # Nobody wants the answers of these calls.
                self.cancel()
                group.changed.notify_all()
                return False
            if is_last:
                self._was_told_to_close = True
                messages.append((CLOSE, 0, confirmed, b""))
        for number, call in calls:
            if messages and (call.writer.futures or call.writer.segments):  # Its values may take long.
                connection.send(*messages)
                messages.clear()
            if request := self._prepare(connection, files, number, call):
                messages.append((STREAM if isinstance(call, StreamCall) else CALL, number, confirmed, request))
        connection.send(*messages)
        return not is_last

    def _take_controls(self) -> list[Outgoing]:
        self._group.route_steered()
        messages: list[Outgoing] = []
        while self._steered:
            call = self._steered.pop()
            messages.append((STOP if call.stop_deadline else CREDIT, call.number, call.consumed, b""))
        if self._unconfirmed_bytes >= _MAX_UNCONFIRMED_BYTES:
            self._unconfirmed_bytes = 0
            messages.append((RECEIVED, 0, self._last_received, b""))
        return messages

    def _take_calls(self) -> list[tuple[int, MethodCall]]:
        """A call that waits for a Future among its arguments holds back the later ones."""
        ready = []
        while self._unsent or self._admit():
            futures = self._unsent[0][1].writer.futures
            if futures and not all(future.done() for future in futures):
                break
            ready.append(self._unsent.popleft())
        return ready

    def _admit(self) -> bool:
        """Number the group's next call, if there is room for one."""
        call = self._group.take(self)
        if not call:
            return False
        self._last_sent += 1
        if isinstance(call, StreamCall):
            call.number = self._last_sent
            self._generators.add(call.method)
        self.sent[self._last_sent] = call
        self._slots[call.method] += 1
        self._unsent.append((self._last_sent, call))
        return True

    def _prepare(self, connection: Connection, files: _Files, number: int, call: MethodCall) -> bytes | None:
        """Send the call's large arguments and return its request, or fail the call."""
        try:
            futures = call.writer.resolve_futures(lambda _: False)
        except Exception as error:
            with self._group.changed:
                if self.connection is not connection:
                    raise ConnectionError("the connection was lost") from None
                self._remove(number)
                call.finish(FAILED, error)
                self._group.changed.notify_all()
            return None
        if files is not None:
            for segment in list(call.writer.segments.values()):
                if segment.name not in files:
                    connection.send_file(segment.name, segment.path, segment.size)
                files[segment.name] = weakref.ref(segment)
            # Earlier calls that are still unanswered keep their segments alive.
            for name in [name for name, segment in files.items() if not segment() and not _is_in_use(name, self)]:
                connection.send((DROP, 0, 0, name.encode()))
                del files[name]
        return pickle.dumps((call.method, call.record, futures, call.writer.directories()), _pickling.PROTOCOL)


def _is_in_use(name: str, replica: Replica) -> bool:
    return any(name in call.writer.segments for call in list(replica.sent.values()))


def _warn(text: str) -> None:
    with contextlib.suppress(Exception):
        print("gpl: " + text, file=sys.stderr, flush=True)
