"""A job that runs programs/job.sh: how it is submitted, and which bytes it must produce."""
import contextlib
import dataclasses
import hashlib
import json
import random
import shutil
import subprocess
import time

from hosts import Defect, Host, Process
from lab import PROGRAMS

# Exit codes of job.sh, and of gpl itself.
RETRY_ME, CANNOT_WRITE, GPL_FAILED = 75, 74, 125


def checksum_line(name, data):
    return f"{hashlib.sha256(data).hexdigest()}  {name}\n".encode()


@dataclasses.dataclass(eq=False)
class Job:
    subject: str
    key: str
    host: Host
    lines: int = 10
    seconds: float = 0
    exit_code: int = 0
    tasks: int = 1
    # With several steps, the job saves a checkpoint after each, and asks for a retry after every second one.
    steps: int = 1
    on_loss: str = "wait"
    worker: str | None = None
    is_attached: bool = False
    stdin_bytes: int = 0
    upstream: "Job | None" = None
    # Whether this job's success shows that its workload has completed a round.
    completes_round: bool = True

    client: Process | None = None
    number: int | None = None
    is_in_calm: bool = False

    @property
    def directory(self):
        return self.host.lab.root / "work" / self.key

    @property
    def is_abandoned(self):
        """Whether the job may wait for input from a client that was killed or has given up."""
        return bool(self.stdin_bytes and (self.client.sent or self.client.poll() == GPL_FAILED))

    def input(self):
        rng = random.Random(self.key)
        return rng.randbytes(rng.choice([10, 10, 5000, 300000]))

    def stdin(self):
        return random.Random(f"{self.key}/stdin").randbytes(self.stdin_bytes)

    def _numbered(self, task, title):
        return (f"{title}\n" + "".join(f"{self.key} {task} {title} {n + 1}\n" for n in range(self.lines))).encode()

    def output(self, task, without=()):
        """`without` names upstream files to leave out."""
        read = {"-": self.stdin(), "input": self.input()}
        if self.upstream:
            read |= {f"upstream/{name}": data for name, data in sorted(self.upstream.files().items())
                     if name not in without}
        return self._numbered(task, f"{self.key} output") + b"".join(checksum_line(*item) for item in read.items())

    def error_output(self, task):
        return f"{self.key} errors of {task}\n".encode()

    def files(self):
        return {f"{task}.{step}": self._numbered(task, f"result {step}")
                for task in range(self.tasks) for step in range(self.steps)}

    def _options(self):
        options = ["--name", self.key, "--on-loss", self.on_loss, "--out", "out"]
        if self.worker:
            options += ["--on", self.worker]
        if self.on_loss == "retry":
            # A lease would delay the removal of a dead temporary machine by three minutes.
            options += ["--label", "tier=permanent"]
        if self.tasks > 1:
            options += ["--array", f"0-{self.tasks - 1}"]
        if self.steps > 1:
            options += ["--checkpoint", "checkpoint", "--checkpoint-every", "1s",
                        "--retries", 20, "--retry-on", RETRY_ME]
        if self.stdin_bytes:
            options += ["--stdin"]
        if self.upstream:
            options += ["--data", f"{self.upstream.number}:out=upstream"]
        return options

    def start(self):
        """Starts gpl run or gpl submit."""
        lab = self.host.lab
        self.directory.mkdir(parents=True)
        shutil.copy(PROGRAMS / "job.sh", self.directory)
        (self.directory / "input").write_bytes(self.input())
        self.is_in_calm = lab.is_calm
        self.client = self.host.start(
            *(["run"] if self.is_attached else ["submit", "--json"]), *self._options(), "--",
            "sh", "job.sh", lab.history.ledger, self.key, self.lines, self.seconds, self.exit_code, self.steps,
            cwd=self.directory, stdin=subprocess.PIPE if self.stdin_bytes else subprocess.DEVNULL)
        lab.jobs.append(self)
        if self.stdin_bytes:
            lab.spawn(self.subject, self._feed)
            lab.spawn(self.subject, self._cancel_if_abandoned)

    def submit(self):
        """Returns whether gpl submit has acknowledged the job. Does not wait for gpl run."""
        self.start()
        if self.is_attached:
            return False
        if self.client.finish().returncode == 0:
            self.number = json.loads(self.client.output)["job"]
        elif not self.host.lab.was_disturbed(self.client.started):
            raise Defect("refused", self.client)
        return self.number is not None

    def _feed(self):
        """Pauses between pieces, so that faults fall inside the stream."""
        rng, rest = random.Random(self.key), memoryview(self.stdin())
        with contextlib.suppress(BrokenPipeError), self.client.stdin as pipe:
            while rest:
                rest = rest[pipe.write(rest[:rng.choice([1, 4096, 300000])]):]
                time.sleep(rng.choice([0, 0, 0.01, 0.5]))

    def _cancel_if_abandoned(self):
        """The job would wait five minutes for its input. It can appear in the queue long after its client's end."""
        lab = self.host.lab
        while self.client.poll() is None:
            time.sleep(1)
        while self.is_abandoned and self in lab.jobs:
            for row in lab.status(lab.peers[0], "--everyone", "--name", self.key)["jobs"]:
                if row["state"] == "ended":
                    return
                lab.cancelled.add(row["job"])
                lab.peers[0].run("cancel", row["job"])
            time.sleep(10)
