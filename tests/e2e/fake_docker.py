"""A stand-in for Docker. As with the real one, a container is a child of the daemon, and survives its client."""
import json
import os
import socket
import subprocess
import threading

from fake_images import in_new_root

CLIENT = """#!/usr/bin/python3
import json, os, signal, socket, sys, time
if sys.argv[1] == "info":
    print(os.environ.get("DOCKER_FAKE_INFO", socket.gethostname() + "|[name=seccomp]"))
    sys.exit()
if "docker.io/library/slow" in sys.argv:
    print("pulling", flush=True)
    time.sleep(600)
for number in signal.SIGINT, signal.SIGTERM:
    signal.signal(number, signal.SIG_IGN)
daemon = socket.socket(socket.AF_UNIX, socket.SOCK_SEQPACKET)
daemon.connect(os.environ["DOCKER_HOST"].removeprefix("unix://"))
socket.send_fds(daemon, [json.dumps([sys.argv[1:], dict(os.environ)]).encode()], [0, 1, 2])
sys.exit(int(daemon.recv(16)))
"""


class FakeDocker:
    """`calls` has the arguments of each `docker run` and `docker rm`, and `containers` the processes.

    `has_own_root` requires a Machine, whose network the containers then share.
    """

    def __init__(self, place, has_own_root=False):
        self.place, self.has_own_root = place, has_own_root
        self.calls, self.containers = [], []
        self.starting = threading.Lock()
        (place.bin / "docker").write_text(CLIENT)
        (place.bin / "docker").chmod(0o755)
        place.env["DOCKER_HOST"] = f"unix://{place.base}/docker.sock"
        self.listener = socket.socket(socket.AF_UNIX, socket.SOCK_SEQPACKET)
        self.listener.bind(f"{place.base}/docker.sock")
        self.listener.listen()
        self.thread = threading.Thread(target=self._serve)
        self.thread.start()

    def _serve(self):
        while True:
            try:
                client, _ = self.listener.accept()
            except OSError:
                return
            threading.Thread(target=self._answer, args=(client,)).start()

    def _answer(self, client):
        with client:
            request, streams, _, _ = socket.recv_fds(client, 1 << 16, 3)
            arguments, variables = json.loads(request)
            self.calls.append(arguments)
            container = self._start(arguments, variables, streams) if arguments[0] == "run" else None
            for stream in streams:
                os.close(stream)
            code = container.wait() if container else 0
            try:
                client.send(str(code).encode())
            except OSError:
                pass  # the client was killed

    def _start(self, arguments, variables, streams):
        [init] = [each.split(",")[1].removeprefix("source=") for each in arguments if "destination=/.gpl-init" in each]
        names = [each.removeprefix("--env=") for each in arguments if each.startswith("--env=")]
        environment = {name: variables[name] for name in names if name in variables} | {"PATH": "/usr/bin:/bin"}
        command = [init, *arguments[arguments.index("__init"):]]
        if self.has_own_root:
            command = ["nsenter", f"--net=/proc/{self.place.holder.pid}/ns/net", "unshare", "--mount-proc",
                       *in_new_root(arguments, ["/.gpl-init", *command[1:]])]
        # The container can print before Popen returns.
        with self.starting:
            self.containers.append(subprocess.Popen(
                ["/usr/bin/unshare", "--pid", "--fork", "--kill-child", *command],
                cwd=arguments[arguments.index("--workdir") + 1], env=environment, start_new_session=True,
                stdin=streams[0], stdout=streams[1], stderr=streams[2]))
            return self.containers[-1]

    def running(self):
        with self.starting:
            return [each for each in self.containers if each.returncode is None]

    def close(self):
        self.listener.shutdown(socket.SHUT_RDWR)
        self.thread.join()
        self.listener.close()
        for container in self.running():
            container.kill()
