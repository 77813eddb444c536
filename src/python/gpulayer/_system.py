"""The parts of a warm interpreter that depend on the operating system."""
from __future__ import annotations

import array
import contextlib
import fcntl
import os
import socket
import sys
from typing import AbstractSet

_MAX_PACKET_BYTES = 1 << 16
_LENGTH_BYTES = 4
_DESCRIPTORS = "/dev/fd" if sys.platform == "darwin" else "/proc/self/fd"
_F_GETPATH = 50  # macOS; fcntl has the name only since Python 3.9
_F_SETPIPE_SZ = 1031  # Linux; likewise since 3.10
_WIDE_PIPE_BYTES = 1 << 20


class KeeperSocket(socket.socket):
    """One end of gpl/posix/packet_socket.h. On a stream socket, each packet follows its length."""

    def __init__(self, fileno: int) -> None:
        super().__init__(fileno=fileno)
        self.is_stream = self.type == socket.SOCK_STREAM
        self._header_bytes = _LENGTH_BYTES if self.is_stream else 0

    def peek_packet(self, size: int) -> bytes:
        """Wait for a packet and return its first bytes, or b"" if the keeper has closed the socket."""
        return self.recv(self._header_bytes + size, socket.MSG_PEEK)[self._header_bytes:]

    def receive_packet(self, descriptor_count: int) -> tuple[bytes, list[int]]:
        descriptors = array.array("i")
        packet, rights, _, _ = self.recvmsg(self._header_bytes or _MAX_PACKET_BYTES,
                                            socket.CMSG_SPACE(descriptor_count * descriptors.itemsize),
                                            getattr(socket, "MSG_CMSG_CLOEXEC", 0))
        descriptors.frombytes(rights[0][2])
        if self._header_bytes:
            for descriptor in descriptors:
                os.set_inheritable(descriptor, False)
            packet = self.recv(int.from_bytes(packet, sys.byteorder), socket.MSG_WAITALL)
        return packet, descriptors.tolist()

    def send_packet(self, packet: bytes) -> None:
        self.sendall(len(packet).to_bytes(_LENGTH_BYTES, sys.byteorder)[:self._header_bytes] + packet)


def widen_pipe(descriptor: int, size: int) -> None:
    """Prepare for writing this many bytes. With the usual 64 KiB, a large value wakes the reader thousands of times."""
    if size >= 8 * _WIDE_PIPE_BYTES and sys.platform == "linux":
        with contextlib.suppress(OSError):  # It is no pipe, or the user's limit is reached.
            fcntl.fcntl(descriptor, _F_SETPIPE_SZ, _WIDE_PIPE_BYTES)


def has_child_processes(keeper: KeeperSocket) -> bool:
    """With the Linux back end, this includes the orphans that the guard has adopted."""
    with contextlib.suppress(ChildProcessError):
        if hasattr(os, "waitid"):
            os.waitid(os.P_ALL, 0, os.WEXITED | os.WNOHANG | os.WNOWAIT)
        else:  # macOS before Python 3.13
            os.waitpid(-1, os.WNOHANG)
        return True
    if keeper.is_stream:
        return False
    try:
        of_guard = os.open("/proc/{0}/task/{0}/children".format(os.getppid()), os.O_RDONLY)
        try:
            return len(os.read(of_guard, 64).split()) > 1
        finally:
            os.close(of_guard)
    except OSError:
        return False


def _path_of(descriptor: int) -> str:
    if sys.platform == "darwin":
        return os.fsdecode(fcntl.fcntl(descriptor, _F_GETPATH, bytes(1024)).partition(b"\0")[0])
    return os.readlink(f"/proc/self/fd/{descriptor}")


def unchanged_streams(*originals: int) -> list[int]:
    """Return the standard descriptors that are still copies of these three."""
    try:
        return [stream for stream, original in enumerate(originals) if os.path.sameopenfile(stream, original)]
    except OSError:
        return []


def writes_below(directory: str, own: AbstractSet[int]) -> bool:
    """Return whether this process has a file below the directory open for writing, apart from `own`."""
    try:
        # Since Linux 6.2, the size is the number of descriptors.
        if sys.platform == "linux" and os.stat(_DESCRIPTORS).st_size == len(own):
            return False
        names = os.listdir(_DESCRIPTORS)
    except FileNotFoundError:
        return False
    for descriptor in map(int, names):
        try:
            if (descriptor not in own and fcntl.fcntl(descriptor, fcntl.F_GETFL) & os.O_ACCMODE and
                    _path_of(descriptor).startswith(directory)):
                return True
        except OSError:  # The descriptor of the listing itself is closed by now.
            pass
    return False
