"""Actors: objects that live on a worker."""
from __future__ import annotations

import atexit
import functools
import gc
import queue
import sys
import weakref
from typing import Any, Callable, Iterable, Iterator, Mapping

from . import _arguments, _functions, _futures, _generators, _pickling, _waits
from ._errors import SerializationError
from ._futures import Future
from ._generators import Stream
from ._method_calls import MethodCall
from ._replicas import Replicas, live

_MAX_REPLICAS = 256
_MAX_RESTARTS = 1000
_MAX_CONCURRENCY = 10_000


class ActorMethod:
    """A method of an actor. Its calls start in the order in which they are made."""

    def __init__(self, handle: Actor, name: str) -> None:
        self._handle, self._replicas, self._name = handle, handle._gpl_replicas, name

    def _call(self, args: Any, kwargs: Mapping[str, Any], answer: Callable[[int, Any], None],
              **how: Any) -> MethodCall:
        writer = _arguments.Writer()
        return MethodCall(self._name, writer.records([(args, kwargs)])[0], writer, answer, **how)

    def __call__(self, /, *args: Any, **kwargs: Any) -> Any:
        raise TypeError(f"{self._replicas.name}.{self._name} runs on a worker. Use .{self._name}.remote(...), "
                        ".submit(...), .map(...) or .stream(...)")

    def remote(self, /, *args: Any, **kwargs: Any) -> Any:
        """Call the method and return its result. Its exceptions are raised here."""
        answers: queue.SimpleQueue[tuple[int, Any]] = queue.SimpleQueue()
        call = self._call(args, kwargs, lambda kind, data: answers.put((kind, data)))
        try:
            self._replicas.add([call])
            _futures.avoid_deadlock(call.writer.futures)
            if _waits.is_nested:
                answer = _waits.get(answers, [_waits.for_method(each.number, call.writer.futures)
                                              for each in self._replicas.all])
            else:
                answer = _waits.get_interruptibly(answers)
            value, error = _futures.outcome_of(*answer)
        except KeyboardInterrupt:
            self._replicas.withdraw([call])
            raise
        if error is None:
            return value
        # A traceback that is kept, as in a notebook, must not keep the actor alive.
        del self
        try:
            raise error
        finally:
            del error

    def submit(self, /, *args: Any, **kwargs: Any) -> Future[Any]:
        """Queue the call and return a Future. It can be cancelled until the call is sent to the actor."""
        future: Future[Any] = Future()
        replicas, callbacks = self._replicas, _futures.callback_queue()
        call = self._call(args, kwargs, future=future,
                          answer=lambda *answer: callbacks.put(functools.partial(_futures.settle, future, *answer)))
        future._belong_to(_waits.for_method((replicas.primary or replicas.all[0]).number, call.writer.futures))
        queued = weakref.ref(call)

        def on_done(done: Any) -> None:
            if done.cancelled():
                replicas.withdraw(list(filter(None, [queued()])))
        replicas.add([call])
        future.add_done_callback(on_done)
        _futures.await_at_exit(future)
        return future

    def stream(self, /, *args: Any, **kwargs: Any) -> Stream[Any]:
        """Call a generator method, plain or async, and return an iterator of its items."""
        return _generators.of_method(self._replicas, self._name, args, kwargs)

    def map(self, *iterables: Iterable[Any], return_exceptions: bool = False,
            timeout: float | None = None, kwargs: Mapping[str, Any] | None = None) -> Iterator[Any]:
        """Queue a call for each element, for all replicas, and return an iterator of the results in input order.

        Closing the iterator or an exception cancels the remaining calls. With `return_exceptions`, exceptions are
        yielded instead of raised. `timeout` is in seconds, for the whole map. Every call gets the keyword
        arguments `kwargs`.
        """
        answers: queue.SimpleQueue[tuple[int, int, Any]] = queue.SimpleQueue()
        unanswered: dict[int, MethodCall] = {}
        replicas = self._replicas

        def answer(index: int, kind: int, data: Any) -> None:
            del unanswered[index]
            answers.put((index, kind, data))

        def jobs_for(index: int) -> list[_waits.JobNumber | None]:
            call = unanswered.get(index)
            return [_waits.for_method(each.number, call.writer.futures if call else ()) for each in replicas.all]
        for index, (args, constants) in enumerate(_arguments.of_map(iterables, kwargs)):
            unanswered[index] = self._call(args, constants, functools.partial(answer, index), is_of_map=True)
        count, calls = len(unanswered), list(unanswered.values())
        replicas.add(calls)
        _futures.avoid_deadlock(future for call in calls for future in call.writer.futures)
        return _functions.MapResults(self._name, count, answers, unanswered,
                                     lambda: replicas.withdraw(list(unanswered.values())), return_exceptions, timeout,
                                     jobs_for)


def _member_of(cls: type, name: str) -> Any:
    """Unlike getattr, this ignores the metaclass and descriptors."""
    return next((vars(each)[name] for each in cls.__mro__ if name in vars(each)), None)


class Actor:
    """A handle to an object on a worker, created by `Class.remote()`. Its attributes are the object's methods.

    The actor ends when the handle is closed, leaves its `with` block or is no longer referenced, or the program exits.
    """

    def __init__(self, cls: type, replicas: Replicas) -> None:
        self._gpl_class, self._gpl_replicas = cls, replicas
        # The collector may run while a lock is held, so another thread does the closing.
        weakref.finalize(self, _futures.callback_queue().put, functools.partial(replicas.close, False)).atexit = False

    def __getattr__(self, name: str) -> Any:
        if name.startswith("_gpl_") or (name.startswith("__") and name != "__call__"):
            raise AttributeError(name)
        # The class's own methods take precedence over those of the handle.
        member = _member_of(self._gpl_class, name)
        if not isinstance(member, _ClassAttribute) and member is not None and callable(getattr(self._gpl_class, name)):
            return ActorMethod(self, name)
        if name in ("remote", "submit", "map", "stream"):
            raise AttributeError(f"name a method of the actor, as in handle.METHOD.{name}(...)")
        if name == "close":
            return self._gpl_replicas.close_and_check
        if name in ("job", "jobs"):
            numbers = [each.number and each.number.wait() for each in self._gpl_replicas.all]
            primary = self._gpl_replicas.primary
            return numbers if name == "jobs" else numbers[self._gpl_replicas.all.index(primary) if primary else 0]
        raise AttributeError(f"the actor {self._gpl_replicas.name} has no method {name!r}. To read an attribute, add "
                             "a method that returns it")

    @property
    def __call__(self) -> Any:
        return self.__getattr__("__call__")

    def __dir__(self) -> Iterable[str]:
        methods = [name for name in dir(self._gpl_class) if callable(getattr(self._gpl_class, name, None))]
        return sorted({"close", "job", "jobs", *(name for name in methods if not name.startswith("_"))})

    def __repr__(self) -> str:
        return f"<gpulayer actor {self._gpl_replicas.name}>"

    def __reduce__(self) -> Any:
        raise SerializationError(f"the handle of the actor {self._gpl_replicas.name} works only in the program that "
                                 "created it. Call the actor there, and pass on the result or its Future")

    def __enter__(self) -> Actor:
        return self

    def __exit__(self, kind: Any, *_: Any) -> None:
        self._gpl_replicas.abort() if kind else self._gpl_replicas.close_and_check()


def _count(options: dict[str, Any], name: str, least: int, most: int) -> int:
    value = options.pop(name, least)
    if isinstance(value, bool) or not hasattr(value, "__index__") or not least <= value <= most:
        raise ValueError(f"{name} must be an integer from {least} to {most}, not {value!r}")
    return int(value)


class ActorClass:
    """Creates actors of one class, with fixed options."""

    def __init__(self, cls: type, options: Mapping[str, Any]) -> None:
        self._class, self._given, self._options = cls, dict(options), dict(options)
        self._replicas = _count(self._options, "replicas", 1, _MAX_REPLICAS)
        self._restarts = _count(self._options, "restarts", 0, _MAX_RESTARTS)
        self._concurrency = _count(self._options, "concurrency", 1, _MAX_CONCURRENCY)
        if "retries" in options:
            raise TypeError("an actor has no retries. Use restarts=N to rebuild it when it dies")

    def __call__(self, /, *args: Any, **kwargs: Any) -> Any:
        """Create an ordinary object in this process."""
        return self._class(*args, **kwargs)

    def options(self, **options: Any) -> ActorClass:
        """Return a copy with these options added or replaced."""
        return ActorClass(self._class, {**self._given, **options})

    def remote(self, /, *args: Any, **kwargs: Any) -> Actor:
        """Start an actor and return its handle once it is constructed, or raise the constructor's exception."""
        if live:  # An actor that only a reference cycle keeps alive may hold the resources that this one needs.
            gc.collect()
        replicas = Replicas(self._class.__qualname__, self._concurrency)
        replicas.start(self._class, self._options, (args, kwargs), self._replicas, self._restarts)
        return Actor(self._class, replicas)


class _ClassAttribute:
    """`remote` or `options` of a decorated class. A subclass inherits it, and starts actors of its own type."""

    def __init__(self, name: str, options: Mapping[str, Any]) -> None:
        self._name, self._options = name, options

    def __get__(self, instance: Any, owner: type) -> Any:
        if instance is not None:
            raise AttributeError(self._name)
        return getattr(ActorClass(owner, self._options), self._name)


class ActorBase:
    """A base class that declares `remote` and `options` to type checkers. mypy ignores what a class decorator adds."""
    __slots__ = ()
    remote, options = _ClassAttribute("remote", {}), _ClassAttribute("options", {})


def actor(cls: Any = None, /, **options: Any) -> Any:
    """Decorate a class so that `Class.remote(...)` creates an instance on a worker.

    `options` are those of `function`, and `replicas`, `restarts` and `concurrency`.
    """
    if cls is None:
        return functools.partial(actor, **options)
    if not isinstance(cls, type):
        raise TypeError(f"gpulayer.actor needs a class, not {cls!r}. For a function, use gpulayer.function")
    factory = ActorClass(cls, options)
    # A class that exists already may be used elsewhere, and is left unchanged.
    if _pickling.is_bound(cls):
        return factory
    free = [name for name in ("remote", "options")
            if not hasattr(cls, name) or isinstance(_member_of(cls, name), _ClassAttribute)]
    if "remote" not in free:
        raise TypeError(f"{cls.__qualname__} defines `remote`, which gpulayer.actor needs. Rename it")
    # The class stays itself, so that isinstance, super() and pickle work as before.
    for name in free:
        setattr(cls, name, _ClassAttribute(name, options))
    return cls


@atexit.register
def _close_all() -> None:
    """After Ctrl-C, `gpl python --serve` cancels them instead."""
    _futures.wait_for_the_rest()
    if not isinstance(getattr(sys, "last_value", None), KeyboardInterrupt):
        for wait in (False, True):
            for replicas in list(live):
                replicas.close(wait)
