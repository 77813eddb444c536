"""Python functions on whichever machine of a gpl cluster fits: see gpulayer(3).

    @gpulayer.function(gpu="cuda", frameworks={"jax": ">=0.4.30"})
    def f(x): ...

    f(x)  # here          f.remote(x)  # there          f.submit(x)  # a Future          f.map(xs)
"""
from ._commands import Job, devices, job, run
from ._errors import Error, RemoteError, RemoteTraceback, SerializationError
from ._functions import Executor, Function, function
from ._link import Future

__all__ = ["Error", "Executor", "Function", "Future", "Job", "RemoteError", "RemoteTraceback", "SerializationError",
           "devices", "function", "job", "run"]
