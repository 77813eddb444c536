"""The run-time counterparts of declarations in __init__.pyi."""
from typing import TypeVar

T = TypeVar("T")


def method(function: T, /) -> T:
    """Declare a method of an actor to type checkers. The function is returned unchanged."""
    return function
