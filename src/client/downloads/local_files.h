#pragma once

#include <optional>
#include <string>
#include <vector>

#include "client/downloads/wanted_file.h"
#include "gpl/artifact/delivery.h"
#include "gpl/artifact/write_gate.h"

namespace gpl::client {

/// Decides which paths of a download's target may be changed where they are.
class LocalPaths {
 public:
  LocalPaths(const std::string& target, const artifact::Sparing& sparing)
      : target_(target), sparing_(sparing), links_(target, sparing.links) {}

  /// Applies the write gate and the rules for links. The path of a directory ends with a slash.
  bool allows(const std::string& path);

 private:
  std::string target_;
  const artifact::Sparing& sparing_;
  artifact::DestinationLinks links_;
  std::optional<artifact::WriteGate> gate_;
};

/// Removes and returns the files whose content is already in `target`. They get the job's mode and
/// time.
std::vector<WantedFile> take_present_files(std::vector<WantedFile>& files,
                                           const std::string& target,
                                           const artifact::Sparing& sparing);

}  // namespace gpl::client
