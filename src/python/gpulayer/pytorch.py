"""PyTorch: see gpulayer(3)."""
import io
import pathlib
import subprocess
import warnings
from typing import Any

from ._commands import run
from ._functions import accelerator, integration

_CHECKPOINTS = "checkpoints"
function = integration("pytorch", out=[_CHECKPOINTS])


def device() -> Any:
    """The first of those that the job was given; outside of a job the best that there is."""
    import torch
    kind = accelerator() or ("cuda" if torch.cuda.is_available() else "mps" if torch.backends.mps.is_available() else "cpu")
    return torch.device("cuda" if kind == "rocm" else kind)


def checkpoint_folder() -> pathlib.Path:
    """What a call writes there comes back to the caller's folder of that name, also when it fails."""
    folder = pathlib.Path(_CHECKPOINTS).absolute()
    folder.mkdir(exist_ok=True)
    return folder


def launch(script: str, *args: Any, nodes: "int | str" = 1, gpus_per_node: int = 0, check: bool = True,
           **options: Any) -> "subprocess.CompletedProcess[Any]":
    """Runs the script under torchrun on so many machines, a process a GPU. Other options are those of gpulayer.run."""
    return run(["python3", "-m", "torch.distributed.run", script, *args], nodes=nodes, gpus=gpus_per_node or None,
               integration="pytorch", check=check, **{"out": _CHECKPOINTS, **options})


def _load_storage(data: bytes) -> Any:
    """A tensor of a device that this machine lacks comes to its CPU."""
    import torch
    try:
        return torch.storage._load_from_bytes(data)
    except RuntimeError:
        storage = torch.load(io.BytesIO(data), map_location="cpu", weights_only=False)
        warnings.warn("a tensor was on a device that this machine does not have: it is on the CPU here", stacklevel=2)
        return storage
