"""stream=True: large values of a call pass between the two programs without being stored."""

from conftest import eventually
from members import ok, refused
from namespaces import needs_namespaces
from test_functions import HEAD, caller, laptop, pair, script  # noqa: F401

pytestmark = needs_namespaces

DOUBLE = """
    import numpy
    @gpulayer.function(stream=True)
    def double(array, note=b""):
        array *= 2
        return array, len(note), sys.stdin.read()
    """


def separate(*machines):
    for machine in machines:
        machine.bash("mount -t tmpfs none /dev/shm", check=True)


def test_values_stream_between_hosts_and_are_not_stored(pair):  # noqa: F811
    laptop, box = pair  # noqa: F811
    separate(laptop, box)
    script(laptop, DOUBLE, """
        array = numpy.arange(3_000_000)
        for call in (double.remote, lambda *args: double.submit(*args).result(),
                     double.options(secrets=["HOME"]).remote):
            doubled, size, typed = call(array, bytes(2_000_000))
            assert (doubled == 2 * array).all() and (size, typed) == (2_000_000, "") and array[1] == 1
            doubled += 1
        assert double.remote(3)[0] == 6
        assert double.submit(numpy.ones(300_000), double.options(stream=False).submit(b"ab")).result()[1] == 3
        assert [each[0] for each in double.map([1, 2])] == [2, 4]""")
    for machine in pair:
        assert machine.bash(f"find {machine.state} -size +1M -not -path '*/log/*' -not -path '*/wal/*' "
                            "-not -name '*spare*' "
                            "-not -name '*reserve*'").stdout == b""
    assert "stream=True" in refused(laptop, "rerun", "1")


def test_a_stream_continues_after_the_workers_peer_restarts(pair):  # noqa: F811
    laptop, box = pair  # noqa: F811
    separate(laptop, box)
    box.slow_down("200mbit")
    (laptop.work / "main.py").write_text(HEAD + """
import numpy
array = numpy.arange(4_000_000)
assert (gpulayer.function(numpy.negative, stream=True).remote(array) == -array).all()""")
    received, sent = box.received_bytes(), box.sent_bytes()
    program = laptop.start(command=["/usr/bin/python3", "main.py"])
    for has_begun in (lambda: box.received_bytes() > received + 8e6, lambda: box.sent_bytes() > sent + 8e6):
        eventually(has_begun, 40)
        box.worker.kill()
        box.worker.wait()
        box.work_on(wait=False)
    errors = program.communicate(timeout=60)[1]
    assert program.returncode == 0, errors
    assert len(ok(laptop, "logs", "--stdout", "1")) < 1000


def test_the_option_changes_nothing_on_one_machine(caller):  # noqa: F811
    script(caller, DOUBLE, """
        assert double.remote(numpy.ones(500_000))[0].sum() == 1_000_000""")
