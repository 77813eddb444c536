"""The commands of gpl, from Python."""
from __future__ import annotations

import json
import os
import subprocess
import warnings
from typing import Any, Sequence

from ._binary import Cluster, PrivateJob, peers_option, program, variables, words_of
from ._errors import Error


def _gpl(*words: Any, cluster: Cluster = Cluster(), warns: bool = False) -> str:
    done = cluster.run(*words, capture_output=True, text=True, errors="replace")
    if done.returncode:
        raise Error(done.stderr.strip())
    if warns and done.stderr:
        warnings.warn(done.stderr.strip(), stacklevel=3)
    return done.stdout


def run(command: Sequence[Any], *, input: Any = None, capture_output: bool = False, text: bool = False,
        check: bool = False, **options: Any) -> subprocess.CompletedProcess[Any]:
    """Run a command as a job, like subprocess.run. `options` are those of gpl run, with _ for -."""
    if isinstance(command, (str, bytes)):
        raise TypeError("command must be a list of arguments. To use a shell, pass ['sh', '-c', ...]")
    words = words_of({"stdin": input is not None, **options})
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
        _gpl("get", "--quiet", "--into", os.path.join(os.getcwd(), into), self.id, *patterns, cluster=self._cluster,
             warns=True)


def job(id: int | str, *, peers: str | None = None) -> Job:
    """Look up a job by its number, its name or "last". "L3" is job 3 of the private queue."""
    if isinstance(id, str) and id.startswith("L") and id[1:].isdigit():
        id = PrivateJob(id[1:])
    peers = "private://" if isinstance(id, PrivateJob) else peers
    return Job(json.loads(_gpl("status", "--json", *peers_option(peers), id))["jobs"][0]["job"])._through(peers)


def devices() -> dict[str, Any]:
    """Return this machine's devices and Python environments, as reported by gpl devices --json."""
    return json.loads(_gpl("devices", "--json"))
