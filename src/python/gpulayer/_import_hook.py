"""Makes editable installs import the job's copy of their sources, in an environment that is used in place.

gpl stages this file as sitecustomize.py in a directory on the job's PYTHONPATH. The file "sources" beside it has pairs
of paths, each ended by NUL: a source directory, and its copy relative to the job's directory.
"""
from __future__ import annotations

import importlib
import importlib.machinery
import os
import sys
from typing import Any, Sequence

_HOOK_DIRECTORY = os.path.dirname(os.path.abspath(__file__))
_JOB_DIRECTORY = os.path.dirname(os.path.dirname(_HOOK_DIRECTORY))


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


def _redirect_imports() -> None:
    with open(os.path.join(_HOOK_DIRECTORY, "sources"), "rb") as file:
        paths = [os.fsdecode(path) for path in file.read().split(b"\0")]
    copies = list(zip(paths[0::2], paths[1::2]))
    sys.path[:] = _relocate(sys.path, copies)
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
    _run_hidden_sitecustomize()
