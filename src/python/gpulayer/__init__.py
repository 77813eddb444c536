"""Run Python functions on the machines of a gpl cluster. See gpulayer(3).

    @gpulayer.function(gpu="cuda", frameworks={"jax": ">=0.4.30"})
    def f(x): ...

    f(x)         # an ordinary local call
    f.remote(x)  # run as a job and return the result
    f.submit(x)  # run as a job and return a Future
    f.map(xs)    # one call per element, in parallel
    f.stream(x)  # iterate over the items of a generator

    @gpulayer.actor(gpus=1)
    class Model: ...

    model = Model.remote(path)  # an instance on a worker
    model.predict.remote(x)     # its methods have remote, submit, map and stream
"""
import sys as _sys

if _sys.hexversion < 0x03080000:  # The other modules would raise a SyntaxError.
    raise ImportError("gpulayer needs Python 3.8 or newer, but %s is %s" % (_sys.executable, _sys.version.split()[0]))

from ._actors import Actor, ActorBase, ActorMethod, actor
from ._annotations import method
from ._commands import Job, devices, job, run
from ._errors import ActorError, Error, RemoteError, RemoteTraceback, SerializationError
from ._functions import Executor, Function, function
from ._futures import Future
from ._generators import Stream
from ._services import Endpoint, forward, serve

__all__ = ["Actor", "ActorBase", "ActorError", "ActorMethod", "Endpoint", "Error", "Executor", "Function", "Future",
           "Job", "RemoteError", "RemoteTraceback", "SerializationError", "Stream", "actor", "devices", "forward",
           "function", "job", "method", "run", "serve"]
