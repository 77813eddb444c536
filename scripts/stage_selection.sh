# shellcheck shell=bash
# Sourced by scripts/test: reads tests/stages.sh, and turns the names of a command line into stages.

known_stages=()
declare -A table  # The keys are STAGE.COLUMN.

stage() {
  local name=$1
  known_stages+=("$name")
  table+=(["$name.group"]=$2 ["$name.text"]=$3 ["$name.builds"]=release ["$name.packages"]='')
  shift 3
  while [ "$1" != -- ]; do
    table[$name.${1%%=*}]=${1#*=}
    shift
  done
  table[$name.run]=$(printf '%q ' "${@:2}")
}
. tests/stages.sh

# changed_paths: prints them, and fails if there is none. A moved file counts at both of its paths.
changed_paths() {
  local since=${TEST_SINCE:-$(git merge-base HEAD '@{upstream}' 2>/dev/null || git merge-base HEAD main 2>/dev/null)}
  if ! git cat-file -e "$since^{commit}" 2>/dev/null; then
    echo "scripts/test: cannot find the commit to compare with. Set TEST_SINCE to a commit of this clone" >&2
    return 1
  fi
  { git diff -z --name-only --no-renames "$since" -- && git ls-files -z --others --exclude-standard; } |
    tr '\0' '\n' | grep -a . && return
  echo "scripts/test: nothing has changed since $since. Set TEST_SINCE to an earlier commit" >&2
  return 1
}

# watches STAGE PATHS: whether one of the paths, which are on separate lines, matches a pattern of the stage.
watches() {
  local patterns pattern path
  read -ra patterns <<<"${table[$1.watches]}"
  while IFS= read -r path; do
    # shellcheck disable=SC2053  # It is a pattern.
    for pattern in "${patterns[@]}"; do [[ $path != $pattern ]] || return 0; done
  done <<<"$2"
  return 1
}

# select_stages NAME...: sets `stages`, without repetitions.
select_stages() {
  local name each paths is_known
  stages=()
  for name in "$@"; do
    is_known=
    [ "$name" != changed ] || paths=$(changed_paths) || return
    for each in "${known_stages[@]}"; do
      case $name in
        "$each" | "${table[$each.group]}") ;;
        all) [[ ${table[$each.group]} = ci || $each =~ ^(asan|fuzz|tsan)$ ]] || continue ;;
        changed) watches "$each" "$paths" || continue ;;
        *) continue ;;
      esac
      is_known=1
      [[ " ${stages[*]} " = *" $each "* ]] || stages+=("$each")
    done
    if [ -z "$is_known" ]; then
      echo "scripts/test: unknown stage '$name'. 'scripts/test --list' shows the groups and stages" >&2
      return 1
    fi
  done
}
