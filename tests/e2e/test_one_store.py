"""A chunk crosses each link once, and is stored once, whether it is an input, a result or a checkpoint."""
import os
import subprocess

import pytest
from capabilities import needs
from conftest import eventually
from continuity import blocker, one_worker, shell, write
from gates import Gate
from machines import cluster, machines
from members import ok, refused
from namespaces import needs_namespaces

node = pytest.fixture(one_worker)
pytestmark = needs_namespaces

SIZE = 16 << 20
PRODUCE = shell(f"mkdir -p c; head -c {SIZE} /dev/urandom > c/model")


@pytest.fixture(scope="module")
def lab(gpl):
    """Two peers and a laptop."""
    with machines(gpl, 3) as three:
        cluster(*three[:2])
        three[2].take_key(three[0], "client")
        yield three


def stored_bytes(machine):
    return int(subprocess.run(["du", "-sB1", machine.state], capture_output=True).stdout.split()[0])


def await_copy(home, count):
    eventually(lambda: len(copies(home)) > count, 30, "the second copy")


def copies(home):
    return list(home.state.glob("gpl/*/copies/*/manifest"))


@pytest.mark.parametrize("options", [(), ("--checkpoint", "c")])
def test_a_result_is_sent_and_stored_once(lab, tmp_path, options):
    home, worker, _ = lab
    sent, stored = worker.sent_bytes(), [stored_bytes(each) for each in (home, worker)]
    count = len(copies(home))
    ok(home, "run", "--on", "lab2", "--out", "c", *options, *PRODUCE, cwd=tmp_path)
    await_copy(home, count)
    assert SIZE < worker.sent_bytes() - sent < 1.5 * SIZE
    for machine, before in zip((home, worker), stored):
        eventually(lambda: stored_bytes(machine) - before < 1.5 * SIZE)


def test_a_delivered_result_is_staged_without_a_transfer_and_outlives_its_job(lab):
    home, worker, laptop = lab
    count = len(copies(home))
    ok(laptop, "run", "--on", "lab2", "--out", "c", *PRODUCE)
    await_copy(home, count)
    producer = str(laptop.told("status", "last")["jobs"][0]["job"])
    before = sum(each.sent_bytes() for each in lab)
    gate = blocker(laptop)
    job = ok(laptop, "submit", "--after", f"{gate}:any", "--on", "lab2", "--", "cksum", "c/model")
    assert sum(each.sent_bytes() for each in lab) - before < SIZE / 8
    ok(laptop, "forget", producer)
    ok(laptop, "cancel", gate)
    assert ok(laptop, "attach", job) == subprocess.check_output(["cksum", "c/model"], cwd=laptop.work,
                                                                text=True).strip()


def test_a_reader_runs_where_its_input_is_and_shares_its_file(lab):
    home, worker, _ = lab
    job = ok(home, "submit", "--on", "lab2", *PRODUCE)
    ok(home, "wait", job)
    assert ok(home, "run", "--data", f"{job}:c", *shell("echo changed > c/model; hostname")) == "lab2"
    assert ok(home, "run", "--on", "lab1", "--data", f"{job}:c", *shell("wc -c < c/model")) == str(SIZE)


def test_delivered_results_do_not_count_against_the_staging_limit(node):
    ok(node, "run", "--local", "--out", "big", *shell("yes | head -c 1100M > big"))
    assert "big" in ok(node, "run", "--local", "--dry-run", "--", "true")
    os.utime(node.place.work / "big")
    assert "limit" in refused(node, "run", "--local", "--dry-run", "--", "true", code=125)


@needs("overlay")
def test_an_edit_does_not_unpack_data_that_another_job_uses(node):
    write(node, {f"data/{number}": str(number) for number in range(1100)} | {"code": "old", "lib/gone": ""})
    gate = Gate(node.place)
    first = node.submit(*shell(f"{gate.wait}; cat code lib/gone"))
    node.runs(first)
    write(node, {"code": "new", "lib/added": ""})
    os.remove(node.place.work / "lib/gone")
    assert ok(node, "run",
              *shell("echo $(cat code data/7) $(ls lib) $(stat -c %h data/7); echo > made")) == "new7 added 1"
    assert "made" in ok(node, "ls", "last") and "code" not in ok(node, "ls", "last")
    gate.open()
    assert ok(node, "attach", first) == "old"
