"""A real Slurm and a gpl worker of the same size, inside the namespaces of tests/sbatch/run."""
import contextlib
import os
import pathlib
import subprocess
import time
from collections.abc import Callable, Iterator

GPL = pathlib.Path(os.environ.get("GPL_BINARY", pathlib.Path(__file__).resolve().parents[2] / "build/gpl")).resolve()
SLURM_CONF = """ClusterName=test
SlurmctldHost=node1(127.0.0.1)
SlurmUser=root
AuthType=auth/munge
ProctrackType=proctrack/linuxproc
TaskPlugin=task/none
SelectType=select/cons_tres
SelectTypeParameters=CR_Core_Memory
DefMemPerCPU=100
SchedulerParameters=sched_min_interval=0,sched_interval=1,batch_sched_delay=0
StateSaveLocation={base}
SlurmdSpoolDir={base}/spool
SlurmdParameters=config_overrides
NodeName=node1 NodeAddr=127.0.0.1 CPUs=2 RealMemory=1000
PartitionName=main Nodes=node1 Default=YES
"""


def wait_until(condition: Callable[[], object], what: str = "") -> None:
    deadline = time.monotonic() + 120
    while not condition():
        assert time.monotonic() < deadline, what
        time.sleep(0.2)


@contextlib.contextmanager
def both_schedulers(base: pathlib.Path) -> Iterator[dict[str, str]]:
    """Yields an environment that reaches both. Neither has had a job."""
    assert os.getppid() <= 1 and os.uname().nodename == "node1", "run tests/sbatch/run"
    (base / ".config/gpl").mkdir(parents=True)
    (base / ".config/gpl/gpl.toml").write_text('mdns = false\nlisten = "127.0.0.1:0"\n')
    (base / "slurm.conf").write_text(SLURM_CONF.format(base=base))
    env = {"PATH": "/usr/sbin:/usr/bin:/bin", "HOME": str(base), "SLURM_CONF": str(base / "slurm.conf"), "SEED": "7"}

    def output(*words: object) -> str:
        return subprocess.run([str(word) for word in words], cwd=base, env=env, text=True, capture_output=True).stdout

    with contextlib.ExitStack() as stack:
        def start(*words: object) -> None:
            daemon = stack.enter_context(subprocess.Popen([str(word) for word in words], cwd=base, env=env,
                                                          stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL))
            stack.callback(daemon.terminate)

        os.makedirs("/run/munge", exist_ok=True)
        output("mungekey", "-k", base / "munge.key")
        start("munged", "--foreground", "--force", *(f"--{kind}-file={base}/munge.{kind}" for kind in ("key", "seed")))
        wait_until(lambda: output("munge", "-n"), "munged")
        start("slurmctld", "-D")
        start("slurmd", "-D")
        start(GPL, "worker", "--cpus", 2, "--memory", "1000Mi")
        wait_until(lambda: "idle" in output("sinfo", "-h") and "node1" in output(GPL, "peers"), "the schedulers")
        yield env
