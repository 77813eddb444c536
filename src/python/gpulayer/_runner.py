"""Runs the calls of one task on a worker; with --warm, of one task after the other (gpl-protocol(7), FUNCTIONS)."""
import os
import sys

if __name__ == "__main__":
    sys.path[0] = os.path.dirname(sys.path[0])  # this folder has a jax.py
    from gpulayer._runner import main
    sys.exit(main())

import contextlib
import functools
import importlib
import io
import json
import re
import signal
import struct
import threading
import traceback
import types

from . import (_actor_server, _arguments, _functions, _globals, _gpu_context, _interrupts, _jobs, _link, _pickling,
               _program, _replacement, _segments, _source, _streams, _system, _values, _waits, _warm)
from ._errors import SerializationError
from ._futures import RAISED, VALUE

OWN = os.path.dirname(__file__)
_PYTHON_CONSTANTS = {"True": True, "False": False, "None": None}
_kept = {}  # functions, by their pickles
_parse_header = functools.lru_cache(maxsize=1)(json.loads)  # Tasks share the result, and must not change it.


def _json_or_text(word, constants):
    if word.strip() in _PYTHON_CONSTANTS:
        return _PYTHON_CONSTANTS[word.strip()]
    found = []

    def constant(name):
        found.append(name)
        return float(name)
    try:
        # Records may hold NaN and Infinity, as json.dumps writes them. On their own, these words are text.
        value = json.loads(word, parse_constant=constant if word.lstrip().startswith(("{", "[")) else int)
    except ValueError:
        return word
    constants += found
    return value


def _plain(value):
    """numpy's and torch's numbers and arrays."""
    if not hasattr(value, "tolist"):
        raise TypeError(f"type {type(value).__name__} is not JSON serializable")
    return value.tolist()


class ShellCalls:
    """Of gpl call and gpl map: words or a line in; JSON, or a file's content, out."""
    notes = b""

    def __init__(self, header, *_):
        self.header = header
        self.constants = []  # NaN and Infinity in the current call's arguments
        self.place, _, self.name = header["target"].rpartition(":")
        self.paths = [os.path.dirname(self.place) if self.place.endswith(".py") else "."]

    def function(self):
        found = _program.load_script(self.place) if self.place.endswith(".py") else importlib.import_module(self.place)
        try:
            return functools.reduce(getattr, self.name.split("."), found)
        except AttributeError:
            raise AttributeError(f"{self.place} has no function {self.name!r}") from None

    def arguments(self, data):
        self.constants = []
        if self.header["arguments"] == "line":
            return [_json_or_text(os.fsdecode(data), self.constants)], {}
        args, kwargs = [], {}
        for word in os.fsdecode(data).split("\0")[:-1]:
            name, sign, value = word.partition("=")
            if sign and name.isidentifier():
                kwargs[name] = _json_or_text(value, self.constants)
            else:
                args.append(_json_or_text(word, self.constants))
        return args, kwargs

    def result(self, value):
        return [self.encoded(value)]

    def encoded(self, value):
        file = self.header["result"]
        if file.endswith(".npy"):
            buffer = io.BytesIO()
            importlib.import_module("numpy").save(buffer, value)
            return buffer.getvalue()
        if file and not file.endswith(".json"):
            is_raw = isinstance(value, (bytes, bytearray)) and not file.endswith((".pkl", ".pickle"))
            return value if is_raw else _pickling.dumps(value, "the result", True)
        try:
            # Strict parsers reject NaN, so it is printed only for a caller who writes it too.
            return json.dumps(value, default=_plain, allow_nan=bool(self.constants)).encode() + b"\n"
        except (TypeError, ValueError) as error:
            raise SerializationError(f"cannot print the result: {error}. "
                                     "Use 'gpl call --result FILE' to save it") from None

    def exception(self, _):
        return b""


class PythonCalls:
    """Of gpulayer: pickles in and out."""
    caller = None  # the _streams.CallerLink of a call that streams its values
    notes = b""  # the records that precede the answer of a spawned call

    def __init__(self, header, function, changes):
        self.changes = changes  # to the globals, until they are applied
        self.header, self.data, self.paths, self.here = header, function, header["paths"], os.getcwd()
        # A directory of modules from the project is a link to its place in the copy.
        self.paths = [os.path.relpath(os.path.realpath(path)) if path in header.get("modules", ()) else path
                      for path in self.paths]
        _jobs.outer_options = header["options"]
        load = functools.partial(_program.load_script, header["main"], header["module"], header["argv"])
        _pickling.on_first_use_of_main(header["main"] and load)
        if header["main"] in _program.scripts:
            _program.load_script(header["main"])

    def function(self):
        function = self.load_function()
        _globals.apply(self.changes)
        self.changes = b""
        return function

    def load_function(self):
        if self.data in _kept:
            return _kept[self.data]
        function = plain = _pickling.loads(self.data)
        while isinstance(plain, _functions.Function):
            plain = plain._function
        # What it keeps in its globals stays; an object's state is the caller's in each call.
        if isinstance(plain, types.FunctionType) and not plain.__closure__:
            if len(_kept) == 16:
                del _kept[next(iter(_kept))]
            _kept[self.data] = function
        return function

    def arguments(self, data):
        directories = [*filter(None, [os.environ.get("GPL_INPUT")]), *self.header.get("directories", ())]
        return _arguments.Reader(directories, self.header.get("futures", ()), self.caller and self.caller.get).arguments(data)

    def result(self, value):
        if "shared" not in self.header:  # A stored call may lack the key.
            return [_pickling.dumps(value, "the result", True)]
        if "detached" not in self.header and "always_stores" not in self.header:
            if scalar := _values.scalar_pickle(value):
                return [scalar]
        serialized = _values.serialize_result(value)
        if "detached" in self.header:
            from . import _result_notes
            self.notes = _result_notes.for_value(value, serialized.main_names)
        return _values.place_result(serialized, _segments.accept(self.header["shared"]), self.header["stores"] and self.here,
                                    self.caller and self.caller.put, "always_stores" in self.header)

    def exception(self, error):
        if "detached" in self.header:
            from . import _result_notes
            self.notes = _result_notes.for_exception(error)
        return _pickling.dumps_exception(error)


def _with_callers_paths(text, here, header):
    paths = {f"{here}/": header["folder"]}
    paths.update({os.path.realpath(f"{here}/{place}") + "/": path for place, path in header.get("modules", {}).items()})
    paths.update({os.path.join(sys.prefix, place, ""): path for place, path in header.get("origins", {}).items()})
    longest_first = "|".join(map(re.escape, sorted(paths, key=len, reverse=True)))
    return re.sub(longest_first, lambda found: paths[found[0]] + "/", text)


def _traceback_of(error, here, header):
    """Without this package's frames, and with the caller's paths."""
    told = traceback.TracebackException.from_exception(error)
    told.stack[:] = [frame for frame in told.stack if not frame.filename.startswith((OWN, "<frozen importlib"))]
    text = _with_callers_paths("".join(told.format()), here, header).replace("__mp_main__.", "")
    if type(error).__name__ == "BdbQuit" or any(frame.filename.endswith("/pdb.py") for frame in told.stack):
        text += ("A remote function has no terminal for breakpoint(). Call the function directly in a script, "
                 "and run that with 'gpl run -t'.\n")
    return text.replace("\0", "").encode(errors="replace")


def _flush():
    for stream in (sys.stdout, sys.stderr):
        with contextlib.suppress(Exception):  # the function may have closed it
            stream.flush()


def _record(file, number):
    file.seek(8 * number)
    begin, end = struct.unpack("<QQ", file.read(16))
    file.seek(begin)
    return file.read(end - begin)


def run_task(answers, variables_of=lambda _: contextlib.nullcontext(), task=os.environb, listener=None, held=(),
             next_call=0, code=0):
    """Its exit code. `task` has the task's variables, which `variables_of(function)` sets.

    A call that streams its values accepts the caller on the descriptor `listener`, or else on standard input.
    `held`, `next_call` and `code` are those of _replacement.resume_task.
    """
    variables = dict(task)
    inline, here, own_pid = task.pop(b"GPL_CALLS").decode(), os.getcwd(), os.getpid()

    def encode_error(error):
        text = _traceback_of(error, here, header)
        _gpu_context.note_exception(text)
        return text + b"\0" + calls.exception(error)

    def after_call():
        _flush()
        if os.getpid() != own_pid:
            os._exit(code)
        _interrupts.end_if_interrupted()

    def ask_for_tunnel():
        answers.write(b"\n0 connect 0\n")
        answers.flush()

    def encode_method_error(error):
        data = encode_error(error)
        after_call()
        _gpu_context.check_actor(data.partition(b"\0")[0], bool(header.get("restarts")))
        return data

    def serve_caller(record):
        server = _actor_server.ActorServer(listener, _segments.accept(header["shared"]),
                                           encode_error if header.get("generator") else encode_method_error, after_call)
        if not header.get("generator"):
            _interrupts.uninstall()
            return server.serve_actor(calls.function(), lambda: calls.arguments(record), header.get("concurrency", 1))
        ask_for_tunnel()
        return server.serve_generator(calls.function())

    def call(record):
        if "actor" in header:
            return calls.result(serve_caller(record))
        function = calls.function()
        args, kwargs = calls.arguments(record)
        return calls.result(_jobs.completed(function(*args, **kwargs)))
    with contextlib.ExitStack() as stack:
        file = stack.enter_context(io.BytesIO(bytes.fromhex(inline)) if inline else open(task[b"GPL_INPUT"] + b"/calls", "rb"))
        header, (function, changes) = _parse_header(_record(file, 0)), _globals.split_record(_record(file, 1))
        _globals.restore()
        stack.enter_context(variables_of(header.get("target") or hash(function)))
        first = int(task[b"GPL_TASK_ID"]) * header["batch"]
        calls = (ShellCalls if "target" in header else PythonCalls)(header, function, changes)
        if "stream" in header:
            listener = _actor_server.take_stdin() if listener is None else listener
            calls.caller = _streams.CallerLink(listener, header["stream"], ask_for_tunnel)
            stack.callback(calls.caller.close)
        sys.path[1:1] = [path for path in map(os.path.abspath, calls.paths) if path not in sys.path]
        end = min(first + header["batch"], header["count"])
        for number in range(max(first, next_call), end):
            try:
                os.chdir(here)
                kind, pieces = VALUE, _interrupts.run(call, _record(file, 2 + number))
            except BaseException as error:
                kind, pieces, code = RAISED, [encode_error(error)], 1
            after_call()
            if is_ruined := ("actor" not in header or header.get("generator")) and _gpu_context.is_ruined():
                os.write(2, b"gpl: an unrecoverable GPU error occurred, so later calls get a new Python interpreter\n")
            size = _segments.size_of(pieces)
            _system.widen_pipe(answers.fileno(), size)
            answers.writelines([calls.notes, b"\n%d %d %d\n" % (number, kind, size), *pieces])
            answers.flush()
            del pieces
            if is_ruined and number + 1 < end:
                os.chdir(here)
                _replacement.resume_task(number + 1, code, variables, answers.fileno(), held)
    return _replacement.exit_now(code) if is_ruined else code


def _has_left_something(here, keeper, own):
    """Processes, or files of the job that are open for writing: they end with it, and so with this interpreter."""
    if _system.has_child_processes(keeper) or _system.writes_below(here, own):
        return True
    return sys.__stdout__.closed or sys.__stderr__.closed or signal.getitimer(signal.ITIMER_REAL)[0] > 0


def _leave(code):
    """Not waiting long for threads."""
    _waits.is_nested = False  # The timer limits the wait for calls that the function has left behind.
    _interrupts.uninstall()
    timer = threading.Timer(10, os._exit, [code])
    timer.daemon = True
    timer.start()
    return code


def serve(changed=None):
    """`changed` is the file for which this interpreter has replaced another."""
    keeper, here, variables = _system.KeeperSocket(fileno=os.dup(0)), os.getcwd(), dict(os.environ)
    root = "".join(here.partition("/call/work")[:2])  # of the job's copy, which has the whole project
    null, state, is_warm = os.open(os.devnull, os.O_RDWR), _warm.WarmState(root), False
    os.dup2(null, 0)
    os.register_at_fork(after_in_child=keeper.close)
    keeper.setblocking(True)
    while True:
        tree = keeper.peek_packet(128)
        if not tree:
            return 0
        os.chdir(here)
        path = state.find_change(tree.partition(b"\0")[0].decode())
        if path:
            os.dup2(keeper.fileno(), 0)
            os.execve(sys.executable, [sys.executable, __file__, "--warm", path], variables)
        packet, (out, err, lock, *listener) = keeper.receive_packet(4)
        keeper.send_packet(b"began %d" % os.getpid())
        task = dict(entry.split(b"=", 1) for entry in packet.split(b"\0")[1:])
        os.dup2(err, 1), os.dup2(err, 2)
        if changed:
            name = re.sub(r"^\.gpl/modules/\w+/", "", os.path.relpath(changed, here) if changed.startswith(here + "/") else changed)
            print(f"gpl: restarted the Python interpreter on {variables.get('GPL_PEER')}, because {name!r} has changed", file=sys.stderr)
        with open(out, "wb", io.DEFAULT_BUFFER_SIZE) as answers:
            code = run_task(answers, lambda function: state.variables_of(function, task), task, *listener,
                            held=[keeper.fileno(), lock])
        own = {keeper.fileno(), null, err, lock, *_system.unchanged_streams(null, err, err)}
        if _has_left_something(root, keeper, own):
            if is_warm and not _link.has_links():
                os.write(err, b"gpl: the Python interpreter is not kept for later calls, because this one left a process, "
                              b"a timer or an open output file behind\n")
            return _leave(code)
        os.dup2(null, 1), os.dup2(null, 2), os.close(err), os.close(lock)
        state.note_files()
        changed, is_warm = None, True
        keeper.send_packet(b"ended %d" % code)


def main():
    _interrupts.install()
    _waits.is_nested = True
    for stream in (sys.stdout, sys.stderr):  # whole lines, among those of other tasks
        stream.reconfigure(write_through=False, line_buffering=True)
    _source.on_worker = True
    _program.scripts[None] = sys.modules["__main__"] = types.ModuleType("__main__")  # a notebook's
    if sys.argv[1:2] == ["--warm"]:
        return serve(*sys.argv[2:])
    next_call, code, *held = map(int, sys.argv[2:]) if sys.argv[1:2] == ["--resume"] else (0, 0)
    for descriptor in held:
        os.set_inheritable(descriptor, False)
    # The keeper waits for its socket to close.
    os.register_at_fork(after_in_child=lambda: held and os.close(held.pop(0)))
    with open(os.dup(1), "wb") as answers:
        os.dup2(2, 1)
        return _leave(run_task(answers, held=held, next_call=next_call, code=code))
