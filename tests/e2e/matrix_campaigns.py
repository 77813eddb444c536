"""The stage `matrix`: runs each kind of job with each option that the kind table permits, and observes the effect."""
import json
import pathlib
import socket
import subprocess
import sys
import tempfile

import pytest
from cluster import Cluster, Node
from conftest import eventually
from fake_gpus import FakeGpus
from kind_matrix import OPTIONS, flags, keywords, refusals, write_inputs
from locked_projects import FAKE_UV, PROJECT, write_files
from members import ok

# The traits of each kind, and the number of its processes.
KINDS = {"command": ([], 1), "script": (["script"], 1), "array": (["array"], 2), "grid": (["grid"], 2),
         "each_line": (["each_line"], 2), "nodes": (["nodes"], 2), "array_of_nodes": (["array", "nodes"], 4),
         "service": (["service"], 1), "session": (["session"], 1), "call": (["call"], 1), "map": (["call"], 2),
         "spawn": (["spawn"], 1), "actor": (["actor"], 1)}
PYTHON = {"call": "function.remote()", "map": "list(function.map('ab'))", "spawn": "function.spawn().result()",
          "actor": "with gpulayer.actor(**options)(probe.Actor).remote() as actor: actor.ping.remote()"}

# Writes what it sees to a new file in $REPORTS. $FIRST is what its first attempt does then.
PROBE = """
import importlib.util, json, os, socket, sys, time, uuid
def await_other_node():
    arrivals = os.path.join(os.environ["REPORTS"], "task" + os.environ.get("SLURM_ARRAY_TASK_ID", ""))
    os.makedirs(os.path.join(arrivals, os.environ["GPL_NODE_RANK"]))
    while len(os.listdir(arrivals)) < int(os.environ["WORLD_SIZE"]): time.sleep(0.02)
def probe(*_):
    report = dict(os.environ, files=os.listdir(), directory=os.getcwd(), tty=os.isatty(0),
                  locked=bool(importlib.util.find_spec("thing")), above=os.listdir(".."),
                  input=sys.stdin.read() if "READ" in os.environ else "")
    os.makedirs("saved", exist_ok=True)
    with open("saved/state", "w") as file: file.write("x")
    server = "LISTEN" in os.environ and socket.create_server(("127.0.0.1", int(os.environ["GPL_PORT"])))
    path = os.path.join(os.environ["REPORTS"], uuid.uuid4().hex)
    with open(path, "w") as file: json.dump(report, file)
    os.rename(path, path + ".json")
    while server:
        with server.accept()[0] as client: client.sendall(b"hello")
    if os.environ["GPL_ATTEMPT"] == "1":
        if os.environ["FIRST"] == "fail" and "GPL_NODE_RANK" in os.environ: await_other_node()
        if os.environ["FIRST"] == "fail": os._exit(3)
        if os.environ["FIRST"] == "stay": time.sleep(600)
class Actor:
    def __init__(self): probe()
    def ping(self): pass
if __name__ == "__main__": probe()
"""
APPTAINER = """#!/usr/bin/python3
import os, sys
start = max((i for i, word in enumerate(sys.argv) if word.endswith(".sif")), default=None)
if start:
    given = {name[13:]: value for name, value in os.environ.items() if name.startswith("APPTAINERENV_")}
    mounts = {word.split(",")[2][12:]: word.split(",")[1][7:] for word in sys.argv if word.startswith("--mount=")}
    os.execvpe(mounts.get(sys.argv[start + 1], sys.argv[start + 1]), sys.argv[start + 1:],
               {**os.environ, **given, "IN_IMAGE": "1"})
"""


@pytest.fixture(scope="module")
def site(gpl):
    """lab1 takes the submissions and runs the service `used`. The cells run on lab2 and lab3."""
    with tempfile.TemporaryDirectory() as base, Cluster(gpl, pathlib.Path(base), 1) as cluster:
        for name in ("lab2", "lab3"):
            node = Node(gpl, cluster.base / name, name)
            FakeGpus(node.place, 1)
            write_files(node.place.bin, {"uv": FAKE_UV, "apptainer": APPTAINER}, 0o755)
            cluster.add("cpus = 1\n", node=node)
        front = cluster.settle().nodes[0]
        front.place.env["PYTHONPATH"] = ok(front, "python", "--path")
        ok(front, "run", "--name", "maker", "--on", "lab1", "--", "touch", "made")
        ok(front, "serve", "--name", "used", "--on", "lab1", "--",
           "python3", "-m", "http.server", "-b", "127.0.0.1", "{port}")
        yield cluster


class Cell:
    """One job of a kind, with one option."""

    def __init__(self, site, kind, option, directory):
        self.site, self.front, self.kind, self.client = site, site.nodes[0], kind, None
        self.work, self.reports, self.log = directory / "project/work", directory / "reports", directory / "log"
        self.options = keywords(*KINDS[kind][0], option)
        self.reports.mkdir()
        write_inputs(self.work)
        (self.work / "probe.py").write_text(PROBE)

    def start(self, first="end", variables=(), **more):
        write_files(self.work, {"variables": "\n".join([f"REPORTS={self.reports}", f"FIRST={first}", *variables])})
        options = {"name": "cell", "exclude": "lab1", "env_file": "variables", **self.options, **more}
        if self.kind == "array_of_nodes" and first == "stay":
            options["array"] = "1-1"  # A second task would take over both machines, and stay too.
        if self.kind == "actor":
            options["restarts"] = options.pop("retries", int(first == "stay"))
        if self.kind in PYTHON:
            function = "" if self.kind == "actor" else "function = gpulayer.function(**options)(probe.probe)"
            words = [sys.executable, "-c",
                     f"import gpulayer, probe\noptions = {options}\n{function}\n{PYTHON[self.kind]}"]
        elif self.kind == "session":
            words = ["sh", "-c", 'login=$(gpl dev -q "$@") && $login python3 probe.py', "sh", *flags(options)]
        elif self.kind == "service":
            words = ["gpl", "serve", "--detach", *flags(options), "--", "python3", "probe.py"]
        else:
            words = ["gpl", "run", *flags(options),
                     *(["job.sbatch"] if self.kind == "script" else ["--", "python3", "probe.py"])]
        with open(self.log, "ab") as log, open(self.work / "lines") as lines:
            self.client = subprocess.Popen(words, cwd=self.work, env=self.front.place.env,
                                           stdin=lines, stdout=log, stderr=log)
        return self

    def seen(self, count=1, is_later=False):
        """Waits for this many reports of first attempts, or of later ones."""
        def read():
            has_failed = self.client.poll()
            reports = [json.loads(path.read_text()) for path in self.reports.glob("*.json")]
            reports = [report for report in reports if (report["GPL_ATTEMPT"] != "1") == is_later]
            assert len(reports) >= count or not has_failed, self.log.read_text()
            return len(reports) >= count and reports
        return eventually(read, 90, "the reports")

    def all_see(self, test, is_later=False):
        assert all(map(test, self.seen(KINDS[self.kind][1], is_later)))
        assert self.client.wait(60) == 0, self.log.read_text()

    def end(self):
        self.front("cancel", "--wait", "cell")
        self.front("cancel", "--wait", "rival")
        self.client.kill()
        self.client.wait()
        print(self.log.read_text())


def check_environment(cell):
    write_files(cell.work, PROJECT)
    cell.start(environment="uv.lock").all_see(lambda report: report["locked"])


def check_forward(cell):
    with socket.create_server(("127.0.0.1", 0)) as free:
        port = free.getsockname()[1]
    cell.start(variables=["LISTEN=1"], forward=port).seen()

    def is_forwarded():
        with socket.socket() as client:
            return client.connect_ex(("127.0.0.1", port)) == 0 and client.recv(5) == b"hello"
    eventually(is_forwarded)


def check_checkpoint(cell):
    if cell.kind == "session":
        cell.start().all_see(bool)
        ok(cell.front, "cancel", "--wait", "cell")
        ok(cell.front, "dev", "--from", "cell", "--name", "cell")
        assert ok(cell.front, "exec", "cell", "cat", "saved/state") == "x"
    else:
        cell.start("fail", **({} if cell.kind == "service" else {"retries": 1}))
        cell.all_see(lambda report: "saved" in report["files"], is_later=True)


def check_on_loss(cell):
    peer = cell.start("stay").seen()[0]["GPL_PEER"]
    lost = [node for node in cell.site.nodes if node.name == peer]
    if cell.kind == "array_of_nodes":
        # These peers share /proc, so a new keeper would take the task's other node for its own surviving process.
        lost = cell.site.nodes[1:]
    for node in lost:
        node.pause()
    for node in lost:
        node.kill_others()
    for node in lost:
        node.resume()
    cell.seen(is_later=True)


def check_preemptible(cell):
    peer = cell.start("stay").seen()[0]["GPL_PEER"]
    ok(cell.front, "run", "--name", "rival", "--on", peer, "--", "true")
    cell.seen(is_later=True)


def check_gpu_idle_limit(cell):
    peer = cell.start("stay", gpus=1, gpu_idle_limit="1s").seen()[0]["GPL_PEER"]
    ok(cell.front, "run", "--name", "rival", "--on", peer, "--gpus", "1", "--", "true", timeout=120)


def check_max_failures(cell):
    if cell.kind in ("command", "script"):
        cell.start().all_see(bool)
        assert "--max-failures has no effect" in cell.log.read_text()
    else:
        assert cell.start("fail", array="0-1%1").client.wait(60) != 0
        assert len({report["SLURM_ARRAY_TASK_ID"] for report in cell.seen()}) == 1


def check_assign_ahead(cell):
    """Only the warning: test_assign_ahead.py has the effect, which needs a queue of similar jobs."""
    cell.start().all_see(bool)
    assert ("--assign-ahead has no effect" in cell.log.read_text()) == (cell.kind not in ("command", "script", *PYTHON))


CHECKS = {
    "tty": lambda cell: cell.start().all_see(lambda report: report["tty"]),
    "input": lambda cell: cell.start(variables=["READ=1"]).all_see(lambda report: report["input"] == "a\nb\n"),
    "image": lambda cell: cell.start().all_see(lambda report: "IN_IMAGE" in report),
    "no_stage": lambda cell: cell.start().all_see(lambda report: report["directory"] == str(cell.work)),
    "stage": lambda cell: cell.start().all_see(lambda report: "ignored" in report["files"]),
    "job_data": lambda cell: cell.start().all_see(lambda report: "made" in report["files"]),
    "worker_link": lambda cell: cell.start().all_see(lambda report: "linked" in report["files"]),
    "uses_service": lambda cell: cell.start().all_see(lambda report: "GPL_SERVICE_USED" in report),
    "retries": lambda cell: cell.start("fail").all_see(bool, is_later=True),
    "environment": check_environment, "forward": check_forward, "checkpoint": check_checkpoint,
    "on_loss": check_on_loss, "preemptible": check_preemptible, "gpu_idle_limit": check_gpu_idle_limit,
    "max_failures": check_max_failures, "assign_ahead": check_assign_ahead,
}
CELLS = [(kind, option) for kind, (traits, _) in KINDS.items() for option in OPTIONS
         if option not in KINDS and not refusals(*traits, option)]


@pytest.mark.parametrize("kind, option", CELLS)
def test_the_option_has_its_effect(site, tmp_path, kind, option):
    cell = Cell(site, kind, option, tmp_path)
    try:
        CHECKS[option](cell)
    finally:
        cell.end()


@pytest.mark.parametrize("option", [None, "same_path", "no_same_path"])
@pytest.mark.parametrize("kind", KINDS)
def test_the_job_starts_in_its_subdirectory_of_a_copy(site, tmp_path, kind, option):
    cell = Cell(site, kind, None, tmp_path)
    write_files(cell.work.parent, {".gpl.toml": "", "config.yaml": ""})
    try:
        cell.start(**({option: True} if option else {}))
        cell.all_see(lambda report: "config.yaml" in report["above"] and "ignored" not in report["files"] and
                     (report["directory"] == str(cell.work)) == (option == "same_path"))
    finally:
        cell.end()
