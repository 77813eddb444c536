"""The serialized form of arguments and results: a pickle and its out-of-band buffers (gpl-protocol(7), FUNCTIONS)."""
from __future__ import annotations

import contextlib
import io
import json
import os
import pickle
import struct
from typing import Any, BinaryIO, Callable, Mapping, Sequence

from . import _arrays, _pickling, _segments
from ._segments import Piece

STORED_PATH = ".gpl/values/result"
BUFFERS, SHARED, STORED = b"B", b"S", b"F"  # the first byte; a plain pickle starts with 0x80
_ALIGNMENT = 64
_MAX_SCALAR_LENGTH = 4096
_ARRAY_REDUCERS = {("numpy", "ndarray"): _arrays.reduce_array, ("torch", "Tensor"): _arrays.reduce_tensor}


class Serialized:
    """A value as `pieces`, which refer to the value's own memory. Use them before the value can change.

    Without `packs`, it is a plain pickle. `reduce` is tried first for each object.
    """

    def __init__(self, value: Any, what: str, packs: bool, goes_back: bool = False,
                 reduce: Callable[[Any], Any] | None = None, finds_mutable: bool = False) -> None:
        self.pieces: list[Piece] = []
        self._packs, self._reduce = packs, reduce
        buffers: list[memoryview] = []

        def is_in_band(buffer: pickle.PickleBuffer) -> bool:
            if buffer.raw().nbytes < _arrays.MIN_BUFFER_BYTES:
                return True
            buffers.append(buffer.raw())
            return False
        pickler = _pickling.dump(value, self, what, goes_back, self._override, is_in_band if packs else None)
        # The pickler refers to this object, so keeping it would make a cycle that holds the value's memory.
        self.mutable: Mapping[int, Any] = pickler.mutable() if finds_mutable else {}
        self.main_names: set[str] = pickler.main_names
        self.used: set[Any] = pickler.used
        if buffers:
            self._append(buffers)
        self.size = _segments.size_of(self.pieces)

    def _override(self, thing: Any) -> Any:
        reducer = self._packs and _ARRAY_REDUCERS.get((type(thing).__module__, type(thing).__name__))
        if reducer:
            return reducer(thing)
        return self._reduce(thing) if self._reduce else NotImplemented

    def write(self, data: Any) -> None:
        self.pieces.append(data if isinstance(data, bytes) else pickle.PickleBuffer(data).raw())

    def _append(self, buffers: Sequence[memoryview]) -> None:
        sizes = [_segments.size_of(self.pieces), *map(len, buffers)]
        self.pieces.insert(0, BUFFERS + struct.pack(f"<{1 + len(sizes)}Q", len(sizes), *sizes))
        end = _segments.size_of(self.pieces)
        for buffer in buffers:
            self.pieces += [bytes(-end % _ALIGNMENT), buffer]
            end += -end % _ALIGNMENT + len(buffer)


def scalar_pickle(value: Any) -> bytes | None:
    """Serialize a number or a short string, which needs none of the setup of `Serialized`. Otherwise return None."""
    kind = type(value)
    length = len(value) if kind is str or kind is bytes else value.bit_length() if kind is int else None
    is_scalar = (kind is float or kind is bool or value is None) if length is None else length <= _MAX_SCALAR_LENGTH
    return pickle.dumps(value, _pickling.PROTOCOL) if is_scalar else None


def _load(stream: BinaryIO, whole: Callable[[], memoryview]) -> Any:
    if stream.read(1) != BUFFERS:
        stream.seek(0)
        return _pickling.load(stream)
    count, = struct.unpack("<Q", stream.read(8))
    end, *sizes = struct.unpack(f"<{count}Q", stream.read(8 * count))
    start = stream.tell()
    view, buffers, end = whole(), [], start + end
    for size in sizes:
        end += -end % _ALIGNMENT + size
        buffers.append(view[end - size:end])
    stream.seek(start)
    return _pickling.load(stream, buffers)


def loads(data: Piece) -> Any:
    """The value takes over writable memory."""
    view = memoryview(data)
    if data[:1] != BUFFERS:
        return _pickling.loads(data)
    count, size = struct.unpack_from("<QQ", data, 1)
    stream = io.BytesIO(view[:9 + 8 * count + size])
    return _load(stream, lambda: memoryview(bytearray(data)) if view.readonly else view)


def load_file(path: str, owner: object = None) -> Any:
    with open(path, "rb") as file:
        return _load(file, lambda: _segments.contents(file, owner))


def result_pieces(value: Any, shared: str | None, store_in: str | None = None,
                  stream: Callable[[Sequence[Piece]], bytes | None] | None = None) -> list[Piece]:
    """Serialize a return value. A large one goes to the caller's directory `shared`, or else into `stream`, or else
    stays in `store_in`."""
    if scalar := scalar_pickle(value):
        return [scalar]
    return place_result(serialize_result(value), shared, store_in, stream)


def serialize_result(value: Any) -> Serialized:
    return Serialized(value, "the result", True, goes_back=True)


def place_result(serialized: Serialized, shared: str | None, store_in: str | None,
                 stream: Callable[[Sequence[Piece]], bytes | None] | None, always_stores: bool = False) -> list[Piece]:
    if serialized.size >= _segments.MIN_SHARED_BYTES and shared:
        with contextlib.suppress(OSError):
            if _segments.has_room(shared, serialized.size):
                name = "r" + os.urandom(8).hex()
                _segments.write(os.path.join(shared, name), serialized.pieces)
                return [SHARED + name.encode()]
    if serialized.size >= _segments.MIN_SHARED_BYTES and stream:
        answer = stream(serialized.pieces)
        if answer:
            return [answer]
    if (serialized.size >= _segments.MIN_SHARED_BYTES or always_stores) and store_in:
        with contextlib.suppress(OSError):
            path = os.path.join(store_in, STORED_PATH)
            os.makedirs(os.path.dirname(path), exist_ok=True)
            _segments.write(path, serialized.pieces)
            return [STORED + json.dumps([serialized.size, sorted(serialized.main_names)]).encode()]
    return serialized.pieces


def claim(data: bytes | bytearray, shared: str) -> bytes | bytearray | _segments.Segment:
    """Take over the file of a result in shared memory, so that it is deleted even if nobody loads it."""
    if data[:1] != SHARED:
        return data
    path = os.path.join(shared, os.path.basename(data[1:].decode(errors="replace")))
    try:
        return _segments.Segment(path, os.stat(path).st_size)
    except (OSError, ValueError):
        return b""  # Loading it fails.
