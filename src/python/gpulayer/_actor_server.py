"""Serves the method calls of one actor, on its worker."""
from __future__ import annotations

import contextlib
import json
import os
import pickle
import queue
import socket
import sys
import tempfile
import threading
import time
from typing import Any, Callable

from . import _arguments, _jobs, _segments, _values
from ._actor_messages import CALL, CLOSE, DROP, FILE, HELLO, RECEIVED, SOCKET_NAME, Connection
from ._futures import RAISED, VALUE

_MAX_UNCONNECTED_SECONDS = 3600


def take_stdin() -> int:
    """Return a descriptor of standard input, which is empty from now on."""
    taken = os.dup(0)
    with open(os.devnull, "rb") as null:
        os.dup2(null.fileno(), 0)
    return taken


def open_endpoint(directory: str | None) -> Callable[[], socket.socket]:
    """Return a function that waits for the next connection. Call this before the user's code can read stdin.

    A keeper passes a listening socket as stdin. Without a cluster, the program listens in `directory` instead.
    """
    if directory is None:
        listener = socket.socket(fileno=take_stdin())
        os.register_at_fork(after_in_child=listener.close)
        return lambda: listener.accept()[0]
    path, once = os.path.join(directory, SOCKET_NAME), threading.Semaphore()

    def connect() -> socket.socket:
        once.acquire()
        connected = socket.socket(socket.AF_UNIX)
        connected.connect(path)
        return connected
    return connect


class ActorServer:
    """Runs the calls in order, on the main thread. Other threads receive the next ones meanwhile.

    Calls are numbered, and answers are kept until the program confirms them. After a lost connection, each call
    therefore still runs exactly once.
    """

    def __init__(self, instance: Any, shared: str | None, encode_error: Callable[[BaseException], bytes],
                 after_call: Callable[[], None]) -> None:
        self._instance, self._shared = instance, shared
        self._encode_error, self._after_call = encode_error, after_call
        self._identity = os.urandom(8).hex()
        self._files = tempfile.mkdtemp(prefix="gpulayer-arguments-")
        self._calls: queue.SimpleQueue[tuple[int, bytearray] | None] = queue.SimpleQueue()
        self._send_lock = threading.Lock()
        self._lock = threading.Lock()  # for the rest
        self._connection: Connection | None = None
        self._unconnected_since: float | None = time.monotonic()
        self._last_received = 0
        self._answers: dict[int, tuple[int, int, bytes]] = {}

    def serve(self, accept: Callable[[], socket.socket]) -> None:
        """Return when the program closes the actor, or has been unreachable for an hour."""
        threading.Thread(target=self._accept, args=(accept,), name="gpulayer", daemon=True).start()
        while True:
            try:
                call = self._calls.get(timeout=60)
            except queue.Empty:
                since = self._unconnected_since
                if since is None or time.monotonic() - since < _MAX_UNCONNECTED_SECONDS:
                    continue
                print("gpl: ending the actor, because its program has been unreachable for an hour", file=sys.stderr)
                call = None
            if call is None:
                self._instance = None
                return
            self._run(*call)

    def _run(self, number: int, request: bytearray) -> None:
        began = time.perf_counter()
        try:
            method, record, futures, directories = pickle.loads(request)
            reader = _arguments.Reader([self._files, *(directories if self._shared else ())], futures)
            args, kwargs = reader.arguments(record)
            value = _jobs.completed(getattr(self._instance, method)(*args, **kwargs))
            del args, kwargs
            # A copy, because later calls may change the value before the answer is confirmed.
            kind, data = VALUE, b"".join(_values.result_pieces(value, self._shared))
        except BaseException as error:
            kind, data = RAISED, self._encode_error(error)
        self._after_call()
        microseconds = int((time.perf_counter() - began) * 1e6)
        with self._send_lock:
            with self._lock:
                self._answers[number] = kind, microseconds, data
                connection = self._connection
            if connection:
                with contextlib.suppress(OSError):
                    connection.send(kind, number, microseconds, [data])

    def _accept(self, accept: Callable[[], socket.socket]) -> None:
        while True:
            try:
                connection = Connection(accept())
            except OSError:
                time.sleep(1)
                continue
            threading.Thread(target=self._receive, args=(connection,), name="gpulayer", daemon=True).start()

    def _receive(self, connection: Connection) -> None:
        try:
            head, data = connection.receive()
            if head.kind == HELLO:
                self._greet(connection, head.extra if data.decode() == self._identity else 0)
                while self._take_message(connection):
                    pass
        except (OSError, ValueError, MemoryError, OverflowError):
            pass
        connection.shut_down()
        with self._lock:
            if self._connection is connection:
                self._connection, self._unconnected_since = None, time.monotonic()

    def _greet(self, connection: Connection, last_answered: int) -> None:
        with self._lock:
            earlier, self._connection = self._connection, None
        if earlier:  # The main thread may be blocked in a write to it.
            earlier.shut_down()
        with self._send_lock:
            with self._lock:
                self._connection, self._unconnected_since = connection, None
                missed = [each for each in self._answers.items() if each[0] > last_answered]
                last_received = self._last_received
            hello = {"identity": self._identity, "shares": bool(self._shared), "files": os.listdir(self._files)}
            connection.send(HELLO, last_received, 0, [json.dumps(hello).encode()])
            for number, (kind, microseconds, data) in missed:
                connection.send(kind, number, microseconds, [data])

    def _take_message(self, connection: Connection) -> bool:
        head, data = connection.receive()
        if head.kind in (FILE, DROP):
            path = os.path.join(self._files, os.path.basename(data.decode()))
            with contextlib.suppress(FileNotFoundError):
                os.unlink(path)
            if head.kind == FILE:
                self._store_file(connection, path, head.extra)
        with self._lock:
            if self._connection is not connection:
                return False
            if head.kind in (CALL, RECEIVED):
                for number in [number for number in self._answers if number <= head.extra]:
                    del self._answers[number]
            if head.kind == CALL and head.number > self._last_received:
                self._last_received = head.number
                self._calls.put((head.number, data))
            if head.kind == CLOSE:
                self._calls.put(None)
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
