"""Commands on many jobs, files or bytes do not need a round trip for each."""
import pytest
from cluster import Cluster
from conftest import eventually
from counting_proxy import CountingProxy
from members import ok


@pytest.fixture
def far(gpl, run):
    """Gives a node, and a function that runs a command through the proxy and returns its rounds and output."""
    with Cluster(gpl, run.base, 1) as cluster:
        node = cluster.nodes[0]
        proxy = CountingProxy(node.address())

        def count(command, *words, **options):
            done = []
            rounds = proxy.count(lambda: done.append(node(command, "--peers", proxy.address, *words, **options)))
            assert done[0].returncode == 0, done[0].stderr
            print(command, rounds)
            return rounds, done[0].stdout
        with proxy.listener:
            yield node, count


def test_get_and_logs_of_ten_jobs(far):
    node, count = far
    jobs = [str(node.submit("--out", "f", "--", "sh", "-c", f"echo {n} | tee f")) for n in range(10)]
    ok(node, "wait", *jobs)
    assert count("get", *jobs, "--into", "got")[0] <= 8
    assert [(node.place.work / "got" / job / "f").read_text() for job in jobs] == [f"{n}\n" for n in range(10)]
    rounds, printed = count("explain", *jobs)
    assert rounds <= 6 and all(f"job {job}: ".encode() in printed for job in jobs)
    rounds, printed = count("logs", *jobs)
    assert rounds <= 6 and [line.split()[-1] for line in printed.splitlines()] == [b"%d" % n for n in range(10)]


def test_files_input_and_exec_of_a_running_job(far):
    node, count = far
    made = node.place.base / "made"
    writer = f"for n in $(seq 40); do echo $n >f$n; done; seq 1000000 >big; touch {made}; sleep 99"
    job = str(node.submit("--", "sh", "-c", writer))
    eventually(lambda: made.exists() and node.runs(job))
    assert count("get", job, "--into", "got")[0] <= 9
    got = node.place.work / "got"
    assert (got / "big").read_text().split() == list(map(str, range(1, 1000001)))
    assert (got / "f40").read_text() == "40\n"
    rounds, printed = count("exec", job, "--", "cat", "big")
    assert rounds <= 9 and printed == (got / "big").read_bytes()
    ok(node, "cancel", job)
    rounds, printed = count("run", "--no-stage", "--stdin", "--", "wc", "-c", input=bytes(8 << 20))
    assert rounds <= 14 and int(printed) == 8 << 20


def test_a_slow_reader_of_a_large_input_gets_all_of_it(far):
    node, _ = far
    slow = ("--", "sh", "-c", "head -c 2M >/dev/null; sleep 0.5; wc -c")
    assert int(ok(node, "run", "--stdin", *slow, input=bytes(12 << 20))) == 10 << 20
    job = node.submit("--", "sleep", "99")
    eventually(lambda: node.runs(job))
    assert int(ok(node, "exec", "--stdin", str(job), *slow, input=bytes(12 << 20))) == 10 << 20


def test_a_retry_gets_a_large_input_again(far):
    node, _ = far
    reader = '[ "$GPL_ATTEMPT" = 1 ] && head -c 14M >/dev/null && exit 1; wc -c'
    counted = ok(node, "run", "--stdin", "--retries", "1", "--", "sh", "-c", reader, input=bytes(30 << 20))
    assert int(counted) == 30 << 20


def test_input_that_a_failing_attempt_did_not_read_does_not_prevent_the_retry(far):
    node, _ = far
    reader = '[ "$GPL_ATTEMPT" = 1 ] && { sleep 4 >log & head -c 15M >/dev/null; exit 1; }; wc -c'
    counted = ok(node, "run", "--stdin", "--retries", "1", "--", "sh", "-c", reader, input=bytes(30 << 20))
    assert int(counted) == 30 << 20
