"""The work that every tool distributes."""
import pathlib
import socket
import time
from typing import Callable


def wait_until(condition: Callable[[], bool]) -> None:
    deadline = time.monotonic() + 120
    while not condition():
        assert time.monotonic() < deadline
        time.sleep(0.1)


def square(number: int) -> int:
    """Returns only when two hosts have called it."""
    here = pathlib.Path(__file__).parent
    (here / f"{socket.gethostname()}.host").touch()
    wait_until(lambda: len(list(here.glob("*.host"))) == 2)
    return number * number
