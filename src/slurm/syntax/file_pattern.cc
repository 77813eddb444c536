#include "gpl/slurm/syntax/file_pattern.h"

#include <algorithm>

#include "gpl/core/text.h"

namespace gpl::slurm {

std::string expand_file_pattern(std::string_view pattern,
                                const std::function<std::optional<std::string>(char)>& value_of) {
  constexpr std::size_t max_width = 10;
  std::string path;
  for (TextCursor in(pattern); !in.at_end();) {
    path += in.take_while([](char c) { return c != '%'; });
    if (!in.take('%')) break;
    const std::string_view width = in.take_while(is_digit);
    const std::optional<std::string> value =
        in.at_end() ? std::nullopt : value_of(in.rest().front());
    if (!value) {
      path.append("%").append(width);
      continue;
    }
    in.take(in.rest().front());
    const std::size_t padded = std::min(number_in<std::size_t>(width).value_or(0), max_width);
    if (std::ranges::all_of(*value, is_digit) && padded > value->size())
      path.append(padded - value->size(), '0');
    path += *value;
  }
  return path;
}

}  // namespace gpl::slurm
