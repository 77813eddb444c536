"""A job starts in its subdirectory of a copy of the project. The tests submit from project/exp."""
import json

import pytest
from conftest import eventually
from locked_projects import FAKE_UV, PROJECT, write_files
from project_lab import Shell, hinted_flags, job, project_lab
from pythons import MINOR

everywhere = pytest.mark.parametrize("where", ["", "--local"], ids=["cluster", "local"])


@pytest.fixture(scope="module")
def lab(gpl):
    with project_lab(gpl, "user", "restricted") as lab:
        for machine in lab.values():
            write_files(machine.bin, {"uv": FAKE_UV}, 0o755)
        yield lab


@pytest.fixture
def sh(lab):
    return Shell(lab["laptop"].execute).create()


def is_withheld(sh, path, options=""):
    done = sh.run(job(f"cat {path}", options), check=False)
    return (done.returncode, done.stdout) == (125, "") and f"read '{path}'" in done.stderr


@everywhere
def test_the_project_has_its_name_its_files_and_empty_parents(sh, where):
    sh("mkdir ../empty; touch ../untracked ../ignored.bin ../../neighbour; ln -s ../config link; put ../config two")
    first = sh.run(job("basename $PWD; cat link; ls ..; ls -A ../..; ls -A ../../.. | wc -l", where))
    assert first.stdout.split() == ["exp", "two", "config", "empty", "exp", "ignored.bin", "untracked", "project", "1"]


@pytest.mark.parametrize("marker", ["touch .gpl.toml", "put pyproject.toml '[tool.gpl]'"])
def test_without_git_a_project_file_marks_the_top(sh, marker):
    sh("rm -rf ../.git; put ../a.bin ignored")
    assert sh(job("ls ..")) == "exp"
    sh(f"cd ..; {marker}")
    assert sh(job("cat ../config")) == "one" and is_withheld(sh, "../a.bin")


def test_a_home_directory_is_not_a_project(sh):
    assert sh(f"git rm -q ../.gitignore; (cd ..; commit); HOME={sh.top} " + job("ls ..")) == "exp"


@pytest.mark.parametrize("excess", ["head -c 101M /dev/zero > large", "seq 5001 | xargs touch"], ids=["bytes", "files"])
def test_over_the_budget_only_the_files_that_git_needs_are_sent(sh, excess):
    sh(f"cd ..; put edited old; mkdir bulk; (cd bulk; {excess}); commit; put edited new; touch exp/a.bin")
    view = "git status --porcelain; git diff; cat ../edited"
    assert sh(job(f"touch b.bin; {view}")) == sh(view) and is_withheld(sh, "../config")
    assert sh(job("cat ../config", "--data ../config")) == "one"
    assert sh("put ../.gplignore '!/config'; " + job("cat ../config")) == "one"


@pytest.mark.parametrize("command", [
    "gpl run --no-project-files -- cat ../config",
    "put ../.gpl.toml 'no_project_files = true'; gpl run -- cat ../config",
    """put job.toml 'no_project_files = true\ncommand = ["cat", "../config"]'; gpl run job.toml""",
    "cp -a $XDG_CONFIG_HOME ../../config; XDG_CONFIG_HOME=$(realpath ../../config)\n"
    "put $XDG_CONFIG_HOME/gpl/gpl.toml 'no_project_files = true'; gpl run -- cat ../config",
], ids=["flag", "project file", "job file", "gpl.toml"])
def test_the_other_files_can_be_turned_off(sh, command):
    assert hinted_flags(sh.run(command, check=False).stderr) == ["--data ../config"]


def test_ignore_files_above_and_git_filters_withhold_files(sh):
    sh.write({"../.gitattributes": "keys filter=git-crypt\nmodel filter=lfs\nnotes filter=nbstripout"})
    sh("cd ..; put .gplignore private; touch private exp/private\n"
       "for f in keys model notes; do put $f $f; done; commit")
    assert sh(job("ls; ls ..; cat ../model ../notes")).split() == \
        "input config exp keys model notes model notes".split()
    assert is_withheld(sh, "../keys")


def test_the_other_files_cause_no_overlay(sh):
    sh("cd ..; touch $(seq 300); truncate -s 9M large; commit")
    view = "test -e ../large; stat -c %d ."
    assert sh(job(view, "--on user")) == sh(view)


@everywhere
def test_real_git_works_in_a_subdirectory(sh, where):
    script = """test ! -e .git; echo two > ../config; git status -s; git checkout -q ../config
                cat "$(git rev-parse --show-toplevel)/config" """
    assert sh(job(script, where)) == sh(script)


@everywhere
@pytest.mark.parametrize("absolute", [False, True], ids=["relative", "absolute"])
def test_options_name_paths_elsewhere_in_the_project(sh, where, absolute):
    top = sh.top if absolute else ".."
    sh("put ../a.bin a; put ../data/b.bin b; put ../results/old.bin old")
    options = f"{where} --json --stage {top}/a.bin --data {top}/data={top}/data --out {top}/results"
    done = sh.run(job("cat ../a.bin ../data/b.bin > ../results/both", options))
    assert sh("cat ../results/both") == "a\nb"
    assert '"../results/both"' in done.stdout and "gpl-parent" not in done.stdout + done.stderr
    assert sh(job("cat data/b.bin", f"{where} --data {top}/data")) == "b"


def test_outside_the_project_stage_takes_only_a_relative_path(sh):
    assert sh("put ../../other two; " + job("cat ../../other", "--stage ../../other")) == "two"
    done = sh.run(job("true", "--stage $(realpath ../../other)"), check=False)
    assert done.returncode != 0 and "outside" in done.stderr


@pytest.mark.parametrize("option, path", [("--stage ../set", "../set"), ("--data ../set", "set")])
def test_a_linked_data_set_arrives_with_the_targets_of_its_links(sh, option, path):
    sh("""cd ../..; put blobs/a a; put images/b b; mkdir snapshot
          ln -s ../blobs/a $PWD/images snapshot; ln -s $PWD/snapshot project/set""")
    assert sh(job(f"cat {path}/a {path}/images/b", option)) == "a\nb"


@everywhere
def test_a_job_from_an_empty_directory_keeps_what_it_writes_above(lab, where):
    sh = Shell(lab["laptop"].execute)
    done = sh.run(job("echo kept > ../x", where), check=False)
    assert done.returncode == 125 and "left out ../x" in done.stderr
    assert [file["path"] for file in json.loads(sh(f"gpl ls {where} --json last"))["files"]] == ["../x"]
    assert sh(f"gpl get -q {where} last ../x; cat ../x") == "kept"


@pytest.mark.parametrize("kind, name", [("--array 1-2", "$GPL_TASK_ID"), ("--nodes 2", "$GPL_PEER")])
def test_each_task_and_node_has_the_project(sh, kind, name):
    sh(job(f"mkdir ../out; cp ../config ../out/{name}", f"{kind} --out ../out"))
    assert sh("cat ../out/*") == "one\none"


def test_a_grid_keeps_the_files_of_each_task_apart(sh):
    sh(job("echo $(cat ../config) {n} > ../result", "--grid n=1,2 --out ../result"))
    assert sh("test ! -e ../result; find . -name result -exec cat {} + | sort") == "one 1\none 2"


def test_a_batch_script_and_its_steps_start_in_the_subdirectory(sh):
    sh.write({"a.sbatch": "#!/bin/sh\n#SBATCH -n 1\nsrun cat ../config; cd $SLURM_SUBMIT_DIR; cat input ../config"})
    assert sh.finish("gpl submit a.sbatch").stdout.split() == ["one", "input", "one"]


def test_a_service_and_exec_start_in_the_subdirectory(sh):
    sh(job("cat ../config; exec python3 -m http.server --bind 127.0.0.1 $PORT", "--name web", "serve"))
    try:
        eventually(lambda: "one" in sh("gpl logs web").split())
        assert sh("gpl exec web -- cat input ../config") == "input\none"
    finally:
        sh("gpl cancel web")


def test_a_warm_interpreter_sees_an_edit_above(sh):
    sh.write({"calls.py": "import os\ndef read(): return os.getpid(), open('../config').read()"})
    call = "gpl call --on user calls.py:read"
    first, second, edited = map(json.loads, sh(f"{call}; {call}; put ../config two; {call}").splitlines())
    assert first == second == [first[0], "one\n"] and edited == [first[0], "two\n"]


def test_a_rerun_gets_the_current_or_the_original_project(sh):
    number = sh("put ../a.bin a; " + job("cat ../config ../a.bin", "--stage ../a.bin", "submit"))
    sh("put ../config two; put ../a.bin b")
    assert sh.finish(f"gpl rerun {number}").stdout == "two\nb\n"
    assert sh.finish(f"gpl rerun --as-it-was {number}").stdout == "one\na\n"


def test_a_job_uses_a_file_that_another_wrote_above(sh):
    number = sh(job("echo made > ../x", "--on user", "submit"))
    assert sh(job("cat x", f"--on restricted --data {number}:../x")) == "made"
    assert sh(job("cat ../y", f"--data {number}:{sh.top}/x=../y")) == "made"


@pytest.mark.parametrize("path", ["../ckpt", "$(realpath ../ckpt)"], ids=["relative", "absolute"])
def test_a_checkpoint_above_is_restored(sh, path):
    sh("put ../ckpt/old.bin old")
    sh(job("echo step >> ../ckpt/steps; test $(wc -l < ../ckpt/steps) -gt 1",
           f"--on user --retries 1 --out '' --checkpoint {path}"))
    sh.finish("gpl rerun --resume --on restricted last")
    assert sh("gpl get -q last; wc -l < ../ckpt/steps; find .. -name '.gpl-*'") == "3"


@pytest.mark.parametrize("environment", ["../.venv", "../uv.lock", "$(realpath ../uv.lock)"])
def test_a_package_of_the_project_is_imported_from_its_place_in_the_copy(sh, environment):
    sh.write({f"../{name}": text for name, text in PROJECT.items()})
    sh("cd ..; put .gitignore .venv; commit; touch src/untracked.py")
    if environment == "../.venv":
        sh("cd ..; /usr/bin/python3 -m venv --without-pip .venv\n"
           f"put .venv/lib/python{MINOR}/site-packages/__editable__.project-1.pth $PWD/src")
    code = "import os, untracked; print(os.path.relpath(os.path.realpath(untracked.__file__)))"
    assert sh(f"gpl run --environment {environment} -- python3 -c '{code}'") == "../src/untracked.py"


@pytest.mark.parametrize("path, given", [
    ("../data/a.bin", ""), ("../data/a.bin", "--data ../data/b.bin"), ("my größe.bin", ""), ("../a=b:c.bin", ""),
    ("../config", "--no-project-files")])
def test_the_remedy_works_and_repeats_no_flag(sh, path, given):
    sh(f"put ../data/b.bin other; put '{path}' one")
    failed = sh.run(job(f"cat '{path}'", given), check=False)
    [flag] = hinted_flags(failed.stderr)
    assert failed.returncode == 125 and f"read '{path}'" in failed.stderr and flag != given
    assert sh(job(f"cat '{path}'", f"{given} {flag}")) == "one"


def test_an_empty_directory_still_exists_for_jobs_once_it_has_their_results(sh):
    sh("mkdir ../results")
    for name in "first", "second":
        assert sh(job(f"echo {name} > ../results/{name}") + f"; gpl get last; cat ../results/{name}") == name


@everywhere
def test_out_matches_behind_a_link_to_a_sibling_and_back_in_the_current_directory(sh, where):
    sh("put ../results/.keep ''; ln -s ../results out; (cd ..; commit)")
    sh(job("echo a > out/a; echo b > b.pt; echo c > ../c.pt", f"{where} --out out --out '../**/*.pt'"))
    assert sh("cat ../results/a b.pt ../c.pt").split() == ["a", "b", "c"]


def test_a_module_of_a_parent_directory_finds_the_files_beside_it_in_a_call(sh):
    sh.write({"../near.py": "import pathlib\ndef read(): return pathlib.Path(__file__).with_name('config').read_text()",
              "main.py": "import sys, gpulayer\nif __name__ == '__main__':\n    sys.path.insert(0, '..')\n"
                         "    import near\n    print(gpulayer.function(near.read).remote())"})
    assert sh("PYTHONPATH=$(gpl python --path) python3 main.py") == "one"


def test_a_package_at_the_top_brings_no_decrypted_file_from_a_large_project(sh):
    sh("cd ..; put secret plain; put .gitattributes 'secret filter=crypt'; head -c 101M /dev/zero > large; commit")
    assert sh(job("cat ../config", "--env PYTHONPATH=..")) == "one"
    assert is_withheld(sh, "../secret", "--env PYTHONPATH=..")


@pytest.mark.parametrize("directives", ["-o ../logs/out", "--chdir=.. -o logs/out"])
def test_directives_reach_the_copy_on_a_machine_without_the_project(sh, directives):
    sh.write({"a.sbatch": f"#!/bin/sh\n#SBATCH {directives}\necho logged"})
    assert sh("gpl run a.sbatch >&2; gpl get last; cat ../logs/out") == "logged"


def test_a_notification_has_the_same_path_too(sh):
    number = int(sh(job("true", f"--same-path --notify 'cat {sh.top}/config'", "submit")))
    assert sh(f"gpl wait -q {number}; gpl wait -q {number + 1}; gpl logs {number + 1}") == "one"
