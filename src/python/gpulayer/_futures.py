"""Futures, and the results that they hold."""
from __future__ import annotations

import concurrent.futures
import contextlib
import functools
import itertools
import os
import queue
import shutil
import tempfile
import threading
import time
import weakref
from typing import Any, Callable, Generator, Generic, TypeVar

from . import _pickling, _segments, _values
from ._errors import Error, RemoteError, RemoteTraceback, SerializationError

T = TypeVar("T")
# The kinds of answer. FAILED arises in this process, and has an exception as its data.
FAILED, VALUE, RAISED, LOST = range(-1, 3)


class JobNumber:
    """Becomes known when the cluster has accepted the job, or never will."""

    def __init__(self) -> None:
        self.value: int | None = None
        self.known = threading.Event()

    def wait(self) -> int | None:
        self.known.wait()
        return self.value


class Stored:
    """A large result that is still on its worker. It is deleted there with the last reference."""

    def __init__(self, link: Any, job: int, size: int, main_names: list[str]) -> None:
        self.link, self.job, self.main_names, self._size = link, job, main_names, size
        self._lock = threading.Lock()
        self._download: tuple[str, concurrent.futures.Future[str]] | None = None
        self._outcome: tuple[Any, BaseException | None] | None = None
        weakref.finalize(self, link.release, job).atexit = False

    def load(self, timeout: float | None = None) -> Any:
        """Download the value, once. After a timeout or an error, a later call tries again."""
        with self._lock:
            if not self._outcome and not self._download:
                directory = tempfile.mkdtemp(dir=_segments.directory_for(self._size))
                self._download = directory, self.link.download(self.job, directory)
            download = self._download
        if download:
            problem = download[1].result(timeout)
            with self._lock:
                if self._download is download:
                    self._download = None
                    self._take(download[0], problem)
            if problem:
                raise Error(f"cannot download the result of job {self.job}: {problem}")
        assert self._outcome
        if self._outcome[1]:
            raise self._outcome[1]
        return self._outcome[0]

    def _take(self, directory: str, problem: str) -> None:
        try:
            if not problem:
                self._outcome = _deserialized(_values.load_file, os.path.join(directory, _values.STORED_PATH))
        finally:
            shutil.rmtree(directory, ignore_errors=True)


class Future(concurrent.futures.Future, Generic[T]):
    """The pending result of one call. It can be awaited, and passed as an argument of another call.

    The call of a function can be cancelled even while it is running.
    """
    _number: JobNumber | None = None
    _is_awaited = False

    @property
    def job(self) -> int | None:
        """The job number, or None without a cluster. Waits until the cluster has accepted the call."""
        return self._number.wait() if self._number else None

    def _stored(self) -> Stored | None:
        value = super().result() if self.done() and not self.cancelled() and not self.exception() else None
        return value if isinstance(value, Stored) else None

    def result(self, timeout: float | None = None) -> T:
        began = time.monotonic()
        value = super().result(timeout)
        if isinstance(value, Stored):
            return value.load(None if timeout is None else max(0, began + timeout - time.monotonic()))
        return value

    def __await__(self) -> Generator[Any, None, T]:
        import asyncio
        self._is_awaited = True
        if self._stored():  # A download must not block the event loop.
            return asyncio.get_running_loop().run_in_executor(None, self.result).__await__()
        return asyncio.wrap_future(self).__await__()


def _deserialized(load: Callable[..., Any], *source: Any) -> tuple[Any, BaseException | None]:
    try:
        return load(*source), None
    except Exception as error:
        return None, SerializationError(f"cannot deserialize the result: {error!r}")


def _exception_in(data: bytes) -> BaseException:
    encoded, _, pickled = data.partition(b"\0")
    text = encoded.decode(errors="replace").rstrip()
    try:
        error = _pickling.loads(pickled)
    except Exception:
        error = None
    if not isinstance(error, Exception):  # The function's SystemExit must not end this program.
        lines = text.rsplit("\n  File ", 1)[-1].split("\n")
        error = RemoteError("\n".join(itertools.dropwhile(lambda line: line.startswith((" ", '"')), lines)))
    error.__cause__ = RemoteTraceback("\n" + text)
    return error


def outcome_of(kind: int, data: Any) -> tuple[Any, BaseException | None]:
    """Decode an answer into (value, None) or (None, exception)."""
    if kind == FAILED:
        return None, data
    if kind == LOST:
        return None, Error(data.decode(errors="replace"))
    if kind == RAISED:
        return None, _exception_in(data)
    if isinstance(data, Stored):
        return data, None
    if isinstance(data, _segments.Segment):
        return _deserialized(_values.load_file, data.path, data)
    return _deserialized(_values.loads, data)


def settle(future: Future[Any], kind: int, data: Any) -> None:
    value, error = outcome_of(kind, data)
    if isinstance(value, Stored) and future._is_awaited:
        with contextlib.suppress(Error):  # `result` raises it.
            value.load()
    with contextlib.suppress(concurrent.futures.InvalidStateError):  # It was cancelled meanwhile.
        future.set_result(value) if error is None else future.set_exception(error)


@functools.lru_cache(maxsize=None)
def _callback_queue(_pid: int) -> queue.SimpleQueue[Callable[[], object]]:
    work: queue.SimpleQueue[Callable[[], object]] = queue.SimpleQueue()

    def run() -> None:
        while True:
            work.get()()
    threading.Thread(target=run, name="gpulayer", daemon=True).start()
    return work


def callback_queue() -> queue.SimpleQueue[Callable[[], object]]:
    """Its tasks run in order, on a thread that reads no connection. A future's callback may therefore submit."""
    return _callback_queue(os.getpid())
