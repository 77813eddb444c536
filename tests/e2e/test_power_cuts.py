"""Cuts the power of the worker, the home peer or the client at random points of a job's life.

An acknowledged result must be whole afterwards. Any other must be whole or reported, and never wrong.
POWER_CUTS sets the number of cuts, and POWER_SEED repeats a run. 'scripts/test power' makes 100 cuts.
"""
import collections
import contextlib
import os
import pathlib
import random
import shutil
import subprocess
import tempfile
import time

import pytest
from capabilities import needs
from cluster import Cluster, Node
from power import KEEP_JOURNAL, LOSE_JOURNAL, Disk

pytestmark = needs("uts_namespace", "mount_namespace", "ext4_loop_device")

CUTS = int(os.environ.get("POWER_CUTS", "3"))
SEED = int(os.environ.get("POWER_SEED", random.randrange(10**6)))
SIZES = {"empty": 0, "small": 100, "medium": 300_000, "large": 5_000_000}


def reports_damage(errors):
    """The second message is for a worker that reported the outcome after its disk had stopped."""
    return b"may be incomplete" in errors or b"cannot be verified" in errors


class Job:
    """Writes files whose content names the job, the task and the file."""

    def __init__(self, name, tasks):
        self.name, self.tasks, self.number = name, tasks, None
        writes = "".join(f"yes {name}-$t-{file} | head -c {size} > out/$t-{file}; " for file, size in SIZES.items())
        self.words = ["--name", name, "--on", "lab2", "--out", "out", *(["--array", f"0-{tasks - 1}"] * (tasks > 1)),
                      "--", "sh", "-c", f"t=${{GPL_TASK_ID:-0}}; mkdir -p out; {writes}echo {name}-$t done"]

    def expected(self):
        return {f"{task}-{file}": (f"{self.name}-{task}-{file}\n".encode() * (size // 8 + 1))[:size]
                for task in range(self.tasks) for file, size in SIZES.items()}

    def compare(self, directory):
        """Returns the names of the files that are wrong, and of those that are absent."""
        found = {path.name: path.read_bytes() for path in directory.glob("out/*")}
        expected = self.expected()
        return sorted(name for name in found if found[name] != expected.get(name)), sorted(set(expected) - set(found))


class Lab:
    def __init__(self, gpl, base, stack):
        self.base, self.disks = base, {}
        self.cluster = Cluster(gpl, base, 0)
        self.home, self.worker = (Node(gpl, base / name, name) for name in ("lab1", "lab2"))
        self.client_directory = base / "client"
        self.client_directory.mkdir()
        for name, path in (("home", self.home.place.state), ("worker", self.worker.place.state),
                           ("client", self.client_directory)):
            self.disks[name] = Disk(path, base / f"{name}.img")
            stack.callback(self.disks[name].unmount)
        stack.enter_context(self.cluster)
        for node in (self.home, self.worker):
            self.cluster.add(node=node)
        self.cluster.settle()

    def start(self, job):
        directory = self.client_directory / job.name
        directory.mkdir()
        subprocess.run(["sync", "-f", directory], check=True)
        return directory, self.home.place.start("run", *job.words, cwd=directory)

    def cut(self, victim, journal, client):
        self.disks[victim].cut(journal)
        if victim == "client":
            client.kill()
            client.communicate()
            self.disks[victim].restore()
            return
        node = getattr(self, victim)
        node.lose()
        self.disks[victim].restore()
        node.boot()
        self.cluster.settle()

    def find(self, job):
        rows = [row for row in self.home.status("all")["jobs"] if row["name"] == job.name]
        return str(rows[0]["job"]) if rows else None

    def check_stored(self, job, must_be_whole):
        """Returns what became of the job's result."""
        succeeded = self.home("wait", job.number, timeout=120).returncode == 0
        directory = pathlib.Path(tempfile.mkdtemp(dir=self.base))
        got = self.home("get", job.number, "out", cwd=directory, timeout=120)
        wrong, absent = job.compare(directory)
        shutil.rmtree(directory)
        logs = self.home("logs", job.number)
        has_logs = all(f"{job.name}-{task} done".encode() in logs.stdout for task in range(job.tasks))
        if must_be_whole:
            assert succeeded and got.returncode == 0 and logs.returncode == 0, got.stderr + logs.stderr
        if not succeeded:
            return "job failed"
        assert has_logs or logs.returncode != 0
        if got.returncode == 0:
            assert (wrong, absent) == ([], [])
            return "whole"
        assert got.stderr and (not wrong or reports_damage(got.stderr)), got.stderr
        return "reported"


@pytest.fixture
def lab(gpl):
    base = pathlib.Path(tempfile.mkdtemp(prefix="gpl-e2e-"))
    with contextlib.ExitStack() as stack:
        stack.callback(subprocess.run, ["rm", "-rf", base], check=False)
        yield Lab(gpl, base, stack)


def test_a_result_is_whole_or_reported_after_a_power_cut(lab):
    print(f"POWER_SEED={SEED}")
    chance = random.Random(SEED)
    durations = {}
    for tasks in (1, 3):
        began = time.monotonic()
        _, client = lab.start(Job(f"warm{tasks}", tasks))
        client.communicate(timeout=60)
        assert client.returncode == 0
        durations[tasks] = time.monotonic() - began

    tally, acknowledged = collections.Counter(), []
    for number in range(CUTS):
        victim = ("worker", "home", "client")[number % 3]
        job = Job(f"round{number}", chance.choice((1, 3)))
        directory, client = lab.start(job)
        # The first cut of each machine comes right after the acknowledgement, when the most is at stake.
        if number < 3:
            client.wait(timeout=60)
        else:
            time.sleep(chance.uniform(0, 1.3 * durations[job.tasks]))
        was_acknowledged = client.poll() == 0
        lab.cut(victim, KEEP_JOURNAL if number < 3 else chance.choice((KEEP_JOURNAL, LOSE_JOURNAL)), client)

        errors = b"" if victim == "client" else client.communicate(timeout=180)[1]
        wrong, absent = job.compare(directory)
        if client.returncode == 0:
            assert (wrong, absent) == ([], []), f"cut {number} of the {victim}"
        job.number = lab.find(job)
        assert job.number or not was_acknowledged
        fate = lab.check_stored(job, was_acknowledged) if job.number else "not submitted"
        assert not wrong or fate == "job failed" or reports_damage(errors), f"cut {number} of the {victim}"
        tally[victim, "acknowledged" if was_acknowledged else fate] += 1

        for earlier in acknowledged[-1:]:
            lab.check_stored(earlier, True)
        if fate == "whole":
            acknowledged.append(job)
        if job.number and fate != "whole":
            lab.home("forget", job.number)
        if len(acknowledged) > 1:
            lab.home("forget", acknowledged.pop(0).number)
        shutil.rmtree(directory)
    print(*(f"{victim}: {count} {fate}" for (victim, fate), count in sorted(tally.items())), sep="\n")


@pytest.mark.parametrize("journal", [KEEP_JOURNAL, LOSE_JOURNAL])
def test_small_output_of_a_lone_peer_returns_from_the_keepers_journal(gpl, run, journal):
    node = Node(gpl, run.base / "lab1", "lab1")
    disk = Disk(node.place.state, run.base / "disk.img")
    with contextlib.ExitStack() as stack:
        stack.callback(disk.unmount)
        stack.enter_context(Cluster(gpl, run.base, 0)).add(node=node)
        jobs = [node.submit("--", "sh", "-c", f"echo out{n}; echo err{n} >&2") for n in range(3)]
        assert node("wait", *map(str, jobs)).returncode == 0
        disk.cut(journal)
        node.lose()
        disk.restore()
        node.boot()
        for n, job in enumerate(jobs):
            logs = node("logs", str(job))
            assert (logs.returncode, logs.stdout, logs.stderr) == (0, b"out%d\n" % n, b"err%d\n" % n)
