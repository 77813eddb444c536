"""The real uv and pixi build environments from local packages, without a network."""
import hashlib
import io
import json
import os
import platform
import shutil
import signal
import tarfile
import zipfile

import pytest
from conftest import eventually
from locked_projects import PROJECT, builds, site, succeeds, write_files
from pythons import MINOR
from sessions import Session, new_project, session_site

LOCKED = ("--environment", "uv.lock", "--on", "lab2")
UV_PROJECT = PROJECT["pyproject.toml"] + """requires-python = ">=3.8"
dependencies = ["thing", "slow"]
optional-dependencies.plots = ["plot"]
[tool.uv]
package = true
no-index = true
find-links = ["wheels"]
sources.slow = { path = "slow" }
"""
# Its build reports uv's process ID in the file $GATE, and waits for as long as that exists.
SLOW_PACKAGE = {
    "slow/pyproject.toml": '[project]\nname = "slow"\nversion = "1"\n'
                           '[build-system]\nrequires = []\nbuild-backend = "backend"\nbackend-path = ["."]\n',
    "slow/backend.py": """import os, pathlib, shutil, time
def build_wheel(directory, *_, **__):
    if "GATE" in os.environ:
        pathlib.Path(os.environ["GATE"]).write_text(str(os.getppid()))
        while os.path.exists(os.environ["GATE"]):
            time.sleep(0.05)
    return os.path.basename(shutil.copy("slow-1-py3-none-any.whl", directory))
""",
}


def write_wheel(directory, name, text="version = 'locked'"):
    directory.mkdir(exist_ok=True)
    with zipfile.ZipFile(directory / f"{name}-1-py3-none-any.whl", "w") as wheel:
        wheel.writestr(f"{name}.py", text)
        wheel.writestr(f"{name}-1.dist-info/METADATA", f"Metadata-Version: 2.1\nName: {name}\nVersion: 1\n")
        wheel.writestr(f"{name}-1.dist-info/WHEEL", "Wheel-Version: 1.0\nRoot-Is-Purelib: true\nTag: py3-none-any\n")
        wheel.writestr(f"{name}-1.dist-info/RECORD", "")


@pytest.fixture(scope="module")
def lab(gpl):
    tools = {name: f'#!/bin/sh\nUV_OFFLINE=1 exec {os.environ["GPL_DAILY_ENV"]}/bin/{name} "$@"\n'
             for name in ("uv", "pixi")}
    with site(gpl, tools) as all_machines:
        yield all_machines


@pytest.fixture
def laptop(lab, request):
    machine = lab[0]
    machine.work = machine.base / request.node.name
    write_files(machine.work, {"src/project.py": PROJECT["src/project.py"], "pyproject.toml": UV_PROJECT})
    write_files(machine.work, SLOW_PACKAGE)
    for directory, name in [("wheels", "thing"), ("wheels", "plot"), ("slow", "slow")]:
        write_wheel(machine.work / directory, name)
    machine.bash("uv lock", check=True)
    return machine


def test_uv_builds_once_for_100_tasks(laptop):
    assert succeeds(laptop, "run", *LOCKED, "--array", "1-100", "--", "show").stdout.count("locked") == 100
    [build] = builds(laptop)
    assert "+ thing==1" in succeeds(laptop, "logs", build).stderr


def test_a_build_that_is_killed_halfway_is_never_used(lab, laptop, tmp_path):
    gate = tmp_path / "gate"
    before = set(lab[2].base.rglob("tree/pyvenv.cfg"))
    job = succeeds(laptop, "submit", *LOCKED, "--env", f"GATE={gate}", "--", "true").stdout.strip()
    eventually(lambda: gate.exists() and gate.read_text())
    # Without uv's parent, nothing cleans up.
    with open(f"/proc/{gate.read_text()}/stat") as stat:
        os.kill(int(stat.read().split()[3]), signal.SIGKILL)
    assert laptop("wait", job).returncode == 125
    assert set(lab[2].base.rglob("tree/pyvenv.cfg")) > before
    succeeds(laptop, "run", *LOCKED, "--", "python", "-c", "import slow, thing")
    assert len(builds(laptop)) == 2


def test_a_build_continues_through_a_restart_of_the_worker(lab, laptop, tmp_path):
    gate = tmp_path / "gate"
    job = succeeds(laptop, "submit", *LOCKED, "--env", f"GATE={gate}", "--", "show").stdout.strip()
    eventually(lambda: gate.exists() and gate.read_text())
    lab[2].stop()
    lab[2].work_on()
    gate.unlink()
    succeeds(laptop, "wait", job)


def test_the_job_fails_with_the_error_of_uv(laptop):
    (laptop.work / "wheels/thing-1-py3-none-any.whl").write_text("damaged")
    done = laptop("run", "--quiet", *LOCKED, "--", "show", text=True)
    assert done.returncode == 125 and "Failed to" in done.stderr and "thing==1" in done.stderr, done.stderr


def test_an_edited_local_package_is_built_again(laptop):
    for text in ("1", "22"):
        write_wheel(laptop.work / "slow", "slow", f"print({text})")
        assert succeeds(laptop, "run", *LOCKED, "--", "python", "-m", "slow").stdout == text + "\n"


def test_uv_run_gets_an_extra_that_was_not_synced(laptop):
    laptop.bash("uv sync --no-install-project", check=True)
    succeeds(laptop, "run", "--", "uv", "run", "python", "-c", "import thing")
    assert builds(laptop) == []
    for where in ([], ["--local"]):
        succeeds(laptop, "run", *where, "--", "uv", "run", "--extra", "plots", "python", "-c", "import plot")


def test_an_ordinary_user_can_add_a_package_in_a_session_but_not_in_a_job(gpl, laptop):
    install = "uv pip install --no-index wheels/plot-1-py3-none-any.whl"
    options = ("--environment", "uv.lock", "--gpus", "1", "--env", "UV_OFFLINE=1")
    with session_site(gpl) as (member, _, _, server):
        shutil.copy(os.environ["GPL_DAILY_ENV"] + "/bin/uv", server.bin)
        shutil.copytree(laptop.work, member.home / "project")
        new_project(member, "cp -r ~/project/. .")
        with Session(member, *options) as session:
            assert session(f"{install} && python -c 'import plot, project' && show") == "locked"
        done = member("run", *options, "--", *install.split(), text=True)
        assert done.returncode != 0 and "environment is read-only" in done.stderr, done.stderr
        assert len(builds(member)) == 1


def write_channel(channel, subdir):
    """Its one package is a conda layout around this machine's Python."""
    with open("/usr/bin/python3", "rb") as program:
        files = dict.fromkeys(["bin/python", "bin/python3", f"bin/python{MINOR}"], program.read())
    files.update({"pyvenv.cfg": b"home = /usr/bin\n", f"lib/python{MINOR}/site-packages/README": b"",
                  "etc/conda/activate.d/data.sh": b"export DATA=activated\n"})
    record = dict(name="python", version=platform.python_version(), build="0", build_number=0, depends=[],
                  subdir=subdir)
    files.update({"info/files": "\n".join(files).encode(), "info/index.json": json.dumps(record).encode()})
    path = channel / subdir / f"python-{record['version']}-0.tar.bz2"
    path.parent.mkdir()
    with tarfile.open(path, "w:bz2", compresslevel=1) as archive:
        for name, content in files.items():
            entry = tarfile.TarInfo(name)
            entry.size, entry.mode = len(content), 0o755
            archive.addfile(entry, io.BytesIO(content))
    record["sha256"] = hashlib.sha256(path.read_bytes()).hexdigest()
    write_files(channel, {f"{name}/repodata.json": json.dumps({"info": {"subdir": name}, "packages": packages})
                          for name, packages in [(subdir, {path.name: record}), ("noarch", {})]})


def test_pixi_builds_and_activates_an_environment(laptop, tmp_path):
    subdir = "linux-" + platform.machine().removeprefix("x86_")
    write_channel(tmp_path, subdir)
    write_files(laptop.work, {"pyproject.toml": PROJECT["pyproject.toml"], "pixi.toml": f"""
        dependencies.python = "*"
        pypi-dependencies.project = {{ path = ".", editable = true }}
        pypi-dependencies.thing = {{ path = "wheels/thing-1-py3-none-any.whl" }}
        feature.gpu.activation.env.MODE = "gpu"
        environments.gpu = ["gpu"]
        [workspace]
        channels = ["file://{tmp_path}"]
        platforms = ["{subdir}"]
        conda-pypi-map = {{}}
        """})
    locked = laptop.bash("pixi lock && rm -rf .pixi", text=True)
    assert locked.returncode == 0, locked.stderr
    show = ("sh", "-c", "echo $(show) $DATA $MODE")
    for where in (["--on", "lab1"], ["--local"]):
        for arguments in (["pixi.lock:gpu", "--"], ["pixi.lock", "--", "pixi", "run", "-e", "gpu"]):
            done = succeeds(laptop, "run", *where, "--environment", *arguments, *show)
            assert done.stdout == "locked activated gpu\n", done.stderr
    assert len(builds(laptop)) == 1


BACKEND = """import os, zipfile
def build_wheel(directory, *_, **__):
    with zipfile.ZipFile(f"{directory}/NAME-1-py3-none-any.whl", "w") as wheel:
        wheel.writestr(FILE)
        wheel.writestr("NAME-1.dist-info/METADATA", "Metadata-Version: 2.1\\nName: NAME\\nVersion: 1\\n")
        wheel.writestr("NAME-1.dist-info/WHEEL", "Wheel-Version: 1.0\\nRoot-Is-Purelib: true\\nTag: py3-none-any\\n")
        wheel.writestr("NAME-1.dist-info/RECORD", "")
    return "NAME-1-py3-none-any.whl"
build_editable = build_wheel
"""


def test_pixi_installs_the_project_with_its_backend_and_compiles_again_for_other_settings(laptop, tmp_path):
    subdir = "linux-" + platform.machine().removeprefix("x86_")
    write_channel(tmp_path, subdir)
    for name, directory, file in [("own", laptop.work, "'own.pth', os.path.abspath('unusual')"),
                                  ("ops", tmp_path / "ops-1", "'ops.py', 'print(%s)' % os.getenv('FORCE_CUDA')")]:
        write_files(directory, {"backend.py": BACKEND.replace("NAME", name).replace("FILE", file),
                                "pyproject.toml": SLOW_PACKAGE["slow/pyproject.toml"].replace("slow", name)})
    archive = shutil.make_archive(tmp_path / "ops-1", "gztar", tmp_path, "ops-1")
    write_files(laptop.work, {"pixi.toml": f"""
        dependencies.python = "*"
        pypi-dependencies.own = {{ path = ".", editable = true }}
        pypi-dependencies.ops = {{ path = "{archive}" }}
        [workspace]
        channels = ["file://{tmp_path}"]
        platforms = ["{subdir}"]
        conda-pypi-map = {{}}
        """})
    locked = laptop.bash("pixi lock && rm -rf .pixi", text=True)
    assert locked.returncode == 0, locked.stderr
    for text, options, setting in [("1", [], None), ("22", [], None), ("22", ["--env", "FORCE_CUDA=1"], 1)]:
        write_files(laptop.work, {"unusual/own.py": f"import ops; print({text})"})
        done = succeeds(laptop, "run", "--on=lab1", "--environment=pixi.lock", *options, "--", "python", "-m", "own")
        assert done.stdout == f"{setting}\n{text}\n"
    assert len(builds(laptop)) == 2
