"""tests/slow_log.py COMMAND...: runs a command, and delays each sync of a peer's write-ahead log by 100 ms.

A test that depends on how quickly the log commits then fails every time, instead of rarely. A seccomp filter reports
the syncs of all descendants. Unlike strace, it leaves them free to trace each other. Without root, the filter would
disable setuid programs, so the command then runs without the delay.
"""
import contextlib
import ctypes
import fcntl
import os
import platform
import struct
import subprocess
import sys
import threading

DELAY_SECONDS = 0.1
SECCOMP, FDATASYNC = {"x86_64": (317, 75), "aarch64": (277, 83)}[platform.machine()]
# From linux/filter.h and linux/seccomp.h.
LOAD, JUMP_IF_EQUAL, RETURN = 0x20, 0x15, 0x06
NOTIFY, ALLOW = 0x7fc00000, 0x7fff0000
SET_MODE_FILTER, NEW_LISTENER, WAIT_KILLABLE, CONTINUE = 1, 1 << 3, 1 << 5, 1
RECEIVE, RESPOND = 0xc0502100, 0xc0182101


def install_filter():
    """Returns the descriptor that receives the notifications, or -1."""
    program = [(LOAD, 0, 0, 0), (JUMP_IF_EQUAL, 0, 1, FDATASYNC), (RETURN, 0, 0, NOTIFY), (RETURN, 0, 0, ALLOW)]
    code = ctypes.create_string_buffer(b"".join(struct.pack("HBBI", *step) for step in program))
    header = struct.pack("HP", len(program), ctypes.addressof(code))
    return ctypes.CDLL(None, use_errno=True).syscall(SECCOMP, SET_MODE_FILTER, NEW_LISTENER | WAIT_KILLABLE, header)


def resume(listener, request):
    with contextlib.suppress(FileNotFoundError):  # The process has been killed.
        fcntl.ioctl(listener, RESPOND, struct.pack("QqiI", request, 0, 0, CONTINUE))


def delay_syncs(listener, delayed):
    while True:
        try:
            request, thread, descriptor = struct.unpack_from("QI20xQ", fcntl.ioctl(listener, RECEIVE, bytes(80)))
        except (FileNotFoundError, InterruptedError):
            continue
        path = ""
        with contextlib.suppress(OSError):
            path = os.readlink(f"/proc/{thread}/fd/{descriptor}")
        if "/peer/log/" in path:
            delayed.set()
            threading.Timer(DELAY_SECONDS, resume, (listener, request)).start()
        else:
            resume(listener, request)


def main(command):
    listener = install_filter()
    if listener < 0:
        reason = f"tests/slow_log.py: cannot delay syncs: {os.strerror(ctypes.get_errno())}"
        if os.geteuid() == 0 and os.environ.get("CI") == "true":
            return reason
        print(reason, file=sys.stderr)
        return subprocess.call(command)
    delayed = threading.Event()
    threading.Thread(target=delay_syncs, args=(listener, delayed), daemon=True).start()
    return subprocess.call(command) or (0 if delayed.is_set() else "tests/slow_log.py: no peer has synced its log")


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
