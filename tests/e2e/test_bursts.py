"""The calls of a burst share log entries, pins and syncs, and each remains a job of its own."""
import contextlib
import json
import os
import re
import shutil
import subprocess
import threading

import pytest
from capabilities import needs
from cluster import Cluster
from conftest import eventually
from members import ok
from test_functions import script, with_package


BURST = """
    futures = [gpulayer.function(abs).submit(-n) for n in range(COUNT)]
    assert [each.result() for each in futures] == list(range(COUNT))
    assert [each.job - futures[0].job for each in futures] == list(range(COUNT))"""


@pytest.fixture(params=[1, 2], ids=["one_host", "two_hosts"])
def nodes(request, gpl, run):
    """The program uses the first one, and its calls run on the last."""
    with Cluster(gpl, run.base, 0) as cluster:
        for _ in range(request.param):
            cluster.add()
        if request.param > 1:
            ok(cluster.nodes[0], "peers", "drain")
        with_package(cluster.nodes[0].place)
        yield cluster.nodes


def entries(node):
    """The names of the commands in each log entry."""
    def dump():
        done = node("wal", "dump", "--json", node.state() / "peer" / "log")
        rows = map(json.loads, done.stdout.splitlines())
        return [row["what"].split(", ") for row in rows if row.get("kind") == "command"]
    return eventually(dump)


def count_inodes(nodes):
    return sum(1 + len(files) for node in nodes for _, _, files in os.walk(node.state()))


@contextlib.contextmanager
def tracing_syncs(nodes, log):
    """Traces the peers, the keepers and the processes that sync for them."""
    pids = [pid for node in nodes for pid in (node.process.pid, *node.others())]
    with subprocess.Popen(["strace", "-f", "-o", log, "-e", "trace=fsync,fdatasync,syncfs",
                           *(f"-p{pid}" for pid in pids)], stderr=subprocess.PIPE) as tracer:
        try:
            for _ in pids:
                assert b"attached" in tracer.stderr.readline()
            # strace reports each new process, and stops them all once this pipe is full.
            threading.Thread(target=tracer.stderr.read, daemon=True).start()
            yield
        finally:
            tracer.terminate()


@needs("ptrace_attach")
def test_a_burst_of_calls_shares_its_inodes_entries_and_syncs(nodes):
    """Results are batched by time, so their limits apply only to the benchmark of docs/benchmarks.md."""
    count, home = int(os.environ.get("GPL_TEST_CALLS", "400")), nodes[0]
    log = home.place.base / "trace"
    script(home.place, "COUNT = 20", BURST)
    inodes_before, entries_before = count_inodes(nodes), len(entries(home))
    with tracing_syncs(nodes, log):
        script(home.place, f"COUNT = {count}", BURST, timeout=300)
        if len(nodes) > 1:
            eventually(lambda: home.job("last")["output_copies"] == 2, 60, "that the last result has a second copy")
    inodes, added = count_inodes(nodes) - inodes_before, entries(home)[entries_before:]
    syncs = len(re.findall(r"\b(?:fsync|fdatasync|syncfs)\(", log.read_text()))
    kinds = [names[0] for names in added]
    print(f"\n{count} calls on {len(nodes)} host(s), for each: {inodes / count:.3f} inodes,",
          f"{len(added) / count:.3f} entries, {syncs / count:.3f} syncs. Entries by first command:",
          {kind: kinds.count(kind) for kind in sorted(set(kinds))})
    assert inodes < count and syncs > 0
    assert len(added) - kinds.count("report") - kinds.count("copied") < count
    if "GPL_TEST_CALLS" in os.environ:
        assert inodes < 50 + 0.1 * count and len(added) < count and syncs < 1.5 * len(nodes) * count


def test_a_burst_is_replayed_after_a_kill_and_its_jobs_share_one_pin(nodes):
    home = nodes[0]
    script(home.place, "COUNT = 60", BURST)
    assert any("repeat submit" in names for names in entries(home))
    home.restart(wait=True)
    ok(home, "wait", *map(str, range(1, 61)))
    for node in nodes:
        assert {path.suffix for path in node.state().glob("store/pins/*.job-*")} == {".job-0"}


def test_cancelling_calls_of_a_burst_spares_the_others(nodes):
    script(nodes[0].place, "", """
        futures = []
        for n in range(60):
            futures.append(gpulayer.function(abs).submit(-n))
            if n % 7 == 3:
                futures[-1].cancel()
        assert all(each.result() == n for n, each in enumerate(futures) if n % 7 != 3)""")


@pytest.mark.parametrize("nodes", [1], indirect=True)
def test_files_that_take_over_a_second_to_select_are_reused(nodes):
    place = nodes[0].place
    place.command("git", "init", "-q", check=True)
    slow, log = place.base / "slow" / "git", place.base / "listings"
    slow.parent.mkdir()
    slow.write_text(f'#!/bin/sh\ncase "$*" in *ls-files*) echo "$*" >>{log}; sleep 1.1;; esac\n'
                    f'exec {shutil.which("git")} "$@"\n')
    slow.chmod(0o755)
    place.env["PATH"] = f"{slow.parent}:{place.env['PATH']}"
    script(place, "COUNT = 12", BURST)
    listings = log.read_text().splitlines()
    assert listings.count(listings[-1]) < 10
