#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <utility>

#include "gpl/artifact/destination_links.h"
#include "gpl/artifact/entry.h"
#include "gpl/core/result.h"
#include "gpl/posix/fd.h"

namespace gpl::artifact {

/// Reads exactly `size_bytes` at `offset`. Returns nothing if the file is shorter or unreadable.
std::optional<std::string> read_exactly(int file, std::uint64_t offset, std::uint64_t size_bytes);

/// A file in a download's target to which gpl may append, so that its readers keep reading.
class ExtendableFile {
 public:
  /// Returns nothing unless `path` is a writable regular file of this user with a single name, and
  /// `links` allow the way to it from the directory `root`.
  static std::optional<ExtendableFile> open(const std::string& root, const std::string& path,
                                            const LinkRules& links = {});

  int descriptor() const { return file_.get(); }
  /// The file as it was opened.
  const Entry& entry() const { return entry_; }
  bool is_prefix_of(int source) const;

  /// Appends the bytes of `source` from `offset` on, and sets the mode and time. Does not sync.
  /// With a `source` of -1, it only sets those. After an error, the file has only some of the new
  /// bytes.
  Status append(int source, std::uint64_t offset, std::uint32_t mode, std::int64_t mtime_ns) const;

 private:
  ExtendableFile(posix::Fd file, Entry entry) : file_(std::move(file)), entry_(std::move(entry)) {}

  posix::Fd file_;
  Entry entry_;
};

}  // namespace gpl::artifact
