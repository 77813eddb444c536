"""The arguments of calls, on their way from the caller to the runner.

A *part* is one serialized value: its bytes, or the name of a file if it is large.
"""
from __future__ import annotations

import concurrent.futures
import itertools
import operator
import os
import pickle
import sys
from typing import Any, Callable, Dict, Iterator, Mapping, NoReturn, Sequence, Union

from . import _pickling, _segments, _values
from ._errors import Error, SerializationError
from ._futures import Future, Stored, avoid_deadlock

Part = Union[bytes, str]

_MAX_INLINE_BYTES = 64 << 10
_MAX_REPEATED_BYTES = 4 << 10  # A larger constant of a map gets a file.
_MAX_STORED_INPUTS = 100  # of one job


def _refuse_local_trial(trial: Any) -> None:
    storage = getattr(trial.storage, "_backend", trial.storage)
    backend = type(getattr(trial.storage, "_backend", None)).__name__
    is_local = str(getattr(storage, "url", "")).startswith("sqlite") or backend.startswith("JournalFile")
    if is_local or type(storage).__name__ == "InMemoryStorage":
        raise SerializationError("a remote call would get a copy of the Optuna trial, so the study would not see the "
                                 "parameters that it suggests. Call trial.suggest_*() in a local objective and pass "
                                 "the values: `def objective(trial): return train.remote(trial.suggest_float(...))`")


def _raise(error: BaseException) -> NoReturn:
    raise error


class _Raises:
    def __init__(self, error: BaseException) -> None:
        self.error = error

    def __reduce__(self) -> Any:
        return _raise, (self.error if _pickling.dumps_exception(self.error) else Error(repr(self.error)),)


class _Reduced:
    """Is pickled as the given result of `__reduce__`."""

    def __init__(self, *reduced: Any) -> None:
        self.reduced = reduced

    def __reduce__(self) -> Any:
        return self.reduced


def _are_independent(parts: Mapping[Any, tuple[Part, Mapping[int, Any]]]) -> bool:
    return all(one[1].keys().isdisjoint(other[1].keys()) for one, other in itertools.combinations(parts.values(), 2))


class Constants(Dict[str, Any]):
    """The keyword arguments of all calls of a map, serialized once. A Writer takes them as a call's kwargs."""

    def __init__(self, kwargs: Mapping[str, Any]) -> None:
        if not isinstance(kwargs, Mapping) or not all(isinstance(name, str) for name in kwargs):
            raise TypeError("kwargs must be a dict whose keys are parameter names")
        super().__init__(kwargs)
        self.writer = Writer(max_inline_bytes=_MAX_REPEATED_BYTES)
        parts = {name: self.writer._part(value, f"argument {name!r}", True) for name, value in self.items()}
        self.parts = {name: part for name, (part, _) in parts.items()}
        self.mutable = {key: thing for _, mutable in parts.values() for key, thing in mutable.items()}
        self.joined: Part | None = None  # all of them, if they refer to each other
        if not _are_independent(parts):
            self.writer.segments.clear()
            self.joined = self.writer._part(dict(self), "the arguments")[0]


def of_map(iterables: Sequence[Any], kwargs: Mapping[str, Any] | None) -> Iterator[tuple[Any, Mapping[str, Any]]]:
    """Return the positional and keyword arguments of each call."""
    return zip(zip(*iterables), itertools.repeat({} if kwargs is None else Constants(kwargs)))


class Writer:
    """Serializes the arguments of one job, or of one use of an actor's method. It owns their files.

    Without `packs`, the records are plain pickles, and it waits for each Future among the arguments.
    """

    def __init__(self, packs: bool = True, max_inline_bytes: int = _MAX_INLINE_BYTES) -> None:
        self._packs, self._max_inline_bytes = packs, max_inline_bytes
        self._large: dict[int, tuple[str, Mapping[int, Any], Any]] = {}  # by the value's id
        self._positions: dict[int, int] = {}  # in `futures`, by id
        self.segments: dict[str, _segments.Segment] = {}  # by name
        self.futures: list[Future[Any]] = []
        self.stored: list[Stored] = []
        self.used: set[Any] = set()  # the functions and classes in the arguments

    def _reduce(self, thing: Any) -> Any:
        if isinstance(thing, Future):
            if not self._packs:
                avoid_deadlock([thing])
                return tuple.__getitem__, ((thing.result(),), 0)
            if self._positions.setdefault(id(thing), len(self.futures)) == len(self.futures):
                self.futures.append(thing)
            return _value_of_future, (self._positions[id(thing)],)
        if type(thing).__name__ == "Trial" and type(thing).__module__.startswith("optuna."):
            _refuse_local_trial(thing)
        return NotImplemented

    def _part(self, value: Any, what: str, has_company: bool = False) -> tuple[Part, Mapping[int, Any]]:
        """Also returns the objects in it that another argument might share, by id."""
        if scalar := _values.scalar_pickle(value):
            return scalar, {}
        if id(value) not in self._large:
            serialized = _values.Serialized(value, what, self._packs, reduce=self._reduce, finds_mutable=has_company)
            self.used |= serialized.used
            if serialized.size < self._max_inline_bytes:
                return b"".join(serialized.pieces), serialized.mutable
            try:
                segment = _segments.store(serialized.pieces)
            except OSError as error:
                raise SerializationError(f"cannot store {what} ({serialized.size / 1e6:.0f} MB): {error}. Set TMPDIR "
                                         "to a directory with more room") from None
            self.segments[segment.name] = segment
            self._large[id(value)] = (segment.name, serialized.mutable, value)
        return self._large[id(value)][:2]

    def records(self, calls: Sequence[tuple[Sequence[Any], Mapping[str, Any]]]) -> list[bytes]:
        """Serialize the positional and keyword arguments of each call."""
        try:
            return [self._record(*each) for each in calls]
        finally:
            self._large.clear()

    def _record_with(self, constants: Constants, values: dict[int | str, Any]) -> bytes | None:
        """Return None if an input shares an object with them. All calls of a Writer must have the same constants."""
        shared = constants.writer
        if not self.futures:
            self.futures, self._positions = list(shared.futures), dict(shared._positions)
        parts = {name: self._part(value, f"argument {name!r}", True) for name, value in values.items()}
        if not _are_independent({**parts, "": (b"", constants.mutable)}):
            return None
        self.segments.update(shared.segments)
        self.used |= shared.used
        if constants.joined is None:
            return pickle.dumps({**{name: part for name, (part, _) in parts.items()}, **constants.parts},
                                _pickling.PROTOCOL)

        # This loads the constants' dict and adds the inputs to it.
        def loaded(part: Part, *rest: Any) -> _Reduced:
            return _Reduced(operator.methodcaller("_load", part), (_Reduced(getattr, (Reader, "current")),), *rest)
        merged = loaded(constants.joined, None, None, ((name, loaded(part)) for name, (part, _) in parts.items()))
        return pickle.dumps(pickle.dumps(merged, _pickling.PROTOCOL), _pickling.PROTOCOL)

    def _record(self, args: Sequence[Any], kwargs: Mapping[str, Any]) -> bytes:
        values: dict[int | str, Any] = dict(enumerate(args, 1))
        if isinstance(kwargs, Constants) and self._packs and (record := self._record_with(kwargs, values)):
            return record
        values.update(kwargs.items())
        parts = {name: self._part(value, f"argument {name!r}", len(values) > 1) for name, value in values.items()}
        if _are_independent(parts):
            return pickle.dumps({name: part for name, (part, _) in parts.items()}, _pickling.PROTOCOL)
        # A model and its optimizer, for example, must stay connected.
        return pickle.dumps(self._part(values, "the arguments")[0], _pickling.PROTOCOL)

    def resolve_futures(self, takes_stored: Callable[[Stored], bool]) -> list[list[str]]:
        """Wait for the futures, and return a JSON entry for each: a part in hex or by name, and a stored value's job.

        A failed future raises its exception in the calls that use it.
        """
        entries = []
        for future in self.futures:
            concurrent.futures.wait([] if future.done() else [future])
            failure, stored, job = future._failure(), future._stored(), ""
            if failure:
                value: Any = _Raises(failure)
            elif stored and takes_stored(stored) and len(self.stored) < _MAX_STORED_INPUTS:
                self.stored.append(stored)
                # The worker has to know the caller's classes before it loads the value.
                value = [getattr(sys.modules["__main__"], name, None) for name in stored.main_names]
                job = str(stored.job)
            else:
                value = future.result()
            part = self._part(value, "the result of a Future")[0]
            entries.append([part.hex(), "", job] if isinstance(part, bytes) else ["", part, job])
        self._large.clear()
        return entries

    def directories(self) -> list[str]:
        return sorted({os.path.dirname(segment.path) for segment in self.segments.values()})


class Reader:
    """Loads arguments on the worker. Files are in the first of `directories` that has them, or come from `fetch`."""
    current: Reader

    def __init__(self, directories: Sequence[str], futures: Sequence[Sequence[str]],
                 fetch: Callable[[str], memoryview] | None = None) -> None:
        self._directories, self._futures, self._fetch = directories, futures, fetch

    def _load(self, part: Part) -> Any:
        if isinstance(part, bytes):
            return _values.loads(part)
        for directory in self._directories:
            if os.path.exists(os.path.join(directory, part)):
                return _values.load_file(os.path.join(directory, part))
        if self._fetch:
            return _values.loads(self._fetch(part))
        raise Error("a large argument is no longer available. It was in the memory of the program that made the call, "
                    "or the worker's disk is full")

    def value_of_future(self, position: int) -> Any:
        inline, name, job = self._futures[position]
        value = self._load(name or bytes.fromhex(inline))
        return self._load(".gpl/values/" + job) if job else value

    def arguments(self, record: bytes) -> tuple[list[Any], dict[str, Any]]:
        Reader.current = self
        parts = _pickling.loads(record)
        values = ({name: self._load(part) for name, part in parts.items()} if isinstance(parts, dict)
                  else self._load(parts))
        return [values.pop(name) for name in list(values) if isinstance(name, int)], values


def _value_of_future(position: int) -> Any:
    return Reader.current.value_of_future(position)
