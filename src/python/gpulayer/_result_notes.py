"""Notes that the runner stores with a spawned call's result, for readers that do not have the caller's script."""
from __future__ import annotations

import contextlib
import io
import itertools
import pickle
import sys
from typing import Any, Iterable

from . import _pickling

_MAX_DEFINITION_BYTES = 256 << 10  # of one class or function, with the values that it refers to
_MAX_SUMMARY_CHARACTERS = 1000
_MAX_ITEMS = 8
_MAX_TEXT = 80


def _summary(value: Any, depth: int = 2) -> str:
    """Unlike repr, this takes little time and memory whatever the value is."""
    kind = type(value)
    if value is None or isinstance(value, (float, complex)) or (kind in (int, bool) and value.bit_length() < 256):
        return str(value)
    if kind is str:
        return repr(value[:_MAX_TEXT]) + ("..." if len(value) > _MAX_TEXT else "")
    if kind in (list, tuple, dict) and depth:
        items = [_summary(item, depth - 1) + (": " + _summary(value[item], depth - 1) if kind is dict else "")
                 for item in itertools.islice(value, _MAX_ITEMS)]
        opening, closing = list(repr(kind()))
        return opening + ", ".join(items) + (", ..." if len(value) > _MAX_ITEMS else "") + closing
    if kind in (list, tuple, dict, set, bytes, bytearray):
        return f"<{kind.__name__} of length {len(value)}>"
    shape = getattr(value, "shape", None)
    return f"<{kind.__name__} of shape {tuple(shape)}>" if isinstance(shape, tuple) else f"<{kind.__name__}>"


class _LimitedFile(io.BytesIO):
    def write(self, data: Any) -> int:
        if self.tell() + len(data) > _MAX_DEFINITION_BYTES:
            raise ValueError("the definition is too large")
        return super().write(data)


def _record(kind: bytes, data: bytes) -> bytes:
    return b"\n0 %s %d\n%s" % (kind, len(data), data)


def _definitions(main_names: Iterable[str]) -> bytes:
    found = dict.fromkeys(main_names, b"")
    for name in found:
        # The result itself is intact, and a reader that defines the name can load it.
        with contextlib.suppress(Exception), _pickling.main_by_source():
            file = _LimitedFile()
            _pickling.dump(getattr(sys.modules["__main__"], name), file, name)
            found[name] = file.getvalue()
    return _record(b"definitions", pickle.dumps(found, _pickling.PROTOCOL)) if found else b""


def for_value(value: Any, main_names: Iterable[str]) -> bytes:
    """Return the records that precede the answer. `main_names` are the script's globals that its pickle names."""
    summary = f"<{type(value).__name__}>"
    with contextlib.suppress(Exception):
        summary = _summary(value)[:_MAX_SUMMARY_CHARACTERS]
    return _definitions(main_names) + _record(b"summary", summary.encode(errors="replace"))


def for_exception(error: BaseException) -> bytes:
    names: set[str] = set()
    for part in (type(error), error.args, *vars(error).values()):
        with contextlib.suppress(Exception):
            names |= _pickling.dump(part, io.BytesIO(), "the exception", True).main_names
    return _definitions(names)
