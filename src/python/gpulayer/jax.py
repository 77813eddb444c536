"""JAX: see gpulayer(3)."""
from typing import Any

from ._functions import accelerator, integration

function = integration("jax")


def device() -> Any:
    """The first of those that the job was given."""
    import jax
    return jax.devices("cpu" if accelerator() == "cpu" else None)[0]
