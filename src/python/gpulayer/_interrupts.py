"""Unwinds a running function on SIGINT or SIGTERM, and then lets that signal end the interpreter."""
from __future__ import annotations

import contextlib
import gc
import os
import signal
import sys
import threading
from typing import Callable, TypeVar

T = TypeVar("T")
_SIGNALS = (signal.SIGINT, signal.SIGTERM)
_forking = threading.local()
_received = 0
_is_in_call = False


def _end_by(number: int) -> None:
    signal.signal(number, signal.SIG_DFL)
    signal.pthread_sigmask(signal.SIG_UNBLOCK, [number])
    signal.raise_signal(number)
    os._exit(128 + number)  # The first process of a container ignores it.


def _on_signal(number: int, _: object) -> None:
    global _received
    # A second signal must not interrupt the clean-up. A user's handler that chains to this one stays in charge.
    if _received or signal.getsignal(number) is not _on_signal:
        return
    if not _is_in_call:
        _end_by(number)
    _received = number
    raise KeyboardInterrupt


def install() -> None:
    """Call this before the user's code is imported, so that its own handlers take precedence."""
    def block() -> None:
        _forking.mask = signal.pthread_sigmask(signal.SIG_BLOCK, _SIGNALS)

    def unblock() -> None:
        signal.pthread_sigmask(signal.SIG_SETMASK, _forking.mask)
    for number in _SIGNALS:
        signal.signal(number, _on_signal)
    # multiprocessing ends its workers with SIGTERM, possibly before they have run a line.
    os.register_at_fork(before=block, after_in_parent=unblock, after_in_child=uninstall)
    os.register_at_fork(after_in_child=unblock)


def uninstall() -> None:
    for number in _SIGNALS:
        if signal.getsignal(number) is _on_signal:
            signal.signal(number, signal.SIG_DFL)


def run(call: Callable[[bytes], T], record: bytes) -> T:
    """Outside of this function, a signal ends the interpreter at once."""
    global _is_in_call
    try:
        _is_in_call = True
        return call(record)
    finally:
        _is_in_call = False


def end_if_interrupted() -> None:
    """An interrupted call has no answer, even if the function has caught the exception."""
    if not _received:
        return
    gc.collect()  # closes the function's generators and files
    for stream in (sys.stdout, sys.stderr):
        with contextlib.suppress(Exception):
            stream.flush()
    _end_by(_received)
