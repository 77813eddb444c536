"""Makes editable installs import the job's copy of their sources, in an environment that is used in place.

gpl stages this file as sitecustomize.py in a directory on the job's PYTHONPATH. The file "sources" beside it has pairs
of paths, each ended by NUL: a source directory, and its copy relative to the job's directory.
"""
from __future__ import annotations

import importlib
import importlib.machinery
import os
import sys
from typing import Any, Callable, Sequence

_HOOK_DIRECTORY = os.path.dirname(os.path.abspath(__file__))
_JOB_DIRECTORY = os.path.dirname(os.path.dirname(_HOOK_DIRECTORY))
# The interpreter of the thin environment that started this process, or "". It loads this file without PYTHONPATH.
_THIN_PYTHON: str = getattr(sys.modules.get("_gpl_environment"), "executable", "")


def _relocate(value: Any, copies: list[tuple[str, str]]) -> Any:
    """Return a path, or a list of paths, as it is in the copy. Anything else is returned unchanged."""
    if isinstance(value, list):
        moved = [_relocate(each, copies) if isinstance(each, str) else each for each in value]
        return value if moved == value else moved
    if isinstance(value, str) and os.path.isabs(value):
        for source, copy in copies:
            if (value + "/").startswith(source + "/"):
                path = os.path.normpath(os.path.join(_JOB_DIRECTORY, copy + value[len(source):]))
                # The tables of setuptools name a module without its suffix.
                if os.path.exists(path) or os.path.exists(path + ".py"):
                    return path
    return value


class _UnstagedModuleFinder:
    """Comes last, and finds a package's modules that were not staged, such as generated ones that git ignores."""

    def __init__(self, copies: list[tuple[str, str]]) -> None:
        self._copies = [(source, os.path.normpath(os.path.join(_JOB_DIRECTORY, copy))) for source, copy in copies]

    def find_spec(self, name: str, path: Sequence[str] | None,
                  target: object = None) -> importlib.machinery.ModuleSpec | None:
        originals = [source + directory[len(copy):] for directory in path or () for source, copy in self._copies
                     if (directory + "/").startswith(copy + "/")]
        return importlib.machinery.PathFinder.find_spec(name, originals) if originals else None


def _read_copies() -> list[tuple[str, str]]:
    with open(os.path.join(_HOOK_DIRECTORY, "sources"), "rb") as file:
        paths = [os.fsdecode(path) for path in file.read().split(b"\0")]
    return list(zip(paths[0::2], paths[1::2]))


def _with_hook(python_path: Any) -> bytes:
    hook, value = os.fsencode(_HOOK_DIRECTORY), os.fsencode(python_path)
    return value if hook in value.split(b":") else b":".join(filter(None, [hook, value]))


def _find_edited_module() -> str | None:
    import filecmp
    for source, copy in _read_copies():
        root = os.path.join(_JOB_DIRECTORY, copy)
        for directory, _, names in os.walk(root):
            for staged in (os.path.join(directory, name) for name in names if name.endswith(".py")):
                original = os.path.join(source, os.path.relpath(staged, root))
                if os.path.isfile(original) and os.path.isfile(staged) and not filecmp.cmp(staged, original):
                    return original
    return None


_was_bypassed = False


def _warn_if_bypassed(arguments: Any) -> None:
    """Warn about a command line that drops PYTHONPATH by itself, if the sources have changed since the submission."""
    global _was_bypassed
    import re
    words = [arguments] if isinstance(arguments, (str, bytes, os.PathLike)) else arguments
    drops = (r"\bPYTHONPATH=(?!\S*\$\{?PYTHONPATH)|\b(unset|-u) PYTHONPATH|\benv -i"
             r"|python[\d.]*( -\w+)* -[a-bd-lA-V]*[IE]")
    line = " ".join(map(os.fsdecode, words))
    if _was_bypassed or (_THIN_PYTHON and line.startswith(_THIN_PYTHON)) or not re.search(drops, line):
        return
    _was_bypassed = True
    edited = _find_edited_module()
    if edited and sys.stderr:
        print("gpl: warning: a child process drops the job's PYTHONPATH, so it may see edits made after the "
              f"submission, such as in {edited!r}. Extend the variable instead, and do not pass -I or -E to Python",
              file=sys.stderr)


def _through_thin_environment(words: Any) -> Any:
    """Return a command in which the thin environment's interpreter replaces sys.executable."""
    if os.fsdecode(words[0]) != sys.executable or not os.path.exists(_THIN_PYTHON):
        return words
    return (os.fsencode(_THIN_PYTHON), *words[1:])


class _Replacement:
    """Stands in for a built-in function. Like that, it does not bind as a method, and is pickled by its name."""

    def __init__(self, module: Any, name: str, call: Callable[..., Any]) -> None:
        self.__module__, self.__name__, self._call = module.__name__, name, call
        if getattr(module, name) in os.supports_fd:
            os.supports_fd.add(self)
        setattr(module, name, self)

    def __call__(self, *arguments: Any, **options: Any) -> Any:
        return self._call(*arguments, **options)

    def __reduce__(self) -> str:
        return self.__name__


def _keep_hook_in_children() -> None:
    """Put the hook back wherever this process replaces PYTHONPATH for a child. os.environ shows the program's value."""
    def intercept(module: Any, name: str, adjust: Callable[[list[Any]], None]) -> None:
        original: Any = getattr(module, name, None)

        def call(*given: Any, **options: Any) -> Any:
            arguments = list(given)
            try:
                adjust(arguments)
            except (IndexError, TypeError, ValueError, OSError):
                pass  # The original function reports wrong arguments.
            return original(*arguments, **options)
        if original:
            _Replacement(module, name, call)

    def set_variable(arguments: list[Any]) -> None:
        if os.fsdecode(arguments[0]) == "PYTHONPATH":
            arguments[1] = _with_hook(arguments[1])

    def execute(arguments: list[Any]) -> None:
        arguments[1] = _through_thin_environment(arguments[1])
        _warn_if_bypassed(arguments[1])
        if arguments[2] is not None:
            variables = {os.fsencode(name): value for name, value in dict(arguments[2]).items()}
            arguments[2] = {**variables, b"PYTHONPATH": _with_hook(variables.get(b"PYTHONPATH", b""))}

    def fork_and_execute(arguments: list[Any]) -> None:
        arguments[:2] = map(_through_thin_environment, arguments[:2])
        _warn_if_bypassed(arguments[0])
        if arguments[5] is not None:
            variables = dict(line.split(b"=", 1) for line in arguments[5])
            variables[b"PYTHONPATH"] = _with_hook(variables.get(b"PYTHONPATH", b""))
            arguments[5] = [b"=".join(pair) for pair in variables.items()]

    def unset_variable(name: Any, unset: Callable[[Any], None] = os.unsetenv) -> None:
        os.putenv(name, "") if os.fsdecode(name) == "PYTHONPATH" else unset(name)

    intercept(os, "putenv", set_variable)
    os.putenv("PYTHONPATH", os.environ.get("PYTHONPATH", ""))
    _Replacement(os, "unsetenv", unset_variable)
    if hasattr(os.environ, "putenv"):  # Python 3.8
        vars(os.environ).update(putenv=os.putenv, unsetenv=os.unsetenv)
    intercept(os, "system", lambda arguments: _warn_if_bypassed(arguments[0]))
    for name in ("execv", "execve", "posix_spawn", "posix_spawnp"):
        intercept(os, name, execute)
    intercept(importlib.import_module("_posixsubprocess"), "fork_exec", fork_and_execute)
    intercept(sys.modules.get("subprocess"), "_fork_exec", fork_and_execute)


def _redirect_imports() -> None:
    copies = _read_copies()
    # After the switch from a thin environment, Python adds site-packages a second time.
    sys.path[:] = dict.fromkeys(_relocate(sys.path, copies))
    # Build back ends keep the locations of modules in dictionaries, in a generated module or in their finder.
    owners = [module for name, module in sys.modules.items() if "editable" in name]
    for owner in [*owners, *sys.meta_path]:
        for name, table in list(getattr(owner, "__dict__", {}).items()):
            if isinstance(table, dict) and not name.startswith("__"):
                table.update({key: _relocate(value, copies) for key, value in table.items()})
    sys.meta_path.append(_UnstagedModuleFinder(copies))


def _run_hidden_sitecustomize() -> None:
    sys.path[:] = [path for path in sys.path if path != _HOOK_DIRECTORY]
    this_module = sys.modules.pop(__name__)
    try:
        importlib.import_module(__name__)
    except ModuleNotFoundError as error:
        if error.name != __name__:
            raise
    finally:
        sys.modules.setdefault(__name__, this_module)


if __name__ == "sitecustomize":
    _redirect_imports()
    _keep_hook_in_children()
    _run_hidden_sitecustomize()
