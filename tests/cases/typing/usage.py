"""Input for type checkers, which must report exactly the lines that are marked as wrong. It is never run."""
import concurrent.futures
import pathlib
from typing import Any, AsyncIterator, Dict, Iterator, Union

from typing_extensions import assert_type

import gpulayer
from gpulayer import jax, pytorch


@gpulayer.function(gpus=1, timeout=1.5, env={"A": 1}, data=[pathlib.Path("a"), "b"], on=False)
def scale(x: int, by: float = 1) -> float:
    return x * by


@gpulayer.function
async def fetch(url: str, headers: Dict[str, Any] = {}) -> int:
    return 1


@pytorch.function(accelerator="cuda", memory="1G")
def tokens(prompt: str) -> Iterator[str]:
    yield prompt


@jax.function
def power(x: int, *, exponent: int) -> int:
    return x


@gpulayer.function
def untyped(x):
    return x


@gpulayer.actor(replicas=2, concurrency=4)
class Model(gpulayer.ActorBase):
    def __init__(self, path: str) -> None:
        self.first: float = self.predict(1)

    @gpulayer.method
    def predict(self, x: int) -> float:
        return x

    @gpulayer.method
    async def count(self, text: str) -> int:
        return 1

    @gpulayer.method
    async def generate(self, prompt: str) -> AsyncIterator[str]:
        yield prompt


def annotated(function: gpulayer.Function[float], method: gpulayer.ActorMethod, handle: gpulayer.Actor) -> None:
    """Release 0.2.0 has these annotations."""
    assert_type(function.options(cpus=1).remote(1, by=2), float)
    assert_type(function.submit(1), gpulayer.Future[float])
    assert_type(next(function.map([1], chunksize=2)), float)
    print(method.remote(1), method.submit(1).result(), list(method.map([1])), handle.__call__.remote(1))
    annotated(scale, handle.predict, gpulayer.actor(dict).remote())
    annotated(scale.options(cpus=1), Model.remote("a").predict, handle)
    annotated(tokens, method, handle)  # wrong
    method.map([1], chunksize=2)  # wrong


async def functions() -> None:
    assert_type(scale(1), float)
    assert_type(scale.remote(1, by=2), float)
    assert_type(scale.options(cpus=2).remote(1), float)
    assert_type(scale.submit(1), gpulayer.Future[float])
    assert_type(await scale.submit(1), float)
    assert_type(scale.spawn(1).result(), float)
    assert_type(scale.remote(fetch.submit("a")), float)
    assert_type(scale.remote(1, scale.submit(1)), float)
    assert_type(await fetch("a"), int)
    assert_type(fetch.remote("a"), int)
    assert_type(fetch.submit("a").result(), int)
    assert_type(fetch.spawn("a").result(), int)
    assert_type(tokens.stream("a"), gpulayer.Stream[str])
    assert_type(gpulayer.Executor(cpus=1).submit(len, "a").result(), int)
    concurrent.futures.wait([scale.submit(1)])
    print(untyped.remote(1) + untyped(1) + sum(untyped.map([1])))
    scale.remote("a")  # wrong
    scale.remote()  # wrong
    scale.submit(1, times=2)  # wrong
    scale.spawn("a")  # wrong
    scale.options(cpus=2).remote("a")  # wrong
    scale.stream(1)  # wrong
    fetch.remote(1)  # wrong
    tokens.stream(1)  # wrong
    untyped.remote(1, 2)  # wrong


def maps() -> None:
    assert_type(next(scale.map([1], timeout=1, chunksize=2)), float)
    assert_type(next(scale.map([1], [2.0])), float)
    assert_type(next(scale.map([fetch.submit("a")])), float)
    assert_type(next(fetch.map(["a"])), int)
    assert_type(next(fetch.map(["a"], kwargs={"headers": {}})), int)
    assert_type(next(power.map([1], kwargs={"exponent": 2})), int)
    assert_type(next(fetch.map(["a"], return_exceptions=True)), Union[int, Exception])
    scale.map([1]).close()
    scale.map(["a"])  # wrong
    scale.map([1], ["a"])  # wrong
    fetch.map([1])  # wrong
    power.map([1])  # wrong


def actors() -> None:
    with Model.remote("a") as model:
        assert_type(model, Model)
        assert_type(model.predict.remote(1), float)
        assert_type(model.count.submit("a").result(), int)
        assert_type(next(model.predict.map([1])), float)
        assert_type(model.generate.stream("a"), gpulayer.Stream[str])
        model.predict.remote("a")  # wrong
        model.predict.map(["a"])  # wrong
        model.predict.map([1], chunksize=2)  # wrong
        model.predict.spawn(1)  # wrong
        model.perdict.remote(1)  # wrong
    Model.options(restarts=1).remote("a").close()
    gpulayer.actor(dict, cpus=1).remote().get.remote("a")
    Model.remote(1)  # wrong
    Model.options(restarts=1).remote(1)  # wrong


def options() -> None:
    gpulayer.run(["true"], grid={"a": range(3)}, nodes=2, check=True)
    pytorch.launch("a.py", nodes=2, retries=1, capture_output=True)
    gpulayer.function(gpuz=1)  # wrong
    gpulayer.function(len, gpuz=1)  # wrong
    gpulayer.function(cpus="many")  # wrong
    gpulayer.function(replicas=2)  # wrong
    scale.options(gpuz=1)  # wrong
    gpulayer.actor(gpuz=1)  # wrong
    gpulayer.actor(retries=1)  # wrong
    Model.options(gpuz=1)  # wrong
    gpulayer.Executor(gpuz=1)  # wrong
    gpulayer.run(["true"], gpuz=1)  # wrong
    gpulayer.serve(["true"], name="a", gpuz=1)  # wrong
    jax.function(gpuz=1)  # wrong
    pytorch.launch("a.py", gpuz=1)  # wrong
