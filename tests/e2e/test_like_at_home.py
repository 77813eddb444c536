"""A generated command gives the same output, exit code and files through gpl as at home.

Otherwise it gives 125, with a remedy that works. No case loses local content.
PATH_SEEDS is the number of seeds for each kind of worker.
"""
import collections
import os
import re
import shlex

import pytest
from project_lab import Shell, hinted_flags, job, project_lab, system_member
from random_projects import Case

LIST_FILES = r"""find . -name .git -prune -o -type l -printf '%p\t-> %l\0' -o -type f \
    \( -empty -printf '%p\t%m\0' -o -printf '%p\t%m ' -exec cat {} \; -printf '\0' \)"""


def seeds(first):
    return pytest.mark.parametrize("seed", range(first, first + int(os.environ.get("PATH_SEEDS", "4"))))


@pytest.fixture(scope="module")
def laptop(gpl):
    with project_lab(gpl, "user", "restricted") as lab:
        yield lab["laptop"].execute


@pytest.fixture(scope="module")
def member(gpl, tmp_path_factory):
    with system_member(gpl, tmp_path_factory.mktemp("system")) as execute:
        yield execute


def files(sh):
    return dict(entry.split("\t", 1) for entry in sh(f"cd {sh.top}/..; {LIST_FILES}").split("\0") if entry)


def without_second_name(flag):
    """--data DIR/NAME also gives the job NAME, which a listing would show."""
    path = flag.removeprefix("--data ")
    return f"{flag}={path}" if "/" in path.removeprefix("./") else flag


def compare(execute, seed, where, can_mount=True):
    sh = Shell(execute)
    case, parent = Case(seed, sh.top, names_the_project=where != "--local"), os.path.dirname(sh.top)
    print(f"{case.setup}\n\ncd {shlex.quote(case.directory)}\n{case.script(str)}\n")
    sh.create(f"{case.setup}\ncp -a {parent} {parent}.original", case.directory)
    before = files(sh)
    home = sh.run(case.script(lambda command: f"sh -ec {shlex.quote(command)}"), check=False)
    assert home.returncode in (0, 3), home.stdout
    expected = {**files(sh), "exit code": home.returncode, "output": home.stdout}
    flags = collections.defaultdict(list)  # of each command
    while True:
        sh(f"cd; rm -rf {parent}; cp -a {parent}.original {parent}")
        done = sh.run(case.script(lambda command: job(command, " ".join([where, *flags[command]]))), check=False)
        print(f"$ gpl run {where} {list(flags.values())}\n{done.stderr}")
        actual = {**files(sh), "exit code": done.returncode, "output": done.stdout}
        if done.returncode != 125:
            break
        remedies = hinted_flags(done.stderr)
        if remedies == ["--no-same-path"]:  # The machine has declined the job.
            assert not can_mount and case.uses_absolute_paths and files(sh) == before
            return
        given = flags[case.last_started(done.stderr)]
        assert remedies and not set(map(without_second_name, remedies)) & set(given), "it has no remedy that works"
        given += map(without_second_name, remedies)
    # gpl deletes no file that it could not restore. The first command may have appended to it.
    kept = {path: actual[path] for path in before.keys() & actual.keys() - expected.keys()
            if case.may_be_withheld(path) and actual[path].replace("more\n", "") == before[path]}
    # A withheld file that the job has replaced is moved aside.
    for path in actual:
        if (original := re.sub(r"\.gpl-L?\d+-local$", "", path)) != path and case.may_be_withheld(original):
            kept[path] = before[original]
    assert actual == {**expected, **kept}


@seeds(1000)
def test_another_login(laptop, seed):
    compare(laptop, seed, "--on user")


@seeds(2002)
def test_without_user_namespaces(laptop, seed):
    compare(laptop, seed, "--on restricted", can_mount=False)


@seeds(3000)
def test_a_local_run(laptop, seed):
    compare(laptop, seed, "--local")


@seeds(4001)
def test_the_system_worker(member, seed):
    compare(member, seed, "")
