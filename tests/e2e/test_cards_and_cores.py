"""The variables by which programs find the job's cards and CPUs."""
import os

import pytest
from capabilities import needs
from cluster import Cluster
from conftest import Peer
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


@pytest.mark.skipif(os.cpu_count() < 2, reason="needs two CPUs")
def test_open_mpi_binds_ranks_only_in_a_job_that_has_all_cpus(run):
    name = "OMPI_MCA_hwloc_base_binding_policy"
    show = ["--", "sh", "-c", f"echo ${name} $PRTE_MCA_hwloc_default_binding_policy"]
    peer = Peer(run, "--cpus", "2")
    try:
        peer.start()
        assert ok(run, "run", *show) == "none none"
        assert ok(run, "run", "--cpus", "2", *show) == ""
        for setting, pin in (("OTHER=1", "0"), ("I_MPI_PIN_DOMAIN=omp", "")):
            assert ok(run, "run", "--env", setting, "--", "sh", "-c", "echo $I_MPI_PIN") == pin
        assert ok(run, "run", "--env", f"{name}=core", "--env", "PRTE_MCA_bindto=core", *show) == "core"
    finally:
        peer.end()
