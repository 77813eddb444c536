#!/usr/bin/python3
"""habits.py BINARY...: what git in the copy and the order of output cost; the binaries in turn, medians in ms."""
import os
import statistics
import subprocess
import sys
import tempfile
import time

ROWS = [("local", "empty", 101, "run --local -- true"),
        ("local, git", "git", 51, "run --local -- true"),
        ("worker", "empty", 101, "run -- true"),
        ("worker, git", "git", 51, "run -- true"),
        ("array of 3,000", "empty", 5, "run --array 1-3000 -- true"),
        ("256 MB of output", "empty", 5, "run -- dd if=/dev/zero bs=64k count=4000"),
        ("200,000 writes", "empty", 5, "run -- dd if=/dev/zero bs=40 count=200000")]


def main():
    with tempfile.TemporaryDirectory() as base:
        subprocess.run("mkdir empty git; cd git; git init -q; for i in $(seq 50); do echo $i > $i; done; sleep 1; git add .;"
                       "git -c user.name=t -c user.email=t@t commit -qm one", shell=True, cwd=base, check=True)
        binaries = list(enumerate(map(os.path.abspath, sys.argv[1:])))

        def timed(number, binary, words, folder="empty"):
            home = f"{base}/{number}"
            began = time.perf_counter()
            subprocess.run([binary, *words.split()], cwd=f"{base}/{folder}", check=True, stdout=subprocess.DEVNULL,
                           stderr=subprocess.DEVNULL, env={"PATH": "/usr/bin:/bin", "XDG_CONFIG_HOME": home, "XDG_STATE_HOME": home})
            return (time.perf_counter() - began) * 1000
        for number, binary in binaries:
            os.makedirs(f"{base}/{number}/gpl")
            with open(f"{base}/{number}/gpl/gpl.toml", "w") as settings:
                settings.write('mdns = false\nlisten = "127.0.0.1:0"\n')
            timed(number, binary, "worker --detach")
        try:
            for name, folder, rounds, words in ROWS:
                times = [[timed(*each, words, folder) for each in binaries] for _ in range(rounds)]
                print(f"{name:20}", *(f"{statistics.median(column):9.2f}" for column in zip(*times)))
        finally:
            for each in binaries:
                timed(*each, "leave --end-jobs")


main()
