"""The default grace period is extended while a job writes to its checkpoint."""
import pytest
from cluster import Cluster
from conftest import eventually
from members import ok, refused

# After SIGTERM it writes for $1 seconds, and is done after 50.
SAVER = """save() { for i in $(seq 50); do [ $i -gt $1 ] || echo $i >> ckpt/part; sleep 1; done; echo saved; exit 1; }
mkdir -p ckpt; trap "save $1" TERM; echo ready; sleep 600 & wait"""


@pytest.mark.parametrize("options, writes_for_s, is_saved", [
    ([], 50, True), (["--nodes", "2"], 50, True), ([], 5, False), (["--grace", "35s"], 50, False),
], ids=["writing", "gang", "no longer writing", "typed"])
def test_only_a_save_in_progress_extends_the_default_grace_period(gpl, run, options, writes_for_s, is_saved):
    with Cluster(gpl, run.base, 2) as cluster:
        node = cluster.nodes[0]
        job = node.submit("--checkpoint", "ckpt", *options, "--", "sh", "-c", SAVER, "sh", str(writes_for_s))
        eventually(lambda: ok(node, "logs", job).count("ready") == (2 if "--nodes" in options else 1))
        ok(node, "cancel", job)
        refused(node, "wait", job, code=130, timeout=120)
        assert ("saved" in ok(node, "logs", job)) == is_saved
