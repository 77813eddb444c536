"""Paces a training run, keeps a live log beside its checkpoints, and brings about the faults of test_trainers.py."""
import os
import pathlib
import resource
import signal
import time

STEPS_PER_SAVE, SAVES = 3, 6
# One for each attempt, after its first save. "wait" leaves the fault to the test.
FAULTS = ["wait", "wait", "failing save", "kill", "wait", None]


class Interruptions:
    """Does nothing unless LEDGER names a file. That gets a line for each start and for each fault."""

    def __init__(self):
        self.ledger = os.environ.get("LEDGER")
        self.first_step = self.fault = self.log = None

    def record(self, line):
        with open(self.ledger, "a") as ledger:
            print(line, file=ledger)

    def pause(self, step):
        print(f"{time.time():.1f} step {step}", file=self.log, flush=True)
        time.sleep(0.5)

    def before_step(self, step, is_stopping=lambda: False):
        """`step` is the number of completed steps."""
        if not self.ledger:
            return
        if self.first_step is None:
            self.first_step, self.fault = step, FAULTS[pathlib.Path(self.ledger).read_text().count("start")]
            os.makedirs("checkpoints", exist_ok=True)
            self.log = open("checkpoints/live.log", "a")
            self.record(f"start {step}")
        if self.fault and step == self.first_step + STEPS_PER_SAVE:
            self.record(f"{self.fault} {os.getpid()}")
            if self.fault == "kill":
                os.kill(os.getpid(), signal.SIGKILL)
            if self.fault == "failing save":
                # The weights fit, and the optimizer's state does not.
                resource.setrlimit(resource.RLIMIT_FSIZE, (250_000_000, 250_000_000))
            while self.fault == "wait" and not is_stopping():
                self.pause(step)
        # Saves are more than 5 seconds apart, as in real training.
        for _ in range(4):
            self.pause(step)
