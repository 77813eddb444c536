"""--image with stand-ins for the runtimes. The stage `containers` uses the real ones."""
import json
import os

import pytest
from cluster import Cluster, Node
from conftest import Peer, eventually
from fake_gpus import FakeGpus
from gates import Gate
from members import ok, refused

LOOPBACK = 'mdns = false\nlisten = "127.0.0.1:0"\n'
NO_NAMESPACES = '#!/bin/sh\necho "ERROR  : cannot write setgroups: Permission denied" >&2; exit 1\n'
STAND_IN = """#!/usr/bin/python3
import json, os, sys
if sys.argv[-1] == "missing":
    print('FATAL:   "missing": executable file not found in $PATH', file=sys.stderr)
    sys.exit(255)
files = {path: open(path).read() for path in ("tools.sif", ".gpl/image.sif") if os.path.exists(path)}
print(json.dumps({"arguments": sys.argv[1:], "variables": dict(os.environ), "files": files}))
if sys.argv[-1] == "fatal":
    print("FATAL:   the job's own message", file=sys.stderr)
    sys.exit(255)
"""


def install(place, *runtimes):
    """Leaves only these runtimes on the PATH."""
    for name in ("python3", "sh", "unshare", "hostname"):
        (place.bin / name).symlink_to(f"/usr/bin/{name}")
    for name in runtimes:
        (place.bin / name).write_text(STAND_IN)
        (place.bin / name).chmod(0o755)
    place.env["PATH"] = str(place.bin)


def runtime_rows(place):
    rows = json.loads(place("doctor", "--json").stdout)["rows"]
    return {row["subject"]: row["text"] for row in rows
            if row["subject"] in ("apptainer", "singularity", "podman", "docker")}


def test_an_image_goes_to_the_machine_with_its_runtime_and_explain_names_the_lack(gpl, run):
    with Cluster(gpl, run.base, 0) as cluster:
        for name, runtime in (("lab1", "podman"), ("lab2", "apptainer")):
            node = Node(gpl, run.base / name, name)
            install(node.place, runtime)
            cluster.add(node=node)
        lab1 = cluster.settle().nodes[0]
        assert lab1.peers()["lab2"]["container_runtimes"] == ["apptainer"]
        (lab1.place.work / "tools.sif").write_text("image")
        seen = json.loads(ok(lab1, "run", "--image", "tools.sif", "--", "train"))
        assert seen["arguments"][-2:] == ["./.gpl/image.sif", "train"]
        assert (seen["files"], seen["variables"]["APPTAINERENV_GPL_PEER"]) == ({".gpl/image.sif": "image"}, "lab2")
        assert "APPTAINERENV_PATH" not in seen["variables"]

        failed = lab1("run", "--image", "tools.sif", "--", "missing")
        assert failed.returncode == 127 and b"--data" not in failed.stderr
        (lab1.place.work / "job.toml").write_text('command = ["train"]\nimage = "absent.sif"\n')
        assert b"--image: cannot read" in lab1("run", "job.toml").stderr
        ok(lab1, "run", "--image", "tools.sif", "job.toml")
        assert lab1("run", "--image", "tools.sif", "--", "fatal").returncode == 255
        job = lab1.submit("--on", "lab1", "--allow-pending", "--image", "tools.sif", "--", "train")
        assert b"the image needs apptainer, but the machine has only podman" in lab1("explain", job).stdout


@pytest.mark.parametrize("runtime, image, gpu_option", [
    ("apptainer", "docker://pytorch/pytorch:2", "--nv"),
    ("singularity", "docker://pytorch/pytorch:2", "--nv"),
    ("podman", "docker.io/pytorch/pytorch:2", "--device=nvidia.com/gpu=0")])
def test_a_local_run_gets_its_gpu_and_keeps_secrets_off_the_command_line(run, runtime, image, gpu_option):
    install(run, runtime)
    FakeGpus(run, 1)
    run.env["LD_SDK_KEY"] = "hidden"
    seen = json.loads(ok(run, "run", "--gpus", "1", "--secret", "LD_SDK_KEY", "--image", "pytorch/pytorch:2",
                         "--", "train"))
    assert seen["arguments"][-2:] == [image, "train"] and gpu_option in seen["arguments"]
    assert "hidden" not in str(seen["arguments"]) and "hidden" in seen["variables"].values()


def test_a_local_run_passes_over_a_broken_runtime_and_doctor_reports_each(run):
    install(run, "apptainer", "singularity", "podman")
    (run.bin / "apptainer").write_text(NO_NAMESPACES)
    assert "SINGULARITYENV_GPL_JOB_ID" in json.loads(ok(run, "run", "--image", "tools", "--", "train"))["variables"]
    run.write_config('container_runtimes = ["apptainer", "podman"]\n')
    assert runtime_rows(run) == {"apptainer": "cannot run containers: cannot write setgroups: Permission denied",
                                 "singularity": "not used: container_runtimes in gpl.toml does not list it",
                                 "podman": "works"}
    assert "apptainer" in refused(run, "run", "--image", "oras://tools", "--", "train", code=125)
    run.write_config('container_runtimes = ["lxc"]\n')
    assert b"invalid entry 'lxc'" in run("doctor").stdout


def test_a_worker_starts_before_its_runtimes_are_tested_and_only_jobs_with_an_image_wait(run):
    install(run, "apptainer", "podman")
    gate = run.base / "gate"
    wait = f"until [ -e {gate} ]; do /bin/sleep 0.05; done\n"
    (run.bin / "apptainer").write_text(NO_NAMESPACES.replace("echo", wait + "echo"))
    peer = Peer(run).start()
    ok(run, "run", "--", "hostname")
    job = ok(run, "submit", "--image", "tools", "--", "train")
    assert "in progress" in runtime_rows(run)["apptainer"]
    gate.touch()
    ok(run, "wait", job)
    assert json.loads(ok(run, "logs", job))["arguments"][-2] == "docker.io/library/tools"
    assert "cannot write setgroups" in runtime_rows(run)["apptainer"]
    peer.end()


def test_a_runtime_without_gpu_support_gets_only_other_jobs(run):
    install(run, "podman")
    FakeGpus(run, 1)
    (run.bin / "podman").write_text(
        '#!/bin/sh\ncase "$*" in *nvidia.com*) echo "Error: unresolvable CDI devices" >&2; exit 126;; esac\n')
    peer = Peer(run).start()
    eventually(lambda: "not with NVIDIA GPUs: unresolvable CDI devices" in runtime_rows(run)["podman"])
    ok(run, "run", "--image", "tools", "--", "train")
    assert "podman cannot pass NVIDIA GPUs" in refused(run, "run", "--gpus", "1", "--image", "tools", "--", "train",
                                                       code=125)
    peer.end()


def test_doctor_warns_if_apptainer_cannot_find_the_driver(run):
    has_driver = b"libcuda.so" in run.command("/sbin/ldconfig", "-p", check=True).stdout
    install(run, "apptainer")
    FakeGpus(run, 1)
    assert ("also with NVIDIA GPUs" if has_driver else "does not list libcuda.so") in runtime_rows(run)["apptainer"]


@pytest.mark.parametrize("on_term", ["exit 0", ""], ids=["exits", "ignores"])
def test_the_container_of_a_podman_that_was_stopped_is_removed(run, on_term):
    install(run, "podman")
    storage, gate = run.base / "storage", Gate(run)
    storage.mkdir()
    os.mkfifo(run.base / "silent")
    (run.bin / "podman").write_text(f"""#!/bin/sh
        cd {storage}; PATH=/usr/bin:/bin; name=unnamed
        for word; do case $word in --name=*) name=${{word#*=}};; esac; done
        case $* in
          *" train") trap '{on_term}' TERM; touch $name; read line <> ../silent;;
          *" rm "*) {gate.wait}; rm $word;;
        esac""")
    peer = Peer(run).start()
    job = ok(run, "submit", "--grace", "1s", "--image", "tools", "--", "train")
    eventually(lambda: any(storage.iterdir()))
    ok(run, "cancel", "--wait", job)  # The job's end does not wait for the removal.
    gate.open()
    eventually(lambda: not any(storage.iterdir()))
    peer.end()


def test_podman_gets_only_the_card_of_the_job(run):
    install(run, "podman")
    FakeGpus(run, 2)
    run.env["CUDA_VISIBLE_DEVICES"] = "1"
    seen = json.loads(ok(run, "run", "--gpus", "1", "--image", "tools", "--", "train"))
    assert [each for each in seen["arguments"] if each.startswith("--device")] == ["--device=nvidia.com/gpu=1"]
    assert (seen["variables"]["CUDA_VISIBLE_DEVICES"], seen["variables"]["GPL_GPUS"]) == ("0", "cuda:1")


@pytest.mark.parametrize("options, code, message", [
    (["--image", "ubuntu"], 125, "needs apptainer or podman, but the machine has no container runtime"),
    (["--image=--privileged"], 2, "expected a .sif file"),
    (["--image", "a" * 5000], 2, "4096 bytes"),
    (["--image", "ubuntu", "--framework", "torch"], 2, "the image's own software")])
def test_a_job_that_cannot_use_its_image_is_refused(run, options, code, message):
    install(run)
    done = run("run", *options, "--", "true")
    assert done.returncode == code and message in done.stderr.decode()
