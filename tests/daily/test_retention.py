"""A job's source lasts as long as the job. A peer first checks ages a minute after it starts."""
from cluster import Cluster
from conftest import eventually
from members import ok

DAY_MS = 86_400_000


def test_a_source_is_kept_for_the_age_that_is_set(gpl, run):
    with Cluster(gpl, run.base, 1) as lab:
        node = lab.nodes[0]
        ok(node, "history", "--keep", "7d")
        for text in "first", "second":
            (node.place.work / "train.py").write_text(text)
            ok(node, "run", "--", "true")
        node.stop()
        # Ages count in uptime. Job 1 ended 7.1 days ago, and job 2 ended 6.9 days ago.
        with open("/proc/uptime") as uptime:
            now_ms = 10 * DAY_MS + int(float(uptime.read().split()[0]) * 1000)
        (node.state() / "peer/uptime").write_text(f"total_ms={10 * DAY_MS}\0")
        (node.state() / "peer/ended").write_text(
            "".join(f"ended={job}-{job} {now_ms - int(days * DAY_MS)}\0" for job, days in [(1, 7.1), (2, 6.9)]))
        node.restart(wait=True)
        eventually(lambda: b"no job 1" in node("ls", "--source", "1").stderr, 120)
        ok(node, "get", "--source", "2")
        assert (node.place.work / "job-2-source/train.py").read_text() == "second"
