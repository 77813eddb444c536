"""`gpl metrics` and /metrics, read by a real Prometheus."""
import json
import pathlib
import re
import shutil
import subprocess
import urllib.parse
import urllib.request

import pytest
from cluster import Cluster, Node
from conftest import ROOT, eventually
from fake_gpus import add_gpu_node
from members import ok

RULES = ROOT / "share" / "prometheus" / "alerts.yml"
MODEL = 'RTX "4090" \\ <b>'
pytestmark = pytest.mark.skipif(not shutil.which("promtool"), reason="needs the package prometheus")


def scrape(node):
    """Repeats a scrape that lacks lab2, which can respond too late on a loaded machine."""
    return eventually(lambda: "gpl_gpu_utilization_ratio" in (text := ok(node, "metrics")) and text)


def samples(node):
    rows = (line.rpartition(" ") for line in scrape(node).splitlines() if not line.startswith("#"))
    return {series: float(value) for series, _, value in rows}


@pytest.fixture
def lab1(gpl, run):
    """The leader of a cluster in which every metric has a sample."""
    with Cluster(gpl, run.base, 0) as cluster:
        node = Node(gpl, run.base / "lab1", "lab1")
        node.place.env["FAKE_SLURM"] = str(run.base)
        for name in ("sbatch", "squeue", "scancel"):
            (node.place.bin / name).symlink_to(pathlib.Path(__file__).with_name("fake_slurm.py"))
        cluster.add(node=node)
        add_gpu_node(cluster, 2, model=MODEL).gpus.set(0, utilization=83, watts=None)
        cluster.settle()
        ok(node, "run", "--array", "1-3", "--", "true")
        assert node("run", "--", "false").returncode == 1
        running = node.submit("--gpus", "2", "--", "sleep", "600")
        node.submit("--gpus", "1", "--array", "1-5", "--", "true")
        node.submit("--after", running, "--", "true")
        ok(node, "serve", "--name", "web", "--", "/usr/bin/python3", "-m", "http.server", "-b", "127.0.0.1", "{port}")
        ok(node, "pool", "add", "slurm", "--cpus", "1", "--max", "3")
        eventually(lambda: samples(node).get('gpl_gpu_utilization_ratio{peer="lab2",gpu="cuda:0"}') == 0.83)
        yield node
        ok(node, "cancel", "all")


def test_the_metrics_describe_the_cluster_are_documented_and_pass_promtool(lab1):
    found = samples(lab1)
    expected = {
        'gpl_gpus{state="held"}': 2,
        'gpl_gpu_power_watts{peer="lab2",gpu="cuda:0"}': None,
        'gpl_gpu_power_watts{peer="lab2",gpu="cuda:1"}': 21.5,
        'gpl_jobs{state="running"}': 2,
        'gpl_jobs{state="queued"}': 1,
        'gpl_jobs{state="blocked"}': 1,
        'gpl_queue_tasks': 5,
        'gpl_peer_closed{peer="lab2"}': 0,
        'gpl_peer_draining{peer="lab2"}': 0,
        'gpl_jobs_ended_total{source="lab1",outcome="succeeded"}': 1,
        'gpl_jobs_ended_total{source="lab1",outcome="failed"}': 1,
        'gpl_queue_wait_seconds_count{source="lab1"}': 4,
        'gpl_service_replicas_ready{service="web"}': 1,
        'gpl_pool_max_workers{pool="slurm"}': 3,
        'gpl_raft_term{peer="lab2"}': found['gpl_raft_term{peer="lab1"}'],
    }
    assert {series: found.get(series) for series in expected} == expected
    assert 0 < found['gpl_peer_disk_usable_bytes{peer="lab2"}'] < found['gpl_peer_disk_bytes{peer="lab2"}']

    text = scrape(lab1) + "\n"
    subprocess.run(["promtool", "check", "metrics"], input=text, text=True, check=True)
    subprocess.run(["promtool", "check", "rules", RULES], check=True)
    names = set(re.findall(r"^# TYPE (\w+)", text, re.M))
    assert names == set(re.findall(r"\*(gpl_\w+)\*", (ROOT / "man" / "gpl-metrics.1.scd").read_text()))
    assert set(re.findall(r"gpl_\w+", RULES.read_text())) <= names

    ok(lab1, "exec", 3, "--", "sh", "-c", "yes | head -c 3000000")
    for series in ('gpl_transfer_sent_bytes_total{peer="lab2"}', 'gpl_transfer_received_bytes_total{peer="lab1"}'):
        eventually(lambda: samples(lab1).get(series, 0) - found[series] >= 3000000)


def test_a_service_that_is_stopped_while_idle_is_not_a_queued_job(peer, run):
    ok(run, "serve", "--name", "web", "--idle", "1s", "--",
       "/usr/bin/python3", "-m", "http.server", "-b", "127.0.0.1", "{port}")
    eventually(lambda: 'gpl_jobs{state="running"} 0' in ok(run, "metrics"))
    assert 'gpl_jobs{state="queued"} 0' in ok(run, "metrics")


def test_prometheus_scrapes_with_the_configuration_of_the_guide(lab1, run):
    web = lab1.place.start("web", "--no-open", "--port", "0", "--token-file", run.base / "token")
    target = urllib.parse.urlsplit(web.stdout.readline().decode()).netloc
    guide = re.search(r"```yaml\n(.*?)```", (ROOT / "docs" / "operating.md").read_text(), re.S)[1]
    guide = guide.replace("127.0.0.1:7480", target).replace("/var/lib/prometheus/gpl-token", str(run.base / "token"))
    (run.base / "prometheus.yml").write_text("global: {scrape_interval: 2s}\n" + guide)
    shutil.copy(RULES, run.base)
    log = run.base / "prometheus.log"
    with log.open("wb") as errors:
        server = subprocess.Popen(["prometheus", f"--config.file={run.base}/prometheus.yml",
                                   f"--storage.tsdb.path={run.base}/tsdb", "--web.listen-address=127.0.0.1:0"],
                                  stderr=errors)

    def listening():
        assert server.poll() is None, log.read_text()
        return re.search(r'"Listening on".* address=(\S+)\s', log.read_text())

    def busy_gpus():
        query = urllib.parse.quote("gpl_gpu_info * on (peer, gpu) group_left gpl_gpu_utilization_ratio > 0")
        try:
            direct = urllib.request.build_opener(urllib.request.ProxyHandler({}))
            return json.load(direct.open(f"http://{address}/api/v1/query?query={query}"))["data"]["result"]
        except OSError:
            assert server.poll() is None
    try:
        address = eventually(listening, 90)[1]
        [busy] = eventually(busy_gpus, 90)
        assert (busy["metric"]["model"], busy["value"][1]) == (MODEL, "0.83")
    finally:
        for process in (server, web):
            process.terminate()
            process.communicate()
