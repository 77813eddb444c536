// The parsers of tickets, of STATE/membership and of STATE/peer/roster.
#include <sodium.h>

#include <cstddef>
#include <cstdint>
#include <cstdlib>
#include <string>
#include <string_view>

#include "gpl/auth/join_ticket.h"
#include "gpl/config/membership_file.h"
#include "gpl/wire/codec.h"

namespace {

using gpl::auth::JoinTicket;

void require(bool holds) {
  if (!holds) std::abort();
}

void check_ticket(std::string_view text) {
  const auto ticket = JoinTicket::parse(text);
  if (ticket.ok()) require(JoinTicket::parse(ticket.value().text()).value() == ticket.value());
}

/// A fuzzer would never find the checksum.
std::string as_ticket(std::string body) {
  constexpr int variant = sodium_base64_VARIANT_URLSAFE_NO_PADDING;
  body += gpl::auth::hash_ticket_secret(body).substr(0, 4);
  std::string text(sodium_base64_encoded_len(body.size(), variant), '\0');
  sodium_bin2base64(text.data(), text.size(), reinterpret_cast<const unsigned char*>(body.data()),
                    body.size(), variant);
  text.pop_back();
  return "gpl-ticket-1." + text;
}

void check_membership(const std::string& bytes) {
  using namespace gpl::config;
  static const std::string valid =
      encode_membership({gpl::auth::Key::draw().derive(gpl::auth::Role::member).value(), 1});
  // The first value of a key counts, so the input overrides the valid record.
  if (const auto parsed = parse_membership(bytes + valid))
    require(parse_membership(encode_membership(*parsed)) == parsed);
}

void check_roster(const std::string& bytes) {
  using namespace gpl::wire;
  static const std::string head = encode(LinkMessage(RosterIs{})).substr(0, 5);
  if (const auto roster = decode_roster(head + bytes))
    require(encode(LinkMessage(RosterIs{*roster})) == head + bytes);
}

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  const std::string bytes(reinterpret_cast<const char*>(data), size);
  check_ticket(bytes);
  check_ticket(as_ticket(bytes));
  check_ticket(as_ticket(std::string(120, '\1') + bytes));
  check_membership(bytes);
  check_roster(bytes);
  require(gpl::validate_member_name(gpl::to_member_name(bytes)).ok());
  return 0;
}
