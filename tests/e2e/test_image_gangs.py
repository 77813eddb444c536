"""--image with --nodes, with stand-ins for the runtimes."""
import contextlib

import pytest
from capabilities import require
from fake_docker import FakeDocker
from fake_images import install_apptainer
from image_cases import GangCases
from machines import cluster, machines


@contextlib.contextmanager
def lab_with(gpl, *runtimes):
    require("pid_namespace")
    with machines(gpl, len(runtimes)) as hosts, contextlib.ExitStack() as stack:
        for host, runtime in zip(hosts, runtimes):
            host.write_config(f'container_runtimes = ["{runtime}"]\n')
            if runtime == "docker":
                stack.callback(FakeDocker(host, has_own_root=True).close)
            else:
                install_apptainer(host)
        cluster(*hosts)
        hosts[0].image = ["--image", "tools"]
        yield hosts[0]


@pytest.fixture(scope="module")
def lab(gpl):
    with lab_with(gpl, "apptainer", "docker") as first:
        yield first


class TestGangs(GangCases):
    pass
