"""Maps the output directory of a Hydra run into its job's directory, and back."""
from __future__ import annotations

import contextlib
import filecmp
import glob
import itertools
import os
import shutil
import stat
import warnings
from typing import NamedTuple

from ._errors import Error


def relative_to(path: str, root: str) -> str | None:
    """Return None if the path is outside of `root`."""
    relative = os.path.relpath(path, root)
    return None if relative.split("/")[0] == ".." else relative


def _list_files(directory: str) -> dict[str, tuple[int, int]]:
    """Return the size and ctime of each regular file that --out would select, by its relative path."""
    found = {}
    for parent, directories, names in os.walk(directory):
        if "pyvenv.cfg" in names or "conda-meta" in directories or os.path.basename(parent) in ("__pycache__", ".git"):
            directories.clear()
            continue
        for path in (os.path.join(parent, name) for name in names):
            with contextlib.suppress(OSError):
                status = os.lstat(path)
                if stat.S_ISREG(status.st_mode):
                    found[os.path.relpath(path, directory)] = status.st_size, status.st_ctime_ns
    return found


def _move_aside(path: str, replacement: str, job: int) -> None:
    """Rename a file that the job never had, as a download does."""
    if not os.path.isfile(path) or (os.path.isfile(replacement) and filecmp.cmp(path, replacement, shallow=False)):
        return
    names = (f"{path}.gpl-{job}-local{number if number > 1 else ''}" for number in itertools.count(1))
    aside = next(name for name in names if not os.path.lexists(name))
    os.rename(path, aside)
    warnings.warn(f"renamed your {path} to {aside}, because the job did not receive it", stacklevel=2)


class OnWorker(NamedTuple):
    """The values of hydra.sweep.dir and hydra.sweep.subdir in a job."""
    sweep: str
    subdir: str
    is_absolute: bool  # whether `sweep` is to be made absolute there


class RunDirectory:
    """A job returns files only below `root`, so a directory elsewhere passes through a temporary one in `root`."""

    def __init__(self, sweep: str, subdir: str, root: str, is_staged: bool) -> None:
        self.given = os.path.join(sweep, subdir)
        self._path, self._root, self._is_staged = os.path.realpath(self.given), root, is_staged
        os.makedirs(self._path, exist_ok=True)
        inside = relative_to(self._path, root)
        self._transit = f".gpl-hydra-{os.urandom(6).hex()}" if is_staged and not inside else None
        self._relative = inside or f"{self._transit}{self._path}"
        self._before = _list_files(self._path) if self._transit else {}
        self._is_uploaded = False
        if not is_staged:
            self.on_worker = OnWorker(os.path.abspath(sweep), subdir, True)
        elif self._relative.endswith("/" + subdir):
            self.on_worker = OnWorker(self._relative[:-len(subdir) - 1], subdir, os.path.isabs(sweep))
        else:
            self.on_worker = OnWorker(self._relative, "", os.path.isabs(sweep))

    def prepare(self, marker: str) -> dict[str, str]:
        """Return the job's options. A directory that has the entry `marker` is an earlier run's, and is uploaded."""
        if not self._is_staged:
            return {}
        options = {"out": glob.escape(self._relative).replace("\\", "?")}
        if self._transit:
            os.mkdir(os.path.join(self._root, self._transit))
            with open(os.path.join(self._root, self._transit, ".gplignore"), "w") as file:
                file.write("*\n")  # Other jobs must not upload it.
        if os.path.exists(os.path.join(self._path, marker)) and not relative_to(self._root, self._path):
            options["stage"], self._is_uploaded = self._relative, True
            if self._transit:
                shutil.copytree(self._path, os.path.join(self._root, self._relative), symlinks=True)
        return options

    def collect(self, job: int) -> None:
        """Move the downloaded files into place. Like --out, this replaces only files that the job has received."""
        transit, self._transit = self._transit, None
        if not transit:
            return
        source = os.path.join(self._root, self._relative)
        changed = {name for name, state in _list_files(self._path).items() if state != self._before.get(name)}
        try:
            for parent, directories, names in os.walk(source):
                links = [name for name in directories if os.path.islink(os.path.join(parent, name))]
                for path in (os.path.join(parent, name) for name in names + links):
                    name = os.path.relpath(path, source)
                    target = os.path.join(self._path, f"{name}.gpl-{job}" if name in changed else name)
                    os.makedirs(os.path.dirname(target), exist_ok=True)
                    # A move between file systems is a copy, which may fail halfway.
                    arrived = shutil.move(path, os.path.join(os.path.dirname(target), transit))
                    if name in changed or not self._is_uploaded:
                        _move_aside(target, arrived, job)
                    os.replace(arrived, target)
        except OSError as error:
            raise Error(f"cannot move the run's files to {self.given}: {error}. The rest are in {source}") from None
        shutil.rmtree(os.path.join(self._root, transit), ignore_errors=True)
