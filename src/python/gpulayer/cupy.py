"""CuPy: see gpulayer(3)."""
from typing import Any

from ._functions import integration

function = integration("cupy")


def device() -> Any:
    """The first of those that the job was given."""
    import cupy
    return cupy.cuda.Device(0)
