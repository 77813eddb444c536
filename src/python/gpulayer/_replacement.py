"""Ends an interpreter whose GPU context is ruined, or replaces it in the middle of a task."""
from __future__ import annotations

import contextlib
import gc
import io
import os
import signal
import sys
from typing import Mapping, NoReturn, Sequence

_START_VARIABLES = dict(os.environb)


def _flush_files() -> None:
    """The interpreter is not finalized, because the destructors of GPU objects may abort or hang."""
    for each in gc.get_objects():
        if type(each) in (io.TextIOWrapper, io.BufferedWriter, io.BufferedRandom):
            with contextlib.suppress(Exception):
                each.flush()


def exit_now(code: int) -> NoReturn:
    _flush_files()
    os._exit(code)


def resume_task(next_call: int, code: int, variables: Mapping[bytes, bytes], answers: int,
                held: Sequence[int]) -> NoReturn:
    """Run the task's remaining calls in a new interpreter. It has the same process ID, so the keeper sees no change.

    `code` is the task's exit code so far. The descriptors `held` stay open until the task ends.
    """
    _flush_files()
    signal.alarm(0)
    os.dup2(answers, 1)
    for descriptor in held:
        os.set_inheritable(descriptor, True)
    runner = os.path.join(os.path.dirname(__file__), "_runner.py")
    os.execve(sys.executable, [sys.executable, runner, "--resume", *map(str, [next_call, code, *held])],
              {**_START_VARIABLES, **variables})
