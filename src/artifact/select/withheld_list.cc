#include "gpl/artifact/withheld_list.h"

#include <format>

#include "gpl/core/job_paths.h"
#include "gpl/core/job_spec.h"
#include "gpl/core/text.h"

namespace gpl::artifact {

std::string encode_withheld(const std::vector<WithheldRow>& rows) {
  std::string bytes;
  for (const WithheldRow& row : rows)
    bytes += std::format("{} {} {} {} {} {}{}{}{}", static_cast<char>(row.kind), row.size_bytes,
                         row.mtime_ns, row.mode, row.remedy_level, row.link, '\0', row.path, '\0');
  return bytes;
}

std::vector<WithheldRow> decode_withheld(std::string_view bytes) {
  const std::vector<std::string_view> parts = split(bytes, '\0');
  std::vector<WithheldRow> rows;
  for (std::size_t i = 0; i + 1 < parts.size() && rows.size() < max_withheld_rows; i += 2) {
    const std::vector<std::string_view> fields = split(parts[i], ' ');
    if (fields.size() != 6 || !has_word("f d e s", fields[0]) || !lies_in_a_folder(parts[i + 1]))
      continue;
    const auto small = [&](std::size_t at) {
      return number_in<std::uint32_t>(fields[at]).value_or(0);
    };
    rows.push_back({WithheldRow::Kind{fields[0].front()}, std::string(parts[i + 1]),
                    number_in<std::uint64_t>(fields[1]).value_or(0),
                    number_in<std::int64_t>(fields[2]).value_or(0), small(3) & 0777U, small(4),
                    small(5)});
  }
  return rows;
}

std::string pattern_of_siblings(std::string_view path) {
  const std::string_view parent = ancestor_of(path, 1);
  const std::size_t dot = path.rfind('.');
  if (split_level(parent).rest.empty() || dot == path.npos || dot <= parent.size() + 1) return "";
  return std::format("{}/*{}", parent, path.substr(dot));
}

}  // namespace gpl::artifact
