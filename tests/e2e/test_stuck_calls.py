"""Python calls that cannot make progress: they recover, fail, or print why they wait."""
import subprocess

import pytest
from namespaces import needs_namespaces
from test_function_failures import LIBCUDA, desk  # noqa: F401
from test_functions import script, with_package

pytestmark = needs_namespaces


def test_awaiting_a_call_that_raises_stop_iteration_raises(run):
    script(with_package(run), """
        import asyncio
        class Exhausted(StopIteration): pass
        def fail(kind): raise kind("not a result")
        async def call(kind): return await gpulayer.function(fail).submit(kind)
        """, """
        for kind in Exhausted, StopIteration:
            error = error_of(asyncio.run, call(kind))
            assert isinstance(error, RuntimeError) and type(error.__cause__) is kind, error""")


@pytest.mark.parametrize("has_worker", [True, False])
def test_an_actor_with_a_ruined_gpu_context_is_rebuilt_only_with_restarts(desk, has_worker):  # noqa: F811
    subprocess.run(["gcc", "-shared", "-fPIC", "-Wl,-soname,libcuda.so.1", "-xc", "-", "-o", desk.work / "driver"],
                   input=LIBCUDA, text=True, check=True)
    printed = script(desk.work_on() if has_worker else desk, """
        import ctypes
        @gpulayer.actor(gpus=1)
        class Model:
            def pid(self): return os.getpid()
            def fail(self, code):
                ctypes.CDLL("./driver").fail(code)
                raise ValueError(f"CUDA error: device-side assert triggered ({code})")
        """, """
        with Model.options(restarts=1).remote() as model:
            first = model.pid.remote()
            assert isinstance(error_of(model.fail.remote, 0), ValueError) and model.pid.remote() == first
            assert isinstance(error_of(model.fail.remote, 710), gpulayer.ActorError) and model.pid.remote() != first
        with Model.remote() as model:
            assert all(isinstance(error_of(model.fail.remote, 700), ValueError) for _ in range(2))""")
    assert "triggered (710)" in printed and printed.count("restarts=N") == 1, printed


def test_without_a_cluster_a_call_for_the_gpu_of_an_indirect_caller_fails(desk):  # noqa: F811
    script(desk, """
        @gpulayer.function
        def chain(*gpus):
            return chain.options(gpus=gpus[0], memory=f"{200 + len(gpus)}MiB").remote(*gpus[1:]) if gpus else "done"
        """, """
        assert chain(1, None, 1) == "done"
        assert "deadlock" in str(error_of(chain, 2, None, 1)) and "deadlock" in str(error_of(chain, 1, 1, 1))
        error = error_of(gpulayer.function(lambda: chain.spawn()).remote)
        assert "inside a job" in str(error), error""")


def test_the_reader_of_a_queued_spawned_call_prints_why_it_waits(desk):  # noqa: F811
    script(desk.work_on(), "", """
        import io
        from gpulayer import _spawning
        _spawning._QUIET_SECONDS = 0
        stream = gpulayer.function(iter, cpus=2).stream(range(10**9))
        next(stream)
        class Terminal(io.StringIO):
            def write(self, text):
                if "job 2: waiting" in text and "job 1 ends" in text: stream.close()
        sys.stderr = Terminal()
        assert gpulayer.function(abs).spawn(-1).result() == 1""")
    assert b"is a generator" in desk("rerun", "1").stderr
