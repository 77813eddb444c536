"""Large Python values between two machines."""
import pytest
from namespaces import needs_namespaces
from test_function_values import DO
from test_functions import pair, script  # noqa: F401

pytestmark = needs_namespaces


def test_an_argument_is_stored_once_and_sent_again_only_after_a_change(pair):  # noqa: F811
    home, box = pair
    script(home, DO, """
        array = numpy.frombuffer(bytearray(os.urandom(20 << 20)), numpy.uint8)
        links = "[each.stat().st_nlink for each in os.scandir(os.environ['GPL_INPUT']) if each.name != 'calls']"
        assert do.remote(links, array) == [2]
        do.remote("value.fill(0)", array)
        for _ in range(2):
            assert do.remote("int(value.sum())", array) == array.sum()
            array[-1] ^= 1""")
    assert box.received_bytes() < 30 << 20


@pytest.mark.parametrize("room", ["200m", "1m"])
def test_results_arrive_in_shared_memory_if_it_has_room(pair, room):  # noqa: F811
    home, _ = pair
    home.bash(f"mount -t tmpfs -o size={room} none /dev/shm", check=True)
    script(home, DO, f"""
        make = lambda n: do.remote("numpy.full((12 - value) << 20, value, 'u1')", n)
        kept = make(1)
        assert ("gpulayer-values" in open("/proc/self/maps").read()) == {room == "200m"}
        for n in (2, 3, 2):
            assert make(n).sum() == n * (12 - n) << 20
        kept += 1
        assert do.remote("bool((value == 2).all())", kept)""")
