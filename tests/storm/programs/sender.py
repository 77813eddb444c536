"""sender.py COUNT: a job that sends notes to the service. It closes half of its connections without waiting."""
import os
import socket
import sys

address = os.environ["GPL_SERVICE_WEB"].rsplit(":", 1)
for number in range(int(sys.argv[1])):
    for manner in ("closes", "waits"):
        with socket.create_connection((address[0], int(address[1]))) as connection:
            connection.sendall(f"note {manner}-{number}\n".encode())
            if manner == "waits":
                connection.recv(1)
