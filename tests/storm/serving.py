"""The service workload: two replicas get requests through gpl forward, and are updated under that load."""
import json
import random
import shutil
import threading
import time

from history import now
from hosts import TIMEOUT_SECONDS, Defect
from lab import PROGRAMS, wait_until
from programs.server import response
from services import socket_in

NOTES = 20


class Service:
    def __init__(self, round):
        self.round, self.lab, self.host = round, round.lab, round.lab.laptop
        self.directory = self.lab.root / "work" / round.key
        self.notes = self.directory.with_suffix(".notes")
        self.versions = []
        self.stopping = threading.Event()
        self.directory.mkdir(parents=True)
        self.notes.touch()
        for name in ("server.py", "sender.py"):
            shutil.copy(PROGRAMS / name, self.directory)

    def serve(self):
        """Starts or updates the service."""
        self.versions.append(f"{self.round.key}-{len(self.versions)}")
        self.lab.insist(self.host, "serve", "--name", "web", "--replicas", 2, "--",
                        "/usr/bin/python3", "-S", "server.py", self.versions[-1], self.notes, cwd=self.directory)

    def forward(self):
        """Returns the process of gpl forward, or None if it could not start."""
        process = self.host.start("forward", "--json", "web", 0)
        wait_until(lambda: process.output or process.poll() is not None, lambda: process)
        return process if process.output else None

    def load(self, port, rng):
        while not self.stopping.wait(0.3):
            with self.lab.reporting(self.round.subject):
                self.request(port, str(rng.random()), rng.choice([1, 100, 100, 20000, 20000, 1000000]))

    def request(self, port, seed, size):
        """A fault may cut a response short, but may not change it. Returns the version that responded."""
        start, received, ending = now(), b"", "end of file"
        with socket_in(self.host) as connection:
            connection.settimeout(TIMEOUT_SECONDS)
            try:
                connection.connect(("127.0.0.1", port))
                connection.sendall(f"get {seed} {size}\n".encode())
                while piece := connection.recv(1 << 20):
                    received += piece
            except TimeoutError:
                raise Defect("hang", f"a request got {len(received)} bytes, and then nothing") from None
            except (ConnectionResetError, BrokenPipeError) as error:
                ending = error
        version = next((each for each in self.versions if received.startswith(f"{each}\n".encode())), "unknown")
        expected = response(version, seed, size)
        if received == expected:
            self.round.complete()
        elif not expected.startswith(received):
            raise Defect("wrong-response", f"{len(received)} bytes that start with {received[:40]!r}")
        elif not self.lab.was_disturbed(start):
            raise Defect("request-failed", f"{ending} after {len(received)} of {len(expected)} bytes")
        return version

    def send_notes(self):
        """Uses the service from a job. Nothing acknowledges a note, so this needs a cluster without faults."""
        sender = self.host.run("run", "--service", "web", "--", "/usr/bin/python3", "-S", "sender.py", NOTES,
                               cwd=self.directory)
        deadline = now() + 5
        while len(notes := self.notes.read_text().split()) < 2 * NOTES and now() < deadline:
            time.sleep(0.2)
        waited, closed = ({f"{manner}-{number}" for number in range(NOTES)} for manner in ("waits", "closes"))
        if sender.returncode != 0 or len(notes) != len(set(notes)) or set(notes) - closed != waited:
            raise Defect("wrong-notes", f"{notes}: {sender}")
        if dropped := closed - set(notes):
            was_reported = b"dropped the data of a connection" in sender.error_output
            raise Defect("known/write-and-close-dropped-with-warning" if was_reported else "wrong-notes",
                         f"{len(dropped)} of {NOTES} did not arrive: {sender}")


def service(round):
    """One round lasts until the storm ends."""
    lab, web = round.lab, Service(round)
    web.serve()
    forward = wait_until(web.forward, lambda: "gpl forward does not start")
    port = json.loads(forward.output)["port"]
    loads = [lab.spawn(round.subject, web.load, port, random.Random(round.rng.random())) for _ in range(2)]
    with lab.reporting(round.subject):
        while not lab.ending.wait(round.rng.choice([15, 40])):
            web.serve()
        if lab.is_calm:
            web.serve()
            if (version := web.request(port, round.key, 1000000)) != web.versions[-1]:
                raise Defect("not-updated", f"{version} responded after the update to {web.versions[-1]}")
            web.send_notes()
    web.stopping.set()
    for load in loads:
        load.join()
    forward.terminate()
    forward.finish()
    lab.insist(web.host, "cancel", "web")
