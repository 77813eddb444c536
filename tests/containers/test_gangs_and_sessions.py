"""--image with --nodes and gpl dev. The busybox image has no sshd, sftp-server or C library."""
import shutil
import time

import pytest
from conftest import eventually
from image_cases import GangCases, SessionCases
from machines import cluster, machines
from members import ok, refused
from sessions import run_as, sh
from test_real_runtimes import PODMAN_SETTINGS, install_runtime, make_root, mount_cgroups, only_apptainer

MPI = "from mpi4py import MPI\ntotal = MPI.COMM_WORLD.allreduce(1)"
TORCH = """import torch, torch.distributed as dist
dist.init_process_group("gloo")
total = torch.ones(1)
dist.all_reduce(total)"""


@pytest.fixture(scope="module", params=["apptainer", "podman"])
def lab(gpl, request):
    with machines(gpl, 2) as (one, two):
        for host in one, two:
            one.image = ["--image", install_runtime(host, request.param, one.work)]
        one.hosts = one, two
        two.hide(one)
        cluster(one, two)
        yield one


class TestImages(GangCases, SessionCases):
    pass


@only_apptainer
@pytest.mark.parametrize("launcher, code", [
    ("mpirun.openmpi python3", MPI), ("mpirun.mpich python3", "import os\ntotal = os.environ['PMI_SIZE']"),
    # Debian's torchrun fails with the defaults of these options.
    ("torchrun --redirects 9:1 --tee 9:1", TORCH)], ids=["openmpi", "mpich", "torchrun"])
def test_a_launcher_forms_one_world_in_the_image(lab, launcher, code):
    (lab.work / "main.py").write_text(code + "\nprint(f\"{int(total)} {open('/marker').read()}\")\n")
    programs = "APPTAINER_BIND=/usr,/lib,/lib64,/etc/alternatives,/etc/openmpi,/etc/ld.so.cache"
    output = ok(lab, "run", *lab.image, "--env", programs, "--nodes", "2", "--", *launcher.split(), "main.py")
    assert output.count("2 inside") == 2


@only_apptainer
def test_a_missing_image_is_reported(lab):
    assert "/absent.sif on lab" in refused(lab, "run", "--nodes", "2", "--image", "/absent.sif", "--", "true", code=125)
    assert b"container did not start" in lab("dev", "--image", "/absent.sif").stderr


@pytest.mark.parametrize("lab", ["podman"], indirect=True)
def test_failed_and_cancelled_jobs_leave_no_container(lab):
    for delay in (0.05, 0.1, 0.2, 0.3, 0.6):
        refused(lab, "run", "--nodes", "2", *lab.image, "--", "false")
        job = ok(lab, "submit", "--nodes", "2", *lab.image, "--", "sleep", "600")
        time.sleep(delay)
        ok(lab, "cancel", "--wait", job)
    for host in lab.hosts:
        eventually(lambda: host.command("podman", "ps", "-aq", "--external", check=True).stdout == b"")


class TestRootlessPodman(SessionCases):
    @pytest.fixture(scope="class")
    def lab(self, gpl):
        with machines(gpl, 1) as (host,):
            host.gpl = shutil.copy(gpl, host.base)
            make_root(host.base / "root")
            mount_cgroups(host)
            (host.config / "containers").mkdir()
            (host.config / "containers/containers.conf").write_text(PODMAN_SETTINGS.format(base=host.home))
            (host.config / "containers/storage.conf").write_text('[storage]\ndriver = "vfs"\n')
            host.env["XDG_RUNTIME_DIR"] = str(host.base)
            run_as(host, "ana", 5001)
            sh(host, "tar --owner=0 --group=0 -C ../root -c . | podman import - localhost/tools")
            host.image = ["--image", "localhost/tools"]
            yield host.work_on()
