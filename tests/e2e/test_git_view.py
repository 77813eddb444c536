"""Git gives the same results in a job as at home, also after the job has edited files."""
import pytest
from conftest import make_git
from members import ok


VIEW = """git diff-index --name-only HEAD; git diff --name-only; git describe --always --dirty; git status -s; git diff
git submodule status --recursive"""


@pytest.fixture
def project(run):
    git = make_git(run.work)
    run.bash("mkdir d; for f in a b 'd/ü x' d.txt; do echo text > \"$f\"; done; touch empty; ln -s a link\n"
             "touch -d 2020-01-01 a b", check=True)
    git("add", ".")
    git("commit", "-m", "first")
    return git


def compare(run, edit):
    script = f"{edit}\n{VIEW}"
    in_job = ok(run, "run", "--", "sh", "-ec", script)
    assert in_job == run.bash(script, check=True, text=True).stdout.strip()
    return in_job


def test_a_job_sees_its_own_edits(run, peer, project):
    assert "dirty" not in compare(run, "")
    assert "dirty" not in compare(run, "touch b")
    assert "+same" in compare(run, "echo same > a; echo same > 'd/ü x'; rm b; chmod +x d.txt; echo x > empty")
    run.bash("echo new > new; git add -N new", check=True)
    compare(run, "git checkout -q a b")


def test_a_changed_link_is_seen(run, peer, project):
    assert " M link" in compare(run, "ln -sfn b link")


@pytest.mark.parametrize("where", [[], ["--local"]])
def test_a_job_in_a_subdirectory_sees_its_own_edits(run, peer, project, where):
    project("submodule", "add", str(run.work), "d/lib")
    run.bash("echo '*.log' > .gitignore; mkdir d/e; echo text | tee d/e/f d/g d/-h; ln -s e d/link", check=True)
    project("add", ".")
    project("commit", "-m", "more")
    view = "git describe --always --dirty; git status --porcelain; git diff"
    seen = []
    for edit in ("mkdir logs; touch a.log logs/b.log",
                 f"echo same > g; touch gone; {view}; echo text > g; rm gone",
                 "echo more >> lib/a",
                 "sed -i s/text/same/ ü*; rm -r e; chmod +x ./-h; ln -sfn g link; mkdir new; touch new/x y",
                 "echo text > 'ü x'; rm y; mkdir e; echo back > e/f"):
        script = f"{edit}; {view}"
        seen.append(ok(run, "run", *where, "--", "sh", "-ec", script, cwd=run.work / "d"))
        assert seen[-1] == run.bash(f"cd d; {script}", check=True, text=True).stdout.strip()
    assert ["dirty" in text for text in seen] == [False, True, True, True, True]
    script = f"git checkout -q e/f; git rm -q g; git clean -qfd; ls; {view}"
    in_job = ok(run, "run", *where, "--stage", ".", "--", "sh", "-ec", script, cwd=run.work / "d")
    assert in_job == run.bash(f"cd d; {script}", check=True, text=True).stdout.strip()


@pytest.mark.parametrize("where", [[], ["--local"]])
def test_paths_in_a_subdirectory_are_relative_to_it(run, peer, project, where):
    project("submodule", "add", str(run.work), "d/lib")
    run.bash("mkdir d/e; echo text | tee d/e/f d/g d/a", check=True)
    project("add", ".")
    project("commit", "-m", "more")
    script = """exec 2>&1; echo edit | tee g e/f new
        for path in g a e "$PWD/g" ../a; do git diff --quiet -- "$path"; echo $?; done
        git status -s; git ls-files; git -C e -c a.b=c diff f; (cd e; git status -s .; git rev-parse --show-prefix)
        git show HEAD:./g; git submodule status; git -C lib ls-files; git grep edit; git diff --no-index new a
        git add new; git diff --cached --output=patch; cat patch; git init -q own; touch own/x; git -C own status -s"""
    done = run("run", *where, "--out", "", "--", "sh", "-c", "echo edit > g; /usr/bin/git diff -- g",
               cwd=run.work / "d")
    assert b"+edit" in done.stdout
    in_job = ok(run, "run", *where, "--out", "", "--", "sh", "-c", script, cwd=run.work / "d")
    assert in_job == run.bash(f"cd d; {script}", check=True, text=True).stdout.strip()


def test_a_job_in_a_subdirectory_applies_a_patch(run, project):
    (run.work / "d/patch").write_text("--- a/f\n+++ b/f\n@@ -1 +1 @@\n-old\n+new\n")
    assert ok(run, "run", "--", "sh", "-ec", "echo old > f; git apply patch; cat f", cwd=run.work / "d") == "new"


def test_a_job_in_a_subdirectory_can_link_or_wrap_its_git(run, project):
    script = """mkdir link wrap; ln -s "$(command -v git)" link
        printf '#!/bin/sh\nexec "%s" "$@"' "$(command -v git)" > wrap/git; chmod +x wrap/git
        for own in link wrap; do PATH=$PWD/$own:$PATH git rev-parse --show-prefix; done"""
    assert ok(run, "run", "--", "sh", "-ec", script, cwd=run.work / "d") == "d/\nd/"


def test_file_lists_in_a_subdirectory_are_complete_and_current(run, project):
    script = """exec 2>&1; mkdir out; touch $(seq -f out/%g 120); git status -s; git status -s -uall
        mv out/1 out/new; git ls-files -o --exclude-standard; echo edit > ü*; git ls-files -m :/; git ls-files -d .."""
    in_job = ok(run, "run", "--out", "", "--", "bash", "-c", script, cwd=run.work / "d")
    assert in_job == run.bash(f"cd d; {script}", check=True, text=True).stdout.strip()


def test_a_function_in_a_subdirectory_lists_its_own_files(run, peer, project):
    (run.work / "d/main.py").write_text("import gpulayer, subprocess\n"
                                        "@gpulayer.function\n"
                                        "def prefix(): return subprocess.getoutput('git rev-parse --show-prefix')\n"
                                        "if __name__ == '__main__':\n"
                                        "    print(*[prefix.submit().result() for _ in range(3)])\n")
    done = run.bash("cd d; PYTHONPATH=$(gpl python --path) /usr/bin/python3 main.py", text=True)
    assert done.stdout == "d/ d/ d/\n", done.stderr


def test_files_that_were_not_staged_or_are_converted_stay_clean(run, project):
    project("config", "core.autocrlf", "true")
    run.bash("echo b > .gplignore; rm a; git checkout a", check=True)
    assert "dirty" not in compare(run, "")


def test_a_large_file_is_compared_by_hash(run, project):
    (run.work / "large [1]").write_text("line\n" * 300_000)
    project("add", ".")
    project("commit", "-m", "large")
    diff = ok(run, "run", "--", "sh", "-c", "echo more | tee -a a large* > /dev/null; git diff")
    assert "+more" in diff and "Binary files a/large [1]" in diff


@pytest.mark.parametrize("state", ["true", "git checkout -q --detach", "git tag v1; git checkout -q HEAD~1"])
def test_submodules_are_initialized_and_described(run, project, state):
    project("commit", "--allow-empty", "-m", "second")
    project("submodule", "add", str(run.work), "lib")
    project("commit", "-m", "lib")
    run.bash(f"cd lib; {state}", check=True)
    compare(run, "")
    assert "-dirty" in compare(run, "echo more >> lib/a")
