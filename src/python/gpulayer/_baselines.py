"""Records the project's globals after its imports and definitions, to tell which ones the program changes later."""
from __future__ import annotations

import ast
import collections
import contextlib
import ctypes
import functools
import importlib.machinery
import os
import pickle
import sys
import types
import weakref
import zlib
from typing import Any, Callable, Mapping

from . import _source

_PACKAGE = os.path.dirname(os.path.realpath(__file__))
_MAX_COMPARED_BYTES = 1 << 30
_CONSTANTS = {type(None), bool, int, float, complex, str, bytes, types.FunctionType, types.ModuleType}
_DEFINITIONS = (ast.FunctionDef, ast.AsyncFunctionDef, ast.ClassDef)
_CONTAINERS = (dict, list, tuple, set, collections.deque)


def is_installed(path: str) -> bool:
    prefixes = {sys.prefix, sys.base_prefix, os.path.realpath(sys.prefix), os.path.realpath(sys.base_prefix)}
    return (path.startswith((*(f"{prefix}/lib" for prefix in prefixes), _PACKAGE + "/"))
            or path == _PACKAGE or "site-packages" in path or "dist-packages" in path)


@functools.lru_cache(maxsize=None)
def _is_project_file(path: str) -> bool:
    return not path.endswith(".so") and os.path.isfile(path) and not is_installed(os.path.realpath(path))


def unimported_module(name: str) -> Any:
    """The spec of a module of the project, found without running it or its packages."""
    parent = name.rpartition(".")[0]
    with contextlib.suppress(Exception):  # There is no such package or module.
        path = parent and (sys.modules[parent].__path__ if parent in sys.modules else
                           unimported_module(parent).submodule_search_locations[:])
        spec: Any = importlib.machinery.PathFinder.find_spec(name, path or None)
        return spec if not spec.origin or _is_project_file(spec.origin) else None
    return None


def in_project(module_name: object) -> bool:
    module = sys.modules.get(module_name) if isinstance(module_name, str) else None
    path = vars(module).get("__file__") if type(module) in (types.ModuleType,) else None
    return _is_project_file(path) if isinstance(path, str) else module is not None and module_name == "__main__"


@functools.lru_cache(maxsize=1024)
def is_record(cls: type) -> bool:
    """Whether instances have no state but their attributes."""
    return hasattr(cls, "__dataclass_fields__") or hasattr(cls, "__pydantic_fields__") or cls is not object and all(
        each.__module__ in ("abc", "typing") or in_project(each.__module__) or
        each.__name__ in ("Namespace", "_AttributeHolder", "SimpleNamespace") for each in cls.__mro__[:-1])


class Digest(pickle.Pickler):
    """A checksum of the plain data in a value. Other objects count by their identity."""

    def __init__(self, value: object) -> None:
        for is_fast in (True, False):  # Only a container that holds itself needs the memo, which is slow.
            super().__init__(self, 5)
            self.fast, self.size, self.checksum = is_fast, 0, 0
            self.objects: dict[int, Callable[[], object]] = {}  # weak references, where possible
            self.records: dict[int, type] = {}
            try:
                with contextlib.suppress(OverflowError):
                    self.dump(value)
                break
            except Exception:
                self.checksum = 0
        self.clear_memo()

    def write(self, data: Any) -> None:
        self.checksum = zlib.crc32(data, self.checksum)
        self.size += memoryview(data).nbytes
        if self.size > _MAX_COMPARED_BYTES:  # Fast mode expands shared references.
            raise OverflowError

    def reducer_override(self, thing: Any) -> Any:
        if thing is tuple:
            return NotImplemented
        kind: Any = type(thing)
        if id(thing) in self.records:
            return tuple, (id(thing),)
        if (kind.__module__, kind.__name__) == ("numpy", "ndarray") and thing.nbytes:
            data = thing.tolist() if thing.dtype.hasobject else pickle.PickleBuffer(thing.ravel("K").view("u1"))
            return tuple, (thing.shape, thing.dtype.str, data)
        base: Any = next((each for each in _CONTAINERS if issubclass(kind, each)), None)
        if base or is_record(kind):
            self.records[id(thing)] = kind
            state = [base and list(dict.items(thing) if base is dict else base.__iter__(thing))]
            for name in ("__dict__", *(name for each in kind.__mro__ for name in vars(each).get("__slots__", ()))):
                with contextlib.suppress(AttributeError):
                    state.append(object.__getattribute__(thing, name))
            return tuple, (id(kind), state)
        try:
            self.objects[id(thing)] = weakref.ref(thing)
        except TypeError:
            self.objects[id(thing)] = lambda: thing
        if kind.__name__ in ("Tensor", "Parameter") and kind.__module__.startswith("torch"):
            # numpy() would make the storage unresizable.
            with contextlib.suppress(RuntimeError, AttributeError):
                if thing.device.type == "cpu" and (storage := thing.untyped_storage()).data_ptr():
                    memory = (ctypes.c_char * storage.nbytes()).from_address(storage.data_ptr())
                    return tuple, (id(thing), tuple(thing.shape), zlib.crc32(memory))
            with contextlib.suppress(RuntimeError):  # It counts its own changes, except in inference mode.
                return tuple, (id(thing), thing._version)
        return tuple, (id(thing),)


class Baseline:
    """The value that a global or a class attribute has on a worker too. It keeps no large object alive."""
    is_changed = False
    changed_by: frozenset[str] = frozenset()  # other modules, whose import gives it this value

    def __init__(self, value: object) -> None:
        self.identity = id(value)
        self.digest = None if type(value) in _CONSTANTS or issubclass(type(value), type) else Digest(value)
        self._constant = None if self.digest else value
        self._length = len(value) if type(value) in _CONTAINERS else 0  # type: ignore[arg-type]

    def differs_from(self, value: Any) -> bool:
        """Once true, it stays true."""
        then = self.digest
        if self.is_changed or id(value) != self.identity or (type(value) in _CONTAINERS and len(value) != self._length):
            self.is_changed = True
        elif then:
            self.is_changed = any(each() is None for each in then.objects.values()) or (
                not (callable(value) and id(value) in then.objects) and Digest(value).checksum != then.checksum)
        return self.is_changed


_owners: dict[int, tuple[object, dict[str, Baseline | None]]] = {}  # by the id of a class, or of a module's globals


def attributes_of(owner: Any) -> Mapping[str, Any]:
    return owner if isinstance(owner, dict) else vars(owner)


def _assigned_before(names: Mapping[str, Any]) -> set[str]:
    """For a module that was not observed in time: the globals that its source shows to have changed."""
    statements = _source.statements_in(names.get("__file__") or "")
    changed = set(_source.names_under_guard(names.get("__file__") or "")) if names["__name__"] == "__main__" else set()
    mentions: collections.Counter[str] = collections.Counter()
    for statement in statements:
        for node in ast.walk(statement) if not isinstance(statement, _DEFINITIONS) else ():
            if not _source.is_guard(statement):
                mentions[getattr(node, "id", "")] += 1
            elif isinstance(getattr(node, "ctx", None), ast.Store) and names["__name__"] == "__main__":
                while isinstance(node, (ast.Attribute, ast.Subscript)):
                    node = node.value
                changed.add(getattr(node, "id", ""))
    for statement in statements:
        if isinstance(statement, (ast.Assign, ast.AnnAssign)) and statement.value:
            name = getattr(statement.targets[0] if isinstance(statement, ast.Assign) else statement.target, "id", "")
            with contextlib.suppress(Exception):  # It is not a literal.
                if mentions[name] == 1 and ast.literal_eval(statement.value) != names[name]:
                    changed.add(name)
    return changed


def record(owner: Any, is_late: bool = False, importer: str = "__main__") -> None:
    """Record a module's globals or a class, with the classes that it defines."""
    names = attributes_of(owner)
    earlier = _owners.get(id(owner), (owner, None))[1]
    table: dict[str, Baseline | None] = {}
    _owners[id(owner)] = owner, table
    for name, value in list(names.items()):
        if name.startswith("__") and name.endswith("__"):
            continue
        baseline = earlier and earlier.get(name)
        if type(value) is getattr(types, "LazyImportType", None):
            table[name] = None  # Its first use replaces it.
        elif baseline and not baseline.differs_from(value):
            table[name] = baseline
            baseline.changed_by = baseline.changed_by and baseline.changed_by | {importer}
        else:
            table[name] = baseline = Baseline(value)
            baseline.changed_by = frozenset(() if earlier is None else [importer])
        prefix, module = ("", "__name__") if owner is names else (owner.__qualname__ + ".", "__module__")
        if (issubclass(type(value), type) and value.__qualname__ == f"{prefix}{name}" and
                vars(value).get("__module__") == names.get(module)):
            record(value, importer=importer)
    for name in _assigned_before(names) if is_late and owner is names else ():
        table.pop(name, None)


def baselines_of(owner: Any) -> Mapping[str, Baseline | None]:
    """A name that is missing was defined later."""
    if id(owner) not in _owners:
        record(owner, is_late=True)
    return _owners[id(owner)][1]


def _mark_derived(spec: Any) -> None:
    """Plain data that a module's import has computed from a changed global counts as changed."""
    names, words = vars(sys.modules[spec.name]), set(spec.loader.get_code(spec.name).co_names)
    sources = [sys.modules.get(prefix + word) for word in words for prefix in ("", spec.parent + ".")]
    owners = [_owners.get(id(vars(each) if type(each) in (types.ModuleType,) else each))
              for each in (*sources, *names.values())]
    changed = {name for owner, table in filter(None, owners) for name in words & table.keys()
               if (baseline := table[name]) and baseline.differs_from(attributes_of(owner).get(name))}
    for statement in _source.statements_in(spec.origin) if changed else ():
        nodes = [] if isinstance(statement, _DEFINITIONS) else list(ast.walk(statement))
        changed |= {node.asname or "" for node in nodes if isinstance(node, ast.alias) and node.name in changed}
        if any(getattr(node, "id", getattr(node, "attr", None)) in changed for node in nodes):
            changed |= {node.id for node in nodes if isinstance(node, ast.Name) and isinstance(node.ctx, ast.Store)}
    for name in changed:
        if (baseline := baselines_of(names).get(name)) and not Digest(names[name]).objects:
            baseline.is_changed = True


_importing: dict[str, int] = {}  # with the length of `_imported` when each import began
_imported: list[_WatchedSpec] = []  # during the outermost import


def record_project(with_script: bool = True, is_late: bool = False) -> None:
    pending = _importing.keys() | (set() if with_script else {"__main__", "__mp_main__"})
    modules = {id(each): each for name, each in list(sys.modules.items()) if name not in pending and in_project(name)}
    for module in modules.values():
        record(vars(module), is_late)


class _WatchedSpec(importlib.machinery.ModuleSpec):
    """Notices the end of an import without replacing the loader. importlib sets `_initializing` around it."""

    def __setattr__(self, name: str, value: object) -> None:
        vars(self)[name] = value
        if name == "_initializing" and value:
            _importing[self.name] = len(_imported)
        elif name == "_initializing":
            _imported.append(self)
            # Its import may have changed the modules that it has imported.
            for spec in _imported[_importing.pop(self.name, -1):]:
                if in_project(spec.name):
                    record(vars(sys.modules[spec.name]), importer=self.name)
            while _imported and not _importing:
                object.__setattr__(spec := _imported.pop(0), "__class__", importlib.machinery.ModuleSpec)
                with contextlib.suppress(Exception):  # The import has failed, or its loader provides no code.
                    _mark_derived(spec)


def _watch(spec: Any) -> bool:
    is_watched = type(spec) is importlib.machinery.ModuleSpec and spec.has_location and _is_project_file(spec.origin)
    if is_watched:
        spec.__class__ = _WatchedSpec
    return is_watched


class _Finder:
    @classmethod
    def find_spec(cls, name: str, path: Any = None, target: Any = None) -> Any:
        if target is not None:  # importlib.reload
            _owners.pop(id(vars(target)), None)
            return None
        for finder in sys.meta_path[sys.meta_path.index(cls) + 1:]:
            if not hasattr(finder, "find_spec"):
                break
            if spec := finder.find_spec(name, path, target):
                _watch(spec)
                return spec
        return None


def _watch_guard(frame: types.FrameType) -> Callable[[], None] | None:
    """Record the project when this script reaches its last main guard. Returns a function that stops the watch."""
    code, names, monitoring = frame.f_code, frame.f_globals, getattr(sys, "monitoring", None)
    guards = [each.lineno for each in _source.statements_in(code.co_filename) if _source.is_guard(each)]
    if not guards or frame.f_lineno >= guards[-1]:
        return None
    tool = monitoring and next((each for each in (4, 3) if not monitoring.get_tool(each)), None)
    watched = [frame]

    def stop() -> None:
        if not watched:
            return
        watched.clear()
        if monitoring and tool:
            monitoring.set_local_events(tool, code, 0)
            monitoring.register_callback(tool, monitoring.events.LINE, None)
            monitoring.free_tool_id(tool)
        else:
            names["__name__"] = names.pop("__name__")

    def on_line(_: object, line: int) -> None:
        if line >= guards[-1]:
            stop()
            record_project()
            if len(guards) > 1:
                record(names, is_late=True)

    class Key(str):
        """Sees the guard look up `__name__`. A trace function would slow down all imports by half."""
        __hash__ = str.__hash__

        def __eq__(self, other: object) -> bool:
            for each in watched[:]:
                on_line(code, each.f_lineno or 0)
            return str.__eq__(self, other)
    if monitoring and tool:
        monitoring.use_tool_id(tool, "gpulayer")
        monitoring.register_callback(tool, monitoring.events.LINE, on_line)
        monitoring.set_local_events(tool, code, monitoring.events.LINE)
    else:
        names[Key("__name__")] = names.pop("__name__")
    return stop


def _start() -> Callable[[], None]:
    sys.meta_path.insert(0, _Finder)
    frame: types.FrameType | None = sys._getframe()
    stop = None
    while frame:
        name, spec = frame.f_globals.get("__name__"), frame.f_globals.get("__spec__")
        if frame.f_code.co_name == "<module>" and _is_project_file(frame.f_code.co_filename):
            if name in ("__main__", "__mp_main__"):
                stop = stop or _watch_guard(frame)
            elif getattr(spec, "_initializing", False) and _watch(spec):
                _importing[getattr(spec, "name")] = 0
        frame = frame.f_back
    record_project(with_script=False, is_late=not stop)
    return stop or (lambda: None)


stop_watching_guard = _start()
