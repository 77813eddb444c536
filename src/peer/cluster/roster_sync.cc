#include "peer/cluster/roster_sync.h"

#include <fcntl.h>

#include <algorithm>
#include <utility>

#include "gpl/peer/identity.h"
#include "gpl/posix/clock.h"
#include "gpl/posix/file.h"
#include "gpl/posix/random.h"
#include "peer/cluster/log/discarded_log.h"

namespace gpl::peer {
namespace {

bool only_adds_ephemeral_workers(const Roster& before, const Roster& after) {
  const auto [removed, added] = std::ranges::mismatch(before.members, after.members);
  return before.version.epoch == after.version.epoch &&
         before.key_retired_at == after.key_retired_at && removed == before.members.end() &&
         added != after.members.end() &&
         std::all_of(added, after.members.end(),
                     [](const MemberRecord& member) { return *member.is_ephemeral; });
}

/// Returns the members that this peer knew before it joined `epoch`. The saved roster lags behind
/// the log, which may have been discarded before it was replayed.
std::vector<MemberRecord> members_before_epoch(const LocalPeer& local, const Roster& saved,
                                               std::uint64_t epoch) {
  std::vector<MemberRecord> members = saved.members;
  const std::string log = discarded_log_path(local.state_folder, epoch);
  if (local.is_ephemeral || !saved.is_in_use() || !posix::exists_at(AT_FDCWD, log).value_or(true))
    return members;
  const Result<ClusterState> logged = replay_closed_log(log);
  if (!logged.ok()) {
    local.note("cannot read the revocations in " + log + ": " + logged.error().message +
               ". Check 'gpl members'");
    return members;
  }
  for (const MemberRecord& member : logged.value().roster().members)
    if (member.revoked_at && std::ranges::count(saved.members, member) == 0)
      members.push_back(member);
  return members;
}

}  // namespace

RosterSync::RosterSync(const LocalPeer& local, Pool& pool, Mesh& mesh, ReplicatedState& replicated,
                       ClusterEvents& events, std::function<void(const Error&)> excluded)
    : local_(local),
      saves_(pool),
      mesh_(mesh),
      replicated_(replicated),
      events_(events),
      excluded_(std::move(excluded)) {
  events.state_changed.subscribe(ticket_, [this] { state_changed(); });
  events.state_restored.subscribe(ticket_,
                                  [this](const ClusterState& state) { adopt(state.roster()); });
  events.link_up.subscribe(ticket_, [this](PeerId peer) { request_from(peer); });
  events.tick.subscribe(ticket_, [this] { tick(); });
}

void RosterSync::request_from(PeerId peer) {
  if (!mesh_.is_worker(peer)) mesh_.send(peer, wire::AskRoster{mesh_.roster().version});
}

bool RosterSync::take(PeerId from, const wire::LinkMessage& message) {
  if (const auto* request = std::get_if<wire::AskRoster>(&message)) {
    if (request->known < mesh_.roster().version) mesh_.send(from, wire::RosterIs{mesh_.roster()});
    return true;
  }
  const auto* response = std::get_if<wire::RosterIs>(&message);
  if (response != nullptr && !mesh_.is_worker(from) && validate(response->roster).ok())
    adopt(response->roster);
  return response != nullptr;
}

void RosterSync::state_changed() {
  const auto adopt_latest = [this] {
    is_adoption_due_ = false;
    if (const ClusterState* state = replicated_.known_state()) adopt(state->roster());
  };
  if (!local_.is_ephemeral) return adopt_latest();
  // An ephemeral worker applies entries in batches, and copies the roster once for each.
  if (!std::exchange(is_adoption_due_, true))
    local_.loop.at_end_of_turn(ticket_.guard(adopt_latest));
}

void RosterSync::adopt(const Roster& roster) {
  if (roster.version <= mesh_.roster().version) return;
  if (roster.version.epoch != mesh_.roster().version.epoch) repeat_revocations(roster);
  const bool can_wait = only_adds_ephemeral_workers(mesh_.roster(), roster);
  mesh_.set_roster(roster);
  is_saved_ = false;
  // Such a change excludes nobody, and a pool makes many at once. The next tick saves them.
  if (can_wait) return;
  save();
  // Closing a link calls back into the consensus, which may be applying an entry right now.
  local_.loop.at_end_of_turn(ticket_.guard([this] { enforce(); }));
}

/// The peer that recovered the cluster may have missed revocations. Those that concern a possible
/// voter are left to an administrator, because the cluster may now depend on it.
void RosterSync::repeat_revocations(const Roster& recovered) {
  const PublicKey own_key = auth::bytes_of(mesh_.options().own.public_half);
  for (const MemberRecord& old :
       members_before_epoch(local_, mesh_.roster(), recovered.version.epoch)) {
    const MemberRecord* again = recovered.find(old.key);
    if (!old.revoked_at || again == nullptr || again->revoked_at || again->added_at != old.added_at)
      continue;
    local_.note("'gpl peers recover' has undone the revocation of " + old.name +
                ". Check 'gpl members'");
    if (old.is_machine()
            ? old.role == MemberRole::admin
            : std::ranges::count(recovered.members, old.key, &MemberRecord::device) > 0)
      continue;
    lost_revocations_.push_back({{posix::some_number(), posix::some_number()},
                                 local_.identity.name,
                                 own_key,
                                 roster_change::Revoke{"", *again},
                                 *old.revoked_at});
  }
}

void RosterSync::save() {
  if (local_.is_ephemeral || saves_.pending() > 0) return;
  // After a restart, the old roster makes this peer find the lost revocations again.
  if (!lost_revocations_.empty()) return;
  saves_.ask(
      [directory = local_.state_folder, roster = mesh_.roster()] {
        return write_roster(directory, roster);
      },
      [this, version = mesh_.roster().version](const Status& saved) {
        is_saved_ = saved.ok() && version == mesh_.roster().version;
        if (!std::exchange(has_save_failed_, !saved.ok()) && !saved.ok())
          local_.note("cannot save the list of members (will retry): " + saved.error().message);
        if (saved.ok() && !is_saved_) save();
        notify_waiters(version, saved);
      });
}

void RosterSync::when_saved(Saved done) {
  if (is_saved_ || local_.is_ephemeral) return done(success());
  waiters_.emplace_back(mesh_.roster().version, std::move(done));
}

void RosterSync::notify_waiters(RosterVersion version, const Status& saved) {
  while (!waiters_.empty() && waiters_.front().first <= version) {
    const Saved done = std::move(waiters_.front().second);
    waiters_.erase(waiters_.begin());
    done(saved);
  }
}

Status RosterSync::check_own_access() const {
  const MeshOptions& options = mesh_.options();
  const Result<MemberRole> role =
      admit_machine(mesh_.roster(), auth::bytes_of(options.own.public_half),
                    options.key.role() == auth::Role::peer, posix::wall_clock());
  return role.ok() ? success() : role.error();
}

void RosterSync::enforce() {
  mesh_.enforce_roster();
  events_.access_changed.publish();
  // The delay lets the other peers and the requester learn that the change was committed.
  if (const Status access = check_own_access(); !access.ok() && !exit_.pending())
    exit_ = local_.loop.after(milliseconds(500), [this, access] { excluded_(access.error()); });
}

void RosterSync::tick() {
  if (!is_saved_) save();
  if (replicated_.known_state() != nullptr && replicated_.consensus().led_since()) {
    // A revocation is proposed until it is accepted or refused. A duplicate changes nothing.
    const std::vector<command::ChangeRoster> revocations = lost_revocations_;
    for (const command::ChangeRoster& revocation : revocations) {
      const auto decided = [this, request = revocation.request](const Result<Applied>& applied) {
        if (applied.ok() || is_final(applied.error()))
          std::erase_if(lost_revocations_,
                        [&](const auto& lost) { return lost.request == request; });
      };
      replicated_.propose(revocation, ticket_.guard(decided));
    }
  } else if (!lost_revocations_.empty()) {
    notify_waiters(mesh_.roster().version, Error{Code::busy, "the cluster has no leader"});
  }
  // The leader may be a machine that joined while this one was away.
  if (replicated_.is_open() && !replicated_.consensus().led_since())
    for (const PeerId peer : mesh_.up()) request_from(peer);
  // Memberships expire without a log entry.
  if (mesh_.roster().is_in_use()) enforce();
}

}  // namespace gpl::peer
