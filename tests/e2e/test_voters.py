"""Voters, silent peers, stalled disks and sparse links."""
import json
import os
import re
import subprocess
import time

from capabilities import needs
from cluster import Cluster, Node
from conftest import eventually
from members import ok

pytestmark = needs("uts_namespace")

BATTERY = ["unshare", "-m", "sh", "-c", "mount -t tmpfs none /sys/class; mkdir -p /sys/class/power_supply/BAT0;"
           'echo Battery > /sys/class/power_supply/BAT0/type; exec "$@"', "sh"]


def voters(node):
    return {name for name, row in node.peers().items() if row["part"] in ("leader", "voter")}


def metric(node, name):
    pattern = rf'^gpl_{name}{{peer="{node.name}"}} (\S+)$'
    return float(re.search(pattern, ok(node, "metrics"), re.MULTILINE)[1])


def links(node):
    events = re.findall(r"(connected|lost the connection) to (\w+)", node.log.read_text())
    return {name for name, event in {name: event for event, name in events}.items() if event == "connected"}


@needs("mount_namespace")
def test_a_server_keeps_working_while_its_laptops_fall_asleep(gpl, run):
    with Cluster(gpl, run.base, 3) as cluster:
        server, *laptops = cluster.nodes
        for laptop in laptops:
            laptop.kill()
            laptop.start(before=BATTERY)
        # A machine that falls silent before it has reported its battery keeps its vote for ten minutes.
        eventually(lambda: re.search(r"battery: lab\d and lab\d", server("doctor").stdout.decode())
                   and cluster.leader() is server)
        laptops[0].pause()
        eventually(lambda: voters(server) == {"lab1"})
        laptops[1].pause()
        assert ok(server, "run", "--on", "lab1", "--", "echo", "ran") == "ran"
        for laptop in laptops:
            laptop.resume()
        eventually(lambda: len(voters(server)) == 3)


def test_a_setting_keeps_a_machine_from_voting(gpl, run):
    with Cluster(gpl, run.base, 1, ["vote = false"]) as cluster:
        for _ in range(3):
            cluster.add()
        eventually(lambda: voters(cluster.nodes[1]) == {"lab2", "lab3", "lab4"})


def test_a_silent_peer_gets_no_new_work(gpl, run):
    with Cluster(gpl, run.base, 3, ["cpus = 1"] * 3) as cluster:
        entry, silent = cluster.followers()
        silent.pause()
        time.sleep(1.5)
        jobs = [entry.submit("--", "sleep", "600") for _ in range(3)]
        eventually(lambda: all(entry.runs(job) for job in jobs[:2]))
        assert entry.job(jobs[2])["state"] == "queued"
        silent.resume()
        eventually(lambda: entry.runs(jobs[2]))


def test_the_downtime_of_a_worker_is_not_charged(gpl, run):
    with Cluster(gpl, run.base, 2) as cluster:
        leader, worker = cluster.nodes
        gate = run.base / "gate"
        started = time.monotonic()
        job = leader.submit("--on", "lab2", "--", "sh", "-c", f"until [ -e {gate} ]; do sleep 0.05; done")
        eventually(lambda: leader.runs(job))
        worker.kill()
        gate.touch()
        ran = time.monotonic() - started
        time.sleep(5)
        worker.start()
        ok(leader, "wait", job)
        assert json.loads(ok(leader, "usage", "--json"))["people"][0]["cpu_hours"] * 3600 < ran + 3


@needs("ext4_loop_device")
def test_a_frozen_disk_on_a_follower_stalls_no_loop_and_causes_no_election(gpl, run):
    disk = run.base / "disk"
    subprocess.run(f"mkdir {disk}; truncate -s 4G {disk}.img; mkfs.ext4 -q {disk}.img; mount -o loop {disk}.img {disk}",
                   shell=True, check=True)
    try:
        with Cluster(gpl, run.base, 2) as cluster:
            follower = cluster.add(node=Node(gpl, disk / "lab3", "lab3"))
            leader = cluster.settle().leader()
            # The follower is the job's home, so it writes a copy of the output.
            job = follower.submit("--on", leader.name, "--", "sh", "-c", "while sleep 0.05; do echo line; done")
            eventually(lambda: "line" in ok(follower, "logs", job))
            term = metric(leader, "raft_term")
            subprocess.run(["fsfreeze", "-f", disk], check=True)
            try:
                for priority in (1, 2, 3):
                    ok(leader, "modify", job, "--priority", priority)
                    time.sleep(1)
                assert "Tolerates the loss of 1" in ok(leader, "status")
            finally:
                subprocess.run(["fsfreeze", "-u", disk], check=True)
            assert metric(leader, "raft_term") == term and metric(follower, "loop_delay_seconds") < 2
    finally:
        subprocess.run(["umount", "-l", disk], check=True)


def test_most_peers_of_a_large_cluster_link_to_seven_and_to_others_on_demand(gpl, run):
    with Cluster(gpl, run.base, 1) as cluster:
        for _ in range(16):
            cluster.add()
        eventually(lambda: sorted(len(links(node)) for node in cluster.nodes) == [7] * 10 + [16] * 7, 40)
        home, worker, *_ = [node for node in cluster.nodes if len(links(node)) == 7]
        job = cluster.nodes[0].submit("--on", worker.name, "--", "echo", "ran")
        assert ok(home, "attach", job) == "ran"
        (home.place.work / "input").write_text("sent")
        ok(home, "run", "--on", worker.name, "--out", "output", "--", "cp", "input", "output")
        assert (home.place.work / "output").read_text() == "sent" and worker.name in links(home)
        assert b"unreachable" not in home("data", "ls").stderr
        ok(home, "key", "rotate")
        assert ok(home, "members").count("machine") >= 17
        cluster.leader().lose()
        assert ok(home, "run", "--on", worker.name, "--", "echo", "again") == "again"


def test_the_workers_of_a_large_cluster_fetch_data_from_each_other(gpl, run):
    with Cluster(gpl, run.base, 1, ["cpus = 1"]) as cluster:
        for _ in range(16):
            cluster.add("cpus = 1")
        eventually(lambda: sorted(len(links(node)) for node in cluster.nodes) == [7] * 10 + [16] * 7, 40)
        others = [node for node in cluster.nodes if len(links(node)) == 7]
        home = next(node for node in cluster.nodes if node not in others)
        (home.place.work / "input").write_bytes(os.urandom(20_000_000))
        ok(home, "run", "--array", "1-17", "--", "sleep", "2")
        assert sum(len(links(node)) > 9 for node in others) >= 5
