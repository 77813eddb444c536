"""The run-time counterparts of declarations in __init__.pyi."""
from typing import TypeVar

T = TypeVar("T")

required_feature = ""  # for Link.require


def note_use(name: str) -> None:
    """Record a name that gpl 0.2.0 lacks. Any call may import the module that uses it, with the worker's package."""
    global required_feature
    required_feature = f"a program that uses gpulayer.{name}"


def method(function: T, /) -> T:
    """Declare a method of an actor to type checkers. The function is returned unchanged."""
    note_use("method")
    return function
