#pragma once

#include <sys/stat.h>

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

/// The names that a job sees, but whose contents stay at home. See docs/internals/withheld.md.
namespace gpl::artifact {

/// A worker holds a descriptor for each file.
inline constexpr std::size_t max_withheld_rows = 1300;

struct WithheldRow {
  enum class Kind : char {
    file = 'f',
    directory = 'd',
    excerpt = 'e',  ///< a directory with only some of its names
    sample = 's',   ///< the same, and listing it counts as reading it
  };
  Kind kind = Kind::file;
  std::string path;  ///< stored; a directory precedes its contents
  std::uint64_t size_bytes = 0;
  std::int64_t mtime_ns = 0;
  std::uint32_t mode = 0;
  /// The path to send or hide is this many directories above `path`.
  std::uint32_t remedy_level = 0;
  /// From 1: the row stands for the target of a link, unless the worker has this OutwardLink.
  std::uint32_t link = 0;
  friend bool operator==(const WithheldRow&, const WithheldRow&) = default;
};

std::string encode_withheld(const std::vector<WithheldRow>& rows);
/// Skips invalid rows, and those beyond `max_withheld_rows`.
std::vector<WithheldRow> decode_withheld(std::string_view bytes);

/// Returns "DIRECTORY/*.SUFFIX" for a stored path, or "" if it has no suffix, or lies in the job's
/// directory or one of its parents.
std::string pattern_of_siblings(std::string_view path);

/// The sticky bit marks a placeholder, so that every search of a job's directory can skip it
/// without opening it, even after a crash. No staged file has that bit.
inline constexpr mode_t withheld_directory_mode = S_ISVTX | 0755;
inline bool is_placeholder(const struct stat& status) {
  return S_ISREG(status.st_mode) ? (status.st_mode & S_ISVTX) != 0
                                 : status.st_mode == (S_IFDIR | withheld_directory_mode);
}

/// Call this before gpl itself lists a directory, so that this is not taken for the job's doing.
inline void announce_listing(int directory, const struct stat& status) {
  if (is_placeholder(status)) ::fchmod(directory, withheld_directory_mode);
}

}  // namespace gpl::artifact
