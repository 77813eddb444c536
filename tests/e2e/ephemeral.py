"""Ephemeral workers on the machines of machines.py."""
import contextlib
import itertools
import os
import pathlib
import signal

from conftest import eventually
from members import ok

numbers = itertools.count(1)


def process_tree(pid):
    """The process and its descendants, parents first."""
    tree = [pid]
    for parent in tree:
        with contextlib.suppress(OSError):
            for children in pathlib.Path(f"/proc/{parent}/task").glob("*/children"):
                tree += map(int, children.read_text().split())
    return tree


def signal_all(pids, number):
    for pid in pids:
        with contextlib.suppress(ProcessLookupError):
            os.kill(pid, number)


def coordinate(machine):
    """Starts a coordinator in the way in which Machine.work_on starts a worker."""
    started = machine.said().count("listening on")
    with open(machine.log, "ab") as log:
        machine.worker = machine.start("coordinator", cwd=machine.base, stdout=log, stderr=log)
    eventually(lambda: machine.said().count("listening on") > started, 30, "that the coordinator is ready")


class Ephemeral:
    """Runs `gpl worker --ephemeral` on `machine`, with a ticket from `admin`."""

    def __init__(self, admin, machine, *options, wait=True):
        number = next(numbers)
        ticket = machine.base / f"ticket{number}"
        ticket.write_text(ok(admin, "invite", "spot", "--role", "worker"))
        self.log = machine.base / f"ephemeral{number}.log"
        self.scratch = machine.base / "scratch"
        with open(self.log, "ab") as log:
            self.process = machine.start("worker", "--ephemeral", "--ticket-file", ticket,
                                         "--scratch-dir", self.scratch, *options, stdout=log, stderr=log)
        if wait:
            self.await_ready()

    def said(self):
        return self.log.read_text()

    def await_ready(self):
        eventually(lambda: "listening on" in self.said() or self.process.poll() is not None, 30, "that it joins")
        assert "listening on" in self.said(), self.said()

    def stop(self, number=signal.SIGTERM):
        self.process.send_signal(number)
        assert self.process.wait(timeout=30) == 0, self.said()

    def kill(self):
        """Ends the worker, its keeper and its jobs at once, as a power cut would."""
        tree = process_tree(self.process.pid)
        signal_all(tree, signal.SIGSTOP)
        signal_all(process_tree(self.process.pid), signal.SIGKILL)  # It may have grown before it stopped.
        self.process.wait()
