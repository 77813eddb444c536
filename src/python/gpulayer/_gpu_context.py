"""Detects the sticky errors of CUDA and HIP, after which all GPU work of the process fails."""
from __future__ import annotations

import contextlib
import os
import re
import sys
from typing import Any

# CuPy and XLA report an error's name, and torch its description.
_STICKY_ERROR = (
    r"(?i)\b(cuda|hip)_?error_?(illegal_?(address|instruction)|launch_?(fail(ed|ure)|timeout)|assert"
    r"|misaligned_?address|hardware_?stack_?error|invalid_?(address_?space|pc)|(ecc|nvlink)_?(un|not)correctable"
    r"|contained|external_?device)\b"
    r"|\b(cuda|hip|rocm).{0,200}?(illegal (memory access|instruction)|device-side assert triggered|misaligned address"
    r"|unspecified launch failure|launch timed out|hardware stack error|invalid program counter"
    r"|uncorrectable (ecc|nvlink) error|not supported on global/shared address space)")
# The same errors by number. The two APIs agree on those that both have.
_STICKY_CODES = {214, 220, 226, 700, 702, 710, 714, 715, 716, 717, 718, 719, 911}
_LIBRARIES = {"cuda": ["libcuda.so.1"],
              "rocm": ["libamdhip64.so", *(f"libamdhip64.so.{major}" for major in range(5, 10))]}
_KIND = os.environ.get("GPL_GPUS", "").partition(":")[0]
_libraries: dict[str, Any] = {}
_has_raised_sticky_error = _has_warned_actor = False


def _loaded_library(kind: str) -> Any:
    """Return the vendor's library if the function has loaded it. This never loads one."""
    import ctypes
    for name in () if kind in _libraries else _LIBRARIES[kind]:
        with contextlib.suppress(OSError):
            _libraries[kind] = ctypes.CDLL(name, os.RTLD_NOLOAD)
    return _libraries.get(kind)


def _cuda_codes(cuda: Any) -> list[int]:
    """Synchronize the primary contexts that exist. Creating one would take time and GPU memory."""
    from ctypes import byref, c_int, c_void_p
    count, device, flags, is_active, context = c_int(), c_int(), c_int(), c_int(), c_void_p()
    codes = [cuda.cuDeviceGetCount(byref(count))]
    for index in range(count.value):
        code = (cuda.cuDeviceGet(byref(device), index) or
                cuda.cuDevicePrimaryCtxGetState(device, byref(flags), byref(is_active)))
        if not code and is_active and not (code := cuda.cuDevicePrimaryCtxRetain(byref(context), device)):
            if not (code := cuda.cuCtxPushCurrent_v2(context)):
                code = cuda.cuCtxSynchronize()
                cuda.cuCtxPopCurrent_v2(byref(context))
            cuda.cuDevicePrimaryCtxRelease(device)
        codes.append(code)
    return codes


def _has_opened_amd_driver() -> bool:
    """Any call of HIP would initialize it, and a later call of the function could then no longer fork."""
    return any(os.path.realpath(entry.path) == "/dev/kfd" for entry in os.scandir("/proc/self/fd"))


def _probe(kind: str) -> bool:
    library = _loaded_library(kind)
    if library and kind == "cuda":
        return not _STICKY_CODES.isdisjoint(_cuda_codes(library))
    if library and _has_opened_amd_driver():
        return library.hipDeviceSynchronize() in _STICKY_CODES
    # torch may bundle the library under another name.
    cuda = getattr(sys.modules.get("torch"), "cuda", None)
    if cuda and cuda.is_initialized():
        cuda.synchronize()
    return False


def note_exception(traceback: bytes) -> None:
    global _has_raised_sticky_error
    # The indented lines are source code, except in an exception group.
    _has_raised_sticky_error |= any(re.search(_STICKY_ERROR, line)
                                    for line in traceback.decode(errors="replace").splitlines()
                                    if not line.startswith("    ") or line.lstrip().startswith("|"))


def is_ruined() -> bool:
    """Call this after each call. It also queries the driver, because the function may have caught the error."""
    return _has_raised_sticky_error or _driver_has_sticky_error()


def check_actor(traceback: bytes, has_restarts: bool) -> None:
    """Call this when a method has raised. If the context is ruined, an actor with restarts exits to be rebuilt.

    Only the driver decides, because the exception may come from another process, and the actor's state is at stake.
    """
    global _has_warned_actor
    if _has_warned_actor or not _driver_has_sticky_error():
        return
    if has_restarts:
        os.write(2, traceback + b"gpl: ending the actor's process, because an unrecoverable GPU error occurred\n")
        os._exit(1)
    _has_warned_actor = True
    os.write(2, b"gpl: an unrecoverable GPU error occurred, so all further GPU work of this actor will fail. "
                b"Create it again, or pass restarts=N to have it rebuilt\n")


def _driver_has_sticky_error() -> bool:
    try:
        return _KIND in _LIBRARIES and _probe(_KIND)
    except Exception as error:
        return bool(re.search(_STICKY_ERROR, str(error)))
