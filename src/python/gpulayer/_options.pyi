"""The options of jobs as keywords. tests/e2e/test_python_types.py compares them with the flags of the binary.

None leaves an option unset, and False also ignores the project's default.
"""
import os
from typing import Any, Literal, Mapping, Sequence, Set, TypedDict, Union

_Unset = Union[None, Literal[False]]
_Flag = Union[bool, None]
_Text = Union[str, _Unset]
_Number = Union[int, _Unset]
_NumberOrText = Union[int, str, None]
_Duration = Union[float, str, None]  # A number is in seconds.
_Path = Union[str, os.PathLike[str], _Unset]
_Texts = Union[Sequence[str], Set[str], _Text]
_Paths = Union[Sequence[Union[str, os.PathLike[str]]], Set[str], _Path]
_Pairs = Union[Mapping[str, object], _Texts]
_Data = Union[Mapping[Any, str], _Paths]


class _Common(TypedDict, total=False):
    gpus: _NumberOrText
    gpu: _Text
    gpu_memory: _NumberOrText
    gpu_share: _Flag
    gpu_model: _Text
    compute_capability: float | _Text
    no_build_check: _Flag
    cpus: _Number
    memory: _NumberOrText
    framework: _Texts
    frameworks: _Pairs
    integration: _Texts
    environment: _Path
    platform: _Text
    on: _Text
    exclude: _Texts
    label: _Pairs
    labels: _Pairs
    env: _Pairs
    env_file: _Paths
    secret: _Texts
    secrets: _Texts
    time_limit: _Duration
    timeout: _Duration
    grace: _Duration
    signal: _Text
    on_loss: _Text
    priority: _Number
    notify: _Text
    after: Sequence[int | str] | _NumberOrText
    allow_pending: _Flag
    service: _Texts
    out: _Paths
    stage: _Paths
    data: _Data
    worker_data: _Data
    no_git: _Flag
    no_stage: _Flag
    peers: _Text
    no_default: _Texts
    quiet: _Flag


class _Finite(_Common, total=False):
    name: _Text
    gpu_idle_limit: _Duration
    retry_on: _NumberOrText
    preemptible: _Flag
    assign_ahead: _Flag
    local: _Flag


class _Command(TypedDict, total=False):
    image: _Path
    checkpoint: _Path
    checkpoint_every: _Text
    json: _Flag


class FunctionOptions(_Finite, total=False):
    retries: _Number
    coalesce: _Flag
    stream: _Flag


class ActorOptions(_Finite, total=False):
    replicas: int
    restarts: int
    concurrency: int


class LaunchOptions(_Finite, _Command, total=False):
    stdin: _Flag
    tty: _Flag
    retries: _Number
    forward: _NumberOrText
    array: _NumberOrText
    each_line: _Path
    grid: _Pairs
    grid_file: _Path
    max_failures: _Number
    output_dir: _Path
    ranks_per_node: _Number
    launcher: _Path
    start_timeout: _Text
    trust_project: _Flag
    follow_links: _Flag
    explain: _Flag
    dry_run: _Flag
    # Those of subprocess.run.
    input: str | bytes | None
    capture_output: bool
    text: bool


class RunOptions(LaunchOptions, total=False):
    nodes: _NumberOrText
    check: bool


class ServeOptions(_Common, _Command, total=False):
    replicas: _NumberOrText
    ready: _Text
    start_timeout: _Duration
    port: _Number
    min_ready: _Duration
    update_timeout: _Duration
    idle: _Duration
    everyone: _Flag
    detach: _Flag
