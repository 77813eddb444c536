"""Output files of a job that ends while its peer or its cluster is down."""
import pytest
from capabilities import needs
from cluster import Cluster
from conftest import eventually
from gates import Gate

pytestmark = needs("uts_namespace")


@needs("mount_namespace")
@pytest.mark.parametrize("survives", [True, False])
def test_files_that_a_reboot_caught_before_their_sync_are_not_presented_as_whole(run, gpl, survives):
    with Cluster(gpl, run.base, 1) as cluster:
        [node] = cluster.nodes
        gate = Gate(run)
        job = node.submit("--", "sh", "-c", f"{gate.wait}; echo weights > model.pt")
        eventually(lambda: node.runs(job), 20)
        journal = node.state() / "attempts/exits"
        before = journal.read_bytes()
        node.pause()
        gate.open()
        eventually(lambda: journal.read_bytes() != before, 20, "that the keeper has recorded the exit")
        node.lose()
        [model] = node.state().glob("attempts/*/work/**/model.pt")
        if survives:
            model.write_text("")
        else:
            model.unlink()
        node.boot()
        assert node("wait", str(job)).returncode == 0
        done = node("get", str(job))
        assert done.returncode == 1 and b"may be incomplete" in done.stderr


def test_an_outcome_that_only_a_void_log_had_is_reported_again_with_its_files(run, gpl):
    with Cluster(gpl, run.base, 2) as cluster:
        first, second = cluster.nodes
        gate = Gate(run)
        job = second.submit("--on", first.name, "--checkpoint", "ckpt", "--out", "model.pt", "--",
                            "sh", "-c", f"{gate.wait}; echo weights > model.pt")
        eventually(lambda: second.runs(job), 20)
        first.kill()
        eventually(lambda: second.status()["leader"] is None, 20, "that nobody leads")
        assert second("peers", "recover").returncode == 0
        second.pause()
        gate.open()
        first.restart()
        assert first("wait", str(job), timeout=40).returncode == 0
        second.resume()
        assert second("wait", str(job), timeout=40).returncode == 0
        eventually(lambda: second.job(job)["file_copies"] == 2, 20, "that the files have 2 copies")
