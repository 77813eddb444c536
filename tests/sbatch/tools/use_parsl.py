"""use_parsl.py blocks|srun: uses two jobs of one node, or one job of two nodes."""
import sys

import parsl
from parsl.launchers import SrunLauncher
from parsl.providers import SlurmProvider
from payload import square

if __name__ == "__main__":
    provider = (SlurmProvider(nodes_per_block=2, launcher=SrunLauncher()) if sys.argv[1] == "srun"
                else SlurmProvider(init_blocks=2, max_blocks=2))
    executor = parsl.HighThroughputExecutor(address="10.77.0.1", max_workers_per_node=1, provider=provider)
    with parsl.load(parsl.Config(executors=[executor], usage_tracking=0)):
        futures = [parsl.python_app(square)(number) for number in range(4)]
        assert [future.result() for future in futures] == [0, 1, 4, 9]
        assert {status.state.name for status in provider.status(list(provider.resources))} == {"RUNNING"}
