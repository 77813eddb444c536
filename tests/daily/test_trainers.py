"""The table and the charts of sweeps by real trainers equal what their libraries' own readers give."""
import json
import os
import pathlib
import shutil
import subprocess

import pytest
from cluster import Cluster
from test_compare import compare
from test_web import Web

SCRIPT = pathlib.Path(__file__).with_name("trainers.py")
EVENTS = "**/*tfevents*"


def joined(files, pattern):
    """The series of one run. A later value replaces those from its step on, as in TensorBoard."""
    paths = [path for path in map(pathlib.PurePath, files) if path.match(pattern.removeprefix("**/"))]
    series = {}
    for path in paths[-1:] if "trainer_state" in pattern else paths:
        prefix = path.parent.name + "/" if path.parent.name.startswith("acc_") else ""
        for name, points in files[str(path)].items():
            for x, y in points:
                series[prefix + name] = [point for point in series.get(prefix + name, []) if point[0] < x] + [[x, y]]
    return series


@pytest.mark.parametrize("library, patterns, loss", [
    ("trainer", ["**/trainer_state.json"], "eval_loss"), ("lightning", ["**/metrics.csv", EVENTS], "val_loss"),
    ("keras", ["out/log.csv", "out/history.json"], "val_loss"), ("writer", [EVENTS], "train/loss")])
def test_a_sweep_with_a_resumed_run(gpl, run, library, patterns, loss):
    python = os.environ["GPL_TRAINERS_ENV"] + "/bin/python"
    with Cluster(gpl, run.base, 2) as lab:
        node = lab.nodes[0]
        shutil.copy(SCRIPT, node.place.work)
        (node.place.work / "grid.csv").write_text("rate,stop\n0.02,0\n0.1,25\n")
        job = node.submit("--environment", "none", "--checkpoint", "out", "--retries", 1, "--grid-file", "grid.csv",
                          "--", python, SCRIPT.name, library, "{rate}", "{stop}")
        node("wait", job, timeout=600, check=True)
        node("get", job, "--into", "got", check=True)
        files = [json.loads(subprocess.check_output([python, SCRIPT, "read", directory]))
                 for directory in sorted(node.place.work.glob("got/*rate*"))]
        with Web(node.place) as web:
            assert web.api("compare/files", jobs=job)["files"][0] == patterns[0]
            charts = {pattern: web.api("compare/curves", jobs=job, metrics=pattern)["runs"] for pattern in patterns}
        for pattern in patterns:
            table = compare(node, job, "--metrics", pattern, "--sort", f"{loss}.min")["runs"]
            assert [row["task"] for row in table] == [1, 0]
            for row in table:
                # Event files have single precision.
                check_run(row["metrics"], charts[pattern][row["task"]]["series"], joined(files[row["task"]], pattern),
                          loss, 1e-7 if pattern == EVENTS else 0)


def check_run(cells, curves, expected, loss, precision):
    def close(number):
        return pytest.approx(number, rel=precision, abs=0)
    assert cells[f"{loss}.min"] == close(min(y for _, y in expected[loss]))
    assert {curve["name"] for curve in curves} == set(expected) and "loss" in curves[0]["name"]
    for curve in curves:
        points = expected[curve["name"]]
        assert cells.get(curve["name"] + ".last", cells[curve["name"]]) == close(points[-1][1])
        values, shown = dict(points), dict(curve["points"])
        assert all(y == close(values[x]) for x, y in shown.items())
        assert [x for x, _ in curve["points"]] == (list(values) if len(points) <= 200 else sorted(shown))
        assert {points[0][0], points[-1][0], min(values, key=values.get), max(values, key=values.get)} <= set(shown)
