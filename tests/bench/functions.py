#!/usr/bin/python3
"""functions.py [ROUNDS]: gpulayer through a worker on this machine, beside Dask distributed and ProcessPoolExecutor, in turn:
one warm call, 10,000 small ones by map, 1 GB of arguments. Medians of ROUNDS (3), of minutes each.
GPL_BINARY names another binary.
"""
import collections
import concurrent.futures
import operator
import os
import pathlib
import statistics
import sys
import tempfile
import time


def timed(action):
    began = time.perf_counter()
    action()
    return time.perf_counter() - began


def compare(ways):
    """Of each, its submit and its map."""
    figures = collections.defaultdict(list)
    for _ in range(int(sys.argv[1]) if sys.argv[1:] else 3):
        for name, (submit, each) in ways.items():
            figures["warm call, ms", name] += [1000 * timed(lambda: submit(operator.neg, n).result()) for n in range(200)]
            figures["map of 10,000, calls/s", name].append(10_000 / timed(lambda: list(each(operator.neg, range(10_000)))))
            if "batches" not in name:
                data = os.urandom(1_000_000_000)
                figures["1 GB, s", name].append(timed(lambda: submit(len, data).result()))
    for (what, name), values in sorted(figures.items()):
        print(f"{what:24} {name:32} {statistics.median(values):10.2f}", flush=True)


def main():
    root = pathlib.Path(__file__).resolve().parents[2]
    sys.path[:1] = [str(root / "tests" / "e2e"), str(root / "src" / "python")]
    import distributed
    import gpulayer
    from cluster import Cluster
    gpl = pathlib.Path(os.environ.get("GPL_BINARY", root / "build" / "gpl")).resolve()
    with tempfile.TemporaryDirectory() as base, Cluster(gpl, pathlib.Path(base), 1) as cluster, \
            concurrent.futures.ProcessPoolExecutor() as pool, \
            distributed.Client(threads_per_worker=1, dashboard_address=None, local_directory=base) as dask:
        os.environ.update(cluster.nodes[0].place.env)
        os.chdir(cluster.nodes[0].place.work)
        del sys.modules["__main__"].__file__  # the others take no folder along either
        ours = gpulayer.Executor()
        compare({"gpulayer": (ours.submit, ours.map), "ProcessPoolExecutor": (pool.submit, pool.map),
                 "ProcessPoolExecutor, batches": (pool.submit, lambda *call: pool.map(*call, chunksize=79)),
                 "Dask": (lambda *call: dask.submit(*call, pure=False), lambda *call: dask.gather(dask.map(*call, pure=False)))})


if __name__ == "__main__":
    main()
