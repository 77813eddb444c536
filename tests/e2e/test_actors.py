"""gpulayer.actor, from a laptop to a box that sees none of its files, and without a cluster."""
import socket
import subprocess
import sys

from machines import cluster, machines
from members import ok
from namespaces import needs_namespaces
from test_functions import HEAD, caller, laptop, notebook, pair, script, with_package  # noqa: F401
from test_hostile import framed, pack

pytestmark = needs_namespaces

OPEN_TUNNEL = 46
HELLO = b"\1" + pack([0, [0, [6, 6, b"test"]]])
COUNTER = """
    import concurrent.futures, threading
    @gpulayer.actor
    class Counter:
        def __init__(self, start=0): self.count, self.seen = 0 + start, []
        def add(self, n): self.count += n; return self.count
        def note(self, x): self.seen.append(x); return len(self.seen)
        def do(self, text, value=None): return eval(text)
        async def later(self): return self.count
    """


def test_methods_run_in_order_on_one_instance_whatever_files_change(caller):  # noqa: F811
    said = script(caller, COUNTER, """
        with Counter.remote(10) as counter:
            futures = [counter.note.submit(n) for n in range(200)]
            mapped = counter.note.map(range(200, 400))
            assert counter.do.remote("self.seen") == list(range(400))
            assert [each.result() for each in futures] + list(mapped) == list(range(1, 401))
            open("main.py", "a").write("\\n# edited")
            assert counter.add.remote(n=1) == counter.later.remote() == 11
            error = error_of(counter.do.remote, "1 / 0")
            assert type(error) is ZeroDivisionError and f'"{__file__}", line' in str(error.__cause__)
            assert type(list(counter.do.map(["1", "x"], return_exceptions=True))[1]) is NameError
            assert counter.add.remote(counter.add.submit(1)) == 24
            assert "no method 'count'" in str(error_of(getattr, counter, "count"))
            assert ".add.remote(" in str(error_of(counter.add, 1))
            assert "handle.METHOD.remote" in str(error_of(getattr, counter, "remote"))
            assert "only in the program" in str(error_of(counter.note.remote, counter))
            counter.do.remote("print('from the actor')")
            slow = counter.do.submit("time.sleep(0.1)")
        assert slow.done() and "is closed" in str(error_of(counter.add.remote, 1))
        assert type(error_of(Counter.remote, "text")) is TypeError
        assert isinstance(Counter(), Counter) and Counter().add(1) == 1
        assert "from 1 to 256" in str(error_of(lambda: Counter.options(replicas=0)))
        assert "--gpuz" in str(error_of(Counter.options(gpuz=1).remote))""")
    assert "from the actor" in said


def test_a_dead_actor_raises_and_one_with_restarts_is_rebuilt(caller):  # noqa: F811
    said = script(caller, COUNTER, """
        counter = Counter.remote()
        for call in (lambda: counter.do.remote("os.kill(os.getpid(), 9)"), lambda: counter.add.remote(1)):
            error = error_of(call)
            assert type(error) is gpulayer.ActorError and "Counter has died" in str(error) and "SIGKILL" in str(error)
        counter = Counter.options(restarts=1).remote(5)
        assert counter.add.remote(1) == 6
        list(counter.note.map(range(100)))
        dies, behind = counter.do.submit("os._exit(3)"), counter.add.submit(2)
        assert "was not repeated" in str(dies.exception()) and behind.result() == 7
        assert "exited with code 3" in str(error_of(counter.do.remote, "os._exit(3)"))
        assert type(error_of(Counter.options(restarts=100).remote, "text")) is TypeError""")
    assert "was rebuilt" in said


def test_an_actor_is_one_job_that_ends_with_its_handle_or_its_program(laptop):  # noqa: F811
    script(laptop, COUNTER, """
        counter = Counter.options(gpus=1, out="saved").remote()
        job = gpulayer.job(counter.job)
        assert counter.do.remote("os.environ['GPL_GPUS']") == "cuda:0"
        assert "main.py:Counter (actor)" in os.popen("gpl status").read()
        try: counter.add.remote('text')
        except TypeError as error: kept = error
        gate = gpulayer.function(time.sleep).submit(60)  # The next call waits for it, and is still queued.
        blocked = counter.note.submit(gate)
        pending = counter.do.submit("open('saved', 'w').write('kept')")
        cancelled = counter.do.submit("os._exit(1)")
        assert cancelled.cancel() and concurrent.futures.wait([cancelled], 10).done and gate.cancel()
        assert 'was cancelled' in str(blocked.exception())
        del counter
        assert job.wait() == 0 and pending.result() == 4 and pending.job == job.id
        last = Counter.remote()
        last.add.submit(1)""")
    assert (laptop.work / "saved").read_text() == "kept"
    assert [job["exit_status"] for job in laptop.told("status", "1,3")["jobs"]] == [0, 0]
    assert b"is an actor" in laptop("rerun", "1").stderr
    killed = "import gpulayer, os; kept = gpulayer.actor(dict).remote(); os.kill(os.getpid(), 9)"
    assert laptop.command(sys.executable, "-c", killed).returncode == -9
    assert laptop("wait", "4").returncode == 130


def test_a_call_that_waits_for_the_programs_own_actor_says_so(laptop):  # noqa: F811
    twice = "import gpulayer\nfor _ in range(2): model = gpulayer.actor(dict, gpus=1).remote()"
    words = [*map(str, laptop._within({})), sys.executable, "-c", twice]
    with subprocess.Popen(words, env=laptop.env, stderr=subprocess.PIPE) as program:
        assert any(b"actors, such as job 1, keep their CPUs and GPUs" in line for line in program.stderr)
        program.kill()


def test_a_map_survives_a_killed_replica_but_not_an_input_that_kills_all(caller):  # noqa: F811
    said = script(caller, COUNTER, """
        with Counter.options(replicas=2).remote() as counters:
            pids = set()
            while len(pids) < 2:
                pids |= set(counters.do.map(["time.sleep(0.01) or os.getpid()"] * 8))
            texts = [f"os.kill(os.getpid(), 9) if {n} > 20 and os.getpid() == {min(pids)} else time.sleep(0.005) or {n}"
                     for n in range(100)]
            # The survivor waits here, or it could take all remaining calls while the other replica is stalled.
            wait = f"while kill -0 {min(pids)} 2>&-; do sleep 0.01; done"
            texts[21] = f"os.getpid() == {max(pids)} and os.system({wait!r}) or ({texts[21]})"
            assert list(counters.do.map(texts)) == list(range(100))
            assert counters.do.remote("os.getpid()") == max(pids)
            assert type(error_of(list, counters.do.map(["os._exit(1)"]))) is gpulayer.ActorError""")
    assert "continuing with the other replicas" in said


def test_a_large_argument_reaches_an_actor_once_and_cannot_be_changed_there(pair):  # noqa: F811
    home, box = pair
    script(home, COUNTER, """
        import numpy
        data = numpy.frombuffer(bytearray(os.urandom(10_000_000)), numpy.uint8)
        with Counter.remote() as counter:
            for _ in range(3):
                assert counter.do.remote("(int(value.sum()), value.fill(0))[0]", data) == data.sum()
            assert counter.do.remote("__import__('numpy').ones(1_000_000)").sum() == 1_000_000""")
    assert 10e6 < box.received_bytes() < 12e6


def test_calls_run_exactly_once_across_a_restart_of_the_peer(pair):  # noqa: F811
    home, box = pair
    (home.work / "main.py").write_text(HEAD + """
@gpulayer.actor
class Counter:
    count = 0
    def add(self): self.count += 1; time.sleep(0.001); return self.count
if __name__ == "__main__":
    counter, calls = Counter.remote(), 0
    print(flush=True)
    while not os.path.exists("stop") or calls % 50:
        calls += 1
        assert counter.add.remote() == calls
""")
    words = [*map(str, home._within({})), sys.executable, "main.py"]
    with subprocess.Popen(words, env=home.env, stdout=subprocess.PIPE, stderr=subprocess.PIPE) as program:
        program.stdout.readline()
        box.worker.kill()
        box.worker.wait()
        assert b"Counter, which is unreachable" in program.stderr.readline()
        box.work_on()
        (home.work / "stop").touch()
        assert program.wait(60) == 0
    assert home("wait", "1").returncode == 0


def test_a_lost_call_is_sent_again_while_the_next_one_waits_for_its_result(laptop):  # noqa: F811
    script(laptop, COUNTER, """
        from gpulayer._actor_messages import Connection
        counter, send = Counter.remote(), Connection.send
        [counter.add.remote(1) for _ in range(10)]
        def lose(connection, *_):
            Connection.send = send
            threading.Timer(0.3, connection.shut_down).start()
        Connection.send = lose
        assert counter.add.submit(counter.add.submit(1)).result(20) == 22""")


def open_tunnel(machine, worker):
    """Returns the first response to a request for a tunnel to the cluster's first attempt."""
    with socket.socket(socket.AF_UNIX) as connection, connection.makefile("rb") as responses:
        connection.connect(str(next(machine.state.glob("gpl/*/peer.sock"))))
        connection.sendall(framed(HELLO) + framed(b"\1" + pack([1, [OPEN_TUNNEL, [[0, 1, 0], worker, 0]]])))
        return [responses.read(int.from_bytes(responses.read(4), "little")) for _ in range(2)][1]


def test_only_its_owner_can_connect_to_an_actor(gpl):
    with machines(gpl, 2, names=["laptop", "box"]) as (home, box):
        cluster(home, box, join=f"--join={home.host.v4}")
        holds = "import gpulayer, sys; kept = gpulayer.actor(dict, on='box').remote(); print(flush=True); input()"
        words = [*map(str, home._within({})), sys.executable, "-c", holds]
        with subprocess.Popen(words, env=with_package(home).env, stdin=subprocess.PIPE,
                              stdout=subprocess.PIPE) as program:
            program.stdout.readline()
            assert "python" not in box.command("ss", "-Htlp", text=True).stdout
            # The same request as the program's own, from the account that runs the other peer.
            worker = int(home.peers()["box"]["id"], 16)
            assert b"another user's actor" in open_tunnel(box, worker)
            assert b"denied" not in open_tunnel(home, worker)
            program.communicate(b"\n")
        ok(home, "wait", "1")


def test_an_actor_of_a_notebook(laptop):  # noqa: F811
    notebook(laptop, """
        sys.modules["cloudpickle"], scale = None, 2
        class Base:
            def __init__(self): self.total = 0
        @gpulayer.actor(cpus=1)
        class Sum(Base):
            def __init__(self): super(Sum, self).__init__()
            def __call__(self, n): self.total += scale * n; return self.total
            def close(self): return "its own"
        """, """
        total = Sum.remote()
        assert list(total.__call__.map([1, 2])) == [2, 6] and total.close.remote() == "its own" """)
