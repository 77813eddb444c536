#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "core/place/device_fit.h"
#include "gpl/core/attempt.h"
#include "gpl/core/id.h"
#include "gpl/core/peer_view.h"
#include "gpl/core/result.h"
#include "gpl/core/time.h"

namespace gpl {

/// Enough devices of the kind would serve, and too few of them are free.
Reason busy_reason(const Requirement& requirement, const KindFit& fit, Instant now);

/// When time limits will have freed as many as are asked for.
std::optional<Instant> free_by(const Requirement& requirement, const KindFit& fit);

/// " (cuda:0, cuda:1 held by job 12 for 3m; cuda:2 held by job 13)": those that are not free.
std::string describe_uses(const Candidates& candidates, Instant now);

/// Who has those that are not free, each once.
std::vector<std::string> holders_of(const Candidates& candidates);

/// Says that all of these holders end, or enough of them. Returns "" if there are none.
std::string format_ends(const std::vector<std::string>& holders, bool needs_all);

/// Who has what is missing of a peer's processors, or of its memory. Points into the PeerView that
/// it was made of.
class LoadUse {
 public:
  /// `missing` more must be free.
  static LoadUse of_cpus(const PeerView& peer, std::uint64_t missing);
  static LoadUse of_memory(const PeerView& peer, std::uint64_t missing_bytes);

  /// "job 12, job 13", the longest-running first; "": nobody is known.
  std::string holders() const;
  /// " (2 held by job 1 for 3m, 4 by job 2 for 1m, 1 by others)", or nothing.
  std::string described(Instant now) const;
  /// "job 1 and job 2 end", "enough of job 1 and job 2 end"; "": it is not known, or too many to be
  /// told.
  std::string awaited_ends() const;
  /// When time limits will have made enough free, if they do.
  std::optional<Instant> free_by() const;

 private:
  struct Share {
    const LoadHold* hold = nullptr;
    std::uint64_t amount = 0;
  };
  /// All shares of one holder.
  struct Holder {
    std::string name;
    std::uint64_t amount = 0;
    std::optional<Instant> since;
  };

  LoadUse(std::uint64_t missing, std::uint64_t held, bool is_memory)
      : missing_(missing), others_(held), is_memory_(is_memory) {}
  void add(const LoadHold& hold, std::uint64_t amount);
  std::string amount_words(std::uint64_t amount) const;
  /// Without any one of them the others are not enough.
  bool all_must_end() const;

  std::uint64_t missing_;
  std::uint64_t others_;  ///< held by who is not listed
  bool is_memory_;
  std::vector<Share> shares_;
  std::vector<Holder> holders_;
};

/// A claim and who has it.
struct HeldClaim {
  DeviceClaim claim;
  AttemptId slot;
  JobId job;
  Instant since = {};
};

/// Processors and memory of a slot.
struct HeldShare {
  JobId job;
  std::int64_t cpus = 0;
  std::uint64_t memory_bytes = 0;
  Instant since;
};

/// What is held of one peer, each slot's allocation once.
struct PeerLoad {
  std::int64_t cpus = 0;
  std::uint64_t memory_bytes = 0;
  std::vector<HeldClaim> claims;
  std::map<AttemptId, HeldShare> shares;  ///< the oldest first; without those that have nothing

  void add(AttemptId slot, JobId job, Instant since, const Allocation& allocation);
  /// Requires what was added.
  void remove(AttemptId slot, const Allocation& allocation);
};

/// Whether the allocation is free on a peer with this offer and load: Code::busy when held, else
/// Code::invalid. Unknown is not free: no memory can be had of a peer that does not know how much
/// it has (host.memory_bytes 0), and no share of a device whose memory is unknown, as in `judge`.
/// What processes outside gpl use is not looked at: it changes without a command.
Status check_free(const PeerOffer& offer, const PeerLoad& load, const Allocation& allocation);

/// Whether both can be held at once, whatever the device has: a card is in the way of its slices,
/// and all of a device in that of a share of it.
bool can_coexist(const DeviceClaim& a, const DeviceClaim& b);

}  // namespace gpl
