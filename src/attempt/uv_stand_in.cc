#include "attempt/uv_stand_in.h"

#include <sys/stat.h>

#include <string_view>

#include "gpl/posix/error.h"
#include "gpl/posix/file.h"

namespace gpl::attempt {
namespace {

constexpr std::string_view uv_script = R"sh(#!/bin/sh
# Written by gpl: 'uv run' uses the environment that came with the job. See gpl-run(1).

find_uv() {
  gpl_uv=$(
    set -f; IFS=:; gpl_path=
    for each in $PATH; do case $each in */python/uv) ;; *) gpl_path=$gpl_path$each: ;; esac; done
    PATH=$gpl_path$HOME/.local/bin:$HOME/.pixi/bin:$HOME/.cargo/bin
    command -v "${GPL_UV:-uv}" || command -v uv
  )
}

real_uv() {
  find_uv && exec "$gpl_uv" "$@"
  printf 'gpl: uv is not installed on %s, and %s needs it\n' "$GPL_PEER" "$gpl_cause" >&2
  exit 127
}

warn() { printf 'gpl: warning: %s\n' "$*" >&2; }
fail() { printf 'gpl: %s\n' "$*" >&2; exit 125; }

# Fails if uv would change the environment for these options. Passes once for each project and
# selection.
check_environment() (
  set -f
  gpl_top=$PWD
  until [ -e "$gpl_top/uv.lock" ]; do
    case $gpl_top in
      */*) gpl_top=${gpl_top%/*} ;;
      *) [ -z "$1" ] || warn "cannot check that the job has the packages of 'uv run$1' without uv.lock." \
           "If git ignores it, pass --data uv.lock"
         exit 0 ;;
    esac
  done
  gpl_mark=${TMPDIR:-/tmp}/.gpl-uv-$(printf %s "$GPL_JOB_ID $gpl_top $1" | cksum | tr ' ' -)
  [ ! -e "$gpl_mark" ] || exit 0
  trap '[ $? != 0 ] || mkdir -p "$gpl_mark" 2>/dev/null || :' EXIT
  gpl_remedy="Run 'uv sync$1' before you submit, or start the job's command with 'uv run$1'"
  unset UV_FROZEN UV_LOCKED
  export UV_PROJECT_ENVIRONMENT="$VIRTUAL_ENV" UV_PYTHON="$VIRTUAL_ENV/bin/python" UV_OFFLINE=1
  plan() { gpl_plan=$("$gpl_uv" sync --frozen --dry-run --inexact --color=never "$@" 2>&1); }
  # The job may lack the sources of a local package.
  find_uv && { plan $1 || plan --no-install-local $1; } || {
    gpl_error=$(printf '%s\n' "${gpl_plan-}" | grep '^error: ') || gpl_error="$GPL_PEER has no usable uv"
    warn "cannot check that the job has the packages of 'uv run$1' ($gpl_error)." \
      "If you ran 'uv sync$1' before submitting, pass --no-sync to 'uv run'"
    exit 0
  }
  # The job's copy of a local package has another path, so only its name or its wheel's counts.
  gpl_lacks=$(printf '%s\n' "$gpl_plan" | awk '
    { key = $2; sub(/==.*/, "", key) }
    /\.whl/ { key = $NF; gsub(/.*\/|\.whl.*/, "", key) }
    $1 == "-" { installed[key] = 1 }
    $1 == "+" && !(/file:\/\// && installed[key]) && ++count <= 3 { printf "%s%s", (count > 1 ? ", " : ""), $2 }
    END { if (count > 3) printf " and %d more", count - 3 }')
  [ -z "$gpl_lacks" ] || fail "the job lacks $gpl_lacks, which 'uv run$1' would install. $gpl_remedy"
  [ -n "$gpl_frozen" ] || case $("$gpl_uv" lock --check --no-build 2>&1) in
    *'existing lockfile'*) ;; # The job lacks the settings with which it was resolved.
    *'needs to be updated'*)
      fail "uv.lock does not match the project's dependencies. Run 'uv lock'" ;;
  esac
) </dev/null

# Returns 1 if uv must add to the job's environment, and 2 if it must choose another one.
run_directly() {
  gpl_python= gpl_adds= gpl_selection= gpl_frozen=${UV_FROZEN-} gpl_no_sync=${UV_NO_SYNC-}
  # uv rejects a repeated option.
  gpl_add_active=--active gpl_add_no_sync=--no-sync
  while [ $# -gt 0 ]; do
    gpl_cause="'uv run ${1%%=*}'"
    case $1 in
      --) shift; break ;;
      -m | --module) gpl_python='python -m' ;;
      --no-sync) gpl_no_sync=1 gpl_add_no_sync=; unset _GPL_UV_CHECKED ;;
      --active) gpl_add_active=; unset _GPL_UV_CHECKED ;;
      --frozen) gpl_frozen=1 ;;
      --locked | --offline | --exact | --inexact | --no-editable) ;;
      -q | --quiet | -n | --no-cache | --no-progress | --dev) ;;
      --no-dev | --no-default-groups | --all-* | --extra=* | --no-extra=* | --group=* | --no-group=* | \
        --only-group=* | --package=*) gpl_selection="$gpl_selection $1" ;;
      --extra | --no-extra | --group | --no-group | --only-group | --package)
        [ $# -gt 1 ] || return 2
        gpl_selection="$gpl_selection $1=$2"
        shift ;;
      -w | --with | --with-editable | --with-requirements | --env-file) gpl_adds=$gpl_cause; [ $# = 1 ] || shift ;;
      --with* | --env-file*) gpl_adds=$gpl_cause ;;
      -*)
        [ -n "$gpl_adds" ] || return 2
        [ -n "$gpl_no_sync" ] || warn "because of $gpl_cause, gpl cannot check that the job has the project's packages." \
          "Run 'uv sync' before you submit, and pass --no-sync before that option"
        gpl_no_sync=1
        break ;;
      *) break ;;
    esac
    shift
  done
  [ $# -gt 0 ] || return 2
  if [ -z "$gpl_python$gpl_adds" ]; then
    case $1 in
      *://*) return 2 ;;
      *.py)
        gpl_cause="the inline metadata of $1" gpl_python=python
        ! grep -qs '^# /// script' "$1" || return 2 ;;
      *.pyc | *.pyz) gpl_python=python ;;
      *) [ ! -f "$1/__main__.py" ] || command -v "$1" >/dev/null || gpl_python=python ;;
    esac
  fi
  # The client has checked a 'uv run' that starts the job's command.
  [ "${_GPL_UV_CHECKED-}" != first ] || export _GPL_UV_CHECKED="$gpl_selection"
  [ -n "$gpl_no_sync" ] || [ "${_GPL_UV_CHECKED-none}" = "$gpl_selection" ] || check_environment "$gpl_selection" ||
    exit 125
  [ -z "$gpl_adds" ] || { gpl_cause=$gpl_adds; return 1; }
  if [ -n "${UV_ENV_FILE-}" ]; then
    gpl_cause=
    for gpl_file in $UV_ENV_FILE; do [ -e "$gpl_file" ] || gpl_cause="the job has no $gpl_file"; done
    [ -n "$gpl_cause" ] || ! find_uv || return 1
    fail "cannot read UV_ENV_FILE, because ${gpl_cause:-$GPL_PEER has no uv}. Pass --env-file to gpl"
  fi
  case :$PATH: in *:"$VIRTUAL_ENV/bin":*) ;; *) PATH=$VIRTUAL_ENV/bin:$PATH ;; esac
  [ -n "$gpl_python" ] || command -v -- "$1" >/dev/null || { printf 'gpl: %s: command not found\n' "$1" >&2; exit 127; }
  exec $gpl_python "$@"
}

gpl_cause="'uv ${1-}'"
[ "${1-}" = run ] || real_uv "$@"
# The job has made an environment of its own, with 'uv sync'.
[ ! -e .venv/pyvenv.cfg ] || [ .venv -ef "${VIRTUAL_ENV-}" ] || real_uv "$@"
shift
run_directly "$@"
[ $? = 2 ] || real_uv run $gpl_add_active $gpl_add_no_sync "$@"
real_uv run "$@"
)sh";

}  // namespace

Result<std::string> install_uv_stand_in(const std::string& state_folder) {
  std::string path = state_folder + "/python/uv";
  if (Status made = posix::make_folders(path, 0700); !made.ok()) return made.error();
  const Result<posix::Fd> opened = posix::open_folder(path);
  if (!opened.ok()) return opened.error();
  const int folder = opened.value().get();
  if (posix::read_file_at(folder, "uv", uv_script.size()).value_or("") != uv_script)
    if (Status put = posix::replace_file_at(folder, "uv", uv_script); !put.ok()) return put.error();
  if (::fchmodat(folder, "uv", 0700, 0) != 0)
    return posix::io_error("cannot create " + path + "/uv");
  return path;
}

}  // namespace gpl::attempt
