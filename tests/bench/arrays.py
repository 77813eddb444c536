#!/usr/bin/python3
"""arrays.py [--gpl BINARY] [--tasks N] [--rounds N] [--files N]: many short tasks.

One `gpl run --array` against a bare posix_spawn loop, xargs, GNU parallel, task-spooler, Dask and a
loop of `gpl submit`, in turn, with as many slots as there are processors; the same with a folder of
files to bring along. Then memory and `gpl status` with an array of a million tasks. What is not
installed is left out, with a word. cluster.py has the same beside Slurm.
"""
import argparse
import importlib.util
import os
import shutil
import statistics
import subprocess
import sys
import tempfile
import time

from peer import memory_kib, processes

here = os.path.dirname(os.path.realpath(__file__))
DASK = """
import subprocess, sys
from distributed import Client, LocalCluster
if __name__ == "__main__":
    count, slots, program = int(sys.argv[1]), int(sys.argv[2]), sys.argv[3]
    with LocalCluster(n_workers=slots, threads_per_worker=1, dashboard_address=None) as cluster, Client(cluster) as client:
        assert not any(client.gather(client.map(lambda number: subprocess.call([program]), range(count))))
"""


def seconds(argv, env, cwd, **options):
    began = time.perf_counter()
    subprocess.run(argv, env=env, cwd=cwd, stdout=subprocess.DEVNULL, check=True, **options)
    return time.perf_counter() - began


def main():
    options = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    options.add_argument("--gpl", default=os.path.join(here, "../../build/gpl"))
    options.add_argument("--tasks", type=int, default=10_000)
    options.add_argument("--rounds", type=int, default=3)
    options.add_argument("--files", type=int, default=2000)
    asked = options.parse_args()
    gpl, slots = os.path.abspath(asked.gpl), os.cpu_count()

    with tempfile.TemporaryDirectory(prefix="gpl-bench-") as base:
        bare, loop = f"{base}/true", f"{base}/spawn_loop"
        subprocess.run(["gcc", "-O2", "-static", "-nostdlib", "-s", "-o", bare, f"{here}/true_without_libc.c"], check=True)
        subprocess.run(["gcc", "-O2", "-o", loop, f"{here}/spawn_loop.c"], check=True)
        empty, full = f"{base}/empty", f"{base}/full"
        for folder in (empty, full):
            os.mkdir(folder)
        for number in range(asked.files):
            os.makedirs(f"{full}/{number % 50}", exist_ok=True)
            with open(f"{full}/{number % 50}/{number}", "w") as file:
                file.write("x" * 1000)
        env = dict(os.environ, HOME=base, XDG_STATE_HOME=f"{base}/state", XDG_CONFIG_HOME=f"{base}/config",
                   XDG_RUNTIME_DIR=base, TS_SOCKET=f"{base}/tsp", TS_SLOTS=str(slots))
        env.pop("GPL_PEERS", None)
        os.mkdir(f"{base}/config")
        os.mkdir(f"{base}/config/gpl")
        with open(f"{base}/config/gpl/gpl.toml", "w") as file:
            file.write('mdns = false\nlisten = "127.0.0.1:0"\n')
        subprocess.run([gpl, "worker", "--detach"], env=env, cwd=empty, stderr=subprocess.DEVNULL, check=True)
        try:
            for program in (bare, "/bin/true"):
                compare(asked, gpl, slots, loop, program, env, empty)
            spawned, with_files = [], []
            for _ in range(asked.rounds):
                spawned.append(seconds([loop, str(asked.tasks), str(slots), bare], env, full))
                with_files.append(seconds([gpl, "run", "--array", f"0-{asked.tasks - 1}", "--", bare], env, full))
            each = statistics.median(with_files) / asked.tasks
            print(f"with {asked.files} files to bring along: {1 / each:.0f} tasks a second, "
                  f"{100 * statistics.median(spawned) / asked.tasks / each:.0f} % of the loop")
            worker = processes(f"XDG_STATE_HOME={base}/state")["gpl"]
            before = memory_kib(worker)
            done = subprocess.run([gpl, "submit", "--array", "0-999999%1", "--", "sleep", "1"], env=env, cwd=empty,
                                  stdout=subprocess.PIPE, check=True)
            status = statistics.median(seconds([gpl, "status"], env, empty) for _ in range(20))
            print(f"a million tasks in the queue: {memory_kib(worker) - before} KiB more than {before}, "
                  f"gpl status in {status * 1000:.1f} ms")
            subprocess.run([gpl, "cancel", "--wait", done.stdout.decode().strip()], env=env, cwd=empty, check=True)
        finally:
            subprocess.run([gpl, "leave", "--end-jobs"], env=env, cwd=empty, stderr=subprocess.DEVNULL, check=False)
            if shutil.which("tsp"):
                subprocess.run(["tsp", "-K"], env=env, check=False)  # its server stays else


def compare(asked, gpl, slots, loop, program, env, cwd):
    """The slow ones run a tenth or less of the tasks."""
    count = asked.tasks
    numbers = "".join(f"{number}\n" for number in range(count)).encode()
    ways = {
        "posix_spawn loop": (count, [loop, str(count), str(slots), program], {}),
        "gpl run --array": (count, [gpl, "run", "--array", f"0-{count - 1}", "--", program], {}),
        "xargs -P": (count, ["xargs", "-P", str(slots), "-n", "1", program], {"input": numbers}),
        "gpl submit in a loop": (count // 20, ["sh", "-c", f"for i in $(seq {count // 20}); do {gpl} submit -- {program}; done; "
                                               f"{gpl} wait all"], {}),
    }
    if shutil.which("parallel"):
        few = count // 10
        ways["GNU parallel"] = (few, ["parallel", "-j", str(slots), program], {"input": numbers[:numbers.find(b"%d\n" % few)]})
    if shutil.which("tsp"):
        few = count // 10
        ways["task-spooler"] = (few, ["sh", "-c", f"for i in $(seq {few}); do tsp -n {program}; done; tsp -w"], {})
    if importlib.util.find_spec("distributed"):
        few = count // 10
        script = os.path.join(env["HOME"], "dask_array.py")
        with open(script, "w") as file:
            file.write(DASK)
        ways["Dask distributed"] = (few, [sys.executable, script, str(few), str(slots), program], {"stderr": subprocess.DEVNULL})
    else:
        print("Dask is not installed: left out")
    for missing in {"parallel", "tsp"} - {name for name in ("parallel", "tsp") if shutil.which(name)}:
        print(f"{missing} is not installed: left out")
    taken = {name: [] for name in ways}
    for _ in range(asked.rounds):
        for name, (number, argv, given) in ways.items():
            taken[name].append(seconds(argv, env, cwd, **given) / number)
    best = statistics.median(taken["posix_spawn loop"])
    for name, times in taken.items():
        each = statistics.median(times)
        print(f"{program if program == '/bin/true' else 'no libc':9} {name:22} {1 / each:7.0f} a second  {100 * best / each:4.0f} % of the loop")


if __name__ == "__main__":
    main()
