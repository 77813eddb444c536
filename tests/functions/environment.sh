# shellcheck shell=bash
# Sourced from the top directory. Installs the programs for tests/functions and tests/bench/functions.py, once.
# shellcheck source=scripts/conda_environment.sh
. scripts/conda_environment.sh

export GPL_FUNCTIONS_ENV=${GPL_FUNCTIONS_ENV:-${XDG_CACHE_HOME:-$HOME/.cache}/gpl/functions}
need_conda_environment "$GPL_FUNCTIONS_ENV" dask \
  python=3.12 pytorch-cpu ipykernel jupyter_client optuna joblib ray-default=2.52 distributed
