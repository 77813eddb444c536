"""Carries a Hydra application to a worker, and runs one configuration there."""
from __future__ import annotations

import contextlib
import inspect
import logging
import os
import sys
from typing import Any, Iterator

from hydra import version
from hydra._internal.config_search_path_impl import ConfigSearchPathImpl
from hydra._internal.hydra import Hydra
from hydra.core.global_hydra import GlobalHydra
from hydra.core.plugins import Plugins
from hydra.core.singleton import Singleton
from hydra.core.utils import JobRuntime, JobStatus, run_job, setup_globals
from hydra.types import HydraContext
from omegaconf import OmegaConf, read_write
from omegaconf.basecontainer import BaseContainer

from . import _globals, _pickling, _run_directory
from ._errors import Error, SerializationError

# The scan executes each plugin's module again. A configuration that was loaded before it would have outdated classes,
# and the task could not pickle it.
Plugins.instance()

RUNNING_SCRIPT = "GPULAYER_HYDRA_SCRIPT"  # The variable that identifies the processes of a run.


def _find_wrapper(function: Any) -> tuple[Any, int]:
    """@hydra.main binds the function's name to a wrapper. Return that, and the number of layers around the function."""
    outer: Any = sys.modules.get(getattr(function, "__module__", ""))
    for name in getattr(function, "__qualname__", "?").split("."):
        outer = getattr(outer, name, None)
    inner, depth = outer, 0
    while inner is not function and hasattr(inner, "__wrapped__"):
        inner, depth = inner.__wrapped__, depth + 1
    return (outer, depth) if inner is function and _pickling.has_name(outer) else (function, 0)


def _custom_resolvers() -> dict[str, tuple[bytes, bool]]:
    """Return each resolver and whether it is cached. A worker does not run the main block, which may register some."""
    found = {}
    for name, wrapper in BaseContainer._resolvers.items():
        # If one cannot be sent and no import registers it, OmegaConf names it in the run's error.
        with contextlib.suppress(SerializationError, KeyError, TypeError):
            closure = inspect.getclosurevars(wrapper).nonlocals
            if not str(getattr(closure["resolver"], "__module__", "")).startswith(("hydra.", "omegaconf.")):
                found[name] = _pickling.dumps(closure["resolver"], name), closure["use_cache"]
    return found


def _overrides_of(config: Any) -> list[str]:
    given: Any = OmegaConf.to_container(config.hydra.overrides)  # Interpolations stay as they were typed.
    return [each for each in given["hydra"] + given["task"] if not each.startswith("hydra.mode=")]


def _flags_of(sweep: Any) -> list[str] | None:
    """Return the arguments that all runs share, such as --config-name. None if the sweep is not from a command line."""
    overrides = set(_overrides_of(sweep))
    if not overrides.issubset(sys.argv):
        return None
    return [word for word in sys.argv[1:] if word not in overrides and word != "-m"
            and not "--multirun".startswith(word) and not word.startswith("hydra.mode=")]


class Application:
    """The task function and Hydra's global state. It is created in the caller, whose job directory is `root`."""

    _flags: list[str] | None = None  # A stored call may have none.

    def __init__(self, context: Any, function: Any, root: str, sweep: Any) -> None:
        self._flags = _flags_of(sweep)
        wrapper, self._depth = _find_wrapper(function)
        self._wrapper = _globals.function_record(wrapper, "the task function", ())
        self._callbacks, self._resolvers = context.callbacks, _custom_resolvers()
        base = getattr(version, "VersionBase", None)  # Hydra 1.4 deprecates version_base.
        self._name, self._version = JobRuntime.instance().get("name"), base() if base else None
        self._root = root
        self._search_path = [(each.provider, each.path) for each in context.config_loader.get_search_path().get_path()]

    def restore(self) -> tuple[Any, Any]:
        """Set up Hydra in this process. Returns the task function and its HydraContext."""
        try:
            pickled, changes = _globals.split_record(self._wrapper)
            function = _pickling.loads(pickled)
            _globals.apply(changes)
        except SystemExit:
            raise Error("the script exited while the worker imported it. Move the call of the Hydra application under "
                        '`if __name__ == "__main__":`') from None
        if self._version is not None:
            Singleton._instances[type(self._version)] = self._version
        setup_globals()
        for name, (data, is_cached) in self._resolvers.items():
            if not OmegaConf.has_resolver(name) or name in _received_resolvers:
                OmegaConf.register_new_resolver(name, _pickling.loads(data), use_cache=is_cached, replace=True)
                _received_resolvers.add(name)
        search_path = ConfigSearchPathImpl()  # for hydra.compose() in the task
        for provider, path in self._search_path:
            plain = path.replace("file://", "", 1)
            relative = os.path.isabs(plain) and _run_directory.relative_to(plain, self._root)
            search_path.append(provider, os.path.abspath(relative) if relative else path)
        GlobalHydra.instance().clear()
        loader = Hydra.create_main_hydra2(self._name, search_path).config_loader
        for _ in range(self._depth):
            function = function.__wrapped__
        return function, HydraContext(config_loader=loader, callbacks=self._callbacks)

    @contextlib.contextmanager
    def as_single_run(self, config: Any) -> Iterator[None]:
        """Make sys.argv describe this run instead of the sweep, because Lightning starts its other ranks from it."""
        arguments, number = sys.argv[1:], config.hydra.job.num
        if self._flags is not None:
            sys.argv[1:] = [*self._flags, *_overrides_of(config), "hydra.mode=RUN",
                            f"hydra.job.num={number}", f"hydra.job.id={number}"]
        # Those processes need the launcher's plugin, which the job's environment may lack.
        path, site = os.environ.get("PYTHONPATH"), os.path.dirname(os.path.dirname(__file__))
        os.environ["PYTHONPATH"] = f"{path}:{site}" if path else site
        os.environ[RUNNING_SCRIPT] = os.path.realpath(sys.argv[0])
        try:
            yield
        finally:
            sys.argv[1:] = arguments
            os.environ.pop(RUNNING_SCRIPT, None)
            if path is None:
                os.environ.pop("PYTHONPATH", None)
            else:
                os.environ["PYTHONPATH"] = path


_received_resolvers: set[str] = set()  # A warm interpreter has those of an earlier sweep.


def hydra_run(application: Application, pickled_config: bytes, directory: _run_directory.OnWorker) -> Any:
    """Return the task's value, or raise its exception."""
    function, context = application.restore()
    config = _pickling.loads(pickled_config)  # Its classes may be those of the script, which `restore` imports.
    with read_write(config.hydra):
        config.hydra.runtime.cwd = os.getcwd()
        config.hydra.sweep.dir = os.path.abspath(directory.sweep) if directory.is_absolute else directory.sweep
        config.hydra.sweep.subdir = directory.subdir
    try:
        with application.as_single_run(config):
            outcome = run_job(task_function=function, config=config, job_dir_key="hydra.sweep.dir",
                              job_subdir_key="hydra.sweep.subdir", hydra_context=context)
    finally:
        # An open log file would keep the interpreter from being reused.
        for handler in logging.root.handlers[:]:
            if isinstance(handler, logging.FileHandler):
                logging.root.removeHandler(handler)
                handler.close()
    if outcome.status != JobStatus.COMPLETED:
        raise outcome._return_value  # The job must fail too, for `retries` and gpl status.
    return outcome.return_value
