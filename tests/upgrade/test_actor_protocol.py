"""Actors whose caller or runner is gpl 0.2.0, which numbers its answers differently and has no streams."""
import pytest
from test_functions import script, with_package
from test_rolling import RELEASES, cluster_of, install, old  # noqa: F401

COUNTER = """
    @gpulayer.actor(on="lab2")
    class Counter:
        count = 0
        async def add(self, n): self.count += n; return self.count
        def items(self): yield 1
    """
CALLS = """
        counter = Counter.remote()
        for n, total in enumerate(counter.add.map([1] * 1000), 1):
            assert total == n
            if n % 100 == 0 and (connection := counter._gpl_replicas.primary.connection): connection.shut_down()
"""


@pytest.fixture
def release():
    return next(each for each in RELEASES if each.level == 3)


def test_the_old_package_calls_a_new_actor_across_broken_tunnels(gpl, old):  # noqa: F811
    with cluster_of(gpl, [gpl] * 2) as lab:
        install(lab[0], old)
        with_package(lab[0]).env["GPL_PROGRAM"] = str(gpl)
        script(lab[0], COUNTER, CALLS + """
        assert not hasattr(gpulayer, "Stream")""")


def test_the_new_package_calls_an_old_actor_and_refuses_new_features(gpl, old):  # noqa: F811
    with cluster_of(gpl, [old] * 2) as lab:
        install(lab[0], gpl)
        script(with_package(lab[0]), COUNTER, CALLS + """
        for call in (counter.items.stream().__next__, Counter.options(concurrency=2).remote,
                     gpulayer.function(iter).stream):
            assert "requires gpl 0.3.0" in str(error_of(call))
        assert counter.add.remote(1) == 1001""")
        lab[0].env["GPL_PROGRAM"] = old
        script(lab[0], COUNTER, """
        for call in (Counter.options(concurrency=2).remote, gpulayer.function(iter).stream):
            assert "is older" in str(error_of(call))""")


def test_declarations_that_an_old_worker_cannot_import_are_refused(gpl, old):  # noqa: F811
    with cluster_of(gpl, [old] * 2) as lab:
        install(lab[0], gpl)
        for name, definition in [("ActorBase", "class Model(gpulayer.ActorBase): pass"),
                                 ("method", "class Model: get = gpulayer.method(lambda self: 1)")]:
            script(with_package(lab[0]), definition + "\ndef plain(): pass", f"""
                for call in (gpulayer.actor(Model).remote, gpulayer.function(plain).remote):
                    assert "gpulayer.{name} requires gpl 0.3.0" in str(error_of(call))""")
