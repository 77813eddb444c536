"""gpl web --tensorboard, with a stand-in. tests/daily has the real TensorBoard."""
import json
import signal
import sys
import urllib.request

import pytest
from conftest import eventually
from members import ok

pytestmark = pytest.mark.usefixtures("peer")

STAND_IN = """import argparse, glob, http.server, json, pathlib, subprocess, tempfile
parser = argparse.ArgumentParser()
for name in ("--logdir", "--host", "--port"):
    parser.add_argument(name)
args = parser.parse_args()
assert args.host == "127.0.0.1"
tempfile.mkdtemp()
subprocess.Popen(["sleep", "600"])

class Files(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        root = pathlib.Path(args.logdir)
        files = {name: (root / name).read_text() for name in glob.glob("**/runs/*", root_dir=root, recursive=True)}
        self.wfile.write(b"HTTP/1.0 200 OK\\r\\n\\r\\n" + json.dumps(files).encode())
http.server.HTTPServer((args.host, int(args.port)), Files).serve_forever()
"""


def install(run, source):
    (run.bin / "tensorboard").write_text(f"#!{sys.executable}\n{source}")
    (run.bin / "tensorboard").chmod(0o755)


def train(value, then="true"):
    return ["--", "sh", "-c", f"mkdir runs; touch runs/model; printf {value} > runs/a.tfevents; {then}"]


def files(url):
    with urllib.request.build_opener(urllib.request.ProxyHandler({})).open(url) as response:
        return json.load(response)


@pytest.mark.parametrize("stop", [signal.SIGINT, signal.SIGTERM])
def test_each_task_is_a_live_run_and_nothing_is_left(run, stop):
    install(run, STAND_IN)
    for value in "ab":
        ok(run, "wait", ok(run, "submit", *train(value)))
    ok(run, "submit", "--name", "sweep", "--grid", "lr=1,2", "--array", "%1",
       *train("{lr}", f"until [ -e {run.base}/go ]; do sleep .1; done; printf + >> runs/a.tfevents"))
    board = run.start("web", "1,2", "sweep", "--tensorboard", "--no-open", "--port", "0")
    url = board.stdout.readline().decode().strip()
    eventually(lambda: files(url).get("sweep/0_lr=1/runs/a.tfevents") == "1")
    (run.base / "go").touch()
    ok(run, "wait", "sweep")
    eventually(lambda: files(url) == {"1,2/1/1.0/runs/a.tfevents": "a", "1,2/2/2.0/runs/a.tfevents": "b",
                                      "sweep/0_lr=1/runs/a.tfevents": "1+", "sweep/1_lr=2/runs/a.tfevents": "2+"})
    board.send_signal(stop)
    board.communicate(timeout=20)
    assert board.returncode == 0 and not list(run.work.iterdir())
    eventually(lambda: not list(run.tmp.iterdir()))


@pytest.mark.parametrize("source, message", [
    (None, "pip install tensorboard"), ("exit('no plugins')", "no plugins"), (STAND_IN, "no event files")],
    ids=["missing", "broken", "no files"])
def test_a_failure_names_its_cause(run, source, message):
    if source:
        install(run, source)
    ok(run, "wait", ok(run, "submit", *(["--", "true"] if source == STAND_IN else train("a"))))
    done = run("web", "1", "--tensorboard", "--no-open", "--port", "0", env={} if source else {"PATH": str(run.bin)})
    assert done.returncode == 1 and message in done.stderr.decode()
