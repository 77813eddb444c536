#include "gpl/client/cluster.h"

#include <fcntl.h>
#include <unistd.h>

#include <algorithm>
#include <memory>
#include <optional>
#include <sstream>
#include <string>
#include <utility>
#include <vector>

#include "client/session/places.h"
#include "gpl/client/private_queue.h"
#include "gpl/config/configuration.h"
#include "gpl/config/folders.h"
#include "gpl/config/job_numbers.h"
#include "gpl/config/key_file.h"
#include "gpl/config/membership_file.h"
#include "gpl/config/private_queue.h"
#include "gpl/config/project_file.h"
#include "gpl/config/system_worker.h"
#include "gpl/core/user_text.h"
#include "gpl/net/address.h"
#include "gpl/net/mdns.h"
#include "gpl/net/secure_socket.h"
#include "gpl/posix/file.h"
#include "gpl/posix/loop.h"

namespace gpl::client {
namespace {

constexpr const char* seen_file = "seen-peers";
constexpr std::size_t most_seen_bytes = 4096;
constexpr std::size_t most_peers = 8;

// Anyone on the network can announce anything.
constexpr std::size_t most_found = 64;
constexpr std::size_t most_of_instance = 4;

/// One look around.
class Look {
 public:
  Look(posix::Loop& loop, const Proof& proof, Duration at_most)
      : loop_(loop), proof_(proof), fingerprint_(proof.key.fingerprint()), at_most_(at_most) {}

  Result<std::vector<net::PeerAddress>> run() {
    net::Mdns::Told told;
    told.found = [this](const net::MdnsFound& found) { seen(found); };
    told.gone = [](const std::string&) {};
    const auto mdns = net::Mdns::open(loop_, {}, std::move(told));
    if (!mdns.ok()) return mdns.error();
    if (mdns.value()->interfaces() == 0) {
      return Error{Code::not_found,
                   "no network interface supports multicast, which mDNS discovery needs"};
    }
    bool over = false;
    const posix::Timer deadline = loop_.after(at_most_, [&over] { over = true; });
    while (!over && !reached_) (void)loop_.run_one(at_most_);
    if (reached_) {
      std::iter_swap(addresses_.begin(),
                     std::find(addresses_.begin(), addresses_.end(), *reached_));
      return addresses_;
    }
    if (refused_) return *refused_;
    if (addresses_.empty()) {
      return Error{Code::not_found,
                   "mDNS found no peer with key fingerprint " + fingerprint_ + " on this network"};
    }
    return unreachable_.value_or(
        Error{Code::not_found,
              net::to_text(addresses_.front()) + " was found by mDNS, but does not respond"});
  }

 private:
  void seen(const net::MdnsFound& found) {
    const auto key = found.service.text.find("key");
    if (key == found.service.text.end() || key->second != fingerprint_) return;
    std::size_t of_instance = 0;
    for (const net::PeerAddress& address : found.addresses) {
      if (addresses_.size() >= most_found || of_instance == most_of_instance) return;
      if (std::find(addresses_.begin(), addresses_.end(), address) != addresses_.end()) continue;
      addresses_.push_back(address);
      ++of_instance;
      dials_.emplace_back(
          loop_, address, proof_.call(), at_most_,
          [this, address](Result<net::SecureSocket> made) { answered(address, made); });
    }
  }

  void answered(const net::PeerAddress& address, const Result<net::SecureSocket>& made) {
    if (made.ok()) {
      if (!reached_) reached_ = address;
    } else if (made.error().code == Code::denied || made.error().code == Code::unsupported) {
      refused_ = made.error();
    } else {
      unreachable_ = made.error();
    }
  }

  posix::Loop& loop_;
  const Proof& proof_;
  std::string fingerprint_;
  Duration at_most_;
  std::vector<net::PeerAddress> addresses_;
  std::vector<net::SecureDialer> dials_;
  std::optional<net::PeerAddress> reached_;
  std::optional<Error> refused_;
  std::optional<Error> unreachable_;
};

/// Where peers answered the last time that this user's commands had to look for one on the local
/// network: STATE/seen-peers, an address a line. A hint; what cannot be read or written is none.
std::vector<net::PeerAddress> read_seen_peers(const std::string& state) {
  std::vector<net::PeerAddress> peers;
  const Result<std::string> bytes =
      posix::read_file_at(AT_FDCWD, state + "/" + seen_file, most_seen_bytes);
  if (!bytes.ok()) return peers;
  std::istringstream lines(bytes.value());
  for (std::string line; std::getline(lines, line) && peers.size() < most_peers;)
    if (Result<net::PeerAddress> address = net::parse_peer_address(line); address.ok())
      peers.push_back(std::move(address).value());
  return peers;
}

void keep_seen_peers(const std::string& state, const std::vector<net::PeerAddress>& peers) {
  if (!config::use_state_folder(state).ok()) return;
  const Result<posix::Fd> folder = posix::open_folder(state);
  if (!folder.ok()) return;
  std::string text;
  for (std::size_t i = 0; i < peers.size() && i < most_peers; ++i)
    text += net::to_text(peers[i]) + "\n";
  (void)posix::replace_file_at(folder.value().get(), seen_file, text, posix::Durability::none);
}

/// Peers of the proof's cluster that announce themselves on the local network: first the address of
/// one that has shaken hands, then what else was seen by then. Looks until there is one, `at_most`
/// long; Code::not_found, with the reason, when there is none, Code::denied when those that say so
/// do not take the key.
Result<std::vector<net::PeerAddress>> discover_peers(const Proof& proof, Duration at_most) {
  Result<std::unique_ptr<posix::Loop>> loop = posix::Loop::create();
  if (!loop.ok()) return std::move(loop).error();
  return Look(*loop.value(), proof, at_most).run();
}

using Found = Result<std::unique_ptr<Session>>;

// This machine's own peer may be starting anew. Others are as many as are named.
constexpr Duration own_patience = seconds(10);
constexpr Duration far_patience = seconds(2);
constexpr Duration look_limit = seconds(2);
constexpr std::size_t max_configuration_bytes = std::size_t{1024} * 1024;

bool path_exists(const std::string& path) { return ::access(path.c_str(), F_OK) == 0; }

/// Nobody answered there: what else there is may be tried.
bool is_nobody(const Found& found) { return !found.ok() && found.error().code == Code::not_found; }

/// One search for a peer, and what it has tried.
class Search {
 public:
  Search(const ClusterChoice& choice, const config::Folders& folders, const Voice& voice)
      : choice_(choice),
        folders_(folders),
        voice_(voice),
        identity_(folders.state + "/peer/identity"),
        key_(config::key_file_path(folders.configuration)),
        has_joined_(path_exists(config::membership_path(folders.state))),
        has_key_(has_joined_ || path_exists(key_)),
        is_private_(config::is_private_queue(folders.state)),
        // It is about to be one while a worker founds or joins.
        is_member_(!is_private_ && (path_exists(identity_) ||
                                    (has_key_ && path_exists(folders.state + "/peer/lock")))) {}

  Found find() {
    if (choice_.peers == config::private_queue_url) return ask_private_queue();
    if (!choice_.peers.empty() && choice_.only_here)
      return Error{Code::invalid,
                   "this command applies only to the peer on this machine. Remove --peers or unset "
                   "GPL_PEERS"};
    if (!choice_.peers.empty()) return ask_listed();
    if (is_member_ || choice_.only_here) return find_without_ssh();
    const std::string file = folders_.configuration + "/gpl.toml";
    // An error in the file must not stop a command that does not depend on it.
    const std::string text =
        posix::read_file_at(AT_FDCWD, file, max_configuration_bytes).value_or("");
    if (decode_text(text).value_or(text).find(SshAddress::scheme) == std::string::npos)
      return find_without_ssh();
    const Result<config::Configuration> configuration = config::read_configuration(file);
    if (!configuration.ok()) return configuration.error();
    const config::Meeting& meeting = configuration.value().meeting;
    if (meeting.ssh_peers.empty() || config::uses_system_worker(folders_))
      return find_without_ssh();
    Found found = ask_with_ssh(meeting.peers, meeting.ssh_peers);
    if (found.ok() || found.error().code != Code::invalid) return found;
    return Error{Code::invalid, file + ": 'peers': " + found.error().message};
  }

  Found find_without_ssh() {
    if (config::uses_system_worker(folders_)) return ask_system_worker();
    if (is_person_on_worker())
      is_member_ = false;
    else if (Found found = ask_this_machine(); found_or_wrong(found))
      return found;
    if (!is_member_ && (choice_.only_here || !has_key_)) return std::unique_ptr<Session>();
    if (has_key_ && !choice_.only_here) {
      if (Found found = ask_others(); found_or_wrong(found)) return found;
    }
    return nobody();
  }

  Found find_with(const Proof& proof) {
    if (!choice_.peers.empty()) {
      Result<std::vector<net::PeerAddress>> named = net::parse_peer_addresses(choice_.peers);
      return named.ok() ? ask(std::move(named).value(), proof) : named.error();
    }
    if (Found found = ask_others(proof); found_or_wrong(found)) return found;
    return Error{Code::not_found, tried_};
  }

 private:
  /// A peer with the role worker cannot submit or control jobs for its local users.
  bool is_person_on_worker() const {
    if (!has_joined_ || choice_.only_here || choice_.prefers_here) return false;
    const auto joined = config::read_membership(folders_.state).value_or(std::nullopt);
    return joined && joined->is_worker && !joined->person.empty();
  }

  /// Updates a member's list of machines through one that it knows. Returns true if it has changed.
  bool learn_machines(const Proof& proof) {
    const std::set<PublicKey> before = proof.machines->keys;
    // The session requests the list by itself, before this.
    if (const Found known = ask(proof.machines->addresses, proof); known.ok())
      (void)known.value()->ask_once(wire::ListJobs{});
    return proof.machines->keys != before;
  }

  static bool found_or_wrong(const Found& found) {
    return found.ok() ? found.value() != nullptr : !is_nobody(found);
  }

  /// A Python program keeps this name after the queue has become an ordinary peer.
  Found ask_private_queue() {
    if (is_member_ && !config::find_private_queue(folders_.state) &&
        !config::has_jobs_to_import(folders_.state))
      return find_without_ssh();
    Found found = open_private_queue(folders_, std::max(choice_.queue, QueueUse::if_present),
                                     voice_, choice_.is_plain);
    if (!found.ok() || found.value() != nullptr) return found;
    return Error{Code::not_found, "you have no private queue on this machine"};
  }

  Found ask_listed() {
    std::vector<std::string> direct;
    std::vector<std::string> urls;
    for (const std::string_view entry : split(choice_.peers, ','))
      (entry.starts_with(SshAddress::scheme) ? urls : direct).emplace_back(entry);
    return urls.empty() ? ask_named(choice_.peers) : ask_with_ssh(direct, urls);
  }

  /// Direct addresses come first, because they never prompt.
  Found ask_with_ssh(const std::vector<std::string>& direct, const std::vector<std::string>& urls) {
    std::vector<SshAddress> addresses;
    for (const std::string& url : urls) {
      Result<SshAddress> address = SshAddress::parse(url);
      if (!address.ok()) return std::move(address).error();
      if (!std::ranges::contains(addresses, address.value()))
        addresses.push_back(std::move(address).value());
    }
    if (!direct.empty() && has_key_)
      if (Found found = noted(ask_named(joined(direct, ","))); found_or_wrong(found)) return found;
    Found found = noted(ask_through_ssh(addresses));
    if (!found.ok())
      return Error{found.error().code == Code::unsupported ? Code::unsupported : Code::not_found,
                   tried_};
    if (const SshAddress used = found.value()->ssh()->address(); used != addresses.front())
      voice_.say(urls.front() + " is unavailable, so this command uses " + used.url() +
                 (knows_this_device(*found.value())
                      ? ""
                      : ". Job names and 'last' may refer to other jobs there"));
    return found;
  }

  /// Whether the cluster has recorded this machine's key with the user's newest job.
  static bool knows_this_device(Session& session) {
    const auto last = session.ask_for<wire::JobList>(
        wire::ListJobs{{{wire::JobQuery::Which::last, {}, {}, false}}});
    return last.ok() && !last.value().jobs.empty() &&
           !last.value().jobs.front().submitter.device->empty();
  }

  Found ask_through_ssh(std::vector<SshAddress> hosts) const {
    PeerPlace place;
    place.ssh_hosts = std::move(hosts);
    place.configure_ssh = [state = folders_.state,
                           may_log_in = choice_.may_log_in](const SshAddress& host) {
      return SshHost::configure(host, state, may_log_in);
    };
    place.patience = {};
    Result<auth::KeyPair> device = client_key_pair(folders_.state);
    if (!device.ok()) return std::move(device).error();
    place.device = std::move(device).value();
    return Session::connect(std::move(place), voice_);
  }

  Found ask_named(const std::string& peers) {
    Result<std::vector<net::PeerAddress>> addresses = net::parse_peer_addresses(peers);
    if (!addresses.ok()) return std::move(addresses).error();
    Result<std::optional<Proof>> proof = read_proof(folders_);
    if (!proof.ok()) return std::move(proof).error();
    if (!proof.value()) {
      return Error{Code::denied,
                   "cannot connect to " + peers + ": this machine has no cluster key (" + key_ +
                       "). Run 'gpl key show' on a machine of the cluster and pipe it into 'gpl "
                       "key set' here, or pass --local to run without a cluster. If you can log in "
                       "there, --peers ssh://HOST needs no key"};
    }
    Found found = ask(addresses.value(), *proof.value());
    if (!found.ok() && found.error().code == Code::denied && proof.value()->machines &&
        learn_machines(*proof.value()))
      found = ask(addresses.value(), *proof.value());
    if (!is_nobody(found) && !(!found.ok() && found.error().code == Code::invalid)) return found;
    return Error{Code::not_found, "cannot reach the cluster at " + peers + ": " +
                                      found.error().message +
                                      ". Pass --local to run without a cluster"};
  }

  /// Waits through a restart of the worker, and never falls back to running a job locally.
  Found ask_system_worker() const {
    PeerPlace place;
    place.sockets = {config::system_socket};
    place.patience = own_patience;
    Found found = Session::connect(std::move(place), voice_);
    if (!is_nobody(found)) return found;
    return Error{Code::not_found,
                 "the system worker does not respond (" + found.error().message +
                     "). Start it with 'sudo systemctl start gpl-worker', or pass "
                     "--local to run without it. If it does not start, see 'sudo gpl doctor'"};
  }

  /// Null: there is no peer.
  Found ask_this_machine() {
    if (is_private_) return std::unique_ptr<Session>();
    PeerPlace place;
    place.patience = is_member_ ? own_patience : Duration();
    Result<std::string> own = config::socket_path(folders_.state, "peer.sock");
    // Where a path is that another user could have made, no peer of the caller's can be.
    if (!own.ok() && is_member_) return std::move(own).error();
    if (own.ok() && (is_member_ || path_exists(own.value()))) place.sockets.push_back(own.value());
    if (place.sockets.empty()) return std::unique_ptr<Session>();
    return noted(Session::connect(std::move(place), voice_));
  }

  Found ask_others() {
    Result<std::optional<Proof>> proof = read_proof(folders_);
    if (!proof.ok()) return std::move(proof).error();
    return proof.value() ? ask_others(*proof.value()) : std::unique_ptr<Session>();
  }

  Found ask_others(const Proof& proof) {
    const std::string file = folders_.configuration + "/gpl.toml";
    Result<config::Configuration> configuration = config::read_configuration(file);
    if (!configuration.ok()) return std::move(configuration).error();
    const config::Meeting& meeting = configuration.value().meeting;
    std::vector<net::PeerAddress> seeds;
    for (const std::string& peer : meeting.peers) {
      Result<net::PeerAddress> address = net::parse_peer_address(peer);
      if (!address.ok())
        return Error{Code::invalid, file + ": 'peers': " + address.error().message};
      seeds.push_back(std::move(address).value());
    }
    if (proof.machines) std::ranges::copy(proof.machines->addresses, std::back_inserter(seeds));
    if (!seeds.empty()) {
      Found found = noted(ask(seeds, proof));
      // Another machine may have taken over a remembered address.
      if (!found.ok() && !is_nobody(found) && proof.machines && meeting.mdns)
        if (Found seen = ask_seen(proof); seen.ok()) return seen;
      if (!is_nobody(found)) return found;
    }
    if (!meeting.mdns) return std::unique_ptr<Session>();
    return ask_seen(proof);
  }

  /// Where a peer answered the last time, since looking may take a second; then who is seen now.
  Found ask_seen(const Proof& proof) {
    const std::vector<net::PeerAddress> before = read_seen_peers(folders_.state);
    if (!before.empty()) {
      Found found = ask(before, proof);
      if (found.ok()) return found;
    }
    Result<std::vector<net::PeerAddress>> seen = discover_peers(proof, look_limit);
    if (!seen.ok()) return noted(std::move(seen).error());
    Found found = noted(ask(seen.value(), proof));
    // The first has shaken hands; anyone may have announced the others.
    if (found.ok() && !seen.value().empty())
      keep_seen_peers(folders_.state, {seen.value().front()});
    return found;
  }

  Found ask(std::vector<net::PeerAddress> addresses, Proof proof) {
    PeerPlace place;
    place.addresses = std::move(addresses);
    place.proof = std::move(proof);
    place.patience = far_patience;
    return Session::connect(std::move(place), voice_);
  }

  Found noted(Found found) {
    if (!found.ok()) tried_ += (tried_.empty() ? "" : "; ") + found.error().message;
    return found;
  }

  Error nobody() const {
    const std::string tried = tried_.empty() ? "" : " (" + tried_ + ")";
    if (is_member_) {
      return Error{Code::not_found, "this machine belongs to a cluster (" + identity_ +
                                        "), but its peer does not respond" + tried +
                                        ". Start it with 'gpl worker --detach' or 'gpl coordinator "
                                        "--detach', or pass --local to run without the cluster"};
    }
    if (has_joined_)
      return Error{Code::not_found,
                   "this device has joined a cluster, but none of its peers responds" + tried +
                       ". Name one with --peers HOST, or pass --local to run without the cluster"};
    return Error{Code::not_found,
                 "this machine has a cluster key (" + key_ +
                     "), but no peer of that cluster responds" + tried +
                     ". Check that a worker of the cluster is running. If one is, name it with "
                     "--peers HOST. To run without the cluster, pass --local. To make this machine "
                     "a peer, run 'gpl worker --join'"};
  }

  const ClusterChoice& choice_;
  const config::Folders& folders_;
  const Voice& voice_;
  std::string identity_;
  std::string key_;
  bool has_joined_;
  bool has_key_;
  bool is_private_;  ///< the peer of the state directory is the private queue
  bool is_member_;
  std::string tried_;
};

}  // namespace

Result<std::unique_ptr<Session>> find_cluster(const ClusterChoice& choice,
                                              const config::Folders& folders, const Voice& voice) {
  const auto open_queue = [&] {
    return choice.queue == QueueUse::never
               ? Found(std::unique_ptr<Session>())
               : open_private_queue(folders, choice.queue, voice, choice.is_plain);
  };
  if (choice.local) return open_queue();
  ClusterChoice chosen = choice;
  if (choice.uses_project && choice.peers.empty() && !choice.only_here) {
    Result<std::string> peers = config::project_peers(folders);
    if (!peers.ok()) return peers.error();
    chosen.peers = std::move(peers).value();
  }
  Found found = Search(chosen, folders, voice).find();
  if (is_nobody(found)) return Error{Code::unreachable, found.error().message};
  if (!found.ok() || found.value() != nullptr) return found;
  if (choice.queue != QueueUse::create) return open_queue();
  const std::string cluster = preferred_cluster(folders);
  if (cluster.empty()) return open_queue();
  if (config::system_worker_access() == config::SystemWorkerAccess::denied)
    return Error{Code::denied, config::system_worker_access_hint()};
  return Error{Code::unreachable,
               cluster + ", but this machine has no cluster key. Run 'gpl key set' or 'gpl join'"};
}

Result<std::unique_ptr<Session>> connect_with(const Proof& proof, const ClusterChoice& choice,
                                              const config::Folders& folders, const Voice& voice) {
  return Search(choice, folders, voice).find_with(proof);
}

Result<std::unique_ptr<Session>> need_cluster(const ClusterChoice& choice,
                                              const config::Folders& folders, const Voice& voice) {
  Result<std::unique_ptr<Session>> session = find_cluster(choice, folders, voice);
  if (!session.ok() || session.value() != nullptr) return session;
  if (!choice.local && config::system_worker_access() == config::SystemWorkerAccess::denied)
    return Error{Code::denied, config::system_worker_access_hint()};
  if (choice.local) return Error{Code::unreachable, "you have no private queue on this machine"};
  return Error{Code::unreachable,
               "this machine is not in a cluster. Create one with 'gpl worker --detach', or join "
               "one with 'gpl key set' and 'gpl worker --join --detach'. If you have a ticket, run "
               "'gpl join'. On a login node, use 'gpl coordinator --detach'. To use a server, run "
               "'gpl init ssh://HOST'"};
}

}  // namespace gpl::client
