"""The run-time counterparts of declarations in __init__.pyi."""
from typing import Any, TypeVar

T = TypeVar("T")


def method(function: T, /) -> T:
    """Declare a method of an actor to type checkers. The function is returned unchanged."""
    return function


def subscript(cls: type, _parameters: Any) -> type:
    """A `__class_getitem__` that accepts `Function[[int], str]`, which typing.Generic rejects in Python 3.8."""
    return cls
