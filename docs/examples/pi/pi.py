"""pi.py SEED: estimates pi from random points. Each MPI rank draws its own, and rank 0 writes result.json."""
import json
import random
import sys
from pathlib import Path

from mpi4py import MPI

SAMPLES = 100_000

world = MPI.COMM_WORLD
random.seed(f"{sys.argv[1]} {world.rank}")
hits = sum(random.random() ** 2 + random.random() ** 2 < 1 for _ in range(SAMPLES))
print(f"rank {world.rank} of {world.size} on {MPI.Get_processor_name()}")
estimate = 4 * world.allreduce(hits) / (SAMPLES * world.size)
if world.rank == 0:
    Path("result.json").write_text(json.dumps({"pi": estimate}) + "\n")
