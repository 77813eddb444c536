"""The Python features of gpl 0.3.0 beside the real binary and package of gpl 0.2.0."""
import pytest
from conftest import eventually
from gates import Gate
from pythons import Venv
from test_functions import script, with_package
from test_rolling import RELEASES, cluster_of, install, level_of, ok, old, state_of, upgrade  # noqa: F401

DEFINITIONS = """
    @gpulayer.function(on="lab2")
    def echo(value): return value
    @gpulayer.function(on="lab2")
    def outer(): return echo.remote(1)
    @gpulayer.function(on="lab2")
    def numbers(): yield 1
    @gpulayer.actor(on="lab2")
    class Counter:
        count = 0
        def add(self):
            self.count += 1
            return self.count
        async def echo(self, value): return value
        def numbers(self): yield 1
        def crash(self): os._exit(1)
    """
RELEASED_CALLS = """
        data = os.urandom(2 << 20)
        future = echo.options(retries=1).submit(data)
        assert echo.remote(future) == future.result() == data
        assert outer.remote() == 1 and list(echo.map(range(9))) == list(range(9))
        assert type(error_of(echo.remote)) is TypeError and gpulayer.run(["true"]).returncode == 0
        with Counter.options(restarts=1).remote() as counter:
            assert [counter.add.remote(), counter.add.submit().result()] == [1, 2]
            assert list(counter.echo.map([1, data])) == [1, data]
            assert type(error_of(counter.crash.remote)) is gpulayer.ActorError and counter.add.remote() == 1
"""
REFUSED_CALLS = RELEASED_CALLS + """
        def check_refusal(call):
            error = error_of(call)
            assert type(error) is gpulayer.Error and "requires gpl 0.3.0" in str(error), repr(error)
        check_refusal(lambda: echo.spawn(1))
        check_refusal(lambda: list(numbers.stream()))
        check_refusal(Counter.options(concurrency=2).remote)
        assert list(gpulayer.function(int, on="lab2").map(["11"], kwargs={"base": 2})) == [3]
"""
WITH_OLD_RUNNER = REFUSED_CALLS + """
        with Counter.remote() as counter:
            check_refusal(lambda: list(counter.numbers.stream()))
            assert counter.add.remote() == 1
"""


@pytest.fixture
def release():
    return RELEASES[1]


def test_the_old_package_works_with_the_new_binary_and_runner(gpl, old):  # noqa: F811
    with cluster_of(gpl, [gpl] * 2) as (home, _):
        venv = Venv(home.home / "venv")
        install(home, old)
        ok(home, "python", "--install", env=venv.active(home))
        install(home, gpl)
        script(home, DEFINITIONS, RELEASED_CALLS + """
        assert not hasattr(echo, "spawn")""", venv.root / "bin/python")


def test_the_new_package_refuses_new_features_with_an_old_binary(gpl, old):  # noqa: F811
    with cluster_of(gpl, [gpl] * 2) as (home, _):
        with_package(home).env["GPL_PROGRAM"] = old
        script(home, DEFINITIONS, REFUSED_CALLS + """
        assert list(Counter.remote().numbers.stream()) == [1]  # This needs only a new runner.
        check_refusal(gpulayer.job(1).result)
        check_refusal(lambda: list(numbers.options(on=None, local=True).stream()))""")


def test_the_new_package_refuses_new_features_until_peers_and_keepers_are_upgraded(gpl, old):  # noqa: F811
    with cluster_of(gpl, [old] * 2) as (home, worker):
        install(home, gpl)
        script(with_package(home), DEFINITIONS, WITH_OLD_RUNNER + """
        assert gpulayer.job(echo.submit(5).job).result() == 5""")
        gate = Gate(worker)  # A running job keeps the old keeper alive.
        ok(worker, "submit", "--on", "lab2", "--", "sh", "-c", gate.wait)
        eventually(lambda: state_of(worker, "last") == "running")
        for machine in (home, worker):
            upgrade(machine, gpl)
        eventually(lambda: level_of(home) >= 4)
        script(home, DEFINITIONS, WITH_OLD_RUNNER)
        gate.open()
