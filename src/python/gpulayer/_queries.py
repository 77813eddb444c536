"""Queries about the result of a call, each in a gpl process of its own (gpl-protocol(7), FUNCTIONS)."""
from __future__ import annotations

import concurrent.futures
import contextlib
import json
import os
import subprocess
import sys
import time
from typing import Any, Sequence

from . import _binary, _values
from ._errors import Error

UNREACHABLE_SECONDS = 60  # how long the machine that holds a result may be away
_MIN_QUERY_SECONDS = 5  # so that timeout=0 still reads a result that exists
_RETRY_SECONDS = 0.5
_MAX_POLL_SECONDS = 2e6  # the system call's limit


def report(message: str) -> None:
    with contextlib.suppress(Exception):  # A closed stream ends no call.
        print("gpl: " + message, file=sys.stderr, flush=True)


class Queries:
    """The queries about one job. `timeout` is in seconds, for all of them together."""

    def __init__(self, job: int, cluster: _binary.Cluster, timeout: float | None = None) -> None:
        self.job, self._cluster = job, cluster
        self._deadline = float("inf") if timeout is None else time.monotonic() + timeout

    def _timed_out(self) -> Exception:
        return concurrent.futures.TimeoutError(f"timed out while waiting for the result of job {self.job}")

    def _run(self, arguments: Sequence[str], min_seconds: float) -> subprocess.CompletedProcess[bytes]:
        seconds = max(self._deadline - time.monotonic(), min_seconds)
        try:
            return self._cluster.run(*arguments, str(self.job), capture_output=True, start_new_session=True,
                                     timeout=None if seconds > _MAX_POLL_SECONDS else seconds)
        except subprocess.TimeoutExpired:
            raise self._timed_out() from None

    def download(self, directory: str) -> str:
        """Fetch the stored value to STORED_PATH in `directory`, without a timeout. Returns the problem, or ""."""
        done = self._cluster.run("get", "--quiet", "--into", directory, self.job, _values.STORED_PATH,
                                 capture_output=True, start_new_session=True)
        # The file appears only when it is verified. gpl get also fails if the files of an earlier attempt are lost.
        if os.path.isfile(os.path.join(directory, _values.STORED_PATH)):
            return ""
        return done.stderr.decode(errors="replace").strip() or "gpl get failed"

    def once(self, flag: str) -> tuple[dict[str, Any], bytes]:
        """Return the header and the bytes of the response to --result or --locate."""
        done = self._run(["python", flag], _MIN_QUERY_SECONDS)
        if done.returncode:
            raise Error(f"cannot read the result of job {self.job}: {done.stderr.decode(errors='replace').strip()}")
        header, _, data = done.stdout.partition(b"\0")
        return json.loads(header), data

    def settled(self, flag: str) -> tuple[dict[str, Any], bytes]:
        """Like `once`, but waits for the end of the job, and for a machine that is briefly unreachable."""
        gives_up_at, has_waited = None, False
        while True:
            header, data = self.once(flag)
            if header["state"] == "pending":
                time.sleep(_RETRY_SECONDS if has_waited else 0)
                self._run(["wait"], 0)
                has_waited = True
                continue
            now = time.monotonic()
            if header["state"] != "unreachable" or (gives_up_at is not None and now >= gives_up_at):
                return header, data
            if now >= self._deadline:
                raise self._timed_out()
            if gives_up_at is None:
                gives_up_at = now + UNREACHABLE_SECONDS
                report(f"the result of job {self.job} is on an unreachable machine. "
                       f"Waiting up to {UNREACHABLE_SECONDS}s")
            time.sleep(_RETRY_SECONDS)
