"""Hosts with WSL2, an old Python, or NVIDIA's toolkit in CDI mode."""
import os
import sys

from fake_gpus import FakeGpus
from machines import machines
from members import ok, refused
from test_containers import install
from test_docker import IMAGE, docker  # noqa: F401


def test_a_worker_under_wsl_is_not_reported_to_survive_logout(gpl):
    with machines(gpl, 1) as (machine,):
        machine.bash("mount -t tmpfs none /run && mkdir /run/WSL", check=True)
        assert ok(machine, "__service", "report").startswith("WSL stops the worker")


def test_the_package_is_not_installed_for_an_old_python(run):
    install(run)
    (run.bin / "python3").unlink()
    (run.bin / "python3").write_text(f"#!/bin/sh\necho {run.home}/.local/lib/python3.6/site-packages\n")
    (run.bin / "python3").chmod(0o755)
    assert "needs Python 3.8" in refused(run, "python", "--install")


def test_importing_the_package_in_an_old_python_names_the_version(run):
    run.env["PYTHONPATH"] = ok(run, "python", "--path")
    done = run.command(sys.executable, "-c", "import sys; sys.hexversion = 0x030608f0; import gpulayer")
    assert b"needs Python 3.8" in done.stderr


def test_docker_without_the_hook_gets_a_cdi_device(run, docker):  # noqa: F811
    FakeGpus(run, 2)
    run.env.update(CUDA_VISIBLE_DEVICES="1", DOCKER_FAKE_INFO=os.uname().nodename + "|[{cdi nvidia.com/gpu=1}]")
    assert ok(run, "run", "--gpus", "1", *IMAGE, "printenv", "CUDA_VISIBLE_DEVICES") == "0"
    assert [each for each in docker.calls[0] if each.startswith(("--gpus", "--dev"))] == ["--device=nvidia.com/gpu=1"]
