"""Runs clang-tidy for scripts/lint, in batches and with a cache. All paths are relative to the repository's root.

Most of clang-tidy's time goes into the headers that every file includes. Files of one CMake target are therefore
concatenated and linted as one batch. A finding in a batch is confirmed by linting its file alone, so that a file is
never rejected because of the other files in its batch. A batch can hide a finding: the analyzer checks a function
only through its callers if it sees any, and another file can use an otherwise unused using-declaration.
"""
from __future__ import annotations

import contextlib
import hashlib
import json
import math
import os
import re
import shlex
import subprocess
import sys
import tempfile
import time
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from pathlib import Path

PROGRAM = "clang-tidy-22"
CONFIGURATION = ".clang-tidy"
MAX_BATCH_FILES = 150
MAX_CACHE_AGE_SECONDS = 30 * 24 * 3600
INCLUDE = re.compile(rb'^\s*#\s*include\s*["<]([^">]+)[">]', re.MULTILINE)
DIAGNOSTIC = re.compile(r"^(.+?):(\d+):\d+: (warning|error|note): ", re.MULTILINE)


@dataclass(frozen=True)
class Command:
    """How a file is compiled."""
    target: str
    flags: tuple[str, ...]


@dataclass(frozen=True)
class Finding:
    """One diagnostic with its notes. `paths` holds the file of the diagnostic first, then the files of the notes."""
    text: str
    paths: tuple[str, ...]
    line_numbers: tuple[int, ...] = ()  # one for each path

    def is_from(self, check_prefix: str) -> bool:
        return f" [{check_prefix}" in self.text.partition("\n")[0]

    def causes(self) -> tuple[str, ...]:
        """Returns the files that may cause the finding. Headers that appear only in notes count if no source does."""
        sources = [path for path in self.paths if path.endswith((".cc", ".c"))]
        return (self.paths[0], *sources) if sources else self.paths


@dataclass(frozen=True)
class Report:
    findings: list[str]
    cached: int


class Cache:
    """The keys of files without findings, as empty files. A cache that cannot be written only costs time."""

    def __init__(self) -> None:
        self.directory = Path(os.environ.get("XDG_CACHE_HOME") or Path.home() / ".cache") / "gpl" / "clang-tidy"

    def contains(self, key: str) -> bool:
        with contextlib.suppress(OSError):
            os.utime(self.directory / key)
        return os.path.exists(self.directory / key)

    def add(self, key: str) -> None:
        try:
            self.directory.mkdir(parents=True, exist_ok=True)
            (self.directory / key).touch()
        except OSError as error:
            print(f"lint: cannot write to the cache: {error}", file=sys.stderr)

    def remove_unused_entries(self) -> None:
        with contextlib.suppress(OSError):
            for entry in self.directory.iterdir():
                if entry.stat().st_mtime < time.time() - MAX_CACHE_AGE_SECONDS:
                    entry.unlink()


def relative(path: str) -> str:
    """Returns a path in the repository relative to its root, and any other path as an absolute one."""
    result = os.path.relpath(os.path.realpath(path))
    return os.path.abspath(path) if result.startswith("..") else result


def read_commands(database: Path) -> dict[str, Command]:
    """Reads compile_commands.json. The flags do not depend on where the clone is, or on -Werror."""
    commands = {}
    for entry in json.loads(database.read_text()):
        arguments = shlex.split(entry["command"])
        output = arguments.index("-o")
        flags = [f"-I{relative(flag[2:])}" if flag.startswith("-I") else flag.replace(os.getcwd(), ".")
                 for flag in arguments[1:output] if flag != "-Werror"]
        commands[relative(entry["file"])] = Command(arguments[output + 1].partition(".dir/")[0], tuple(flags))
    return commands


def split_evenly(paths: list[str]) -> list[list[str]]:
    """Returns as few batches as possible. Neighbours stay together, because they include the same headers."""
    count = math.ceil(len(paths) / MAX_BATCH_FILES)
    return [paths[index * len(paths) // count:(index + 1) * len(paths) // count] for index in range(count)]


class Linter:
    """Lints C and C++ files. `scope` maps each file that is not exempt to its new lines."""

    def __init__(self, database: Path, scope: dict[str, list[range]]) -> None:
        self.commands = read_commands(database)
        self.scope = scope
        self.cache = Cache()
        version = subprocess.run([PROGRAM, "--version"], capture_output=True, check=True).stdout
        # The other lines of --version describe the machine.
        self.tool = [*re.findall(rb"version .*", version), Path(CONFIGURATION).read_bytes(),
                     Path(__file__).read_bytes()]

    def lint(self, paths: list[str]) -> Report:
        keys = {path: self.key(path) for path in paths}
        pending = [path for path in paths if not self.cache.contains(keys[path])]
        groups: dict[Command, list[str]] = {}
        for path in pending:
            groups.setdefault(self.command(path), []).append(path)
        batches = [batch for group in groups.values() for batch in split_evenly(group)]
        batches.sort(key=len, reverse=True)
        with ThreadPoolExecutor(len(os.sched_getaffinity(0))) as pool:
            results = list(pool.map(lambda batch: self.lint_batch(batch, keys), batches))
        self.cache.remove_unused_entries()
        return Report(sorted({finding.text for result in results for finding in result}), len(paths) - len(pending))

    def command(self, path: str) -> Command:
        """Returns the file's command. A file without one, such as a header, gets that of the nearest source."""
        if path in self.commands:
            return self.commands[path]
        if path.endswith(".c"):
            return Command(path, ("-xc",))
        place = re.sub(r"^include/gpl/", "src/", path)
        return self.commands[max(sorted(self.commands), key=lambda source: len(os.path.commonprefix([source, place])))]

    def inputs(self, path: str) -> set[str]:
        """Returns the file and the project headers that it includes, directly or not, whatever #if says."""
        directories = [flag[2:] for flag in self.command(path).flags if flag.startswith("-I")]
        found, pending = {path}, [path]
        while pending:
            current = pending.pop()
            for name in INCLUDE.findall(Path(current).read_bytes()):
                candidates = (os.path.normpath(os.path.join(directory, os.fsdecode(name)))
                              for directory in [os.path.dirname(current), *directories])
                header = next(filter(os.path.isfile, candidates), None)
                if header is not None and header not in found:
                    found.add(header)
                    pending.append(header)
        return found

    def key(self, path: str) -> str:
        """Leaves out the file's headers, so that an edit of a header lints that header alone."""
        parts = [*self.tool, repr((path, self.command(path).flags, self.scope[path])).encode(), Path(path).read_bytes()]
        return hashlib.sha256(b"".join(hashlib.sha256(part).digest() for part in parts)).hexdigest()

    def lint_batch(self, paths: list[str], keys: dict[str, str]) -> list[Finding]:
        """Returns the confirmed findings, and adds the files without any to the cache."""
        suspects = self.run(paths) if len(paths) > 1 else None
        if broken := {finding.paths[0] for finding in suspects or [] if finding.is_from("clang-diagnostic-error")}:
            headers = sorted(name for name in broken if name.endswith(".h") and not os.path.isabs(name))
            if headers and (errors := self.run(headers[:1])):
                return errors
            # The files do not compile together. Those with errors get their own batch, or else the batch is halved.
            apart = [path for path in paths if path in broken]
            if len(apart) in (0, len(paths)):
                apart = paths[:len(paths) // 2]
            return self.lint_batch(apart, keys) + self.lint_batch([path for path in paths if path not in apart], keys)
        suspect_files = {name for finding in suspects or [] for name in finding.causes() if name in self.scope}
        confirmed: list[Finding] = []
        for path in paths:
            inputs = self.inputs(path)
            linted = inputs.intersection(self.scope)
            if any(finding.paths[0] in linted for finding in confirmed) and path not in suspect_files:
                continue  # It includes a header that has to change anyway.
            findings = self.run([path]) if suspects is None or inputs & suspect_files else []
            if not findings:
                self.cache.add(keys[path])
            confirmed += findings
        return confirmed

    def run(self, paths: list[str]) -> list[Finding]:
        """Runs clang-tidy once, on files that have the same command."""
        flags = [*self.command(paths[0]).flags, "-Wno-unknown-warning-option", "-ferror-limit=0"]
        with tempfile.NamedTemporaryFile(prefix="gpl-lint-", suffix=".cc") as batch:
            main_file = paths[0]
            # Sources are copied instead of included, because several checks look only at the main file.
            line_origins: list[tuple[str, int]] = []
            if len(paths) > 1 or main_file.endswith(".h"):
                main_file = batch.name
                flags += [f"-iquote{directory}" for directory in sorted({os.path.dirname(path) for path in paths})]
                for path in paths:
                    text = f'#include "{os.path.abspath(path)}"'.encode() if path.endswith(".h") else \
                        Path(path).read_bytes()
                    batch.write(text + b"\n")
                    line_origins += [(path, index + 1) for index in range(text.count(b"\n") + 1)]
                batch.flush()
            result = subprocess.run([PROGRAM, "--quiet", f"--config-file={CONFIGURATION}", main_file, "--", *flags],
                                    capture_output=True, text=True, errors="replace", check=False)
        findings = parse_findings(result.stdout, batch.name, line_origins)
        if result.returncode != 0 and (result.returncode != 1 or not findings):
            failure = f"{paths[0]}: error: {PROGRAM} exited with {result.returncode} [clang-diagnostic-error]\n"
            return [Finding(failure + result.stdout + result.stderr, (path,)) for path in paths]
        return [finding for finding in findings if self.applies(finding)]

    def applies(self, finding: Finding) -> bool:
        """A finding counts if it or one of its notes is on a new line, and a compile error counts anywhere.

        In an exempt header, only the analyzer's findings count.
        """
        if finding.is_from("clang-diagnostic-error"):
            return True
        if finding.paths[0] not in self.scope and not finding.is_from("clang-analyzer-"):
            return False
        return any(number in lines for path, number in zip(finding.paths, finding.line_numbers)
                   for lines in self.scope.get(path, []))


def parse_findings(output: str, batch_file: str, line_origins: list[tuple[str, int]]) -> list[Finding]:
    """Splits clang-tidy's output. `line_origins` has the file and line that each line of `batch_file` came from."""
    def origin(match: re.Match[str]) -> tuple[str, int]:
        number = int(match[2])
        if match[1] == batch_file:
            return line_origins[min(number, len(line_origins)) - 1]
        return relative(match[1]), number

    def finding(text: str) -> Finding:
        paths, line_numbers = zip(*map(origin, DIAGNOSTIC.finditer(text)))
        return Finding(text.replace(os.getcwd() + "/", ""), paths, line_numbers)

    starts = [match.start() for match in DIAGNOSTIC.finditer(output) if match[3] != "note"]
    return [finding(output[start:end]) for start, end in zip(starts, [*starts[1:], len(output)])]
