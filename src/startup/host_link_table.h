#pragma once

#include <string>
#include <string_view>
#include <vector>

#include <map>
#include "gpl/core/id.h"

namespace gpl::startup {

/// The file STATE/links/table, which is also what `gpl init` and a host exchange. Its lines are
/// "address HOST:PORT", "key TYPE BASE64", "route PEER ADDRESS" and "guest PEER TYPE BASE64".
struct HostLinks {
  struct Route {
    PeerId peer;
    std::string address;  ///< HOST:PORT, or ssh://USER@HOST:PORT
    friend bool operator==(const Route&, const Route&) = default;
  };
  std::string public_address = {};
  std::string public_key = {};  ///< of the host's ssh links
  std::vector<Route> routes = {};
  std::map<PeerId, std::string> guests = {};  ///< the keys that this host has authorized

  /// Skips the lines that it does not know.
  static HostLinks parse(std::string_view text);
  std::string text() const;
  friend bool operator==(const HostLinks&, const HostLinks&) = default;
};

}  // namespace gpl::startup
