"""Interrupted functions, ruined GPU contexts, lost actors and nested calls."""
import json
import signal
import subprocess

import pytest
from conftest import CASES
from machines import machines
from members import admit, ok
from namespaces import needs_namespaces
from test_functions import script, with_package
from test_members import lab, start
from test_needs import card

pytestmark = needs_namespaces

MARKS = """
        import asyncio, concurrent.futures, pathlib, signal, subprocess
        def mark(name): return str(pathlib.Path("..", name).resolve())
        def touch(path): open(path, "w").close()
        def wait_for(*paths):
            while not all(map(os.path.exists, paths)): time.sleep(0.01)"""

LIBCUDA = """
static int error, depth;
void fail(int code) { error = code; }
int cuDeviceGetCount(int *count) { *count = 1; return 0; }
int cuDeviceGet(int *device, int index) { *device = index; return 0; }
int cuDevicePrimaryCtxGetState(int device, unsigned *flags, int *active) { *active = 1; return 0; }
int cuDevicePrimaryCtxRetain(void **context, int device) { *context = &error; return 0; }
int cuDevicePrimaryCtxRelease(int device) { return 0; }
int cuCtxPushCurrent_v2(void *context) { depth += context == &error; return 0; }
int cuCtxPopCurrent_v2(void **context) { --depth; return 0; }
int cuCtxSynchronize(void) { return depth == 1 ? error : 201; }
"""


@pytest.fixture
def desk(gpl):
    """A machine with two CPUs and two GPUs, whose worker has not been started."""
    with machines(gpl, 1, names=["desk"]) as (desk,):
        (desk.base / "case.json").write_text(json.dumps({"driver": "550.54", "gpus": [card(0), card(1)]}))
        (desk.bin / "nvidia-smi").write_text(
            f'#!/bin/sh\nFAKE_SMI_CASE={desk.base}/case.json exec python3 {CASES}/nvidia/fake_nvidia_smi.py "$@"\n')
        desk.bash(f"mount -t tmpfs none /run/lock; chmod +x {desk.bin}/nvidia-smi", check=True)
        desk.write_config("cpus = 2\nmdns = false\n")
        yield with_package(desk)


def test_a_cancelled_function_runs_its_finally_and_nothing_after_it(desk):
    script(desk.work_on(), MARKS + """
        def plain(path):
            try: touch(path); time.sleep(600)
            except KeyboardInterrupt: return "swallowed"
            finally: os.kill(os.getpid(), signal.SIGTERM); touch(path + ".saved")
        async def coroutine(path):
            try: touch(path); await asyncio.sleep(600)
            finally: await asyncio.sleep(0); touch(path + ".saved")
        def generator(path):
            try: touch(path); yield time.sleep(600)
            finally: touch(path + ".saved")
        def nested(path): gpulayer.function(plain).remote(path)
        def terminated_child():
            import multiprocessing
            child = multiprocessing.get_context("fork").Process(target=time.sleep, args=[600])
            child.start(), child.terminate(), child.join()
            return child.exitcode
        """, """
        assert gpulayer.function(terminated_child).remote() == -signal.SIGTERM
        cases = [(plain, {}), (plain, {"no_stage": True}), (plain, {"local": True}), (coroutine, {}), (nested, {})]
        for number, (function, options) in enumerate(cases):
            future = gpulayer.function(function, **options).submit(mark(str(number)))
            wait_for(mark(str(number))), future.cancel(), wait_for(mark(f"{number}.saved"))
            assert not future.job or gpulayer.job(future.job).wait() == 130
        stream = gpulayer.function(generator).stream(mark("stream"))
        wait_for(mark("stream")), gpulayer.job(stream.job).cancel(), wait_for(mark("stream.saved"))
        assert "cancelled" in str(error_of(next, stream))
        results = gpulayer.function(plain).map([mark("first"), mark("second")], chunksize=2)
        wait_for(mark("first")), results.close()
        assert gpulayer.job("last").wait() == 130
        assert os.path.exists(mark("first.saved")) and not os.path.exists(mark("second"))""")


def test_ctrl_c_in_a_local_call_runs_its_finally(run):
    (run.work / "f.py").write_text(
        "import time\ndef f():\n try: print('runs'); time.sleep(600)\n finally: print('saved')")
    with run.start("call", "f.py:f") as call:
        assert call.stderr.readline() == b"runs\n"
        call.send_signal(signal.SIGINT)
        assert b"saved" in call.stderr.read() and call.wait() == 130


def test_an_interpreter_with_a_sticky_gpu_error_serves_no_further_call(desk):
    subprocess.run(["gcc", "-shared", "-fPIC", "-Wl,-soname,libcuda.so.1", "-xc", "-", "-o", desk.work / "driver"],
                   input=LIBCUDA, text=True, check=True)
    script(desk.work_on(), """
        import ctypes, itertools
        calls = itertools.count()
        @gpulayer.function(gpus=2)
        def earlier_calls(error=None):
            count = next(calls)
            if isinstance(error, int): ctypes.CDLL("./driver").fail(error)
            elif error and os.environ["GPL_ATTEMPT"] == "1": raise RuntimeError(error)
            return count
        """, """
        torch, *others = ["CUDA error: device-side assert triggered", "HIP error: unspecified launch failure",
                          "INTERNAL: Failed to launch: CUDA_ERROR_ILLEGAL_ADDRESS", "cudaErrorECCUncorrectable"]
        assert [earlier_calls.remote(code) for code in (None, 2, 700, None)] == [0, 1, 2, 0]
        assert earlier_calls.options(retries=1).remote(torch) == 0
        for function, errors in (earlier_calls, others), (earlier_calls.options(local=True, gpus=None), [torch]):
            inputs = [each for error in [*errors, "CUDA out of memory"] for each in (error, None)]
            results = list(function.map(inputs, chunksize=100, return_exceptions=True))
            assert list(map(str, results[::2])) == inputs[::2] and results[1::2] == [0] * len(errors) + [2], results
        assert gpulayer.job("last").wait() == 1""")


def test_only_restarts_rebuilds_a_preempted_actor(desk):
    script(desk.work_on(), """
        @gpulayer.actor(preemptible=True)
        class Model:
            def attempt(self): return os.environ["GPL_ATTEMPT"]
        """, """
        once, again = Model.remote(), Model.options(restarts=1).remote()
        gpulayer.run(["true"], cpus=2, check=True)
        error = error_of(once.attempt.remote)
        assert isinstance(error, gpulayer.ActorError) and "preempted" in str(error), error
        assert again.attempt.remote() == "2" """)


def test_an_actors_method_keeps_running_after_ctrl_c(desk):
    script(desk.work_on(), MARKS + """
        @gpulayer.actor
        class Model:
            def slow(self, caller, path): os.kill(caller, signal.SIGINT); wait_for(path); self.done = True
            def is_done(self): return self.done
        """, """
        model = Model.remote()
        try: model.slow.remote(os.getpid(), mark("go"))
        except KeyboardInterrupt: touch(mark("go"))
        assert model.is_done.remote()""")


@pytest.mark.parametrize("call", ["remote(600)", "submit(600).result()"])
def test_a_ctrl_c_that_does_not_wake_an_actors_caller_still_interrupts_it(desk, call):
    script(desk.work_on(), """
        import _thread, threading
        @gpulayer.actor
        class Model:
            def sleep(self, seconds): time.sleep(seconds)
        """, f"""
        model = Model.remote()
        model.sleep.remote(0)
        try:
            threading.Timer(0.2, _thread.interrupt_main).start()
            model.sleep.{call}
        except KeyboardInterrupt: os._exit(0)
        assert False""")


def test_a_signal_handlers_timeout_ends_the_wait_for_a_result(desk):
    script(desk.work_on(), """
        import signal
        def expire(*_): raise TimeoutError
        """, """
        future = gpulayer.function(time.sleep).submit(600)
        signal.signal(signal.SIGALRM, expire)
        try:
            signal.setitimer(signal.ITIMER_REAL, 0.2)
            future.result()
        except TimeoutError: os._exit(0)
        assert False""")


def test_nested_calls_run_while_their_callers_hold_every_cpu(desk):
    script(desk.work_on(), """
        @gpulayer.function(cpus=2)
        def depth(n): return n and 1 + depth.options(memory=f"{100 + n}MiB").remote(n - 1)
        @gpulayer.actor(cpus=2)
        class Model:
            def call(self): return list(gpulayer.function(abs, gpus=1).map([-1, -2, -3]))
        @gpulayer.function(cpus=2)
        def with_actor():
            with Model.remote() as model: return model.call.remote()
        """, """
        assert list(depth.map([2, 1])) == [2, 1] and with_actor.remote() == [1, 2, 3]""")


def test_the_oldest_nested_call_gets_the_pooled_cpus_first(desk):
    script(desk.work_on(), """
        @gpulayer.function
        def outer(_):
            future = gpulayer.function(time.monotonic, cpus=2).submit()
            return future.job, future.result()
        """, """
        starts = [start for _, start in sorted(outer.map(range(3)))]
        assert starts == sorted(starts)""")


def test_a_call_for_its_callers_gpu_fails_if_the_caller_waits_for_it(desk):
    script(desk.work_on(), MARKS + """
        inner = gpulayer.function(abs, gpus=2)
        async def awaited(): await inner.submit(1)
        WAITS = [lambda f: f.remote(1), lambda f: f.submit(f.submit(1)).result(), lambda f: f.spawn(1).result(),
                 lambda f: next(concurrent.futures.as_completed([f.submit(1), f.submit(2)])).result(),
                 lambda f: asyncio.run(awaited())]
        @gpulayer.function(gpus=1)
        def outer():
            unawaited = inner.options(name="unawaited").submit(1)
            assert isinstance(error_of(unawaited.result, 0.1), concurrent.futures.TimeoutError)
            errors = concurrent.futures.ThreadPoolExecutor(len(WAITS)).map(
                lambda i: error_of(WAITS[i], inner.options(name=f"wait{i}")), range(len(WAITS)))
            return list(map(str, errors)), unawaited.cancel()
        """, """
        errors, was_queued = outer.remote()
        assert all("deadlock" in each and "held by job 1" in each for each in errors) and was_queued, errors""")


NESTED = """
        inner = gpulayer.function(abs, gpus=2)
        @gpulayer.actor
        class Helper:
            def do(self, text): return eval(text)
        def close_with_a_queued_call():
            with Helper.remote() as helper: future = helper.do.submit("inner.remote(1)")
            future.result()
        def pass_to_method(): Helper.remote().do.remote(inner.submit(1))
        def pass_to_map(): list(Helper.remote().do.map(["1", inner.submit(1)]))
        def hold_by_generator(items):
            for _ in gpulayer.function(lambda: (yield from items()), gpus=2).stream(): return inner.remote(-1)
        def pass_to_spawn(): gpulayer.function(abs).spawn(inner.submit(1))
        def after_a_dropped_actor():
            Helper.options(gpus=2).remote().do.submit("time.sleep(1.5)")
            return inner.submit(-1).result()
        def beside_a_paused_generator():
            for _ in gpulayer.function(iter, cpus=2).stream(range(10**9)): return inner.remote(-1)
        """


def test_a_deadlock_behind_a_future_argument_or_the_close_of_an_actor_is_found(desk):
    script(desk.work_on(), NESTED, """
        for outer in close_with_a_queued_call, pass_to_method, pass_to_map, pass_to_spawn:
            assert "deadlock" in str(error_of(gpulayer.function(outer, gpus=1).remote)), outer""")


def test_a_closing_actor_or_a_paused_generator_causes_no_deadlock(desk):
    script(desk.work_on(), NESTED, """
        for outer in after_a_dropped_actor, beside_a_paused_generator:
            assert gpulayer.function(outer, cpus=2).remote() == 1""")


def test_a_generator_with_the_gpus_is_a_deadlock_only_if_it_is_paused(desk):
    script(desk.work_on(), NESTED, """
        outer = gpulayer.function(hold_by_generator)
        assert "deadlock" in str(error_of(outer.remote, lambda: range(10**9)))
        assert outer.remote(lambda: map(time.sleep, [0, 1.5])) == 1""")


def test_a_caller_that_can_give_up_its_wait_is_not_deadlocked(desk):
    script(desk.work_on(), MARKS + NESTED, """
        def with_timeout():
            async def wait(): await asyncio.wait_for(inner.submit(1), 2)
            return isinstance(error_of(asyncio.run, wait()), asyncio.TimeoutError)
        def in_a_thread():
            future = inner.submit(1)
            concurrent.futures.ThreadPoolExecutor().submit(future.result)
            time.sleep(2)
            return future.cancel()
        assert all(gpulayer.function(lambda f: f(), gpus=1).map([with_timeout, in_a_thread]))""")


def test_a_job_that_holds_both_gpus_and_cpus_is_named_once(desk):
    desk.work_on()
    for flags in ["--gpus=2"], [], ["--gpus=2"]:
        job = ok(desk, "submit", *flags, "--", "sleep", "600")
    assert "when job 1 ends and enough resources are free" in desk("explain", job, text=True).stdout


def test_one_of_two_callers_that_block_each_other_fails(desk):
    script(desk.work_on(), MARKS + """
        @gpulayer.function(gpus=1)
        def outer(own, other):
            touch(own), wait_for(other)
            return gpulayer.function(abs, gpu="cuda").remote(-1)
        """, """
        marks = [mark("a"), mark("b")]
        value, error = sorted(map(str, outer.map(marks, marks[::-1], return_exceptions=True)))
        assert value == "1" and "deadlock" in error, (value, error)""")


def test_without_a_cluster_a_call_for_its_callers_gpu_runs_in_place_or_fails(desk):
    script(desk, """
        @gpulayer.function(gpus=2)
        def outer():
            assert gpulayer.function(os.getpid, gpus=2).remote() == os.getpid()
            return error_of(gpulayer.function(os.getpid, gpus=1).submit().result)
        """, """
        assert "deadlock" in str(outer.remote())""")


def test_a_call_does_not_borrow_the_cpus_of_another_users_job(gpl):
    with lab(gpl, 1, "laptop") as (one, laptop):
        admit(one, laptop, "bob")
        theirs, own = (ok(each, "submit", "--", "sleep", "600") for each in (one, laptop))
        (laptop.work / "call.py").write_text("import gpulayer\nprint(gpulayer.function(abs).spawn(1).id)")
        script(with_package(laptop), "import subprocess", f"""
            first, second = (gpulayer.job(int(subprocess.check_output(
                ["env", f"GPL_JOB_ID={{parent}}", sys.executable, "call.py"]))) for parent in ({theirs}, {own}))
            assert second.result() == 1 and first.status()["state"] == "queued", first.status()""")


def test_a_machine_with_the_worker_role_refuses_nested_calls(gpl):
    with lab(gpl, 1, "w1") as (one, worker):
        admit(one, worker, "w1", "worker")
        start(worker)
        ok(one, "run", "--on", "w1", "--", "true")
        script(with_package(one), "def outer(): gpulayer.function(abs).remote(1)", """
            error = error_of(gpulayer.function(outer, on="w1").remote)
            assert "role worker" in str(error) and "from the main program" in str(error), error""")
