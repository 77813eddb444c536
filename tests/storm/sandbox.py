"""The network, mount and PID namespaces around a storm. The kernel removes everything in them when it ends."""
import os
import pathlib
import signal
import subprocess
import sys

CRASH_SIGNALS = {signal.SIGSEGV, signal.SIGBUS, signal.SIGILL, signal.SIGFPE, signal.SIGABRT}


def enter():
    """Runs this program again in new namespaces, and returns in their process 1."""
    if not os.environ.pop("STORM_IN_SANDBOX", None):
        os.execvpe("unshare", ["unshare", "--net", "--mount-proc", "--pid", "--fork", "--kill-child", *sys.orig_argv],
                   dict(os.environ, STORM_IN_SANDBOX="1"))
    subprocess.run(["mount", "-t", "tmpfs", "none", "/run"], check=True)


def reap_orphans(crash_log):
    """Returns in a child process. Process 1 records the crashes of orphans, such as keepers, until that child exits."""
    child = os.fork()
    if child == 0:
        return
    for number in (signal.SIGINT, signal.SIGTERM, signal.SIGHUP):
        signal.signal(number, lambda received, _: os._exit(128 + received))
    while True:
        pid = os.waitid(os.P_ALL, 0, os.WEXITED | os.WNOWAIT).si_pid
        name = pathlib.Path(f"/proc/{pid}/comm").read_text().strip()
        code = os.waitstatus_to_exitcode(os.waitpid(pid, 0)[1])
        if pid == child:
            os._exit(1 if code else 0)
        if -code in CRASH_SIGNALS:
            with open(crash_log, "a") as log:
                print(f"{name} (process {pid}) died of {signal.Signals(-code).name}", file=log)
