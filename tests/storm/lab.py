"""The cluster under test, and the records that the faults, workloads and checks share."""
import collections
import contextlib
import json
import pathlib
import subprocess
import threading
import time
import traceback

from history import AFTERMATH_SECONDS, History, now
from hosts import TIMEOUT_SECONDS, Defect, Host
from namespaces import Network

PROGRAMS = pathlib.Path(__file__).resolve().with_name("programs")


def wait_until(condition, describe):
    """Returns the first true value of `condition()`. `describe()` gives the evidence if there is none."""
    deadline = now() + TIMEOUT_SECONDS
    pause = 0.1
    while not (value := condition()):
        if now() > deadline:
            raise Defect("hang", f"after {TIMEOUT_SECONDS} s: {describe()}")
        time.sleep(pause)
        pause = min(2, pause * 2)
    return value


class Lab:
    """`peers` are permanent, and `laptop` belongs to a member. `guest`, `spot` and `device` are replaced repeatedly."""

    def __init__(self, root, gpl, crash_log, report, peer_count, history_limit):
        self.root, self.gpl, self.crash_log, self.report = root, gpl, crash_log, report
        self.history = History(root / "ledger")
        self.jobs, self.items = [], []
        self.history_limit = history_limit
        # The numbers of the jobs that the storm has cancelled.
        self.cancelled = set()
        self.ending = threading.Event()
        # From then on, no fault excuses a failure.
        self.is_calm = False
        self.clock_library = self._build_clock_library()
        self._outages = collections.Counter()
        (root / "processes").mkdir()
        names = [f"lab{number + 1}" for number in range(peer_count)] + ["guest", "spot", "laptop", "device"]
        network = Network(len(names), ipv6=False)
        self.hosts = [Host(self, host, name) for host, name in zip(network.hosts, names)]
        *self.peers, self.guest, self.spot, self.laptop, self.device = self.hosts

    def _build_clock_library(self):
        """Returns None for a static gpl, which loads no library."""
        if b"=>" not in subprocess.run(["ldd", self.gpl], capture_output=True).stdout:
            return None
        library = self.root / "shifted_clock.so"
        subprocess.run(["gcc", "-shared", "-fPIC", "-o", library, PROGRAMS / "shifted_clock.c"], check=True)
        return library

    def create_cluster(self):
        first, *others = self.peers
        for host in self.peers:
            (host.disk / ".config/gpl").mkdir(mode=0o700, parents=True)
            (host.disk / ".config/gpl/gpl.toml").write_text('labels = {tier = "permanent"}\n')
        self._start_peer(first)
        wait_until(lambda: b"listening on" in first.peer.error_output, lambda: first.peer)
        for host in others:
            self.give_key(host)
            self._start_peer(host, self.join_option(host))
        self.await_health()
        self.admit(self.laptop, "ana", "user", first)
        self.insist(first, "history", "--keep-jobs", self.history_limit)

    def kept_by_leave(self, key):
        """The directory with a job's files from the local runs of machines that have left."""
        return self.root / "kept" / key

    def join_option(self, host):
        return "--join=" + ",".join(peer.address for peer in self.peers if peer is not host)

    def give_key(self, host):
        self.insist(host, "key", "set", stdin=self.insist(self.peers[0], "key", "show").output)

    def admit(self, host, name, role, admin):
        def join():
            ticket = self.insist(admin, "invite", name, "--role", role).output
            return host.run("join", stdin=ticket).returncode == 0
        wait_until(join, lambda: host.processes[-1])

    def insist(self, host, *arguments, **options):
        """Repeats a gpl command until it succeeds, as a user would during an outage. Returns its process."""
        runs = []

        def succeeds():
            runs.append(host.run(*arguments, **options))
            return runs[-1].returncode == 0
        wait_until(succeeds, lambda: runs[-1])
        return runs[-1]

    def status(self, host, *arguments):
        return json.loads(self.insist(host, "status", "--json", *arguments).output)

    def await_health(self):
        """Waits until each permanent peer has a leader, and lists exactly the permanent peers, as open for jobs."""
        def is_healthy(status):
            states = sorted((peer["peer"], peer["state"], bool(peer["closed"])) for peer in status["peers"])
            return (status["leader"] and status["can_lose"] and all(peer["address"] for peer in status["peers"])
                    and states == sorted((peer.name, "up", False) for peer in self.peers))
        for host in self.peers:
            wait_until(lambda: is_healthy(self.status(host)), lambda: host.run("status").output.decode())

    def _start_peer(self, host, *options):
        shifted = {"LD_PRELOAD": str(self.clock_library), "STORM_CLOCK": str(host.clock),
                   "ASAN_OPTIONS": "verify_asan_link_order=0"}
        host.start_peer(*options, env=shifted if self.clock_library else None)

    @contextlib.contextmanager
    def outage(self, host):
        """The block may end the host's peer, which is started again after the last of the overlapping blocks."""
        with host.lock:
            self._outages[host] += 1
        try:
            yield
        finally:
            with host.lock:
                self._outages[host] -= 1
                if not self._outages[host] and host.peer.poll() is not None:
                    self._start_peer(host)

    def was_disturbed(self, since):
        """Whether a fault can explain why a request that began at `since` has just failed."""
        return not self.is_calm and self.history.had(since=since - AFTERMATH_SECONDS)

    @contextlib.contextmanager
    def reporting(self, subject):
        """Reports an exception in the block as a defect."""
        try:
            yield
        except Defect as defect:
            self.report.defect(subject, *defect.args)
        except Exception:
            self.report.defect(subject, "exception", traceback.format_exc())

    def spawn(self, subject, function, *arguments):
        def run():
            with self.reporting(subject):
                function(*arguments)
        thread = threading.Thread(target=run, daemon=True)
        thread.start()
        return thread
