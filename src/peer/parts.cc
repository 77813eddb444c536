#include "peer/parts.h"

#include <sys/statvfs.h>

#include <algorithm>

#include "gpl/core/text.h"
#include "gpl/posix/clock.h"

namespace gpl::peer {
namespace {

constexpr std::uint64_t least_reserve_bytes = std::uint64_t{512} * 1024;
constexpr std::uint64_t most_reserve_bytes = std::uint64_t{64} * 1024 * 1024;

/// Thousands may ask in a second.
constexpr Duration look_at_disk_every = milliseconds(10);

}  // namespace

DiskReserve::DiskReserve(std::string folder) : folder_(std::move(folder)) {
  struct statvfs status;
  if (::statvfs(folder_.c_str(), &status) == 0) total_bytes_ = status.f_blocks * status.f_frsize;
  reserve_bytes_ = std::clamp(total_bytes_ / 20, least_reserve_bytes, most_reserve_bytes);
}

std::optional<Error> DiskReserve::shortage() {
  const Instant now = posix::awake_clock();
  if (now - looked_at_ >= look_at_disk_every) {
    looked_at_ = now;
    shortage_ = look();
  }
  return shortage_;
}

std::optional<Error> DiskReserve::look() const {
  struct statvfs status;
  if (total_bytes_ == 0 || ::statvfs(folder_.c_str(), &status) != 0) return std::nullopt;
  const std::uint64_t free_bytes = status.f_bavail * status.f_frsize;
  if (free_bytes >= reserve_bytes_) return std::nullopt;
  return Error{Code::io, "the disk of " + folder_ + " is full (" + format_file_size(free_bytes) +
                             " free, of which " + format_file_size(reserve_bytes_) +
                             " are kept for jobs that run): make room, and submit again"};
}

std::optional<Error> DiskReserve::lacks_room(std::uint64_t bytes) const {
  struct statvfs status;
  if (total_bytes_ == 0 || ::statvfs(folder_.c_str(), &status) != 0) return std::nullopt;
  const std::uint64_t free_bytes = status.f_bavail * status.f_frsize;
  if (free_bytes >= reserve_bytes_ + bytes) return std::nullopt;
  return Error{Code::io, "the disk of " + folder_ + " is too full for " + format_file_size(bytes) +
                             " (" + format_file_size(free_bytes) +
                             " free): make room there (gpl data ls)"};
}

Parts::Parts(posix::Loop& on, Identity who, std::string folder)
    : loop(on),
      identity(std::move(who)),
      state_folder(std::move(folder)),
      names(identity.peer, identity.name),
      disk(state_folder) {}

void Parts::close() {
  if (lender) lender->end();
  lingering_.clear();
  checkpoints.reset();
  consensus.reset();
  mirrors.reset();
  pulls.reset();
  bulk.reset();
  far.reset();
  mesh.reset();
  results.reset();
  staging.reset();
  pythons.reset();
  pins.reset();
  pool.reset();
  lender.reset();
}

std::string Parts::attempt_folder(const Fence& attempt) const {
  if (mirrors && mirrors->has(attempt)) return mirrors->folder_of(attempt);
  return attempt::AttemptFolder::path_of(attempts_folder(), attempt);
}

const JobRecord* Parts::known_job(JobId job) const {
  const ClusterState* state = known_state();
  return state != nullptr ? state->find_job(job) : nullptr;
}

const ClusterState* Parts::known_state() const {
  return state_ready && consensus ? consensus->state() : nullptr;
}

void Parts::walk_jobs(const Ticket& asker, std::function<void(const JobRecord&)> visit,
                      std::function<void(bool)> done, JobId after) {
  const ClusterState* state = known_state();
  const std::optional<JobId> rest =
      state != nullptr ? state->visit_jobs(after, visit) : std::nullopt;
  if (!rest) return done(state != nullptr);
  loop.post(asker.guard([this, &asker, visit = std::move(visit), done = std::move(done), rest] {
    walk_jobs(asker, visit, done, *rest);
  }));
}

/// Not for long: a peer without a keeper is soon known to be down.
bool Parts::can_place(const ClusterState& state) const {
  const PeerRecord* self = state.find_peer(identity.peer);
  if (self == nullptr || self->down_at) return !mesh->up().empty();
  return keeper->hello() && life_of(keeper->hello()->instance) == self->life;
}

bool Parts::is_drained() const {
  const ClusterState* state = known_state();
  const PeerRecord* self = state != nullptr ? state->find_peer(identity.peer) : nullptr;
  return self != nullptr && !self->offer.closed.empty() && state->placed_on(self->id).empty();
}

/// By the state they may be up for some seconds after their links are gone.
std::set<PeerId> Parts::unlinked(const ClusterState& state) const {
  std::set<PeerId> peers;
  for (const PeerId peer : state.peers()) {
    const bool is_linked = peer == identity.peer || mesh->is_up(peer);
    if (!is_linked && !state.find_peer(peer)->down_at) peers.insert(peer);
  }
  return peers;
}

std::vector<PeerId> Parts::linked(PeerId first) const {
  std::vector<PeerId> peers = mesh->up();
  std::stable_partition(peers.begin(), peers.end(), [&](PeerId peer) { return peer == first; });
  return peers;
}

void Parts::linger(std::unique_ptr<AttemptFollower> follower) {
  follower->mute();
  const std::uint64_t number = next_client();
  lingering_[number] = {std::move(follower), loop.after(clients_come_back, [this, number] {
                          lingering_.erase(number);
                        })};
}

}  // namespace gpl::peer
