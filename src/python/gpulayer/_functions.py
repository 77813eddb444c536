"""Functions, and their calls as jobs."""
from __future__ import annotations

import concurrent.futures
import contextlib
import functools
import os
import queue
import sys
import time
import types
from typing import TYPE_CHECKING, Any, Callable, Generic, Iterable, Iterator, Mapping, Sequence, TypeVar

from . import _arguments, _coalescing, _futures, _generators, _jobs, _pickling, _program, _waits
from ._commands import Job
from ._errors import SerializationError
from ._futures import Future
from ._generators import Stream

if TYPE_CHECKING:
    from . import _Integration

T = TypeVar("T")


def _unwrapped(function: Any) -> Any:
    """A wrapper without a name of its own, as an Executor makes, only costs time to pickle."""
    inner = function._function if type(function) is Function else None
    is_plain = isinstance(inner, types.FunctionType) and inner.__qualname__ == getattr(function, "__qualname__", None)
    return inner if is_plain and _pickling.is_bound(inner) else function


def _future_of(function, options, args, kwargs, **extra):
    future, callbacks = Future(), _futures.callback_queue()
    calls = _jobs.submit(_unwrapped(function), options, [(args, kwargs)],
                         lambda _, *answer: callbacks.put(functools.partial(_futures.settle, future, *answer)),
                         pipelines=True, **extra)
    future._belong_to(calls.number)
    # The program's exit also waits for the end of the job, when its output files are announced.
    _futures.awaited(calls.ended, calls)
    future.add_done_callback(lambda done: done.cancelled() and calls.ended.cancel())
    return _futures.awaited(future, calls)


class _Progress:
    """A line on a terminal and in a notebook, once a map has taken a second."""

    def __init__(self, name, count):
        self.name, self.count, self.width = name, count, 0
        self.began = time.monotonic()
        shows = count > 1 and ("ipykernel" in sys.modules or (sys.stderr and sys.stderr.isatty()))
        self.is_in_the_way = shows and sys.stdout and sys.stdout.isatty()  # of what the loop prints
        self.due = self.began + 1 if shows else float("inf")

    def show(self, done):
        now = time.monotonic()
        if now < self.due and (self.width or now < self.began + 1 or not self.is_in_the_way):
            return
        self.due, rate = now + 0.2, done / (now - self.began)
        line = f"{self.name}  [{'=' * (20 * done // self.count) + '>':20.20}] {done}/{self.count}"
        line += f"  {rate:.3g}/s  {(self.count - done) / rate:.0f}s left" if done else ""
        self.width = max(self.width, len(line))
        print("\r" + line.ljust(self.width), end="", file=sys.stderr, flush=True)

    def clear(self):
        if self.width:
            print("\r" + " " * self.width + "\r", end="", file=sys.stderr, flush=True)
        self.width = 0


def _map(function, options, arguments, return_exceptions=False, timeout=None, batch=0):
    if not arguments:
        return iter(())
    answers, began = queue.SimpleQueue(), time.monotonic()
    calls = _jobs.submit(_unwrapped(function), options, arguments, lambda *answer: answers.put(answer), batch=batch)
    results = MapResults(getattr(function, "__name__", "map"), len(arguments), answers, calls.open, calls.cancel,
                         return_exceptions, None if timeout is None else began + timeout - time.monotonic(),
                         lambda _: [calls.number])
    results.ended = _futures.awaited(calls.ended, calls)
    return results


def _in_order(name, count, answers, unanswered, cancel, until, jobs_for):
    early, progress = {}, _Progress(name, count)

    def receive(index):
        wait = None  # It is reported only once it has lasted for a while.
        try:
            while index not in early:
                progress.show(count - len(unanswered))
                try:
                    number, *early[number] = answers.get(timeout=max(0, min(0.25, until - time.monotonic())))
                except queue.Empty:
                    if time.monotonic() >= until:
                        raise concurrent.futures.TimeoutError(f"the map of {name} has timed out") from None
                    if not wait and jobs_for:
                        wait = contextlib.ExitStack()
                        wait.enter_context(_waits.waiting_for(jobs_for(index)))
        finally:
            if wait:
                wait.close()
    try:
        for index in range(count):
            if index not in early:
                receive(index)
            if progress.is_in_the_way:
                progress.clear()
            yield _futures.outcome_of(*early.pop(index))
    finally:
        progress.clear()
        if unanswered:
            cancel()


class MapResults:
    """The iterator of a map. `answers` is a queue of (index, kind, data), and `unanswered` shrinks as they arrive."""
    ended = None  # a future of the job, if the map is one

    def __init__(self, name, count, answers, unanswered, cancel, return_exceptions, timeout, jobs_for):
        until = time.monotonic() + (float("inf") if timeout is None else timeout)
        self.outcomes = _in_order(name, count, answers, unanswered, cancel, until,
                                  jobs_for if timeout is None else None)
        self.cancel, self.return_exceptions = cancel, return_exceptions

    def __iter__(self):
        return self

    def __next__(self):
        value, error = next(self.outcomes)
        if error is None or self.return_exceptions:
            return value if error is None else error
        self.outcomes.close()
        if isinstance(error, StopIteration):  # which would end its caller's loop in silence
            raise RuntimeError("the function raised StopIteration") from error
        raise error

    def close(self):
        self.outcomes.close()
        self.ended.cancel() if self.ended else self.cancel()


class Function(Generic[T]):
    """A function that can also run as a job. Created by the `function` decorator."""

    def __init__(self, function: Callable[..., T], options: Mapping[str, Any]) -> None:
        functools.update_wrapper(self, function, updated=())
        self._function, self._options = function, dict(options)

    def _reduce_for_worker(self) -> Any:
        if _pickling.has_name(self):
            return self.__qualname__  # type: ignore[attr-defined]
        return object.__new__, (Function,), {"_function": self._function, "_options": self._options}

    def __reduce__(self) -> Any:
        """For other libraries, whose worker processes may not have the caller's main module."""
        if not _pickling.is_in_main(self):
            return self._reduce_for_worker()
        if _pickling.has_name(self):
            return _program.reduce_by_name(self.__qualname__)  # type: ignore[attr-defined]
        try:
            return Function, (_BySource(_pickling.dumps(self._function, "the function")), self._options)
        except SerializationError:
            return self.__qualname__ if _pickling.is_bound(self) else self._reduce_for_worker()  # type: ignore[attr-defined]

    def __deepcopy__(self, _: Any) -> Function[T]:
        return self

    def __get__(self, owner: Any, _: Any = None) -> Function[T]:
        return self if owner is None else Function(functools.partial(self, owner), self._options)

    def __call__(self, /, *args: Any, **kwargs: Any) -> T:
        """Call the function locally, in this process."""
        return self._function(*args, **kwargs)

    def options(self, **options: Any) -> Function[T]:
        """Return a copy of this function with these options added or replaced."""
        return Function(self, {**self._options, **options})

    def remote(self, /, *args: Any, **kwargs: Any) -> T:
        """Run the function as a job and return its result. Its exceptions are raised here."""
        return next(_map(self, self._options, [(args, kwargs)]))

    def submit(self, /, *args: Any, **kwargs: Any) -> Future[T]:
        """Submit the call as a job. Returns a Future, or raises the cluster's refusal."""
        shared = self._options.get("coalesce") and _coalescing.submit(self, self._options, (args, kwargs))
        return shared or _future_of(self, self._options, args, kwargs)

    def stream(self, /, *args: Any, **kwargs: Any) -> Stream[Any]:
        """Run a generator function, plain or async, as a job, and return an iterator of its items."""
        return _generators.of_function(self, self._options, args, kwargs)

    def spawn(self, /, *args: Any, **kwargs: Any) -> Job:
        """Submit a call that outlives this program. Any program can read its value with `gpulayer.job(N).result()`."""
        from . import _spawning
        number, cluster = _spawning.spawn(self, self._options, (args, kwargs))
        return Job(number)._through(cluster.peers, cluster.directory)

    def map(self, *iterables: Iterable[Any], return_exceptions: bool = False, timeout: float | None = None,
            chunksize: int = 0, kwargs: Mapping[str, Any] | None = None) -> Iterator[T]:
        """Submit all calls at once and return an iterator of their results, in input order.

        Closing the iterator or an exception cancels the remaining calls. With `return_exceptions`, exceptions are
        yielded instead of raised. `timeout` is in seconds, for the whole map. `chunksize` is the number of calls
        per task; 0 chooses it automatically. Every call gets the keyword arguments `kwargs`.
        """
        return _map(self, self._options, list(_arguments.of_map(iterables, kwargs)), return_exceptions, timeout, chunksize)


class _BySource:
    def __init__(self, data: bytes) -> None:
        self.data = data

    def __reduce__(self) -> Any:
        return _pickling.loads, (self.data,)


_pickling.reducers[Function] = Function._reduce_for_worker


def function(function: Any = None, /, **options: Any) -> Any:
    """Decorate a function so that it can run as a job. `options` are those of gpl call, with _ for -."""
    return Function(function, options) if function is not None else lambda decorated: Function(decorated, options)


class Executor(concurrent.futures.Executor):
    """An executor that runs each call as a job. It takes the same options as `function`."""

    def __init__(self, **options: Any) -> None:
        self._options, self._futures, self._is_open = options, set(), True  # type: ignore[var-annotated]

    def _for(self, fn: Callable[..., T]) -> Function[T]:
        if not self._is_open:
            raise RuntimeError("cannot schedule new futures after shutdown")
        return fn.options(**self._options) if isinstance(fn, Function) else Function(fn, self._options)

    def _await(self, future: Future[T]) -> Future[T]:
        self._futures.add(future)
        future.add_done_callback(self._futures.discard)
        return future

    def submit(self, fn: Callable[..., T], /, *args: Any, **kwargs: Any) -> Future[T]:
        return self._await(self._for(fn).submit(*args, **kwargs))

    def map(self, fn: Callable[..., T], *iterables: Iterable[Any], timeout: float | None = None,
            chunksize: int = 0) -> Iterator[T]:
        values = self._for(fn).map(*iterables, timeout=timeout, chunksize=chunksize)
        if isinstance(values, MapResults):
            self._await(values.ended)
        return values

    def shutdown(self, wait: bool = True, *, cancel_futures: bool = False) -> None:
        self._is_open = False
        for future in list(self._futures) if cancel_futures else ():
            future.cancel()
        if wait:
            concurrent.futures.wait(list(self._futures))

    def __exit__(self, kind: Any, *_: Any) -> None:
        self.shutdown(cancel_futures=kind is KeyboardInterrupt)


def integration(name: str, out: Sequence[str] = ()) -> _Integration:
    """The decorator of an integration: gpl knows what that adds."""
    def decorator(decorated: Any = None, /, *, accelerator: str = "any", **options: Any) -> Any:
        """Like gpulayer.function, but also require a build of this framework that supports `accelerator`.

        `accelerator` is "cuda", "rocm", "mps", "xpu", "any" (any GPU) or "cpu".
        """
        own = options.pop("out", [])
        return function(decorated, **{"integration": name, "gpu": accelerator != "cpu" and accelerator,
                                      "out": [*out, *([own] if isinstance(own, str) else own)], **options})
    return decorator  # type: ignore[return-value]


def accelerator() -> str | None:
    """The kind that this job was given, "cpu" for none; None outside of a job."""
    given = os.environ.get("GPL_GPUS")
    return None if given is None else given.partition(":")[0] or "cpu"
