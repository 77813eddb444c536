"""The variables by which programs find the job's cards and CPUs."""
from capabilities import needs
from cluster import Cluster
from fake_gpus import add_gpu_node
from members import ok


@needs("uts_namespace")
def test_a_job_gets_the_uuids_and_addresses_of_its_cards(gpl, run):
    show = ["--", "sh", "-c", "echo $GPL_GPU_UUIDS $GPL_GPU_PCI_ADDRESSES $DRI_PRIME"]
    with Cluster(gpl, run.base, 0) as cluster:
        node = add_gpu_node(cluster, 2)
        uuids = ",".join(card["uuid"] for card in node.gpus.case["gpus"])
        assert ok(node, "run", "--gpus", "2", *show) == f"{uuids} 0000:01:00.0,0000:02:00.0"
        assert ok(node, "run", *show) == ""
