#!/usr/bin/python3
"""grid.py [--gpl BINARY]: time and client memory for queueing grids.

The target is a product of a million points in under a second.
"""
import argparse
import pathlib
import tempfile

from inputs import NEVER, Cluster, here, measure


def main():
    options = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    options.add_argument("--gpl", type=lambda path: pathlib.Path(path).resolve(), default=here.parents[1] / "build/gpl")
    gpl = options.parse_args().gpl
    command = ["--", "true", "{lr}", "{seed}"]
    with tempfile.TemporaryDirectory() as base, Cluster(gpl, pathlib.Path(base), 1) as cluster:
        place = cluster.nodes[0].place
        for seeds in (1, 1000, 10_000):
            measure(place, f"--grid, {1000 * seeds} points",
                    [*NEVER, "--grid", "lr=0.001:1:0.001", "--grid", f"seed=1:{seeds}", *command])
        for count in (100_000, 1_000_000):
            for name, header, row in (("CSV", "lr,seed\n", "0.%d,%d\n"),
                                      ("JSON Lines", "", '{"lr": 0.%d, "seed": %d}\n')):
                text = header + "".join(row % (number, number) for number in range(count))
                measure(place, f"--grid-file, {count} rows of {name}",
                        [*NEVER, "--grid-file", "-", *command], text.encode())


if __name__ == "__main__":
    main()
