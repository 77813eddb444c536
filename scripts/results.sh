# shellcheck shell=bash
# Sourced by scripts/test and .ci/run: counts test results and prints the closing line.
# The caller of the record_ functions and of print_summary sets `logs` to an empty directory.

passed=0 failed=0 skipped=0
allowed_skips=tests/allowed_skips.txt

print_closing_line() { echo "$passed passed, $failed failed, $skipped skipped"; }

# read_counts NAME LOG: prints "PASSED FAILED SKIPPED" from the last closing line of doctest, of pytest or of a program
# that prints 'N passed, N failed', and then one "TEST: REASON" line for each skip. Prints nothing without such a line.
read_counts() {
  awk -v name="$1" '
    function number(word) { return match($0, "[0-9]+ " word) ? substr($0, RSTART, RLENGTH) + 0 : 0 }
    function counts() {
      found = 1; passed = number("passed") + number("xpassed"); failed = number("failed") + number("error")
      skipped = number("skipped") + number("xfailed")
    }
    /^\[doctest\] test cases: / { counts(); doctest = 1 }
    /^[0-9]+ passed, [0-9]+ failed(, [0-9]+ skipped)?$/ { counts() }
    /^(=+ )?[0-9]+ (passed|failed|skipped|xfailed|xpassed|error).* in [0-9.]+s/ { counts() }
    # A unit test reports again for each of its subcases.
    /^SKIPPED: / && !seen[$0]++ { reasons[++listed] = substr($0, 10) }
    # pytest: SKIPPED [COUNT] FILE:LINE: REASON
    /^SKIPPED \[[0-9]+\] / {
      repeat = substr($2, 2) + 0; sub(/^SKIPPED [^ ]+ /, ""); sub(/:[0-9]+: /, ": ")
      while (repeat-- > 0) reasons[++listed] = $0
    }
    END {
      if (!found) exit
      if (doctest) {  # It counts a test that printed SKIPPED as passed.
        passed -= listed
        for (i = 0; i < skipped; i++) reasons[listed + i + 1] = name ": marked with doctest::skip()"
        skipped = listed += skipped
      }
      print passed, failed, skipped
      for (i = 1; i <= skipped; i++) print (i in reasons ? reasons[i] : name ": no reason given")
    }' "$2"
}

# report_failure NAME LOG: prints the log now, and its first errors again in the summary.
report_failure() {
  echo "FAILED  $1"
  sed 's/^/  | /' "$2"
  {
    echo "FAILED: $1"
    grep -aE -m 4 'ERROR|^E  |^FAILED|SUMMARY|error:|^check:|^lint:|^packages:|^toolchain:' "$2" | cut -c 1-240
  } >>"${logs:?}/summary"
}

# record_step NAME LOG STATUS: counts a command that passes or fails as a whole. Returns STATUS.
record_step() {
  if [ "$3" = 0 ]; then
    passed=$((passed + 1))
    echo "ok      $1"
  else
    failed=$((failed + 1))
    report_failure "$1" "$2"
  fi
  return "$3"
}

# record_tests NAME LOG STATUS: counts the tests of a program. A program fails if it has no closing line.
record_tests() {
  local status=$3 ok bad skips
  { read -r ok bad skips || ok=0 bad=1 skips=0; cat >>"${logs:?}/skips"; } < <(read_counts "$1" "$2")
  # pytest exits with 5 if a whole file is skipped.
  if [ "$status" = 5 ] && [ "$skips" != 0 ]; then status=0; fi
  if [ "$bad" = 0 ] && { [ "$status" != 0 ] || [ $((ok + skips)) = 0 ]; }; then bad=1; fi
  passed=$((passed + ok)) failed=$((failed + bad)) skipped=$((skipped + skips))
  if [ "$bad" = 0 ]; then echo "ok      $1 (passed: $ok, skipped: $skips)"; else report_failure "$1" "$2"; fi
}

# print_summary: lists skips and failures, and prints the closing line. Returns 1 if anything failed.
# With CI=true, skips that are not in the list of allowed ones count as one failure.
print_summary() {
  touch "${logs:?}/skips" "$logs/summary"
  sort "$logs/skips" | uniq -c | sed -E 's/^ *([0-9]+) /skipped (\1): /'
  if [ "${CI-}" = true ] && [ -z "${TEST_ALLOW_SKIPS-}" ] &&
    sort -u "$logs/skips" | grep -avxF -f "$allowed_skips" >"$logs/unexpected"; then
    failed=$((failed + 1))
    { echo "FAILED: these skips are not in $allowed_skips:"; cat "$logs/unexpected"; } >>"$logs/summary"
  fi
  cat "$logs/summary"
  print_closing_line
  [ "$failed" = 0 ]
}

# merge_closing_lines: copies standard input, except that its closing lines are added up and printed once, at the end.
# The input ends with print_exit_status. That status counts as one test if the closing lines do not account for it.
merge_closing_lines() {
  local line status=1 end=$'^(.*)\x1eexit status ([0-9]+)$'
  while IFS= read -r line || [ -n "$line" ]; do
    if [[ $line =~ ^([0-9]+)\ passed,\ ([0-9]+)\ failed,\ ([0-9]+)\ skipped$ ]]; then
      passed=$((passed + BASH_REMATCH[1])) failed=$((failed + BASH_REMATCH[2])) skipped=$((skipped + BASH_REMATCH[3]))
    elif [[ $line =~ $end ]]; then
      status=${BASH_REMATCH[2]}
      [ -z "${BASH_REMATCH[1]}" ] || printf '%s\n' "${BASH_REMATCH[1]}"
    else
      printf '%s\n' "$line"
    fi
  done
  if [ "$status" != 0 ] && [ "$failed" = 0 ]; then failed=1; fi
  if [ $((passed + failed + skipped)) = 0 ]; then passed=1; fi
  print_closing_line
}

# print_exit_status N: ends the input of merge_closing_lines. The control character sets it apart from other output.
print_exit_status() { printf '\x1eexit status %s\n' "$1"; }
