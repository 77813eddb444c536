#pragma once

#include <cstdint>
#include <map>
#include <string>

namespace gpl::client {

/// Who named the local paths of a submission. gpl found all other paths by itself.
struct UploadConsent {
  enum class Namer : std::uint8_t { nobody, user, project, earlier_job };
  std::map<std::string, Namer> paths = {};  ///< by the current directory / the path as it was given
  std::string environment = {};             ///< the value of --environment
  Namer environment_namer = Namer::nobody;
  bool trusts_project = false;  ///< --trust-project: store the missing permissions
};

}  // namespace gpl::client
