"""Finds and runs the gpl binary, and builds its arguments and environment."""
from __future__ import annotations

import os
import shutil
import subprocess
import sys
from typing import Any, Iterable, Mapping

from ._errors import Error

_OPTIONS = {"timeout": "time-limit", "frameworks": "framework", "labels": "label", "secrets": "secret"}
_DURATIONS = "timeout @options durations run@".split()  # See cmake/option_lists.cmake.


def program() -> str:
    """$GPL_PROGRAM; the binary that wrote this package; that of its wheel; the one on PATH."""
    for path in (os.environ.get("GPL_PROGRAM"), os.path.join(os.path.dirname(__file__), "gpl"),
                 os.path.join(sys.prefix, "bin", "gpl"), shutil.which("gpl")):
        if path and os.access(path, os.X_OK):
            return os.path.abspath(path)
    raise Error("cannot find the gpl binary. Add it to PATH, or set GPL_PROGRAM to its path")


def _own_python() -> str:
    """This interpreter's environment; "" where it is the machine's."""
    return sys.prefix if sys.prefix not in ("/usr", "/usr/local") else ""


def variables() -> dict[str, str]:
    """For gpl. A job's Python is this one, whatever the shell had activated."""
    found = dict(os.environ, VIRTUAL_ENV=_own_python(), GPL_FALLBACK_ENVIRONMENT="" if _own_python() else "none")
    # In a job: the folders of its worker.
    found.update({name[4:]: value for name, value in os.environ.items() if name.startswith("GPL_XDG_")})
    return found


_snapshot: tuple[Mapping[Any, Any] | None, Mapping[str, str]] = None, {}


def shared_variables() -> Mapping[str, str]:
    """Like `variables`, but returns the same object until a variable changes."""
    global _snapshot
    now = getattr(os.environ, "_data", os.environ)  # Comparing os.environ itself would decode every entry.
    snapshot = _snapshot
    if snapshot[0] != now:
        snapshot = _snapshot = now.copy(), variables()
    return snapshot[1]


def _grid_values(values: Any) -> str:
    """Return the VALUES of --grid. A string is in that syntax already, and the elements of a collection are literal."""
    if isinstance(values, range) and values:
        return f"{values[0]}:{values[-1]}:{values.step}"
    if isinstance(values, str):
        return values
    return ",".join(str(value).replace("\\", r"\\").replace(",", r"\,").replace(":", r"\:")
                    for value in (values if isinstance(values, Iterable) else [values]))


def words_of(options: Mapping[str, Any]) -> list[str]:
    """The options of gpl run, which judges them."""
    words: list[str] = []
    for key, value in options.items():
        name = "--" + _OPTIONS.get(key, key.replace("_", "-"))
        if value is None or isinstance(value, bool):
            words += [name] if value else []
            if value is False:
                words.append("--no-default=" + ("gpus" if key == "gpu" else name[2:]))
            continue
        if key in _DURATIONS and not isinstance(value, str):
            value = f"{-int(-value // 1)}s"
        if key == "grid" and isinstance(value, Mapping):
            value = [f"{parameter}{'=' if isinstance(values, str) else ':='}{_grid_values(values)}"
                     for parameter, values in value.items()]
        if isinstance(value, Mapping):
            value = [f"{k}{v or ''}" if key == "frameworks" else f"{k}={v}" for k, v in value.items()]
        for each in value if isinstance(value, (list, tuple, set)) else [value]:
            words += [name, str(each)]
    return words


class PrivateJob(int):
    """The number of a job in the private queue. A cluster may have another job with that number."""


def peers_option(peers: str | None) -> list[str]:
    return [f"--peers={peers}"] if peers else []


class Cluster:
    """Runs gpl commands on one cluster, which `peers` or else the project in `directory` selects."""
    __module__ = "gpulayer._commands"  # Stored pickles of a Job name the class there.

    def __init__(self, peers: str | None = None, directory: str | None = None,
                 environment: Mapping[str, str] | None = None) -> None:
        self.peers, self.directory, self._environment = peers, directory, environment

    def run(self, command: str, *words: Any, **options: Any) -> subprocess.CompletedProcess[Any]:
        """`options` are those of subprocess.run."""
        return subprocess.run([program(), command, *peers_option(self.peers), *map(str, words)],
                              cwd=self.directory if self.directory and os.path.isdir(self.directory) else None,
                              env=self._environment or variables(), stdin=subprocess.DEVNULL, **options)
