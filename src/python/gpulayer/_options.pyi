"""The options of jobs as keywords. The build fills in most of them: see cmake/option_lists.cmake.

None leaves an option unset, and False also ignores the project's default.
"""
import os
from typing import Any, Literal, Mapping, Sequence, Set, TypedDict, Union

_unset = Union[None, Literal[False]]
# The types of the option table.
_flag = Union[bool, None]
_text = Union[str, _unset]
_path = Union[str, os.PathLike[str], _unset]
_integer = Union[int, _unset]
_integer_or_text = Union[int, str, None]
_duration = Union[float, str, None]  # A number is in seconds.
_version = Union[float, _text]
_size = _integer_or_text
_range = _integer_or_text
_exit_codes = _integer_or_text
_loss_policy = _text
_text_list = Union[Sequence[str], Set[str], _text]
_path_list = Union[Sequence[Union[str, os.PathLike[str]]], Set[str], _path]
_variables_list = Union[Mapping[str, object], _text_list]


class _Common(TypedDict, total=False):
    # Aliases.
    frameworks: _variables_list
    labels: _variables_list
    secrets: _text_list
    timeout: _duration
    # These take more types than their keys in a job file.
    gpus: _integer_or_text
    environment: _path
    label: _variables_list
    after: Sequence[int | str] | _integer_or_text
    out: _path_list
    data: Mapping[Any, str] | _path_list
    worker_data: Mapping[Any, str] | _path_list
    checkpoint: _path


class FunctionOptions(_Common, total=False):
    # @options keywords call -result -dry-run@
    coalesce: _flag
    stream: _flag


class ActorOptions(_Common, total=False):
    # @options keywords call -result -dry-run -retries@
    replicas: int
    restarts: int
    concurrency: int


class LaunchOptions(_Common, total=False):
    # @options keywords run -grid -nodes@
    grid: _variables_list
    # Those of subprocess.run.
    input: str | bytes | None
    capture_output: bool
    text: bool


class RunOptions(LaunchOptions, total=False):
    nodes: _integer_or_text
    check: bool


class ServeOptions(_Common, total=False):
    # @options keywords serve -name -replicas@
    replicas: _integer_or_text
