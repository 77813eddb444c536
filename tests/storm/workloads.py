"""The workloads that consist of jobs. Each function is one round; job_checks.py judges the jobs after the storm."""
import dataclasses
import random
import time

from jobs import Job
from lab import Lab


@dataclasses.dataclass
class Round:
    """One round of a workload. `key` is unique, and the round's choices depend only on it and on the seed."""
    lab: Lab
    subject: str
    key: str
    rng: random.Random

    def client_host(self):
        return self.rng.choice([*self.lab.peers, self.lab.laptop])

    def job(self, suffix="", **fixed):
        choice = self.rng.choice
        chosen = {"host": self.client_host(), "lines": choice([0, 1, 10, 10, 1000]), "seconds": choice([0, 0, 0.2, 1]),
                  "on_loss": choice(["wait", "wait", "wait", "restart", "retry"])}
        return Job(self.subject, self.key + suffix, **chosen | fixed)

    def complete(self):
        self.lab.report.complete(self.subject)


def _plain_job(round, **fixed):
    choice = round.rng.choice
    longest = 25 if round.rng.random() < 0.3 and not round.lab.is_calm else 0
    return round.job(lines=choice([0, 1, 10, 10, 10, 1000, 1000, 40000]), exit_code=choice([0, 0, 0, 3, 77]),
                     seconds=choice([0, 0, 0.2, 0.2, 0.2, 1, 1, 2, 5, longest]), **fixed)


def submit(round):
    _plain_job(round).submit()


def run(round):
    _plain_job(round, is_attached=True, stdin_bytes=round.rng.choice([0, 0, 1, 70000, 3000000])).submit()


def killed_client(round):
    """Its job may or may not exist, but never twice or in part."""
    job = _plain_job(round, is_attached=round.rng.random() < 0.5, completes_round=False)
    job.start()
    time.sleep(round.rng.random() * 0.3)
    job.client.kill()
    round.complete()


def array(round):
    round.job(tasks=round.rng.choice([2, 8, 24]), seconds=round.rng.choice([0, 0.2]),
              is_attached=round.rng.random() < 0.4).submit()


def pipeline(round):
    """Three stages, all queued at once. Each prints the checksums of the files of the one before."""
    first = round.job("a", steps=round.rng.choice([1, 1, 3]), completes_round=False)
    second = round.job("b", host=first.host, upstream=first, tasks=3, completes_round=False)
    third = round.job("c", host=first.host, upstream=second, is_attached=round.rng.random() < 0.5)
    if first.submit() and second.submit():
        third.submit()


def checkpoint(round):
    round.job(steps=round.rng.choice([3, 6]), seconds=round.rng.choice([0.2, 1.5]),
              on_loss=round.rng.choice(["restart", "restart", "retry"]), is_attached=round.rng.random() < 0.4).submit()
