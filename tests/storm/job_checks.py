"""Compares what gpl reports about an ended job with the ledger, and with the bytes that the job must produce."""
import collections
import os
import re

from history import AFTERMATH_SECONDS, LOSSES, from_wall_clock, now
from hosts import Defect
from jobs import CANNOT_WRITE, GPL_FAILED, RETRY_ME


def split_by_task(stream, is_array):
    """Returns {task: bytes}. An array's lines without a task prefix are under None."""
    if not is_array:
        return {0: stream}
    lines = collections.defaultdict(list)
    for line in stream.splitlines(keepends=True):
        prefix = re.match(rb"\[(\d+)\] ", line)
        lines[int(prefix[1]) if prefix else None].append(line[prefix.end():] if prefix else line)
    return {task: b"".join(each) for task, each in lines.items()}


def without_messages(errors):
    """Removes gpl's own messages, with their indented continuation lines."""
    return re.sub(rb"(?m)^(\[\d+\] )?gpl: .*\n(  .*\n)*", b"", errors)


def is_output_of_attempts(actual, expected, attempts, is_complete):
    """Each attempt prints a prefix of `expected`. If `is_complete`, one of them prints all of it.

    That one need not come last, because an array's output is ordered by machine.
    """
    title = expected[:expected.index(b"\n") + 1]
    before, *pieces = actual.split(title)
    # gpl ends the line in which an attempt was cut off.
    return (not before and len(pieces) <= attempts and (expected in actual or not is_complete)
            and all(expected.startswith(title + piece.removesuffix(b"\n")) for piece in pieces))


class JobCheck:
    """The checks of one job. The arguments are those of check_job."""

    def __init__(self, lab, job, rows, ledger, reader):
        self.lab, self.job, self.rows, self.ledger, self.reader = lab, job, rows, ledger, reader
        self.row = rows[job.key][0]
        self.attempts = ledger[job.key]
        self.outcome = self.row["outcome"]
        self.is_whole = self.outcome["kind"] == "exited" and self.outcome["exit_code"] == job.exit_code
        self.hosts = {attempt.host for attempts in self.attempts.values() for attempt in attempts}
        self.is_verified = self.is_whole

    def run(self):
        for task, attempts in self.attempts.items():
            for earlier, later in zip(attempts, attempts[1:]):
                self._check_repetition(task, earlier, later)
        self._check_outcome()
        if self.job.is_attached and not self.job.client.sent:
            self._check_client()
        if self.hosts:
            self._check_stored_results()
        if self.is_verified and self.job.completes_round:
            self.lab.report.complete(self.job.subject)

    def _defect(self, name, evidence):
        self.is_verified = False
        self.lab.report.defect(self.job.subject, name,
                               f"{self.job.key} (job {self.row['job']}, on {sorted(self.hosts)}): {evidence}")

    def _had(self, kinds, hosts=None):
        """Whether such an event can have affected the job."""
        since = self.job.client.started - AFTERMATH_SECONDS
        # The recorded end is useless if it can come from a shifted clock.
        until = now() if self.lab.history.had(["clock"]) else from_wall_clock(self.row["ended_ms"]) + AFTERMATH_SECONDS
        return not self.job.is_in_calm and self.lab.history.had(kinds, hosts, since, until)

    def _check_repetition(self, task, earlier, later):
        def had(*kinds):
            return self.lab.history.had(kinds, [earlier.host], earlier.start - 1, later.start)
        evidence = f"task {task}: {earlier}, then {later}"
        is_allowed = (earlier.exit_code == RETRY_ME or had("hand-back")
                      or self.job.on_loss != "wait" and had(*LOSSES)
                      or self.job.on_loss == "retry" and later.start - self.job.client.started > 180)
        if not is_allowed or later.number <= earlier.number:
            self._defect("ran-twice", evidence)
        if earlier.end and earlier.end > later.start:
            self._defect("attempts-overlap", evidence)
        has_saved = earlier.exit_code == RETRY_ME and not had(*LOSSES, "full")
        if later.first_step < (earlier.first_step // 2 * 2 + 2 if has_saved else earlier.first_step):
            self._defect("checkpoint-lost", evidence)

    def _exit_code(self, task):
        return self.attempts[task][-1].exit_code if self.attempts[task] else None

    def _check_outcome(self):
        codes = [self._exit_code(task) for task in range(self.job.tasks)]
        if self.row["succeeded"] > codes.count(0) or self.is_whole and set(codes) != {self.job.exit_code}:
            self._defect("wrong-outcome", f"{self.outcome}, but the ledger has the exit codes {codes}")
        elif not self.is_whole and not self._is_failure_explained(codes):
            if self.job.upstream and self._was_named_by_leave(self.job.upstream, self.outcome["message"] or ""):
                return
            self._defect("unexplained-failure", f"{self.outcome} at {self.row['where']}; the ledger has {codes}")

    def _is_failure_explained(self, codes):
        job, kind = self.job, self.outcome["kind"]
        if job.upstream and self.rows[job.upstream.key][0]["exit_status"] != 0:
            return not self.hosts
        if kind == "exited":
            code = self.outcome["exit_code"]
            return code == CANNOT_WRITE and code in codes and self._had(["full"], self.hosts)
        if kind == "lost":
            # An array does not list the hosts of tasks that were assigned and never started.
            hosts = None if job.tasks > 1 else self.hosts | {place.split()[0] for place in self.row["where"]}
            return self._had({"wait": LOSSES, "restart": ["forget"], "retry": []}[job.on_loss], hosts or None)
        if kind == "timed out":
            return job.stdin_bytes and self._had(["hand-back"], self.hosts or None)
        return kind == "cancelled" and self.row["job"] in self.lab.cancelled

    def _was_named_by_leave(self, job, message, needs_name=True):
        """Whether gpl leave named what it could not hand over, and a fault kept the others from taking it."""
        number, blamed = self.rows[job.key][0]["job"], re.findall(r"lost with (?:machine )?(\w+)", message)
        permanent = [host.name for host in self.lab.peers]
        return any(
            process.host_name in blamed and process.label == "leave" and process.returncode == 0
            and (not needs_name or re.search(rf"job {number}\b|older job", process.error_output.decode()))
            and self.lab.history.had(hosts=[*permanent, process.host_name], since=process.started - AFTERMATH_SECONDS)
            for process in self.lab.guest.processes)

    def _check_client(self):
        client = self.job.client
        if client.returncode == self.row["exit_status"]:
            self._check_output(client, self._whole_tasks())
            self._check_files(client, self.job.directory, self._whole_tasks())
        elif client.returncode != GPL_FAILED or not self._was_named_by_leave(self.job, client.error_output.decode()):
            self._defect("run-gave-up" if client.returncode == GPL_FAILED else "wrong-exit-code",
                         f"{self.outcome}: {client}")

    def _whole_tasks(self):
        """The tasks whose results must be complete."""
        if self.is_whole:
            return set(range(self.job.tasks))
        # A task can be lost after its command has ended, so the ledger counts only if gpl agrees with it.
        ended = {task for task in range(self.job.tasks) if self._exit_code(task) == 0}
        return ended if len(ended) == self.row["succeeded"] else set()

    def _check_stored_results(self):
        target = self.job.directory / "downloaded"
        logs = self.reader.run("logs", self.row["job"])
        get = self.reader.run("get", self.row["job"], "out", "--into", target)
        self._check_output(logs, self._whole_tasks() if logs.returncode == 0 else set())
        self._check_files(get, target, self._whole_tasks() if get.returncode == 0 else set())
        for process in (logs, get):
            if process.returncode == 0 or not self.is_whole:
                continue
            # gpl leave does not name files that were downloaded.
            is_delivered = process is get and all(
                (self.job.directory / "out" / name).exists() for name in self.job.files())
            if self._was_named_by_leave(self.job, process.error_output.decode(), needs_name=not is_delivered):
                self._check_kept_files(get, target)
                continue
            if not self._evicted_files(process) and not self._is_documented_loss(process):
                self._defect("results-unavailable", process)

    def _check_kept_files(self, get, target):
        """Each file is still in the cluster, was delivered by gpl run, or is in a local run of gpl leave."""
        found = {(path.name, path.read_bytes()) for path in (
            *target.glob("out/*"), *self.job.directory.glob("out/*"),
            *self.lab.kept_by_leave(self.job.key).glob("**/out/*"))}
        if lost := set(self.job.files().items()) - found:
            self._defect("irreplaceable-item-lost", f"{sorted(name for name, _ in lost)}: {get}")

    def _is_documented_loss(self, process):
        """Whether the process has reported one of the exceptions in docs/failures.md, and its cause did occur."""
        messages = process.error_output.decode()
        if "may be incomplete" in messages and self._had(["off"], self.hosts):
            self.is_verified = False
            return True
        return False

    def _evicted_files(self, process):
        """The files that gpl run had downloaded, and that a peer then deleted because its disk was full."""
        reported = re.findall(r"out/(\S+) was downloaded before, and then deleted from (\S+)",
                              process.error_output.decode())
        return {name for name, host in reported if (self.job.directory / "out" / name).exists()
                and self.lab.history.had(["full"], [host], self.job.client.started)}

    def _check_output(self, process, whole_tasks):
        errors = without_messages(process.error_output)
        for stream, predict in ((process.output, self.job.output), (errors, self.job.error_output)):
            by_task = split_by_task(stream, self.job.tasks > 1)
            for task in range(self.job.tasks):
                actual, expected = by_task.pop(task, b""), predict(task)
                if is_output_of_attempts(actual, expected, len(self.attempts[task]), task in whole_tasks):
                    continue
                if not self._is_documented_loss(process):
                    at = len(os.path.commonprefix([actual, expected]))
                    self._defect("wrong-output",
                                 f"task {task} has {len(actual)} bytes instead of {len(expected)}, with "
                                 f"{actual[at:at + 60]!r} at {at}: {process}")
            if by_task:
                self._defect("wrong-output", f"lines of no task: {str(by_task)[:200]}: {process}")

    def _check_files(self, process, directory, whole_tasks):
        expected = self.job.files()
        actual = {path.name: path.read_bytes() for path in directory.glob("out/*")}
        required = {name for name in expected if int(name.partition(".")[0]) in whole_tasks}
        wrong = [name for name, data in actual.items() if name not in expected
                 or data != (expected[name] if name in required else expected[name][:len(data)])]
        if wrong:
            self._defect("wrong-file", f"{sorted(wrong)}: {process}")
        if absent := required - set(actual):
            self._defect("files-missing", f"{sorted(absent)} of {len(expected)} files: {process}")


def check_job(lab, job, rows, ledger, reader):
    """`rows` maps each name to its jobs in gpl status, `ledger` is History.attempts(), and `reader` is a peer."""
    numbers = [row["job"] for row in rows[job.key]]
    if len(numbers) > 1:
        raise Defect("submitted-twice", f"{job.key} is the jobs {numbers}")
    if job.number and numbers != [job.number] or not numbers and (ledger[job.key] or job.client.returncode == 0):
        raise Defect("job-vanished", f"{job.key} was acknowledged or has run, but is listed as {numbers}: {job.client}")
    if not numbers:
        if not job.client.sent and (job.is_in_calm or job.client.returncode != GPL_FAILED):
            raise Defect("refused", job.client)
    elif rows[job.key][0]["state"] == "ended":
        JobCheck(lab, job, rows, ledger, reader).run()
