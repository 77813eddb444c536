"""A laptop's jobs have one owner through every ssh host of a cluster."""
import json
import shutil

import pytest
from conftest import eventually
from empty_servers import ALL, empty_servers, init
from members import ok, refused

ONE, TWO = ({"GPL_PEERS": url} for url in ALL[:2])


@pytest.fixture(scope="module")
def lab(gpl):
    with empty_servers(gpl, 2) as (laptop, lab1, lab2):
        init(laptop, *ALL[:2])
        yield laptop, lab1, lab2


def job_of(machine, word, route=None):
    return json.loads(ok(machine, "status", "--json", word, env=route))["jobs"][0]["job"]


def test_names_last_and_all_agree(lab):
    laptop, lab1, _ = lab
    ok(laptop, "run", "--name", "model", "--", "true", env=TWO)
    newest = int(ok(laptop, "submit", "--name", "model", "--", "sleep", "600", env=ONE))
    assert {job_of(laptop, word, route) for word in ("last", "model") for route in (ONE, TWO)} == {newest}
    assert job_of(lab1, "last") == newest, "the login keeps its jobs"
    ok(laptop, "cancel", "--wait", "all", env=TWO)
    assert "cancelled" in ok(laptop, "status", newest)
    on_the_host = int(ok(lab1, "submit", "--", "true"))
    assert job_of(laptop, "last", TWO) == on_the_host


def test_a_singleton_waits_and_a_service_is_updated_through_another_host(lab):
    laptop = lab[0]
    (laptop.work / "job.sbatch").write_text("#!/bin/sh\n#SBATCH -J train\n#SBATCH --dependency=singleton\nsleep 600\n")
    first, second = (ok(laptop, "submit", "job.sbatch", env=route) for route in (ONE, TWO))
    assert f"job {first}" in laptop("explain", second).stdout.decode()
    for route in (ONE, TWO):
        ok(laptop, "serve", "--name", "web", "--detach", "--", "sleep", "600", env=route)
    ok(laptop, "cancel", "--wait", "all")


def test_fair_share_counts_one_person(lab):
    laptop = lab[0]
    for route in (ONE, TWO):
        ok(laptop, "run", "--", "true", env=route)
    assert [row["name"] for row in json.loads(ok(laptop, "usage", "--json"))["people"]] == ["ana"]
    assert "  user       ana\n" in ok(laptop, "status", "last")


def test_another_user_of_a_shared_login_gains_nothing(lab):
    laptop = lab[0]
    other = {"XDG_STATE_HOME": str(laptop.state / "other")}
    mine = int(ok(laptop, "submit", "--name", "mine", "--allow-pending", "--on", "absent", "--", "true", env=TWO))
    theirs = int(ok(laptop, "submit", "--allow-pending", "--on", "absent", "--", "true", env={**ONE, **other}))
    assert "no job" in refused(laptop, "status", "mine", env={**ONE, **other}, code=2)
    ok(laptop, "cancel", "all", env=TWO)
    eventually(lambda: "cancelled" in ok(laptop, "status", mine))
    assert "cancelled" not in ok(laptop, "status", theirs)
    ok(laptop, "cancel", theirs)


def test_a_spawned_result_needs_no_trust_through_another_host(lab):
    laptop = lab[0]
    shutil.copytree(ok(laptop, "python", "--path") + "/gpulayer", laptop.base / "site/gpulayer")
    (laptop.work / "main.py").write_text(
        "import gpulayer\n"
        "job = gpulayer.function(peers='ssh://lab1', environment='none')(abs).spawn(-7)\n"
        "print(gpulayer.job(job.id, peers='ssh://lab2').result())\n")
    python = type(laptop)(laptop.machine, "python3")
    assert ok(python, "main.py", env={"PYTHONPATH": str(laptop.base / "site")}) == "7"
