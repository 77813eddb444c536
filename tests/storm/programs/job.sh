#!/bin/sh
# The command of the storm's jobs. jobs.py predicts its output and its files.
ledger=$1 key=$2 lines=$3 seconds=$4 exit_code=$5 steps=$6
task=${GPL_TASK_ID:-0}
retry_me=75 cannot_write=74 bad_checkpoint=73
reporter=

record() {
  read -r uptime _ </proc/uptime
  echo "$1 $key $task $GPL_ATTEMPT $GPL_PEER $uptime $2" >>"$ledger"
}

finish() {
  [ -z "$reporter" ] || { kill "$reporter" && wait "$reporter"; } 2>/dev/null
  record end "$1"
  exit "$1"
}

# numbered TITLE: prints the title, and then $lines lines.
numbered() { echo "$1" && seq -f "$key $task $1 %.0f" "$lines"; }

# The checkpoint must be saved although this file never stays the same for long.
report_status() {
  trap exit TERM
  while kill -0 $$; do
    read -r uptime _ </proc/uptime
    echo "$uptime" >status && mv status checkpoint/status
    sleep 0.05
  done
}

step=0
[ ! -e checkpoint/state ] || read -r step <checkpoint/state
record start "$step"
[ "$step" = 0 ] || numbered "$step" | cmp -s - checkpoint/state || finish $bad_checkpoint

numbered "$key output"
echo "$key errors of $task" >&2
sha256sum - input
[ ! -d upstream ] || sha256sum upstream/*

mkdir -p out checkpoint 2>/dev/null || finish $cannot_write
if [ "$steps" -gt 1 ]; then
  report_status >/dev/null 2>&1 &
  reporter=$!
fi
while [ "$step" -lt "$steps" ]; do
  numbered "result $step" >"out/$task.$step" || finish $cannot_write
  sleep "$seconds"
  step=$((step + 1))
  [ "$step" -lt "$steps" ] || break
  { numbered "$step" >next && mv next checkpoint/state; } || finish $cannot_write
  [ $((step % 2)) != 0 ] || finish $retry_me
done 2>/dev/null
finish "$exit_code"
