"""A real TensorBoard on a laptop follows a grid that runs on two other hosts."""
import json
import os
import urllib.parse

from conftest import eventually, worker_cpus
from machines import cluster, machines
from members import ok

TRAIN = """import argparse, os, socket, time
from tensorboard.summary import Writer
parser = argparse.ArgumentParser()
for name in ("--lr", "--width", "--gates"):
    parser.add_argument(name)
args = parser.parse_args()
open("host", "w").write(socket.gethostname())
writer = Writer("runs")
for step in range(3):
    while not os.path.exists(f"{args.gates}/{step}"):
        time.sleep(0.1)
    writer.add_scalar("loss", float(args.lr) * int(args.width) - step, step)
    writer.flush()
writer.close()
"""


def curves(laptop):
    def fetch(path):
        done = laptop.command("curl", "-sf", f"127.0.0.1:6006/data/{path}")
        return json.loads(done.stdout or "[]")
    return {run: [point[2] for point in fetch("plugin/scalars/scalars?tag=loss&run=" + urllib.parse.quote(run))]
            for run in fetch("runs")}


def test_tensorboard_shows_each_step_of_a_grid_while_it_runs(gpl):
    programs = os.environ["GPL_TENSORBOARD_ENV"] + "/bin"
    with machines(gpl, 3, names=["lab1", "lab2", "laptop"]) as (lab1, lab2, laptop):
        cluster(lab1, lab2)
        laptop.take_key(lab1, "client")
        (laptop.work / "train.py").write_text(TRAIN)
        job = ok(laptop, "submit", "--environment", "none", "--cpus", str(worker_cpus()),
                 "--grid", "lr=1,2,3", "--grid", "width=8,16,32,64", "--",
                 f"{programs}/python", "train.py", "--lr", "{lr}", "--width", "{width}", "--gates", lab1.base)
        board = laptop.start("web", job, "--tensorboard", "--no-open", stderr=None,
                             env={"PATH": f"{programs}:{laptop.env['PATH']}"})
        try:
            assert board.stdout.readline() == b"http://127.0.0.1:6006/\n"
            for step in range(2):
                (lab1.base / str(step)).touch()
                eventually(lambda: [len(curve) for curve in curves(laptop).values()].count(step + 1) >= 2, 120)
            (lab1.base / "2").touch()
            ok(laptop, "wait", job)
            points = [(lr, width) for lr in (1, 2, 3) for width in (8, 16, 32, 64)]
            expected = {f"{task:02}_lr={lr}_width={width}/runs": [lr * width - step for step in range(3)]
                        for task, (lr, width) in enumerate(points)}
            eventually(lambda: curves(laptop) == expected, 60)
            assert [path.name for path in laptop.work.iterdir()] == ["train.py"]
            ok(laptop, "get", job, "host", "--into", "logs")
            assert {path.read_text() for path in laptop.work.glob("logs/*/host")} == {"lab1", "lab2"}
            assert b"use --metrics '**/*tfevents*'" in laptop("compare", job).stderr
            runs = json.loads(ok(laptop, "compare", job, "--metrics", "runs", "--json"))["runs"]
            assert [run["metrics"] for run in runs] == [{"step": 2, "loss": lr * width - 2} for lr, width in points]
        finally:
            board.terminate()
            board.wait()
        assert board.returncode == 0 and not list(laptop.tmp.iterdir())
