"""Downloads leave git repositories alone, and say what they replace."""
import re
import shlex

import pytest
from members import ok, refused
from test_following import Job, arrives, finish, following, lab, node  # noqa: F401

COMMIT = "git -c user.name=u -c user.email=u@example.org commit -q --allow-empty -m"
HOOK = "install -D /dev/null .git/hooks/pre-commit"


@pytest.fixture
def home(request):
    return request.getfixturevalue("node")


def sh(home, script):
    return home.place.bash("set -e; " + script, check=True).stdout.decode().strip()


def messages(home, *words):
    done = home(*words)
    assert done.returncode == 0, done.stderr
    return done.stderr.decode()


def take_advice(home, text):
    [command] = re.findall(r"run: gpl (get .*)", text)
    words = shlex.split(command)
    ok(home, *words)
    return home.place.work / words[words.index("--into") + 1]


@pytest.mark.parametrize("where", [[], ["--local"]])
def test_an_existing_repository_stays_and_the_advice_fetches_the_jobs(home, where):
    sh(home, f"git init -q; {COMMIT} mine; sleep 0.02")
    text = messages(home, "run", *where, "--no-git", "--out", ".", "--", "sh", "-c",
                    f"git init -q; {COMMIT} theirs; touch result")
    assert "left out .git," in messages(home, "get", *where, "--force", "--in-place", "last", "**")
    assert sh(home, "git log --format=%s; ls") == "mine\nresult"
    assert sh(home, f"git -C '{take_advice(home, text)}' log --format=%s") == "theirs"


def test_only_a_typed_pattern_installs_a_hook(home):
    hook = home.place.work / ".git/hooks/pre-commit"
    sh(home, """git init -q; printf 'no_git = true\nout = [".git"]\n' > .gpl.toml""")
    for words in (["run", "--", "sh", "-c", HOOK], ["attach", "last"], ["get", "last"]):
        assert "left out" in messages(home, *words) and not hook.exists()
    ok(home, "run", "--out", ".git", "--", "sh", "-c", HOOK)
    assert hook.exists()


def test_files_that_the_configuration_names_are_protected(home):
    sh(home, "git init -q; git config core.hooksPath tools; git config include.path ../shared")
    ok(home, "run", "--out", ".", "--", "sh", "-c", "mkdir tools; touch tools/pre-commit shared result")
    assert sh(home, "ls") == "result"
    ok(home, "get", "last", "tools")
    assert sh(home, "ls tools") == "pre-commit"


def test_new_repositories_work_without_their_programs(home):
    script = (f"git init -q empty; git init -q a; cd a; {COMMIT} one; git branch config; git clone -q . ../b; "
              f"git clone -q --bare . ../bare; git config alias.x '!true'; {HOOK}; "
              "git -C ../b -c protocol.file.allow=always submodule -q add $PWD inner")
    text = messages(home, "run", "--grid", "n=1", "--out", ".", "--", "sh", "-ec", script)
    assert "left out a/.git/config and 1 other path" in text
    assert sh(home, "cd 0_n=1; git -C empty status -s; git -C a log --format=%s config; git -C b/inner remote; "
                    "git -C bare remote; test ! -e a/.git/hooks/pre-commit").split() == ["one", "origin", "origin"]
    assert (take_advice(home, text) / "0_n=1/a/.git/hooks/pre-commit").exists()


def test_a_followed_repository_arrives_whole(home):
    job = Job(home, last=f"cd new; {COMMIT} two")
    job.do(f"git init -q new; cd new; {COMMIT} one; touch file")
    with following(home, job.id) as process:
        arrives(job.work / "new/file", b"")
        job.end()
        assert "left out" not in finish(process)
    assert sh(home, "git -C new log --format=%s") == "two\none"


def test_the_output_directory_does_not_lead_into_a_repository(home):
    sh(home, "git init -q; mkdir logs; ln -s ../.git/HEAD logs/0.out; ln -s .git/refs link")
    for directory in ("logs", "link"):
        refused(home, "run", "--array", "0-1", "--output-dir", directory, "--", "true", code=125)
    assert sh(home, "git status >&2; find .git -name '*.out'") == ""


@pytest.mark.parametrize("shape", [("--grid", "seed=1:2"), ("--array", "0-1")])
def test_a_second_array_says_how_to_get_the_first_ones_files_back(home, shape):
    def train(text):
        (home.place.work / "train.sh").write_text(f"echo {text} > m$GPL_TASK_ID")
        return messages(home, "run", *shape, "--out", "m*", "--", "sh", "train.sh")

    assert "replaces" not in train("adam") + train("adam")
    assert [path.read_text() for path in take_advice(home, train("sgd")).rglob("m?")] == ["adam\n"] * 2
    ok(home, "forget", "last")
    assert "cannot be downloaded again" in train("lion")
    assert [path.read_text() for path in home.place.work.rglob("m?.gpl-*")] == ["sgd\n"] * 2
