"""Large values of a call with `stream=True`, which pass between the two programs (gpl-protocol(7), FUNCTIONS).

The runner makes requests through a tunnel to the caller. If the tunnel breaks, gpl opens another, and the transfer
continues where it stopped.
"""
from __future__ import annotations

import contextlib
import functools
import mmap
import os
import selectors
import socket
import struct
import tempfile
import threading
import time
import weakref
from typing import Callable, Mapping, Sequence

from . import _segments
from ._actor_messages import SOCKET_NAME
from ._errors import Error
from ._segments import Piece

STREAMED = b"T"  # the first byte of a result's answer; its name follows
_GET, _PUT = b"G", b"P"
_REQUEST = struct.Struct("<c32s32sQ")  # the kind, the call's token, the value's name, and an offset or the size
_NUMBER = struct.Struct("<Q")
_STALL_SECONDS = 60
_ARGUMENT_PATIENCE_SECONDS = 600
_RESULT_PATIENCE_SECONDS = 60


def _allocate(size: int) -> memoryview:
    memory = mmap.mmap(-1, size, flags=mmap.MAP_PRIVATE)
    with contextlib.suppress(AttributeError, OSError):
        memory.madvise(mmap.MADV_HUGEPAGE)
    return memoryview(memory)


class _Incoming:
    def __init__(self, size: int) -> None:
        self.view, self.received = _allocate(size), 0

    def receive(self, connection: socket.socket) -> None:
        while self.received < len(self.view):
            count = connection.recv_into(self.view[self.received:])
            if not count:
                raise ConnectionError("the connection was closed")
            self.received += count


def _receive(connection: socket.socket, size: int) -> bytes:
    data = b""
    while len(data) < size:
        more = connection.recv(size - len(data))
        if not more:
            raise ConnectionError("the connection was closed")
        data += more
    return data


class Offer:
    """The caller's side of one call. Its token is the runner's only key to the values."""

    def __init__(self, arguments: Mapping[str, _segments.Segment]) -> None:
        self.token, self._arguments = os.urandom(16).hex(), arguments
        self._results: dict[str, _Incoming] = {}
        self._lock = threading.Lock()
        server = _server(os.getpid())
        server.offers[self.token] = self
        self.directory = server.directory()

    def take_result(self, name: str) -> memoryview | bytes:
        result = self._results.pop(name, None)
        return result.view if result and result.received == len(result.view) else b""  # Loading that fails.

    def serve(self, connection: socket.socket, kind: bytes, name: str, number: int) -> None:
        if kind == _GET:
            return self._send_argument(connection, name, number)
        with self._lock:  # The connection before this one may still be delivering.
            if name not in self._results:
                self._results = {name: _Incoming(number)}  # An earlier attempt's is of no use.
            result = self._results[name]
            connection.sendall(_NUMBER.pack(result.received))
            result.receive(connection)
            connection.sendall(_NUMBER.pack(result.received))

    def _send_argument(self, connection: socket.socket, name: str, offset: int) -> None:
        try:
            file = open(self._arguments[name].path, "rb")
        except (KeyError, OSError):
            return connection.sendall(_NUMBER.pack(0))
        with file:
            connection.sendall(_NUMBER.pack(self._arguments[name].size))
            connection.sendfile(file, offset)


class _Server:
    """The socket to which `gpl python --serve` connects this program's tunnels."""

    def __init__(self) -> None:
        self.offers: weakref.WeakValueDictionary[str, Offer] = weakref.WeakValueDictionary()
        self._directory, self._lock = "", threading.Lock()

    def directory(self) -> str:
        with self._lock:
            if not os.path.isdir(self._directory):  # A logout can empty /dev/shm.
                directory, listener = tempfile.mkdtemp(dir=_segments.directory_for()), socket.socket(socket.AF_UNIX)
                try:
                    listener.bind(os.path.join(directory, SOCKET_NAME))
                except OSError as error:
                    listener.close()
                    raise Error(f"cannot create a socket in {directory} for stream=True: {error}") from None
                listener.listen(socket.SOMAXCONN)
                threading.Thread(target=self._accept, args=(listener,), name="gpulayer", daemon=True).start()
                self._directory = directory
            return self._directory

    def _accept(self, listener: socket.socket) -> None:
        """An exiting program waits for its calls, but cannot start threads. This one then serves them in turn."""
        selector = selectors.DefaultSelector()
        selector.register(listener, selectors.EVENT_READ)
        while True:
            for key, _ in selector.select():
                if key.data is None:
                    self._take_connection(listener, selector)
                elif not self._serve_request(key.data):
                    selector.unregister(key.data)
                    key.data.close()

    def _take_connection(self, listener: socket.socket, selector: selectors.BaseSelector) -> None:
        try:
            connection = listener.accept()[0]
        except OSError:  # There are no descriptors left.
            return time.sleep(0.1)
        connection.settimeout(None)
        try:
            threading.Thread(target=self._serve, args=(connection,), name="gpulayer", daemon=True).start()
        except RuntimeError:
            selector.register(connection, selectors.EVENT_READ, connection)

    def _serve(self, connection: socket.socket) -> None:
        with connection:
            while self._serve_request(connection):
                pass

    def _serve_request(self, connection: socket.socket) -> bool:
        with contextlib.suppress(OSError, KeyError, ValueError, OverflowError):
            kind, token, name, number = _REQUEST.unpack(_receive(connection, _REQUEST.size))
            self.offers[token.decode()].serve(connection, kind, name.rstrip(b"\0").decode(), number)
            return True
        return False


@functools.lru_cache(maxsize=None)
def _server(_pid: int) -> _Server:
    return _Server()


class CallerLink:
    """The runner's side of one call. `ask_for_tunnel` makes the caller connect to `listener`."""

    def __init__(self, listener: int, token: str, ask_for_tunnel: Callable[[], None]) -> None:
        self._listener, self._token, self._ask_for_tunnel = socket.socket(fileno=listener), token, ask_for_tunnel
        self._connection: socket.socket | None = None

    def close(self) -> None:
        self._disconnect()
        self._listener.close()

    def _disconnect(self) -> None:
        if self._connection:
            self._connection.close()
        self._connection = None

    def _converse(self, patience: float, exchange: Callable[[socket.socket], None],
                  progress: Callable[[], int]) -> bool:
        """Repeat the exchange until it succeeds, or has made no progress for `patience` seconds."""
        if not self._connection:
            self._ask_for_tunnel()
        deadline, done = time.monotonic() + patience, progress()
        while time.monotonic() < deadline:
            try:
                if not self._connection:
                    self._listener.settimeout(1)
                    self._connection = self._listener.accept()[0]
                    self._connection.settimeout(_STALL_SECONDS)
                exchange(self._connection)
                return True
            except OSError:
                self._disconnect()
            if progress() > done:
                deadline, done = time.monotonic() + patience, progress()
        return False

    def _request(self, connection: socket.socket, kind: bytes, name: str, number: int) -> int:
        connection.sendall(_REQUEST.pack(kind, self._token.encode(), name.encode(), number))
        return int(_NUMBER.unpack(_receive(connection, _NUMBER.size))[0])

    def get(self, name: str) -> memoryview:
        found: list[_Incoming] = []

        def received() -> int:
            return found[0].received if found else 0

        def exchange(connection: socket.socket) -> None:
            size = self._request(connection, _GET, name, received())
            if not size:
                raise Error("a large argument is no longer available in the program that made the call")
            try:
                found[:] = found or [_Incoming(size)]
            except OSError as error:
                raise MemoryError(f"cannot allocate {size / 1e6:.0f} MB for an argument: {error}") from None
            found[0].receive(connection)
        if not self._converse(_ARGUMENT_PATIENCE_SECONDS, exchange, received):
            raise Error(f"cannot receive a large argument: the program that made the call has been out of reach for "
                        f"{_ARGUMENT_PATIENCE_SECONDS // 60} minutes")
        return found[0].view

    def put(self, pieces: Sequence[Piece]) -> bytes | None:
        """Return the answer that stands for the result, or None if the caller is out of reach."""
        name, size, confirmed = os.urandom(8).hex(), _segments.size_of(pieces), 0

        def exchange(connection: socket.socket) -> None:
            nonlocal confirmed
            skipped = confirmed = self._request(connection, _PUT, name, size)
            for view in map(memoryview, pieces):
                rest, skipped = view[skipped:], max(0, skipped - len(view))
                while rest:  # The time limit of sendall would be for the whole piece.
                    rest = rest[connection.send(rest):]
            _receive(connection, _NUMBER.size)
        was_received = self._converse(_RESULT_PATIENCE_SECONDS, exchange, lambda: confirmed)
        return STREAMED + name.encode() if was_received else None
