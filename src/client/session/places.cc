#include "client/session/places.h"

#include <fcntl.h>

#include <algorithm>
#include <cstddef>
#include <string_view>
#include <utility>

#include "gpl/config/folders.h"
#include "gpl/config/key_file.h"
#include "gpl/config/membership_file.h"
#include "gpl/core/text.h"
#include "gpl/net/ssh_link.h"
#include "gpl/posix/fd.h"
#include "gpl/posix/file.h"
#include "gpl/posix/record.h"
#include "gpl/wire/codec.h"
#include "gpl/wire/frame.h"

namespace gpl::client {
namespace {

constexpr std::size_t most_addresses = 64;
constexpr std::size_t most_reasons = 5;

/// The other end answered, and this will not change by itself.
bool is_refusal(const Error& error) {
  return error.code == Code::denied || error.code == Code::unsupported ||
         error.code == Code::invalid;
}

constexpr const char* file_name = "client.key";
constexpr std::string_view form = "gpl-client-pair-1 ";  // and the secret half in hex
constexpr std::size_t most_key_bytes = 256;

std::optional<auth::KeyPair> pair_of(std::string_view text) {
  text = trimmed(text);
  if (!text.starts_with(form)) return std::nullopt;
  const auto secret = auth::key_in_hex(text.substr(form.size()));
  return secret ? std::optional(auth::key_pair_of(*secret)) : std::nullopt;
}

Error not_usable(const std::string& why) {
  return Error{Code::denied, why + ". Pass --local to run without a cluster"};
}

std::optional<Proof> listed_machine_proof(const std::string& state, const auth::Key& key) {
  const auto read = [&](const char* name) {
    return posix::read_file_at(AT_FDCWD, state + "/peer/" + name, wire::frame_limit_bytes)
        .value_or("");
  };
  const std::optional<Roster> roster = wire::decode_roster(read("roster"));
  if (!roster) return std::nullopt;
  const auto secret =
      auth::key_in_hex(posix::Record::decode(read("static.key")).value_or({}).get("secret"));
  if (!secret) return std::nullopt;
  Proof proof{key, auth::key_pair_of(*secret),
              std::make_shared<KnownMachines>(KnownMachines::read(state))};
  if (roster->find(auth::bytes_of(proof.own.public_half)) == nullptr) return std::nullopt;
  proof.machines->state.clear();
  if (roster->key_retired_at) proof.machines->keys.clear();
  for (const MemberRecord& member : roster->members)
    if (member.is_machine() && member.role == MemberRole::admin && !member.revoked_at)
      proof.machines->keys.insert(member.key);
  return proof;
}

}  // namespace

Places::Places(std::vector<std::string> sockets, std::vector<net::PeerAddress> addresses,
               std::vector<SshAddress> ssh)
    : sockets_(std::move(sockets)), addresses_(std::move(addresses)), ssh_(std::move(ssh)) {}

std::optional<Places::Place> Places::next() {
  if (std::exchange(over_, false)) {
    next_address_ = failures_ = refusals_ = 0;
    queue_.assign(sockets_.begin(), sockets_.end());
    queue_.insert(queue_.end(), ssh_.begin(), ssh_.end());
    if (preferred_) queue_.emplace_front(*std::exchange(preferred_, std::nullopt));
    tried_.clear();
    reasons_.clear();
  }
  over_ = !has_next();
  if (over_) return std::nullopt;
  current_ = std::move(queue_.front());
  queue_.pop_front();
  return current_;
}

bool Places::has_next() {
  while (queue_.empty() && next_address_ < addresses_.size()) resolve(addresses_[next_address_++]);
  return !queue_.empty();
}

void Places::resolve(const net::PeerAddress& address) {
  if (net::is_ssh_link(address)) {
    if (tried_.insert(net::to_text(address)).second) queue_.emplace_back(address);
    return;
  }
  Result<std::vector<std::string>> hosts = net::resolve(address.host);
  if (!hosts.ok()) return note(std::move(hosts).error());
  for (std::string& host : hosts.value()) {
    net::PeerAddress numeric{std::move(host), address.port};
    if (tried_.insert(net::to_text(numeric)).second) queue_.emplace_back(std::move(numeric));
  }
}

void Places::note(Error why) {
  ++failures_;
  if (reasons_.size() < most_reasons) reasons_.push_back(std::move(why));
}

void Places::failed(Error why) {
  if (!at_socket() && is_refusal(why)) ++refusals_;
  if (const auto* host = std::get_if<SshAddress>(&current_); host != nullptr && is_refusal(why))
    std::erase(ssh_, *host);
  note(std::move(why));
}

void Places::settled() {
  over_ = true;
  failures_ = refusals_ = 0;
  reasons_.clear();
  if (const auto* host = std::get_if<SshAddress>(&current_)) {
    std::erase(ssh_, *host);
    ssh_.insert(ssh_.begin(), *host);
    return;
  }
  if (at_socket()) {
    only_socket_ = true;
    sockets_ = {std::get<std::string>(current_)};
    addresses_.clear();
    return;
  }
  sockets_.clear();
  const net::PeerAddress& address = std::get<net::PeerAddress>(current_);
  std::erase(addresses_, address);
  addresses_.insert(addresses_.begin(), address);
}

std::vector<net::PeerAddress> Places::numeric_addresses() const {
  std::vector<net::PeerAddress> numeric = addresses_;
  std::erase_if(numeric, [](const net::PeerAddress& address) {
    const std::string& host = address.host;
    return host.find(':') == host.npos && host.find_first_not_of("0123456789.") != host.npos;
  });
  return numeric;
}

void Places::learn(const std::vector<net::PeerAddress>& addresses) {
  if (only_socket_) return;
  for (const net::PeerAddress& address : addresses) {
    const bool known = std::find(addresses_.begin(), addresses_.end(), address) != addresses_.end();
    if (!known && addresses_.size() < most_addresses) addresses_.push_back(address);
  }
}

std::string Places::name() const {
  if (const auto* host = std::get_if<SshAddress>(&current_)) return host->url();
  if (const auto* address = std::get_if<net::PeerAddress>(&current_)) return net::to_text(*address);
  return std::get<std::string>(current_);
}

Error Places::why() const {
  if (reasons_.empty()) return Error{Code::not_found, "no peer address is known"};
  const auto refusal = std::find_if(reasons_.begin(), reasons_.end(), is_refusal);
  Error all{refusals_ > 0 && refusal != reasons_.end() ? refusal->code : reasons_[0].code, ""};
  for (const Error& reason : reasons_) {
    all.message += (all.message.empty() ? "" : "; ") + reason.message;
  }
  if (failures_ > reasons_.size()) {
    all.message += "; and " + std::to_string(failures_ - reasons_.size()) + " more";
  }
  return all;
}

Result<auth::KeyPair> client_key_pair(const std::string& state_folder) {
  const auth::KeyPair drawn = auth::draw_key_pair();
  if (!config::use_state_folder(state_folder).ok()) return drawn;
  const Result<posix::Fd> folder = posix::open_folder(state_folder);
  if (!folder.ok()) return drawn;
  const int at = folder.value().get();
  Result<std::string> text = posix::read_file_at(at, file_name, most_key_bytes);
  if (!text.ok() && text.error().code == Code::not_found) {
    // Fine too when another process has made it meanwhile.
    const Status made =
        posix::create_file_at(at, file_name, std::string(form) + auth::hex_of(drawn.secret) + "\n");
    if (made.ok() || made.error().code == Code::busy)
      text = posix::read_file_at(at, file_name, most_key_bytes);
  }
  if (!text.ok() && text.error().code != Code::too_large) return drawn;
  if (text.ok()) {
    if (const std::optional<auth::KeyPair> pair = pair_of(text.value())) return *pair;
  }
  return not_usable(
      state_folder + "/" + file_name +
      " is not a valid client key pair. Move the file away, and gpl creates a new one");
}

auth::Call Proof::call() const {
  return {key,
          key.role(),
          own,
          purpose,
          auth::spoken_protocols,
          [known = machines](const auth::KeyBytes& remote, bool) {
            return known && known->keys.contains(auth::bytes_of(remote));
          }};
}

Result<std::optional<Proof>> read_proof(const config::Folders& folders) {
  const Result<std::optional<config::Membership>> joined = config::read_membership(folders.state);
  if (!joined.ok()) return not_usable(joined.error().message);
  if (!joined.value() || joined.value()->person.empty()) return read_machine_proof(folders);
  Result<auth::KeyPair> own = client_key_pair(folders.state);
  if (!own.ok()) return std::move(own).error();
  return std::optional(Proof{joined.value()->key, own.value(),
                             std::make_shared<KnownMachines>(KnownMachines::read(folders.state))});
}

Result<std::optional<Proof>> read_machine_proof(const config::Folders& folders) {
  if (const auto joined = config::read_membership(folders.state).value_or(std::nullopt))
    if (auto proof = listed_machine_proof(folders.state, joined->key)) return proof;
  Result<std::optional<auth::Key>> key = config::read_key(folders.configuration);
  if (!key.ok())
    return not_usable(key.error().message +
                      (key.error().code == Code::invalid ? ". Replace it with 'gpl key set'" : ""));
  if (!key.value()) return std::optional<Proof>();
  if (const Result<auth::Key> member = key.value()->derive(auth::Role::member); member.ok())
    if (auto proof = listed_machine_proof(folders.state, member.value())) return proof;
  Result<auth::KeyPair> own = client_key_pair(folders.state);
  if (!own.ok()) return std::move(own).error();
  return std::optional(Proof{*std::move(key).value(), own.value()});
}

}  // namespace gpl::client
