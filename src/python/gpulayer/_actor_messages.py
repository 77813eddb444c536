"""The messages between a program and its actor (gpl-protocol(7), FUNCTIONS)."""
from __future__ import annotations

import io
import select
import socket
import struct
from typing import Tuple, Union, cast

# An answer has the kind VALUE or RAISED of a function's, or STOPPED.
HELLO, CALL, FILE, DROP, RECEIVED, CLOSE, STREAM, ITEM, CREDIT, STOP, STOPPED = range(8, 19)
# A generator pauses while its unread items weigh this much. An item weighs its size in bytes, or the minimum.
WINDOW = 16 << 20
MIN_ITEM_WEIGHT = WINDOW // 256
SOCKET_NAME = "actor"
_HEAD = struct.Struct("<QQQQ")
_MAX_JOINED_BYTES = 64 << 10
_SEND_FLAGS = getattr(socket, "MSG_NOSIGNAL", 0)

Message = Tuple[int, int, int, bytearray]  # the kind, the number, the extra number and the data
Outgoing = Tuple[int, int, int, Union[bytes, bytearray]]


class Connection:
    """One thread at a time may send, and one may receive. A broken connection raises OSError."""

    def __init__(self, connected: socket.socket) -> None:
        connected.settimeout(None)
        self._socket, self._input = connected, cast(io.BufferedReader, connected.makefile("rb", _MAX_JOINED_BYTES))

    def send(self, *messages: Outgoing) -> None:
        """Small messages share a system call."""
        joined = bytearray()
        for kind, number, extra, data in messages:
            joined += _HEAD.pack(kind, number, extra, len(data))
            if len(data) <= _MAX_JOINED_BYTES:
                joined += data
                continue
            self._socket.sendall(joined, _SEND_FLAGS)
            self._socket.sendall(data, _SEND_FLAGS)
            joined.clear()
        if joined:
            self._socket.sendall(joined, _SEND_FLAGS)

    def send_file(self, name: str, path: str, size: int) -> None:
        self.send((FILE, 0, size, name.encode()))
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

    def receive(self) -> Message:
        kind, number, extra, size = _HEAD.unpack(self.read(_HEAD.size))
        return kind, number, extra, self.read(size)

    def receive_batch(self) -> list[Message]:
        """Wait for a message, and return it with those that have arrived too. A FILE message is returned alone."""
        arrived, start = bytearray(self._input.peek()), 0
        messages = []
        while start + _HEAD.size <= len(arrived):
            kind, number, extra, size = _HEAD.unpack_from(arrived, start)
            end = start + _HEAD.size + size
            if end > len(arrived) or kind == FILE:
                break
            messages.append((kind, number, extra, arrived[end - size:end]))
            start = end
        self._input.read(start)
        return messages or [self.receive()]

    def shut_down(self) -> None:
        """Wake the threads that use the connection. Its descriptor is closed with the last reference."""
        try:
            self._socket.shutdown(socket.SHUT_RDWR)
        except OSError:
            pass

    def __del__(self) -> None:
        self._input.close()
        self._socket.close()
