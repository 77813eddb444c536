"""Streams of functions and methods, async actors and concurrency."""
import sys

from namespaces import needs_namespaces
from test_functions import caller, laptop, pair, script  # noqa: F401

pytestmark = needs_namespaces

SOURCE = """
    import asyncio, itertools, threading
    def until(condition):
        deadline = time.monotonic() + 50
        while not condition():
            assert time.monotonic() < deadline
            time.sleep(0.005)
    @gpulayer.actor
    class Source:
        made = cleaned = 0
        def do(self, text): return eval(text)
        def plain(self, count=10**9, item="n", cleanup="0"):
            try:
                for n in range(count):
                    self.made = n + 1
                    yield eval(item)
            finally:
                self.cleaned += 1
                eval(cleanup)
        async def awaits(self, count=10**9, item="n", cleanup="0"):
            try:
                for n in range(count):
                    self.made = n + 1
                    yield eval(item)
            finally:
                await asyncio.sleep(0.01)
                self.cleaned += 1
                eval(cleanup)
    """


def check_method_streams(place, python=sys.executable):
    script(place, SOURCE, """
        for concurrency in (1, 2):
            with Source.options(concurrency=concurrency).remote() as source:
                get = source.do.remote
                for method in (source.plain, source.awaits):
                    assert list(method.stream(0)) == [] and list(method.stream(2, "None")) == [None, None]
                    assert list(zip(*(method.stream(600) for _ in range(3)))) == [(n, n, n) for n in range(600)]
                    for item, window in (("n", 256), ("bytes(6 << 20)", 3)):
                        with method.stream(item=item):
                            until(lambda: get("self.made") == window)
                            assert [get("self.made") for _ in range(5)] == [window] * 5
                            cleaned = get("self.cleaned")
                        assert get("self.cleaned") == cleaned + 1
                    for n in method.stream():
                        if get(str(n)) == 3: break
                    assert concurrency > 1 or get("self.cleaned") == cleaned + 2
                    until(lambda: get("self.cleaned") == cleaned + 2)
                    fails = method.stream(item="2 // (2 - n)")
                    assert [next(fails), next(fails)] == [1, 2]
                    assert type(error_of(next, fails)) is type(error_of(next, fails)) is ZeroDivisionError
                    assert type(error_of(list, method.stream(item="threading.Lock()"))) is gpulayer.SerializationError
                    dirty = method.stream(cleanup="{}[0]")
                    assert next(dirty) == 0 and type(error_of(dirty.close)) is KeyError and list(dirty) == []
                    assert ".stream(" in str(error_of(method.remote))
                assert "returned int" in str(error_of(list, source.do.stream("1")))
                assert type(error_of(list, source.do.stream("next(iter(()))"))) is RuntimeError
                unfinished = source.plain.stream()
            assert "closed before the stream ended" in str(error_of(list, unfinished))
        left_open_at_exit = Source.remote().plain.stream()
        assert sum(itertools.islice(left_open_at_exit, 1000)) == 499500""", python)


def check_async_actor(place, python=sys.executable):
    said = script(place, SOURCE + """
    @gpulayer.actor
    class Engine:
        def __init__(self):
            self.inbox, self.outbox, self.event = asyncio.Queue(), asyncio.Queue(), asyncio.Event()
            self.task, self.thread = asyncio.create_task(self.work()), threading.get_ident()
            self.order, self.barrier = asyncio.run(asyncio.sleep(0, [])), threading.Barrier(3)
            self.running = self.peak = 0
        async def work(self):
            try:
                while True: self.outbox.put_nowait(2 * await self.inbox.get())
            finally: print("task ended")
        async def put(self, n): self.inbox.put_nowait(n)
        async def results(self):
            try:
                while True: yield await self.outbox.get()
            finally: self.order = "cancelled"
        async def note(self, n):
            assert threading.get_ident() == self.thread
            await asyncio.sleep(0.01 * (n % 2))
            self.order.append(n)
        def read(self): return asyncio.run(asyncio.sleep(0, self.order))
        def is_patched(self): return asyncio.events.get_running_loop is not asyncio.get_running_loop
        def meet(self): return self.barrier.wait(50)
        async def overlap(self, _):
            self.running += 1
            self.peak = max(self.peak, self.running)
            if self.running == 3: self.event.set()
            await self.event.wait()
            await asyncio.sleep(0.001)
            self.running -= 1
            return self.peak
    async def converse(engine):
        await engine.put.submit(1)
        async with engine.results.stream() as results:
            async for n in results:  # Each item exists only after the one before it has arrived.
                if n == 64: break
                await engine.put.submit(n)
        assert await engine.read.submit() == "cancelled"
    """, """
        with Engine.remote() as engine:
            list(engine.note.map(range(8)))
            assert engine.read.remote() == list(range(8)) and not engine.is_patched.remote()
            asyncio.run(converse(engine))
        with Engine.options(concurrency=3).remote() as engine:
            assert {each.result() for each in [engine.meet.submit() for _ in range(3)]} == {0, 1, 2}
            assert set(engine.overlap.map(range(50))) == {3}
        assert "from 1 to 10000" in str(error_of(lambda: Engine.options(concurrency=0)))""", python)
    assert said.count("task ended") == 2


def test_a_method_streams_with_back_pressure_until_it_is_closed(caller):  # noqa: F811
    check_method_streams(caller)


def test_an_async_actor_keeps_its_loop_and_overlaps_calls_only_on_request(laptop):  # noqa: F811
    check_async_actor(laptop)


def test_a_generator_that_blocks_other_calls_is_reported(laptop):  # noqa: F811
    script(laptop, SOURCE + """
    import contextlib, io
    @gpulayer.actor
    class Chat:
        def __init__(self): sys.modules["gpulayer._actor_calls"]._BLOCKING_SECONDS = 0
        def put(self): pass
        def plain(self): yield 0; time.sleep(600)
        async def awaits(self): yield await asyncio.sleep(600)
    """, """
        with contextlib.suppress(EOFError), Chat.remote() as chat, contextlib.redirect_stderr(io.StringIO()) as printed:
            with chat.awaits.stream():
                put = chat.put.submit()
                until(lambda: "waiting for its generator awaits(), because concurrency=1" in printed.getvalue())
            put.result()
            stream = chat.plain.stream()
            next(stream)
            until(lambda: chat.put.submit() and "waiting for its generator plain()" in printed.getvalue())
            raise EOFError  # ends the actor at once""")


def test_a_function_streams_as_a_job(caller):  # noqa: F811
    said = script(caller, SOURCE + """
    @gpulayer.function
    def plain(*args): yield from Source().plain(*args)
    @gpulayer.function
    async def sleeps(value):
        try:
            yield len(value)
            await asyncio.sleep(600)
        finally: print("woken")
    """, """
        first = plain.stream(600, "os.getpid()")
        pids = list(first)
        assert len(pids) == 600
        if first.job:
            assert gpulayer.job(first.job).wait() == 0 and list(plain.stream(1, "os.getpid()")) == pids[:1]
        with sleeps.stream(bytes(2 << 20)) as stream:
            assert next(stream) == 2 << 20
        assert list(plain.options(out="saved").stream(1, "open('saved', 'w').write('x')")) == [1]
        assert open("saved").read() == "x"
        fails = plain.stream(2, "1 // (1 - n)")
        assert next(fails) == 1 and type(error_of(next, fails)) is ZeroDivisionError
        assert not fails.job or gpulayer.job(fails.job).wait() == 1
        assert type(error_of(list, plain.stream(2, "n and os._exit(0)"))) is gpulayer.Error
        assert "repeat items" in str(error_of(plain.options(retries=1).stream))
        plain.stream()""")
    assert "woken" in said


def test_cancelling_the_job_of_a_stream_runs_its_cleanup_and_raises(laptop):  # noqa: F811
    said = script(laptop, SOURCE, """
        for method, item in ((Source().plain, "n"), (Source().plain, "time.sleep(600 * n)"), (Source().awaits, "n")):
            stream = gpulayer.function(method).stream(item=item, cleanup="print('cleaned up')")
            next(stream)
            job = gpulayer.job(stream.job)
            job.cancel()
            assert job.wait() == 130 and "cancelled" in str(error_of(list, stream))""")
    assert said.count("cleaned up") == 3


def test_streams_and_overlapping_calls_survive_broken_tunnels_but_not_a_dead_replica(laptop):  # noqa: F811
    script(laptop, SOURCE, """
        with Source.options(concurrency=4, replicas=2, restarts=1).remote() as source:
            replica, futures, seen = source._gpl_replicas.primary, [], []
            for pair in zip(source.plain.stream(3000), source.awaits.stream(3000)):
                seen.append(pair)
                if len(seen) % 30 == 0:
                    futures.append(source.do.submit(f"time.sleep({len(futures) % 3 / 500}) or {len(futures)}"))
                if len(seen) % 193 == 0 and (connection := replica.connection): connection.shut_down()
            assert seen == [(n, n) for n in range(3000)] and [each.result() for each in futures] == list(range(100))
            for _ in ("rebuilt", "dead"):
                assert type(error_of(list, source.plain.stream(item="n < 5 or os._exit(1)"))) is gpulayer.ActorError
                assert list(source.plain.stream(2)) == [0, 1]""")
