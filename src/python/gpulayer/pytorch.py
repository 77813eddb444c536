# mypy: enable-incomplete-feature=Unpack
"""PyTorch integration. See gpulayer(3)."""
import io
import pathlib
import subprocess
from typing import TYPE_CHECKING, Any

from ._commands import run
from ._functions import accelerator, integration

if TYPE_CHECKING:
    from typing_extensions import Unpack

    from ._options import LaunchOptions

_CHECKPOINTS = "checkpoints"
function = integration("pytorch", out=[_CHECKPOINTS])


def device() -> Any:
    """Return the first device assigned to the job. Outside a job, return the best available device."""
    import torch
    kind = accelerator() or ("cuda" if torch.cuda.is_available() else "mps" if torch.backends.mps.is_available() else "cpu")
    return torch.device("cuda" if kind == "rocm" else kind)


def checkpoint_folder() -> pathlib.Path:
    """Return the checkpoints directory. Its files are downloaded to the caller, even if the call fails."""
    folder = pathlib.Path(_CHECKPOINTS).absolute()
    folder.mkdir(exist_ok=True)
    return folder


def launch(script: str, *args: Any, nodes: "int | str" = 1, gpus_per_node: int = 0, check: bool = True,
           **options: "Unpack[LaunchOptions]") -> "subprocess.CompletedProcess[Any]":
    """Run `script` under torchrun on `nodes` machines, one process per GPU. Other options go to gpulayer.run."""
    given: Any = options
    return run(["python3", "-m", "torch.distributed.run", script, *args], nodes=nodes, gpus=gpus_per_node or None,
               integration="pytorch", check=check, **{"out": _CHECKPOINTS, **given})


def _load_storage(data: bytes) -> Any:
    """A tensor of a device that this machine lacks comes to its CPU."""
    import torch
    try:
        return torch.storage._load_from_bytes(data)
    except RuntimeError:
        return torch.load(io.BytesIO(data), map_location="cpu", weights_only=False)
