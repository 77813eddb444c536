"""A TCP proxy that delivers in rounds, so that round trips can be counted instead of timed."""
import contextlib
import select
import socket
import threading

QUIET_SECONDS = 0.1


class CountingProxy:
    """Holds the server's bytes until neither side has sent any for a moment. Each release is one round trip."""

    def __init__(self, target):
        self.target, self.rounds = target, 0
        self.listener = socket.create_server(("127.0.0.1", 0))
        self.address = f"127.0.0.1:{self.listener.getsockname()[1]}"

    def count(self, action):
        """Serves one connection during `action`, and returns its round trips, including that of TCP's handshake."""
        self.rounds = 1
        thread = threading.Thread(target=self._serve, daemon=True)
        thread.start()
        action()
        thread.join()
        return self.rounds

    def _serve(self):
        host, port = self.target.rsplit(":", 1)
        with self.listener.accept()[0] as client, socket.create_connection((host, int(port))) as server:
            held = bytearray()
            with contextlib.suppress(OSError):
                while True:
                    ready = select.select([client, server], [], [], QUIET_SECONDS)[0]
                    for side in ready:
                        data = side.recv(1 << 20)
                        if not data:
                            return
                        server.sendall(data) if side is client else held.extend(data)
                    if held and not ready:
                        self.rounds += 1
                        client.sendall(held)
                        held.clear()
