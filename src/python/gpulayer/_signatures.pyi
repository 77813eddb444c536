# mypy: enable-incomplete-feature=Unpack
"""The ways to call a function or an actor's method, for type checkers.

The overloads come in pairs, of which the first is for async functions. They select by the type of `self`, because
mypy gives up on an overloaded decorator if a parameter's type contains Any. A ParamSpec cannot express "or a Future
of it", so a Future in the first two positions has overloads of its own.
"""
from typing import (Any, AsyncIterable, Callable, Coroutine, Generic, Iterable, Iterator, Literal, Mapping,
                    TypedDict, TypeVar, Union, overload)

from typing_extensions import Concatenate, ParamSpec, Unpack

from . import Future, Job, Stream

P = ParamSpec("P")
Q = ParamSpec("Q")
T = TypeVar("T", covariant=True)
A = TypeVar("A")
B = TypeVar("B")
R = TypeVar("R")
Chunk = TypeVar("Chunk")  # the type of map's chunksize
_Async = Coroutine[Any, Any, R]
_Inputs = Iterable[Union[A, Future[A]]]


class _Returns(Generic[T]): ...
class _Wraps(Generic[T]): ...


class Unsupported:
    """The type of a keyword that cannot be passed."""


class _MapOptions(TypedDict, total=False):
    return_exceptions: Literal[False]
    timeout: float | None


class MapResults(Iterator[T]):
    def __next__(self) -> T: ...
    def close(self) -> None: ...


class SpawnedJob(Job, Generic[T]):
    def result(self, timeout: float | None = ..., *, trust: bool = ...) -> T: ...


class Calls(_Wraps[Callable[P, T]], _Returns[T], Generic[P, T, Chunk]):
    def __call__(self, /, *args: P.args, **kwargs: P.kwargs) -> T: ...

    @overload
    def remote(self: _Returns[_Async[R]], /, *args: P.args, **kwargs: P.kwargs) -> R: ...
    @overload
    def remote(self, /, *args: P.args, **kwargs: P.kwargs) -> T: ...
    @overload
    def remote(self: _Returns[_Async[R]], a: Future[Any], /, *args: Any, **kwargs: Any) -> R: ...
    @overload
    def remote(self, a: Future[Any], /, *args: Any, **kwargs: Any) -> T: ...
    @overload
    def remote(self: _Returns[_Async[R]], a: Any, b: Future[Any], /, *args: Any, **kwargs: Any) -> R: ...
    @overload
    def remote(self, a: Any, b: Future[Any], /, *args: Any, **kwargs: Any) -> T: ...

    @overload
    def submit(self: _Returns[_Async[R]], /, *args: P.args, **kwargs: P.kwargs) -> Future[R]: ...
    @overload
    def submit(self, /, *args: P.args, **kwargs: P.kwargs) -> Future[T]: ...
    @overload
    def submit(self: _Returns[_Async[R]], a: Future[Any], /, *args: Any, **kwargs: Any) -> Future[R]: ...
    @overload
    def submit(self, a: Future[Any], /, *args: Any, **kwargs: Any) -> Future[T]: ...
    @overload
    def submit(self: _Returns[_Async[R]], a: Any, b: Future[Any], /, *args: Any, **kwargs: Any) -> Future[R]: ...
    @overload
    def submit(self, a: Any, b: Future[Any], /, *args: Any, **kwargs: Any) -> Future[T]: ...

    @overload
    def stream(self: _Returns[AsyncIterable[R]], /, *args: P.args, **kwargs: P.kwargs) -> Stream[R]: ...
    @overload
    def stream(self: _Returns[Iterable[R]], /, *args: P.args, **kwargs: P.kwargs) -> Stream[R]: ...
    @overload
    def stream(self: _Returns[AsyncIterable[R]], a: Future[Any], /, *args: Any, **kwargs: Any) -> Stream[R]: ...
    @overload
    def stream(self: _Returns[Iterable[R]], a: Future[Any], /, *args: Any, **kwargs: Any) -> Stream[R]: ...
    @overload
    def stream(self: _Returns[AsyncIterable[R]], a: Any, b: Future[Any], /, *args: Any, **kwargs: Any) -> Stream[R]: ...
    @overload
    def stream(self: _Returns[Iterable[R]], a: Any, b: Future[Any], /, *args: Any, **kwargs: Any) -> Stream[R]: ...

    @overload
    def map(self: _Wraps[Callable[[A], _Async[R]]], a: _Inputs[A], /, *, kwargs: None = ...,
            chunksize: Chunk = ..., **options: Unpack[_MapOptions]) -> MapResults[R]: ...
    @overload
    def map(self: _Wraps[Callable[[A], R]], a: _Inputs[A], /, *, kwargs: None = ...,
            chunksize: Chunk = ..., **options: Unpack[_MapOptions]) -> MapResults[R]: ...
    @overload
    def map(self: _Wraps[Callable[[A, B], _Async[R]]], a: _Inputs[A], b: _Inputs[B], /, *, kwargs: None = ...,
            chunksize: Chunk = ..., **options: Unpack[_MapOptions]) -> MapResults[R]: ...
    @overload
    def map(self: _Wraps[Callable[[A, B], R]], a: _Inputs[A], b: _Inputs[B], /, *, kwargs: None = ...,
            chunksize: Chunk = ..., **options: Unpack[_MapOptions]) -> MapResults[R]: ...
    @overload
    def map(self: _Wraps[Callable[..., _Async[R]]], a: Iterable[Any], b: Iterable[Any], c: Iterable[Any], /,
            *inputs: Iterable[Any], kwargs: None = ..., chunksize: Chunk = ...,
            **options: Unpack[_MapOptions]) -> MapResults[R]: ...
    @overload
    def map(self: _Wraps[Callable[..., R]], a: Iterable[Any], b: Iterable[Any], c: Iterable[Any], /,
            *inputs: Iterable[Any], kwargs: None = ..., chunksize: Chunk = ...,
            **options: Unpack[_MapOptions]) -> MapResults[R]: ...
    @overload
    def map(self: Calls[Concatenate[A, Q], _Async[R], Any], a: _Inputs[A], /, *inputs: Iterable[Any],
            kwargs: Mapping[str, Any], chunksize: Chunk = ..., **options: Unpack[_MapOptions]) -> MapResults[R]: ...
    @overload
    def map(self: Calls[Concatenate[A, Q], R, Any], a: _Inputs[A], /, *inputs: Iterable[Any],
            kwargs: Mapping[str, Any], chunksize: Chunk = ..., **options: Unpack[_MapOptions]) -> MapResults[R]: ...
    @overload
    def map(self: _Returns[_Async[R]], *inputs: Iterable[Any], return_exceptions: bool,
            kwargs: Mapping[str, Any] | None = ..., timeout: float | None = ...,
            chunksize: Chunk = ...) -> MapResults[R | Exception]: ...
    @overload
    def map(self, *inputs: Iterable[Any], return_exceptions: bool, kwargs: Mapping[str, Any] | None = ...,
            timeout: float | None = ..., chunksize: Chunk = ...) -> MapResults[T | Exception]: ...


class FunctionCalls(Calls[P, T, int]):
    @overload
    def spawn(self: _Returns[_Async[R]], /, *args: P.args, **kwargs: P.kwargs) -> SpawnedJob[R]: ...
    @overload
    def spawn(self, /, *args: P.args, **kwargs: P.kwargs) -> SpawnedJob[T]: ...
    @overload
    def spawn(self: _Returns[_Async[R]], a: Future[Any], /, *args: Any, **kwargs: Any) -> SpawnedJob[R]: ...
    @overload
    def spawn(self, a: Future[Any], /, *args: Any, **kwargs: Any) -> SpawnedJob[T]: ...
    @overload
    def spawn(self: _Returns[_Async[R]], a: Any, b: Future[Any], /, *args: Any, **kwargs: Any) -> SpawnedJob[R]: ...
    @overload
    def spawn(self, a: Any, b: Future[Any], /, *args: Any, **kwargs: Any) -> SpawnedJob[T]: ...
