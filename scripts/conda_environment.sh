# shellcheck shell=bash
# Sourced by scripts/toolchain, and by the test stages that run programs from conda-forge.

# need_conda_environment DIRECTORY PROGRAM PACKAGE...: creates the environment, unless it already contains PROGRAM.
need_conda_environment() {
  local prefix=$1 program=$2 registry=$HOME/.conda/environments.txt others
  if [ ! -x "$prefix/bin/$program" ]; then
    if ! command -v micromamba >/dev/null; then
      echo "$0: micromamba is not installed. See https://mamba.readthedocs.io" >&2
      return 1
    fi
    micromamba create --quiet --yes --prefix "$prefix" --override-channels -c conda-forge "${@:3}" >&2 || return
  fi
  # micromamba registers the environment, and the workers of other tests would then find it.
  if grep -qsxF "$prefix" "$registry"; then
    others=$(grep -vxF "$prefix" "$registry" || true)
    printf '%s\n' "$others" >"$registry"
  fi
}
