#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "gpl/artifact/delivery.h"

/// A job that appends to a withheld file leaves the output file `PATH.gpl-append-SIZE`. It has only
/// the new bytes, and SIZE is the size that the job saw.
namespace gpl::artifact {

struct AppendedText {
  std::string path;
  std::uint64_t offset = 0;
};
/// Returns nothing for the name of any other file.
std::optional<AppendedText> appended_text_of(const std::string& output_path);

/// The path that an output file changes, and that patterns therefore match.
inline std::string changed_path(const std::string& output_path) {
  const std::optional<AppendedText> text = appended_text_of(output_path);
  return text ? text->path : output_path;
}

/// Appends the file `entry` of the directory `from` to its file in `to`, unless that already has
/// these bytes, and syncs it. Returns false if `entry` is no appended text, or `to` lacks the file.
/// After an error, the file has its former content. It asks a WriteGate itself.
Result<bool> append_text(const std::string& from, const Entry& entry, const std::string& to,
                         const Sparing& sparing);

}  // namespace gpl::artifact
