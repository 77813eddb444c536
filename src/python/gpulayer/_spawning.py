"""Calls that outlive their caller: submitting one, and reading its result in any program."""
from __future__ import annotations

import contextlib
import json
import os
import tempfile
import threading
from typing import Any, Iterator, Mapping

from . import _binary, _futures, _jobs, _pickling, _segments, _values, _waits
from ._errors import Error, SerializationError
from ._kinds import refusal
from ._queries import Queries, report

_MAX_DOWNLOAD_ATTEMPTS = 3
_QUIET_SECONDS = 10
_EXPLAIN_SECONDS = 30
_nested: set[int] = set()  # the calls that this process has spawned from inside a job


def spawn(function: Any, options: Mapping[str, Any], arguments: _jobs.Arguments) -> tuple[int, _binary.Cluster]:
    """Return the job's number and its cluster once that has committed the job, with all its arguments."""
    if message := refusal("spawn", options):
        raise Error(f"spawn() {message}")
    answers: list[Any] = []
    calls = _jobs.submit(function, options, [arguments], lambda _, __, data: answers.append(data), detached=True)
    try:
        with _waits.waiting_for(calls.number.inputs):
            calls.has_ended.wait()
    except BaseException:
        calls.cancel()
        raise
    # The request ends without a value: with the exception of a Future among the arguments, an error, or nothing.
    if isinstance(answers[0], BaseException):
        raise answers[0]
    if answers[0]:
        raise Error(answers[0].decode(errors="replace"))
    if _waits.is_nested:
        _nested.add(calls.number.value)
    return calls.number.value, calls.link.cluster


def _download(queries: Queries, directory: str) -> str:
    for _ in range(_MAX_DOWNLOAD_ATTEMPTS):
        place = queries.settled("--locate")[0]
        problem = place["reason"]
        if place["state"] != "available":
            break
        problem = queries.download(directory)
        if not problem:
            return os.path.join(directory, _values.STORED_PATH)
    raise Error(f"cannot download the result of job {queries.job}: {problem}")


def _load(job: int, definitions: bytes, load: Any, source: Any) -> Any:
    try:
        with _pickling.definitions_for_main(definitions):
            return load(source)
    except Exception as error:
        advice = ". Define or import it in this program" if isinstance(error, (AttributeError, ImportError)) else ""
        raise SerializationError(f"cannot deserialize the result of job {job}: {error!r}{advice}") from error


@contextlib.contextmanager
def _explaining_wait(job: int, cluster: _binary.Cluster) -> Iterator[None]:
    """Print once why the job is queued, if the block takes long."""
    def explain() -> None:
        with contextlib.suppress(Exception):  # The wait itself reports an unreachable cluster.
            found = json.loads(cluster.run("explain", "--json", job, capture_output=True, start_new_session=True,
                                           timeout=_EXPLAIN_SECONDS).stdout)
            if found["verdict"] != "fits" and not timer.finished.is_set():
                report(f"job {job}: {found['headline']}")
    timer = threading.Timer(_QUIET_SECONDS, explain)
    timer.name = "gpulayer"
    timer.daemon = True
    with contextlib.suppress(RuntimeError):  # The program is exiting.
        timer.start()
    try:
        yield
    finally:
        timer.cancel()


def result(job: int, cluster: _binary.Cluster, timeout: float | None, trust: bool) -> Any:
    """Implements Job.result."""
    def check_owner() -> None:
        if not trust and not header.get("own", True):
            raise Error(f"job {job} was submitted by another user or from another machine's account, and unpickling "
                        "its result can run any code. If you trust its submitter, call result(trust=True)")
    queries = Queries(job, cluster, timeout)
    header, data = queries.once("--result")
    check_owner()
    with _explaining_wait(job, cluster) if header["state"] == "pending" else contextlib.nullcontext():
        if header["state"] == "pending" and timeout is None and job in _nested:
            with _waits.waiting_for([]):
                deadlock = queries.once("--await")[0]["reason"]
            if deadlock:
                raise Error(f"job {job}: {deadlock}")
        if header["state"] in ("pending", "unreachable"):
            header, data = queries.settled("--result")
            check_owner()
    if header["state"] not in ("returned", "raised"):
        raise Error(f"cannot read the result of job {job}: {header['reason']}")
    definitions, data = data[:header["definitions"]], data[header["definitions"]:]
    if header["state"] == "raised":
        raise _load(job, definitions, _futures.exception_in, _futures.Raised(job, data))
    if data.startswith(_values.STORED + b"["):
        with tempfile.TemporaryDirectory(dir=_segments.directory_for(json.loads(data[1:])[0])) as directory:
            return _load(job, definitions, _values.load_file, _download(queries, directory))
    if not data.startswith((b"\x80", _values.BUFFERS)):
        raise Error(f"the result of job {job} went only to its caller. Use spawn() to keep a result in the cluster")
    return _load(job, definitions, _values.loads, data)
