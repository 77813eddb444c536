"""counter.py CALLS: calls an actor, and prints a line of JSON for each call. Exits with 3 on an error of gpl."""
import json
import os
import random
import sys
import time

import gpulayer


@gpulayer.actor(cpus=1)
class Counter:
    def __init__(self):
        self.count = 0

    def add(self, data):
        self.count += 1
        return {"count": self.count, "host": os.uname().nodename, "pid": os.getpid()}, data[::-1]


def main():
    with Counter.remote() as counter:
        for number in range(int(sys.argv[1])):
            rng = random.Random(number)
            data = rng.randbytes(rng.choice([1, 1, 5000, 5000, 1200000]))
            state, returned = counter.add.remote(data)
            print(json.dumps({**state, "intact": returned == data[::-1]}), flush=True)
            time.sleep(0.5)


if __name__ == "__main__":
    try:
        main()
    except gpulayer.Error as error:
        print(repr(error), file=sys.stderr)
        sys.exit(3)
