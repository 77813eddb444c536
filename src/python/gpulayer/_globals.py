"""Sends the globals that a call refers to and that the program has changed, and applies them on the worker."""
from __future__ import annotations

import collections
import contextlib
import functools
import importlib
import io
import itertools
import struct
import sys
import types
from typing import Any, Callable, Iterable, Mapping, NamedTuple

from . import _baselines, _pickling, _source
from ._errors import SerializationError

_MARK = b"G"
_SIZE = struct.Struct("<Q")
_CONTAINERS = (dict, list, set, collections.deque)
# Decorators, partial functions and descriptors keep their functions and arguments in these.
_WRAPPED = ("__wrapped__", "__func__", "__self__", "func", "args", "keywords", "fget", "fset")


class _Scope(NamedTuple):
    owner: Any  # a class, or a module's globals
    names: set[str]
    baselines: Mapping[str, _baselines.Baseline | None]


class _References:
    """The globals and class attributes that some functions can reach through the project's code."""

    def __init__(self, roots: Iterable[Any]) -> None:
        self.scopes: dict[int, _Scope] = {}
        self.modules: set[str] = set()  # that the worker imports for them
        self._seen: dict[int, Any] = {}
        self._pending = list(roots)
        self._attributes: set[str] = set()  # that any of the code names
        self._owners: list[Any] = []  # of which it may read those
        while self._pending:
            while self._pending:
                thing = self._pending.pop()
                if id(thing) not in self._seen:
                    self._seen[id(thing)] = thing
                    self._visit(thing)
            for owner in self._owners:
                self._add(owner, self._attributes)
        self._seen.clear()

    def _add(self, owner: Any, names: Iterable[str]) -> None:
        values = _baselines.attributes_of(owner)
        module = str(values.get("__name__", values.get("__module__"))).replace("__mp_main__", "__main__")
        self.modules.update(itertools.accumulate(module.split("."), "{}.{}".format))
        scope = self.scopes.setdefault(id(owner), _Scope(owner, set(), _baselines.baselines_of(owner)))
        for name in {each for each in names if not (each.startswith("__") and each.endswith("__"))} - scope.names:
            scope.names.add(name)
            baseline = scope.baselines.get(name)
            # Serializing a changed value reveals what it refers to.
            if name in values and name in scope.baselines and not (baseline and baseline.differs_from(values[name])):
                with contextlib.suppress(ImportError):  # The function may never get there.
                    self._add_value(_source.resolved(values[name]), baseline.digest if baseline else None)

    def _add_value(self, value: Any, digest: _baselines.Digest | None) -> None:
        if digest:
            self._pending += [*digest.records.values(), *(each() for each in digest.objects.values())]
        else:
            self._pending.append(value)

    def _visit_code(self, code: types.CodeType, package: str = "") -> None:
        for each in _source.codes_in(code):
            self._attributes.update(each.co_names, (word for word in each.co_consts if isinstance(word, str)))
        members = ["", *_source.globals_of(code, ("IMPORT_FROM",))]
        for name in _source.globals_of(code, ("IMPORT_NAME",)):
            for module in (name, name.partition(".")[0], f"{package}.{name}", f"{package.rpartition('.')[0]}.{name}"):
                for member in members:
                    self._visit_import(f"{module.rstrip('.')}.{member}".rstrip("."))

    def _visit_import(self, name: str) -> None:
        self._pending.append(sys.modules.get(name))
        if name not in sys.modules and name not in self.modules and (spec := _baselines.unimported_module(name)):
            self.modules.add(name)
            with contextlib.suppress(Exception):  # It is a namespace package, or the worker's import will fail.
                self._visit_code(spec.loader.get_code(name), spec.parent)

    def _visit_function(self, function: types.FunctionType) -> None:
        held = [*(function.__defaults__ or ()), *(function.__kwdefaults__ or {}).values()]
        for cell in function.__closure__ or ():
            with contextlib.suppress(ValueError):  # It is empty.
                held.append(cell.cell_contents)
        if isinstance(registry := vars(function).get("registry"), types.MappingProxyType):  # of singledispatch
            held += registry.values()
        names = function.__globals__
        self._pending += [each for each in (*held, *vars(function).values()) if callable(each)]
        if _baselines.in_project(names.get("__name__")):
            self._visit_code(function.__code__, names.get("__package__") or "")
            aliases = {id(each) for each in held if not isinstance(each, (type(None), int, float, str, tuple))}
            self._add(names, [*_source.globals_of(function.__code__),
                              *(name for name, value in list(names.items()) if id(value) in aliases)])

    def _visit(self, thing: Any) -> None:
        kind = type(thing)
        if issubclass(kind, types.CodeType):
            self._visit_code(thing)
        elif issubclass(kind, types.FunctionType):
            self._visit_function(thing)
        elif kind in (types.ModuleType,):  # Other kinds may load themselves when they are inspected.
            if _baselines.in_project(thing.__name__):
                self._owners.append(vars(thing))
            elif not vars(thing).get("__file__") and "__path__" in vars(thing):  # a namespace package
                self._pending += [each for each in vars(thing).values() if type(each) in (types.ModuleType,)]
        elif issubclass(kind, type):
            self._pending += thing.__bases__
            if _baselines.in_project(thing.__module__):
                self._pending += [each for each in vars(thing).values() if hasattr(type(each), "__get__")]
                if _pickling.has_name(thing):
                    self._owners.append(thing)
                    self._add(thing, vars(thing) if _baselines.is_record(thing) and kind is type else ())
        elif kind in (type(None), str, bytes):
            return
        elif (digest := _baselines.Digest(thing)) and id(thing) not in digest.objects:
            self._add_value(thing, digest)
        else:
            self._pending.append(kind)
            if callable(thing) or hasattr(kind, "__get__"):
                for name in _WRAPPED:
                    with contextlib.suppress(Exception):
                        self._pending.append(object.__getattribute__(thing, name))


@functools.lru_cache(maxsize=64)
def _references(roots: frozenset[Any], _modules: int) -> _References:
    return _References(roots)


class _Change(NamedTuple):
    owner: Any  # a class, or the name of a module
    name: str
    value: Any
    is_in_place: bool


def _changes_for(roots: frozenset[Any]) -> list[_Change]:
    references, changes = _references(roots, len(sys.modules)), []
    for owner, names, baselines in references.scopes.values():
        values = _baselines.attributes_of(owner)
        for name in values.keys() & names:
            value, baseline = values[name], baselines.get(name)
            if name not in baselines or (baseline and (baseline.differs_from(value) or (
                    baseline.changed_by and not baseline.changed_by & references.modules))):
                changes.append(_Change(owner["__name__"] if owner is values else owner, name, value,
                                       bool(baseline and baseline.identity == id(value))))
    return sorted(changes, key=lambda change: (str(change.owner), change.name))


class _LimitedBuffer(io.BytesIO):
    def write(self, data: Any) -> int:
        if self.tell() + memoryview(data).nbytes > _pickling.MOST_CAPTURED_BYTES:
            raise SerializationError(f"the limit for changed globals is {_pickling.MOST_CAPTURED_BYTES >> 20} MiB")
        return super().write(data)


def _serialize(changes: list[_Change]) -> tuple[bytes, set[Any]]:
    file = _LimitedBuffer()
    owner = getattr(changes[0].owner, "__qualname__", changes[0].owner)
    name = repr(changes[0].name if owner == "__main__" else f"{owner}.{changes[0].name}")
    try:
        used = _pickling.dump([tuple(each) for each in changes], file,
                              f"{name if len(changes) == 1 else 'the globals'}, which the program has changed "
                              "since its import").used
    except SerializationError as error:
        if len(changes) == 1:
            raise SerializationError(f"{error}. Pass it as an argument, or create it inside the function") from None
        for change in changes:
            _serialize([change])
        raise
    return file.getvalue(), used


def function_record(function: Any, what: str, used_by_arguments: Iterable[Any]) -> bytes:
    """Serialize a function, with the changed globals that it or its arguments refer to."""
    _baselines.stop_watching_guard()
    file, data = io.BytesIO(), b""
    roots = frozenset(_pickling.dump(function, file, what).used).union(used_by_arguments)
    sent: list[_Change] = []
    while len(changes := _changes_for(roots)) != len(sent):
        (data, used), sent = _serialize(changes) if changes else (b"", set()), changes
        if used <= roots:
            break
        roots |= used
    return (_MARK + _SIZE.pack(len(data)) + data if data else b"") + file.getvalue()


def split_record(record: bytes) -> tuple[bytes, bytes]:
    """Return the serialized function and globals."""
    start = len(_MARK) + _SIZE.size
    end = start + _SIZE.unpack_from(record, len(_MARK))[0] if record.startswith(_MARK) else 0
    return record[end:], record[start:end]


_undo: list[Callable[[], object]] = []


def _contents(thing: Any) -> tuple[Any, dict[str, Any]]:
    items = dict(thing) if isinstance(thing, dict) else list(thing) if isinstance(thing, _CONTAINERS) else None
    return items, dict(getattr(thing, "__dict__", {}))


def _fill(thing: Any, items: Any, attributes: dict[str, Any]) -> None:
    if hasattr(thing, "__dict__"):
        vars(thing).clear()
    if items is not None:
        thing.clear()
        thing.extend(items) if isinstance(thing, (list, collections.deque)) else thing.update(items)
    if attributes:
        vars(thing).update(attributes)


def _can_fill(thing: Any) -> bool:
    kind: Any = type(thing)
    return isinstance(thing, _CONTAINERS) or (
        _baselines.is_record(kind) and not any(vars(each).get("__slots__") for each in kind.__mro__) and
        hasattr(thing, "__dict__"))


def restore() -> None:
    """Give the globals that `apply` has set their own values again. Calls can arrive in any order."""
    while _undo:
        with contextlib.suppress(AttributeError):  # The call has deleted it.
            _undo.pop()()


def apply(data: bytes) -> None:
    for owner, name, value, is_in_place in _pickling.loads(data) if data else ():
        if isinstance(owner, str):
            owner = _pickling.main_module() if owner in ("__main__", "__mp_main__") else importlib.import_module(owner)
        own = vars(owner).get(name, _undo)
        # Other objects may refer to it too.
        is_in_place = is_in_place and type(own) is type(value) and own is not _undo
        if is_in_place and _can_fill(own):
            _undo.append(functools.partial(_fill, own, *_contents(own)))
            _fill(own, *_contents(value))
        elif (is_in_place and type(own).__name__ == "ndarray" and own.flags.writeable and
              (own.shape, own.dtype) == (value.shape, value.dtype)):
            _undo.append(functools.partial(own.__setitem__, ..., own.copy()))
            own[...] = value
        else:
            _undo.append(functools.partial(delattr, owner, name) if own is _undo else
                         functools.partial(setattr, owner, name, own))
            setattr(owner, name, value)
