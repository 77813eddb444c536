"""Large serialized values as files, in shared memory where there is room.

A segment never changes while it has its name. Readers map it copy-on-write and hold a shared lock. Allocating memory
takes longer than filling it, so a segment that is no longer needed becomes the spare, which the next writer reuses.
"""
from __future__ import annotations

import atexit
import collections
import contextlib
import fcntl
import itertools
import mmap
import os
import shutil
import socket
import sys
import tempfile
import threading
import time
import weakref
from typing import BinaryIO, Sequence, Union

Piece = Union[bytes, bytearray, memoryview]

MIN_SHARED_BYTES = 1 << 20
_MAX_MAPPINGS = 128  # each holds a file descriptor
_MIN_MAPPED_BYTES = 8 << 20
_MAX_RECENT_BYTES = 2 << 30
_RECENT_SECONDS = 30
_COMPARE_BYTES = 1 << 18


def size_of(pieces: Sequence[Piece]) -> int:
    return sum(map(len, pieces))


def has_room(directory: str, size: int) -> bool:
    """Leaves half of the free space to other programs."""
    space = os.statvfs(directory)
    return size <= space.f_bavail * space.f_frsize // 2


def _take_spare(path: str, size: int) -> BinaryIO | None:
    spare = os.path.join(os.path.dirname(path), "spare")
    try:
        if not size // 2 <= os.stat(spare).st_size <= size * 2:
            return None
        os.rename(spare, path)
    except OSError:
        return None
    file = open(path, "r+b")
    try:
        fcntl.flock(file, fcntl.LOCK_EX | fcntl.LOCK_NB)
        fcntl.flock(file, fcntl.LOCK_UN)
        return file
    except OSError:  # A function has kept the value.
        file.close()
        os.unlink(path)
        return None


def write(path: str, pieces: Sequence[Piece]) -> None:
    """Create a file with this content. Nothing is left after an error."""
    try:
        with _take_spare(path, size_of(pieces)) or open(path, "wb") as file:
            file.writelines(pieces)
            file.truncate()
        os.utime(path, (0, 0))  # Equal values make equal trees.
    except BaseException:
        with contextlib.suppress(OSError):
            os.unlink(path)
        raise


class _Mapping(mmap.mmap):
    owner: object = None


_mappings: weakref.WeakValueDictionary[int, _Mapping] = weakref.WeakValueDictionary()


def contents(file: BinaryIO, owner: object = None) -> memoryview:
    """Return a private, writable view of a segment. `owner` stays alive for as long as the view needs the file."""
    size = os.fstat(file.fileno()).st_size
    if size >= _MIN_MAPPED_BYTES and len(_mappings) < _MAX_MAPPINGS:
        with contextlib.suppress(OSError):
            fcntl.flock(file, fcntl.LOCK_SH)
            mapping = _Mapping(file.fileno(), size, access=mmap.ACCESS_COPY)
            mapping.owner = owner
            _mappings[id(mapping)] = mapping
            return memoryview(mapping)
    copy = bytearray(size)
    file.seek(0)
    file.readinto(copy)  # type: ignore[attr-defined]
    return memoryview(copy)


class Segment:
    """A file of this program. It is deleted with the last reference."""

    def __init__(self, path: str, size: int) -> None:
        self.path, self.size, self.name = path, size, os.path.basename(path)
        self.used_at = time.monotonic()
        weakref.finalize(self, _discard, os.getpid(), path, size).atexit = False
        _store.add(self)

    def equals(self, pieces: Sequence[Piece]) -> bool:
        chunk = bytearray(_COMPARE_BYTES)
        with contextlib.suppress(FileNotFoundError), open(self.path, "rb") as file:
            for view in map(memoryview, pieces):
                for start in range(0, len(view), _COMPARE_BYTES):
                    part = view[start:start + _COMPARE_BYTES]
                    # Unlike a memoryview, a bytearray compares with memcmp.
                    found = chunk if len(part) == len(chunk) else bytearray(len(part))
                    if file.readinto(found) != len(part) or found != part:
                        return False
            return True
        return False


def _discard(pid: int, path: str, size: int) -> None:
    if os.getpid() != pid:
        return
    with contextlib.suppress(OSError):
        if size >= MIN_SHARED_BYTES:
            os.rename(path, os.path.join(os.path.dirname(path), "spare"))
        else:
            os.unlink(path)


class _Store:
    """The directories and segments of this process."""

    def __init__(self) -> None:
        self.lock = threading.RLock()
        self.directories: dict[str, str] = {}  # by their parents
        self.descriptors: list[int] = []
        self.numbers = itertools.count()
        self.by_size: dict[int, collections.deque[weakref.ref[Segment]]] = {}
        self.recent: list[Segment] = []
        self.is_tidying = False

    def directory_in(self, parent: str) -> str:
        with self.lock:
            # systemd-logind empties /dev/shm when a user logs out.
            if not os.path.isdir(self.directories.get(parent, "")):
                # `gpl python --serve` deletes directories with the final name that nobody has locked.
                made = tempfile.mkdtemp(prefix="gpulayer-new-", dir=parent)
                self.descriptors.append(os.open(made, os.O_RDONLY))
                with contextlib.suppress(OSError):
                    fcntl.flock(self.descriptors[-1], fcntl.LOCK_SH)
                name = f"gpulayer-values-{os.getpid()}-{os.urandom(8).hex()}"
                path = self.directories.get(parent) or os.path.join(parent, name)
                os.rename(made, path)
                self.directories[parent] = path
            return self.directories[parent]

    def add(self, segment: Segment) -> None:
        with self.lock:
            if len(self.by_size) >= 1024:
                del self.by_size[next(iter(self.by_size))]
            self.by_size.setdefault(segment.size, collections.deque(maxlen=4)).appendleft(weakref.ref(segment))
            if not self.is_tidying:
                self.is_tidying = True
                with contextlib.suppress(RuntimeError):  # The program is exiting.
                    threading.Thread(target=self._tidy, name="gpulayer", daemon=True).start()

    def find(self, pieces: Sequence[Piece]) -> Segment | None:
        with self.lock:
            candidates = [each() for each in self.by_size.get(size_of(pieces), ())]
        return next((each for each in candidates if each and each.equals(pieces)), None)

    def make_room(self, size: int) -> None:
        """A loop over batches of one size should reuse memory, and not push out the value that is passed with each."""
        with self.lock:
            for old in [each for each in self.recent if each.size == size][:-1]:
                self.recent.remove(old)

    def remember(self, segment: Segment) -> None:
        with self.lock:
            segment.used_at = time.monotonic()
            self.recent = [each for each in self.recent[-15:] if each is not segment]
            while sum(each.size for each in self.recent) > _MAX_RECENT_BYTES:
                del self.recent[0]
            self.recent.append(segment)

    def _tidy(self) -> None:
        while True:
            time.sleep(_RECENT_SECONDS / 3)
            with self.lock:
                self.recent = [each for each in self.recent if time.monotonic() - each.used_at < _RECENT_SECONDS]
                spares = [os.path.join(directory, "spare") for directory in self.directories.values()]
            for spare in spares:
                with contextlib.suppress(OSError):
                    if time.time() - os.stat(spare).st_ctime > _RECENT_SECONDS / 3:
                        os.unlink(spare)


_store = _Store()


def directory_for(size: int = 0) -> str:
    """Return a private directory with room for a segment."""
    with contextlib.suppress(OSError):
        if has_room("/dev/shm", size):
            return _store.directory_in("/dev/shm")
    # Actors put their sockets here. With the long TMPDIR of macOS, the paths could exceed its limit of 103 bytes.
    return _store.directory_in("/tmp" if sys.platform == "darwin" else tempfile.gettempdir())


def new_path(size: int) -> str:
    return os.path.join(directory_for(size), f"v{next(_store.numbers)}")


def store(pieces: Sequence[Piece]) -> Segment:
    """Return a segment with this content. It is an existing one if the value has been passed recently."""
    segment = _store.find(pieces)
    if not segment:
        size = size_of(pieces)
        _store.make_room(size)
        path = new_path(size)
        write(path, pieces)
        segment = Segment(path, size)
    _store.remember(segment)
    return segment


def offer() -> list[str]:
    """Describe where a runner on this machine may put its results."""
    return [socket.gethostname(), directory_for()]


def accept(offered: Sequence[str] | None) -> str | None:
    """Return the directory of the caller's `offer` if the caller is this user, on this machine."""
    with contextlib.suppress(OSError):
        if offered and offered[0] == socket.gethostname() and os.stat(offered[1]).st_uid == os.geteuid():
            return offered[1]
    return None


@atexit.register
def _remove_directories() -> None:
    for directory in _store.directories.values():
        shutil.rmtree(directory, ignore_errors=True)


def _leave_store_to_the_parent() -> None:
    global _store
    for descriptor in _store.descriptors:
        os.close(descriptor)
    _store = _Store()


os.register_at_fork(after_in_child=_leave_store_to_the_parent)
