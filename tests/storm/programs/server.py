"""server.py VERSION NOTES: the storm's service. Each connection has one request line."""
import os
import random
import socketserver
import sys


def response(version, seed, size):
    return f"{version}\n".encode() + random.Random(seed).randbytes(size)


class Handler(socketserver.StreamRequestHandler):
    def handle(self):
        match self.rfile.readline().decode().split():
            case ["get", seed, size]:
                self.wfile.write(response(sys.argv[1], seed, int(size)))
            case ["note", text]:
                with open(sys.argv[2], "a") as notes:
                    notes.write(f"{text}\n")


if __name__ == "__main__":
    socketserver.ThreadingTCPServer.request_queue_size = 128
    socketserver.ThreadingTCPServer(("127.0.0.1", int(os.environ["PORT"])), Handler).serve_forever()
