"""Values between interpreters that may be of different versions: by reference, else by source, else by cloudpickle."""
import contextlib
import functools
import importlib
import io
import os
import pickle
import sys
import threading
import types
import typing

from . import _source
from ._errors import SerializationError

PROTOCOL = 4  # for all but out-of-band buffers, which need 5
MOST_CAPTURED_BYTES = 64 << 20
_VARIADICS = [getattr(typing, name) for name in ("ParamSpec", "TypeVarTuple") if hasattr(typing, name)]
reducers = {}  # for this package's own types, which other picklers treat differently
_thread = threading.local()
_rebuilt: "dict[str, object]" = {}  # from other programs' main modules, by name


@contextlib.contextmanager
def main_by_source():
    """Let this thread pickle the script's functions and classes for a program that does not have the script."""
    _thread.sends_main = True
    try:
        yield
    finally:
        _thread.sends_main = False


@contextlib.contextmanager
def definitions_for_main(data):
    """Let this thread load names that the main module lacks. `data` is a pickled map of such pickles, or empty."""
    _thread.definitions = pickle.loads(data) if data else {}
    try:
        yield
    finally:
        _thread.definitions = None


def _find_foreign(name):
    definitions = getattr(_thread, "definitions", None)
    if definitions is None:  # A rebuilt class was passed to a call, and comes back in its result.
        return _rebuilt.get(name)
    if not definitions.get(name):
        return None
    found = _rebuilt[name] = loads(definitions[name])
    return found


def main_script():
    """The file of __main__; None in a notebook."""
    main = sys.modules["__main__"]
    path = getattr(main, "__file__", None)
    # Python deletes __file__ at the end of the script, while calls may still be submitted.
    if not path and not hasattr(sys, "ps1"):
        path = getattr(getattr(main, "__loader__", None), "path", None)
    return path if path and os.path.isfile(path) and not hasattr(sys.modules["__main__"], "_ih") else None


def is_bound(thing):
    """Whether its module has it under its name."""
    found = sys.modules.get(getattr(thing, "__module__", None))
    for name in getattr(thing, "__qualname__", "?").split("."):
        found = getattr(found, name, None)
    return found is thing


def is_in_main(thing):
    return sys.modules.get(getattr(thing, "__module__", None)) is sys.modules["__main__"]


def has_name(thing):
    """Whether a worker finds it by its module and name."""
    if is_in_main(thing):
        script = not getattr(_thread, "sends_main", False) and main_script()
        if not script or getattr(thing, "__qualname__", "?").partition(".")[0] in _source.names_under_guard(script):
            return False
    return is_bound(thing)


class _Counter:
    size = 0

    def write(self, data):
        self.size += memoryview(data).nbytes


def _check_size(function, name, value):
    if isinstance(value, (type, types.FunctionType, types.ModuleType)):
        return
    size = getattr(value, "nbytes", None)
    if not isinstance(size, int):
        counter = _Counter()
        try:
            pickle.dump(value, counter, PROTOCOL)
        except Exception:  # said when it is sent
            pass
        size = counter.size
    if size > MOST_CAPTURED_BYTES:
        raise SerializationError(f"{function.__qualname__} captures {name!r} ({size / 1e6:.0f} MB). Pass it as an "
                                 "argument, which is uploaded only once, or load it inside the function")


def _by_cloudpickle(thing):
    try:
        import cloudpickle
    except ImportError:
        raise SerializationError(f"{thing.__qualname__} is not importable and its source is unavailable. Define it at "
                                 "module level, or install cloudpickle on both machines") from None
    return _from_cloudpickle, (thing.__qualname__, "%d.%d" % sys.version_info[:2], cloudpickle.dumps(thing, PROTOCOL))


def _from_cloudpickle(name, version, data):
    """Bytecode of another version crashes the interpreter."""
    own = "%d.%d" % sys.version_info[:2]
    if version != own:
        raise SerializationError(f"{name} needs cloudpickle, which cannot send it from Python {version} to {own}. "
                                 "Define it at module level")
    return pickle.loads(data)


def _cached(function, size):
    return functools.lru_cache(size)(function)


_Cached = type(_cached(len, 1))


class _Pickler(pickle.Pickler):
    goes_back = False
    override = None  # tried first for each object
    namespaces = None  # what stands for the globals of functions, by their id

    def mutable(self):
        """What it has pickled that can be changed, by id."""
        fixed = (str, bytes, tuple, frozenset, type, types.FunctionType, types.BuiltinFunctionType, types.ModuleType)
        return {key: thing for key, (_, thing) in self.memo.copy().items()
                if not isinstance(thing, fixed) and "dtype" not in type(thing).__name__.lower()}

    def reducer_override(self, thing):
        reduced = self.override(thing) if self.override else NotImplemented
        if reduced is not NotImplemented:
            return reduced
        if type(thing) in reducers:
            reduced = reducers[type(thing)](thing)
            if isinstance(reduced, str):
                self.used.add(thing)
            return reduced
        if isinstance(thing, (types.GeneratorType, types.AsyncGeneratorType)):
            raise SerializationError("generators are not supported. Convert it to a list" +
                                     (", or call it with .stream(...) in Python" if self.goes_back else ""))
        if isinstance(thing, io.IOBase) and not isinstance(thing, (io.BytesIO, io.StringIO)):
            raise SerializationError("open files are not supported. Pass the path or the contents")
        if isinstance(thing, types.ModuleType):
            self.used.add(thing)
            return importlib.import_module, (thing.__name__,)
        if isinstance(thing, typing.TypeVar):
            return typing.TypeVar, (thing.__name__,)
        if type(thing).__module__ == "dataclasses":
            for marker in ("KW_ONLY", "MISSING"):  # They are compared by identity.
                if thing is getattr(sys.modules["dataclasses"], marker, None):
                    return getattr, (sys.modules["dataclasses"], marker)
        if type(thing) in _VARIADICS:
            return type(thing), (thing.__name__,)
        if not isinstance(thing, (type, types.FunctionType, _Cached)) or thing.__module__ == "builtins":
            return NotImplemented
        if is_bound(thing) if self.goes_back else has_name(thing):
            if is_in_main(thing):
                self.main_names.add(thing.__qualname__.partition(".")[0])
            self.used.add(thing)
            return NotImplemented
        if isinstance(thing, _Cached):
            return _cached, (thing.__wrapped__, thing.cache_info().maxsize)
        functions = vars(thing).values() if isinstance(thing, type) else [thing]
        self.used.update(each.__code__ for each in functions if isinstance(each, types.FunctionType))
        if isinstance(thing, type):
            return _source.reduce_class(thing, main_script()) or _by_cloudpickle(thing)
        captured = _source.captured_by(thing)
        for name, value in captured.items():
            _check_size(thing, name, value)
        self.namespaces = self.namespaces or {}
        names = self.namespaces.setdefault(id(thing.__globals__), {})
        return _source.reduce_function(thing, captured, names) or _by_cloudpickle(thing)


class _Unpickler(pickle.Unpickler):
    load_main = None  # the runner's: the caller's script is loaded when something of it is needed

    def find_class(self, module, name):
        if module in ("__main__", "__mp_main__"):
            module = "__main__"
            outer, *inner = name.split(".")
            foreign = None if hasattr(main_module(), outer) else _find_foreign(outer)
            if foreign is not None:
                return functools.reduce(getattr, inner, foreign)
        if (module, name) == ("torch.storage", "_load_from_bytes"):
            module, name = "gpulayer.pytorch", "_load_storage"
        if module == "pathlib._local":  # as 3.13 alone calls it
            module = "pathlib"
        return super().find_class(module, name)


def main_module():
    if _Unpickler.load_main:
        _Unpickler.load_main()
    return sys.modules["__main__"]


def on_first_use_of_main(load_main):
    _Unpickler.load_main = load_main


def dump(value, file, what, goes_back=False, override=None, buffer_callback=None):
    pickler = _Pickler(file, 5 if buffer_callback else PROTOCOL, buffer_callback=buffer_callback)
    pickler.goes_back, pickler.override, pickler.main_names = goes_back, override, set()
    pickler.used = set()  # what it has sent by name, and the code of what it has sent as source
    try:
        pickler.dump(value)
    except Exception as error:
        raise SerializationError(f"cannot serialize {what}: {error}") from None
    return pickler


def dumps(value, what, goes_back=False):
    file = io.BytesIO()
    dump(value, file, what, goes_back)
    return file.getvalue()


def load(file, buffers=None):
    return _Unpickler(file, buffers=buffers).load()


def loads(data):
    return load(io.BytesIO(data))


class _WithoutConstructor:
    """An exception whose constructor does not take its own args, or that holds what cannot travel."""

    def __init__(self, error):
        self.error = error

    def __reduce__(self):
        attributes = dict(vars(self.error))
        if isinstance(self.error, OSError):
            attributes.update({name: getattr(self.error, name) for name in ("errno", "strerror", "filename")
                               if getattr(self.error, name) is not None})
        for name, value in attributes.items():
            try:
                loads(dumps(value, name, True))
            except Exception:
                attributes[name] = io.BytesIO() if isinstance(value, io.IOBase) else None
        return _make_exception, (type(self.error), self.error.args, attributes)


def _make_exception(cls, args, attributes):
    error = cls.__new__(cls)
    error.args = args
    for name, value in attributes.items():
        object.__setattr__(error, name, value)
    return error


def dumps_exception(error):
    """b"" unless it comes out as it went in."""
    for form in (error, _WithoutConstructor(error)):
        try:
            data = dumps(form, "it", True)
            again = loads(data)
            if type(again) is type(error) and str(again) == str(error):
                return data
        except Exception:  # the next form, or its type and text alone
            continue
    return b""
