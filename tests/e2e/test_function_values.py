"""Pipelined submits, large values, and futures as arguments."""
import contextlib
import sys

import pytest
from conftest import eventually, walk
from gates import Gate
from machines import cluster, machines
from namespaces import needs_namespaces
from test_functions import caller, laptop, notebook, pair, script, with_package  # noqa: F401

pytestmark = needs_namespaces

DO = """
    import numpy, signal, subprocess
    @gpulayer.function
    def do(text, value=None): return eval(text)
    def warm_up(): [each.result() for each in [do.submit("1") for _ in range(5)]]
    """


@pytest.fixture
def alone(gpl):
    with machines(gpl, 1, names=["desk"]) as (desk,):
        desk.bash("mount -t tmpfs none /dev/shm", check=True)
        yield with_package(desk.work_on())


def stored_bytes(machine):
    total = 0
    for path in walk(machine.state):
        if "wal" not in str(path) and path.name not in ("exits", "spare") and path.is_file():
            with contextlib.suppress(FileNotFoundError):  # The peer removes files meanwhile.
                total += path.lstat().st_size
    return total


def test_each_submit_of_a_loop_is_a_job_that_sees_the_files_of_its_moment(alone):
    alone.bash("git init -q && mkdir -p sub ../data && echo 0 | tee sub/n ../data/n", check=True)
    script(alone, DO, """
        read, futures = do.options(data="../data"), []
        for n in range(1, 9):
            time.sleep(0.15)  # Files that are newer are always read again.
            path = "sub/n" if n % 2 else "../data/n"
            for _ in range(10):
                futures.append((read.submit("open('sub/n').read(), open('data/n').read(), os.listdir('sub')"),
                                (open("sub/n").read(), open("../data/n").read(), os.listdir("sub"))))
            if n == 4: open("sub/new", "w").close()
            elif n == 5: open("../replacement", "w").write("r"); os.replace("../replacement", path)
            else: open(path, "w").write(str(n))
        for future, (one, other, names) in futures:
            assert future.result()[:2] == (one, other) and sorted(future.result()[2]) == sorted(names)
        assert [future.job for future, _ in futures] == list(range(1, 81))
        assert "GPU" in str(error_of(do.options(gpus=64).submit, "1"))""")


def test_calls_see_writes_through_a_mapping_and_a_link_that_is_repointed(alone):
    alone.bash("mkdir ../1 ../2; echo 1 > ../1/model; echo 2 > ../2/model; ln -s 1 ../latest", check=True)
    script(alone, DO, """
        read = do.options(data="../latest/model")
        mapped = numpy.lib.format.open_memmap("x.npy", "w+", shape=(1,))
        for n in (1, 2, 1):
            for change in (mapped.flush, lambda: os.system(f"ln -sfn {n} ../latest")):
                time.sleep(0.15)
                [read.remote("1") for _ in range(4)]
                if change == mapped.flush: mapped[0] = n
                change()
                expected = (mapped[0], open("../latest/model").read())
                assert read.remote("float(numpy.load('x.npy')[0]), open('model').read()") == expected""")


def test_a_map_can_follow_an_array_task_by_task(alone):
    alone("submit", "--array", "0-1", "--", "true", check=True)
    assert alone("map", "--after", "1:each", "builtins:abs", input=b"-1\n-2\n").stdout == b"1\n2\n"


def test_a_submit_does_not_wait_for_the_peer_and_a_cancel_withdraws_it(alone):
    gate = Gate(alone)
    script(alone, DO, f"""
        for _ in range(20):  # A busy machine may miss the moment in which calls are pipelined.
            warm_up()
            os.kill({alone.worker.pid}, signal.SIGSTOP)
            resume = subprocess.Popen(["sh", "-c", "sleep 1; kill -CONT {alone.worker.pid}"])
            future = do.submit("os.system('{gate.wait}') or open(value, 'w').close()", os.path.abspath("../ran"))
            was_early = "T" in open("/proc/{alone.worker.pid}/stat").read().split()[2] and future.cancel()
            resume.wait()
            if was_early: break
            open("{gate.path}", "w").close()
            future.result(), os.remove("../ran"), os.remove("{gate.path}")
        assert was_early and (future.job is None or gpulayer.job(future.job).wait() == 130)
        # The call may have started before the peer read its withdrawal. With the gate closed, only that can end it.
        do.remote("1")
        subprocess.run(["gpl", "wait", "-q", "all"])
        open("{gate.path}", "w").close()
        assert do.remote("time.sleep(0.5) or 1") == 1 and not os.path.exists("../ran")""")


def test_coalesced_submits_share_jobs_but_keep_their_own_arguments_and_outcomes(laptop):  # noqa: F811
    script(laptop, DO, """
        shared, state, futures = do.options(coalesce=True), [], []
        assert "GPU" in str(error_of(shared.options(gpus=64).submit, "1"))
        for n in range(500):
            state.append(n)
            futures.append(shared.submit("len(value) + 0 // (len(value) - 43)", state))
        assert type(futures.pop(42).exception()) is ZeroDivisionError
        assert [future.result() for future in futures] == [n for n in range(1, 501) if n != 43]
        assert len({future.job for future in futures}) < 250
        assert shared.submit("value", futures[0]).result() == shared.remote("1") == 1
        slow = shared.submit("time.sleep(600)")
        job = slow.job
        assert slow.cancel() and gpulayer.job(job).wait() == 130
        shared.submit("print('after the end')")""").index("after the end")


def test_a_coalesced_submit_keeps_the_options_of_its_moment_and_can_be_cancelled_alone(alone):
    script(alone, DO, """
        warm_up()
        variables, futures = {}, []
        shared = do.options(coalesce=True, env=variables)
        for n in (0, 1):
            variables["N"] = n
            futures += [shared.submit("int(os.environ['N'])") for _ in range(5)]
        assert [future.result() for future in futures] == [0] * 5 + [1] * 5
        shared.submit("1")
        wanted, hung = shared.submit("time.sleep(0.3) or 1"), shared.submit("time.sleep(600)")
        assert hung.job and hung.cancel() and wanted.result() == 1 and gpulayer.job(hung.job).wait() == 130
        saves = do.options(coalesce=True, out="*.txt")
        futures = [saves.submit("time.sleep(value / 10) or open(f'{value}.txt', 'w').close()", n) for n in range(4)]
        assert all(future.result() or os.path.exists(f"{n}.txt") for n, future in enumerate(futures))""")


def test_a_callback_can_pass_on_a_future_that_depends_on_its_own(alone):
    gate = Gate(alone)
    script(alone, DO, f"""
        import queue
        first, results = do.submit("os.system(value) or 1", {gate.wait!r}), queue.Queue()
        first.add_done_callback(lambda _: results.put(do.submit("value + 1", second)))
        second = do.submit("value + 1", first)
        open("{gate.path}", "w").close()
        assert results.get(timeout=20).result() == 3""")


def test_arrays_and_tensors_keep_their_layout_and_are_writable(caller):  # noqa: F811
    script(caller, DO, """
        import torch
        base = numpy.arange(1_200_000.).reshape(1200, 1000)
        frozen = base.copy(); frozen.flags.writeable = False
        for array in (base, base.T, base[::2, ::3], base[:10], frozen, base.astype("M8[s]"), base[:9].astype(object)):
            back = do.remote("value if value.flags.writeable else None", array)
            assert back.flags.writeable and back.dtype == array.dtype and (back == array).all()
        assert do.remote("value", base.T).flags.f_contiguous
        images = torch.rand(64, 3, 64, 64)
        tensors = [images, images[5], images[5, 0, 0], images.bfloat16(), images[:, :, ::2], torch.nn.Parameter(images),
                   images.to(memory_format=torch.channels_last), torch.ones(1).expand(1000, 1000)]
        for tensor, back in zip(tensors, do.remote("value", tensors)):
            assert type(back) is type(tensor) and back.requires_grad == tensor.requires_grad and back.equal(tensor)
            assert back.storage().size() <= tensor.numel()
            assert back.is_contiguous() or back.stride() == tensor.stride()""")


def test_on_one_machine_large_values_bypass_the_disk_and_are_never_overwritten(alone):
    before = stored_bytes(alone)
    script(alone, DO + "kept = []", """
        data = numpy.frombuffer(bytearray(os.urandom(16 << 20)), numpy.uint8)
        sums, results = [], []
        for n in range(6):
            data[-1 - n] += 1
            sums.append(int(data.sum()))
            future = do.submit("kept.append(value) or [int(each.sum()) for each in kept]", data)
            assert set(future.result()) <= set(sums) and future.result()[-1] == sums[-1]
            gpulayer.job(future.job).wait()
            results.append(do.remote("numpy.full(16 << 20, value, numpy.uint8)", n))
        assert [(each.min(), each.max()) for each in results] == [(n, n) for n in range(6)]
        assert do.remote("value.fill(0)", data) is None and do.remote("int(value.sum())", data) == sums[-1]
        used = lambda: int(os.popen("du -s /dev/shm").read().split()[0])
        before, futures = used(), [do.submit("time.sleep(0.05)", data) for _ in range(10)]
        assert used() <= before + 1024""")
    assert stored_bytes(alone) - before < 8 << 20
    assert b"no longer available" in alone("rerun", "1").stderr + alone("wait", "last").stderr + \
        alone("logs", "--stdout", "last").stdout
    killed = "import gpulayer, os; gpulayer.function(len).remote(bytes(2 << 20)); os.kill(os.getpid(), 9)"
    assert alone.command(sys.executable, "-c", killed).returncode == -9
    eventually(lambda: alone.command("ls", "/dev/shm").stdout == b"")


def test_values_are_deleted_if_a_killed_caller_releases_its_lock_last(alone):
    killed = ("import gpulayer, os, subprocess; gpulayer.function(len).remote(bytes(2 << 20));"
              "assert os.listdir('/dev/shm');"
              "subprocess.Popen(['sleep', '0.3'], pass_fds=gpulayer._segments._store.descriptors);"
              "os.kill(os.getpid(), 9)")
    assert alone.command(sys.executable, "-c", killed).returncode == -9
    eventually(lambda: alone.command("ls", "/dev/shm").stdout == b"")


def test_after_an_error_gpl_does_not_wait_for_the_locks_of_a_running_caller(alone):
    program = """if True:
        import fcntl, gpulayer, os, subprocess
        paths = [f"/dev/shm/gpulayer-values-{os.getpid()}-{number}" for number in range(100)]
        for path in paths:
            os.mkdir(path)
            fcntl.flock(os.open(path, os.O_RDONLY), fcntl.LOCK_SH)
        server = subprocess.Popen([gpulayer._commands.program(), "python", "--serve"], stdin=subprocess.PIPE, bufsize=0,
                                  env=dict(os.environ, GPL_PACKAGE_PROTOCOL=str(gpulayer._link._PROTOCOL)))
        server.stdin.write((9).to_bytes(8, "little") + (1).to_bytes(8, "little") + b"?")
        assert server.wait(20) != 0 and all(map(os.path.exists, paths))
        for path in paths:
            os.rmdir(path)"""
    done = alone.command(sys.executable, "-c", program)
    assert done.returncode == 0, done.stderr


def test_a_small_or_emptied_dev_shm_is_no_obstacle(alone):
    alone.bash("mount -o remount,size=4m /dev/shm", check=True)
    script(alone, DO, """
        data = os.urandom(9 << 20)
        assert do.remote("value", data) == do.submit("value", data).result() == data
        do.remote("1", data[:100_000]), os.system("rm -r /dev/shm/*")
        assert do.remote("len(value)", data[:100_000]) == 100_000""")


def test_a_future_is_an_argument(caller):  # noqa: F811
    script(caller, DO, """
        slow = do.submit("time.sleep(0.3) or 20")
        nested = do.submit("value['a'][0] + value['b']", {"a": [slow], "b": do.submit("1")})
        assert nested.result() == 21 and do.remote("value * 2", slow) == 40
        failed = do.submit("time.sleep(0.1) or 1 / 0")
        assert type(do.submit("value", failed).exception()) is ZeroDivisionError
        assert type(error_of(do.remote, "value", failed)) is ZeroDivisionError
        one, other = do.map(["value"] * 2, [failed, slow], return_exceptions=True)
        assert (type(one), other) == (ZeroDivisionError, 20)
        import queue
        first, later, results = do.submit("time.sleep(0.1)"), do.submit("time.sleep(0.4) or 2"), queue.Queue()
        first.add_done_callback(lambda _: results.put(do.remote("value", later)))
        assert results.get() == 2""")


def test_a_call_that_waits_for_a_future_keeps_its_files_and_can_be_refused_or_cancelled(laptop):  # noqa: F811
    script(laptop, DO, """
        os.system("echo old > text; gpl peers drain box")
        first = do.submit("1")
        second, third = do.submit("open('text').read() * value", first), do.submit("value", first)
        fourth = do.submit("value", third)
        assert "GPU" in str(error_of(do.options(gpus=64).submit, "value", first))
        assert third.cancel() and "was cancelled" in str(fourth.exception()) and third.job is None
        writes = do.options(out="text").submit("open('text', 'w').write('remote')", second)
        os.system("sleep 0.1; echo new > text; gpl peers resume box")
        assert second.result() == "old\\n" and second.job == 2
        assert writes.result() and open("text").read() == "new\\n" """)


def test_a_large_result_moves_between_workers_without_visiting_the_caller(gpl):
    with machines(gpl, 4, names=["laptop", "hub", "one", "two"]) as (home, hub, one, two):
        # The peer that received the job may get a second copy of the value while `look` is queued. It is therefore
        # neither the caller nor one of the two workers.
        cluster(hub, one, two, join=f"--join={hub.host.v4}")
        home.take_key(hub)
        home.env["GPL_PEERS"] = hub.host.v4
        notebook(with_package(home), """
            import numpy
            class Batch:
                def __init__(self): self.data = numpy.frombuffer(bytearray(os.urandom(20_000_000)), numpy.uint8)
            make = gpulayer.function(lambda: Batch(), on="one")
            look = gpulayer.function(lambda batch: (len(batch.data), os.listdir()), on="two")
            received = lambda: int(open("/proc/net/dev").read().split("eth0:")[1].split()[0])""", """
            batch = make.submit()
            assert look.submit(batch).result() == look.remote(batch) == (20_000_000, ["main.py"])
            assert received() < 2e6
            assert type(batch.result()) is Batch and batch.result() is batch.result() and received() > 20e6""")
        assert 20e6 < two.received_bytes() < 23e6
        eventually(lambda: not walk(one.state, "result"))
        eventually(lambda: home.told("status", "1")["jobs"][0]["kept_files"] == 0)


def test_a_download_that_hangs_or_fails_holds_up_no_other_call(pair):  # noqa: F811
    home, box = pair
    script(home, DO, f"""
        import asyncio, concurrent.futures
        async def awaited(future): return await future
        assert len(asyncio.run(awaited(do.submit("bytes(2 << 20)")))) == 2 << 20
        future, forgotten = [do.submit("os.urandom(2 << 20)") for _ in range(2)]
        os.system(f"gpl wait {{future.job}} {{forgotten.job}}; gpl forget {{forgotten.job}}; gpl peers resume")
        assert "cannot download the result of job 3" in str(error_of(forgotten.result))
        async def wrapped(future): return await asyncio.wrap_future(future)
        for form in (awaited, wrapped): assert type(error_of(asyncio.run, form(forgotten))) is gpulayer.Error
        assert "job 3" in str(error_of(do.remote, "value", forgotten))
        os.kill({box.worker.pid}, signal.SIGSTOP)
        try:
            assert type(error_of(future.result, 0.2)) is concurrent.futures.TimeoutError
            assert "GPU" in str(error_of(do.options(gpus=64).submit, "1"))
        finally:
            os.kill({box.worker.pid}, signal.SIGCONT)
        assert len(future.result()) == 2 << 20""")


def test_a_call_gets_the_current_value_of_a_copied_variable(laptop):  # noqa: F811
    (laptop.work / "names").write_text("TOKEN\n")
    script(laptop, "def token(): return os.environ['TOKEN'][::-1]", """
        for options in ({"secret": ["TOKEN"]}, {"env_file": "names"}):
            for value in ("first", "second"):
                os.environ["TOKEN"] = value
                assert gpulayer.function(token, **options).remote() == value[::-1]""")


@pytest.mark.parametrize("default", ['secret = ["TOKEN"]', 'env = ["TOKEN"]'])
def test_a_project_default_copies_the_current_value_of_a_variable(laptop, default):  # noqa: F811
    (laptop.work / ".gpl.toml").write_text(default + "\n")
    laptop.env["TOKEN"] = "start"
    laptop("run", "--trust-project", check=True)
    script(laptop, "def token(): return os.environ.get('TOKEN', '')[::-1]", """
        values = ["start", "start", "start", "second", "a=b", "start"]
        for coalesce in (False, True):
            futures = []
            for value in values:
                os.environ["TOKEN"] = value
                futures.append(gpulayer.function(token, coalesce=coalesce).submit())
            assert [each.result()[::-1] for each in futures] == values
        assert len(gpulayer._link._links) == 1""")


def test_a_call_that_is_cancelled_in_the_queue_names_no_machine(laptop):  # noqa: F811
    script(laptop, "import subprocess", """
        future = gpulayer.function(abs, label="is=absent", allow_pending=True).submit(1)
        subprocess.run(["gpl", "cancel", str(future.job)], check=True)
        assert str(future.exception()) == f"job {future.job}: the call was cancelled", future.exception()""")


def test_the_next_call_follows_an_edit_of_the_projects_defaults(laptop):  # noqa: F811
    script(laptop, "", """
        assert gpulayer.function(abs).remote(-1) == 1
        with open(".gpl.toml", "w") as file: file.write("cpus = 999")
        assert "999" in str(error_of(gpulayer.function(abs).remote, -1))""")
