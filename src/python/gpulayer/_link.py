"""The way to the cluster: a `gpl python --serve` that lives as long as this program (gpl-protocol(7), FUNCTIONS)."""
from __future__ import annotations

import codecs
import concurrent.futures
import contextlib
import itertools
import json
import os
import queue
import struct
import subprocess
import sys
import threading
from typing import TYPE_CHECKING, Any, Generator, Generic, TypeVar

from . import _commands, _pickling, _ssh
from ._errors import Error, RemoteError, RemoteTraceback, SerializationError

T = TypeVar("T")
VALUE, RAISED, LOST, PRINTED, TAKEN, ENDED, BUSY, HELLO = range(8)
_EVENT = struct.Struct("<QQQQ")


class Future(concurrent.futures.Future, Generic[T]):  # type: ignore[type-arg]
    """The pending result of one call. It can be awaited, and cancelled even while the call is running.

    `job` is the job number, or None without a cluster.
    """
    job: int | None = None

    if TYPE_CHECKING:
        def result(self, timeout: float | None = None) -> T: ...

    def __await__(self) -> Generator[Any, None, T]:
        import asyncio
        return asyncio.wrap_future(self).__await__()


def outcome_of(kind, data):
    """(value, None) or (None, exception)."""
    if kind == LOST:
        return None, Error(data.decode(errors="replace"))
    if kind == VALUE:
        try:
            return _pickling.loads(data), None
        except Exception as error:
            return None, SerializationError(f"cannot deserialize the result: {error!r}")
    text, _, pickled = data.partition(b"\0")
    text = text.decode(errors="replace").rstrip()
    try:
        error = _pickling.loads(pickled)
    except Exception:
        error = None
    if not isinstance(error, Exception):  # its SystemExit is not this program's
        lines = text.rsplit("\n  File ", 1)[-1].split("\n")
        error = RemoteError("\n".join(itertools.dropwhile(lambda line: line.startswith((" ", '"')), lines)))
    error.__cause__ = RemoteTraceback("\n" + text)
    return None, error


class Calls:
    """Those of one job. `answer(index, kind, data)` is called once for each, on the link's thread."""

    def __init__(self, count, answer, files):
        self.open, self.answer, self.files = set(range(count)), answer, files
        self.taken, self.job, self.refusal, self.is_busy = threading.Event(), None, None, False
        self.cancel, self.ended = lambda: None, Future()
        self.text = codecs.getincrementaldecoder("utf-8")("replace")

    def tell(self, kind, number, data):
        if kind == PRINTED:
            with contextlib.suppress(Exception):  # a closed stream ends no call
                sys.stderr.write(self.text.decode(data))
                sys.stderr.flush()
        elif kind == TAKEN:
            self.job = number or None
            self.taken.set()
        elif kind in (ENDED, BUSY):
            self.files.remove()
            with contextlib.suppress(concurrent.futures.InvalidStateError):  # cancelled
                self.ended.set_result(None)
            if not self.taken.is_set():
                self.refusal, self.is_busy = Error(data.decode(errors="replace")), kind == BUSY
                return self.taken.set()
            for index in sorted(self.open):
                self.tell(LOST, index, data)
        elif number in self.open:
            self.open.remove(number)
            self.answer(number, kind, data)


class Link:
    """Without a cluster it runs one job itself, and ends."""

    def __init__(self, words, variables):
        self.jobs, self.numbers, self.outbox, self.lives = {}, itertools.count(1), queue.SimpleQueue(), True
        # Signals come to the main thread alone: none cuts a message in two.
        greeted = concurrent.futures.Future()
        threading.Thread(target=self._live, args=([_commands.program(), "python", "--serve", *words], variables, greeted),
                         name="gpulayer", daemon=True).start()
        self.has_cluster = greeted.result()
        threading.Thread(target=self._speak, name="gpulayer", daemon=True).start()

    def _live(self, command, variables, greeted):
        """The process ends with the thread that has started it."""
        try:
            # A session of its own: what Ctrl-C means is for this program to say.
            self.process = subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, env=variables,
                                            start_new_session=True)
            hello = self._read()
            if not hello or hello[1] != HELLO:
                self.process.communicate()
                raise Error(hello[3].decode(errors="replace") if hello else "gpl exited during startup")
        except Exception as error:
            return greeted.set_exception(error)
        greeted.set_result(hello[2] == 1)
        self._listen()

    def _read(self):
        head = self.process.stdout.read(_EVENT.size)
        if len(head) < _EVENT.size:
            return None
        job, kind, number, size = _EVENT.unpack(head)
        return job, kind, number, self.process.stdout.read(size)

    def _listen(self):
        for job, kind, number, data in iter(self._read, None):
            (self.jobs.pop(job) if kind in (ENDED, BUSY) else self.jobs[job]).tell(kind, number, data)
        self.lives = False
        self.outbox.put(None)
        self.process.stdout.close()
        why = b"gpl exited with code %d" % self.process.wait()
        left = [str(calls.job) for calls in list(self.jobs.values()) if calls.job]
        while self.jobs:
            self.jobs.popitem()[1].tell(ENDED, 0, why)
        if left:
            subprocess.run([self.process.args[0], "cancel", *self.process.args[3:], *left], env=_commands.variables(),
                           stdin=subprocess.DEVNULL, capture_output=True)

    def _speak(self):
        with contextlib.suppress(BrokenPipeError), self.process.stdin:  # which _listen tells
            for message in iter(self.outbox.get, None):
                self.process.stdin.write(message)
                self.process.stdin.flush()

    def _send(self, request, records=()):
        body = b"".join(struct.pack("<Q", len(each)) + each for each in [json.dumps(request, ensure_ascii=False).encode(), *records])
        self.outbox.put(struct.pack("<Q", len(body)) + body)

    def submit(self, request, records, calls):
        number = next(self.numbers)
        self.jobs[number] = calls
        calls.cancel = (lambda: self._send({"cancel": number})) if self.has_cluster else self.process.terminate
        try:
            self._send({**request, "id": number}, records)
        except UnicodeError:
            del self.jobs[number]
            raise Error("an option or the script's path is not valid UTF-8") from None
        if not self.lives and self.jobs.pop(number, None):
            calls.tell(ENDED, 0, b"gpl has exited")


_links: dict[Any, Link] = {}
_lone: list[Link] = []
_lock = threading.Lock()


def link_for(options):
    words = [*(["--local"] if options.get("local") else []), *(["--peers", options["peers"]] if options.get("peers") else [])]
    # gpl takes the values of secrets from its own environment.
    key = (os.getpid(), *words, str(os.environ) if "secrets" in options or "env" in options else "")
    with _lock:
        if key in _links and _links[key].lives:
            return _links[key]
        # Without a queue, as many at a time as there are processors.
        _lone[:] = [link for link in _lone if link.lives]
        if len(_lone) >= max(os.cpu_count() or 1, 2):
            _lone.pop(0).process.wait()
        if not options.get("local"):
            _ssh.log_in(options.get("peers"))
        link = Link(words, _commands.variables())
        if link.has_cluster:
            _links[key] = link
        else:
            _lone.append(link)
        return link


def _leave_links_to_the_parent():
    """Or they would not see its end."""
    global _lock
    _lock = threading.Lock()
    with open(os.devnull, "wb") as null:
        for link in [*_links.values(), *_lone]:
            if not link.process.stdin.closed:
                os.dup2(null.fileno(), link.process.stdin.fileno(), inheritable=False)
    _lone.clear()


os.register_at_fork(after_in_child=_leave_links_to_the_parent)
