"""The commands of gpl, from Python."""
from __future__ import annotations

import functools
import json
import os
import shutil
import subprocess
import sys
from typing import Any, Iterable, Mapping, Sequence

from ._errors import Error

_OPTIONS = {"timeout": "time-limit", "frameworks": "framework", "labels": "label", "secrets": "secret"}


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
        if key in ("timeout", "time_limit", "grace", "gpu_idle_limit") and not isinstance(value, str):
            value = f"{-int(-value // 1)}s"
        if key == "grid" and isinstance(value, Mapping):
            value = {parameter: _grid_values(values) for parameter, values in value.items()}
        if isinstance(value, Mapping):
            value = [f"{k}{v or ''}" if key == "frameworks" else f"{k}={v}" for k, v in value.items()]
        for each in value if isinstance(value, (list, tuple, set)) else [value]:
            words += [name, str(each)]
    return words


def peers_option(peers: str | None) -> list[str]:
    return [f"--peers={peers}"] if peers else []


class Cluster:
    """Runs gpl commands on one cluster, which `peers` or else the project in `directory` selects."""

    def __init__(self, peers: str | None = None, directory: str | None = None,
                 environment: Mapping[str, str] | None = None) -> None:
        self.peers, self.directory, self._environment = peers, directory, environment

    def run(self, command: str, *words: Any, **options: Any) -> subprocess.CompletedProcess[Any]:
        """`options` are those of subprocess.run."""
        return subprocess.run([program(), command, *peers_option(self.peers), *map(str, words)],
                              cwd=self.directory if self.directory and os.path.isdir(self.directory) else None,
                              env=self._environment or variables(), stdin=subprocess.DEVNULL, **options)


def _gpl(*words: Any, cluster: Cluster = Cluster()) -> str:
    done = cluster.run(*words, capture_output=True, text=True, errors="replace")
    if done.returncode:
        raise Error(done.stderr.strip())
    return done.stdout


@functools.lru_cache(maxsize=None)
def _has_project_defaults(binary: str) -> bool:
    version = subprocess.run([binary, "--version"], stdin=subprocess.DEVNULL, capture_output=True).stdout
    return not version.startswith((b"gpl 0.1.", b"gpl 0.2."))


def run(command: Sequence[Any], *, input: Any = None, capture_output: bool = False, text: bool = False,
        check: bool = False, **options: Any) -> subprocess.CompletedProcess[Any]:
    """Run a command as a job, like subprocess.run. `options` are those of gpl run, with _ for -."""
    if isinstance(command, (str, bytes)):
        raise TypeError("command must be a list of arguments. To use a shell, pass ['sh', '-c', ...]")
    words = words_of({"stdin": input is not None, **options})
    words = [word for word in words if not word.startswith("--no-default=") or _has_project_defaults(program())]
    return subprocess.run([program(), "run", *words, "--", *map(str, command)], env=variables(), input=input,
                          capture_output=capture_output, text=text, check=check)


class Job:
    """A handle to a cluster job."""

    def __init__(self, id: int) -> None:
        self.id = id
        self._cluster = Cluster()

    def _through(self, peers: str | None, directory: str | None = None) -> Job:
        self._cluster = Cluster(peers, directory)
        return self

    def __repr__(self) -> str:
        return f"gpulayer.job({self.id!r})"

    def status(self) -> dict[str, Any]:
        """Return the job's object from gpl status --json."""
        return json.loads(_gpl("status", "--json", self.id, cluster=self._cluster))["jobs"][0]

    def wait(self, timeout: float | None = None) -> int:
        """Wait for the job and return its exit code. Raises subprocess.TimeoutExpired after `timeout` seconds."""
        return self._cluster.run("wait", self.id, timeout=timeout).returncode

    def result(self, timeout: float | None = None, *, trust: bool = False) -> Any:
        """Wait for a spawned call and return its value, or raise its exception. This can be repeated.

        Raises concurrent.futures.TimeoutError after `timeout` seconds, and the job keeps running. Unpickling can run
        code, so the result of another user's job requires `trust`.
        """
        from . import _spawning
        return _spawning.result(self.id, self._cluster, timeout, trust)

    def logs(self, stream: str = "stdout") -> str:
        """Return the job's "stdout" or "stderr". Anything a Python function prints is in "stderr"."""
        return self._cluster.run("logs", "--" + stream, self.id, stdout=subprocess.PIPE, stderr=subprocess.STDOUT,
                                 check=True, text=True, errors="replace").stdout

    def cancel(self) -> None:
        """Cancel the job without waiting for it to end."""
        _gpl("cancel", self.id, cluster=self._cluster)

    def get(self, *patterns: str, into: str = ".") -> None:
        """Download the output files that match `patterns` (default: all) into the directory `into`."""
        _gpl("get", "--into", os.path.join(os.getcwd(), into), self.id, *patterns, cluster=self._cluster)


def job(id: int | str, *, peers: str | None = None) -> Job:
    """Look up a job by its number, its name or "last". A local run, such as "L3", supports only result and get."""
    if isinstance(id, str) and id.startswith("L") and id[1:].isdigit():
        local_run: Any = id
        return Job(local_run)
    return Job(json.loads(_gpl("status", "--json", *peers_option(peers), id))["jobs"][0]["job"])._through(peers)


def devices() -> dict[str, Any]:
    """Return this machine's devices and Python environments, as reported by gpl devices --json."""
    return json.loads(_gpl("devices", "--json"))
