"""Opens the shared ssh connection for gpl processes that have no terminal to prompt on."""
from __future__ import annotations

import os
import pathlib
import re
import subprocess

from ._binary import peers_option, program, variables
from ._errors import Error


def _may_use_ssh(peers: str | None) -> bool:
    environment = variables()
    named = peers or environment.get("GPL_PEERS")
    if named:
        return "ssh://" in named
    here = pathlib.Path.cwd()
    for file in (above / name for above in (here, *here.parents) for name in (".gpl.toml", "pyproject.toml")):
        if os.path.isfile(file) and os.access(file, os.R_OK):
            if re.search(r"^\s*peers\s*=[^\]]*ssh://", file.read_text(errors="replace"), re.MULTILINE):
                return True
    directory = environment.get("XDG_CONFIG_HOME") or os.path.expanduser("~/.config")
    text = pathlib.Path(directory, "gpl", "gpl.toml").read_text(errors="replace")
    return re.search(r"""^[^#\n]*["']ssh://[^\s"']+["']\s*(,|\]|#|$)""", text, re.MULTILINE) is not None


def log_in(peers: str | None) -> None:
    """Let ssh ask for a password or second factor now. Does nothing without ssh:// or a terminal."""
    try:
        if not _may_use_ssh(peers):
            return
        os.close(os.open("/dev/tty", os.O_RDONLY))
    except OSError:
        return
    # A second factor's instructions go to stderr, so it is not captured.
    done = subprocess.run([program(), "status", *peers_option(peers)], env=variables(), stdin=subprocess.DEVNULL,
                          stdout=subprocess.DEVNULL)
    if done.returncode:
        raise Error("cannot reach the cluster through ssh. gpl has printed the reason")
