"""The files of queued GPU jobs arrive while the GPU is busy."""
import os
import shutil

import pytest
from capabilities import needs
from cluster import Cluster
from conftest import eventually
from fake_gpus import add_gpu_node, gpu_node
from members import ok

SIZE = 9 << 20  # large enough to be unpacked


@pytest.fixture
def busy(gpl, run):
    """The submitter's peer, a worker, and the job that holds the worker's only GPU."""
    with Cluster(gpl, run.base, 0) as cluster:
        home, worker = cluster.add(), add_gpu_node(cluster, 1)
        cluster.settle()
        holder = home.submit("--gpus", "1", "--", "sleep", "600")
        eventually(lambda: home.runs(holder))
        yield home, worker, holder


def test_data_and_another_jobs_output_are_unpacked_while_the_job_is_queued(busy, run):
    home, worker, holder = busy
    (run.base / "sent").write_bytes(os.urandom(SIZE))
    producer = home.submit("--on", home.name, "--", "sh", "-c", f"head -c {SIZE} /dev/urandom > made")
    ok(home, "wait", producer)
    jobs = []
    for data, name in ((run.base / "sent", "sent"), (f"{producer}:made", "made")):
        jobs.append(home.submit("--gpus", "1", "--data", data, "--", "test", "-s", name))
        eventually(lambda: f"prefetched job {jobs[-1]}" in worker.log.read_text())
        assert [path.stat().st_size for path in (worker.state() / "unpacked").rglob(name)] == [SIZE]
    ok(home, "cancel", holder)
    for job in jobs:
        ok(home, "wait", job)


def test_a_prefetched_tree_outlasts_the_trees_of_later_jobs(busy, run):
    home, worker, _ = busy
    (run.base / "sent").write_bytes(os.urandom(SIZE))
    job = home.submit("--gpus", "1", "--data", run.base / "sent", "--", "true")
    eventually(lambda: f"prefetched job {job}" in worker.log.read_text())
    for _ in range(6):
        (run.base / "other").write_bytes(os.urandom(SIZE))
        ok(home, "wait", home.submit("--on", worker.name, "--data", run.base / "other", "--", "true"))
    assert any("sent" in files for _, _, files in os.walk(worker.state() / "unpacked"))


@needs("tmpfs")
def test_prefetched_files_are_deleted_when_the_disk_fills(gpl, run):
    with Cluster(gpl, run.base, 0) as cluster:
        home, worker = cluster.add(), gpu_node(cluster, 1)
        disk = worker.place.state
        run.command("mount", "-t", "tmpfs", "-o", "size=256m,mode=700", "none", disk, check=True)
        try:
            cluster.add(node=worker)
            cluster.settle()
            holder = home.submit("--gpus", "1", "--", "sleep", "600")
            eventually(lambda: home.runs(holder))
            (run.base / "sent").write_bytes(os.urandom(SIZE))
            job = home.submit("--gpus", "1", "--data", run.base / "sent", "--", "test", "-s", "sent")
            eventually(lambda: f"prefetched job {job}" in worker.log.read_text())
            # The chunks stay, because they are the second copy of the queued job's inputs.
            left = 36 << 20
            run.command("fallocate", "-l", shutil.disk_usage(disk).free - left, disk / "filler", check=True)
            eventually(lambda: shutil.disk_usage(disk).free > left + SIZE / 2, 20, "that the unpacked copy is gone")
            (disk / "filler").unlink()
            ok(home, "cancel", holder)
            ok(home, "wait", job)
        finally:
            worker.place("worker", "stop")
            run.command("umount", "-l", disk, check=True)
