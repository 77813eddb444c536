"""A job's Python is its caller's: a laptop with a venv, and a box that sees none of the laptop's files."""
import json
import os
import pathlib
import shutil
import sys

import pytest
from conftest import IS_PORTABLE, CASES, eventually
from machines import machines
from namespaces import needs_namespaces
from pythons import MINOR, Venv
from test_needs import card

pytestmark = needs_namespaces
VERSION = "import thing; print(thing.version)"


@pytest.fixture
def pair(gpl):
    """Neither has a worker yet."""
    with machines(gpl, 2, names=["laptop", "box"]) as (laptop, box):
        box.hide(laptop)
        laptop.hide(box)
        yield laptop, box


def serve(laptop, box, venv):
    box.work_on()
    eventually(box.peers)
    laptop.take_key(box)
    laptop.env.update(venv.active(laptop), GPL_PEERS=box.host.v4)


def out_of(done):
    assert (done.returncode, done.stderr.decode()) == (0, "")
    return done.stdout.decode().strip()


def test_a_venv_travels_once_and_of_an_upgrade_only_its_files(pair):
    laptop, box = pair
    venv = Venv(laptop.work / ".venv").install("thing", "1").install("numpy", "1.24.2", {})
    shutil.copytree("/usr/lib/python3/dist-packages/numpy", venv.site / "numpy")
    library = laptop.home / "library"
    library.mkdir()
    (library / "helper.py").write_text("factor = 7\n")
    venv.install_editable("helper", library, {"__editable__.helper-1.pth": f"{library}\n"})
    (laptop.work / "train.py").write_text(
        "import helper, numpy, os, thing\nprint(numpy.arange(4).sum() * helper.factor, thing.version, os.listdir())\n")
    serve(laptop, box, venv)

    def train():
        before = box.received_bytes()
        return out_of(laptop("run", "--", "python", "train.py")), box.received_bytes() - before
    said, first = train()
    assert said == "42 1 ['train.py']" and 2e6 < first < 15e6  # of over 20 MB: compressed
    laptop.command("python", "train.py")  # bytecode is no change
    assert train()[1] < 20_000
    venv.install("thing", "2")
    (library / "helper.py").write_text("factor = 10\n")
    said, third = train()
    assert said.startswith("60 2") and third < 250_000  # the list of its files
    [kept] = laptop.told("data", "ls")["data"]
    assert (kept["kind"], kept["name"], kept["peers"]) == ("python", str(venv.root), ["box"])


def test_a_large_library_is_stored_once(pair):
    laptop, box = pair
    venv = Venv(laptop.work / ".venv").install("thing", "1")
    (venv.site / "libcuda.bin").write_bytes(os.urandom(20 << 20))
    serve(laptop, box, venv)
    assert out_of(laptop("run", "--", "python", "-c", VERSION)) == "1"
    [stored] = box.state.glob("**/objects/*.f/data")
    [unpacked] = box.state.glob("**/unpacked/**/libcuda.bin")
    assert stored.samefile(unpacked)


def test_scripts_work_the_project_is_the_jobs_own_and_nothing_can_be_installed(pair):
    laptop, box = pair
    venv = Venv(laptop.home / "a venv").install("thing", "1")
    tool = venv.root / "bin" / "tool"
    tool.write_text(f"#!/bin/sh\n'''exec' \"{venv.root}/bin/python\" \"$0\" \"$@\"\n' '''\n{VERSION}\n")
    tool.chmod(0o755)
    (laptop.work / "src").mkdir()
    (laptop.work / "src" / "_version.py").write_text("")
    (laptop.work / ".gitignore").write_text("_version.py\n")
    venv.install_editable("own", laptop.work, {
        "__editable__.own-1.pth": "import __editable___own_1_finder\n",
        "__editable___own_1_finder.py": f"import sys\nMAPPING = {{'own': '{laptop.work}/src'}}\nsys.path.append(MAPPING['own'])\n"})
    serve(laptop, box, venv)
    assert out_of(laptop("run", "--", "tool")) == out_of(laptop("run", "--", tool)) == "1"
    where = "import _version, os; print(os.path.relpath(_version.__file__))"
    assert out_of(laptop("run", "--", "python", "-c", where)) == "src/_version.py"
    cached = "import os, thing; print(os.path.exists(thing.__cached__))"
    assert out_of(laptop("run", "--", "python", "-c", cached)) == "True"
    if not IS_PORTABLE:  # This needs a mount namespace.
        assert b"Read-only" in laptop("run", "--", "python", "-c", "import thing; open(thing.__file__, 'w')").stderr
    assert out_of(laptop("run", "--array", "0-3", "--", "tool")).count("] 1") == 4
    assert b"No module named" in laptop("run", "--environment", "none", "--", "python3", "-c", VERSION).stderr


def test_the_packages_count_and_not_the_path(pair):
    laptop, box = pair
    venv = Venv(laptop.home / "venv").install("thing", "1")
    other = Venv(box.home / "other").install("thing", "2")
    box.bash(f"mkdir -p {laptop.home} && cp -a {other.root} {venv.root}")
    same = Venv(box.home / "same").install("thing", "3")
    box.write_config(f'environments = ["{venv.root}", "{same.root}"]\n')
    serve(laptop, box, venv)
    assert out_of(laptop("run", "--", "python", "-c", VERSION)) == "1"
    venv.install("thing", "3")
    assert out_of(laptop("run", "--", "printenv", "VIRTUAL_ENV")) == str(same.root)
    same.install("thing", "4")
    assert laptop("run", "--", "python", "-c", VERSION).stdout != b"4\n"
    eventually(lambda: laptop("run", "--", "python", "-c", VERSION).stdout == b"3\n", 30)


def test_what_cannot_travel_is_refused_with_the_reason(pair):
    laptop, box = pair
    venv = Venv(laptop.home / "venv").install("thing", "1", tag=f"cp311-cp311-manylinux_2_99_{os.uname().machine}")
    serve(laptop, box, venv)

    def refusal(*before):
        done = laptop.command(*before, "gpl", "run", "--", "true")
        assert done.returncode == 125
        return done.stderr.decode()
    assert "needs glibc 2.99 for thing, but the machine has 2." in refusal()
    assert f", but the machine is linux/{os.uname().machine}" in refusal("linux32")
    venv.install("thing", "1")
    (venv.root / "lib" / f"python{MINOR}").rename(venv.root / "lib" / "python3.99")
    shutil.copy(sys.executable, laptop.home / "python3.99")
    laptop.bash(f"ln -sf {laptop.home}/python3.99 {venv.root}/bin/python3")
    assert "needs Python 3.99, but the machine has " in refusal()
    assert laptop.told("data")["data"] == []


def test_an_interpreter_that_can_move_comes_along_and_a_projects_venv_needs_no_activating(pair):
    laptop, box = pair
    build = laptop.home / f"cpython-{MINOR}.0-linux-x86_64-gnu"
    (build / "bin").mkdir(parents=True)
    shutil.copy(sys.executable, build / "bin" / f"python{MINOR}")
    shutil.copytree(pathlib.Path(os.__file__).parent, build / "lib" / f"python{MINOR}",
                    ignore=shutil.ignore_patterns("config-*", "__pycache__", "test"))
    path = laptop.env["PATH"]
    serve(laptop, box, Venv(laptop.work / ".venv", build / "bin" / f"python{MINOR}").install("thing", "1"))
    laptop.env.update(PATH=path, VIRTUAL_ENV="")
    assert "/interpreter/lib/" in out_of(laptop("run", "--", "python", "-c", "import json, thing; print(json.__file__)"))
    assert out_of(laptop("run", "--local", "--", ".venv/bin/python", "-c", VERSION)) == "1"


def test_a_gpu_job_that_names_torch_never_runs_where_it_cannot_drive_the_gpu(pair):
    laptop, box = pair
    venv = Venv(laptop.home / "venv").install_torch()
    llm = Venv(box.home / "llm").install_torch("12.1")
    box.write_config(f'environments = ["{llm.root}"]\n')
    box.bash(f"mount -t tmpfs none /run/lock; install {CASES}/nvidia/fake_nvidia_smi.py {box.bin}/nvidia-smi")
    box.env["FAKE_SMI_CASE"] = str(box.base / "case.json")
    (box.base / "case.json").write_text(json.dumps({"driver": "550.54", "gpus": [card(0)]}))
    serve(laptop, box, venv)
    show = ["--", "python", "-c", "import torch; print(torch.__version__)"]
    warned = laptop("run", "--gpu", "cuda", *show)
    assert warned.returncode == 0 and b"is a CPU-only build and will not use the job's GPU" in warned.stderr
    refused = laptop("run", "--gpu", "cuda", "--framework", "torch", *show)
    assert refused.returncode == 125
    assert (f"torch 2.4.0+cpu in {venv.root} cannot use this machine's CUDA GPUs: "
            f"--environment {llm.root} (torch 2.4.0+cu121)" in refused.stderr.decode())
    assert out_of(laptop("run", "--gpu", "cuda", "--environment", llm.root, *show)) == "2.4.0+cu121"
    assert out_of(laptop("run", *show)) == "2.4.0+cpu"
    assert b"framework 'numpy' not installed" in laptop("run", "--framework", "numpy", *show).stderr
    venv.install_torch("12.1").install("thing", "1")
    assert out_of(laptop("run", "--gpus", "1", "--framework", "torch.cuda", "--", "python", "-c", VERSION)) == "1"


def test_environments_of_the_worker_are_there_at_once_and_have_a_python(pair):
    laptop, box = pair
    serve(laptop, box, Venv(laptop.home / "venv"))
    new = Venv(box.home / "new").install("thing", "5")
    assert out_of(laptop("run", "--environment", new.root, "--", "python", "-c", VERSION)) == "5"
    out_of(laptop("run", "--environment", "none", "--framework", "numpy", "--", "sh", "-c", "python -c 'import numpy'"))
    assert b"not found" in laptop("run", "--environment", box.home / "none", "--", "true").stderr


def test_a_look_at_the_machine_takes_back_no_environment_that_was_added_meanwhile(pair):
    laptop, box = pair
    first, second = (Venv(box.home / version).install("jax", version) for version in "56")
    serve(laptop, box, Venv(laptop.home / "venv"))
    out_of(laptop("run", "--environment", "none", "--", "true"))
    looks = box.home / "looks"
    box.bash(f"echo 'touch {looks}; while [ -e {looks} ]; do sleep 0.02; done' > {box.bin}/getconf; chmod +x {box.bin}/getconf")
    for venv in (first, second):
        out_of(laptop("run", "--environment", venv.root, "--", "true"))
        eventually(looks.exists, 20, "that the worker looks at its machine")
    looks.unlink()
    second.install("another", "1")
    eventually(looks.exists, 20, "that it looks again")
    out_of(laptop("run", "--environment", "none", "--framework", "jax==6", "--", "true"))
    box.bash(f"rm {box.bin}/getconf {looks}")


def test_on_the_callers_machine_nothing_travels_and_a_change_since_the_submit_is_said(peer):
    run = peer.place
    venv = Venv(run.home / "venv").install("thing", "1")
    run.env.update(venv.active(run))
    assert out_of(run("run", "--", "printenv", "VIRTUAL_ENV")) == str(venv.root)
    run("peers", "drain")
    job = out_of(run("submit", "--", "python", "-c", VERSION))
    venv.install("thing", "2")
    run("peers", "resume")
    done = run("attach", job)
    assert done.stdout == b"2\n" and b"have changed since the job was submitted" in done.stderr


def test_it_is_taken_along_for_a_worker_that_has_not_said_yet_what_it_has(pair):
    laptop, box = pair
    box.bash(f"echo 'sleep 2' > {box.bin}/getconf; chmod +x {box.bin}/getconf")
    laptop.take_key(box.work_on())
    laptop.env.update(Venv(laptop.home / "venv").install("thing", "1").active(laptop), GPL_PEERS=box.host.v4)
    assert laptop("run", "--", "python", "-c", VERSION, timeout=20).stdout == b"1\n"


def test_ignored_sources_come_along_and_what_root_installs_is_not_the_next_jobs(pair):
    laptop, box = pair
    source = laptop.work / "third" / "party"
    source.mkdir(parents=True)
    (source / "thing.py").write_text("version = 1\n")
    (laptop.work / ".gitignore").write_text("third\n")
    serve(laptop, box, Venv(laptop.home / "venv").install_editable("thing", source, {"thing.pth": f"{source}\n"}))
    assert out_of(laptop("run", "--", "python", "-c", VERSION)) == "1"
    [site] = box.state.glob("gpl/*/unpacked/*/*/lib/*/site-packages")
    (site / "thing.py").write_text("version = 2\n")
    assert out_of(laptop("run", "--", "python", "-c", VERSION)) == "1"
