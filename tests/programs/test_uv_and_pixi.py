"""A job prints what `uv run` or `pixi run` then prints at home, or gpl names the difference."""
import hashlib
import io
import itertools
import json
import os
import platform
import tarfile
import uuid
import zipfile

import pytest
from conftest import eventually
from locked_projects import site, write_files
from test_examples import shell

SUBDIR = "linux-" + platform.machine().removeprefix("x86_")
CLIENTS = ["gpl", "linux32 gpl"]


@pytest.fixture(scope="module")
def lab(gpl):
    with site(gpl, {name: f'#!/bin/sh\nexec {os.environ["GPL_PROGRAMS"]}/daily/bin/{name} "$@"\n'
                    for name in ("uv", "pixi")}) as machines:
        yield machines[0]


@pytest.fixture
def laptop(lab, tmp_path):
    lab.work = lab.base / tmp_path.name
    return lab


def write_uv_project(laptop, dependencies, settings=""):
    write_files(laptop.work, {"wheels/README": "", "pyproject.toml": f"""[project]
        name = "p"
        version = "1"
        requires-python = ">=3.8"
        {dependencies}
        [tool.uv]
        no-index = true
        find-links = ["wheels"]
        {settings}"""})
    for package, version in itertools.product(("kernels", "other"), "12"):
        with zipfile.ZipFile(laptop.work / f"wheels/{package}-{version}-py3-none-any.whl", "w") as wheel:
            # Python would reuse the bytecode of a file with the same size and second.
            wheel.writestr(zipfile.ZipInfo(f"{package}.py"), f"print({version})" + "#" * int(version))
            for name, text in {"METADATA": f"Metadata-Version: 2.1\nName: {package}\nVersion: {version}\n",
                               "WHEEL": "Wheel-Version: 1.0\nRoot-Is-Purelib: true\nTag: py3-none-any\n",
                               "RECORD": ""}.items():
                wheel.writestr(zipfile.ZipInfo(f"{package}-{version}.dist-info/{name}"), text)


def compare(laptop, submit, command):
    in_job = shell(laptop, f"{submit} -- {command}")
    assert in_job == shell(laptop, command)
    return in_job


@pytest.mark.parametrize("client", CLIENTS)
def test_uv_run_after_a_changed_pin(laptop, client):
    write_uv_project(laptop, 'dependencies = ["kernels==1"]')
    assert shell(laptop, f"uv sync && {client} run -- uv run -m kernels 2>&1") == "1\n"
    write_uv_project(laptop, 'dependencies = ["kernels==2"]')
    for options in ("", "--environment uv.lock"):
        assert "Run 'uv lock'" in shell(laptop, f"! {client} run {options} -- uv run -m kernels 2>&1")
    assert compare(laptop, f"uv lock && {client} run", "uv run -m kernels") == "2\n"


def test_uv_run_after_a_changed_path_of_a_wheel(laptop):
    for version, preparation in (("1", "sync"), ("2", "lock")):
        write_uv_project(laptop, 'dependencies = ["kernels"]',
                         f'sources.kernels.path = "wheels/kernels-{version}-py3-none-any.whl"')
        assert compare(laptop, f"uv {preparation} && gpl run", "uv run -m kernels") == f"{version}\n"
    assert shell(laptop, "gpl run -- uv run -m kernels 2>&1") == "2\n"


def test_uv_run_after_a_changed_url_of_a_wheel(laptop):
    write_uv_project(laptop, "")
    server = laptop.host.start("/usr/bin/python3", "-m", "http.server", "-d", laptop.work / "wheels", "8111")
    # The workers' uv keeps its cache between runs of the tests.
    alias = uuid.uuid4().hex
    (laptop.work / "wheels" / alias).symlink_to(".")
    url = f"http://{laptop.host.v4}:8111/{alias}"
    try:
        eventually(lambda: laptop.command("curl", "-sf", url).returncode == 0)
        for version, preparation in (("1", "sync"), ("2", "lock")):
            write_uv_project(laptop, f'dependencies = ["kernels @ {url}/kernels-{version}-py3-none-any.whl"]')
            assert compare(laptop, f"uv {preparation} && gpl run", "uv run -m kernels") == f"{version}\n"
        assert shell(laptop, "gpl run -- uv run -m kernels 2>&1") == "2\n"
    finally:
        server.kill()
        server.wait()


BACKEND = """import os, zipfile
def build_editable(directory, config_settings=None, metadata_directory=None):
    setting = os.environ.get("FORCE_CUDA", os.environ.get("OTHER", ""))
    with zipfile.ZipFile(f"{directory}/p-1-py3-none-any.whl", "w") as wheel:
        wheel.writestr("built.py", f"print({open('src/lib.rs').read()}{setting})")
        wheel.writestr("p-1.dist-info/METADATA", "Metadata-Version: 2.1\\nName: p\\nVersion: 1\\n")
        wheel.writestr("p-1.dist-info/WHEEL", "Wheel-Version: 1.0\\nRoot-Is-Purelib: true\\nTag: py3-none-any\\n")
        wheel.writestr("p-1.dist-info/RECORD", "")
    return "p-1-py3-none-any.whl"
"""


def test_a_compiled_project_is_built_again_after_an_edit_or_is_refused(laptop):
    write_uv_project(laptop, """[build-system]
        requires = []
        build-backend = "backend"
        backend-path = ["."]""", 'cache-keys = ["pyproject.toml", {file = "src/**/*.{c,rs}"}, {env = "OTHER"}]')
    write_files(laptop.work, {"backend.py": BACKEND, ".gitignore": "src/generated.c\n"})
    locked = "gpl run --on lab1 --environment uv.lock"
    for text in ("1", "22"):
        write_files(laptop.work, {"src/lib.rs": text})
        assert compare(laptop, f"uv lock && {locked}", "uv run -m built") == f"{text}\n"
    assert shell(laptop, f"{locked} --env FORCE_CUDA=1 -- uv run -m built") == "221\n"
    assert shell(laptop, f"{locked} --env OTHER=5 -- uv run -m built") == "225\n"
    assert shell(laptop, "gpl run -- uv run -m built 2>&1") == "22\n"
    write_files(laptop.work, {"src/generated.c": ""})
    assert "would first build p" in shell(laptop, "! gpl run -- uv run -m built 2>&1")
    (laptop.work / "src/generated.c").unlink()
    write_files(laptop.work, {"src/lib.rs": "3"})
    assert "would first build p" in shell(laptop, "! gpl run -- uv run -m built 2>&1")


def test_a_project_whose_build_depends_on_the_commit_follows_it(laptop):
    write_uv_project(laptop, """[build-system]
        requires = []
        build-backend = "backend"
        backend-path = ["."]""", "cache-keys = [{git = {commit = true}}]")
    commit = "git init -q && git add . && git -c user.name=a -c user.email=a@b commit -qm edit"
    for text in ("1", "22"):
        write_files(laptop.work, {"backend.py": BACKEND, "src/lib.rs": text})
        shell(laptop, f"uv lock && {commit}")
        if text == "22":
            assert "would first build p" in shell(laptop, "! gpl run -- uv run -m built 2>&1")
        assert compare(laptop, "gpl run --on lab1 --environment uv.lock", "uv run -m built") == f"{text}\n"


def test_the_queries_run_no_code_of_the_environment(laptop):
    write_uv_project(laptop, 'dependencies = ["kernels==1"]')
    shell(laptop, "uv sync")
    write_uv_project(laptop, 'dependencies = ["kernels==2"]')
    shell(laptop, "uv lock")
    marker = laptop.home / "ran"
    next(laptop.work.glob(".venv/lib/*/site-packages")).joinpath("x.pth").write_text(
        f"import os; os.mkdir('{marker}')")
    submit = "PATH=$PWD/.venv/bin:$PATH UV_NO_CACHE=1 gpl run -- uv run -m kernels"
    assert shell(laptop, submit) == "2\n"
    write_files(laptop.work, {"python": f"#!/bin/sh\nmkdir {marker}"}, 0o755)
    shell(laptop, f"ln -sf ../../python .venv/bin/python && {submit}")
    assert not marker.exists()


@pytest.mark.parametrize("settings", ["", 'extra-build-variables.p.PYTHONHASHSEED = "0"'])
def test_the_check_of_the_lock_file_starts_no_build_backend(laptop, settings):
    marker = laptop.work / "ran"
    write_uv_project(laptop, """dynamic = ["dependencies"]
        [build-system]
        requires = []
        build-backend = "backend"
        backend-path = ["."]""", settings)
    write_files(laptop.work, {"src/lib.rs": "1", "backend.py": f"open('{marker}', 'w')\n{BACKEND}"})
    shell(laptop, "uv sync")
    marker.unlink()
    assert ("cannot check" in shell(laptop, "gpl run -- uv run true 2>&1")) == bool(settings)
    assert "cannot check uv.lock" in shell(laptop, "UV_NO_CACHE=1 gpl run -- uv run true 2>&1")
    assert not marker.exists()


def test_the_queries_start_no_interpreter_that_is_named_like_a_version(laptop):
    marker = laptop.work / "ran"
    write_uv_project(laptop, 'dependencies = ["kernels==1"]')
    shell(laptop, "uv sync && sed -i 's/>=3.8/>=3.99999/' uv.lock")
    for name in (".", ">=3.99999"):
        write_files(laptop.work / name, {"bin/python": f"#!/bin/sh\nmkdir {marker}"}, 0o755)
    assert shell(laptop, "echo . > .python-version && gpl run -- uv run -m kernels") == "1\n"
    assert not marker.exists()


def test_uv_run_takes_its_own_options_beside_an_env_file(laptop):
    write_uv_project(laptop, 'optional-dependencies.cuda = ["kernels"]')
    write_files(laptop.work, {"settings": "A=1"})
    shell(laptop, "uv sync")
    for option in ("--no-sync", "--active"):
        assert shell(laptop, f"gpl run --env UV_ENV_FILE=settings -- uv run {option} printenv A") == "1\n"
    assert "the job has no other" in shell(laptop, "! gpl run --env UV_ENV_FILE=other -- uv run true 2>&1")
    assert "cannot check" in shell(laptop, "gpl run -- uv run --env-file settings --native-tls --extra cuda true 2>&1")
    assert "without uv.lock" in shell(laptop, "echo uv.lock > .gplignore; gpl run -- env uv run --extra cuda true 2>&1")


def test_a_changed_pin_keeps_the_installed_one_of_two_conflicting_extras(laptop):
    def write(other, cuda):
        write_uv_project(laptop, f"""dependencies = ["other=={other}"]
            optional-dependencies = {{cpu = ["kernels==1"], cuda = {cuda}}}""",
                         'conflicts = [[{extra = "cpu"}, {extra = "cuda"}]]')

    write(1, ["kernels==2"])
    shell(laptop, "uv sync --extra cuda")
    write(2, ["kernels==2"])
    assert compare(laptop, "uv lock && gpl run", "uv run python -c 'import other, kernels'") == "2\n2\n"
    write(1, ["kernels==1"])
    assert ".venv in kernels" in shell(laptop, "uv lock && gpl run -- uv run true 2>&1")


def test_concurrent_submissions_from_two_projects_get_their_own_answers(laptop):
    top = laptop.work
    for installed in "12":
        laptop.work = top / installed
        for version, preparation in ((installed, "sync"), ("2", "lock")):
            write_uv_project(laptop, f'dependencies = ["kernels=={version}"]')
            shell(laptop, f"uv {preparation}")
    assert shell(laptop, "for n in 1 2 1 2 1 2; do (cd ../$n; gpl run -- uv run -m kernels) & done; wait") == "2\n" * 6


def test_a_member_of_a_workspace_finds_the_lock_file_at_its_root(laptop):
    write_uv_project(laptop, "", 'workspace.members = ["member"]')
    write_files(laptop.work, {"member/pyproject.toml": '[project]\nname = "m"\nversion = "1"\n'
                                                       'dependencies = ["kernels==2"]'})
    shell(laptop, "uv lock && git init -q && git add .")
    assert shell(laptop, "cd member && gpl run --environment uv.lock -- python -m kernels") == "2\n"


@pytest.mark.parametrize("client", CLIENTS)
def test_uv_run_with_conflicting_extras(laptop, client):
    write_uv_project(laptop, """optional-dependencies.cpu = ["kernels==1"]
        optional-dependencies.cuda = ["kernels==2; os_name == 'nt' or python_version >= '3.9'"]""",
                     'conflicts = [[{extra = "cpu"}, {extra = "cuda"}]]')
    assert compare(laptop, f"uv sync --extra cpu && {client} run", "uv run --extra cuda -m kernels") == "2\n"
    assert "`typo`" in shell(laptop, f"{client} run -- uv run --extra typo -m kernels 2>&1")


def test_uv_run_in_a_script_or_a_grid_names_the_difference(laptop):
    write_uv_project(laptop, """dependencies = ["other"]
        optional-dependencies = {cpu = ["kernels==1"], cuda = ["kernels==2"]}
        [build-system]
        requires = ["uv_build"]
        build-backend = "uv_build"
        """, """conflicts = [[{extra = "cpu"}, {extra = "cuda"}]]
        sources.other.path = "wheels/other-1-py3-none-any.whl"
        """)
    write_files(laptop.work, {"src/p/__init__.py": "", "settings": "A=1",
                              "job": 'for n in 1 2; do uv run "$@" -m kernels || exit; done'})
    shell(laptop, "uv sync --extra cpu")
    for options in ("", "--extra cpu", "--no-sync --extra cuda"):
        assert shell(laptop, f"gpl run -- sh job {options} 2>&1") == "1\n1\n"
    for command in ("-- sh job --extra cuda", "--environment uv.lock:cpu -- sh job --extra=cuda",
                    "--grid x=cpu,cuda -- uv run --extra {x} -m kernels", "-- uv run --active --extra cuda true"):
        assert shell(laptop, f"! gpl run {command} 2>&1").count("lacks kernels==2, which") == 1
    assert "`typo`" in shell(laptop, "gpl run -- sh job --extra typo 2>&1")
    assert "such as kernels" in shell(laptop, "gpl run -- uv run --exact true 2>&1")
    assert shell(laptop, "gpl run --env UV_ENV_FILE=settings -- uv run printenv A") == "1\n"
    assert "Run 'uv lock'" in shell(laptop, "sed -i s/other-1/other-2/ pyproject.toml && ! gpl run -- sh job 2>&1")
    assert "lacks other" in shell(laptop, "uv lock && ! gpl run -- sh job 2>&1")


def test_uv_run_in_a_script_is_silent_without_the_submitters_wheels_or_settings(laptop):
    write_uv_project(laptop, 'dependencies = ["other"]', 'sources.other.path = "wheels/other-1-py3-none-any.whl"')
    shell(laptop, "UV_RESOLUTION=lowest uv sync")
    for ignored in ("", "wheels"):
        assert shell(laptop, f"echo {ignored} > .gplignore; gpl run --quiet -- env uv run -m other 2>&1") == "1\n"


def test_the_projects_backend_decides_how_it_is_installed(laptop):
    write_uv_project(laptop, """dynamic = ["scripts"]
        [build-system]
        requires = ["setuptools"]
        build-backend = "setuptools.build_meta"
        """)
    write_files(laptop.work, {"setup.py": "import setuptools; setuptools.setup(packages=['pkg'], package_dir="
                                          "{'pkg': 'lib'}, entry_points={'console_scripts': ['show=pkg:main']})"})
    shell(laptop, "cp /usr/share/python-wheels/* wheels && uv lock")
    for text in ("1", "22"):
        write_files(laptop.work, {"lib/__init__.py": f"def main(): print({text})"})
        assert compare(laptop, "gpl run --on lab1 --environment uv.lock", "uv run show") == f"{text}\n"


def write_channel(channel):
    packages = {}
    (channel / SUBDIR).mkdir()
    for version in "12":
        record = dict(name="solver", version=version, build="0", build_number=0, depends=[], subdir=SUBDIR)
        path = channel / SUBDIR / f"solver-{version}-0.tar.bz2"
        with tarfile.open(path, "w:bz2") as archive:
            for name, text in {"bin/solver": f"#!/bin/sh\ncd /; echo {version} $MODE $(ls $TOOLS)\n",
                               "info/files": "bin/solver", "info/index.json": json.dumps(record)}.items():
                entry = tarfile.TarInfo(name)
                entry.size, entry.mode = len(text), 0o755
                archive.addfile(entry, io.BytesIO(text.encode()))
        packages[path.name] = record | {"sha256": hashlib.sha256(path.read_bytes()).hexdigest()}
    write_files(channel, {f"{name}/repodata.json": json.dumps({"info": {"subdir": name}, "packages": each})
                          for name, each in [(SUBDIR, packages), ("noarch", {})]})


@pytest.mark.parametrize("client", CLIENTS)
@pytest.mark.parametrize("options", ["", "--environment pixi.lock"])
def test_pixi_run_after_a_changed_pin(laptop, tmp_path, client, options):
    write_channel(tmp_path)
    write_files(laptop.work, {"tools/env.sh": 'export TOOLS=$(dirname "$BASH_SOURCE")'})
    for version, preparation in (("1", "install"), ("2", "lock")):
        write_files(laptop.work, {"pixi.toml": f"""dependencies.solver = "=={version}"
            activation.scripts = ["tools/env.sh"]
            target.{SUBDIR}.activation.env.MODE = "native"
            [workspace]
            channels = ["file://{tmp_path}"]
            platforms = ["{SUBDIR}"]
            conda-pypi-map = {{}}"""})
        assert compare(laptop, f"pixi {preparation} >&2 && {client} run {options}",
                       "pixi run solver") == f"{version} native env.sh\n"
        if version == "1" and client == "gpl":
            assert ".pixi" not in shell(laptop, "gpl ls last 2>&1")


def test_pixi_with_needs_and_with_a_rerun_after_a_changed_pin(laptop, tmp_path):
    write_channel(tmp_path)
    write_files(laptop.work, {"pixi.toml": f"""dependencies.solver = "==1"
        tasks.go = "solver"
        activation.env.TOOLS = "/dev/null"
        [workspace]
        channels = ["file://{tmp_path}"]
        platforms = ["{SUBDIR}"]
        conda-pypi-map = {{}}"""})
    shell(laptop, "pixi install")
    said = shell(laptop, "gpl run --needs solver -- pixi run go 2>&1")
    assert "1 /dev/null" in said and "--stage .pixi" not in said
    activated = "uv venv -q && export CONDA_PREFIX=$PWD/.pixi/envs/default PATH=$PWD/.pixi/envs/default/bin:$PATH"
    assert shell(laptop, f"{activated} && gpl run --needs solver -- pixi run go && rm -r .venv") == "1 /dev/null\n"
    job = shell(laptop, "gpl submit -- pixi run solver").strip()
    shell(laptop, f"gpl wait {job} && sed -i s/==1/==2/ pixi.toml && pixi lock")
    assert "pixi would update it" in shell(laptop, f"gpl rerun {job} 2>&1 && gpl wait last")


def test_an_outdated_python_environment_is_left_to_the_workers_pixi(laptop, tmp_path):
    write_channel(tmp_path)
    write_files(laptop.work, {"pixi.toml": f"""dependencies.solver = "==1"
        activation.env.TOOLS = "/dev/null"
        [workspace]
        channels = ["file://{tmp_path}"]
        platforms = ["{SUBDIR}"]
        conda-pypi-map = {{}}"""})
    shell(laptop, "pixi install && sed -i s/==1/==2/ pixi.toml && pixi lock")
    (laptop.work / ".pixi/envs/default/bin/python3").symlink_to("/usr/bin/python3")
    assert compare(laptop, "gpl run", "pixi run solver")[0] == "2"


@pytest.mark.parametrize("client", CLIENTS)
def test_pixi_run_with_conflicting_environments(laptop, tmp_path, client):
    write_channel(tmp_path)
    write_files(laptop.work, {"pixi.toml": f"""feature.cpu.dependencies.solver = "==1"
        feature.cuda.dependencies.solver = "==2"
        environments = {{default = ["cpu"], cuda = ["cuda"]}}
        activation.env.TOOLS = "/dev/null"
        [workspace]
        channels = ["file://{tmp_path}"]
        platforms = ["{SUBDIR}"]
        conda-pypi-map = {{}}"""})
    # The first run at home installs that environment.
    for options in ("", "", "--environment pixi.lock"):
        assert compare(laptop, f"pixi install >&2 && {client} run {options}", "pixi run -e cuda solver")[0] == "2"


def test_a_changed_setting_of_the_machine_compiles_a_package_again(laptop, tmp_path):
    write_files(tmp_path / "q-1", {
        "backend.py": BACKEND.replace("p-1", "q-1").replace("Name: p", "Name: q").replace("_editable", "_wheel"),
        "src/lib.rs": "7", "pyproject.toml": '[project]\nname = "q"\nversion = "1"\n[build-system]\nrequires = []\n'
                                             'build-backend = "backend"\nbackend-path = ["."]'})
    write_uv_project(laptop, 'dependencies = ["q"]')
    shell(laptop, f"tar -C {tmp_path} -czf wheels/q-1.tar.gz q-1 && uv lock")
    for value in "01":
        built = shell(laptop, f"FORCE_CUDA={value} gpl run --local --environment uv.lock -- python -m built")
        assert built == f"7{value}\n"


def test_a_build_without_its_git_remote_uses_the_usual_cache(laptop, tmp_path):
    write_files(tmp_path / "q", {
        "backend.py": BACKEND.replace("p-1", "q-1").replace("Name: p", "Name: q").replace("_editable", "_wheel"),
        "src/lib.rs": "7", "pyproject.toml": '[project]\nname = "q"\nversion = "1"\n[build-system]\nrequires = []\n'
                                             'build-backend = "backend"\nbackend-path = ["."]'})
    write_uv_project(laptop, f'dependencies = ["q @ git+file://{tmp_path}/q"]')
    shell(laptop, f"(cd {tmp_path}/q && git init -q && git add . && git -c user.name=a -c user.email=a@b commit -qm a)")
    shell(laptop, f"uv sync && mv {tmp_path}/q {tmp_path}/gone")
    assert shell(laptop, "CC=gcc gpl run --local --environment uv.lock -- python -m built") == "7\n"
