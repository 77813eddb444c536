"""The bytes that eight workers and a laptop send."""
import os

import pytest
from continuity import shell, write
from machines import cluster, machines
from members import ok


@pytest.fixture(scope="module")
def lab(gpl):
    with machines(gpl, 9) as nine:
        cluster(*nine[:8])
        nine[8].take_key(nine[0], "client")
        yield nine


def test_each_file_moves_at_most_three_times_its_inputs(lab):
    laptop, count, size = lab[8], 200, 2_000_000
    for number in range(count):
        write(laptop, {f"in/{number}": os.urandom(size)})
    before = sum(each.sent_bytes() for each in lab)
    said = ok(laptop, "run", "--each-file", "in/*", *shell(f"sleep 0.5; [ $(cat in/* | wc -c) = {size} ] && hostname"),
              timeout=600)
    assert len({line.split()[-1] for line in said.splitlines()}) == 8
    moved = (sum(each.sent_bytes() for each in lab) - before) / (count * size)
    print(f"moved {moved:.2f} times the inputs")
    assert moved <= 3


def test_the_readers_of_a_result_fetch_it_from_each_other(lab):
    source, size = lab[0], 64 << 20
    job = ok(source, "submit", "--on", source.name, *shell(f"head -c {size} /dev/urandom > set"))
    ok(source, "wait", job)
    source.slow_down("64mbit")
    before = source.sent_bytes()
    ok(source, "run", "--nodes", "7", "--exclude", source.name, "--data", f"{job}:set", "--", "test", "-s", "set",
       timeout=600)
    print(f"the source sent {(source.sent_bytes() - before) / size:.2f} times the result")
    assert source.sent_bytes() - before < 3.5 * size
