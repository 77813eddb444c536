"""Warm interpreters, and functions as people write them."""
import sys

from namespaces import needs_namespaces
from pythons import Venv
from test_functions import caller, laptop, pair, script, with_package  # noqa: F401

pytestmark = needs_namespaces

DO = """
    @gpulayer.function
    def do(text): return eval(text)
    def call(function, *args):
        future = function.submit(*args)
        gpulayer.job(future.job).wait()  # The value arrives before the interpreter is free again.
        return future.result()
    """


def test_an_interpreter_is_replaced_only_when_something_that_it_imported_changes(laptop):  # noqa: F811
    # Python reuses bytecode if the source has the same size and was modified in the same second.
    laptop.bash("echo 'x = 1' > helper.py; touch -d yesterday helper.py; echo 1 > settings; echo old > data; "
                "git init -q; git add .; git -c user.name=a -c user.email=a@b commit -qm a", check=True)
    said = script(laptop, DO + "import helper; setting = open('settings').read()", """
        look = lambda: call(do, "os.getpid(), helper.__dict__.setdefault('id', os.urandom(8)), helper.x, setting")
        first = look()
        os.system("echo {} > notes.ipynb; echo new > data; touch helper.py; echo 'y = 5' > late.py")
        assert look() == first
        assert call(do, "open('data').read(), __import__('late').y, os.getenv('GPL_GIT_DIRTY')") == ("new\\n", 5, "1")
        os.system("echo 'x = 2' > other; touch -r helper.py other; mv other helper.py")
        second = look()
        assert second[1] != first[1] and second[2] == 2 and look() == second
        os.system("echo 2 > settings")
        assert look()[3] == "2\\n" """)
    assert said.splitlines() == [f"gpl: restarted the Python interpreter on box, because '{name}' has changed"
                                 for name in ("helper.py", "settings")]


def test_listings_at_import_time_and_modules_of_any_kind_count_as_loaded(laptop):  # noqa: F811
    laptop.bash("mkdir data; touch data/1; echo 'x = 1' > plugin.py", check=True)
    script(laptop, DO + "import glob, importlib.metadata, importlib.util; FILES = glob.glob('data/*')" + """
    list(importlib.metadata.distributions())
    @gpulayer.function
    def plugin(loaded=[]):
        if not loaded:
            spec = importlib.util.spec_from_file_location("plugin", "plugin.py")
            loaded.append(importlib.util.module_from_spec(spec))
            spec.loader.exec_module(loaded[0])
        return loaded[0].x, id(loaded[0]), len(FILES), time.__dict__.setdefault("start", time.time())
    """, """
        first = call(plugin)
        os.system("touch new.ipynb")
        assert call(plugin) == first
        os.system("echo 'x = 22' > plugin.py")
        assert call(plugin)[0] == 22
        os.system("touch data/2")
        assert call(plugin)[2] == 2""")


def test_variables_that_a_call_sets_stay_with_its_function(laptop):  # noqa: F811
    (laptop.work / "late.py").write_text("import os\nos.environ['BY_LATE_IMPORT'] = '1'\n")
    script(laptop, DO + """import subprocess; os.environ["BY_IMPORT"] = "1"
    @gpulayer.function
    def change():
        import late
        earlier = os.environ.get("BY_CALL")
        os.environ["BY_CALL"] = "1"; os.putenv("UNSEEN", "1"); os.environ.pop("HOME", None)
        return os.getpid(), earlier
    """, """
        pid, _ = call(change)
        shown = "os.getpid(), subprocess.getoutput('echo $BY_IMPORT,$BY_LATE_IMPORT,$BY_CALL,$UNSEEN,${HOME+home}')"
        assert call(do, shown) == (pid, "1,1,,,home") and call(do, "os.environ.get('BY_CALL')") is None
        assert call(change) == (pid, "1")""")


def test_definitions_under_the_main_guard(caller):  # noqa: F811
    script(caller, "import dataclasses\ndef double(x): return 2 * x", """
        sys.modules["cloudpickle"], offset = None, 1
        @dataclasses.dataclass
        class Point: x: int
        @gpulayer.function
        def moved(point): return Point(double(point.x) + offset)
        def plain(x): return x + offset
        assert moved.remote(Point(1)) == Point(3) and gpulayer.Executor().submit(plain, 1).result() == 2
        @gpulayer.actor
        class Holder:
            def get(self): return Point(double(offset))
        with Holder.remote() as holder: assert holder.get.remote() == Point(2)""")


def test_modules_from_outside_the_project_are_sent_and_named_as_the_caller_knows_them(laptop):  # noqa: F811
    laptop.bash("mkdir -p ../lib/package ../lib/data; cd ../lib; echo 'def fail(): 1 / 0' > util.py; "
                "echo 'x = 1' > package/__init__.py; echo 'raise SystemExit' > colorsys.py; echo a > data/secret")
    said = script(laptop, DO + "sys.path.append('../lib'); import util", """
        assert call(do, "__import__('package').x, __import__('colorsys').ONE_THIRD") == (1, 1 / 3)
        assert call(do, "sorted(os.listdir(os.path.dirname(util.__file__)))") == ["package", "util.py"]
        assert f'"{os.path.realpath("../lib/util.py")}", line 1' in str(error_of(call, do, "util.fail()").__cause__)
        open("../lib/util.py", "w").write("def fail(): return 'fixed'")
        assert call(do, "util.fail()") == "fixed" """)
    assert "'util.py' has changed" in said


def test_tracebacks_name_packages_by_the_callers_paths(laptop):  # noqa: F811
    venv = Venv(laptop.home / "venv").install("thing", "1", {"thing/__init__.py": "def fail(): 1 / 0\n"})
    script(laptop, "import thing", """
        assert f'"{thing.__file__}", line 1' in str(error_of(gpulayer.function(thing.fail).remote).__cause__)""",
           venv.root / "bin/python")
    assert f'"{venv.site}/thing/__init__.py"' in laptop("call", "thing:fail", env=venv.active(laptop), text=True).stderr


def test_calls_from_the_worker_processes_of_other_libraries(laptop):  # noqa: F811
    script(laptop, DO, """
        import cloudpickle, multiprocessing, subprocess
        for method in ("fork", "spawn"):
            do.remote("bytes(2 << 20)")
            with multiprocessing.get_context(method).Pool(1) as pool:
                assert pool.map(do.remote, ["1", "bytes(2 << 20)"]) == [1, bytes(2 << 20)]
        @gpulayer.function
        def guarded(text): return eval(text)
        # As joblib does it: the worker has another main module.
        worker = [sys.executable, "-c", "import pickle, sys; print(pickle.load(sys.stdin.buffer)('6 * 7'))"]
        for function in (do, guarded):
            assert subprocess.check_output(worker, input=cloudpickle.dumps(function.remote)) == b"42\\n" """)


def test_a_trial_of_an_in_memory_optuna_study_is_refused(laptop):  # noqa: F811
    (laptop.work / "optuna").mkdir()
    (laptop.work / "optuna/__init__.py").touch()
    (laptop.work / "optuna/trial.py").write_text(
        "class InMemoryStorage: pass\nclass Trial:\n    storage = InMemoryStorage()\n")
    assert "study would not see" in script(laptop, "import optuna.trial", """
        try: gpulayer.function(bool).remote(optuna.trial.Trial())
        except gpulayer.SerializationError as error: print(error, file=__import__("sys").stderr)""")


def test_a_function_from_the_prompt_replaces_that_of_the_script_before_it(run):
    (with_package(run).work / "first.py").write_text("import gpulayer\n@gpulayer.function\ndef f(): return 'old'\n")
    typed = "@gpulayer.function\ndef f(): return 'new'\n\nprint(f.remote())\n"
    done = run.command(sys.executable, "-i", "first.py", input=typed, text=True)
    assert done.stdout == "new\n", done.stderr


def test_an_interpreter_is_not_kept_with_an_output_file_in_any_descriptor(laptop):  # noqa: F811
    script(laptop, DO + """
    def leave_open(descriptor):
        opened = os.open("output", os.O_WRONLY | os.O_CREAT)
        if descriptor is not None: os.dup2(opened, descriptor), os.close(opened)
        return os.getpid()
    """, """
        for descriptor in (None, 0, 1, 2):
            pid = call(gpulayer.function(leave_open), descriptor)
            assert call(do, "os.getpid()") != pid, descriptor""")
