#!/usr/bin/python3
"""Measures the transfer of environments and data sets between hosts with limited links. Requires root.

Cases:
  environment  the first job with a conda environment or virtualenv, until `import torch` has run
  fan-out      one random file from the entry peer to many workers
  small-files  a data set of 1 KiB files, through an entry peer to a worker; then edits, and arrays

Each case also runs rsync and tar with zstd through ssh. Hosts are network namespaces, so they share this machine's
CPUs and disk. The CPU time of a transfer is that of the whole machine. The binary is $GPL_BINARY or build/gpl.
"""
import argparse
import contextlib
import dataclasses
import fcntl
import os
import pathlib
import runpy
import shlex
import shutil
import subprocess
import sys
import tempfile
import time

HERE = pathlib.Path(__file__).resolve().parent
sys.path.insert(0, str(HERE.parent / "e2e"))
from cluster import quiesce  # noqa: E402
from conftest import eventually  # noqa: E402
from machines import machines  # noqa: E402

SSHD_CONFIG = runpy.run_path(str(HERE / "cluster.py"))["SSHD"]
GPL = os.path.abspath(os.environ.get("GPL_BINARY", HERE.parents[1] / "build/gpl"))
PORT = 7457
TIMEOUT_SECONDS = 3600
MB = 1e6


@dataclasses.dataclass
class Cost:
    seconds: float = 0
    cpu_seconds: float = 0
    sent_bytes: int = 0

    def __str__(self):
        return f"{self.seconds:7.2f} s, CPU {self.cpu_seconds:6.1f} s, sent {self.sent_bytes / MB:8.2f} MB"


def machine_cpu_seconds():
    user, nice, system, _, _, irq, softirq = map(int, pathlib.Path("/proc/stat").read_text().split()[1:8])
    return (user + nice + system + irq + softirq) / os.sysconf("SC_CLK_TCK")


@contextlib.contextmanager
def measured(sender):
    """Yields a Cost that is filled in when the block ends."""
    os.sync()
    cost = Cost()
    start, cpu, sent = time.monotonic(), machine_cpu_seconds(), sender.sent_bytes()
    yield cost
    cost.seconds = time.monotonic() - start
    cost.cpu_seconds = machine_cpu_seconds() - cpu
    cost.sent_bytes = sender.sent_bytes() - sent


def peer_cpu_seconds(machine):
    # This is clock_getcpuclockid(3), which Python lacks. /proc counts only in steps of 10 ms.
    return time.clock_gettime(~machine.worker.pid << 3 | 2)


def reset_peak_memory(machine):
    pathlib.Path(f"/proc/{machine.worker.pid}/clear_refs").write_text("5")


def peak_memory_mb(machine):
    """Returns the peer's peak resident size since the last reset."""
    status = pathlib.Path(f"/proc/{machine.worker.pid}/status").read_text()
    return int(status.split("VmHWM:")[1].split()[0]) * 1024 / MB


def disk_use_mb(*paths):
    return int(subprocess.check_output(["du", "-sxcB1", *paths]).split()[-2]) / MB


def report(label, text):
    print(f"  {label:22}{text}", flush=True)


def report_ratio(seconds, alternatives):
    if alternatives:
        fastest = min(alternatives, key=alternatives.get)
        report(f"gpl / {fastest}", f"{seconds / alternatives[fastest]:7.2f}")


def run(machine, *command, **options):
    machine.command(*command, check=True, stderr=None, timeout=TIMEOUT_SECONDS, **options)


def start_cluster(entry, *workers):
    entry.work_on("--listen", f"{entry.host.v4}:{PORT}")
    for worker in workers:
        worker.take_key(entry)
        worker.write_config('cpus = 1\nlabels = {role = "worker"}\n')
        worker.work_on(f"--join={entry.host.v4}:{PORT}")
    eventually(lambda: [peer["state"] for peer in entry.peers().values()] == ["up"] * (1 + len(workers)), 120,
               "that all peers are up")


def wait_until_idle(*peers):
    def is_idle():
        # The timeout of quiesce is too short for a million files.
        with contextlib.suppress(AssertionError):
            quiesce(*peers)
            return True
        return False
    eventually(is_idle, TIMEOUT_SECONDS, "that the peers are idle")


def pin_neighbours(hosts):
    """All namespaces share one limit of 1,024 ARP entries. Permanent entries do not count."""
    addresses = {host.v4: host.ip("-brief", "link", "show", "eth0").split()[2] for host in hosts}
    lines = "".join(f"neighbour replace {ip} dev eth0 lladdr {mac}\n" for ip, mac in addresses.items())
    for host in hosts:
        host.run("ip", "-batch", "-", input=lines.encode(), check=True)


def run_job(client, entry, *arguments, **options):
    """Returns the Cost of `gpl run`, and the client's peak memory in MB."""
    usage = client.base / "usage"
    with measured(client) as cost:
        run(client, "/usr/bin/time", "-f", "%M", "-o", usage, GPL, "run", "--quiet",
            "--peers", f"{entry.host.v4}:{PORT}", *arguments, **options)
    return cost, int(usage.read_text()) * 1024 / MB


class Alternatives:
    """Copies a directory from `client` to each of `servers` through ssh. The servers end with their network."""

    def __init__(self, options, client, servers):
        self.methods, self.client, self.servers = options.alternatives, client, servers
        if not self.methods:
            return
        keys = client.base.parent / "ssh"
        keys.mkdir()
        for name in ("host_key", "client_key"):
            run(client, "ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", keys / name)
        (keys / "known_hosts").write_text("* " + (keys / "host_key.pub").read_text())
        (keys / "config").write_text(SSHD_CONFIG.format(port=22, base=keys))
        # The default key exchange takes up to a second of CPU time, which would favour gpl.
        self.ssh = ["ssh", "-F", "none", "-i", f"{keys}/client_key", "-c", "aes128-gcm@openssh.com",
                    "-o", "KexAlgorithms=curve25519-sha256",
                    "-o", "BatchMode=yes", "-o", f"UserKnownHostsFile={keys}/known_hosts"]
        for server in servers:
            run(server, "/usr/sbin/sshd", "-f", keys / "config", "-o", f"ListenAddress={server.host.v4}")
            eventually(lambda: client.command(*self.ssh, server.host.v4, "true").returncode == 0, what="that sshd runs")

    def script(self, method, source, server, then):
        ssh, target = shlex.join(self.ssh), server.base / method
        source, then = shlex.quote(str(source)), f"cd {target} && {then}"
        if method == "rsync":
            return (f"rsync -aHz -e {shlex.quote(ssh)} {source}/ {server.host.v4}:{target} && "
                    f"{ssh} {server.host.v4} {shlex.quote(then)}")
        unpack = f"mkdir {target} && zstd -d | tar -xC {target} && {then}"
        return f"tar -cC {source} . | zstd -1 -T0 | {ssh} {server.host.v4} {shlex.quote(unpack)}"

    def measure(self, source, then, again=False):
        """Copies to all servers in parallel, and runs `then` in each copy. Returns the seconds of each method.

        With `again`, it updates the earlier copies, which only rsync can do.
        """
        seconds = {}
        for method in self.methods:
            if again and method != "rsync":
                continue
            if not again:
                warm_page_cache(source)
            jobs = "".join(f"({self.script(method, source, server, then)}) & pids+=($!)\n" for server in self.servers)
            with measured(self.client) as cost:
                run(self.client, "bash", "-eo", "pipefail", "-c", jobs + 'for pid in "${pids[@]}"; do wait $pid; done')
            report(method, cost)
            seconds[method] = cost.seconds
        return seconds


def warm_page_cache(directory):
    subprocess.run(["find", directory, "-type", "f", "-exec", "cat", "{}", "+"], stdout=subprocess.DEVNULL, check=True)


def environment(options):
    source, rate = options.environment.resolve(), options.rate or "1gbit"
    print(f"environment: {source.name}, {disk_use_mb(source):.0f} MB, {rate}", flush=True)
    variable = "CONDA_PREFIX" if (source / "conda-meta").is_dir() else "VIRTUAL_ENV"
    command = ["python", "-c", f"import {options.module}"]
    with machines(GPL, 2) as (client, worker):
        run(worker, "mount", "-t", "tmpfs", "none", source)
        worker.hide(client)
        start_cluster(worker)
        client.take_key(worker)
        for machine in (client, worker):
            machine.slow_down(rate)
        # The copies stay until the end, because ext4 creates files slowly after many were removed.
        others = Alternatives(options, client, [worker]).measure(source, "bin/" + shlex.join(command))
        warm_page_cache(source)
        activated = {variable: str(source), "PATH": f"{source}/bin:{client.env['PATH']}"}
        first, client_mb = run_job(client, worker, "--", *command, env=activated)
        report("gpl", f"{first}; peak memory: client {client_mb:.0f} MB, worker {peak_memory_mb(worker):.0f} MB")
        report_ratio(first.seconds, others)
        report("gpl again", run_job(client, worker, "--", *command, env=activated)[0])
        wait_until_idle(worker)
        report("worker's disk use", f"{disk_use_mb(worker.state, worker.home, worker.tmp):7.0f} MB")


def spread(entry, count, size_mib):
    """Sends a new file to `count` workers. Returns the Cost until the last task has started."""
    data, started = entry.base / "data", entry.base.parent / "started"
    for directory in (data, started):
        shutil.rmtree(directory, ignore_errors=True)
        directory.mkdir()
    with open(data / "file", "wb") as file:
        file.writelines(os.urandom(1 << 20) for _ in range(size_mib))
    # The tasks wait for this lock, so that no worker runs two of them.
    with open(started.with_name("barrier"), "w") as barrier:
        fcntl.flock(barrier, fcntl.LOCK_EX)
        task = f"test -s data/file && touch {started}/$(uname -n) && flock -s {barrier.name} true"
        with measured(entry) as cost:
            job = entry.start("run", "--quiet", "--label", "role=worker", "--array", f"1-{count}", "--data", data,
                              "--", "sh", "-c", task, stdout=None, stderr=None)
            deadline = time.monotonic() + TIMEOUT_SECONDS
            while len(os.listdir(started)) < count:
                if job.poll() is not None or time.monotonic() > deadline:
                    sys.exit("fan-out: some tasks did not start")
                time.sleep(0.02)
    if job.wait(timeout=TIMEOUT_SECONDS) != 0:
        sys.exit("fan-out: the array failed")
    return cost


def fan_out(options):
    rate = options.rate or "40mbit"
    print(f"fan-out: {options.size_mib} MiB to {options.workers} workers, {rate}", flush=True)
    with machines(GPL, 1 + options.workers, ipv6=False) as (entry, *workers):
        pin_neighbours(entry.net.hosts)
        start_cluster(entry, *workers)
        for worker in workers:
            worker.hide(entry)
        for machine in (entry, *workers):
            machine.slow_down(rate)
        one = spread(entry, 1, options.size_mib)
        report("gpl, one worker", one)
        wait_until_idle(entry, *workers)
        reset_peak_memory(entry)
        before = [worker.sent_bytes() for worker in workers]
        cost = spread(entry, len(workers), options.size_mib)
        report("gpl, slowest worker", f"{cost}; peak memory: entry {peak_memory_mb(entry):.0f} MB")
        report("slowest / one", f"{cost.seconds / one.seconds:7.2f}")
        sent = sorted((worker.sent_bytes() - earlier) / MB for worker, earlier in zip(workers, before))
        report("sent by a worker", f"least {sent[0]:.0f} MB, median {sent[len(sent) // 2]:.0f}, most {sent[-1]:.0f}")
        wait_until_idle(entry, *workers)
        report_ratio(cost.seconds, Alternatives(options, entry, workers).measure(entry.base / "data", "true"))


def write_small_files(directory, count):
    for number in range(count):
        if number % 1000 == 0:
            subdirectory = directory / str(number // 1000)
            subdirectory.mkdir(parents=True)
        (subdirectory / str(number % 1000)).write_bytes(os.urandom(1024))


def small_files(options, count):
    rate = options.rate or "1gbit"
    print(f"small-files: {count} files, {rate}", flush=True)
    with machines(GPL, 3) as (client, entry, worker):
        source, peers = client.work, {"entry": entry, "worker": worker}
        code, data = source / "code", source / "data"
        code.mkdir()
        write_small_files(data, count)
        start_cluster(entry, worker)
        client.take_key(entry)
        for peer in peers.values():
            peer.hide(client)
        for machine in (client, entry, worker):
            machine.slow_down(rate)
        alternatives = Alternatives(options, client, [worker])

        def job(*arguments):
            result = run_job(client, entry, "--on", worker.name, *arguments, cwd=code)
            # Copies to the other peer may still be in progress, and count too.
            wait_until_idle(entry, worker)
            return result

        for step, changed in (("first job", code / "main.sh"), ("code edit", code / "main.sh"),
                              ("one data file changed", data / "0/0")):
            print(f" {step}")
            changed.write_text(f"test -s data/0/0  # {step}\n")
            time.sleep(3)  # A stat cache does not trust a file that has just changed.
            others = alternatives.measure(source, "sh code/main.sh", again=step != "first job")
            before = {name: peer.received_bytes() for name, peer in peers.items()}
            for peer in peers.values():
                reset_peak_memory(peer)
            cost, client_mb = job("--data", data, "--", "sh", "main.sh")
            report("gpl", cost)
            report_ratio(cost.seconds, others)
            report("peak memory", f"client {client_mb:.0f} MB, "
                   + ", ".join(f"{name} {peak_memory_mb(peer):.0f} MB" for name, peer in peers.items()))
            report("received", ", ".join(f"{name} {(peer.received_bytes() - before[name]) / MB:.3f} MB"
                                         for name, peer in peers.items()))

        def job_cpu_ms(*arguments):
            before = peer_cpu_seconds(worker)
            job(*arguments, "--", "true")
            return (peer_cpu_seconds(worker) - before) * 1000

        own_files = max(1, options.tasks // 10)
        for shape, tasks, few, many in (("--array", options.tasks, "1", f"1-{1 + options.tasks}"),
                                        ("--each-file", own_files, "own/0/0", "own/*/*")):
            if shape == "--each-file":
                write_small_files(code / "own", 1 + own_files)
            print(f" CPU time of the worker's peer, with {shape}")
            for label, inputs in (("without the data", []), ("with the data", ["--data", data])):
                job_cpu_ms(shape, few, *inputs)  # This one uploads the tree.
                one = job_cpu_ms(shape, few, *inputs)
                each = [f"{(job_cpu_ms(shape, many, *inputs) - one) / tasks:.2f}" for _ in range(3)]
                report(label, f"{one:7.1f} ms for a job; for each task, in three runs: {', '.join(each)} ms")


def parse_options():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("cases", nargs="*", metavar="CASE", help="default: all; environment needs --environment")
    parser.add_argument("--rate", help="speed of each link, as tc writes it (default: 1gbit; 40mbit for fan-out)")
    parser.add_argument("--alternatives", default="rsync,tar", metavar="LIST", help="or none (default: rsync,tar)",
                        type=lambda text: [] if text == "none" else text.split(","))
    parser.add_argument("--tmpfs", metavar="SIZE", help="work in a tmpfs of this size, such as 16g, not in $TMPDIR")
    parser.add_argument("--environment", type=pathlib.Path, metavar="DIR")
    parser.add_argument("--module", default="torch", help="the module that the environment's job imports")
    parser.add_argument("--workers", type=int, default=32, help="number of workers for fan-out (default: 32)")
    parser.add_argument("--size-mib", type=int, default=64, help="size of the file for fan-out (default: 64)")
    parser.add_argument("--files", default="30000", metavar="N,...", help="sizes of small-files (default: 30000)",
                        type=lambda text: [int(count) for count in text.split(",")])
    parser.add_argument("--tasks", type=int, default=100, help="size of the arrays of small-files (default: 100)")
    options = parser.parse_args()
    options.cases = options.cases or [*(["environment"] if options.environment else []), "fan-out", "small-files"]
    if unknown := set(options.cases) - {"environment", "fan-out", "small-files"}:
        parser.error(f"unknown case: {unknown.pop()}")
    if unknown := set(options.alternatives) - {"rsync", "tar"}:
        parser.error(f"unknown alternative: {unknown.pop()}")
    if "environment" in options.cases and not (options.environment and (options.environment / "bin/python").exists()):
        parser.error("the case environment needs --environment with a directory that contains bin/python")
    if min(options.workers, options.size_mib, options.tasks, *options.files) < 1:
        parser.error("counts and sizes must be at least 1")
    return options


def main():
    options = parse_options()
    if not os.environ.get("GPL_BENCH_OWN_NAMESPACES"):
        os.environ["GPL_BENCH_OWN_NAMESPACES"] = "1"
        # The shell is process 1, and reaps the daemons.
        os.execvp("unshare", ["unshare", "-mnpf", "--mount-proc", "--kill-child", "sh", "-c", '"$@"; exit', "sh",
                              sys.executable, *sys.argv])
    subprocess.run("ip link set lo up && mount -t tmpfs none /run && mkdir -m 755 /run/sshd /run/bench && "
                   "mkdir -m 1777 /run/lock", shell=True, check=True)
    if options.tmpfs:
        subprocess.run(["mount", "-t", "tmpfs", "-o", f"size={options.tmpfs},nr_inodes=0", "none", "/run/bench"],
                       check=True)
        tempfile.tempdir = "/run/bench"
    for case in options.cases:
        if case == "environment":
            environment(options)
        elif case == "fan-out":
            fan_out(options)
        else:
            for count in options.files:
                small_files(options, count)


if __name__ == "__main__":
    main()
