#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

#include "gpl/core/result.h"

namespace gpl::client {

/// ssh://[USER@]HOST[:PORT]. The user's ssh configuration supplies the missing parts.
struct SshAddress {
  static constexpr std::string_view scheme = "ssh://";
  static constexpr std::size_t max_url_bytes = 512;

  std::string user;
  std::string host;
  std::uint16_t port = 0;

  /// Code::invalid, with the reason. No accepted part can be taken for an option or for shell
  /// syntax, which matters because ssh substitutes them into a ProxyCommand.
  static Result<SshAddress> parse(std::string_view url);
  std::string url() const;
  friend bool operator==(const SshAddress&, const SshAddress&) = default;
};

}  // namespace gpl::client
