"""The worker's end of the connection to an actor, or to a generator function."""
from __future__ import annotations

import collections
import contextlib
import json
import os
import shutil
import socket
import sys
import tempfile
import threading
import time
import weakref
from functools import partial
from typing import Any, Callable

from . import _segments
from ._actor_calls import CallScheduler, Context
from ._actor_loop import MainThread
from ._actor_messages import (CALL, CLOSE, CREDIT, DROP, FILE, HELLO, RECEIVED, STOP, STREAM, Connection, Message,
                              Outgoing)
from ._errors import Error
from ._futures import RAISED

_MAX_UNCONNECTED_SECONDS = 3600
_ACCEPT_SECONDS = 1

_listeners: weakref.WeakSet[socket.socket] = weakref.WeakSet()


def _close_listeners() -> None:
    for listener in _listeners:
        listener.close()


os.register_at_fork(after_in_child=_close_listeners)


def take_stdin() -> int:
    """Return a descriptor of standard input, which is empty from now on."""
    taken = os.dup(0)
    with open(os.devnull, "rb") as null:
        os.dup2(null.fileno(), 0)
    return taken


class ActorServer:
    """Receives calls on other threads, and passes them to the main one. Create it before user code can read stdin.

    Calls are numbered, and answers and items are kept until the program confirms them. After a lost connection, each
    call therefore still runs exactly once, and each item arrives exactly once.

    A keeper passes a listening socket as `listener` or as stdin.
    """

    def __init__(self, listener: int | None, shared: str | None,
                 encode_error: Callable[[BaseException], bytes], after_call: Callable[[], None]) -> None:
        self._context = Context(shared, encode_error, after_call)
        self._listener = socket.socket(fileno=take_stdin() if listener is None else listener)
        self._listener.settimeout(_ACCEPT_SECONDS)
        _listeners.add(self._listener)
        self._identity, self._main = os.urandom(8).hex(), MainThread()
        self._is_closed = self._has_raised = False
        self._send_lock = threading.Lock()
        self._lock = threading.Lock()  # for the rest
        self._connection: Connection | None = None
        self._unconnected_since: float | None = time.monotonic()
        self._last_received = self._last_sent = 0
        self._unconfirmed: collections.deque[tuple[int, Outgoing]] = collections.deque()  # with sequence numbers

    def serve_actor(self, cls: type, arguments: Callable[[], tuple[Any, Any]], concurrency: int) -> None:
        """Return when the program closes the actor, or has been unreachable for an hour."""
        with self._main.constructing(cls):
            args, kwargs = arguments()
            instance = cls(*args, **kwargs)
        del args, kwargs
        self._serve(instance, concurrency)

    def serve_generator(self, function: Any) -> None:
        """The program calls the function as the method __call__. The job fails if that call does."""
        self._serve(function, 1)
        if self._has_raised:
            raise Error("the generator raised an exception, which was sent to its caller")

    def _serve(self, instance: Any, concurrency: int) -> None:
        self._files = tempfile.mkdtemp(prefix="gpulayer-arguments-")
        self._calls = CallScheduler(instance, concurrency, self._main, self._context, self._files, self._send)
        threading.Thread(target=self._accept, name="gpulayer", daemon=True).start()
        try:
            while not self._is_closed:
                self._main.run_once()
        finally:
            self._close()
            self._calls.close()
            if connection := self._connection:
                connection.shut_down()
            shutil.rmtree(self._files, ignore_errors=True)

    def _close(self) -> None:
        self._is_closed = True

    def _send(self, kind: int, number: int, extra: int, data: bytes) -> None:
        """The calling thread writes, because user code may hold the GIL or end the process right afterwards."""
        message = kind, number, extra, data
        with self._send_lock:
            with self._lock:
                self._has_raised |= kind == RAISED
                self._last_sent += 1
                self._unconfirmed.append((self._last_sent, message))
                connection = self._connection
            if connection:
                try:
                    connection.send(message)
                except BaseException as error:  # Nothing may follow half a message.
                    connection.shut_down()
                    if not isinstance(error, OSError):
                        raise

    def _accept(self) -> None:
        while not self._is_closed:
            with contextlib.suppress(RuntimeError):  # There are too many threads. The program connects again.
                if connection := self._next_connection():
                    threading.Thread(target=self._receive, args=(connection,), name="gpulayer", daemon=True).start()
            self._calls.warn_if_blocked(self._last_received)
            since = self._unconnected_since
            if since is not None and time.monotonic() - since > _MAX_UNCONNECTED_SECONDS:
                self._unconnected_since = time.monotonic()
                self._main.post(self._close_if_unconnected)
        self._listener.close()

    def _next_connection(self) -> Connection | None:
        try:
            return Connection(self._listener.accept()[0])
        except socket.timeout:
            return None
        except OSError:
            time.sleep(_ACCEPT_SECONDS)
            return None

    def _close_if_unconnected(self) -> None:
        if not self._connection:
            print("gpl: ending the actor, because its program has been unreachable for an hour", file=sys.stderr)
            self._close()

    def _receive(self, connection: Connection) -> None:
        try:
            kind, _, confirmed, identity = connection.receive()
            if kind == HELLO and not self._is_closed:
                self._greet(connection, confirmed if identity.decode() == self._identity else 0)
                while self._take_messages(connection, connection.receive_batch()):
                    pass
        except (OSError, ValueError, MemoryError, OverflowError):
            pass
        connection.shut_down()
        with self._lock:
            if self._connection is connection:
                self._connection, self._unconnected_since = None, time.monotonic()

    def _greet(self, connection: Connection, confirmed: int) -> None:
        with self._lock:
            earlier, self._connection = self._connection, None
        if earlier:  # Another thread may be blocked in a write to it.
            earlier.shut_down()
        with self._send_lock:
            with self._lock:
                self._connection, self._unconnected_since = connection, None
                self._confirm(confirmed)
                missed = [message for _, message in self._unconfirmed]
                last_received = self._last_received
            hello = {"identity": self._identity, "shares": bool(self._context.shared), "files": os.listdir(self._files)}
            connection.send((HELLO, last_received, 0, json.dumps(hello).encode()), *missed)

    def _confirm(self, last: int) -> None:
        while self._unconfirmed and self._unconfirmed[0][0] <= last:
            self._unconfirmed.popleft()

    def _take_messages(self, connection: Connection, messages: list[Message]) -> bool:
        for kind, _, extra, data in messages:
            if kind in (FILE, DROP):
                path = os.path.join(self._files, os.path.basename(data.decode()))
                with contextlib.suppress(FileNotFoundError):
                    os.unlink(path)
                if kind == FILE:
                    self._store_file(connection, path, extra)
        with self._lock:
            if self._connection is not connection:
                return False
            for kind, number, extra, data in messages:
                if kind in (CALL, STREAM, RECEIVED):
                    self._confirm(extra)
                    if number > self._last_received:
                        self._last_received = number
                        self._main.post(partial(self._calls.add, number, data, kind == STREAM))
                elif kind == CREDIT:
                    self._main.post(partial(self._calls.credit, number, extra))
                elif kind == STOP:
                    self._main.post(partial(self._calls.stop, number))
                elif kind == CLOSE:
                    self._main.post(self._close)
        return True

    def _store_file(self, connection: Connection, path: str, size: int) -> None:
        """If the disk is full, the calls that need the file fail."""
        descriptor, partial = tempfile.mkstemp(dir=self._files)
        try:
            is_whole = True
            for start in range(0, size, _segments.MIN_SHARED_BYTES):
                chunk = connection.read(min(size - start, _segments.MIN_SHARED_BYTES))
                try:
                    is_whole = is_whole and os.write(descriptor, chunk) == len(chunk)
                except OSError:
                    is_whole = False
            if is_whole:
                os.rename(partial, path)
        finally:
            os.close(descriptor)
            with contextlib.suppress(FileNotFoundError):
                os.unlink(partial)
