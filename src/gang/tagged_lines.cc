#include "gang/tagged_lines.h"

#include <unistd.h>

#include "gpl/posix/clock.h"
#include "gpl/posix/file.h"

namespace gpl::gang {

void TaggedLines::add(const wire::in_gang::Wrote& wrote) {
  constexpr std::size_t longest_line = 60'000;  // a client cuts at 64 KiB
  constexpr std::size_t most_remembered = 4096;
  std::string& last = last_[wrote.to_stderr] += wrote.bytes;
  last.erase(0, last.size() - std::min(last.size(), most_remembered));
  if (tag_.empty()) {
    (void)posix::write_all(wrote.to_stderr ? STDERR_FILENO : STDOUT_FILENO, wrote.bytes);
    return;
  }
  std::string& text = unfinished_[wrote.to_stderr] += wrote.bytes;
  // A progress bar ends no line: now and then it is one.
  const std::size_t bar = text.rfind('\r');
  if (bar != text.npos && bar > 0 && bar + 1 < text.size() && text.find('\n') == text.npos &&
      bar_due_ <= posix::awake_clock()) {
    text[bar] = '\n';

    bar_due_ = posix::awake_clock() + seconds(2);
  }
  std::string lines;
  std::size_t at = 0;
  for (;;) {
    const std::size_t end = std::min(text.find('\n', at), at + longest_line);
    if (end >= text.size()) break;
    lines.append(tag_).append(text, at, end - at).push_back('\n');
    at = end + (text[end] == '\n' ? 1 : 0);
  }
  text.erase(0, at);
  // Without its keeper the attempt is being ended.
  (void)posix::write_all(wrote.to_stderr ? STDERR_FILENO : STDOUT_FILENO, lines);
}

std::string TaggedLines::finish() {
  for (const bool to_stderr : {false, true})
    if (!unfinished_[to_stderr].empty()) add({to_stderr, "\n"});
  return last_[1].empty() ? last_[0] : last_[1];
}

}  // namespace gpl::gang
