#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "gpl/auth/key.h"
#include "gpl/core/result.h"
#include "gpl/core/roster.h"

namespace gpl::auth {

/// Everything that `gpl join` needs. gpl-protocol(7) specifies the text form.
struct JoinTicket {
  static constexpr std::size_t secret_bytes = 16;
  static constexpr std::size_t max_addresses = 6;
  static constexpr std::size_t max_address_bytes = 255;
  static constexpr std::size_t max_text_bytes = 4096;

  Key key;  ///< with Role::member
  std::string secret;
  MemberRole role = MemberRole::user;  ///< only selects the joiner's key pair; the cluster decides
  std::uint64_t cluster = 0;
  KeyBytes inviter{};  ///< the only machine to which the secret may be sent
  std::vector<std::string> addresses;

  static std::string draw_secret();
  /// Ignores whitespace, because mail programs wrap lines. Errors never quote the text.
  static Result<JoinTicket> parse(std::string_view text);
  /// One line, without a newline. Addresses beyond the limits are left out.
  std::string text() const;
  friend bool operator==(const JoinTicket&, const JoinTicket&) = default;
};

/// The ID that `gpl members` shows: a machine's peer ID, or the fingerprint of a device's key.
std::string id_of(const MemberRecord& member);

/// The form in which the log stores a ticket's secret.
std::string hash_ticket_secret(std::string_view secret);

}  // namespace gpl::auth
