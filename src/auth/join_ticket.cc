#include "gpl/auth/join_ticket.h"

#include <algorithm>

#include "auth/cipher.h"
#include "gpl/core/bytes.h"
#include "gpl/core/members.h"
#include "gpl/core/text.h"

namespace gpl::auth {
namespace {

constexpr std::string_view ticket_prefix = "gpl-ticket-1.";
constexpr int ticket_base64 = sodium_base64_VARIANT_URLSAFE_NO_PADDING;
constexpr std::size_t ticket_checksum_bytes = 4;
constexpr std::size_t ticket_fixed_bytes =
    3 * public_key_bytes + JoinTicket::secret_bytes + sizeof(std::uint64_t) + 1;

std::string ticket_checksum(std::string_view body) {
  return hash_ticket_secret(body).substr(0, ticket_checksum_bytes);
}

Error invalid_ticket(const std::string& reason) {
  return {Code::invalid,
          "invalid ticket: " + reason + ". Copy the whole line that 'gpl invite' printed"};
}

/// Returns the bytes without their checksum.
Result<std::string> decode_ticket(std::string_view text) {
  if (text.size() > JoinTicket::max_text_bytes) return invalid_ticket("it is too long");
  if (!text.starts_with(ticket_prefix)) {
    if (Key::parse(text).ok())
      return Error{Code::invalid, "this is a key, not a ticket. Pass it to 'gpl key set'"};
    return invalid_ticket(text.starts_with("gpl-ticket-")
                              ? "it was altered, or comes from a newer gpl"
                              : "it does not start with gpl-ticket-1");
  }
  std::string encoded(text.substr(ticket_prefix.size()));
  std::erase_if(encoded, is_whitespace);
  std::string body(encoded.size(), '\0');
  std::size_t size = 0;
  const Error damaged = invalid_ticket("it is incomplete or was altered");
  if (sodium_base642bin(octets(body), body.size(), encoded.data(), encoded.size(), nullptr, &size,
                        nullptr, ticket_base64) != 0 ||
      size < ticket_fixed_bytes + ticket_checksum_bytes)
    return damaged;
  const std::string checksum = body.substr(size - ticket_checksum_bytes, ticket_checksum_bytes);
  body.resize(size - ticket_checksum_bytes);
  if (checksum != ticket_checksum(body)) return damaged;
  return body;
}

}  // namespace

std::string id_of(const MemberRecord& member) {
  return member.is_machine() ? hex(member.peer.value) : name_of(key_of_bytes(member.key));
}

std::string hash_ticket_secret(std::string_view secret) {
  need_sodium();
  std::string hash(public_key_bytes, '\0');
  crypto_generichash_blake2b(octets(hash), hash.size(), octets(secret), secret.size(), nullptr, 0);
  return hash;
}

std::string JoinTicket::draw_secret() {
  need_sodium();
  std::string drawn(secret_bytes, '\0');
  randombytes_buf(drawn.data(), drawn.size());
  return drawn;
}

Result<JoinTicket> JoinTicket::parse(std::string_view text) {
  const Result<std::string> body = decode_ticket(trimmed(text));
  if (!body.ok()) return body.error();
  std::string_view rest = body.value();
  const auto take = [&](std::size_t count) {
    const std::string_view taken = rest.substr(0, count);
    rest.remove_prefix(taken.size());
    return taken;
  };
  const KeyBytes psk = key_of_bytes(take(public_key_bytes));
  const KeyBytes verifier = key_of_bytes(take(public_key_bytes));
  JoinTicket ticket{
      Key(Role::member, psk, verifier), std::string(take(secret_bytes)), {}, 0, {}, {}};
  const std::size_t role_number = octets(take(1))[0];
  if (role_number >= enumerator_count<MemberRole>) return invalid_ticket("its role is unknown");
  ticket.role = static_cast<MemberRole>(role_number);
  ticket.cluster = read_u64(take(sizeof ticket.cluster), 0);
  ticket.inviter = key_of_bytes(take(public_key_bytes));
  while (!rest.empty()) {
    const std::size_t size = octets(take(1))[0];
    if (size > rest.size() || ticket.addresses.size() == max_addresses)
      return invalid_ticket("its list of addresses is malformed");
    ticket.addresses.emplace_back(take(size));
  }
  return ticket;
}

std::string JoinTicket::text() const {
  std::string body = bytes_of(key.secret_) + bytes_of(key.verifier_) + secret;
  body += static_cast<char>(role);
  append_le(body, cluster, sizeof cluster);
  body += text_of(inviter);
  for (std::size_t i = 0; i < std::min(addresses.size(), max_addresses); ++i)
    if (addresses[i].size() <= max_address_bytes)
      body.append(1, static_cast<char>(addresses[i].size())).append(addresses[i]);
  body += ticket_checksum(body);
  std::string encoded(sodium_base64_encoded_len(body.size(), ticket_base64), '\0');
  sodium_bin2base64(encoded.data(), encoded.size(), octets(body), body.size(), ticket_base64);
  encoded.pop_back();
  wipe(body);
  return std::string(ticket_prefix) + encoded;
}

}  // namespace gpl::auth
