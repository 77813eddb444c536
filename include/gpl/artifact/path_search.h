#pragma once

#include <cstdint>
#include <functional>
#include <string>
#include <string_view>

namespace gpl::artifact {

/// Whether `text` contains `path`, and not just a longer name that starts with it. An occurrence
/// that is the start of `except` does not count.
bool mentions_path(std::string_view text, std::string_view path, std::string_view except = {});

/// `search_file` reads at most this much of a file: half at its start, and half at its end.
inline constexpr std::uint64_t max_searched_bytes = std::uint64_t{32} << 20U;

/// Calls `look` with overlapping pieces of a regular file, until it returns true. Returns whether
/// it did. With `may_unpack`, which is asked first, that includes the start of gzip or zstd
/// content.
bool search_file(const std::string& path, const std::function<bool(std::string_view)>& look,
                 const std::function<bool()>& may_unpack = {});

}  // namespace gpl::artifact
