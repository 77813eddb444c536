#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "gpl/artifact/selection.h"

namespace gpl::artifact {

inline constexpr unsigned submodule_mode = 0160000;
/// The modification time of every staged symbolic link, 2000-01-01. Manifests have none for links.
inline constexpr std::int64_t staged_link_time_ns = std::int64_t{946'684'800} * 1'000'000'000;

/// One entry of the index in a job's repository. The views point into the parsed listing.
struct IndexEntry {
  std::string_view path = {};
  std::string_view object = {};  ///< in hexadecimal
  unsigned mode = 0;
  unsigned stage = 0;
  bool is_assumed_unchanged = false;
  bool is_intent_to_add = false;
  bool is_staged_file = false;  ///< a file or link that the job gets, and that git checks there
  /// Git takes a file with this size and modification time as unchanged, without reading it.
  const Entry* clean_file = nullptr;
};

/// Parses the output of `git ls-files -svz`.
std::vector<IndexEntry> parse_index_listing(std::string_view listing);

/// Returns an index as in gitformat-index(5). No git command can set the stat data of an entry
/// without reading its file. The checksum is `hash_bytes` zeros, until git rewrites the index.
std::string encode_index(const std::vector<IndexEntry>& entries, std::size_t hash_bytes);

}  // namespace gpl::artifact
