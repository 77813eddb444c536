"""gpulayer across the upgrade from the real binaries of earlier releases. tests/upgrade/run provides them."""
import sys

from conftest import eventually
from gates import Gate
from pythons import Venv
from test_functions import script, with_package
from test_rolling import cluster_of, every_release, install, level_of, ok, old, release, upgrade  # noqa: F401

DEFINITIONS = """
    import dataclasses
    @dataclasses.dataclass
    class Point: x: int
    @gpulayer.function(on="lab2")
    def echo(value): return value
    """
CALLS = """
        data = os.urandom(3 << 20)
        assert echo.remote(Point(1)) == Point(1) and echo.submit(data).result() == echo.remote(data) == data
        assert list(echo.map(range(300))) == list(range(300))
        assert [future.result() for future in [echo.submit(n) for n in range(20)]] == list(range(20))
        assert type(error_of(gpulayer.function(lambda: 1 / 0, on="lab2").remote)) is ZeroDivisionError
        future = gpulayer.function(time.sleep).submit(60)
        assert future.cancel() and gpulayer.job(future.job).wait() == 130
"""
NEW_CALLS = CALLS + """
        import numpy
        assert echo.remote(echo.submit(numpy.ones(1 << 20))).sum() == 1 << 20
        def guarded(): return 1
        assert gpulayer.function(guarded, on="lab2").remote() == 1
"""


@every_release
def test_an_installed_package_of_the_old_release_works_with_the_new_binary(gpl, old, release):  # noqa: F811
    with cluster_of(gpl, [old] * 2) as lab:
        venv = Venv(lab[0].home / "venv")
        ok(lab[0], "python", "--install", env=venv.active(lab[0]))
        for machine in lab:
            upgrade(machine, gpl)
        eventually(lambda: level_of(lab[0]) > release.level)
        script(lab[0], DEFINITIONS, CALLS + f"""
        assert hasattr(gpulayer, "actor") == {release.level >= 3}
        assert echo.options(on=None, local=True).remote(data) == data""", venv.root / "bin/python")


def test_the_new_package_works_with_old_peers_and_an_old_keeper(gpl, old):  # noqa: F811
    with cluster_of(gpl, [old] * 2) as lab:
        install(lab[0], gpl)
        script(with_package(lab[0]), DEFINITIONS, NEW_CALLS + """
        assert "pgrade" in str(error_of(gpulayer.actor(dict).remote))""", sys.executable)
        gate = Gate(lab[1])
        ok(lab[1], "submit", "--on", "lab2", "--", "sh", "-c", gate.wait)
        eventually(lambda: lab[1].told("status", "last")["jobs"][0]["state"] == "running")
        for machine in lab:
            upgrade(machine, gpl)
        eventually(lambda: level_of(lab[0]) >= 3)
        script(lab[0], DEFINITIONS, NEW_CALLS)
        gate.open()
