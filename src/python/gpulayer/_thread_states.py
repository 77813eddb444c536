"""Decides from the stacks of a process's threads whether it can continue without the calls that it waits for."""
from __future__ import annotations

import sys
import threading
from types import FrameType
from typing import Collection


def _location(frame: FrameType) -> str:
    return f"{frame.f_globals.get('__name__')}.{frame.f_code.co_name}"


def _waits_without_timeout(frame: FrameType) -> bool:
    location = _location(frame)
    if location in ("threading.wait", "threading.join", "threading._wait_for_tstate_lock"):
        return frame.f_locals.get("timeout") in (None, -1)
    if frame.f_back and _location(frame.f_back) == "asyncio.base_events._run_once":
        return location == "selectors.select" and frame.f_back.f_locals.get("timeout") is None
    return location in ("concurrent.futures.thread._worker", "threading._shutdown")


def is_blocked(waiting: Collection[int | None]) -> bool:
    """`waiting` has the threads that are known to wait for calls. Any other one may time out, cancel or return."""
    frames, threads, main = sys._current_frames(), threading.enumerate(), threading.main_thread()
    # An actor's overlapping calls run in the package's threads.
    function_waits = any(each.ident in waiting and (each is main or each.name == "gpulayer") for each in threads)
    for thread in threads:
        frame = frames.get(thread.ident or 0)
        if not frame or thread.ident in waiting or thread.name == "gpulayer":
            continue
        if function_waits and (thread.daemon or _location(frame).endswith("._actor_loop.run_once")):
            continue
        if not _waits_without_timeout(frame):
            return False
    return True
