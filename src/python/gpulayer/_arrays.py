"""Pickles the data of numpy arrays and CPU tensors out of band. Neither library is imported unless it is in use."""
from __future__ import annotations

import pickle
import sys
from typing import Any

MIN_BUFFER_BYTES = 64 << 10


def reduce_array(array: Any) -> Any:
    """numpy's own protocol 5 names private modules that differ between versions, and keeps arrays read-only."""
    if array.nbytes < MIN_BUFFER_BYTES or array.dtype.hasobject:
        return array.__reduce_ex__(4)
    if not array.flags.writeable or not (array.flags.c_contiguous or array.flags.f_contiguous):
        array = array.copy("A")
    order = "C" if array.flags.c_contiguous else "F"
    data = array.reshape(-1, order=order).view("u1")
    return type(array), (array.shape, array.dtype, pickle.PickleBuffer(data), 0, None, order)


def reduce_tensor(tensor: Any) -> Any:
    """torch's own pickle copies the data twice, and sends the whole storage with every slice of it."""
    torch = sys.modules["torch"]
    if (tensor.device.type != "cpu" or tensor.layout != torch.strided or tensor.is_quantized or vars(tensor)
            or getattr(tensor, "is_nested", False) or any(getattr(tensor, "names", ())) or tensor.is_conj()
            or tensor.is_neg()):
        return NotImplemented
    size = tensor.numel() * tensor.element_size()
    stored = (tensor.untyped_storage() if hasattr(tensor, "untyped_storage") else tensor.storage()).nbytes()
    if stored < MIN_BUFFER_BYTES or stored < size:  # The latter is an expanded tensor.
        return NotImplemented
    if size < MIN_BUFFER_BYTES:
        return tensor.detach().clone().requires_grad_(tensor.requires_grad).__reduce_ex__(4)
    import ctypes
    # A clone has no gaps, and keeps a layout such as channels_last.
    dense = tensor.detach() if tensor.is_contiguous() else tensor.detach().clone()
    data: Any = (ctypes.c_char * size).from_address(dense.data_ptr())
    data.owner = dense
    return _make_tensor, (pickle.PickleBuffer(data), dense.dtype, tuple(dense.shape), dense.stride(),
                          tensor.requires_grad)


def _make_tensor(data: Any, dtype: Any, shape: tuple[int, ...], strides: tuple[int, ...], requires_grad: bool) -> Any:
    import torch
    return torch.frombuffer(data, dtype=dtype).as_strided(shape, strides).detach().requires_grad_(requires_grad)
