"""The messages between a program and its actor (gpl-protocol(7), FUNCTIONS)."""
from __future__ import annotations

import select
import socket
import struct
from typing import NamedTuple, Sequence

from ._segments import Piece, size_of

# An answer has the kind VALUE or RAISED of a function's.
HELLO, CALL, FILE, DROP, RECEIVED, CLOSE = range(8, 14)
SOCKET_NAME = "actor"
_HEAD = struct.Struct("<QQQQ")
_MAX_JOINED_BYTES = 64 << 10


class Head(NamedTuple):
    kind: int
    number: int
    extra: int
    size: int


class Connection:
    """One thread at a time may send, and one may receive. A broken connection raises OSError."""

    def __init__(self, connected: socket.socket) -> None:
        connected.settimeout(None)
        self._socket, self._input = connected, connected.makefile("rb")

    def send(self, kind: int, number: int = 0, extra: int = 0, pieces: Sequence[Piece] = ()) -> None:
        size = size_of(pieces)
        parts = [_HEAD.pack(kind, number, extra, size), *pieces]
        for part in [b"".join(parts)] if size <= _MAX_JOINED_BYTES else parts:
            self._socket.sendall(part, getattr(socket, "MSG_NOSIGNAL", 0))

    def send_file(self, name: str, path: str, size: int) -> None:
        self.send(FILE, extra=size, pieces=[name.encode()])
        with open(path, "rb") as file:
            self._socket.sendfile(file)

    def is_readable(self, timeout: float) -> bool:
        """Requires that nothing has been received yet."""
        poll = select.poll()
        poll.register(self._socket, select.POLLIN)
        return bool(poll.poll(timeout * 1000))

    def read(self, size: int) -> bytearray:
        data = bytearray(size)
        if size and self._input.readinto(data) != size:
            raise ConnectionError("the connection was closed")
        return data

    def receive(self) -> tuple[Head, bytearray]:
        head = Head(*_HEAD.unpack(self.read(_HEAD.size)))
        return head, self.read(head.size)

    def shut_down(self) -> None:
        """Wake the threads that use the connection. Its descriptor is closed with the last reference."""
        try:
            self._socket.shutdown(socket.SHUT_RDWR)
        except OSError:
            pass

    def __del__(self) -> None:
        self._input.close()
        self._socket.close()
