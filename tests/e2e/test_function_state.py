"""A function sees the state of its own program, and its calls end with that program."""
import sys

import pytest
from namespaces import needs_namespaces
from pythons import installed_pythons
from test_functions import caller, laptop, notebook, pair, script, with_package  # noqa: F401

pytestmark = needs_namespaces

SETTINGS = """import os
DEVICE = "worker" if "GPL_JOB_ID" in os.environ else "caller"
SCALE = int("1")
TABLE = {"sizes": [1]}
def scale(): return SCALE
"""


@pytest.fixture
def here(run):
    (run.work / "settings.py").write_text(SETTINGS)
    return with_package(run)


@pytest.mark.parametrize("python", installed_pythons())
def test_changed_globals_have_the_callers_values_and_the_others_the_workers(here, python):
    assert script(here, """
        import argparse, settings
        from settings import TABLE
        LR, OPTIONS = 0.001, argparse.Namespace(seed=0)
        class Config: depth = 1
        class Model:
            def rate(self): return LR
        @gpulayer.function
        def look(options=OPTIONS):
            return Model().rate(), options.seed, Config.depth, settings.scale(), TABLE["sizes"], settings.DEVICE, PLACE
        PLACE = [settings.DEVICE]
        """, """
        assert look.remote() == (0.001, 0, 1, 1, [1], "worker", ["worker"])
        LR, OPTIONS.seed, Config.depth, settings.SCALE = 0.5, 3, 4, 5
        TABLE["sizes"].append(2)
        assert look.remote() == (0.5, 3, 4, 5, [1, 2], "worker", ["worker"])
        futures = []
        for LR in range(5): futures.append(gpulayer.Executor(coalesce=True).submit(Model.rate, None))
        assert [each.result() for each in futures] == list(range(5))
        assert list(gpulayer.function(lambda model: model.rate()).map([Model()])) == [4]
        with gpulayer.actor(Model).remote() as model: assert model.rate.remote() == 4
        assert {type(name) for name in globals()} == {str}""", python) == ""


def test_arrays_names_of_the_main_block_and_nested_calls(caller):  # noqa: F811
    script(caller, """
        import numpy
        WEIGHTS = numpy.zeros(3)
        @gpulayer.function
        def total(): return WEIGHTS.sum() + offset
        @gpulayer.function
        def outer(): return total.remote()
        """, """
        offset = 1
        assert total.remote() == 1
        WEIGHTS[0] = 2
        assert total.remote() == outer.remote() == 3""")


def test_changes_reach_modules_in_any_order_of_imports(here):
    (here.work / "pack").mkdir()
    for name, text in {"pack/__init__": "", "pack/inner": "import settings\ndef run(): return settings.SCALE",
                       "late": "import settings\nfrom settings import SCALE as S\nTWICE = 2 * S\n"
                               "PLACE = settings.DEVICE\ndef run(): return S, TWICE, PLACE",
                       "base": "RATE = 1\ndef rate(): return RATE", "tuned": "import base\nbase.RATE = 7"}.items():
        (here.work / f"{name}.py").write_text(text + "\n")
    script(here, """
        import settings, tuned, base
        @gpulayer.function
        def imports():
            from pack import inner
            return inner.run()
        """, """
        assert gpulayer.function(base.rate).remote() == 7
        settings.SCALE = 3
        assert imports.remote() == 3
        import late
        assert gpulayer.function(late.run).remote() == (3, 6, "worker")""")


def test_nested_classes_dispatched_functions_default_arrays_and_large_values(caller):  # noqa: F811
    script(caller, """
        import functools, numpy
        class Config:
            class Train: rate = 1
        WEIGHTS, STEP, LARGE = numpy.zeros(2), 1, [0.0] * 300_000
        @functools.singledispatch
        def advance(value): raise TypeError
        @advance.register(int)
        def _(value): return value + STEP
        del _
        @gpulayer.function
        def look(weights=WEIGHTS): return Config.Train.rate, advance(0), weights.sum(), LARGE[0]
        """, """
        assert look.remote() == (1, 1, 0, 0)
        pending = look.submit()
        Config.Train.rate, STEP, WEIGHTS[0], LARGE[0] = 2, 3, 4, 5.0
        assert (look.submit().result(), pending.result()) == ((2, 3, 4, 5), (1, 1, 0, 0))""")


def test_a_changed_global_that_cannot_be_sent_is_an_error_only_for_functions_that_refer_to_it(here):
    script(here, """
        import threading
        LOCK, STATE = threading.Lock(), {"lock": threading.Lock()}
        @gpulayer.function
        def uses(): return len(STATE), LOCK.locked()
        @gpulayer.function
        def ignores(): return LOCK.locked()
        """, """
        assert uses.remote() == (1, False)
        STATE["step"] = 1
        error = error_of(uses.remote)
        assert isinstance(error, gpulayer.SerializationError) and "'STATE', which the program has changed" in str(error)
        assert ignores.remote() is False""")


def test_a_call_does_not_get_the_globals_of_a_later_one_that_ran_first(here):
    script(here, """
        RATE, SEEN = 1, []
        @gpulayer.function
        def look(_): return RATE, SEEN
        """, """
        gate = gpulayer.Future()
        earlier = look.options(cpus=1).submit(gate)
        RATE = 2
        SEEN.append(2)
        later = look.options(cpus=1).submit(0)
        gpulayer.job(later.job).wait()
        gate.set_result(0)
        assert (earlier.result(), later.result()) == ((1, []), (2, [2]))""")


def test_modules_that_a_notebook_or_a_late_import_of_the_package_has_changed(here):
    notebook(here, "import settings", "settings.SCALE = 7", """
        assert gpulayer.function(lambda: (settings.scale(), settings.DEVICE)).remote() == (7, "worker")""")
    (here.work / "late.py").write_text("""import settings
RATE, TABLE = float("1"), {}
def look(): return RATE, TABLE, settings.DEVICE
if __name__ == "__main__":
    RATE, TABLE["a"] = 2, 3
    import gpulayer
    print(gpulayer.function(look).remote())
""")
    assert here.command(sys.executable, "late.py", text=True).stdout == "(2, {'a': 3}, 'worker')\n"


def test_each_program_starts_from_a_new_interpreter_but_commands_share_one(caller):  # noqa: F811
    for _ in range(2):
        script(caller, """
            steps = []
            @gpulayer.function
            def train():
                steps.append(1)
                time.sleep(0.01)
                return len(steps)
            """, """
            assert train.remote() == 1
            time.sleep(0.2)  # The value arrives before the interpreter is free again.
            assert train.remote() == 2""")
    assert [caller("call", "main.py:train").stdout for _ in range(2)] == [b"1\n", b"2\n"]


def test_an_interpreter_is_replaced_when_a_file_that_a_call_has_read_changes(here):
    (here.work / "model.py").write_text("""import functools, os
@functools.lru_cache
def load(): return open("weights").read()
def predict():
    open("scratch", "w").close()
    open("scratch").close()
    return load(), os.getpid()
""")
    (here.work / "weights").write_text("old")
    first = here("call", "model.py:predict").stdout
    (here.work / "unrelated").touch()
    assert b"old" in first and here("call", "model.py:predict").stdout == first
    (here.work / "weights").write_text("new")
    done = here("call", "model.py:predict")
    assert b"new" in done.stdout and b"'weights' has changed" in done.stderr


def test_actors_and_a_single_call_wait_for_no_cpu_in_the_private_queue(here):
    script(here, "class Worker:\n    def pid(self): return os.getpid()", """
        os.sched_setaffinity(0, list(os.sched_getaffinity(0))[:1])
        actors = [gpulayer.actor(Worker).remote() for _ in range(3)]
        assert len({each.pid.remote() for each in actors}) == 3 and gpulayer.function(abs).remote(-1) == 1""")


def test_calls_are_cancelled_when_the_program_and_its_client_are_killed_together(laptop):  # noqa: F811
    (laptop.work / "main.py").write_text("""import gpulayer, os, signal, time
sleep = gpulayer.function(time.sleep, labels={"rack": "none"}, allow_pending=True)
if __name__ == "__main__":
    calls = [sleep.submit(60) for _ in range(3)]
    print(*[each.job for each in calls], sleep.spawn(0).id, flush=True)
    for number in (signal.SIGSTOP, signal.SIGKILL):
        for link in gpulayer._link._links.values(): os.kill(link.process.pid, number)
    os.kill(os.getpid(), signal.SIGKILL)
""")
    *calls, spawned = laptop.command(sys.executable, "main.py", text=True).stdout.split()
    assert [laptop("wait", job).returncode for job in calls] == [130] * 3
    assert b"queued" in laptop("status", spawned).stdout
