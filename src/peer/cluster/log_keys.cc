#include "peer/cluster/log_keys.h"

#include <algorithm>
#include <set>
#include <utility>
#include <variant>

#include "gpl/posix/clock.h"
#include "gpl/posix/random.h"

namespace gpl::peer {
namespace {

/// They share one entry of the log with LogKey::max_readers copies.
constexpr std::size_t max_chained_at_once = 16;

/// A ticket or a pool comes before its workers, which read all earlier entries when they join.
bool needs_log_key(const ClusterState& state) {
  const Roster& roster = state.roster();
  return !roster.log_keys->empty() || !state.pools().empty() ||
         std::ranges::count(roster.invitations, MemberRole::worker, &Invitation::role) > 0 ||
         std::ranges::count(roster.members, MemberRole::worker, &MemberRecord::role) > 0;
}

SealedKey seal_key(const auth::KeyPair& pair, const PublicKey& reader) {
  const std::string_view secret(reinterpret_cast<const char*>(pair.secret.data()),
                                pair.secret.size());
  return {reader, auth::seal(secret, auth::key_of_bytes(reader))};
}

}  // namespace

std::string take_values(JobSpec& spec) {
  std::string plain;
  for (EnvironmentVariable& variable : spec.env) plain += std::exchange(variable.value, {}) + '\0';
  if (spec.calls) plain += std::exchange(*spec.calls, {});
  return plain;
}

Status restore_values(JobSpec& spec, std::string_view plain) {
  for (EnvironmentVariable& variable : spec.env) {
    const std::size_t end = plain.find('\0');
    if (end == std::string_view::npos)
      return Error{Code::invalid, "the encrypted values do not match the job's variables"};
    variable.value = plain.substr(0, end);
    plain.remove_prefix(end + 1);
  }
  // A notification shares the values of its subject, but makes no calls.
  if (spec.calls) spec.calls = plain;
  spec.sealed->clear();
  return success();
}

LogKeys::LogKeys(const LocalPeer& local, const MeshOptions& mesh, ReplicatedState& replicated,
                 ClusterEvents& events)
    : local_(local),
      replicated_(replicated),
      own_key_(auth::bytes_of(mesh.own.public_half)),
      shared_key_(auth::bytes_of(mesh.key.sealing_key())) {
  pairs_.emplace(own_key_, mesh.own);
  if (const std::optional<auth::KeyPair> shared = mesh.key.unsealing_pair())
    pairs_.emplace(shared_key_, *shared);
  events.command_applied.subscribe(ticket_, [this](const Command& command, const Applied&) {
    if (std::holds_alternative<command::ChangeRoster>(command) ||
        std::holds_alternative<command::ChangePool>(command))
      reconcile_soon();
  });
  events.tick.subscribe(ticket_, [this] { reconcile(); });
}

bool LogKeys::seal(const ClusterState& state, JobSpec& spec) const {
  if (!spec.calls || spec.calls->empty() || !needs_log_key(state)) return true;
  if (!has_current_key(state.roster())) return false;
  const PublicKey& key = state.roster().log_keys->back().key;
  spec.sealed = key + auth::seal(take_values(spec), auth::key_of_bytes(key));
  return true;
}

std::optional<std::string> LogKeys::decrypt(const ClusterState& state, std::string_view sealed) {
  if (sealed.size() < public_key_bytes) return std::nullopt;
  const PublicKey key(sealed.substr(0, public_key_bytes));
  if (!pairs_.contains(key)) open_keys(state.roster());
  const auto pair = pairs_.find(key);
  if (pair == pairs_.end()) return std::nullopt;
  Result<std::string> plain = auth::unseal(sealed.substr(public_key_bytes), pair->second);
  return plain.ok() ? std::optional(std::move(plain).value()) : std::nullopt;
}

bool LogKeys::unseal(const ClusterState& state, JobSpec& spec) {
  if (spec.sealed->empty()) return true;
  const std::optional<std::string> plain = decrypt(state, *spec.sealed);
  return plain && restore_values(spec, *plain).ok();
}

/// The file has a count, that many readers with their copies of a new secret key, and the data.
std::string LogKeys::encrypt_file(std::string_view plain) const {
  constexpr std::size_t max_file_readers = 32;
  const ClusterState* state = replicated_.known_state();
  std::vector<PublicKey> keys = state == nullptr ? std::vector{shared_key_}
                                : has_current_key(state->roster())
                                    ? std::vector{state->roster().log_keys->back().key}
                                    : readers(state->roster());
  keys.resize(std::min(keys.size(), max_file_readers));
  keys.push_back(own_key_);
  const auth::KeyPair pair = auth::draw_key_pair();
  std::string file(1, static_cast<char>(keys.size()));
  for (const PublicKey& reader : keys) {
    std::string box = seal_key(pair, reader).box;
    box.resize(SealedKey::max_box_bytes);
    file += reader + box;
  }
  return file + auth::seal(plain, pair.public_half);
}

std::optional<std::string> LogKeys::decrypt_file(std::string_view file) {
  constexpr std::size_t copy_bytes = public_key_bytes + SealedKey::max_box_bytes;
  const std::size_t end = file.empty() ? 1 : 1 + (static_cast<unsigned char>(file[0]) * copy_bytes);
  if (file.size() < end) return std::nullopt;
  if (const ClusterState* state = replicated_.known_state()) open_keys(state->roster());
  for (std::size_t at = 1; at < end; at += copy_bytes) {
    const auto reader = pairs_.find(PublicKey(file.substr(at, public_key_bytes)));
    if (reader == pairs_.end()) continue;
    Result<std::string> opened =
        auth::unseal(file.substr(at + public_key_bytes, SealedKey::max_box_bytes), reader->second);
    if (opened.ok())
      opened =
          auth::unseal(file.substr(end), auth::key_pair_of(auth::key_of_bytes(opened.value())));
    if (opened.ok()) return std::move(opened).value();
  }
  return std::nullopt;
}

std::vector<PublicKey> LogKeys::readers(const Roster& roster) const {
  std::vector<PublicKey> keys;
  if (!roster.key_retired_at) keys.push_back(shared_key_);
  for (const MemberRecord& member : roster.members)
    if (member.is_machine() && member.role == MemberRole::admin && !member.revoked_at &&
        keys.size() < LogKey::max_readers)
      keys.push_back(member.key);
  return keys;
}

bool LogKeys::has_current_key(const Roster& roster) const {
  return !roster.log_keys->empty() && std::ranges::equal(roster.log_keys->back().copies,
                                                         readers(roster), {}, &SealedKey::reader);
}

/// A later key opens an earlier one, so the newest comes first.
void LogKeys::open_keys(const Roster& roster) {
  for (auto key = roster.log_keys->rbegin(); key != roster.log_keys->rend(); ++key)
    for (const SealedKey& copy : key->copies) {
      if (pairs_.contains(key->key)) break;
      const auto reader = pairs_.find(copy.reader);
      if (reader == pairs_.end()) continue;
      if (Result<std::string> secret = auth::unseal(copy.box, reader->second); secret.ok()) {
        pairs_.emplace(key->key, auth::key_pair_of(auth::key_of_bytes(secret.value())));
        auth::wipe(secret.value().data(), secret.value().size());
      }
    }
}

/// The keys that this machine can open and that no later key opens, newest first.
std::vector<PublicKey> LogKeys::unchained_keys(const Roster& roster) {
  open_keys(roster);
  std::set<std::string_view> later;
  std::vector<PublicKey> keys;
  for (auto key = roster.log_keys->rbegin(); key != roster.log_keys->rend(); ++key) {
    const bool is_chained = key->copies.size() == 1 && later.contains(key->copies.front().reader);
    if (!is_chained && pairs_.contains(key->key) && keys.size() < max_chained_at_once)
      keys.push_back(key->key);
    later.insert(key->key);
  }
  return keys;
}

/// The consensus may be applying an entry right now.
void LogKeys::reconcile_soon() {
  if (replicated_.consensus().led_since())
    local_.loop.at_end_of_turn(ticket_.guard([this] { reconcile(); }));
}

/// The leader adds a key even if it cannot open the previous one, so that submissions continue. A
/// machine that can open that one then adds another key, which opens both.
void LogKeys::reconcile() {
  const ClusterState* state = replicated_.known_state();
  if (is_proposing_ || state == nullptr || !needs_log_key(*state)) return;
  const Roster& roster = state->roster();
  if (roster.is_worker(local_.identity.peer)) return;
  const PublicKey newest = roster.log_keys->empty() ? PublicKey() : roster.log_keys->back().key;
  const std::vector<PublicKey> unchained = unchained_keys(roster);
  const bool can_repair = unchained.size() > 1 && unchained.front() == newest;
  if (!can_repair && (!replicated_.consensus().led_since() || has_current_key(roster))) return;

  const auth::KeyPair next = auth::draw_key_pair();
  roster_change::AddLogKey added{newest, {auth::bytes_of(next.public_half), {}}, {}};
  for (const PublicKey& reader : readers(roster))
    added.next.copies.push_back(seal_key(next, reader));
  for (const PublicKey& key : unchained)
    added.earlier.push_back({key, {seal_key(pairs_.at(key), added.next.key)}});
  is_proposing_ = true;
  replicated_.propose(
      command::ChangeRoster{{posix::some_number(), posix::some_number()},
                            local_.identity.name,
                            own_key_,
                            std::move(added),
                            posix::wall_clock()},
      ticket_.guard([this](const Result<Applied>& applied) {
        is_proposing_ = false;
        if (applied.ok() && applied.value().refused)
          local_.note("cannot add a log key (will retry): " + applied.value().refused->message);
      }));
}

}  // namespace gpl::peer
