"""Keeps an interpreter that serves many tasks consistent with the files and variables of each."""
from __future__ import annotations

import contextlib
import hashlib
import importlib
import os
import stat
import sys
import time
import types
from typing import Any, Callable, Iterator, Mapping, Optional, Tuple

_PACKAGE = os.path.dirname(__file__)
_MAX_HASHED_BYTES = 16 << 20  # Larger files are compared by size and time.
_MAX_TOTAL_HASHED_BYTES = 64 << 20  # of the files that calls read
_MAX_FUNCTIONS = 64

Fingerprint = Optional[Tuple[int, object]]


def _files_up_to_import() -> list[str] | None:
    """Return the source files on the stack, up to the module that is being imported. None outside of an import."""
    files = []
    frame: types.FrameType | None = sys._getframe()
    while frame:
        code = frame.f_code
        files.append(code.co_filename)
        if (code.co_name == "<module>" and code.co_filename == frame.f_globals.get("__file__") and
                not code.co_filename.startswith(_PACKAGE)):
            return files
        frame = frame.f_back
    return None


def _fingerprint(path: str, by_content: bool) -> Fingerprint:
    try:
        status = os.stat(path)
        if os.path.isdir(path):
            return 0, sorted(name for name in os.listdir(path) if not name.startswith((".", "__pycache__")))
        if not by_content or status.st_size > _MAX_HASHED_BYTES or not os.path.isfile(path):
            return status.st_size, status.st_mtime_ns
        with open(path, "rb") as file:
            return status.st_size, hashlib.blake2b(file.read()).digest()
    except (OSError, ValueError):
        return None


def _set_variable(name: bytes, value: bytes | None) -> None:
    if value is not None:
        os.environb[name] = value
        return
    try:
        del os.environb[name]
    except KeyError:
        os.unsetenv(name)


class WarmState:
    """Tracks what imports and calls have read and set. A process has one, because audit hooks are permanent.

    Globals may depend on any file of the job that was read, and on any directory that an import has listed.
    Variables that an import sets apply to all later calls. Those that a call sets apply only to the same function.
    """

    def __init__(self, directory: str) -> None:
        self._directory = directory + "/"
        self._tree: str | None = None
        self._module_count = 0
        self._opened: set[str] = set()
        self._written: set[str] = set()  # or examined, by the running task
        self._started_ns = self._hashed_bytes = 0
        self._job_files: dict[str, Fingerprint] = {}
        self._other_files: dict[str, Fingerprint] = {}  # such as editable installs
        self._variables: dict[bytes, bytes | None] = dict(os.environb)
        self._by_function: dict[object, dict[bytes, bytes | None]] = {}
        self._changes: dict[bytes, bytes | None] | None = None  # by the function that is running

        handlers: dict[str, Callable[..., None]] = {
            "exec": self._note_code, "open": self._note_open, "sqlite3.connect": self._note_open,
            "os.listdir": self._note_listing, "os.scandir": self._note_listing,
            "os.putenv": self._note_variable, "os.unsetenv": self._note_variable}

        def audit(event: str, args: tuple[Any, ...]) -> None:
            if event in handlers and self._changes is not None:
                with contextlib.suppress(Exception):  # It would fail the user's call.
                    handlers[event](*args)
        sys.addaudithook(audit)

    def _note_code(self, code: types.CodeType) -> None:
        # Not every module is in sys.modules.
        if code.co_name == "<module>" and code.co_filename.endswith(".py"):
            self._opened.add(os.path.abspath(code.co_filename))

    def _note_open(self, path: Any, _: Any = None, flags: int = os.O_RDONLY) -> None:
        path = "" if isinstance(path, int) else os.path.abspath(os.fsdecode(path))
        if (not path.startswith(self._directory) or path in self._job_files or path in self._written or
                "__pycache__" in path or "/.gpl/values/" in path):
            return
        self._written.add(path)  # The fingerprint opens it too.
        if flags & os.O_ACCMODE == os.O_WRONLY or flags & (os.O_TRUNC | os.O_EXCL):
            return
        size = 0
        with contextlib.suppress(OSError):
            status = os.stat(path)
            # Compiled code or a child process of this task has written it.
            if not stat.S_ISREG(status.st_mode) or self._started_ns <= status.st_mtime_ns <= time.time_ns():
                return
            size = status.st_size if status.st_size <= _MAX_HASHED_BYTES else 0
        self._hashed_bytes += size
        # The task may overwrite it later.
        self._job_files[path] = _fingerprint(path, self._hashed_bytes <= _MAX_TOTAL_HASHED_BYTES)

    def _note_listing(self, path: Any) -> None:
        path = os.path.abspath(os.fsdecode(path or ".")) + "/"
        files = path.startswith(self._directory) and _files_up_to_import()
        # The import system and libraries that look for plug-ins list the job's directory too.
        if files and files[-1].startswith(self._directory) and not any("importlib" in each for each in files):
            self._opened.add(path)

    def _note_variable(self, name: bytes, value: bytes | None = None) -> None:
        if not name or b"=" in name or self._changes is None:  # The call fails.
            return
        if _files_up_to_import():
            self._variables[name] = value
            self._changes.pop(name, None)
        else:
            self._changes[name] = value

    def find_change(self, tree: str) -> str | None:
        """Return the name of a loaded file that differs in the next task, whose files are in place."""
        for path, then in self._other_files.items():
            if _fingerprint(path, False) != then:
                return path
        if self._tree != tree:
            for path, then in self._job_files.items():
                if _fingerprint(path, not (then and isinstance(then[1], int))) != then:
                    return path
            self._tree = tree
            importlib.invalidate_caches()
        return None

    def note_files(self) -> None:
        """Call this after each task, while its files are still in place."""
        paths, self._opened = self._opened, set()
        if self._module_count != len(sys.modules):
            self._module_count = len(sys.modules)
            for module in list(sys.modules.values()):
                # Other kinds of module may load themselves when they are inspected.
                path = type(module) in (types.ModuleType,) and vars(module).get("__file__")
                if isinstance(path, str):
                    paths.add(os.path.normpath(path))
        for path in paths.difference(self._job_files, self._other_files):
            if path.startswith(self._directory):
                self._job_files[path] = _fingerprint(path, True)
            elif not path.startswith((sys.prefix + "/lib", sys.base_prefix + "/lib", _PACKAGE)) \
                    and "site-packages" not in path:
                self._other_files[path] = _fingerprint(path, False)

    @contextlib.contextmanager
    def variables_of(self, function: object, task: Mapping[bytes, bytes]) -> Iterator[None]:
        """Set the variables for one task, and restore the common ones afterwards."""
        changes = self._by_function.pop(function, {})
        for name, value in {**changes, **task}.items():
            _set_variable(name, value)
        self._changes, self._written, self._started_ns = changes, set(), time.time_ns()
        try:
            yield
        finally:
            self._changes = None
            for name in {*changes, *task}:
                _set_variable(name, self._variables.get(name))
            if changes:
                self._by_function[function] = changes
            if len(self._by_function) > _MAX_FUNCTIONS:
                del self._by_function[next(iter(self._by_function))]
