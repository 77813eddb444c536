"""Jobs from lab1 in containers on lab2. The image holds busybox and the file /marker."""
import os
import pathlib
import shutil
import signal
import subprocess

import pytest
from conftest import eventually
from fake_gpus import FakeGpus
from machines import cluster, machines
from members import ok
from services import status

APPTAINER_PATH = os.environ["GPL_CONTAINERS_ENV"] + "/bin"
PADDING_BYTES = 20 << 20
# Settings for test machines that have no systemd and cannot raise their limits.
PODMAN_SETTINGS = """
[containers]
default_ulimits = ["nofile=1024:1024", "nproc=4096:4096"]
[engine]
runtime = "runc"
cgroup_manager = "cgroupfs"
events_logger = "none"
tmp_dir = "{base}/podman-tmp"
"""
# The handler reads from the image, which must still be mounted. A second signal would run it again.
HANDLER = "trap 'sleep 1; cat /marker; done=1' INT TERM; echo ready; until [ $done ]; do sleep 0.1; done; exit 7"


def make_root(root):
    for name in ("bin", "etc", "tmp", "proc", "sys", "dev"):
        (root / name).mkdir(parents=True)
    shutil.copy("/bin/busybox", root / "bin")
    for name in set(subprocess.check_output(["busybox", "--list"], text=True).split()) - {"busybox"}:
        (root / "bin" / name).symlink_to("busybox")
    (root / "etc/passwd").write_text("root:x:0:0::/:/bin/sh\n")
    (root / "marker").write_text("inside\n")
    (root / "padding").write_bytes(os.urandom(PADDING_BYTES))


def mount_cgroups(machine):
    """A network namespace has its own /sys, without the cgroup mounts that runc needs."""
    for line in pathlib.Path("/proc/mounts").read_text().splitlines():
        source, target, kind, options = line.split()[:4]
        if target.startswith("/sys/fs/cgroup"):
            machine.command("mount", "--mkdir", "-t", kind, "-o", f"{options},rw", source, target, check=True)


def install_runtime(host, runtime, directory):
    """Returns the name of the image. An image file goes into `directory`."""
    make_root(host.base / "root")
    if runtime == "apptainer":
        image = "tools.sif"
        host.env.update(PATH=f"{host.env['PATH']}:{APPTAINER_PATH}", APPTAINER_USERNS="1")
        host.command("apptainer", "build", "--force", directory / image, host.base / "root", check=True)
    else:
        image = "localhost/tools"
        mount_cgroups(host)
        (host.base / "containers.conf").write_text(PODMAN_SETTINGS.format(base=host.base))
        (host.base / "storage.conf").write_text(
            f'[storage]\ndriver = "vfs"\ngraphroot = "{host.base}/images"\nrunroot = "{host.base}/run"\n')
        host.env.update(CONTAINERS_CONF=f"{host.base}/containers.conf",
                        CONTAINERS_STORAGE_CONF=f"{host.base}/storage.conf")
        host.bash(f"tar -C ../root -c . | podman import -c 'ENV TEXT=image' -c 'USER 1234' - {image}", check=True)
    return image


@pytest.fixture(scope="module", params=["apptainer", "podman"])
def lab(gpl, request):
    """Yields lab1, with the attributes `runtime`, `remote` (lab2) and `options`."""
    with machines(gpl, 2) as (one, two):
        image = install_runtime(two, request.param, one.work)
        two.gpus = FakeGpus(two, 2)
        two.hide(one)
        cluster(one, two)
        one.runtime, one.remote, one.options = request.param, two, ["--on", "lab2", "--image", image]
        yield one


def only_apptainer(test):
    return pytest.mark.parametrize("lab", ["apptainer"], indirect=True)(test)


@only_apptainer
def test_an_image_file_is_sent_once_and_also_serves_a_rerun(lab):
    ok(lab, "run", *lab.options, "--", "true")
    first = lab.remote.received_bytes()
    (lab.work / "edited").write_text("new")
    ok(lab, "wait", ok(lab, "rerun", "last"))
    assert ok(lab, "run", *lab.options, "--", "cat", "/marker", "edited") == "inside\nnew"
    assert PADDING_BYTES < first < lab.remote.received_bytes() < 1.5 * PADDING_BYTES


def test_a_job_has_its_files_variables_streams_and_exit_code(lab):
    text = "a \"b\" 'c' $(id) `id`,\\\nd"
    (lab.work / "input").write_text("staged\n")
    done = lab("run", *lab.options, "--quiet", "-i", "--env", f"TEXT={text}", "--secret", "KEY", "--out", "result",
               "--", "sh", "-c", 'cat /marker input - > result; printf %s "$TEXT|$1|$KEY"; touch "$TMPDIR/x";'
               "echo warning >&2; exit 3", "sh", text, input=b"typed\n", env={"KEY": "hidden"})
    assert (done.returncode, done.stdout.decode(), done.stderr) == (3, f"{text}|{text}|hidden", b"warning\n")
    assert (lab.work / "result").read_text() == "inside\nstaged\ntyped\n"


@pytest.mark.parametrize("same_path", [False, True])
def test_a_job_in_a_subdirectory_reads_and_writes_its_project(lab, same_path):
    project = lab.base / f"project-{same_path}"
    (project / "src").mkdir(parents=True)
    (project / "config").write_text("above\n")
    lab.bash("git init -q && git add config", cwd=project, check=True)
    image = lab.work / lab.options[-1] if lab.runtime == "apptainer" else lab.options[-1]
    top = project if same_path else ".."
    ok(lab, "run", "--on", "lab2", "--image", image, *["--same-path"] * same_path, "--out", "../result", "--",
       "sh", "-c", f"cat /marker {top}/config > {top}/result", cwd=project / "src")
    assert (project / "result").read_text() == "inside\nabove\n"


def test_an_array(lab):
    ok(lab, "run", *lab.options, "--array", "1-5", "--out", "part*", "--", "sh", "-c", "cp /marker part$GPL_TASK_ID")
    assert [(lab.work / f"part{task}").read_text() for task in range(1, 6)] == ["inside\n"] * 5


def test_a_service_is_reached_from_another_host(lab):
    ok(lab, "serve", *lab.options, "--name", "web", "--ready", "/marker", "--",
       "httpd", "-f", "-h", "/", "-p", "127.0.0.1:{port}")
    assert ok(lab, "run", "--on", "lab1", "--service", "web", "--",
              "sh", "-c", "busybox wget -qO- http://$GPL_SERVICE_WEB/marker") == "inside"
    assert ok(lab, "exec", "web", "--", "cat", "/marker") == "inside"
    ok(lab, "cancel", "web")


def test_a_cancelled_job_gets_one_sigterm_and_can_still_use_its_image(lab):
    job = ok(lab, "submit", *lab.options, "--", "sh", "-c", HANDLER)
    eventually(lambda: ok(lab, "logs", job) == "ready")
    ok(lab, "cancel", job)
    assert lab("wait", job).returncode == 130
    assert ok(lab, "logs", job) == "ready\ninside"


def test_ctrl_c_arrives_once(lab):
    client = lab.start("run", *lab.options, "--", "sh", "-c", HANDLER)
    assert client.stdout.readline() == b"ready\n"
    client.send_signal(signal.SIGINT)
    assert (client.communicate(timeout=60)[0], client.returncode) == (b"inside\n", 7)


def test_a_job_that_ignores_sigterm_is_killed_and_leaves_nothing(lab):
    done = lab("run", *lab.options, "--time-limit", "4s", "--grace", "5s", "--", "sh", "-c",
               "trap '' TERM; sleep 7654; :")
    assert done.returncode == 124
    assert lab.command("pgrep", "-f", "^sleep 7654").stdout == b""
    if lab.runtime == "podman":
        eventually(lambda: lab.remote.command("podman", "ps", "-aq", check=True).stdout == b"")


def test_a_missing_command_is_a_failed_start(lab):
    assert lab("run", *lab.options, "--", "python3").returncode == 127
    outcome = status(lab, "last")["outcome"]
    assert outcome["kind"] == "failed to start" and "executable file not found" in outcome["message"]


def test_an_unusable_image_is_a_failed_start_with_its_reason(lab):
    (lab.base / "bad.sif").write_text("not an image")
    image, reason = {"apptainer": ("../bad.sif", "image format not recognized"),
                     "podman": ("localhost/absent", "connection refused")}[lab.runtime]
    assert lab("run", "--on", "lab2", "--image", image, "--", "true").returncode == 125
    assert reason in status(lab, "last")["outcome"]["message"]


@only_apptainer
def test_a_job_gets_the_variables_of_its_gpu(lab):
    visible = ok(lab, "run", *lab.options, "--gpus", "1", "--", "sh", "-c", "echo $CUDA_VISIBLE_DEVICES")
    assert visible in ("0", "1")
