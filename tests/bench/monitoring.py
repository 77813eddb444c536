#!/usr/bin/python3
"""monitoring.py [PEERS [JOBS]]: the cost of sampling, and how soon the page of `gpl web` appears in Chromium.

The default is 50 peers and 100,000 held jobs. One peer is permanent, and the others are ephemeral workers. Each has
8 simulated GPUs. Requires root, and about 13 GB of memory, because each peer holds the whole queue.
"""
import os
import pathlib
import statistics
import subprocess
import sys
import tempfile
import time

here = pathlib.Path(__file__).resolve().parent
sys.path.insert(0, str(here.parent / "e2e"))
from browser import chromium, web_server  # noqa: E402
from cluster import Cluster  # noqa: E402
from conftest import eventually  # noqa: E402
from fake_gpus import add_gpu_node  # noqa: E402
from members import ok  # noqa: E402

GPL = os.environ.get("GPL_BINARY", here.parents[1] / "build/gpl")
IDLE_SECONDS = 20
ROUNDS = 5
# Resolves to the milliseconds from the start of navigation until the first frame that shows the text.
SHOWN = """new Promise(done => {
    const poll = () => document.querySelector(arguments[0])?.textContent.includes(arguments[1])
        ? setTimeout(() => done(performance.now())) : requestAnimationFrame(poll);
    requestAnimationFrame(poll);
})"""


def cpu_seconds(node):
    threads = pathlib.Path(f"/proc/{node.process.pid}/task").glob("*/schedstat")
    return sum(int(path.read_text().split()[0]) for path in threads) / 1e9


def measure_sampling(sampled, unsampled):
    time.sleep(5)
    before = cpu_seconds(sampled), cpu_seconds(unsampled)
    time.sleep(IDLE_SECONDS)
    for name, node, start in zip(("with", "without"), (sampled, unsampled), before):
        print(f"idle worker {name} sampling: {100 * (cpu_seconds(node) - start) / IDLE_SECONDS:.3f} % of a core")


def add_workers(node, count, workers):
    for number in range(count):
        ticket = node.place.base / f"ticket{number}"
        ticket.write_text(ok(node, "invite", "spot", "--role", "worker"))
        workers.append(node.place.start("worker", "--ephemeral", "--ticket-file", ticket, "--idle-timeout", "1h",
                                        "--listen", "127.0.0.1:0", "--scratch-dir", node.place.base / "scratch",
                                        stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL))
    eventually(lambda: len(node.status()["peers"]) == count + 1, 300)


def await_quiet(node, peers):
    def is_quiet():
        lines = ok(node, "metrics").splitlines()
        indexes = [line.split()[-1] for line in lines if line.startswith("gpl_raft_commit_index")]
        readings = [line for line in lines if line.startswith("gpl_gpu_utilization_ratio")]
        return len(set(indexes)) == 1 and len(readings) == 8 * peers
    eventually(is_quiet, 900)
    time.sleep(20)  # for snapshots


def measure_views(node):
    with web_server(node.place) as url, chromium() as browser:
        origin = url.partition("#")[0]
        for name, address, selector, text in (("GPUs", url, ".gpus", "cuda:7"),
                                              ("queue", origin + "#/jobs", ".jobs", "held"),
                                              ("search", origin + "#/jobs?state=any&q=large-log", ".jobs", "large-log"),
                                              ("1 GiB log", origin + "#/jobs/1", ".log", "the last line")):
            times = []
            for _ in range(ROUNDS):
                browser.open("about:blank")
                browser.open(address)
                times.append(browser.evaluate(SHOWN, selector, text))
            print(f"{name}: first {times[0]:.0f} ms, median {statistics.median(times):.0f} ms", flush=True)
    started = time.perf_counter()
    ok(node, "metrics")
    print(f"gpl metrics: {(time.perf_counter() - started) * 1000:.0f} ms")


def main(peers=50, jobs=100_000):
    with tempfile.TemporaryDirectory(prefix="gpl-bench-") as base, Cluster(GPL, pathlib.Path(base), 0) as cluster:
        node = add_gpu_node(cluster, 8)
        with Cluster(GPL, node.place.base, 0) as other:
            measure_sampling(node, add_gpu_node(other, 8, "sample_gpus = false\n"))
        node.submit("--name", "large-log", "--", "sh", "-c", f"yes {'x' * 79} | head -c 1G; echo the last line")
        node("wait", "1", timeout=600, check=True)
        workers = []
        try:
            add_workers(node, peers - 1, workers)
            subprocess.run([here.parents[1] / "build/tests/bench/peer_submit", node.state() / "peer.sock", str(jobs),
                            "256"], stdout=subprocess.DEVNULL, check=True)
            await_quiet(node, peers)
            measure_views(node)
        finally:
            for worker in workers:
                worker.terminate()
            for worker in workers:
                worker.wait()


if __name__ == "__main__":
    if "GPL_BENCH_ISOLATED" not in os.environ:
        os.execvp("unshare", ["unshare", "--net", "--pid", "--fork", "--kill-child", "--mount-proc", "sh", "-c",
                              'ip link set lo up && GPL_BENCH_ISOLATED=1 "$@"; exit', "sh", sys.executable, *sys.argv])
    main(*map(int, sys.argv[1:]))
