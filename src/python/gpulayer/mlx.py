"""MLX: see gpulayer(3)."""
from typing import Any

from ._functions import accelerator, integration

function = integration("mlx")


def device() -> Any:
    """The one that the job was given."""
    import mlx.core
    return mlx.core.Device(mlx.core.cpu) if accelerator() == "cpu" else mlx.core.default_device()
