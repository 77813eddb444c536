"""The storm's log, its defects and its verdict."""
import collections
import pathlib
import threading

from history import now

# Only defects with this prefix can be expected. A check uses it when it has recognized one particular cause.
KNOWN = "known/"


def read_expected():
    lines = pathlib.Path(__file__).with_name("expected.txt").read_text().splitlines()
    names = {line for line in lines if line and not line.startswith("#")}
    for name in names:
        if not name.startswith(KNOWN):
            raise SystemExit(f"expected.txt: '{name}' cannot be expected: only names that start with {KNOWN} can")
    return names


class Report:
    """Each subject, such as a workload, counts as one test. Used from all threads."""

    def __init__(self, path, expected):
        self.completed = collections.Counter()
        self._file = open(path, "w", buffering=1)
        self._expected = expected
        self._defects = collections.Counter()
        self._skipped = 0
        self._lock = threading.RLock()

    def log(self, text, show=False):
        with self._lock:
            print(f"{now():.2f} {text}", file=self._file)
            if show:
                print(text, flush=True)

    def skip(self, subject, reason):
        self._skipped += 1
        self.log(f"SKIPPED: {subject}: {reason}", show=True)

    def complete(self, subject):
        """Counts a piece of work that ran to its end and was verified."""
        with self._lock:
            self.completed[subject] += 1

    def defect(self, subject, name, evidence):
        with self._lock:
            self._defects[subject, name] += 1
            label = "expected" if name in self._expected else "DEFECT"
            self.log(f"{label} {name} ({subject}): {evidence}", show=self._defects[subject, name] <= 3)

    def failed(self):
        return {subject for subject, name in self._defects if name not in self._expected}

    def summarize(self):
        subjects = sorted({*self.completed, *(subject for subject, _ in self._defects)})
        failed = self.failed()
        for subject in subjects:
            defects = "".join(f", {count} {name}" for (of, name), count in self._defects.items() if of == subject)
            verdict = "FAILED" if subject in failed else "ok"
            self.log(f"{verdict:6} {subject}: {self.completed[subject]} verified{defects}", show=True)
        self.log(f"{len(subjects) - len(failed)} passed, {len(failed)} failed, {self._skipped} skipped", show=True)
