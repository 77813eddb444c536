"""Futures, and the results that they hold."""
from __future__ import annotations

import atexit
import concurrent.futures
import contextlib
import functools
import itertools
import os
import queue
import sys
import tempfile
import threading
import time
import weakref
from typing import Any, Callable, Generator, Generic, Iterable, TypeVar

from . import _pickling, _segments, _values, _waits
from ._errors import Error, RemoteError, RemoteTraceback, SerializationError
from ._waits import JobNumber

T = TypeVar("T")
# The kinds of answer. FAILED arises in this process, and has an exception as its data.
FAILED, VALUE, RAISED, LOST = range(-1, 3)
_COLLECTION_SECONDS = 60
_MAX_DOWNLOADS = 8  # at once
_thread = threading.local()


@functools.lru_cache(maxsize=None)
def _download_slots(_pid: int) -> threading.Semaphore:
    return threading.Semaphore(_MAX_DOWNLOADS)


class Stored:
    """A large result that is still on its worker. It is deleted there with the last reference."""
    # For _lineage:
    recipe: Any = None  # if its call allows retries
    replacement: Stored | None = None  # the result of the repeated call, whose number `job` then is
    check: concurrent.futures.Future[None] | None = None
    is_only_here = False  # it was downloaded, and the cluster has lost it

    def __init__(self, link: Any, job: int, has_ended: _waits.Latch, size: int, main_names: list[str]) -> None:
        self.link, self.job, self.main_names, self._has_ended, self._size = link, job, main_names, has_ended, size
        self._lock, self._restoring = threading.Lock(), threading.Lock()
        self._download: concurrent.futures.Future[Any] | None = None
        self._pid = os.getpid()
        weakref.finalize(self, link.release, job).atexit = False

    def download(self) -> concurrent.futures.Future[Any]:
        """Start the download, unless it is in progress or has succeeded."""
        with self._lock:
            download = self._download
            if not download or (download.exception() if download.done() else self._pid != os.getpid()):
                download = self._download = concurrent.futures.Future()
                self._pid = os.getpid()
                download.set_running_or_notify_cancel()
                try:
                    threading.Thread(target=self._fetch, args=(download,), name="gpulayer", daemon=True).start()
                except RuntimeError:  # The program is exiting.
                    self._fetch(download)
            return download

    def is_downloaded(self) -> bool:
        return bool(self._download and self._download.done() and not self._download.exception())

    def restore(self, held: list[Stored] | None = None, recomputes: bool = True) -> None:
        """Return once the job `job` can supply the value, or raise Error. This may wait for a machine or a job."""
        from . import _queries
        with self._restoring:
            place = _queries.Queries(self.job, self.link.cluster).settled("--locate")[0]
            if place["state"] == "available":
                return
            if not recomputes or not self.recipe or not self.recipe.repeats:
                raise Error(f"cannot download the result of job {self.job}: {place['reason']}")
            _queries.report(f"the result of job {self.job} is lost. Computing it again")
            try:
                replacement = self.recipe.run([] if held is None else held, self.job)
            except Exception as error:
                raise Error(f"the result of job {self.job} is lost, and computing it again has failed: "
                            f"{error}") from error
            self.recipe.repeats = max(self.recipe.repeats - 1, 0)
            self.replacement, self.job = replacement, replacement.job

    def _download_into(self, directory: str) -> str:
        from . import _queries
        path, failed_jobs = os.path.join(directory, _values.STORED_PATH), set()
        while True:
            job = self.job
            with _download_slots(os.getpid()):
                problem = _queries.Queries(job, self.link.cluster).download(directory)
            if not problem:
                return path
            if job in failed_jobs:
                raise Error(f"cannot download the result of job {job}: {problem}")
            failed_jobs.add(job)
            self.restore()

    def _fetch(self, download: concurrent.futures.Future[Any]) -> None:
        # The answer arrives shortly before the worker has collected the file.
        self._has_ended.wait(_COLLECTION_SECONDS)
        try:
            with tempfile.TemporaryDirectory(dir=_segments.directory_for(self._size)) as directory:
                value, error = _deserialized(_values.load_file, self._download_into(directory))
        except Exception as failure:
            value, error = None, failure
        download.set_exception(error) if error else download.set_result(value)


def _time_left(began: float, timeout: float | None) -> float | None:
    return None if timeout is None else max(0, began + timeout - time.monotonic())


def _awaited(future: concurrent.futures.Future[T], timeout: float | None) -> concurrent.futures.Future[T]:
    """Return the future, and without a timeout wait until it is done.

    This catches no TimeoutError, because a signal handler may raise one. Only the main thread runs such handlers.
    """
    seconds = _waits.SIGNAL_SECONDS if threading.current_thread() is threading.main_thread() else None
    changed: threading.Condition = vars(future)["_condition"]
    with changed:
        while timeout is None and not future.done():
            changed.wait(seconds)
    return future


class Future(concurrent.futures.Future, Generic[T]):
    """The pending result of one call. It can be awaited, and passed as an argument of another call.

    The call of a function can be cancelled even while it is running.
    """
    _number: JobNumber | None = None

    @property
    def job(self) -> int | None:
        """The job number, or None if no command can reach it. Waits until the cluster has accepted the call."""
        return self._number.wait() if self._number else None

    def _belong_to(self, number: JobNumber | None) -> None:
        self._number = number
        if _waits.is_nested:
            self._waiters = _waits.Waiters(number)

    def _wait_if_unlimited(self, timeout: float | None) -> None:
        if timeout is None and not self.done():
            with _waits.waiting_for([self._number]):
                _awaited(self, timeout)

    def _failure(self) -> BaseException | None:
        """Like `exception`, without a download. Requires a future that is done."""
        return Error("a Future among the arguments was cancelled") if self.cancelled() else super().exception()

    def _stored(self) -> Stored | None:
        value = super().result() if self.done() and not self._failure() else None
        return value if isinstance(value, Stored) else None

    def exception(self, timeout: float | None = None) -> BaseException | None:
        """Agrees with `result`, so it also downloads a result that is still on its worker."""
        began = time.monotonic()
        self._wait_if_unlimited(timeout)
        error, stored = super().exception(timeout), self._stored()
        return _awaited(stored.download(), timeout).exception(_time_left(began, timeout)) if stored else error

    def result(self, timeout: float | None = None) -> T:
        began = time.monotonic()
        self._wait_if_unlimited(timeout)
        value = super().result(timeout)
        if isinstance(value, Stored):
            return _awaited(value.download(), timeout).result(_time_left(began, timeout))
        return value

    def __await__(self) -> Generator[Any, None, T]:
        import asyncio
        # wrap_future(self) would download a stored value on the event loop's thread.
        arrived: concurrent.futures.Future[T] = concurrent.futures.Future()

        def copy(source: concurrent.futures.Future[Any]) -> None:
            stored = source._stored() if isinstance(source, Future) else None
            if stored:
                return stored.download().add_done_callback(copy)
            with contextlib.suppress(concurrent.futures.InvalidStateError):
                if source.cancelled():
                    arrived.cancel()
                elif isinstance(source.exception(), StopIteration):  # asyncio would hang, or take it for a result.
                    error = RuntimeError("the function raised StopIteration")
                    error.__cause__ = source.exception()
                    arrived.set_exception(error)
                elif source.exception():
                    arrived.set_exception(source.exception())
                else:
                    arrived.set_result(source.result())
        arrived.add_done_callback(lambda done: done.cancelled() and self.cancel())
        self.add_done_callback(copy)
        with _waits.awaiting(self._number):
            return (yield from asyncio.wrap_future(arrived).__await__())


def _deserialized(load: Callable[..., Any], *source: Any) -> tuple[Any, BaseException | None]:
    try:
        return load(*source), None
    except Exception as error:
        return None, SerializationError(f"cannot deserialize the result: {error!r}")


class Raised(bytearray):
    """The data of a RAISED answer, with the job that its traceback should name."""

    def __init__(self, job: int, data: bytes) -> None:
        super().__init__(data)
        self.job = job


def exception_in(data: bytes) -> BaseException:
    encoded, _, pickled = data.partition(b"\0")
    text = encoded.decode(errors="replace").rstrip()
    try:
        error = _pickling.loads(pickled)
    except Exception:
        error = None
    if not isinstance(error, Exception):  # The function's SystemExit must not end this program.
        lines = text.rsplit("\n  File ", 1)[-1].split("\n")
        error = RemoteError("\n".join(itertools.dropwhile(lambda line: line.startswith((" ", '"')), lines)))
    error.__cause__ = RemoteTraceback((f"in job {data.job}\n" if isinstance(data, Raised) else "\n") + text)
    return error


def outcome_of(kind: int, data: Any) -> tuple[Any, BaseException | None]:
    """Decode an answer into (value, None) or (None, exception)."""
    if kind == FAILED:
        return None, data
    if kind == LOST:
        return None, Error(data.decode(errors="replace"))
    if kind == RAISED:
        return None, exception_in(data)
    if isinstance(data, Stored):
        return data, None
    if isinstance(data, _segments.Segment):
        return _deserialized(_values.load_file, data.path, data)
    return _deserialized(_values.loads, data)


def settle(future: Future[Any], kind: int, data: Any) -> None:
    value, error = outcome_of(kind, data)
    with contextlib.suppress(concurrent.futures.InvalidStateError):  # It was cancelled meanwhile.
        future.set_result(value) if error is None else future.set_exception(error)


def _start_callback_thread(work: queue.SimpleQueue[Callable[[], object]]) -> None:
    def run() -> None:
        _thread.callbacks = work
        while _thread.callbacks:
            work.get()()
    threading.Thread(target=run, name="gpulayer", daemon=True).start()


@functools.lru_cache(maxsize=None)
def _callback_queue(_pid: int) -> queue.SimpleQueue[Callable[[], object]]:
    work: queue.SimpleQueue[Callable[[], object]] = queue.SimpleQueue()
    _start_callback_thread(work)
    return work


def callback_queue() -> queue.SimpleQueue[Callable[[], object]]:
    """Its tasks run in order, on a thread that reads no connection. A future's callback may therefore submit."""
    return _callback_queue(os.getpid())


def avoid_deadlock(futures: Iterable[Future[Any]]) -> None:
    """Call this before waiting for futures. The callback thread settles them, so another one must replace it."""
    for future in futures:
        while getattr(_thread, "callbacks", None) and not future.done():
            try:
                _start_callback_thread(_thread.callbacks)
                _thread.callbacks = None
            except RuntimeError:  # The program is exiting.
                with contextlib.suppress(queue.Empty):
                    _thread.callbacks.get(timeout=0.05)()


_unsettled: set[Future[Any]] = set()
os.register_at_fork(after_in_child=_unsettled.clear)


def await_at_exit(future: Future[Any]) -> None:
    _unsettled.add(future)
    future.add_done_callback(_unsettled.discard)  # type: ignore[arg-type]


def awaited(future: Future[T], calls: Any) -> Future[T]:
    """Make the program wait for the future at exit, and make its cancellation cancel the job of `calls`."""
    def on_done(done: concurrent.futures.Future[Any]) -> None:
        if done.cancelled():
            calls.cancel()
            done.set_running_or_notify_cancel()
    await_at_exit(future)
    future.add_done_callback(on_done)
    return future


@atexit.register
def wait_for_the_rest() -> None:
    """As with any executor, the program waits for the calls that it has submitted, except after Ctrl-C."""
    uncaught = getattr(sys, "last_value", None)
    if isinstance(uncaught, KeyboardInterrupt):
        return
    try:
        if uncaught and concurrent.futures.wait(list(_unsettled), 2).not_done:
            print("gpl: waiting for the submitted calls before exiting. Press Ctrl-C to cancel them", file=sys.stderr)
        # A batch that is still to be sent adds its job.
        for _ in range(2):
            concurrent.futures.wait(list(_unsettled))
    except KeyboardInterrupt as interrupt:
        sys.last_value = interrupt  # The other exit handlers do not wait either.
