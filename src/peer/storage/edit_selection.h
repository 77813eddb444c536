#pragma once

#include <set>
#include <string>
#include <vector>

#include "gpl/artifact/entry.h"

namespace gpl::peer {

inline constexpr std::uint64_t max_edit_bytes = std::uint64_t{16} << 20U;

/// Returns the paths of those unnamed output files that get a second copy: at most 16 MiB
/// each, and 64 MiB together. The top-level directories share that equally, and each one's smallest
/// files come first, so that neither a model nor an unpacked data set displaces source files. Built
/// environments are left out.
std::set<std::string> select_edits(const std::vector<artifact::Entry>& files);

}  // namespace gpl::peer
