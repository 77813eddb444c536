# shellcheck shell=bash
# Sourced by scripts/test: reads tests/stages.sh, and turns the names of a command line into stages.

known_stages=()
declare -A table  # The keys are STAGE.COLUMN.

stage() {
  local name=$1
  known_stages+=("$name")
  table+=(["$name.group"]=$2 ["$name.text"]=$3 ["$name.builds"]=release ["$name.packages"]='' ["$name.watches"]='')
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

# count_watched STAGE PATHS: prints how many of the paths, which are on separate lines, match a pattern of the stage.
count_watched() {
  local patterns pattern path count=0
  read -ra patterns <<<"${table[$1.watches]}"
  while IFS= read -r path; do
    for pattern in "${patterns[@]}"; do
      # shellcheck disable=SC2053  # It is a pattern.
      if [[ $path = $pattern ]]; then count=$((count + 1)) && break; fi
    done
  done <<<"$2"
  echo "$count"
}

# subject_stage PATHS: prints the stage that watches most of the paths, if any does. Of several, the one that watches
# the fewest files is closest to the subject.
subject_stage() {
  local each count files
  files=$(git ls-files)
  for each in "${known_stages[@]}"; do
    count=$(count_watched "$each" "$1")
    [ "$count" = 0 ] || echo "$count $(count_watched "$each" "$files") $each"
  done | sort -s -k1,1nr -k2,2n | awk 'NR == 1 { print $3 }'
}

# select_stages NAME...: sets `stages`, without repetitions.
select_stages() {
  local name each paths subject is_known
  stages=()
  for name in "$@"; do
    is_known=
    if [ "$name" = changed ]; then
      paths=$(changed_paths) || return
      subject=$(subject_stage "$paths")
    fi
    for each in "${known_stages[@]}"; do
      case $name in
        "$each" | "${table[$each.group]}") ;;
        all) [[ ${table[$each.group]} = ci || $each =~ ^(asan|fuzz|tsan)$ ]] || continue ;;
        changed) [[ ${table[$each.group]} = ci || $each = "$subject" ]] || continue ;;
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
