"""ONNX Runtime: see gpulayer(3)."""
from typing import Any

from ._functions import accelerator, integration

function = integration("onnxruntime")


def providers() -> Any:
    """For InferenceSession: those of what the job was given, then the CPU's."""
    import onnxruntime
    names = {"cuda": ("CUDA",), "rocm": ("MIGraphX", "ROCM"), None: ("",)}.get(accelerator(), ()) + ("CPU",)
    return [each for each in onnxruntime.get_available_providers() if each.startswith(names)]
