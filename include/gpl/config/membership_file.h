#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "gpl/auth/key.h"
#include "gpl/core/result.h"
#include "gpl/core/roster.h"

namespace gpl::config {

/// The record that `gpl join` leaves in STATE/membership. It takes precedence over cluster.key.
struct Membership {
  auth::Key key;  ///< with auth::Role::member
  std::uint64_t cluster = 0;
  std::string person = {};  ///< "" if only the machine has joined
  PublicKey device = {};    ///< of that person
  bool is_admin = false;
  bool is_worker = false;   ///< the machine has joined with a worker's ticket
  std::string ticket = {};  ///< the hash of the last one
  friend bool operator==(const Membership&, const Membership&) = default;
};

std::string membership_path(const std::string& state);
std::string encode_membership(const Membership& membership);
std::optional<Membership> parse_membership(std::string_view bytes);
/// Returns nothing if there is no file, and Code::denied if it is damaged.
Result<std::optional<Membership>> read_membership(const std::string& state);
Status write_membership(const std::string& state, const Membership& membership);

}  // namespace gpl::config
