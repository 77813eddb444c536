"""--gpu-idle-limit. The cases that wait longer are in tests/daily/test_idle_limits.py."""
import pytest
from capabilities import needs
from cluster import Cluster
from conftest import eventually
from fake_gpus import add_gpu_node
from members import ok, refused

SAVER = "cat ckpt/step && exit; trap 'mkdir -p ckpt; echo saved > ckpt/step; exit 0' TERM; echo ready; sleep 600 & wait"


@needs("uts_namespace")
def test_an_idle_job_is_warned_saves_its_checkpoint_and_fails_although_it_exits_with_0(gpl, run):
    with Cluster(gpl, run.base, 0) as cluster:
        node = add_gpu_node(cluster, 1)
        job = node.submit("--gpus", "1", "--gpu-idle-limit", "1s", "--checkpoint", "ckpt", "--", "sh", "-c", SAVER)
        eventually(lambda: "ready" in ok(node, "logs", job))
        waiter = node.submit("--gpus", "1", "--", "true")
        message = refused(node, "attach", job, code=124, timeout=120)
        assert f"Unless it uses them within 1s, it is stopped for job {waiter}" in message
        assert "GPU idle limit of 1s reached while another job waited" in message
        assert node.job(job)["outcome"]["reason"] == "GPU idle limit"
        for words in (["status"], ["status", job], ["explain", job]):
            assert b"GPU idle limit" in node(*map(str, words)).stdout
        ok(node, "wait", waiter)
        resumed = ok(node, "rerun", "--resume", job)
        ok(node, "wait", resumed)
        assert ok(node, "logs", resumed) == "saved"


@pytest.mark.parametrize("value", ["500ms", "366d", "soon"])
def test_an_invalid_limit_is_refused(run, value):
    assert "--gpu-idle-limit" in refused(run, "run", "--gpu-idle-limit", value, "--", "true", code=2)
    run.write_config(f'gpu_idle_limit = "{value}"\n')
    assert "'gpu_idle_limit'" in refused(run, "run", "--", "true", code=2)
