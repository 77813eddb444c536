"""A generated command gives the same output, exit code and files through gpl as at home.

Only hints about files are followed. Variables, standard input and background work must need none.
PATH_SEEDS is the number of seeds for each kind of worker.
"""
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


def download(sh, stderr):
    """Runs each `gpl get` that the messages suggest, including those of `gpl get` itself."""
    messages, followed = [stderr], set()
    for message in messages:
        for quoted, bare in re.findall(r"'(gpl get .*?)'(?=[.,]|$| [a-z])|(gpl get .*)", message, re.MULTILINE):
            if (command := quoted or bare) not in followed:
                followed.add(command)
                messages.append(sh.run(command, check=False).stderr)
                print(f"$ {command}\n{messages[-1]}")


def compare(execute, seed, where, can_mount=True):
    sh = Shell(execute)
    case, parent = Case(seed, sh.top), os.path.dirname(sh.top)
    print(f"{case.setup}\n\ncd {shlex.quote(case.directory)}\n{case.caller('COMMAND')}\n{case.command}\n")
    sh.create(f"{case.setup}\ncp -a {parent} {parent}.original", case.directory)
    before = files(sh)
    home = sh.run(case.caller(f"sh -ec {shlex.quote(case.command)}"), check=False)
    assert home.returncode in (0, 3), home.stdout
    # A download never deletes a file.
    expected = {**before, **files(sh), "exit code": home.returncode, "output": home.stdout}
    flags = []
    while True:
        sh(f"cd; rm -rf {parent}; cp -a {parent}.original {parent}")
        done = sh.run(case.caller(job(case.command, " ".join([where, *flags]))), check=False)
        print(f"$ gpl run {where} {' '.join(flags)}\n{done.stderr}")
        hints = hinted_flags(done.stderr)
        assert not set(hints) & set(flags), "a hint repeats a flag"
        assert case.uses_absolute_paths or "--same-path" not in hints
        download(sh, done.stderr)
        actual = {**files(sh), "exit code": done.returncode, "output": done.stdout}
        if actual == expected or not hints:
            break
        if "--same-path" in hints and not can_mount:
            return
        if "--same-path" in hints:
            # The hints after the job's end may concern files that it wrote into the real project.
            hints = hinted_flags("".join(done.stderr.partition("add --same-path")[:2]))
        flags += hints
    assert actual == expected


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
