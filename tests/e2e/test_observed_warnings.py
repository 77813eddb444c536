"""Warnings about what a job really does, where reading its scripts would show nothing."""
import pytest
from test_batch_scripts import script, succeed

# Maps the files that it is given, as the dynamic loader would.
LOADER = """import mmap, sys, time
files = [open(name + ".so", "a+b") for name in sys.argv[1:]]
maps = [mmap.mmap(file.fileno(), file.truncate(1)) for file in files]
time.sleep(1.5)
"""


@pytest.mark.parametrize("step, warnings", [
    ("-n2 python3 load.py libmpi", 1),
    ("-n2 --mpi=none python3 load.py libmpi", 0),
    ("-n2 env PMI_RANK=0 python3 load.py libmpi", 0),
    ("-n2 python3 load.py libtorch libmpi", 0),
])
def test_srun_warns_once_if_separate_tasks_load_mpi(run, step, warnings):
    (run.work / "load.py").write_text(LOADER)
    done = succeed(run, "run", script(run, [], f"srun -O {step}"), text=True)
    assert (done.stdout + done.stderr).count("--mpi=pmix") == warnings
