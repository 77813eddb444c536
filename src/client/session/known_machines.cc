#include "gpl/client/known_machines.h"

#include <fcntl.h>

#include <algorithm>

#include "gpl/core/text.h"
#include "gpl/posix/file.h"
#include "gpl/posix/record.h"

namespace gpl::client {
namespace {

constexpr const char* known_machines_file = "known-machines";
constexpr std::size_t max_known_addresses = 8;
constexpr std::size_t max_known_machines_bytes = std::size_t{1} << 20U;

void add_known_address(std::vector<net::PeerAddress>& all,
                       const Result<net::PeerAddress>& address) {
  if (address.ok() && all.size() < max_known_addresses &&
      std::ranges::count(all, address.value()) == 0)
    all.push_back(address.value());
}

}  // namespace

KnownMachines KnownMachines::read(const std::string& directory) {
  const std::string bytes =
      posix::read_file_at(AT_FDCWD, directory + "/" + known_machines_file, max_known_machines_bytes)
          .value_or("");
  const posix::Record record = posix::Record::decode(bytes).value_or({});
  KnownMachines known{directory,
                      {number_in<std::uint64_t>(record.get("epoch")).value_or(0),
                       number_in<std::uint64_t>(record.get("changes")).value_or(0)}};
  for (const std::string& key : record.all("key")) known.keys.insert(bytes_in_hex(key));
  for (const std::string& address : record.all("address"))
    add_known_address(known.addresses, net::parse_peer_address(address));
  return known;
}

Status KnownMachines::update(const wire::TrustedMachines& trusted, const net::PeerAddress& source) {
  if (trusted.version < version) return success();
  const KnownMachines before = *this;
  version = trusted.version;
  if (trusted.is_complete) keys.clear();
  keys.insert(trusted.keys.begin(), trusted.keys.end());
  for (const PublicKey& key : trusted.untrusted) keys.erase(key);
  addresses = {source};
  // A link-local address is valid only on the sender's machine.
  for (const std::string& address : trusted.addresses)
    if (address.find('%') == std::string::npos)
      add_known_address(addresses, net::parse_peer_address(address));
  for (const net::PeerAddress& address : before.addresses) add_known_address(addresses, address);
  if (state.empty() || *this == before) return success();

  posix::Record record;
  record.add("epoch", std::to_string(version.epoch));
  record.add("changes", std::to_string(version.changes));
  for (const PublicKey& key : keys) record.add("key", hex_of_bytes(key));
  for (const net::PeerAddress& address : addresses) record.add("address", net::to_text(address));
  const Result<posix::Fd> directory = posix::open_folder(state);
  if (!directory.ok()) return directory.error();
  return posix::replace_file_at(directory.value().get(), known_machines_file, record.encode(),
                                posix::Durability::synced);
}

}  // namespace gpl::client
