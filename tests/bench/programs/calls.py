"""calls.py TOOL ROUNDS CASE...: times Python calls for ../functions.py, and prints the median seconds as JSON."""
import concurrent.futures
import json
import os
import statistics
import sys
import time

import numpy

LARGE_BYTES = 256 << 20
CONCURRENCY = 1000  # Ray's default for async actors


def negate(n):
    return -n


def ends(array):
    return int(array[0]) + int(array[-1])


def filled(n):
    return numpy.full(LARGE_BYTES, n, numpy.uint8)


class Counter:
    def __init__(self):
        self.count = 0

    def add(self, n):
        self.count += n
        return self.count


class Source:
    def items(self, count):
        yield from range(count)


class Echo:
    async def echo(self, n):
        import asyncio  # The workers of the other cases do not pay for this import.
        await asyncio.sleep(0.001)
        return n


class Executor:
    """Any concurrent.futures.Executor."""

    def __init__(self, executor):
        self.submit, self.map = executor.submit, executor.map

    def call(self, function, value):
        return self.submit(function, value).result()

    def submit_all(self, function, values):
        return [future.result() for future in [self.submit(function, value) for value in values]]


class Gpl(Executor):
    def __init__(self):
        import gpulayer
        super().__init__(gpulayer.Executor())
        self.package = gpulayer

    def call(self, function, value):
        return self.package.function(function).remote(value)

    def coalesced(self, function, values):
        return Executor(self.package.Executor(coalesce=True)).submit_all(function, values)

    def ahead(self, function, values):
        return Executor(self.package.Executor(assign_ahead=True)).submit_all(function, values)

    def stream(self, function, value):
        return self.package.function(function, stream=True).remote(value)

    def method(self):
        return self.package.actor(Counter).remote().add.remote

    def items(self):
        source = self.package.actor(Source).remote()
        return lambda count: list(source.items.stream(count))

    def overlapping(self):
        actor = self.package.actor(Echo, concurrency=CONCURRENCY).remote()
        return lambda count: [future.result() for future in [actor.echo.submit(n) for n in range(count)]]


class Ray:
    def __init__(self):
        import ray
        ray.init("auto", logging_level="ERROR", _node_ip_address=os.environ["RAY_ADDRESS"].partition(":")[0])
        self.ray, self.remote = ray, {each: ray.remote(each) for each in (negate, ends, filled)}

    def call(self, function, value):
        return self.ray.get(self.remote[function].remote(value))

    def submit_all(self, function, values):
        return self.ray.get([self.remote[function].remote(value) for value in values])

    map = coalesced = ahead = submit_all
    stream = call

    def method(self):
        counter = self.ray.remote(num_cpus=1)(Counter).remote()
        return lambda n: self.ray.get(counter.add.remote(n))

    def items(self):
        source = self.ray.remote(num_cpus=1)(Source).remote()
        return lambda count: [self.ray.get(item) for item in source.items.remote(count)]

    def overlapping(self):
        actor = self.ray.remote(num_cpus=1, max_concurrency=CONCURRENCY)(Echo).remote()
        return lambda count: self.ray.get([actor.echo.remote(n) for n in range(count)])


def dask():
    import distributed
    return Executor(distributed.Client(threads_per_worker=1, dashboard_address=None).get_executor(pure=False))


def timed(action, *args):
    began = time.perf_counter()
    action(*args)
    return time.perf_counter() - began


def time_case(tool, case, rounds):
    """Returns the times of one case, without those of its warm-up."""
    if case in ("call", "method"):
        call = tool.method() if case == "method" else lambda n: tool.call(negate, n)
        return [timed(call, n) for n in range(300 * (rounds + 1))][300:]
    if case in ("items", "overlapping"):
        run = getattr(tool, case)()
        assert run(1000) == list(range(1000))
        return [timed(run, 10_000) for _ in range(rounds)]
    if case == "submit":
        return [timed(tool.submit_all, negate, range(2000)) for _ in range(rounds)]
    if case in ("coalesced", "ahead"):
        return [timed(getattr(tool, case), negate, range(2000)) for _ in range(rounds)]
    if case == "map":
        return [timed(lambda: list(tool.map(negate, range(10_000)))) for _ in range(rounds)]
    kind, _, variant = case.partition("-")
    call = tool.stream if variant == "streamed" else tool.call
    counted = slice(3) if variant == "first" else slice(3, None)
    count = 3 if variant == "first" else rounds + 3
    if kind == "result":
        return [timed(lambda: ends(call(filled, n))) for n in range(count)][counted]
    array, times = numpy.frombuffer(bytearray(numpy.random.bytes(LARGE_BYTES)), numpy.uint8), []
    for _ in range(count):
        if kind == "argument":  # Nothing is known from an earlier call.
            array += 1
        times.append(timed(call, ends, array))
    return times[counted]


def main():
    name, rounds, *cases = sys.argv[1:]
    tool = {"gpulayer": Gpl, "Ray": Ray, "Dask": dask,
            "ProcessPoolExecutor": lambda: Executor(concurrent.futures.ProcessPoolExecutor())}[name]()
    tool.submit_all(negate, range(20))
    print(json.dumps({case: statistics.median(time_case(tool, case, int(rounds))) for case in cases}))


if __name__ == "__main__":
    main()
