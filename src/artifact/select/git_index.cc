#include "artifact/select/git_index.h"

#include <algorithm>
#include <cstdint>

#include "gpl/core/bytes.h"
#include "gpl/core/text.h"

namespace gpl::artifact {

std::vector<IndexEntry> parse_index_listing(std::string_view listing) {
  constexpr std::size_t object_offset = 9;  // TAG MODE OBJECT STAGE\tPATH
  std::vector<IndexEntry> entries;
  for (const std::string_view row : split(listing, '\0')) {
    const std::size_t tab = row.find('\t');
    if (tab == std::string_view::npos || tab < object_offset + 2) continue;
    entries.push_back({.path = row.substr(tab + 1),
                       .object = row.substr(object_offset, tab - 2 - object_offset),
                       .mode = number_in<unsigned>(row.substr(2, 6), 8).value_or(0),
                       .stage = number_in<unsigned>(row.substr(tab - 1, 1)).value_or(0),
                       .is_assumed_unchanged = row[0] != 'H' && row[0] != 'M'});
  }
  return entries;
}

std::string encode_index(const std::vector<IndexEntry>& entries, std::size_t hash_bytes) {
  constexpr unsigned assume_valid = 0x8000;
  constexpr unsigned extended = 0x4000;
  constexpr unsigned intent_to_add = 0x2000;
  constexpr std::size_t max_recorded_length = 0xfff;
  std::string bytes = "DIRC";
  const auto put32 = [&](auto value) {
    append_big_endian(bytes, static_cast<std::uint32_t>(value));
  };
  const auto put16 = [&](auto value) {
    append_big_endian(bytes, static_cast<std::uint16_t>(value));
  };
  const auto digit = [](char c) { return c <= '9' ? c - '0' : c - 'a' + 10; };
  put32(3);
  put32(entries.size());
  for (const IndexEntry& entry : entries) {
    const std::size_t start = bytes.size();
    const Entry* file = entry.clean_file;
    const bool is_link = file != nullptr && file->type == EntryType::symlink;
    const unsigned more_flags = entry.is_intent_to_add ? intent_to_add : 0;
    bytes.append(8, '\0');  // ctime
    put32(file != nullptr ? (is_link ? staged_link_time_ns : file->mtime_ns) / 1'000'000'000 : 0);
    bytes.append(12, '\0');  // nanoseconds, device, inode
    put32(entry.mode);
    bytes.append(8, '\0');  // owner, group
    put32(file != nullptr ? file->size_bytes + file->link_target.size() : 0);
    for (std::size_t at = 0; at + 1 < entry.object.size(); at += 2)
      bytes += static_cast<char>(digit(entry.object[at]) * 16 + digit(entry.object[at + 1]));
    put16((entry.is_assumed_unchanged ? assume_valid : 0) | (more_flags != 0 ? extended : 0) |
          entry.stage << 12U | std::min(entry.path.size(), max_recorded_length));
    if (more_flags != 0) put16(more_flags);
    bytes += entry.path;
    bytes.append(8 - (bytes.size() - start) % 8, '\0');
  }
  bytes.append(hash_bytes, '\0');
  return bytes;
}

}  // namespace gpl::artifact
