"""The faults and their schedule. Each fault undoes itself, and any of them can overlap."""
import contextlib
import errno
import os
import random
import signal
import tempfile
import time

from ephemeral import signal_all
from history import now
from hosts import EVERYONE

FIRST_FAULT_SECONDS = 12
DAY_SECONDS = 86400


class Fault:
    """One fault in the schedule. `host` is a permanent peer; `worker` can also be a temporary machine."""

    def __init__(self, lab, kind, rng):
        self.lab, self.kind, self.rng = lab, kind, rng
        self.hosts = rng.sample(lab.peers, len(lab.peers))
        self.host = self.hosts[0]
        self.worker = rng.choice([*lab.peers, lab.guest, lab.spot])
        self.seconds = rng.choice([0, 0.3, 2, 8, 14, 25])
        self._undo = contextlib.ExitStack()

    def inject(self):
        with self._undo:
            KINDS[self.kind][0](self)
            time.sleep(self.seconds)
        self.lab.report.complete("faults")

    def _log(self, kind, *hosts):
        self.lab.report.log(f"fault {kind} on {' '.join(host.name for host in hosts)} for {self.seconds} s")

    def _record(self, *hosts):
        self._log(self.kind, *hosts)
        self._undo.enter_context(self.lab.history.event(self.kind, *hosts))

    def _end_peers(self, hosts, number):
        self._record(*hosts)
        for host in hosts:
            self._undo.enter_context(self.lab.outage(host))
            host.peer.send_signal(number)
            host.peer.finish()

    def _pause(self, pids):
        signal_all(pids, signal.SIGSTOP)
        self._undo.callback(signal_all, pids, signal.SIGCONT)

    def _drop(self, host, sources=(), destinations=()):
        self.seconds = max(1, self.seconds)
        self._record(host)
        self._undo.enter_context(host.dropping(sources, destinations))

    def kill_peer(self):
        self._end_peers([self.host], signal.SIGKILL)

    def terminate_peer(self):
        self._end_peers([self.host], signal.SIGTERM)

    def kill_all_peers(self):
        self.seconds = min(self.seconds, 8)
        self._end_peers(self.hosts, signal.SIGKILL)

    def kill_keeper(self, host=None):
        host = host or self.worker
        self._log("keeper", host)
        with self.lab.history.event("keeper", host):
            signal_all(host.pids("gpl-keeper"), signal.SIGKILL)

    def kill_peer_and_keeper(self):
        self.kill_keeper(self.host)
        self.kill_peer()

    def power_off(self):
        self._undo.enter_context(self.lab.outage(self.host))
        self._drop(self.host, [EVERYONE], [EVERYONE])
        self.host.reboot()

    def disconnect(self):
        self._drop(self.worker, [EVERYONE], [EVERYONE])

    def drop_one_direction(self):
        self._drop(self.worker, *self.rng.sample([[EVERYONE], []], 2))

    def break_one_link(self):
        other = [self.hosts[1].address]
        self._drop(self.host, other, self.rng.choice([other, []]))

    def partition(self):
        half = len(self.hosts) // 2
        majority = [host.address for host in self.hosts[half:]]
        for host in self.hosts[:half]:
            self._drop(host, majority, majority)

    def pause_peer(self):
        self._record(self.host)
        self._pause([self.host.peer.pid] if self.host.peer.poll() is None else [])

    def pause_keeper(self):
        self._record(self.host)
        self._pause(self.host.pids("gpl-keeper"))

    def fill_disks(self):
        self.seconds = max(1, self.seconds)
        for host in self.hosts[:self.rng.randint(1, len(self.hosts))]:
            self._record(host)
            self._undo.callback(self._revive, host)
            filler = self._undo.enter_context(tempfile.TemporaryFile(dir=host.disk))
            for size in (1 << 22, 1 << 12):
                try:
                    while True:
                        os.posix_fallocate(filler.fileno(), os.fstat(filler.fileno()).st_size, size)
                except OSError as error:
                    if error.errno != errno.ENOSPC:
                        raise

    def _revive(self, host):
        """Starts a peer that could not start on the full disk."""
        with self.lab.outage(host):
            time.sleep(1)

    def shift_clock(self):
        self._record(self.host)
        shift = self.rng.choice([-DAY_SECONDS, -3600, -7, 7, 3600, DAY_SECONDS, 400 * DAY_SECONDS])
        self.lab.report.log(f"the clock of {self.host.name} is shifted by {shift} s")
        self.host.clock.write_text(str(shift))
        self._undo.callback(self.host.clock.write_text, "0")


# Name: (method, relative frequency).
KINDS = {
    "peer": (Fault.kill_peer, 6),
    "term": (Fault.terminate_peer, 2),
    "all": (Fault.kill_all_peers, 1),
    "keeper": (Fault.kill_keeper, 3),
    "both": (Fault.kill_peer_and_keeper, 1),
    "off": (Fault.power_off, 2),
    "cut": (Fault.disconnect, 3),
    "oneway": (Fault.drop_one_direction, 3),
    "pair": (Fault.break_one_link, 3),
    "split": (Fault.partition, 2),
    "stop": (Fault.pause_peer, 3),
    "stopkeeper": (Fault.pause_keeper, 1),
    "full": (Fault.fill_disks, 2),
    "clock": (Fault.shift_clock, 2),
}


def schedule(seed, kinds, seconds):
    """Yields (time, kind). Each kind occurs once before any repeats, and a longer storm extends a shorter one."""
    rng = random.Random(seed)
    unused = rng.sample(kinds, len(kinds))
    at = FIRST_FAULT_SECONDS
    while kinds and at < seconds:
        yield at, unused.pop() if unused else rng.choices(kinds, [KINDS[kind][1] for kind in kinds])[0]
        at += rng.choice([0.3, 2, 5, 8, 12])


def inject(lab, seed, kinds, seconds):
    """Returns after `seconds`, with the threads of the faults, some of which are still in progress."""
    start = now()
    threads = []
    for at, kind in schedule(seed, kinds, seconds):
        time.sleep(max(0, start + at - now()))
        if kind != "clock" or lab.clock_library:
            threads.append(lab.spawn("faults", Fault(lab, kind, random.Random(f"{seed}/{at}")).inject))
    time.sleep(max(0, start + seconds - now()))
    return threads
