"""The way to the cluster: a `gpl python --serve` that lives as long as this program (gpl-protocol(7), FUNCTIONS)."""
from __future__ import annotations

import codecs
import collections
import concurrent.futures
import contextlib
import itertools
import json
import os
import queue
import select
import struct
import subprocess
import sys
import threading
from typing import Any, Mapping

from . import _binary, _futures, _ssh, _streams, _values, _waits
from ._errors import Error
from ._futures import LOST, RAISED, VALUE

PRINTED, TAKEN, ENDED, BUSY, HELLO, QUEUED, LACKS_VALUES, REPEATABLE = range(3, 11)
_PROTOCOL = 6  # wire::protocol
_EVENT = struct.Struct("<QQQQ")
_to_json = json.JSONEncoder(ensure_ascii=False, check_circular=False).encode


class Calls:
    """Those of one job. `answer(index, kind, data)` is called once for each, usually on the link's thread.

    `arguments` is kept alive until the job ends. `shared` is the directory for results in shared memory.
    """
    make_recipe: Any = None  # takes the number of repeats, and returns a _lineage.Recipe
    recipe: Any = None
    restore_inputs: Any = None  # is called if the job may have lost a stored argument

    def __init__(self, count, answer, arguments=None, shared=""):
        self.open, self.answer, self.arguments, self.shared = set(range(count)), answer, arguments, shared
        self.accepted, self.number, self.refusal, self.is_busy = _waits.Latch(), _waits.JobNumber(), None, False
        self.cancel, self.ended, self.link = lambda: None, _futures.Future(), None
        self.ended._belong_to(self.number)
        self.has_ended = _waits.Latch()
        self.offer = None  # the _streams.Offer of a call that streams its values
        self.text = None  # the decoder of printed output

    def tell(self, kind, number, data):
        if kind == PRINTED:
            self.text = self.text or codecs.getincrementaldecoder("utf-8")("replace")
            with contextlib.suppress(Exception):  # a closed stream ends no call
                sys.stderr.write(self.text.decode(data))
                sys.stderr.flush()
        elif kind in (TAKEN, QUEUED):
            if kind == TAKEN:
                self.number.value = self.link.job_number(number)
                self.number.known.set()
            self.accepted.set()
        elif kind == LACKS_VALUES:
            self.restore_inputs()
        elif kind == REPEATABLE:
            self.recipe = self.make_recipe(number)
        elif kind in (ENDED, BUSY):
            if not self.accepted.is_set():
                self.refusal, self.is_busy = Error(data.decode(errors="replace")), kind == BUSY
                self.open.clear()
            for index in sorted(self.open):
                self.tell(LOST, index, data)
            self.answer = self.arguments = self.offer = None
            self.make_recipe = self.recipe = self.restore_inputs = None
            self.number.request, self.number.inputs = None, []
            self.has_ended.set()
            with contextlib.suppress(concurrent.futures.InvalidStateError):  # cancelled
                self.ended.set_result(None)
            self.number.known.set()
            self.accepted.set()
        else:
            if kind == VALUE and data[:1] == _values.STORED:
                data = _futures.Stored(self.link, self.number.value, self.has_ended, *json.loads(data[1:]))
                data.recipe = self.recipe
            elif kind == RAISED and self.number.value:
                data = _futures.Raised(self.number.value, data)
            elif kind == VALUE and self.offer and data[:1] == _streams.STREAMED:
                data = self.offer.take_result(data[1:].decode(errors="replace"))
            elif kind == VALUE:
                data = _values.claim(data, self.shared)
            answer = self.answer
            try:
                self.open.remove(number)
            except KeyError:
                return
            answer(number, kind, data)


def _cluster_of(words, variables, is_private):
    """Only the commands that submit have --no-default. The others avoid a project's peers by running outside it."""
    pairs = list(zip(words, words[1:]))
    disabled = {key.strip() for flag, keys in pairs if flag == "--no-default" for key in keys.split(",")}
    return _binary.Cluster("private://" if is_private else dict(pairs).get("--peers"),
                           "/" if disabled & {"peers", "all"} else os.getcwd(), variables)


class Link:
    """One such process."""

    def __init__(self, words, variables):
        self.jobs, self.numbers, self.outbox, self.lives = {}, itertools.count(1), queue.SimpleQueue(), True
        self.unsent, self.writing = collections.deque(), threading.Lock()  # `outbox` has a token for each message
        # Signals come to the main thread alone: none cuts a message in two.
        greeted = concurrent.futures.Future()
        threading.Thread(target=self._live, args=([_binary.program(), "python", "--serve", *words], variables, greeted),
                         name="gpulayer", daemon=True).start()
        self.is_private = greeted.result() > 0
        # No command can reach the jobs of a peer that ends with this program.
        self.job_number = (int, _binary.PrivateJob, lambda _: None)[greeted.result()]
        self.cluster = _cluster_of(words, variables, self.is_private)
        self.variables = variables
        threading.Thread(target=self._speak, name="gpulayer", daemon=True).start()

    def changes_in(self, variables: Mapping[str, str]) -> list[str]:
        """Return the differences from the process's own variables, in hex: NAME=VALUE, or NAME if it was removed."""
        if variables is self.variables:
            return []
        changed = [f"{name}={value}" for name, value in variables.items() if self.variables.get(name) != value]
        return [os.fsencode(each).hex() for each in changed + sorted(self.variables.keys() - variables.keys())]

    def _live(self, command, variables, greeted):
        """The process ends with the thread that has started it."""
        try:
            # A session of its own: what Ctrl-C means is for this program to say.
            self.process = subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE,
                                            env={**variables, "GPL_PACKAGE_PROTOCOL": str(_PROTOCOL)},
                                            start_new_session=True)
            hello = self._read()
            if not hello or hello[1] != HELLO:
                self.process.communicate()
                raise Error(hello[3].decode(errors="replace") if hello else "gpl exited during startup")
            greeting = json.loads(hello[3] or "{}")
            if greeting.get("protocol") != _PROTOCOL:
                self.process.communicate()
                raise Error(f"{command[0]} is older than this gpulayer. Upgrade it, or run "
                            f"'{command[0]} python --install'")
        except Exception as error:
            return greeted.set_exception(error)
        greeted.set_result(hello[2])
        self._listen()

    def _read(self):
        head = self.process.stdout.read(_EVENT.size)
        if len(head) < _EVENT.size:
            return None
        job, kind, number, size = _EVENT.unpack(head)
        data = bytearray(size)  # Arrays use it in place.
        return (job, kind, number, data) if self.process.stdout.readinto(data) == size else None

    def _take_event(self):
        event = self._read()
        if event:
            job, kind, number, data = event
            (self.jobs.pop(job) if kind in (ENDED, BUSY) else self.jobs[job]).tell(kind, number, data)
        return event is not None

    def _listen(self):
        while self._take_event():
            pass
        self.lives = False
        self.outbox.put(None)
        self.process.stdout.close()
        why = b"gpl exited with code %d" % self.process.wait()
        left = [str(calls.number.value) for calls in list(self.jobs.values()) if calls.number.value]
        while self.jobs:
            self.jobs.popitem()[1].tell(ENDED, 0, why)
        if left:
            self.cluster.run("cancel", *left, capture_output=True)

    def _speak(self):
        with contextlib.suppress(BrokenPipeError):  # which _listen tells
            while self.outbox.get():
                with self.writing:
                    while self.unsent:  # Ctrl-C can leave a message without its signal.
                        self.process.stdin.write(self.unsent.popleft())
                    self.process.stdin.flush()
        with contextlib.suppress(BrokenPipeError), self.writing:
            self.process.stdin.close()

    def _send(self, request, records=(), may_block=False):
        body = b"".join([struct.pack("<Q", len(each)) + each for each in [_to_json(request).encode(), *records]])
        message = struct.pack("<Q", len(body)) + body
        # This saves waking a thread. POSIX makes such a short write atomic, so no signal can split it.
        if may_block and len(message) <= select.PIPE_BUF and not self.unsent and not self.writing.locked():
            with contextlib.suppress(BrokenPipeError), self.writing:
                if not self.process.stdin.closed:
                    os.write(self.process.stdin.fileno(), message)
            return
        self.unsent.append(message)
        self.outbox.put(True)

    def submit(self, request, records, calls):
        """A request that waits for other calls is submitted twice, first without records."""
        if "id" not in request:
            number = request["id"] = next(self.numbers)
            self.jobs[number], calls.link = calls, self
            calls.number.request = self, number
            calls.cancel = lambda: self._send({"cancel": number})
        try:
            self._send(request, records, may_block=threading.current_thread() is threading.main_thread())
        except UnicodeError:
            del self.jobs[request["id"]]
            raise Error("an option or the script's path is not valid UTF-8") from None
        if not self.lives and self.jobs.pop(request["id"], None):
            calls.tell(ENDED, 0, b"gpl has exited")

    def report_wait(self, token, requests):
        """The wait `token` lasts until one of these requests makes progress. Without requests, it is over."""
        self._send({"wait": token, "for": requests})

    def release(self, job):
        """Let the cluster delete a stored result. This is safe in a finalizer."""
        self._send({"release": job})

    def forget(self, request):
        """This request will not be repeated. This is safe in a finalizer."""
        self._send({"forget": request})

    def resume(self, request, sources):
        """Respond to LACKS_VALUES with the jobs that now have the request's stored arguments."""
        self._send({"resume": request, "sources": sources})


_links: dict[Any, Link] = {}
_lock = threading.Lock()


def has_links():
    """Whether this process has made remote calls."""
    return bool(_links)


def _key_for(options, is_detached=False):
    words = [*(["--local"] if options.get("local") else []), *(["--peers", options["peers"]] if options.get("peers") else [])]
    if "no_default" in options:
        words += _binary.words_of({"no_default": options["no_default"]})
    return os.getpid(), tuple(words + ["--detach"] * is_detached)


def open_link_for(options):
    """Return the link that `link_for` would reuse, or None."""
    link = _links.get(_key_for(options))
    return link if link and link.lives else None


def link_for(options, is_detached=False):
    """Spawned calls have their own link, because the peer of the other one may end with this program."""
    key = _key_for(options, is_detached)
    with _lock:
        if key not in _links or not _links[key].lives:
            if not options.get("local"):
                _ssh.log_in(options.get("peers"))
            _links[key] = Link(key[1], _binary.shared_variables())
        return _links[key]


def _leave_links_to_the_parent():
    """Or they would not see its end."""
    global _lock
    _lock = threading.Lock()
    with open(os.devnull, "wb") as null:
        for link in _links.values():
            if not link.process.stdin.closed:
                os.dup2(null.fileno(), link.process.stdin.fileno(), inheritable=False)


os.register_at_fork(after_in_child=_leave_links_to_the_parent)
