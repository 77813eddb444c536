#pragma once

#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "gpl/core/id.h"
#include "gpl/core/result.h"
#include "gpl/net/address.h"

namespace gpl::startup {

inline constexpr std::size_t max_link_file_bytes = std::size_t{1} << 20U;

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

HostLinks read_host_links(const std::string& state);
Status write_host_links(const std::string& state, const HostLinks& links);
Result<net::PeerAddress> parse_route(const std::string& text);

}  // namespace gpl::startup
