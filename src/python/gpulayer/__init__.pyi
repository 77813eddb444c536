# mypy: enable-incomplete-feature=Unpack
"""The API for type checkers. It is a stub because Python 3.8 has neither ParamSpec nor Unpack.

mypy before 1.7 needs the first line.
"""
import concurrent.futures
import subprocess
from typing import Any, Callable, ContextManager, Generic, Iterable, Iterator, Mapping, Sequence, TypeVar, overload

from typing_extensions import Concatenate, ParamSpec, Unpack

from ._commands import Job as Job, devices as devices, job as job
from ._errors import (ActorError as ActorError, Error as Error, RemoteError as RemoteError,
                      RemoteTraceback as RemoteTraceback, SerializationError as SerializationError)
from ._futures import Future as Future
from ._generators import Stream as Stream
from ._options import ActorOptions, FunctionOptions, RunOptions, ServeOptions
from ._services import Endpoint as Endpoint, forward as forward
from ._signatures import Calls, FunctionCalls, MapResults, SpawnedJob, Unsupported

_P = ParamSpec("_P")
_T = TypeVar("_T", covariant=True)
_R = TypeVar("_R")
_Class = TypeVar("_Class", bound=type[ActorBase])


class Function(Generic[_T]):
    """The type for annotations. It accepts any arguments."""
    __name__: str
    def __init__(self, function: Callable[..., _T], options: Mapping[str, Any]) -> None: ...
    def __get__(self, instance: Any, owner: Any = ...) -> Function[_T]: ...
    def __call__(self, /, *args: Any, **kwargs: Any) -> _T: ...
    def options(self, **options: Unpack[FunctionOptions]) -> Function[_T]: ...
    def remote(self, /, *args: Any, **kwargs: Any) -> _T: ...
    def submit(self, /, *args: Any, **kwargs: Any) -> Future[_T]: ...
    def spawn(self, /, *args: Any, **kwargs: Any) -> SpawnedJob[_T]: ...
    def stream(self, /, *args: Any, **kwargs: Any) -> Stream[Any]: ...
    def map(self, *iterables: Iterable[Any], return_exceptions: bool = ..., timeout: float | None = ...,
            chunksize: int = ..., kwargs: Mapping[str, Any] | None = ...) -> MapResults[_T]: ...


# The first base narrows the arguments of the second, which checkers report as a conflict.
class _TypedFunction(FunctionCalls[_P, _T], Function[_T]):  # type: ignore[misc]
    def options(self, **options: Unpack[FunctionOptions]) -> _TypedFunction[_P, _T]: ...
    @overload
    def __get__(self, instance: None, owner: Any = ...) -> _TypedFunction[_P, _T]: ...
    @overload
    def __get__(self, instance: object, owner: Any = ...) -> _TypedFunction[..., _T]: ...


class _FunctionDecorator:
    def __call__(self, function: Callable[_P, _R], /) -> _TypedFunction[_P, _R]: ...


@overload
def function(function: Callable[_P, _R], /, **options: Unpack[FunctionOptions]) -> _TypedFunction[_P, _R]: ...
@overload
def function(**options: Unpack[FunctionOptions]) -> _FunctionDecorator: ...


class _Integration:
    """The `function` of a framework's module."""
    @overload
    def __call__(self, function: Callable[_P, _R], /, *, accelerator: str = ...,
                 **options: Unpack[FunctionOptions]) -> _TypedFunction[_P, _R]: ...
    @overload
    def __call__(self, *, accelerator: str = ..., **options: Unpack[FunctionOptions]) -> _FunctionDecorator: ...


class Executor(concurrent.futures.Executor):
    def __init__(self, **options: Unpack[FunctionOptions]) -> None: ...
    def submit(self, fn: Callable[_P, _R], /, *args: _P.args, **kwargs: _P.kwargs) -> Future[_R]: ...
    def map(self, fn: Callable[..., _R], *iterables: Iterable[Any], timeout: float | None = ...,
            chunksize: int = ...) -> Iterator[_R]: ...
    def shutdown(self, wait: bool = ..., *, cancel_futures: bool = ...) -> None: ...


class ActorMethod:
    """The type for annotations. It accepts any arguments."""
    def __call__(self, /, *args: Any, **kwargs: Any) -> Any: ...
    def remote(self, /, *args: Any, **kwargs: Any) -> Any: ...
    def submit(self, /, *args: Any, **kwargs: Any) -> Future[Any]: ...
    def stream(self, /, *args: Any, **kwargs: Any) -> Stream[Any]: ...
    def map(self, *iterables: Iterable[Any], return_exceptions: bool = ..., timeout: float | None = ...,
            kwargs: Mapping[str, Any] | None = ...) -> MapResults[Any]: ...


class _TypedMethod(Calls[_P, _T, Unsupported], ActorMethod): ...  # type: ignore[misc]


def method(function: Callable[Concatenate[Any, _P], _R], /) -> _TypedMethod[_P, _R]: ...


class _Handle:
    # These are Any because an actor's class may use the names for something else.
    close: Any
    job: Any
    jobs: Any
    def __enter__(self: _R) -> _R: ...
    def __exit__(self, kind: Any, error: Any, traceback: Any, /) -> None: ...


class Actor(_Handle):
    __call__: Any
    def __getattr__(self, name: str) -> Any: ...


# `remote` has the type of the class itself, and so the parameters of its constructor.
class _ActorClass(Generic[_R]):
    remote: _R
    options: _WithOptions[_R]


class _WithOptions(Generic[_R]):
    def __call__(self, **options: Unpack[ActorOptions]) -> _ActorClass[_R]: ...


class _RemoteAttribute:
    def __get__(self, instance: None, owner: _R) -> _R: ...


class _OptionsAttribute:
    def __get__(self, instance: None, owner: _R) -> _WithOptions[_R]: ...


class ActorBase(_Handle):
    """A handle has the type of its actor's class, which is the only way to keep the signatures of the methods."""
    remote: _RemoteAttribute
    options: _OptionsAttribute


class _ActorDecorator:
    @overload
    def __call__(self, cls: _Class, /) -> _Class: ...
    @overload
    def __call__(self, cls: type, /) -> Any: ...


@overload
def actor(cls: _Class, /, **options: Unpack[ActorOptions]) -> _Class: ...
@overload
def actor(cls: type, /, **options: Unpack[ActorOptions]) -> Any: ...
@overload
def actor(**options: Unpack[ActorOptions]) -> _ActorDecorator: ...


def run(command: Sequence[Any], **options: Unpack[RunOptions]) -> subprocess.CompletedProcess[Any]: ...
def serve(command: Sequence[Any], *, name: str, local_port: int | str = ..., keep: bool = ...,
          **options: Unpack[ServeOptions]) -> ContextManager[Endpoint]: ...
