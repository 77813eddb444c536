"""A reboot, or a job that exceeds its memory, costs the other tasks and jobs nothing."""
import pathlib
import subprocess

from capabilities import needs
from cluster import Cluster
from conftest import eventually

# Each line of standard input is a number of MiB to hold. "child" starts a process instead.
HOLDER = """
import os, subprocess, sys
print(os.getpid(), flush=True)
for line in sys.stdin:
    if line == "child\\n":
        subprocess.run(["cat", "/proc/self/oom_score_adj"], stdin=subprocess.DEVNULL)
    else:
        held = b"x" * (int(line) << 20)
"""


def oom_adjustment(pid):
    return int(pathlib.Path(f"/proc/{pid}/oom_score_adj").read_text())


@needs("mount_namespace")
def test_a_reboot_loses_only_the_running_task_of_an_array(gpl, run):
    starts = run.base / "starts"
    starts.touch()
    with Cluster(gpl, run.base, 1, ["cpus = 1"]) as cluster:
        [node] = cluster.nodes
        # The tasks are short enough to be assigned in batches, and longer than a sync.
        job = node.submit("--array", "1-60", "--", "sh", "-c",
                          f"echo $GPL_TASK_ID >>{starts}; sleep 0.05; [ $GPL_TASK_ID != 30 ] || "
                          f"{{ : >{starts}.last; exec sleep 600; }}")
        eventually(starts.with_suffix(".last").exists, 60)
        node.lose()
        node.boot()
        assert node("wait", str(job)).returncode != 0
        assert sorted(map(int, starts.read_text().split())) == list(range(1, 61))


def test_a_job_is_the_first_oom_victim_only_while_it_exceeds_its_memory(peer, run):
    def send(line):
        client.stdin.write(line + b"\n")
        client.stdin.flush()

    with run.start("run", "-q", "--stdin", "--memory", "40Mi", "--", "python3", "-c", HOLDER,
                   stdin=subprocess.PIPE) as client:
        pid = int(client.stdout.readline())
        usual = oom_adjustment(pid)
        for _ in range(2):
            send(b"80")
            eventually(lambda: oom_adjustment(pid) == 1000)
            send(b"child")
            assert client.stdout.readline() == b"1000\n"
            send(b"0")
            eventually(lambda: oom_adjustment(pid) == usual)
        assert client.communicate(timeout=60)[1].count(b"more memory than it requested") <= 1
    assert client.returncode == 0
