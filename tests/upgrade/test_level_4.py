"""The combinations that gpl 0.4.0 permits, beside the real binary of gpl 0.3.0."""
import pytest
from conftest import eventually
from test_rolling import RELEASES, cluster_of, install, level_of, ok, old, state_of, upgrade  # noqa: F401

SWEEP = ["submit", "--nodes", "2", "--array", "0-1", "--out", "r*", "--", "sh", "-c", "touch r$GPL_TASK_ID$RANK"]


@pytest.fixture
def release():
    return RELEASES[2]


def test_an_array_of_gangs_needs_new_peers(gpl, old):  # noqa: F811
    with cluster_of(gpl, [old] * 2) as (first, second):
        upgrade(first, gpl)
        eventually(lambda: b"Upgrade gpl on lab2" in first(*SWEEP).stderr)
        upgrade(second, gpl)
        eventually(lambda: level_of(first) > 4)
        ok(first, "wait", ok(first, *SWEEP).strip())


def test_an_optional_placeholder_never_reaches_an_old_keeper(gpl, old):  # noqa: F811
    grid = ["run", "--grid", "v=a,", "--", "echo", "{v?}", "end"]
    with cluster_of(gpl, [old] * 2) as (first, second):
        upgrade(first, gpl)
        eventually(lambda: b"Upgrade gpl on lab2" in first(*grid).stderr)
        install(second, gpl)
        assert b"does not know {NAME?}" in second(*grid).stderr
        upgrade(second, gpl)
        eventually(lambda: level_of(first) > 4)
        assert "{v?}" not in ok(first, *grid)


def test_an_old_client_waits_for_an_array_of_gangs_but_cannot_attach(gpl, old):  # noqa: F811
    with cluster_of(gpl, [gpl] * 2) as (first, _):
        job = ok(first, *SWEEP).strip()
        install(first, old)
        ok(first, "wait", job)
        assert state_of(first, job) == "ended"
        attached = first("attach", job)
        assert attached.returncode != 0 and b"Upgrade this client" in attached.stderr


def test_a_job_from_a_subdirectory_gets_its_project_after_the_upgrade(gpl, old):  # noqa: F811
    with cluster_of(gpl, [old] * 2) as (first, second):
        first.bash("mkdir src; echo above > config; echo here > src/input; git init -q; git add .", check=True)

        def run(*words):
            return first("run", "--on", "lab2", *words, cwd=first.work / "src", text=True)
        upgrade(first, gpl)
        done = run("--out", "copy", "--", "cp", "input", "copy")
        assert done.returncode == 0 and "until every machine runs gpl 0.4.0" in done.stderr, done.stderr
        assert (first.work / "src/copy").read_text() == "here\n"
        refused = run("--same-path", "--", "true")
        assert refused.returncode != 0 and "pgrade" in refused.stderr, refused.stderr
        upgrade(second, gpl)
        eventually(lambda: run("--out", "../copy", "--", "cp", "../config", "../copy").returncode == 0)
        assert (first.work / "copy").read_text() == "above\n"
