"""Submits calls as a job."""
from __future__ import annotations

import concurrent.futures
import functools
import threading
from typing import Any, Callable, Mapping, NamedTuple, Sequence, Tuple

from . import _arguments, _binary, _futures, _globals, _lineage, _link, _pickling, _program, _segments, _streams
from ._errors import Error
from ._futures import FAILED, RAISED, VALUE

Arguments = Tuple[Sequence[Any], Mapping[str, Any]]  # positional and keyword
Answer = Callable[[int, int, Any], None]  # the call's index, the kind of answer and its data

outer_options: list[str] | None = None  # of the call that this process is running on a worker


def _needs(words: Sequence[str]) -> set[tuple[str, str]]:
    """Return the options that decide where a job can run."""
    deciding = ("--gpu", "--cpus", "--memory", "--framework", "--integration", "--environment", "--label", "--compute")
    return {(name, value) for name, value in zip(words, words[1:])
            if name == "--on" or (name.startswith(deciding) and "=" not in name)}


def completed(value: Any) -> Any:
    """Run the coroutine that an async function has returned. Any other value is returned as it is."""
    if not hasattr(type(value), "cr_await"):
        return value
    import asyncio
    with concurrent.futures.ThreadPoolExecutor(1) as beside:
        return beside.submit(asyncio.run, value).result() if asyncio._get_running_loop() else asyncio.run(value)


class Context(NamedTuple):
    """What a job takes from the program at the moment of the call."""
    program: _program.Program
    words: list[str]
    variables: Mapping[str, str]
    link: _link.Link | None  # if one is open


def context_for(options: Mapping[str, Any]) -> Context:
    return Context(_program.describe(not options.get("no_stage")),
                   _binary.words_of({name: value for name, value in options.items()
                                     if name not in ("coalesce", "stream")}),
                   _binary.shared_variables(), _link.open_link_for(options))


class _Submission:
    """One job, until it has been sent to `gpl python --serve`."""

    def __init__(self, function: Any, options: Mapping[str, Any], arguments: Sequence[Arguments], answer: Answer,
                 records: list[bytes] | None, context: Context, extra: Mapping[str, Any]) -> None:
        is_actor, self.is_staged = "actor" in extra, not options.get("no_stage")
        program, words, variables, link = context
        is_detached = "detached" in extra
        # Calls that wait for their own calls could hold every CPU. If none is free, the inner ones run in place.
        self.may_run_here = (outer_options is not None and not is_actor and not is_detached and
                             not options.get("checkpoint") and
                             _needs(words) <= {("--cpus", "1"), *_needs(outer_options)})
        self.writer = _arguments.Writer()
        what = "the class" if is_actor and "generator" not in extra else "the function"
        if not records:
            calls = self.writer.records(arguments)
        self.records = records or [_globals.function_record(function, what, self.writer.used), *calls]
        self.link = link if link and not is_detached else _link.link_for(options, is_detached)
        shared = _segments.offer()
        self.calls = _link.Calls(len(arguments), answer, self.writer, shared[1])
        name = getattr(function, "__qualname__", type(function).__name__)
        stores = bool(extra.get("pipelines")) and not self.link.is_private and self.is_staged
        self.header = {**program.header, "options": words, "shared": shared, "stores": stores}
        if is_detached:
            self.header.update(shared=None, stores=True, detached=True)
        if is_actor:
            self.header["actor"] = None
            self.header.update({key: extra[key] for key in ("generator", "concurrency", "restarts") if key in extra})
            name += " (stream)" if "generator" in extra else " (actor)"
        self.request: dict[str, Any] = {
            "name": f"{program.header['main'] or 'python'}:{name}",
            "words": [*(["--priority=1"] if self.may_run_here else []), f"--env=GPL_CALLER={program.identity}", *words,
                      *(f"--stage={path}" for path in program.staged),
                      # This package must know whether the job is staged, and actors have `restarts`.
                      "--no-default=no_stage" + (",retries" if is_actor else "")],
            "folder": program.folder, "modules": program.modules, "batch": 0, "only_now": self.may_run_here,
            "header": self.header, **extra}
        if changes := self.link.changes_in(variables):
            self.request["variables"] = changes
        if "generator" in extra:  # This format has a socket too, and a warm interpreter.
            self.request["stream"] = self.request.pop("actor")
        if options.get("stream") and len(arguments) == 1 and not (is_actor or records):
            self.calls.offer = _streams.Offer(self.writer.segments)
            self.header["stream"], self.request["stream"] = self.calls.offer.token, self.calls.offer.directory

    def start(self) -> None:
        awaited = self.writer.futures and [*self.writer.futures, *_lineage.checks_for(self.writer.futures)]
        if not self.request.get("pipelines"):  # The caller is going to wait for the answers.
            _futures.avoid_deadlock(awaited)
        pending = [future for future in awaited if not future.done()]
        if not pending or self.may_run_here:
            return self._send()
        # This first request only fixes the job's files, and checks its options.
        self.link.submit(self.request, [], self.calls)
        self.request["resumes"] = True
        self.calls.number.inputs = [future._number for future in self.writer.futures]
        lock, callbacks = threading.Lock(), _futures.callback_queue()

        def on_done(_: object) -> None:
            with lock:
                pending.pop()
                if not pending:
                    callbacks.put(self._resume)
        self.calls.accepted.wait()
        for future in list(pending):
            future.add_done_callback(on_done)

    def _resume(self) -> None:
        try:
            if not self.calls.ended.done():
                self._send()
        except Exception as error:
            self._fail(error)

    def _fail(self, error: BaseException) -> None:
        for index in sorted(self.calls.open):
            self.calls.tell(FAILED, index, error)
        self.calls.cancel()

    def _takes_stored(self, value: _futures.Stored) -> bool:
        """A spawned call gets its own copy, because only this program could compute the value again."""
        return value.link is self.link and self.is_staged and not value.is_only_here and "detached" not in self.request

    def _send(self) -> None:
        writer = self.writer
        if writer.futures:
            _futures.avoid_deadlock(writer.futures)
            concurrent.futures.wait([future for future in writer.futures if not future.done()])
            failure = next(filter(None, (future._failure() for future in writer.futures)), None)
            if failure and len(self.records) == 2:
                self._fail(failure)
                if "resumes" not in self.request:
                    self.calls.tell(_link.QUEUED, 0, b"")
                    self.calls.tell(_link.ENDED, 0, b"")
                return
            entries = self.header["futures"] = writer.resolve_futures(self._takes_stored)
            self.request["stored"] = [int(job) for _, _, job in entries if job]
            self.request["restores"] = any(value.recipe for value in writer.stored)
            self.calls.restore_inputs = functools.partial(_lineage.restore_for_job, self.link, self.request,
                                                          writer.stored)
        if self.header["stores"]:
            self.request["repeatable"] = True
            self.calls.make_recipe = functools.partial(_lineage.Recipe, self.link, self.request, self.records,
                                                       list(writer.segments.values()), writer.stored)
        if writer.segments:
            self.header["directories"] = writer.directories()
            self.request["segments"] = [segment.path for segment in writer.segments.values()]
        self.request["packed"] = bool(writer.segments or writer.futures)
        self.link.submit(self.request, self.records, self.calls)


def submit(function: Any, options: Mapping[str, Any], arguments: Sequence[Arguments], answer: Answer,
           records: list[bytes] | None = None, context: Context | None = None, **extra: Any) -> _link.Calls:
    """Submit a job with the files as they are now, or raise the cluster's refusal.

    `records` are the function and the arguments, if they are serialized already. `extra` is added to the request.
    """
    if _program.loading:
        raise Error(f"{_program.loading} makes a remote call at import time. Move the call under "
                    '`if __name__ == "__main__":`')
    submission = _Submission(function, options, arguments, answer, records, context or context_for(options), extra)
    calls = submission.calls
    try:
        submission.start()
        calls.accepted.wait()
    except BaseException:
        calls.cancel()
        raise
    if calls.refusal and not calls.is_busy:
        raise calls.refusal
    for index, (args, kwargs) in enumerate(arguments if calls.is_busy else ()):
        try:
            if submission.writer.futures:
                plain = _arguments.Writer(packs=False)
                record, = plain.records([(args, kwargs)])
                args, kwargs = _arguments.Reader(plain.directories(), []).arguments(record)
            answer(index, VALUE, _pickling.dumps(completed(function(*args, **kwargs)), "the result", True))
        except Exception as error:
            answer(index, RAISED, repr(error).encode() + b"\0" + _pickling.dumps_exception(error))
    return calls
