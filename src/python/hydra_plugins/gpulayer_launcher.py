"""Registers `hydra/launcher=gpl`. See HYDRA in gpulayer(3).

Every Hydra program loads this module at startup, so it imports gpulayer only when a sweep uses the launcher.
"""
from __future__ import annotations

from typing import Any, Sequence

from hydra.core.config_store import ConfigStore
from hydra.core.utils import JobReturn
from hydra.plugins.launcher import Launcher

# The options of gpulayer.function that apply to a run. See cmake/option_lists.cmake.
SETTINGS = "frameworks labels secrets timeout @options names call -result -dry-run@"


class GplLauncher(Launcher):
    """Runs each configuration of a sweep as a gpl job."""

    def __init__(self, **_settings: Any) -> None:
        """The settings are read from each run's configuration instead, because they may refer to swept values."""

    def setup(self, *, hydra_context: Any, task_function: Any, config: Any) -> None:
        self.hydra_context, self.task_function, self.config = hydra_context, task_function, config

    def launch(self, job_overrides: Sequence[Sequence[str]], initial_job_idx: int) -> Sequence[JobReturn]:
        from gpulayer._hydra_sweep import launch
        return launch(self.hydra_context, self.task_function, self.config, job_overrides, initial_job_idx)


ConfigStore.instance().store(group="hydra/launcher", name="gpl", provider="gpulayer",
                             node=dict(dict.fromkeys(SETTINGS.split()), _target_=f"{__name__}.GplLauncher"))
