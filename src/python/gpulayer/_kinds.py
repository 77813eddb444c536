"""The rows of include/gpl/core/job_kind.h that this package checks. See cmake/option_lists.cmake."""
from typing import Any, Mapping

_REFUSALS = {"spawn": "@options refusals spawn@", "generator": "@options refusals generator@"}


def refusal(trait: str, options: Mapping[str, Any]) -> str:
    """Return why a call with this trait cannot have the options, as a sentence without its subject, or ""."""
    rows = (row.split("\t") for row in _REFUSALS[trait].splitlines())
    return next((f"cannot be combined with {key}={options[key]!r}. {instead}"
                 for keys, instead in rows for key in keys.split(", ") if options.get(key)), "")
