"""A job runs the submitted code, and downloads respect the user's environments and links."""
import json

import pytest
from conftest import make_git
from pythons import Venv


BUILD_VENV = "mkdir -p .venv/bin; echo job | tee .venv/pyvenv.cfg .venv/bin/python > model"
WRITE_MODEL = ("--", "sh", "-c", "mkdir -p runs; echo w > runs/model")
FINDER = """
import importlib.util, sys
MAPPING = {'flat': %r}
class Finder:
    def find_spec(name, path=None, target=None):
        if name in MAPPING:
            return importlib.util.spec_from_file_location(name, MAPPING[name] + '.py')
sys.meta_path.append(Finder)
"""


def succeed(run, *words, **options):
    done = run(*words, **options)
    assert done.returncode == 0, done.stderr.decode()
    return done.stdout.decode().strip()


@pytest.fixture(params=["local", "queued"])
def either(request, run):
    if request.param == "queued":
        request.getfixturevalue("peer")
    return run


@pytest.fixture
def disk(run):
    """The target of the user's link `runs`, which is not staged."""
    (run.base / "disk").mkdir()
    (run.work / "runs").symlink_to(run.base / "disk")
    (run.work / ".gplignore").write_text("runs\n")
    return run.base / "disk"


def test_a_queued_job_imports_editable_installs_as_they_were_submitted(run, peer):
    library = run.base / "library"
    modules = [run.work / "src/own.py", run.work / "flat.py", library / "outside.py"]
    for path in modules:
        path.parent.mkdir(exist_ok=True)
        path.write_text("print('submitted')\n")
    (run.work / "src/package").mkdir()
    (run.work / "src/package/__init__.py").write_text("from . import generated\n")
    (run.work / "src/package/generated.py").touch()
    (run.work / ".gitignore").write_text("generated.py\n")
    venv = Venv(run.base / "venv").install_editable("outside", library, {"outside.pth": f"{library}\n"})
    venv.install_editable("own", run.work, {"own.pth": f"{run.work}/src\nimport __editable___own_finder\n",
                                            "__editable___own_finder.py": FINDER % f"{run.work}/flat"})
    gate = succeed(run, "submit", "--", "sh", "-c", f"until [ -e {run.base}/go ]; do sleep 0.05; done")
    job = succeed(run, "submit", "--after", gate, "--", "sh", "-c",
                  "cd /; python -c 'import own, flat, outside, package'", env=venv.active(run))
    for path in modules:
        path.write_text("print('edited later')\n")
    (run.base / "go").touch()
    assert succeed(run, "attach", job).split() == ["submitted"] * 3


@pytest.mark.parametrize("command", [["python", "-uI", "-c", "import own"], ["sh", "outer.sh"], ["python", "child.py"]],
                         ids=["-I", "script", "Python script"])
def test_a_job_that_drops_its_pythonpath_still_imports_the_submitted_code(run, peer, command):
    (run.work / "src").mkdir()
    (run.work / "src/own.py").write_text("print('submitted')\n")
    (run.work / "child.py").write_text("import os, subprocess\nenv = {**os.environ, 'PYTHONPATH': '.'}\n"
                                       "subprocess.run(['python', '-c', 'import own'], env=env)")
    (run.work / "outer.sh").write_text("sh ./inner.sh\n")
    (run.work / "inner.sh").write_text("export PYTHONPATH=\"$PWD\"\npython -c 'import own'\n")
    venv = Venv(run.base / "venv").install_editable("own", run.work, {"own.pth": f"{run.work}/src\n"})
    gate = succeed(run, "submit", "--", "sh", "-c", f"until [ -e {run.base}/go ]; do sleep 0.05; done")
    job = succeed(run, "submit", "--after", gate, "--", *command, env=venv.active(run))
    (run.work / "src/own.py").write_text("print('edited later')\n")
    (run.base / "go").touch()
    assert succeed(run, "attach", job) == "submitted"


@pytest.mark.parametrize("start, expected", [
    ("subprocess.run(CHILD, env={**os.environ, 'PYTHONPATH': '.'})", "submitted"),
    ("subprocess.run(CHILD, env={}, close_fds=False)", "submitted"),
    ("os.environ['PYTHONPATH'] = '.'; os.system('python -c \"import own\"')", "submitted"),
    ("import pickle; pickle.dumps(os.unsetenv); del os.environ['PYTHONPATH']; os.execv(sys.executable, CHILD)",
     "submitted"),
    ("subprocess.run([sys.executable, '-I', '-c', 'import own'])", "submitted"),
    ("os.system(sys.executable + ' -I -m own')", "edited later"),
], ids=["env", "spawn", "environ", "deleted", "-I", "shell with a path"])
def test_a_module_that_drops_pythonpath_for_a_child_never_runs_later_edits_silently(run, peer, start, expected):
    (run.work / "src").mkdir()
    (run.work / "src/own.py").write_text("print('submitted')\n")
    (run.work / "src/starter.py").write_text(
        f"import os, subprocess, sys\nCHILD = [sys.executable, '-c', 'import own']\n{start}\n")
    venv = Venv(run.base / "venv").install_editable("own", run.work, {"own.pth": f"{run.work}/src\n"})
    gate = succeed(run, "submit", "--", "sh", "-c", f"until [ -e {run.base}/go ]; do sleep 0.05; done")
    job = succeed(run, "submit", "--after", gate, "--", "python", "-c", "import starter", env=venv.active(run))
    (run.work / "src/own.py").write_text("print('edited later')\n")
    (run.base / "go").touch()
    done = run("attach", job)
    assert (done.stdout.decode().strip(), b"own.py" in done.stderr) == (expected, expected != "submitted")


def test_such_a_job_stays_in_place_with_a_warning_if_it_needs_ignored_modules(run, peer):
    (run.work / "src").mkdir()
    (run.work / "src/generated.py").touch()
    (run.work / ".gitignore").write_text("generated.py\n")
    venv = Venv(run.base / "venv").install_editable("own", run.work, {"own.pth": f"{run.work}/src\n"})
    done = run("run", "--", "python", "-I", "-c", "import generated", env=venv.active(run))
    assert done.returncode == 0 and b"will see later edits" in done.stderr, done.stderr


def install_own(run, *options):
    (run.work / "src").mkdir()
    (run.work / "src/own.py").write_text("print('submitted')\n")
    venv = Venv(run.base / "venv", "/usr/bin/python3", *options).install("thing", "1")
    (venv.root / "bin/show").write_text(
        f"#!{venv.root}/bin/python\nimport os, own, sys\nprint(sys.argv, sys.path[0], os.getenv('a.b'))")
    (venv.root / "bin/show").chmod(0o755)
    (venv.root / "bin/native").symlink_to("/bin/true")
    return venv.install_editable("own", run.work, {"own.pth": f"{run.work}/src\n"})


@pytest.mark.parametrize("options", [[], ["--system-site-packages"]])
def test_a_job_that_drops_pythonpath_where_no_script_shows_it_prints_what_it_did_at_home(run, peer, options):
    venv = install_own(run, *options)
    (run.work / "tasks").write_text("""unset $1; cd /; python -m own; env a.b=1 show; python $(which show)
        [ -z "$GPL_JOB_ID" ] || ls -A $TMPDIR
        cd $(dirname $(which python)); ./native; ls ../lib/*/site-packages/thing/__init__.py
        python -c 'import site, sys, sysconfig, thing; print(sys.prefix, sys.executable, thing, sysconfig.get_paths(),
            site.getsitepackages(), [path for path in sys.path if not path.endswith("/src")])'""")
    command = ("sh", "-e", "tasks", "PYTHONPATH")
    at_home = run.command(*command, env=venv.active(run), text=True, check=True).stdout.strip()
    gate = succeed(run, "submit", "--", "sh", "-c", f"until [ -e {run.base}/go ]; do sleep 0.05; done")
    job = succeed(run, "submit", "--after", gate, "--", *command, env=venv.active(run))
    (run.work / "src/own.py").write_text("print('edited later')\n")
    (run.base / "go").touch()
    assert succeed(run, "attach", job) == at_home


def test_without_later_edits_a_job_finds_the_real_python(run, peer):
    venv = install_own(run)
    assert succeed(run, "run", "--", "which", "python", env=venv.active(run)) == f"{venv.root}/bin/python"


def test_a_built_environment_is_downloaded_only_by_name(either, work):
    (work / ".gplignore").write_text(".venv\n")
    (work / ".venv").mkdir()
    (work / ".venv/pyvenv.cfg").write_text("mine\n")
    report = json.loads(succeed(either, "run", "--json", "--environment", "none", "--out", "**/*.cfg", "--", "sh", "-c",
                                BUILD_VENV))
    assert [file["path"] for file in report["kept"]] == ["model"]
    done = either("get", "last")
    assert done.returncode == 0 and b"./.venv" in done.stderr
    assert ((work / "model").read_text(), (work / ".venv/pyvenv.cfg").read_text()) == ("job\n", "mine\n")
    succeed(either, "get", "last", "./.venv")
    assert (work / ".venv/bin/python").read_text() == "job\n"


@pytest.mark.parametrize("pattern", ["runs", "runs/*"])
def test_out_writes_through_the_users_own_link_if_it_names_it(either, disk, pattern):
    succeed(either, "run", "--out", pattern, *WRITE_MODEL)
    assert [path.name for path in disk.iterdir()] == ["model"]


def test_a_link_that_is_not_named_needs_the_command_that_the_error_gives(either, disk):
    done = either("run", "--out", "*/model", *WRITE_MODEL)
    assert done.returncode == 125 and not any(disk.iterdir())
    succeed(either, *done.stderr.decode().split("To allow this, run 'gpl ")[1].split("'")[0].split())
    assert (disk / "model").read_text() == "w\n"


def test_a_link_that_git_tracks_is_not_followed(run, disk):
    make_git(run.work)("add", "runs")
    done = run("run", "--out", "runs", *WRITE_MODEL)
    assert done.returncode == 125 and b"tracked by git" in done.stderr and not any(disk.iterdir())
    succeed(run, "run", "--follow-links", "--out", "runs", *WRITE_MODEL)
    assert (disk / "model").exists()


def test_a_link_that_gpl_downloaded_is_not_followed(either, disk):
    (either.work / "runs").unlink()
    succeed(either, "run", "--out", "runs", "--", "ln", "-s", disk, "runs")
    done = either("run", "--out", "runs", *WRITE_MODEL)
    assert done.returncode == 125 and b"downloaded from a job" in done.stderr and not any(disk.iterdir())


def test_a_staged_link_that_leads_nowhere_does_not_block_the_output(either):
    (either.base / "disk").mkdir()
    (either.work / "runs").symlink_to("../disk")
    succeed(either, "run", "--out", "runs", *WRITE_MODEL)
    assert (either.base / "disk/model").exists()


@pytest.mark.parametrize("option", ["--stage=runs/set", "--data=runs/set=runs/set"])
def test_a_path_behind_a_link_works_as_data(either, disk, option):
    (either.work / ".gplignore").unlink()
    (disk / "set").mkdir()
    (disk / "set/a").write_text("data")
    (disk / "other").touch()
    assert succeed(either, "run", option, "--", "sh", "-c", "ls runs; cat runs/set/a").split() == ["set", "data"]
