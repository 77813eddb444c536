"""tests/released/run, in a repository whose release has three small tests."""
import os
import pathlib
import shutil
import subprocess

import pytest

ROOT = pathlib.Path(__file__).resolve().parents[2]
RELEASED_TESTS = """import os, pytest
def test_same(): assert os.path.samefile(os.environ["GPL_BINARY"], "/bin/true")
@pytest.mark.parametrize("text", ["a | b"])
def test_changed(text): assert False
def test_skipped(): pytest.skip("needs a GPU")
"""
CHANGED = "test_a.py::test_changed[a | b] | addition | A reason\n"


@pytest.fixture
def stage(tmp_path):
    for name in ("e2e", "released", "upgrade"):
        (tmp_path / "tests" / name).mkdir(parents=True)
    (tmp_path / "tests/e2e/test_a.py").write_text(RELEASED_TESTS)
    (tmp_path / "tests/e2e/test_broken.py").write_text("import absent_module\n")
    env = {"PATH": os.environ["PATH"], "HOME": str(tmp_path), "GPL_BINARY": "/bin/true",
           "PYTEST_DISABLE_PLUGIN_AUTOLOAD": "1"}
    subprocess.run("git init -q && git add . && git -c user.name=t -c user.email=t@example.org commit -qm release",
                   shell=True, cwd=tmp_path, env=env, check=True)
    shutil.rmtree(tmp_path / "tests/e2e")
    (tmp_path / "tests/e2e").mkdir()
    shutil.copy(ROOT / "tests/e2e/installed_runtimes.py", tmp_path / "tests/e2e")
    (tmp_path / "tests/upgrade/run").write_text("releases=(older HEAD)\n")
    program = shutil.copy(ROOT / "tests/released/run", tmp_path / "tests/released")

    def stage(differences, *files):
        (tmp_path / "tests/released/differences.txt").write_text(f"# A comment.\n\n{differences}")
        done = subprocess.run([program, *files], env=env, stdout=subprocess.PIPE, text=True, check=False)
        return done.returncode, done.stdout
    return stage


def test_a_listed_test_may_fail_or_skip_or_be_in_another_file(stage):
    others = "test_a.py::test_skipped | reworded message | Why\ntest_broken.py::test_other | addition | Why\n"
    status, output = stage(CHANGED + others, "tests/e2e/test_a.py")
    assert (status, output.splitlines()[-1]) == (0, "2 passed, 0 failed, 1 skipped")
    assert "SKIPPED [1] tests/e2e/test_a.py: needs a GPU\n" in output


@pytest.mark.parametrize("differences, files, message", [
    ("", ["test_a.py"], "test_changed[a | b]: it differs from the release"),
    (CHANGED + "test_a.py::test_same | addition | Why", ["test_a.py"], "test_same: it passes"),
    (CHANGED + "test_a.py::test_gone | addition | Why", ["test_a.py"], "test_gone: the release has no such test"),
    (CHANGED, [], "test_broken.py::*: pytest exited with 2"),
    ("test_gone.py::test_same | addition | Why", [], "has no test_gone.py"),
    (CHANGED, ["test_typo.py"], "has no test_typo.py"),
    (CHANGED * 2, [], "listed twice"),
    (CHANGED.replace("addition", "improvement"), [], "differences.txt:3: expected"),
    (CHANGED.replace("A reason", ""), [], "differences.txt:3: expected"),
])
def test_anything_else_fails_the_stage(stage, differences, files, message):
    status, output = stage(differences, *files)
    assert status == 1 and message in output and " passed, 1 failed, " in output.splitlines()[-1]
