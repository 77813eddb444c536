"""scripts/lint with the real linters, in a small repository whose first commit is the base."""
import functools
import os
import pathlib
import shutil
import subprocess

import pytest

ROOT = pathlib.Path(__file__).resolve().parents[2]
COPIED = ["scripts/check", "scripts/lint", "scripts/clang_tidy.py", "scripts/toolchain", "scripts/conda_environment.sh",
          ".clang-format", ".clang-tidy", ".flake8", ".mypy.ini", ".shellcheckrc", "eslint.config.mjs", ".gitignore",
          "CMakePresets.json"]
PROJECT = """cmake_minimum_required(VERSION 4.4)
project(sample CXX)
set(CMAKE_CXX_SCAN_FOR_MODULES OFF)
set(CMAKE_EXPORT_COMPILE_COMMANDS ON)
file(GLOB_RECURSE sources src/*.cc tests/*.cc)
add_library(sample ${sources})
target_include_directories(sample PRIVATE src)
"""
CHECK = "[bugprone-integer-division"


def clean(name):
    return f"inline double {name}(int value) {{ return value / 2.0; }}\n"


def faulty(name):
    return f"inline double {name}(int value) {{ return 1.5 * (value / 2); }}\n"


def summary(cxx=0, cached=0, python=0, javascript=0):
    return (f"lint: {cxx} C++ files ({cached} cached), {python} Python files, 0 shell scripts, "
            f"{javascript} JavaScript files\n")


@functools.cache
def path_with_tools():
    """Each test has an empty cache, into which the tools would be installed again."""
    return subprocess.check_output([ROOT / "scripts/toolchain", "gcc", "cmake", "web-linters"], text=True).rstrip("\n")


class Repository:
    def __init__(self, path, cache):
        self.path = path
        self.env = dict(os.environ, XDG_CACHE_HOME=str(cache), GIT_CONFIG_GLOBAL="/dev/null", PATH=path_with_tools())

    def write(self, name, text):
        (self.path / name).parent.mkdir(parents=True, exist_ok=True)
        (self.path / name).write_text(text)

    def git(self, *arguments):
        subprocess.run(["git", "-c", "user.name=t", "-c", "user.email=t@example.org", *arguments], cwd=self.path,
                       env=self.env, check=True, capture_output=True)

    def commit(self):
        self.git("add", "-A")
        self.git("commit", "--allow-empty", "-m", "Change")

    def lint(self, base="base", *options):
        result = subprocess.run([self.path / "scripts/lint", "--base", base, *options], env=self.env, text=True,
                                stdout=subprocess.PIPE, stderr=subprocess.STDOUT, check=False)
        return result.returncode, result.stdout


@pytest.fixture
def repository(tmp_path):
    """Every old file has a finding."""
    repository = Repository(tmp_path / "clone", tmp_path / "cache")
    (repository.path / "scripts").mkdir(parents=True)
    for name in COPIED:
        shutil.copy(ROOT / name, repository.path / name)
    repository.write("CMakeLists.txt", PROJECT)
    repository.write("src/old.h", "#pragma once\n" + faulty("old_header") + "inline int load(int* p) { return *p; }\n")
    repository.write("src/old.cc", faulty("old_source"))
    repository.write("tests/old_test.cc", faulty("old_test"))
    repository.write("old.py", "import os\n")
    repository.git("init")
    repository.commit()
    repository.git("tag", "base")
    return repository


@pytest.mark.parametrize("name, text, finding", [
    ("src/new.cc", faulty("half"), CHECK),
    ("src/included_by_nothing.h", faulty("half"), CHECK),
    ("tests/new_test.cc", faulty("half"), CHECK),
    ("src/old.cc", faulty("old_source") + "// changed\n", CHECK),
    ("src/old.h", faulty("changed"), CHECK),
    ("src/broken.cc", "int broken() { return undeclared; }\n", "[clang-diagnostic-error"),
    ("tests/test_new.py", "import sys\n", "F401"),
    ("src/new.pyi", "def function() -> Undefined: ...\n", "[name-defined]"),
    ("src/spaced.pyi", "value:  int \n", "W291"),
    ("scripts/untyped", "#!/usr/bin/python3\ndef function(value):\n    return value\n", "[no-untyped-def]"),
    ("scripts/unquoted", "#!/usr/bin/env bash\nrm $1\n", "[SC2086]"),
])
def test_a_finding_is_reported_however_many_commits_ago_it_was_added(repository, name, text, finding):
    repository.write(name, text)
    repository.commit()
    repository.commit()
    status, output = repository.lint()
    assert status == 1
    assert any(line.startswith(f"{name}:") and finding in line for line in output.splitlines()), output


@pytest.mark.parametrize("text, findings", [
    ("export const untyped = (value) => value;\n", ["TS7006"]),
    ('document.body.innerHTML = "";\neval("");\n', ["no-restricted-properties", "no-eval"]),
    ('debugger;\nsetTimeout("undeclared()", 1);\nundeclared();\n', ["no-debugger", "no-implied-eval", "TS2304"]),
])
def test_a_finding_in_javascript_is_reported(repository, text, findings):
    repository.write("src/new.js", text)
    status, output = repository.lint()
    assert status == 1 and all(finding in output for finding in findings), output


def test_typed_javascript_is_accepted(repository):
    repository.write("src/new.js", "/** @param {number} value */\nexport const half = (value) => value / 2;\n")
    assert repository.lint() == (0, summary(javascript=1))


def test_the_syntax_of_current_browsers_is_accepted(repository):
    repository.write("src/new.js", "export class Last {\n  #values = [1];\n"
                                   "  get = () => this.#values.toSorted().at(-1)?.toFixed() ?? null;\n}\n")
    assert repository.lint() == (0, summary(javascript=1))


def test_exempt_files_are_not_reported(repository):
    repository.write("src/new.cc", '#include "old.h"\n' + clean("half"))
    repository.write("tests/old_test.cc", faulty("changed"))
    repository.write("old.py", "import os\nimport sys\n")
    repository.write("tests/test_untyped.py", "def test(value):\n    assert value\n")
    assert repository.lint() == (0, summary(cxx=1, python=1))


@pytest.mark.parametrize("name", ["src/new.cc", "src/new.h"])
@pytest.mark.parametrize("others", [0, 1], ids=["alone", "in a batch"])
def test_only_the_new_lines_of_a_released_file_are_linted(repository, name, others):
    repository.write(name, faulty("released"))
    repository.commit()
    assert repository.lint("base", "--since=HEAD") == (0, summary())
    if others:
        repository.write("src/a.cc", clean("a") + clean("b"))
    repository.write(name, clean("before") + faulty("released"))
    assert repository.lint("base", "--since=HEAD") == (0, summary(cxx=1 + others))
    repository.write(name, clean("before") + faulty("released") + faulty("after"))
    status, output = repository.lint("base", "--since=HEAD")
    assert status == 1 and output.startswith(f"{name}:3:") and output.count(CHECK) == 1


def test_a_finding_on_an_old_line_counts_if_a_new_line_causes_it(repository):
    source = "int read(int* value) {{\n{}  return *value;\n}}\n"
    repository.write("src/new.cc", source.format(""))
    repository.commit()
    repository.write("src/new.cc", source.format("  value = nullptr;\n"))
    status, output = repository.lint("base", "--since=HEAD")
    assert status == 1 and output.startswith("src/new.cc:3:") and "NullDereference" in output


def test_a_deletion_is_linted(repository):
    source = "int read() {{\n  int* value = nullptr;\n{}  return *value;\n}}\n"
    repository.write("src/new.cc", source.format("  if (!value) return 0;\n"))
    repository.commit()
    repository.write("src/new.cc", source.format(""))
    status, output = repository.lint("base", "--since=HEAD")
    assert status == 1 and "NullDereference" in output


def test_only_new_lines_are_formatted(repository):
    repository.write("src/a b.cc", "int  released;\n")
    repository.commit()
    repository.write("src/a b.cc", "int  released;\n\nint  edited;\n")
    repository.write("tests/new_test.cc", "int  untracked;\n")
    status, output = repository.lint("base", "--since=HEAD")
    assert status == 1 and "src/a b.cc: the formatting" in output and "tests/new_test.cc: the formatting" in output
    assert repository.lint("base", "--since=HEAD", "--format") == (0, "")
    assert (repository.path / "src/a b.cc").read_text() == "int  released;\n\nint edited;\n"
    assert repository.lint("base", "--since=HEAD") == (0, summary(cxx=2))


def test_a_moved_file_is_exempt_until_more_than_its_includes_change(repository):
    (repository.path / "src/moved").mkdir()
    repository.git("mv", "src/old.h", "src/old.cc", "src/moved")
    source = '#include "moved/old.h"\n' + faulty("old_source")
    repository.write("src/moved/old.cc", source)
    repository.commit()
    assert repository.lint() == (0, summary())
    repository.write("src/moved/old.cc", source + "// changed\n")
    status, output = repository.lint()
    assert status == 1 and output.startswith("src/moved/old.cc:2:")


def test_an_error_that_new_code_causes_in_an_exempt_header_is_reported(repository):
    repository.write("src/a.cc", clean("a"))
    repository.write("src/b.cc", '#include "old.h"\nint crash() { return load(nullptr); }\n')
    status, output = repository.lint()
    assert status == 1 and "[clang-analyzer-core.NullDereference" in output


def test_only_the_clean_files_of_a_batch_are_cached(repository):
    for name, text in ("a", clean("a")), ("b", "\n" + faulty("b")), ("c", clean("c")):
        repository.write(f"src/{name}.cc", text)
    for cached in 0, 2:
        status, output = repository.lint()
        assert status == 1 and output.startswith("src/b.cc:2:") and f"3 C++ files ({cached} cached)" in output


def test_files_that_do_not_compile_together_are_linted_alone(repository):
    repository.write("src/a.cc", clean("same"))
    repository.write("src/b.cc", faulty("same"))
    status, output = repository.lint()
    assert status == 1 and CHECK in output and "redefinition" not in output


def test_a_clash_of_two_names_does_not_split_the_rest_of_the_batch(repository, tmp_path):
    wrapper, calls = tmp_path / "bin/clang-tidy-22", tmp_path / "calls"
    wrapper.parent.mkdir()
    wrapper.write_text(f'#!/bin/sh\necho "$1" >>{calls}\nexec {shutil.which(wrapper.name)} "$@"\n')
    wrapper.chmod(0o755)
    repository.env["PATH"] = f"{wrapper.parent}:{repository.env['PATH']}"
    for number in range(10):
        repository.write(f"src/new{number}.cc", clean(f"name{number % 9}"))
    assert repository.lint() == (0, summary(cxx=10))
    assert calls.read_text().count("--quiet") == 3  # All ten, the one with the error, and the other nine.


def test_an_edit_of_a_header_does_not_lint_the_files_that_include_it(repository):
    repository.write("src/new.h", clean("first"))
    repository.write("src/new.cc", '#include "new.h"\n' + clean("half"))
    assert repository.lint() == (0, summary(cxx=2))
    repository.write("src/new.h", faulty("first"))
    status, output = repository.lint()
    assert status == 1 and output.startswith("src/new.h:1:") and output.endswith(summary(cxx=2, cached=1))


@pytest.mark.parametrize("name, addition", [
    (".clang-tidy", "FormatStyle: none\n"),
    ("CMakeLists.txt", "target_compile_definitions(sample PRIVATE FLAG)\n"),
])
def test_the_cache_notices_a_change_of_configuration_or_flags(repository, name, addition):
    repository.write("src/new.cc", clean("half"))
    assert repository.lint()[0] == 0
    repository.write(name, (repository.path / name).read_text() + addition)
    assert repository.lint() == (0, summary(cxx=1))


def test_the_cache_serves_another_clone(repository, tmp_path):
    repository.write("src/new.cc", clean("half"))
    repository.commit()
    assert repository.lint()[0] == 0
    repository.git("clone", ".", tmp_path / "other")
    repository.path = tmp_path / "other"
    assert repository.lint() == (0, summary(cxx=1, cached=1))


def test_a_missing_base_commit_is_explained(repository):
    status, output = repository.lint("21ac9a7")
    assert status == 2 and "commit 21ac9a7 is not in this clone" in output and "git fetch --unshallow" in output


@pytest.mark.parametrize("script, status", [("lint", 2), ("check", 1)])
def test_missing_history_is_explained(repository, script, status):
    shutil.rmtree(repository.path / ".git")
    result = subprocess.run([repository.path / "scripts" / script], capture_output=True, text=True, check=False)
    assert result.returncode == status and "has no git history" in result.stdout + result.stderr
