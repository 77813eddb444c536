#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "gpl/core/added.h"
#include "gpl/core/fit.h"
#include "gpl/core/job_status.h"
#include "gpl/core/members.h"
#include "gpl/core/peer_view.h"
#include "gpl/core/requirement.h"
#include "gpl/core/start_estimate.h"
#include "gpl/core/text.h"

namespace gpl {

class ClusterState;
struct JobDescription;

/// Two sizes to be compared by a person: in MiB or bytes where they differ but would look equal.
struct MemoryWords {
  MemoryWords(std::uint64_t one_bytes, std::uint64_t other_bytes)
      : one(format_memory_size(one_bytes)), other(format_memory_size(other_bytes)) {
    if (one_bytes == other_bytes || one != other) return;
    const bool needs_bytes = one_bytes >> 20U == other_bytes >> 20U;
    const auto exact = [&](std::uint64_t bytes) {
      return needs_bytes ? std::to_string(bytes) + " bytes" : std::to_string(bytes >> 20U) + " MiB";
    };
    one = exact(one_bytes);
    other = exact(other_bytes);
  }
  std::string one;
  std::string other;
};

enum class Verdict {
  fits,     ///< now
  waiting,  ///< once what is held is free, or a peer answers or reports
  never,    ///< on no known peer, even an empty one
  held,     ///< until it is released
  blocked,  ///< until jobs that it depends on have ended
};
inline std::string_view name_of(Verdict verdict) { return enumerator_name(verdict); }

/// One peer's answer.
struct PeerAnswer {
  enum class Fits { yes, soon, no };
  std::string peer;
  Fits fits = Fits::no;
  Fit fit;
  std::optional<Duration> report_age;  ///< nothing: it has not reported
  std::string environment = {};        ///< name of the placement's; "" none
  std::string why;                     ///< every reason, in one line; what it gives when it fits
  /// Set if the answer is a pool's: how many more workers for the job it could have.
  Added<std::optional<std::uint32_t>> pool_workers = {};
};

inline std::string_view name_of(PeerAnswer::Fits fits) { return enumerator_name(fits); }

/// Why a job runs or does not: the same object for `gpl run --explain` and a refusal.
struct Explanation {
  Verdict verdict = Verdict::never;
  std::string headline;  ///< the verdict in a sentence
  std::vector<PeerAnswer> peers;
  std::string nearest;  ///< "lab2 could run it if jax >=0.4.30 (it has 0.4.26)"; "" none
  Added<std::uint64_t> started_tasks = {};  ///< tasks of a waiting array that are assigned
  Added<JobReason> reason = {};             ///< why a submitted job waits
  /// A nested call that can never start, and that its caller should cancel to end the deadlock.
  /// Without a job: the requirement alone exceeds the caller's quota.
  Added<bool> is_deadlocked = {};
  /// The job whose reservation keeps this one out, or its parent that holds the GPUs.
  Added<JobId> blocking_job = {};
  Added<Boxed<StartEstimate>> start = {};  ///< only on request
};

/// Returns the headline without its leading "VERDICT: ", for use as an error message.
std::string headline_without_verdict(const Explanation& explanation);

/// Judges every peer with `judge`, the function that places, and says what came out. Peers are
/// answered in the order given. What comes from outside (names, drivers' words) is as it came.
Explanation explain(const Requirement& requirement, const std::vector<PeerView>& peers,
                    Instant now);

/// The same of a gang, for which so many have to fit at once.
Explanation for_nodes(Explanation of_one, std::uint32_t nodes);

/// "job 12 ends and 4 cpus are free": all that has to happen by itself.
std::string awaited(const std::vector<Reason>& reasons);

/// Of the peers on which it will fit, the one where it may be soonest; null when there is none.
const PeerAnswer* soonest(const std::vector<PeerAnswer>& peers);

/// "waiting: lab2 can run it when job 12 ends", without how long that may take. Requires a peer on
/// which it will fit.
std::string waiting_words(const PeerAnswer& peer);

/// Why a job of the cluster runs, waits or cannot: the explanation over all peers, with the
/// verdicts `held` and `blocked`, its place in the queue (from 1; 0: it does not wait) and, in the
/// headline, for what it waits. Of one that runs or has ended the headline says where or how; the
/// verdict is `fits`, and peers are not asked. Requires a known job.
struct JobExplanation {
  Explanation explanation;
  std::uint64_t position = 0;
};
JobExplanation explain_job(const ClusterState& state, JobId job, Instant now);

/// The same for one that is not submitted. `all_reported`: every peer of the cluster has reported,
/// or has had the time to: only then `never` is said.
Explanation explain_new(const ClusterState& state, const Requirement& requirement,
                        bool all_reported, Instant now, std::uint32_t nodes = 1,
                        std::optional<Duration> time_limit = {});

/// For a job that no machine can run: returns a sentence, starting with ". ", that suggests how to
/// spread its GPUs over several nodes. Returns "" if that would not help.
std::string suggest_nodes(const JobDescription& job, const Explanation& refusal);

struct Wait {
  JobReason reason = JobReason::none;
  std::string text;  ///< a few words, for a row of a listing
};
/// Returns why a job waits. This is cheap, because it judges a few peers at most. Requires a known
/// job.
Wait why_it_waits(const ClusterState& state, JobId job, Instant now);

}  // namespace gpl
