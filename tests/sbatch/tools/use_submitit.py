"""use_submitit.py CASE: runs the function of that name."""
import os
import sys
import time

import submitit
from payload import square, wait_until

executor = submitit.AutoExecutor("logs")
assert executor.cluster == "slurm"


def await_state(job: submitit.Job, state: str) -> None:
    wait_until(lambda: job.watcher.get_state(job.job_id, mode="force").startswith(state))


def call() -> None:
    job = executor.submit(lambda: submitit.JobEnvironment().job_id)
    assert job.result() == job.job_id
    await_state(job, "COMPLETED")


def map_array() -> None:
    jobs = executor.map_array(square, range(6))
    assert [job.result() for job in jobs] == [0, 1, 4, 9, 16, 25]
    await_state(jobs[5], "COMPLETED")


def two_nodes() -> None:
    executor.update_parameters(nodes=2, tasks_per_node=1)
    assert executor.submit(lambda: square(submitit.JobEnvironment().global_rank + 2)).results() == [4, 9]


def failure() -> None:
    raised, crashed = executor.submit(divmod, 1, 0), executor.submit(os._exit, 3)
    assert "ZeroDivisionError" in str(raised.exception())
    await_state(crashed, "FAILED")


def cancel() -> None:
    job = executor.submit(time.sleep, 600)
    wait_until(lambda: "Loading pickle" in (job.stdout() or ""))
    job.cancel()
    await_state(job, "CANCELLED")


class Training(submitit.helpers.Checkpointable):
    starts = 0

    def __call__(self) -> tuple[int, str, str]:
        self.starts += 1
        if self.starts == 1:
            time.sleep(600)
        return self.starts, os.environ["SLURM_JOB_ID"], os.environ["SLURM_RESTART_COUNT"]


def checkpoint() -> None:
    """The warning signal of the time limit comes after 15 seconds. Only lab2 lacks the submitter's state directory."""
    executor.update_parameters(timeout_min=1, slurm_signal_delay_s=45, slurm_exclude="lab1")
    job = executor.submit(Training())
    assert job.result() == (2, job.job_id, "1")


globals()[sys.argv[1]]()
