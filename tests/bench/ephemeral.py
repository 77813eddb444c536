#!/usr/bin/python3
"""ephemeral.py [WORKERS...]: how long ephemeral workers take to join one coordinator, and the latency of
`gpl run -- true` with them. The default is 10 and 150 workers, which all start at once in one network namespace.
CPU times are those of all their processes, including the keepers. Requires root.
"""
import contextlib
import ctypes
import os
import pathlib
import statistics
import subprocess
import sys
import time

here = pathlib.Path(__file__).resolve().parent
sys.path.insert(0, str(here.parent / "e2e"))
from conftest import Place  # noqa: E402
from ephemeral import coordinate, process_tree  # noqa: E402
from machines import machines  # noqa: E402
from members import ok  # noqa: E402

RUNS = 200
IDLE_SECONDS = 4
JOIN_TIMEOUT_SECONDS = 300


def cpu_seconds(processes):
    total, clock = 0.0, ctypes.c_int()
    for pid in (pid for process in processes for pid in process_tree(process.pid)):
        if ctypes.CDLL(None).clock_getcpuclockid(pid, ctypes.byref(clock)) == 0:
            with contextlib.suppress(OSError):
                total += time.clock_gettime(clock.value)
    return total


@contextlib.contextmanager
def phase(name, login, workers):
    before = cpu_seconds([login.worker]), cpu_seconds(workers), time.perf_counter()
    yield
    elapsed = time.perf_counter() - before[2]
    print(f"  {name:9} {elapsed:6.2f} s   CPU: coordinator {cpu_seconds([login.worker]) - before[0]:5.2f} s,"
          f" workers {cpu_seconds(workers) - before[1]:5.2f} s", flush=True)


def join(node, tickets, workers):
    with open(node.log, "ab") as log:
        for ticket in tickets:
            workers.append(node.start("worker", "--ephemeral", "--ticket-file", ticket,
                                      "--scratch-dir", node.base / "scratch", stdout=log, stderr=log))
    deadline = time.monotonic() + JOIN_TIMEOUT_SECONDS
    while node.said().count("listening on") < len(tickets):
        assert time.monotonic() < deadline and all(worker.poll() is None for worker in workers), node.said()[-2000:]
        time.sleep(0.1)


def run_ms(login):
    """The client uses the coordinator's Unix socket, so it need not enter the namespaces."""
    started = time.perf_counter()
    Place.command(login, login.gpl, "run", "--", "true", check=True, timeout=None)
    return (time.perf_counter() - started) * 1000


def measure(gpl, count):
    print(f"{count} workers")
    with machines(gpl, 2, ["login", "node"]) as (login, node):
        coordinate(login)
        login.write_config("mdns = false\n")
        tickets = [node.base / f"ticket{number}" for number in range(count)]
        for ticket in tickets:
            ticket.write_text(ok(login, "invite", "spot", "--role", "worker"))
        workers = []
        with phase("join", login, workers):
            join(node, tickets, workers)
        time.sleep(IDLE_SECONDS)
        with phase("idle", login, workers):
            time.sleep(IDLE_SECONDS)
        with phase(f"{RUNS} runs", login, workers):
            times = sorted(run_ms(login) for _ in range(RUNS))
        print(f"  gpl run -- true: median {statistics.median(times):.1f} ms,"
              f" 90th percentile {times[RUNS * 9 // 10]:.1f} ms, maximum {times[-1]:.1f} ms")
        with phase("array", login, workers):
            login("run", "--array", "1-1000", "--", "true", check=True, stdout=subprocess.DEVNULL, timeout=300)


if __name__ == "__main__":
    binary = pathlib.Path(os.environ.get("GPL_BINARY", here.parents[1] / "build" / "gpl")).resolve()
    for argument in sys.argv[1:] or ("10", "150"):
        measure(str(binary), int(argument))
