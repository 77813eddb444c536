"""Faults in the system calls of a running process. They need the capability ptrace_attach."""
import contextlib
import os
import subprocess


@contextlib.contextmanager
def faulty(process, call, fault):
    """Applies a fault in strace's syntax, such as error=EIO, to `call` in all threads of the process."""
    with subprocess.Popen(["strace", "-f", "-o", os.devnull, "-e", f"trace={call}", "-e", f"inject={call}:{fault}",
                           "-p", str(process.pid)], stderr=subprocess.PIPE) as tracer:
        try:
            assert b"attached" in tracer.stderr.readline()
            yield
        finally:
            tracer.kill()
