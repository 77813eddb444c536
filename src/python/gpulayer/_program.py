"""The calling program: which of its files a call needs, and how another process loads its script."""
from __future__ import annotations

import contextlib
import functools
import glob
import importlib.machinery
import importlib.util
import os
import site
import sys
import types
import warnings
import zlib
from typing import Any, Iterator, NamedTuple, Sequence

from . import _baselines, _pickling, _source
from ._baselines import is_installed

_PACKAGE = os.path.dirname(os.path.realpath(__file__))
_MAX_STAGED = 200
_MAX_OUTSIDE_MODULES = 200  # of one directory, unless they are loaded
_SESSION = os.urandom(8).hex()

loading: str | None = None  # the script that `load_script` is executing
scripts: dict[str | None, types.ModuleType] = {}


class Program(NamedTuple):
    folder: str  # the job's directory
    staged: list[str]  # files in it that are sent whatever the ignore rules say
    modules: list[tuple[str, str]]  # from outside of it: the path here, and the one in the job's directory
    header: dict[str, Any]  # for the runner
    identity: str  # Programs that differ in it do not share an interpreter.


def _is_within(path: str, folder: str) -> bool:
    return (path + "/").startswith(folder.rstrip("/") + "/")


def _is_tool(script: str) -> bool:
    """Whether this main script is a program such as pytest, and not the user's."""
    return is_installed(script) or os.path.dirname(script) in (sys.prefix + "/bin", sys.base_prefix + "/bin")


def _editable_directories() -> set[str]:
    """These are sent with the Python environment."""
    found = set()
    for directory in [*site.getsitepackages(), site.getusersitepackages()]:
        for path in glob.glob(glob.escape(directory) + "/*.pth"):
            with contextlib.suppress(OSError, ValueError), open(path) as file:
                found |= {os.path.realpath(os.path.join(directory, line.strip())) for line in file}
    return found


def _is_imported_from(name: str, path: str) -> bool:
    with contextlib.suppress(ImportError, ValueError):
        spec = importlib.util.find_spec(name)
        places = spec and [*(spec.submodule_search_locations or [spec.origin or ""])]
        return os.path.realpath(path) in [os.path.realpath(place) for place in places or ()]
    return False


def _modules_in(directory: str, folder: str) -> Iterator[str]:
    """Yield the names of the modules and packages in a directory on sys.path that a call might import."""
    try:
        names = [name for name in sorted(os.listdir(directory)) if name.partition(".")[0].isidentifier()]
    except OSError:
        return
    loaded = {name for name in names if name.partition(".")[0] in sys.modules}
    others = {name for name in names if name.endswith((".py", ".so")) or
              os.path.isfile(os.path.join(directory, name, "__init__.py"))}
    if len(others) > _MAX_OUTSIDE_MODULES or directory in ("/", os.path.realpath(os.path.expanduser("~"))):
        others = set()
    for name in sorted(loaded | others):
        path = os.path.join(directory, name)
        if path != _PACKAGE and (name in loaded or path != folder) and _is_imported_from(name.partition(".")[0], path):
            yield name


def _own_files(folder: str) -> Iterator[str]:
    for module in list(sys.modules.values()):
        path = getattr(module, "__dict__", {}).get("__file__")
        if isinstance(path, str) and not path.startswith(sys.base_prefix + "/lib") and "site-packages" not in path:
            path = os.path.join(os.path.realpath(os.path.dirname(path)), os.path.basename(path))
            if _is_within(path, folder) and not is_installed(path) and os.path.isfile(path):
                yield path


@functools.lru_cache(maxsize=4)
def _describe(folder: str, script: str | None, argv: tuple[str, ...], search_path: tuple[str, ...], _modules: int,
              is_staged: bool) -> Program:
    script = script and os.path.realpath(script)
    if script and _is_tool(script) and (is_installed(script) or not _is_within(script, folder)):
        script = None
    if script and not _is_within(script, folder):
        folder = os.path.dirname(script)
        warnings.warn(f"remote calls run in a copy of the script's directory, {folder}, not of the current directory")
    paths: list[str] = []
    modules, origins = [], {}
    editable = _editable_directories()
    for path in dict.fromkeys(os.path.realpath(each) for each in search_path):
        if is_installed(path) or _is_tool(path + "/"):
            continue
        if _is_within(path, folder):
            paths.append(os.path.relpath(path, folder))
        elif not is_staged:
            paths.append(path)
        elif path not in editable:
            place = f".gpl/modules/{zlib.crc32(os.fsencode(path)):08x}"
            found = [(os.path.join(path, name), f"{place}/{name}") for name in _modules_in(path, folder)]
            if found:
                modules += found
                paths.append(place)
                origins[place] = path
    staged = sorted({os.path.relpath(path, folder) for path in [*([script] if script else []), *_own_files(folder)]})
    header: dict[str, Any] = {
        "main": script and os.path.relpath(script, folder),
        "module": getattr(getattr(sys.modules["__main__"], "__spec__", None), "name", None),
        "argv": [os.fsencode(word).hex() for word in argv] if script else []}
    # Nested calls belong to the program that made the outer one.
    session = _source.on_worker and os.environ.get("GPL_CALLER", "").partition(" ")[0] or _SESSION
    identity = f"{session} {zlib.crc32(ascii(header).encode()):08x}"
    header.update(paths=paths, folder=folder, modules=origins)
    return Program(folder, staged[:_MAX_STAGED] if is_staged else [], modules, header, identity)


def describe(is_staged: bool) -> Program:
    """Describe this program as it is now."""
    return _describe(os.getcwd(), _pickling.main_script(), tuple(sys.argv[1:]),
                     tuple(path for path in sys.path if isinstance(path, str)), len(sys.modules), is_staged)


def load_script(path: str, name: str | None = None, argv: Sequence[str] = ()) -> types.ModuleType:
    """Make a script the main module without running its main block, as multiprocessing does. `argv` is in hex."""
    global loading
    if path not in scripts:
        loader = importlib.machinery.SourceFileLoader("__mp_main__", os.path.abspath(path))
        module = types.ModuleType("__mp_main__")
        module.__file__, module.__loader__ = loader.path, loader
        if name:  # python -m
            module.__spec__, module.__package__ = importlib.machinery.ModuleSpec(name, loader), name.rpartition(".")[0]
        sys.modules["__main__"] = sys.modules["__mp_main__"] = module
        sys.argv[:] = [path, *(os.fsdecode(bytes.fromhex(word)) for word in argv)]
        loading = path
        try:
            exec(loader.source_to_code(loader.get_data(path), loader.path), vars(module))
        finally:
            loading = None
        for key, thing in _source.received.items():
            vars(module).setdefault(key, thing)
        scripts[path] = module
        _baselines.record_project()
    sys.modules["__main__"] = sys.modules["__mp_main__"] = scripts[path]
    return scripts[path]


def reduce_by_name(qualified_name: str) -> tuple[Any, ...]:
    """Return a reference to a global of the script that also works in the worker processes of other libraries."""
    module = getattr(getattr(sys.modules["__main__"], "__spec__", None), "name", None)
    argv = [os.fsencode(word).hex() for word in sys.argv[1:]]
    return _find_in_script, (os.path.abspath(_pickling.main_script()), module, argv, qualified_name)


def _find_in_script(script: str, module: str | None, argv: Sequence[str], qualified_name: str) -> Any:
    # The workers of joblib, for example, never import the script.
    own = _pickling.main_script()
    is_foreign = _is_tool(os.path.realpath(own)) if own else not hasattr(sys.modules["__main__"], "_ih")
    if is_foreign and not hasattr(sys.modules["__main__"], qualified_name.partition(".")[0]):
        load_script(script, module, argv)
    return functools.reduce(getattr, qualified_name.split("."), sys.modules["__main__"])
