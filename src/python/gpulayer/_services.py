"""Services and port forwarding as context managers."""
from __future__ import annotations

import contextlib
import dataclasses
import json
import math
import socket
import subprocess
import tempfile
import warnings
from typing import Any, Iterator, Sequence

from ._binary import peers_option, program, variables, words_of
from ._commands import Job
from ._errors import Error
from ._ssh import log_in


@dataclasses.dataclass(frozen=True)
class Endpoint:
    """A local address that reaches a service or a job."""
    host: str
    port: int
    job: Job

    @property
    def address(self) -> str:
        """HOST:PORT."""
        return f"[{self.host}]:{self.port}" if ":" in self.host else f"{self.host}:{self.port}"

    @property
    def url(self) -> str:
        """http://HOST:PORT."""
        return f"http://{self.address}"


@contextlib.contextmanager
def forward(target: str | int | Job, port: int | str = 0, *, remote_port: int | None = None,
            peers: str | None = None) -> Iterator[Endpoint]:
    """Forward a local port to a service or job until the block ends. `port` is [ADDR:]PORT; 0 picks a free one."""
    options = [f"--{name}={value}" for name, value in (("remote-port", remote_port), ("peers", peers))
               if value is not None]
    command = [program(), "forward", "--json", "--quiet", "--until-eof", *options, "--",
               str(target.id if isinstance(target, Job) else target), str(port)]
    log_in(peers)
    # The new session keeps Ctrl-C away from the forward, and the pipe ends it if this program is killed.
    with tempfile.TemporaryFile() as errors, subprocess.Popen(command, env=variables(), stdin=subprocess.PIPE,
                                                              stdout=subprocess.PIPE, stderr=errors,
                                                              start_new_session=True) as process:
        try:
            assert process.stdout is not None
            bound = json.loads(process.stdout.readline() or "{}")
            if "port" not in bound:
                errors.seek(0)
                raise Error(errors.read().decode(errors="replace").strip())
            yield Endpoint(bound["host"], bound["port"], Job(bound["job"])._through(peers))
        finally:
            process.kill()


def _check_free(address: int | str) -> None:
    """Fail before an update has replaced the running version."""
    host, _, port = str(address).rpartition(":")
    try:
        family = socket.AF_INET6 if host.startswith("[") else socket.AF_INET
        socket.create_server((host.strip("[]") or "127.0.0.1", int(port)), family=family).close()
    except (OSError, ValueError, OverflowError) as error:
        raise Error(f"cannot listen on local_port {address}: {error}") from None


@contextlib.contextmanager
def serve(command: Sequence[Any], *, name: str, local_port: int | str = 0, keep: bool = False,
          **options: Any) -> Iterator[Endpoint]:
    """Start or update a service, wait until it is ready, and forward a local port to it.

    `options` are those of gpl serve, with _ for -. The end of the block cancels the service, unless `keep` is true.
    """
    if isinstance(command, (str, bytes)):
        raise TypeError("command must be a list of arguments. To use a shell, pass ['sh', '-c', ...]")
    for key in ("idle", "start_timeout", "min_ready", "update_timeout"):
        if isinstance(options.get(key), (int, float)):
            options[key] = f"{math.ceil(options[key])}s"
    peers = options.get("peers")
    words = words_of({**options, "name": name, "json": True, "quiet": True})
    serving = [program(), "serve", *words, "--", *map(str, command)]
    _check_free(local_port)
    job = None
    try:
        with tempfile.TemporaryFile() as errors, subprocess.Popen(serving, env=variables(), stdin=subprocess.DEVNULL,
                                                                  stdout=subprocess.PIPE, stderr=errors) as process:
            try:
                assert process.stdout is not None
                job = json.loads(process.stdout.readline() or "{}").get("job")
                process.wait()
            finally:
                process.terminate()
            errors.seek(0)
            messages = errors.read().decode(errors="replace").strip()
        if process.returncode:
            raise Error(messages if keep else messages.partition("\ngpl: the service keeps restarting")[0])
        if messages:
            warnings.warn(messages, stacklevel=3)
        with forward(str(job), local_port, peers=peers) as endpoint:
            yield endpoint
    finally:
        if job is not None and not keep:
            subprocess.run([program(), "cancel", "--quiet", *peers_option(peers), str(job)],
                           env=variables(), stdin=subprocess.DEVNULL)
