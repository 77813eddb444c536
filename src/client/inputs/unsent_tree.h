#pragma once

#include <cstddef>
#include <optional>
#include <string>
#include <vector>

#include "gpl/artifact/entry.h"
#include "gpl/artifact/withheld_list.h"

namespace gpl::client {

/// The number of names that a job sees in a directory that has too many.
inline constexpr std::size_t sample_names = 16;

/// A path that the ignore rules have left out, with as much of its contents as has been listed.
struct UnsentPath {
  /// Reads at most `max_names` names, unless it has more already.
  void list(std::size_t max_names);
  /// Continues an incomplete listing, but keeps only the names that stand out among numbered files,
  /// such as labels.csv. Subtracts each name that it reads from `budget`. `list` cannot follow.
  void list_rare_names(std::size_t& budget);
  /// Fills `entry` on first use. Returns false unless it is a file, a directory or a link.
  bool examine();

  std::string path;    ///< stored
  std::string source;  ///< absolute
  bool is_folder = false;
  std::size_t top = 0;      ///< the index of its row in Selection::ignored
  std::uint32_t depth = 0;  ///< below that row
  std::optional<artifact::Entry> entry = {};
  bool is_placeholder = false;  ///< of the job that runs gpl
  bool is_listed = false;       ///< `children` are all of them
  enum class Fate : std::uint8_t { open, sent, absent };
  Fate fate = Fate::open;  ///< a directory is open while anything in it is
  std::vector<UnsentPath> children = {};
};

/// Moves one path of each kind to the front, and then those whose names have no digit.
void diversify(std::vector<UnsentPath*>& paths);

}  // namespace gpl::client
