"""How scripts/test selects the stages of tests/stages.sh."""
import fnmatch
import os
import pathlib
import shutil
import subprocess

import pytest

ROOT = pathlib.Path(__file__).resolve().parents[2]


def listing(*names, root=ROOT, since=""):
    return subprocess.run([root / "scripts/test", "--list", *names], env=dict(os.environ, TEST_SINCE=since),
                          capture_output=True, text=True, check=False)


def stages(*names, **options):
    result = listing(*names, **options)
    assert result.returncode == 0, result.stderr
    return [line.split()[1] for line in result.stdout.splitlines()]


def column(name):
    script = '. scripts/stage_selection.sh; for each in "${known_stages[@]}"; do echo "${table[$each.$0]}"; done'
    return subprocess.check_output(["bash", "-uc", script, name], cwd=ROOT, text=True).splitlines()


def commit(root):
    for words in ["add", "-A"], ["commit", "-qm", "Change"]:
        subprocess.run(["git", "-c", "user.name=t", "-c", "user.email=t@example.org", *words], cwd=root, check=True)


@pytest.fixture
def clone(tmp_path):
    shutil.copytree(ROOT / "scripts", tmp_path / "scripts")
    (tmp_path / "tests/pools").mkdir(parents=True)
    shutil.copy(ROOT / "tests/stages.sh", tmp_path / "tests")
    subprocess.run(["git", "init", "-qb", "main"], cwd=tmp_path, check=True)
    commit(tmp_path)
    return tmp_path


def test_the_groups_contain_every_stage():
    assert stages("ci", "sanitize", "compat", "faults", "ecosystem", "platforms") == stages()


def test_names_keep_their_order_and_no_stage_is_repeated():
    assert stages("power", "faults", "storm") == ["power", "storm", "repair", "networks"]
    assert stages("all") == [*stages("ci"), "asan", "fuzz", "tsan"]


def test_an_unknown_name_is_refused():
    result = listing("unit", "e2e*")
    assert (result.returncode, result.stdout) == (2, "") and "unknown stage 'e2e*'" in result.stderr


def test_every_suite_has_a_stage():
    named = {word for command in column("run") for word in command.split()} | {"smoke"}
    assert {path.parent.name for path in ROOT.glob("tests/*/run")} <= named
    assert {path.name for path in ROOT.glob("tests/e2e/*_campaigns.py")} <= named


def test_every_watched_path_exists():
    files = subprocess.check_output(["git", "ls-files"], cwd=ROOT, text=True).splitlines()
    patterns = {pattern for row in column("watches") for pattern in row.split() if not pattern.startswith("include/")}
    assert [pattern for pattern in patterns if not fnmatch.filter(files, pattern)] == []


def test_changed_selects_ci_and_the_stage_that_watches_new_committed_and_deleted_files(clone):
    path = clone / "tests/pools/größer als.txt"
    path.touch()
    assert stages("changed", root=clone) == [*stages("ci"), "pools"]
    commit(clone)
    assert stages("changed", root=clone, since="HEAD~") == [*stages("ci"), "pools"]
    path.unlink()
    assert stages("changed", root=clone) == [*stages("ci"), "pools"]


@pytest.mark.parametrize("changed, subject", [
    (["README.md"], []),
    (["tests/pools/a", "tests/sbatch/a", "src/slurm/a"], ["slurm"]),
    (["src/python/a"], ["functions"])])  # `upgrade` watches it too, and more files besides.
def test_changed_selects_one_stage_for_the_subject(clone, changed, subject):
    def create(names):
        for name in names:
            (clone / name).parent.mkdir(parents=True, exist_ok=True)
            (clone / name).touch()
    create(["src/core/old"])
    commit(clone)
    create(changed)
    assert stages("changed", root=clone) == [*stages("ci"), *subject]


def test_the_listed_system_tests_exist():
    names = (ROOT / "tests/system_tests.txt").read_text().splitlines()[1:]
    assert [name for name in names if not (ROOT / "tests/e2e" / name).exists()] == []


@pytest.mark.parametrize("since, message", [("", "nothing has changed"), ("mistyped", "cannot find the commit")])
def test_changed_fails_instead_of_running_nothing(clone, since, message):
    result = listing("changed", root=clone, since=since)
    assert result.returncode == 2 and message in result.stderr
