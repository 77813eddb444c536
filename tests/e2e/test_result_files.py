"""A job's results are exactly the files that it made: complete, usable after a download, and never dropped silently."""
import os
import signal
import subprocess

import pytest
from cluster import Cluster
from conftest import IS_PORTABLE, eventually
from processes import alive

PYTHON = "/usr/bin/python3"

# The compressor gets the rest of its input only after the 700 ms that every leftover process has.
SLOW_COMPRESSOR = "seq 5000 > >({ head -c 9000; sleep 1.2; cat; } | gzip > reads.gz)"

SPIN = 'import time; end = time.time() + 1.5; all(time.time() < end for _ in iter(int, 1)); print("done")'

DEEP = """
import os
open("shallow", "w").close()
for _ in range(2100):
    os.mkdir("d")
    os.chdir("d")
open("x", "w").close()
"""


@pytest.fixture(params=["local", "worker"])
def anywhere(request, run):
    """`run`, once without a worker and once with one."""
    if request.param == "worker":
        request.getfixturevalue("peer")
    return run


def line_count(run, name):
    return len(run.command("zcat", name).stdout.splitlines())


def test_a_compressor_behind_process_substitution_finishes(anywhere):
    done = anywhere("run", "--out", "reads.gz", "--", "bash", "-c", SLOW_COMPRESSOR)
    assert (done.returncode, done.stderr) == (0, b"")
    assert line_count(anywhere, "reads.gz") == 5000


def test_a_leftover_process_can_rename_the_file_that_its_child_wrote(anywhere):
    done = anywhere("run", "--out", "whole", "--", "sh", "-c", "(sleep 1 > part; sleep 0.15; mv part whole) &")
    assert (done.returncode, done.stderr) == (0, b"")
    assert (anywhere.work / "whole").exists()


def test_a_killed_daemon_is_named_and_its_log_does_not_keep_the_job_running(anywhere):
    daemon = "(sleep 3; echo late) > log 2>&1 &"
    done = anywhere("run", "--out", "log", "--", "sh", "-c", daemon)
    assert done.returncode == 0
    assert done.stderr.startswith(b"gpl: killed ") and b"'sleep' (pid " in done.stderr and b"'log'" in done.stderr
    assert (anywhere.work / "log").read_text() == ""


def test_background_work_is_awaited_unless_the_command_fails_or_is_stopped(anywhere):
    work = f"{PYTHON} -c '{SPIN}' &"
    done = anywhere("run", "--", "sh", "-c", work)
    assert (done.returncode, done.stdout) == (0, b"done\n") and b"Waiting for 'python3' (pid " in done.stderr
    assert anywhere("run", "--", "sh", "-c", "yes >/dev/null & exit 3").returncode == 3
    assert anywhere("run", "--time-limit", "1s", "--", "sh", "-c", "yes >/dev/null &").returncode == 125


@pytest.mark.skipif(IS_PORTABLE, reason="it cannot see that a process waits for a CPU")
def test_background_work_is_awaited_on_an_overloaded_cpu(run):
    pinned = f"taskset -c {min(os.sched_getaffinity(0))}"
    work = f"{pinned} nice -n 19 sh -c 'i=0; while [ $i -lt 20000 ]; do i=$((i + 1)); done; echo done'"
    with subprocess.Popen([*pinned.split(), "yes"], stdout=subprocess.DEVNULL) as rival:
        try:
            assert run("run", "--", "sh", "-c", f"{work} &").stdout == b"done\n"
        finally:
            rival.kill()


def test_a_batch_script_keeps_the_output_of_its_background_work(run):
    (run.work / "job.sbatch").write_text(f"#!/bin/sh\n#SBATCH -o log\n{PYTHON} -c '{SPIN}' &\n")
    assert run("run", "job.sbatch").returncode == 0
    assert (run.work / "log").read_text() == "done\n"


def test_a_background_process_with_a_gpu_context_is_awaited(run):
    (run.base / "dev").mkdir()
    (run.base / "dev/nvidia-uvm").write_text("x")
    code = f'import mmap, time; f = open("{run.base}/dev/nvidia-uvm"); m = mmap.mmap(f.fileno(), 1, prot=1); print(1)'
    script = f"""{{ {PYTHON} -uc '{code}; time.sleep(1.5); open("result", "w")' & }} | head -n 1"""
    assert run("run", "--out", "result", "--", "sh", "-c", script).returncode == 0


@pytest.mark.parametrize("content, code", [("line\\n", 0), ("half a li", 125), ("\\0\\n", 125)])
def test_a_half_written_output_fails_the_job(run, content, code):
    done = run("run", "--time-limit", "1s", "--", "sh", "-c", f"exec 3>part; printf '{content}' >&3; sleep 60 &")
    assert done.returncode == code and b"'part' was still open" in done.stderr


def test_the_time_limit_ends_the_wait_for_a_leftover_process(anywhere):
    done = anywhere("run", "--time-limit", "1s", "--out", "part", "--", "sh", "-c", "(sleep 4; echo late) > part &")
    assert done.returncode == 0
    assert b"Output file 'part' was still open" in done.stderr
    assert (anywhere.work / "part").read_text() == ""


def test_an_interrupt_ends_the_wait_for_a_leftover_process(run):
    script = """exec 3>&1
                (while kill -0 $$ 2>/dev/null; do sleep 0.05; done; echo alone >&3; sleep 4; echo late) > part &"""
    job = run.start("run", "--out", "part", "--", "sh", "-c", script)
    assert job.stdout.readline() == b"alone\n"
    job.send_signal(signal.SIGINT)
    assert b"Output file 'part' was still open" in job.communicate(timeout=30)[1]
    assert (run.work / "part").read_text() == ""


def test_a_gang_waits_for_a_compressor_and_names_a_killed_daemon(gpl, run):
    with Cluster(gpl, run.base, 2) as cluster:
        node = cluster.nodes[0]
        script = f'if [ "$RANK" = 1 ]; then {SLOW_COMPRESSOR}; else sleep 600 & fi'
        done = node("run", "--nodes", "2", "--out", "reads.gz", "--", "bash", "-c", script)
        assert done.returncode == 0, done.stderr
        assert done.stderr.count(b"killed 'sleep' (pid ") == 1
        assert line_count(node.place, "reads.gz") == 5000


def test_links_into_the_jobs_directory_work_after_a_download(anywhere):
    script = """mkdir -p out/a out/b; echo weights > out/a/model
                ln -s "$PWD/out/a/model" out/b/best; ln -s "$PWD" out/top; ln -s /etc/passwd out/outside"""
    assert anywhere("run", "--out", "out", "--", "sh", "-c", script).returncode == 0
    out = anywhere.work / "out"
    assert [os.readlink(out / name) for name in ("b/best", "top", "outside")] == ["../a/model", "..", "/etc/passwd"]
    assert (out / "b/best").read_text() == "weights\n"


@pytest.mark.parametrize("call", ["save.remote()", "save.submit().result()", "list(save.map([1, 2]))"])
def test_a_file_that_a_remote_function_saves_is_announced(peer, call):
    run = peer.place
    (run.work / "main.py").write_text(f"""
import os
import gpulayer

@gpulayer.function
def save(number=1):
    if number == 1:
        open("model", "w").write("weights")
        os.symlink(os.path.abspath("model"), "best")

if __name__ == "__main__":
    {call}
""")
    site = run("python", "--path").stdout.decode().strip()
    # A pipe would stay open until gpl has exited too, and so hide a message that comes too late.
    with open(run.base / "stderr", "wb") as stderr:
        assert run.command(PYTHON, "main.py", env={"PYTHONPATH": site}, stderr=stderr).returncode == 0
    printed = (run.base / "stderr").read_text()
    assert "2 files were kept" in printed and "'gpl get 1'" in printed
    assert run("get", "1").returncode == 0
    assert os.readlink(run.work / "best") == "model"


def test_files_that_are_nested_too_deeply_are_reported(run):
    done = run.bash('ulimit -n 1024; gpl run --out . -- "$PYTHON" -c "$DEEP"', env={"PYTHON": PYTHON, "DEEP": DEEP})
    assert done.returncode == 125
    assert b"cannot save output directory 'd/d/d/" in done.stderr and len(done.stderr) < 400
    assert (run.work / "shallow").exists()
    run.stop_private_queue()
    eventually(lambda: not alive(), 120, "that the queue has removed the deep directory and exited")


def test_jobs_functions_execs_and_reruns_have_the_submitters_umask(peer):
    run = peer.place
    (run.work / "mask.py").write_text("import os\ndef get():\n    return f'{os.umask(0):o}'\n")
    done = run.bash("""set -e
        umask 002; gpl run -- sh -c umask
        umask 007; gpl run --array 1-2 -- sh -c umask | grep -c 0007
        umask 027; gpl run --nodes 1 -- sh -c umask | grep -c 0027
        umask 003; gpl call mask.py:get
        umask 006; gpl call mask.py:get
        umask 026; gpl attach "$(gpl rerun -q 1)"; gpl attach "$(gpl rerun -q --as-it-was 1)"
        job=$(umask 017; gpl submit -- sleep 600)
        until gpl exec "$job" -- sh -c umask; do sleep 0.05; done
        gpl cancel "$job" """)
    assert done.stdout.decode().split() == ["0002", "2", "1", '"3"', '"6"', "0026", "0002", "0017"], done.stderr


def test_a_resumed_gang_returns_only_what_its_nodes_made(gpl, run):
    # Only node 0 writes checkpoints. Node 1 is still running when the second one is saved.
    script = """if [ "$RANK" = 0 ]; then
            mkdir -p ckpt; echo "from $GPL_ATTEMPT" > ckpt/state
            case $GPL_ATTEMPT in 1) ln -s "$PWD/ckpt/state" ckpt/latest; exit 1;; 2) sleep 3; exit 1;; esac
        elif [ "$GPL_ATTEMPT" = 3 ]; then cat ckpt/latest
        else exec sleep 600
        fi"""
    with Cluster(gpl, run.base, 2) as cluster:
        node = cluster.nodes[0]
        done = node("run", "--nodes", "2", "--retries", "2", "--checkpoint", "ckpt", "--checkpoint-every", "1s",
                    "--out", "ckpt", "--", "sh", "-c", script)
        assert (done.returncode, done.stdout) == (0, b"[1] from 2\n"), done.stderr
        assert (node.place.work / "ckpt/latest").read_text() == "from 3\n"
