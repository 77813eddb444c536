#!/usr/bin/python3
"""tests/bench/session_sync.py [FILES]: the time until a saved file is in a `gpl dev --sync` session. Needs root.

It is compared with one `rsync -a` of the project over an open connection to the same session.
"""
import pathlib
import statistics
import sys
import time

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "e2e"))
from conftest import binary  # noqa: E402
from sessions import Session, new_project, session_site, sh  # noqa: E402


def measure(name, laptop, copy, send):
    times = []
    for number in range(20):
        time.sleep(0.5 + number / 50)
        text = f"{name} {number}"
        started = time.monotonic()
        (laptop.work / "train.py").write_text(text)
        send()
        while copy.read_text() != text:
            time.sleep(0.002)
        times.append(time.monotonic() - started)
    print(f"{name}: median {statistics.median(times):.3f} s, maximum {max(times):.3f} s")


def main(count=20000):
    with session_site(binary()) as (laptop, *_):
        new_project(laptop, f"mkdir d{{0..999}}; for n in {{2..{count}}}; do echo $n > d$((n % 1000))/$n.py; done; "
                            "touch train.py; git init -q; git add .")
        with Session(laptop, "--gpus", "1", "--edit-ssh-config") as session:
            pid = session("sleep infinity >/dev/null 2>&1 & echo $!")
            copy = pathlib.Path(f"/proc/{pid}/cwd/train.py")
            with session.syncing():
                measure("gpl dev --sync", laptop, copy, lambda: None)
            sh(laptop, "ssh -fMN -S ~/control dev.gpl >/dev/null 2>&1")
            rsync = "rsync -a --exclude .git --modify-window=-1 -e 'ssh -S ~/control' ./ dev.gpl:"
            measure("rsync", laptop, copy, lambda: sh(laptop, rsync))


if __name__ == "__main__":
    main(*map(int, sys.argv[1:]))
