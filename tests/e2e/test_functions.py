"""Python functions: gpl call, gpl map and gpulayer, from a laptop to a box that sees none of its files."""
import itertools
import json
import pickle
import re
import signal
import subprocess
import sys
import textwrap
import time

import pytest
from conftest import CASES, ROOT
from machines import cluster, machines
from namespaces import needs_namespaces
from pythons import Venv
from test_needs import card

pytestmark = needs_namespaces


def with_package(place):
    place.env["PYTHONPATH"] = place("python", "--path", text=True).stdout.strip()
    return place


@pytest.fixture
def pair(gpl):
    with machines(gpl, 2, names=["laptop", "box"]) as (laptop, box):
        box.hide(laptop)
        laptop.hide(box)
        box.bash(f"mount -t tmpfs none /run/lock; install {CASES}/nvidia/fake_nvidia_smi.py {box.bin}/nvidia-smi")
        box.env["FAKE_SMI_CASE"] = str(box.base / "case.json")
        (box.base / "case.json").write_text(json.dumps({"driver": "550.54", "gpus": [card(0)]}))
        cluster(laptop, box, join=f"--join={laptop.host.v4}")
        assert laptop("peers", "drain").returncode == 0
        yield with_package(laptop), box


@pytest.fixture
def laptop(pair):
    return pair[0]


@pytest.fixture(params=["laptop", "run"], ids=["through a second peer", "without a cluster"])
def caller(request):
    return with_package(request.getfixturevalue(request.param))


HEAD = """import gpulayer, os, sys, time
def error_of(call, *args):
    try: call(*args)
    except Exception as error: return error
    raise AssertionError("it has not raised")
"""


def script(place, definitions, main, python=sys.executable, **options):
    """Runs them as main.py, which asserts for itself. Gives its stderr."""
    (place.work / "main.py").write_text(
        HEAD + textwrap.dedent(definitions) + '\nif __name__ == "__main__":' + textwrap.indent(textwrap.dedent(main), " "))
    done = place.command(python, "main.py", text=True, **options)
    assert done.returncode == 0, done.stderr
    return done.stderr


def notebook(place, *cells):
    script(place, "", f"""
        from IPython.core.interactiveshell import InteractiveShell
        shell = InteractiveShell.instance()
        for cell in {[HEAD, *map(textwrap.dedent, cells)]!r}: shell.run_cell(cell, store_history=True).raise_error()""")


def test_call_takes_json_and_strings_and_keeps_stdout_for_the_result(caller):
    (caller.work / "lib").mkdir()
    (caller.work / "lib/helper.py").write_text("def inverse(x):\n    return 1 / x\n")
    (caller.work / "lib/f.py").write_text(
        "import os\nfrom helper import inverse\ndef echo(*a, **k):\n    print('step'); os.system('echo child'); return a, k\n")
    done = caller("call", "lib/f.py:echo", "-1", "a b", '"2"', "n=[1, null]", "--x", text=True)
    assert (json.loads(done.stdout), done.stderr) == ([[-1, "a b", "2", "--x"], {"n": [1, None]}], "step\nchild\n")
    done = caller("call", "lib/f.py:inverse", "0", text=True)
    assert (done.returncode, done.stdout) == (1, "")
    assert done.stderr.splitlines()[1:3] == [f'  File "{caller.work}/lib/helper.py", line 2, in inverse', "    return 1 / x"]
    assert b"lib/f.py has no function 'other'" in caller("call", "lib/f.py:other").stderr
    assert [caller("call", *words).returncode for words in ([], ["f"], ["none.py:f"])] == [2, 2, 2]
    assert caller("call", "--time-limit", "1s", "time:sleep", "30").returncode == 124


def test_results_that_are_no_json(caller):
    assert b"--result FILE" in caller("call", "builtins:set", "[1]").stderr
    for file, *words in (("a.pkl", "builtins:set", "[1]"), ("a.bin", "builtins:bytes", "3"), ("a.npy", "numpy:eye", "2")):
        assert caller("call", "--result", file, *words).returncode == 0
    assert pickle.loads((caller.work / "a.pkl").read_bytes()) == {1}
    assert (caller.work / "a.bin").read_bytes() == bytes(3)
    assert (caller.work / "a.npy").read_bytes().startswith(b"\x93NUMPY")


def test_map_keeps_the_order_and_a_line_fails_alone_also_by_a_crash(caller):
    (caller.work / "f.py").write_text("import os\ndef f(x):\n    if x == 500: os.kill(os.getpid(), 9)\n    return x + 0 // (x - 7)\n")
    done = caller.bash("seq 1000 | gpl map f.py:f", text=True)
    assert (done.returncode, done.stdout.split()) == (1, ["null" if n in (7, 500) else str(n) for n in range(1, 1001)])
    assert "gpl: line 7: ZeroDivisionError" in done.stderr and "gpl: line 500: " in done.stderr
    assert caller.bash("seq 5 9 | gpl map --unordered f.py:f | sort").stdout.split() == [b"5", b"6", b"8", b"9"]
    assert caller("map", "f.py:f").returncode == 0


def test_numpy_pictures_a_helper_module_and_every_way_to_call(caller):
    (caller.work / "helper.py").write_text("import dataclasses\n@dataclasses.dataclass\nclass Size:\n    side: int\n")
    script(caller, """
        import asyncio, concurrent.futures, helper, numpy, PIL.Image
        @gpulayer.function(frameworks={"numpy": ">=1.20"}, memory="64MiB", timeout=60)
        def solve(a, b): return numpy.linalg.solve(a, b)
        @gpulayer.function
        def shrink(picture, size): return picture.resize((size.side, size.side)), size
        async def awaited(a): return await solve.submit(a, b=a[0])
        """, """
        a = numpy.random.rand(200, 200) + numpy.eye(200) * 200
        for x in (solve.remote(a, a[0]), solve.submit(a, a[0]).result(), asyncio.run(awaited(a)), *solve.map([a], a)):
            assert numpy.allclose(x, solve(a, a[0]))
        picture, size = shrink.remote(PIL.Image.new("RGB", (64, 64), "red"), helper.Size(2))
        assert (list(picture.getdata()), size) == ([(255, 0, 0)] * 4, helper.Size(2))
        with gpulayer.Executor() as pool:
            futures = [pool.submit(pow, 2, n) for n in range(3)]
            assert list(pool.map(lambda n: n * size.side, [1, 2])) == [2, 4]
        assert {each.result() for each in concurrent.futures.as_completed(futures, 0)} == {1, 2, 4}
        assert gpulayer.run(["cat"], input="a", text=True, capture_output=True).stdout == "a"
        assert gpulayer.devices()["schema"]
        assert "--gpuz" in str(error_of(solve.options(gpuz=1).remote))""")


def test_torch_inference_checkpoints_and_a_tensor_of_a_device_that_is_not_here(laptop):
    script(laptop, """
        import torch
        from gpulayer import pytorch
        @pytorch.function(accelerator="cpu")
        def infer(model, x):
            torch.save(model.state_dict(), pytorch.checkpoint_folder() / "model.pt")
            return model.to(pytorch.device())(x).detach()
        @pytorch.function(accelerator="cpu")
        def as_if_on_a_gpu():
            torch.serialization.register_package(0, lambda _: "cuda:0", lambda *_: None)
            return torch.ones(2)
        """, """
        model, x = torch.nn.Sequential(torch.nn.Linear(4, 8), torch.nn.ReLU(), torch.nn.Linear(8, 2)), torch.rand(3, 4)
        assert torch.allclose(infer.remote(model, x), model(x))
        model.load_state_dict(torch.load("checkpoints/model.pt"))
        assert as_if_on_a_gpu.remote().tolist() == [1, 1]""")


def test_the_script_runs_as_it_was_at_the_submit_and_its_progress_comes_at_once(laptop):
    script(laptop, """
        import io
        @gpulayer.function
        def version(): return "old" * 1
        @gpulayer.function
        def slow(): print("step 1"); time.sleep(60)
        """, """
        os.system("gpl peers drain box")
        future = version.submit()
        os.system("sed -i 's/return .old. . 1$/return 2/' main.py; gpl peers resume box")
        assert future.result() == "old" and gpulayer.job(future.job).wait() == 0
        sys.stderr, future = io.StringIO(), slow.submit()
        while "step 1" not in sys.stderr.getvalue(): time.sleep(0.01)
        sys.stderr = sys.__stderr__
        assert future.cancel() and gpulayer.job(future.job).wait() == 130
        assert gpulayer.job(future.job).logs("stderr").endswith("has changed\\nstep 1\\n") """)


def test_exceptions_come_as_themselves_and_what_cannot_travel_is_named(laptop):
    script(laptop, """
        import threading, urllib.error
        class Own(Exception):
            def __init__(self, a, b): super().__init__(f"{a} and {b}"); self.a = a
        class Bound(Exception): pass
        @gpulayer.function
        def do(text): return eval(text)
        def fail(error): raise error
        """, """
        pid = do.remote("os.getpid()")
        error = error_of(do.remote, "fail(urllib.error.HTTPError('http://a', 404, 'gone', {}, open(__file__)))")
        assert (type(error), error.code) == (urllib.error.HTTPError, 404) and f'"{__file__}", line' in str(error.__cause__)
        error = error_of(do.remote, "fail(Own(1, 2))")
        assert (type(error), str(error), error.a) == (Own, "1 and 2", 1)
        error = error_of(do.remote, "fail(Bound('why', threading.Lock()))")
        assert type(error) is gpulayer.RemoteError and str(error).startswith("Bound: ('why'"), error
        for argument, words in (((n for n in ()), "cannot serialize argument 1: generators"),
                                (open(__file__), "open files are not supported"),
                                ("(n for n in ())", "cannot serialize the result: generators"),
                                ("threading.Lock()", "lock")):
            error = error_of(do.remote, argument)
            assert type(error) is gpulayer.SerializationError and words in str(error), error
        assert do.remote(f"os.path.exists('/proc/{pid}')")
        texts = [f"{n} + 0 // ({n} - 42)" for n in range(100)]
        values = list(do.map(texts, return_exceptions=True))
        assert type(values.pop(42)) is ZeroDivisionError and values == [n for n in range(100) if n != 42]
        assert type(error_of(list, do.map(texts))) is ZeroDivisionError
        assert "out of memory" in str(error_of(do.remote, "os.kill(os.getpid(), 9)"))
        assert do.remote("1") == 1""")


def test_a_notebook(laptop):
    notebook(laptop, """
        import dataclasses, numpy
        @dataclasses.dataclass
        class Point:
            x: int
        factor = 2
        def scaled(x): return factor // x""", """
        @gpulayer.function
        def f(point): return Point(scaled(point.x))""", """
        assert f.remote(Point(1)) == Point(2)
        factor = 3
        assert list(f.map([Point(1)])) == [Point(3)]
        assert "factor // x" in str(error_of(f.remote, Point(0)).__cause__)
        factor = numpy.zeros(100_000_000)
        assert "scaled captures 'factor' (800 MB)" in str(error_of(f.remote, Point(1)))""")


def test_classes_and_globals_of_a_notebook_are_as_they_are_now_without_cloudpickle(laptop):
    notebook(laptop, """
        import functools, multiprocessing, typing
        sys.modules["cloudpickle"], there, K, T, model = None, gpulayer.function, 1, typing.TypeVar("T"), None
        class A(typing.Generic[T]):
            k, rate = K, 1
            class Inner: pass
            def __init__(self, n=K): super().__init__(); self.n = n
            def other(self): return B()
        class B:
            def other(self): return A()
        @functools.lru_cache
        def load():
            global model; model = 5
        def square(x): return x * x
        def f(inner):
            load()
            with multiprocessing.Pool(1) as pool:
                return model, A.k, A.rate, B().other().n, isinstance(inner, A.Inner), pool.map(square, [3])""", """
        K = A.rate = 2
        assert there(f).remote(A.Inner()) == (5, 1, 2, 1, True, [9])
        def adder(K): return lambda: K + square(2)
        assert there(adder(3)).remote() == 7""")


def test_a_warm_call_does_what_a_cold_one_would(laptop):
    script(laptop, """
        import functools, logging, subprocess
        there, words = gpulayer.function, sys.argv[1:]
        @there(out="log")
        def log(text): logging.basicConfig(filename="log", format="%(message)s"); logging.error(text)
        def shared(one, other): return one is other[0], words
        def leave_one(): return subprocess.Popen(["sleep", "60"]).pid
        """, """
        for text in "ab":
            log.remote(text)
            assert open("log").read() == text + "\\n"
            os.remove("log")
            sys.argv[1:], one = [text], []
            assert there(shared).remote(one, other=[one]) == (True, [text])
            sys.argv[1:] = []
            assert there(functools.partial(list.pop, [1, 2])).remote() == 2
        future = there(leave_one).submit()
        assert gpulayer.job(future.job).wait() == 0
        # Without a subreaper, the killed process becomes a zombie of pytest.
        assert subprocess.getoutput(f"ps -o state=,ppid= -p {future.result()}").split() in ([], ["Z", str(os.getppid())])
        assert "UTF-8" in str(error_of(there(abs, out="\\udcff").remote, 1))
        there(time.sleep).map([600]).close()""")
    laptop.bash("for n in 1 2; do mkdir $n; echo f = lambda: $n > $n/helper.py; echo from helper import f > $n/x.py; done")
    assert [laptop("call", f"{n}/x.py:f").stdout for n in (1, 2)] == [b"1\n", b"2\n"]


def test_ctrl_c_in_a_map_cancels_the_rest_and_the_next_call_works(laptop):
    script(laptop, "nap = gpulayer.function(time.sleep)", """
        import signal, threading, traceback
        values = nap.map([0] + [60] * 50)
        next(values)
        def interrupt():
            main = threading.main_thread().ident
            while "receive" not in [frame.name for frame in traceback.extract_stack(sys._current_frames()[main])]:
                time.sleep(0.01)  # until the map waits for its next value
            os.kill(os.getpid(), signal.SIGINT)
        threading.Timer(0.1, interrupt).start()
        try: sys.exit(list(values))
        except KeyboardInterrupt: nap.remote(0)""")
    assert laptop("wait", "1").returncode == 130
    mapping = laptop.start("map", "os:system", stdin=subprocess.PIPE)
    with mapping:
        mapping.stdin.write(b"echo runs; sleep 60\n" * 50)
        mapping.stdin.close()
        mapping.stderr.readline()
        mapping.send_signal(signal.SIGINT)
        assert mapping.wait(20) == 130
    assert laptop("wait", "last").returncode == 130


def test_remote_inside_remote_deeper_than_there_are_processors(caller):
    script(caller, """
        @gpulayer.function
        def depth(n): return n and 1 + depth.remote(n - 1)
        """, """
        assert list(depth.map([os.cpu_count() + 1, 1, 1])) == [os.cpu_count() + 1, 1, 1]""")


def test_a_large_argument_travels_once(pair):
    laptop, box = pair
    script(laptop, "", """
        data, size = os.urandom(10_000_000), gpulayer.function(len)
        assert [size.remote(data), *size.map([data] * 5)] == [len(data)] * 6
        assert len(gpulayer.function(os.urandom).remote(20_000_000)) == 20_000_000""")
    assert 10e6 < box.received_bytes() < 12e6


def test_an_interpreter_stays_for_its_submitter_and_gives_way_with_its_gpu(pair):
    laptop, box = pair

    def pid(place, *options):
        done = place("call", *options, "os:getpid")
        place("wait", "last", check=True)  # The value arrives before the interpreter is free again.
        return int(done.stdout)
    first = pid(laptop)
    time.sleep(1)  # A job's description has the second of its submission.
    assert first == pid(laptop) != pid(box)
    holder = pid(laptop, "--gpus", "1")
    assert pid(laptop, "--gpus", "1") == holder
    assert b"interpreter" in box("devices").stdout
    assert laptop("run", "--gpus", "1", "--", "test", "!", "-e", f"/proc/{holder}").returncode == 0


def test_a_pytorch_job_needs_a_torch_that_drives_the_gpu_and_a_plain_one_does_not(pair):
    laptop, box = pair
    venv = Venv(laptop.home / "venv").install_torch("12.1")
    laptop.env.update(venv.active(laptop))
    (laptop.work / "f.py").write_text("def f():\n    import torch\n    return torch.__version__\n")
    torch = ["--gpu", "cuda", "--integration", "pytorch", "f.py:f"]
    refused = laptop("call", "--environment", "none", *torch, text=True)
    of_each_peer = re.compile("gpl:   .*\n")  # These lines depend on the machine's Python installations.
    said = of_each_peer.sub("", refused.stderr)
    assert (refused.returncode, said) == (125, (CASES / "functions" / "no_cuda_torch.txt").read_text())
    refused = laptop("call", "--environment", "none", "--gpu", "cuda", "--integration", "jax", "f.py:f", text=True)
    said = re.sub("installed in .*", "installed", refused.stderr)  # which, where the machine has several Pythons
    said = of_each_peer.sub("", said)
    assert (refused.returncode, said) == (125, (CASES / "functions" / "no_jax.txt").read_text())
    assert laptop("call", "--environment", "none", "--gpu", "cuda", "os:getenv", "GPL_GPUS").stdout == b'"cuda:0"\n'
    assert laptop("call", *torch).stdout == b'"2.4.0+cu121"\n'


def test_values_and_errors_cross_between_two_environments_of_one_python(pair):
    check_all_pairs(pair, [sys.executable])


def check_all_pairs(pair, pythons):
    """Calls from each interpreter into a virtual environment of each. The stage `functions` passes eight versions."""
    laptop, box = pair
    there = [Venv(box.home / str(number), python).root for number, python in enumerate(pythons)]
    for python, environment in itertools.product(pythons, there):
        script(laptop, f"""
            import dataclasses, pathlib, pickle
            there = gpulayer.function(environment="{environment}")
            @dataclasses.dataclass
            class Thing: path: pathlib.Path
            @there
            def f(thing): return Thing(thing.path / sys.prefix)
            class Block:
                def __init__(self, data): self.data = data
                def __reduce__(self): return Block, (pickle.PickleBuffer(self.data),)
            @gpulayer.actor(environment="{environment}")
            class Echo:
                def echo(self, value): return value
            """, f"""
            assert f.remote(Thing(pathlib.Path())) == Thing(pathlib.Path("{environment}"))
            error = error_of(f.remote, 1)
            assert type(error) is AttributeError, ("{environment}", error, error.__cause__)
            data = bytearray(os.urandom(1 << 20))
            with Echo.remote() as echo:
                assert echo.echo.remote(there(lambda block: block).submit(Block(data))).data == data
            version = there(lambda: sys.version_info[:2]).remote()
            if sys.prefix == "/usr":  # which has cloudpickle
                unwritten = eval("lambda: 5")
                assert gpulayer.function(unwritten).remote() == 5
                words = "cloudpickle" if version == sys.version_info[:2] else "to %d.%d" % version
                assert words in str(error_of(there(unwritten).remote))""", python)


def test_the_package_is_installed_by_gpl_or_by_its_wheel(run):
    use = "import gpulayer; print(gpulayer.function(abs).remote(-3))"
    venv = Venv(run.home / "venv")
    assert run("python", "--install", env=venv.active(run)).returncode == 0
    (run.bin / "gpl").unlink()
    assert run.command(venv.root / "bin/python", "-c", use).stdout == b"3\n"
    wheel = run.command(ROOT / "scripts" / "package", run.gpl, run.home, text=True).stdout.strip()
    done = run.bash(f"python3 -m venv ~/other && ~/other/bin/pip -q install --no-index {wheel} && ~/other/bin/python -c '{use}'",
                    timeout=240)
    assert done.stdout == b"3\n", done.stderr


def test_a_package_of_another_protocol_is_told_to_install_itself_again(run):
    program = "import gpulayer, os; gpulayer._link._PROTOCOL -= 1; gpulayer.function(os.getpid).remote()"
    done = with_package(run).command(sys.executable, "-c", program)
    assert done.returncode == 1 and b"Run 'gpl python --install'" in done.stderr
