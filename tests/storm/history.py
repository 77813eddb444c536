"""What really happened, recorded without gpl: the storm's faults, and the ledger that the jobs write."""
import collections
import contextlib
import dataclasses
import math
import time

# How long a fault can have effects after its end: peers reconnect, elect a leader and notice free space.
AFTERMATH_SECONDS = 30
# The events that destroy a host's running attempts.
LOSSES = ("keeper", "off")


def now():
    """Seconds on the clock of /proc/uptime, which the jobs read."""
    return time.clock_gettime(time.CLOCK_BOOTTIME)


def from_wall_clock(time_ms):
    return now() + time_ms / 1000 - time.time()


@dataclasses.dataclass
class Event:
    kind: str
    host: str
    start: float
    end: float = math.inf


@dataclasses.dataclass
class Attempt:
    number: int
    host: str
    start: float
    first_step: int
    end: float | None = None
    exit_code: int | None = None


class History:
    def __init__(self, ledger):
        self.ledger = ledger
        self.ledger.touch()
        self.events = []

    @contextlib.contextmanager
    def event(self, kind, *hosts):
        events = [Event(kind, host.name, now()) for host in hosts]
        self.events += events
        try:
            yield
        finally:
            for event in events:
                event.end = now()

    def had(self, kinds=None, hosts=None, since=0, until=math.inf):
        """Whether an event of one of the kinds affected one of the named hosts in that time. None stands for any."""
        return any((kinds is None or event.kind in kinds) and (hosts is None or event.host in hosts)
                   and event.start <= until and event.end >= since for event in self.events)

    def attempts(self):
        """Returns {key: {task: [Attempt]}}, in the order of starting."""
        found = collections.defaultdict(lambda: collections.defaultdict(list))
        for line in self.ledger.read_text().splitlines():
            what, key, task, number, host, seconds, value = line.split()
            attempts = found[key][int(task)]
            if what == "start":
                attempts.append(Attempt(int(number), host, float(seconds), int(value)))
            else:
                ended = next(each for each in reversed(attempts) if (each.number, each.host) == (int(number), host))
                ended.end, ended.exit_code = float(seconds), int(value)
        return found
