"""Work that runs on three hosts through an upgrade, and the checks that none of it was lost or repeated.

A host has a `name`, runs gpl when it is called, and runs a script as root with `shell`. Each has its own /run/lock.
"""
import json

from conftest import eventually
from members import ok

OLD = "0.4.0"
TASKS = 60
GATE = "/run/lock/gate"
NOTE = 'echo "$0 ${GPL_TASK_ID:-0} $GPL_ATTEMPT $PPID" > $(mktemp /run/lock/start.XXXXXX)'
COUNT = f"i=0; until [ -e {GATE} -o -e {GATE}.$0 ]; do echo $i; i=$((i+1)); sleep 0.2; done; echo total $i"


def told(host, *words):
    return json.loads(ok(host, *words, "--json"))


def await_cluster(hosts):
    def is_whole(host):
        done = host("status", "--json")
        status = json.loads(done.stdout) if done.returncode == 0 else {}
        return status.get("leader") and status["voters"] == 3 and [p["state"] for p in status["peers"]] == ["up"] * 3
    for host in hosts:
        eventually(lambda: is_whole(host), 60, f"that {host.name} sees three voters")


class Workload:
    """Each host has two CPUs, and runs a job. The last one's has a lease, and a service beside it. Others wait."""

    def __init__(self, hosts):
        self.hosts, last = hosts, hosts[-1]
        await_cluster(hosts)
        self.counters = [self.submit(f"old-{host.name}", COUNT, "--on", host.name, "--on-loss", policy)
                         for host, policy in zip(hosts, ("wait", "wait", "retry"))]
        self.leased = self.counters[-1]
        self.service = str(json.loads(ok(
            hosts[0], "serve", "--json", "--name", "web", "--on", last.name, "--",
            "sh", "-c", f"{NOTE}; exec python3 -m http.server $1", "service", "{port}"))["job"])
        self.dependent = self.submit("dependent", "echo dependent", "--after", self.counters[0])
        self.array = self.submit("task", f"[ -e {GATE} ] || sleep 3; echo $GPL_TASK_ID", "--array", f"1-{TASKS}%2")
        eventually(lambda: {"service", "task", *(f"old-{host.name}" for host in hosts)}
                   <= {start[0] for start in self.starts()}, 60, "that all has started")

    def submit(self, name, script, *options):
        return ok(self.hosts[0], "submit", *options, "--", "sh", "-c", f"{NOTE}; {script}", name)

    def starts(self, *hosts):
        """Returns the name, task, attempt and guard of each process that has started."""
        lines = "".join(host.shell("cat /run/lock/start.* 2>/dev/null || true") for host in hosts or self.hosts)
        return [line.split() for line in lines.splitlines()]

    def version_of_guard(self, host, name):
        [guard] = eventually(lambda: [start[3] for start in self.starts(host) if start[0] == name], 60, name)
        return host.shell(f"/proc/{guard}/exe --version").split()[1]

    def keeper_versions(self):
        return {peer["keeper_version"] for peer in told(self.hosts[0], "peers")["peers"]}

    def finish(self):
        """Requires that all hosts are upgraded."""
        first = self.hosts[0]
        new = ok(first, "--version").split()[1]
        await_cluster(self.hosts)
        assert told(first, "status", self.array)["jobs"][0]["waiting"] > 0
        self.hosts[-1].shell(f"touch {GATE}.old-{self.hosts[-1].name}")  # This frees a CPU there.
        self.counters += [self.submit(f"new-{host.name}", COUNT, "--on", host.name, "--priority", "9")
                          for host in self.hosts]
        for host, older in zip(self.hosts, ("old-lab1", "old-lab2", "service")):
            assert [self.version_of_guard(host, name) for name in (f"new-{host.name}", older)] == [new, OLD]
        eventually(lambda: self.keeper_versions() == {OLD}, 30, "that the old keepers are shown")
        for host in self.hosts:
            host.shell(f"touch {GATE}")

        ok(first, "wait", *self.counters, self.dependent, self.array, timeout=120)
        for job in self.counters:
            *numbers, total = ok(self.hosts[1], "logs", job).splitlines()
            assert total == f"total {len(numbers)}" and numbers == [str(number) for number in range(len(numbers))]
        assert ok(first, "logs", self.dependent) == "dependent"
        assert sorted(int(line.split()[-1]) for line in ok(first, "logs", self.array).splitlines()) == \
            list(range(1, TASKS + 1))
        eventually(lambda: told(first, "status", self.service)["jobs"][0]["service"]["ready"] == 1, 30, "the replica")
        starts = self.starts()
        assert len(starts) == len({(name, task) for name, task, *_ in starts}) == len(self.counters) + 2 + TASKS
        assert {attempt for _, _, attempt, _ in starts} == {"1"}

        assert self.version_of_guard(self.hosts[-1], "service") == OLD
        ok(first, "cancel", "--wait", self.service)
        eventually(lambda: self.keeper_versions() == {new}, 60, "that the old keepers are no longer shown")
        for host in self.hosts:
            eventually(lambda: OLD not in host.shell(
                "for pid in $(pgrep --ns $$ --nslist net -x gpl-keeper); do /proc/$pid/exe --version || true; done"),
                30, f"that the old keeper of {host.name} exits")
