#include "gpl/client/progress_line.h"

#include <unistd.h>

#include <algorithm>
#include <cstddef>
#include <cstdio>

#include "gpl/client/local_terminal.h"
#include "gpl/client/text_table.h"
#include "gpl/client/voice.h"
#include "gpl/core/text.h"
#include "gpl/posix/clock.h"

namespace gpl::client {
namespace {

constexpr std::size_t bar_width = 20;

}  // namespace

std::string progress_bar(double part) {
  const auto filled =
      static_cast<std::size_t>(std::clamp(part, 0.0, 1.0) * static_cast<double>(bar_width));
  std::string bar(filled, '=');
  if (filled < bar_width) bar += '>';
  bar.resize(bar_width, ' ');
  return "[" + bar + "]";
}

void ProgressLine::show(std::string words) {
  words = shortened(words, terminal_size(STDERR_FILENO).columns - 1);
  shown_ = true;
  std::fprintf(stderr, "\r%s\x1b[K", words.c_str());
}

void ProgressLine::clear() {
  if (shown_) std::fputs("\r\x1b[K", stderr);
  shown_ = false;
}

void TransferLine::show(const std::string& what, std::uint64_t here_bytes,
                        std::uint64_t all_bytes) {
  if (!shows_) return;
  const Instant now = posix::awake_clock();
  if (!began_ || here_bytes < first_bytes_) {
    began_ = now;
    first_bytes_ = here_bytes;
  }
  if (now - *began_ < milliseconds(500) || now - shown_at_ < milliseconds(100)) return;
  shown_at_ = now;
  all_bytes = std::max({all_bytes, here_bytes, std::uint64_t{1}});
  const std::uint64_t rate =
      (here_bytes - first_bytes_) * 1000 / static_cast<std::uint64_t>((now - *began_).count_ms);
  std::string figures =
      "  " + format_file_size(all_bytes) + "  " +
      progress_bar(static_cast<double>(here_bytes) / static_cast<double>(all_bytes)) + " " +
      std::to_string(here_bytes * 100 / all_bytes) + " %  " + format_file_size(rate) + "/s";
  if (rate > 0 && here_bytes < all_bytes)
    figures +=
        "  " +
        format_short(seconds(static_cast<std::int64_t>((all_bytes - here_bytes) / rate + 1))) +
        " left";
  constexpr std::size_t least_words = 10;
  line_.show(shortened(printable(what), std::max(std::size_t{terminal_size(STDERR_FILENO).columns},
                                                 figures.size() + least_words) -
                                            figures.size() - 3) +
             figures);
}

}  // namespace gpl::client
