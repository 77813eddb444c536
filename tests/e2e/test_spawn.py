"""Calls that outlive their caller, and large results that outlive their worker."""
import signal
import sys
import textwrap

from conftest import eventually
from gates import Gate
from namespaces import needs_namespaces
from test_function_values import alone  # noqa: F401
from test_functions import HEAD, notebook, pair, script, with_package  # noqa: F401

pytestmark = needs_namespaces

DO = """
    import concurrent.futures, subprocess
    @gpulayer.function
    def do(text, value=None): return eval(text)
    """


def test_results_are_read_after_the_caller_is_killed_and_the_worker_removed(pair):  # noqa: F811
    laptop, box = pair
    gate = Gate(box)
    (laptop.work / "first.py").write_text("from __future__ import annotations\n" + HEAD + textwrap.dedent(f"""
        import dataclasses, enum, numpy
        class Phase(enum.Enum): DONE = 1
        def twice(x): return 2 * x
        @dataclasses.dataclass
        class Report:
            phase: Phase
            weights: numpy.ndarray
            def doubled(self) -> Report: return Report(self.phase, twice(self.weights))
        class Diverged(ValueError): pass
        @gpulayer.function
        def train(weights):
            os.system({gate.wait!r})
            if weights is None: raise Diverged("at step 7")
            return Report(Phase.DONE, weights + 1)
        if __name__ == "__main__":
            train.options(name="small").spawn(numpy.ones(3))
            train.spawn(numpy.ones(1 << 19))
            train.spawn(None)
            os.kill(os.getpid(), 9)"""))
    done = laptop.command(sys.executable, "first.py", text=True)
    assert done.returncode in (-signal.SIGKILL, 128 + signal.SIGKILL), done.stderr
    (laptop.work / "first.py").unlink()
    gate.open()

    def is_copied():
        jobs = laptop.told("status", "1-3")["jobs"]
        return [job["output_copies"] for job in jobs] == [2] * 3 and jobs[1]["file_copies"] == 2
    eventually(is_copied, 60)
    script(with_package(box), "", """
        assert "trust=True" in str(error_of(gpulayer.job(1).result))
        assert gpulayer.job(1).result(trust=True).phase.name == "DONE" """)
    box.worker.kill()
    eventually(lambda: laptop("peers", "forget", "box").returncode == 0, 60)
    script(laptop, "", """
        assert list(gpulayer.job("small").result().doubled().weights) == [4, 4, 4]
        first, second = gpulayer.job(2).result(), gpulayer.job(2).result()
        assert type(first) is type(second) and first.weights.sum() == second.weights.sum() == 2 << 19
        error = error_of(gpulayer.job(3).result)
        assert isinstance(error, ValueError) and repr(error) == "Diverged('at step 7')"
        assert "job 3" in str(error.__cause__) and "first.py" in str(error.__cause__)
        class Diverged(Exception): pass
        assert type(error_of(gpulayer.job(3).result)) is Diverged""")


def test_a_queued_call_has_its_own_copy_of_large_arguments_and_futures(alone):  # noqa: F811
    gate = Gate(alone)
    alone("submit", "--", "sh", "-c", gate.wait, check=True)
    script(alone, DO, """
        job = do.options(after=1, name="late").spawn("b''.join(value)", [bytes(2 << 20), do.submit("bytes(3 << 20)")])
        error = error_of(job.result, 0)
        assert type(error) is concurrent.futures.TimeoutError and f"job {job.id}" in str(error)
        assert type(error_of(do.spawn, "value", do.submit("1 / 0"))) is ZeroDivisionError""")
    gate.open()
    script(alone, "", """
        assert gpulayer.job("late").result() == bytes(5 << 20)""")
    done = alone("attach", "late", text=True)
    assert (done.stdout, done.stderr) == ("returned <bytes of length 5242880>\n", "")


def test_what_cannot_be_spawned_or_read_is_an_error_that_says_why(alone):  # noqa: F811
    alone("run", "--", "true", check=True)
    script(alone, DO + """
    import threading
    lock = threading.Lock()
    class Locked:
        def use(self): return lock
    """, """
        for option, reason in dict(stream="stream=True", no_stage="no_stage=True").items():
            assert reason in str(error_of(do.options(**{option: True}).spawn, "1"))
        assert "GPU" in str(error_of(do.options(gpus=64).spawn, "1"))
        def check(job, reason):
            error = error_of(job.result)
            assert isinstance(error, gpulayer.Error) and f"job {job.id}" in str(error) and reason in str(error), error
        check(gpulayer.job(1), "not a single call")
        check(gpulayer.Job(99), "not in the cluster's history")
        list(do.map("12", chunksize=2))
        check(gpulayer.job("last"), "not a single call")
        check(gpulayer.job(do.submit("bytes(2 << 20)").job), "Use spawn()")
        job = do.spawn("Locked()")
        assert type(job.result()) is Locked
        del Locked
        check(job, "Define or import it")
        job = do.spawn("bytes(2 << 20)")
        job.wait()
        subprocess.run(["gpl", "forget", str(job.id)], check=True)
        check(job, "deleted")
        check(do.spawn("os._exit(3)"), "exited with code 3")
        job = do.spawn("time.sleep(600)")
        job.cancel()
        check(job, "cancelled")""")


def test_a_handle_stays_with_its_cluster_whatever_the_project_selects(alone):  # noqa: F811
    (alone.work / ".gpl.toml").write_text('peers = ["127.0.0.1:1"]\n')
    script(alone, DO, """
        assert do.options(no_default="peers").spawn("bytes(2 << 20)").result() == bytes(2 << 20)""")


def test_a_class_of_a_notebook_reaches_a_later_program_and_its_calls(alone):  # noqa: F811
    notebook(alone, """
        SCALE = 3
        class Score:
            def value(self): return SCALE""", "gpulayer.function(lambda: Score()).spawn()")
    script(alone, DO, """
        assert do.remote("value", gpulayer.job(1).result()).value() == 3""")


def test_attach_and_status_show_a_call_without_unpickling_it(alone):  # noqa: F811
    marker = alone.work / "unpickled"
    script(alone, DO + f"""
    class Marks:
        def __reduce__(self): return os.mkdir, ({str(marker)!r},)
    """, """
        do.spawn("print('epoch 1') or {'loss': 0.25, 'model': Marks()}").wait()
        do.spawn("exec(value)", "raise ValueError('bad ' + chr(27))").wait()
        assert "job 3" in str(error_of(do.remote, "1 / 0").__cause__)
        list(do.map("12"))""")
    done = alone("attach", "1", text=True)
    assert (done.returncode, done.stderr) == (0, "epoch 1\n")
    assert done.stdout == "returned {'loss': 0.25, 'model': <Marks>}\n"
    status = alone("status", "1", "2", text=True).stdout
    assert "result     " + done.stdout in status and "result     raised ValueError: bad" in status
    done = alone("attach", "2", text=True)
    assert done.returncode == 1 and done.stdout.startswith("Traceback") and "\x1b" not in done.stdout + status
    assert "[1] returned a value of" in alone("attach", "4", text=True).stdout
    alone("call", "builtins:len", "abc", check=True)
    assert alone("attach", "5").stdout == b"returned 3\n"
    assert b"\x80\x05" in alone("logs", "--stdout", "1").stdout and not marker.exists()
