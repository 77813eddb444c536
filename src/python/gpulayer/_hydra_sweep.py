"""The caller's side of the Hydra launcher: a job for each run of a batch."""
from __future__ import annotations

import concurrent.futures
import copy
import logging
import os
import sys
from typing import Any, Sequence

from hydra import version
from hydra.core.hydra_config import HydraConfig
from hydra.core.utils import JobReturn, JobStatus, configure_log, filter_overrides, setup_globals
from hydra.errors import CompactHydraException
from omegaconf import OmegaConf, open_dict, read_write

from . import _hydra_task, _pickling, _program
from ._errors import Error
from ._functions import _future_of
from ._futures import Future
from ._run_directory import RunDirectory

_log = logging.getLogger("gpulayer.hydra")


class _Run:
    """One configuration of the sweep. Its `outcome` is complete after `finish`."""

    def __init__(self, config: Any, number: int, root: str) -> None:
        self._config, self.number = config, number
        with open_dict(config):
            config.hydra.job.id = config.hydra.job.num = number
        outer = HydraConfig.instance().cfg
        HydraConfig.instance().set_config(config)  # for ${hydra:...}
        try:
            settings: Any = OmegaConf.to_container(config.hydra.launcher, resolve=True)
            # YAML reads the key `on` as true.
            self._options = {"on" if key is True else key: value for key, value in settings.items()
                             if value is not None and not str(key).startswith("_")}
            self.directory = RunDirectory(str(config.hydra.sweep.dir), str(config.hydra.sweep.subdir), root,
                                          not self._options.get("no_stage"))
            with read_write(config.hydra):
                config.hydra.runtime.output_dir = os.path.abspath(self.directory.given)
            HydraConfig.instance().set_config(config)
            self.outcome = self._describe()
        finally:
            HydraConfig.instance().cfg = outer

    def _describe(self) -> JobReturn:
        job, task_config = self._config.hydra.job, copy.deepcopy(self._config)
        with read_write(task_config), open_dict(task_config):
            del task_config["hydra"]
        changes_directory = not version.base_at_least("1.2") if job.chdir is None else job.chdir
        overrides: Any = OmegaConf.to_container(self._config.hydra.overrides.task)
        hydra_config: Any = HydraConfig.instance().cfg
        return JobReturn(overrides=overrides, cfg=task_config, hydra_cfg=hydra_config, task_name=job.name,
                         working_dir=self.directory.given if changes_directory else os.getcwd())

    def submit(self, application: _hydra_task.Application) -> Future[Any]:
        hydra, options = self._config.hydra, dict(self._options)
        for key, value in self.directory.prepare(hydra.output_subdir or f"{hydra.job.name}.log").items():
            own = options.get(key) or []
            options[key] = [*(own if isinstance(own, list) else [own]), value]
        config = _pickling.dumps(self._config, "the configuration")
        arguments = application, config, self.directory.on_worker
        return _future_of(_hydra_task.hydra_run, options, arguments, {})

    def finish(self, future: Any) -> None:
        try:
            self.directory.collect(future.job or self.number)
            value = future.result()
            self.outcome.status = JobStatus.COMPLETED
        except Exception as error:
            value, self.outcome.status = error, JobStatus.FAILED
            # Sweepers report only the first failure.
            _log.error("\t#%d failed%s: %s: %s", self.number, _format_job(future), type(value).__name__, value)
        self.outcome.return_value = value


def _format_job(future: Future[Any]) -> str:
    return f" (job {future.job})" if future.job else ""


def launch(context: Any, function: Any, config: Any, batch: Sequence[Sequence[str]], first: int) -> list[JobReturn]:
    """Run each list of overrides, and wait for all. Ctrl-C or a rejected job cancels the unfinished runs."""
    if os.environ.get(_hydra_task.RUNNING_SCRIPT) == os.path.realpath(sys.argv[0]):
        raise CompactHydraException("gpl: a run of this sweep has started the sweep again, which could submit jobs "
                                    "without end. Start further ranks with the run's sys.argv")
    setup_globals()
    configure_log(config.hydra.hydra_logging, config.hydra.verbose)
    root = _program.describe(True).folder
    application = _hydra_task.Application(context, function, root, config)
    runs = [_Run(context.config_loader.load_sweep_config(config, list(overrides)), number, root)
            for number, overrides in enumerate(batch, first)]
    _log.info("Launching %d jobs with gpl", len(runs))
    pending: dict[Any, _Run] = {}  # by future
    try:
        for run, overrides in zip(runs, batch):
            future = run.submit(application)
            pending[future] = run
            _log.info("\t#%d : %s%s", run.number, " ".join(filter_overrides(overrides)), _format_job(future))
        for done in concurrent.futures.as_completed(pending):
            pending.pop(done).finish(done)
    except Error as error:
        raise CompactHydraException(f"gpl: {error}") from None
    finally:
        if [future for future in pending if future.cancel()]:
            _log.warning("Cancelled the unfinished runs. 'gpl get JOB' downloads the files that a run has written")
        for run in runs:
            run.directory.collect(run.number)
    return [run.outcome for run in runs]
