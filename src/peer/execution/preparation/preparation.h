#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <utility>
#include <vector>

#include "gpl/artifact/unpacked_trees.h"
#include "gpl/core/worker.h"
#include "peer/base/local_peer.h"
#include "peer/base/pool.h"
#include "peer/cluster/links/far_sessions.h"
#include "peer/cluster/links/mesh.h"
#include "peer/cluster/replicated_state.h"
#include "peer/execution/job_inputs.h"
#include "peer/execution/job_pythons.h"
#include "peer/execution/lender.h"
#include "peer/execution/preparation/attempt_files.h"
#include "peer/execution/preparation/attempt_starts.h"
#include "peer/execution/preparation/fetch_faults.h"
#include "peer/execution/preparation/job_values.h"
#include "peer/execution/preparation/locked_environments.h"
#include "peer/execution/preparation/pending_attempts.h"
#include "peer/storage/job_secrets.h"
#include "peer/storage/job_trees.h"
#include "peer/storage/stored_variables.h"
#include "peer/storage/tree_pulls.h"

namespace gpl::peer {

/// Fetches an attempt's inputs, Python environment and secrets, from this peer or from others,
/// and passes the attempt to AttemptStarts.
class Preparation {
 public:
  struct Dependencies {
    const LocalPeer& local;
    Pool& pool;
    ReplicatedState& replicated;
    const Mesh& mesh;
    FarSessions& far;
    artifact::UnpackedTrees& unpacked;
    const JobSecrets& secrets;
    JobValues& values;
    StoredVariables& variables;
    TreePulls& pulls;
    JobTrees& trees;
    const Lender& lender;
    JobPythons& pythons;
    JobInputs& inputs;
    FetchFaults& faults;
    AttemptFiles& files;
    AttemptStarts& starts;
    /// Called for an attempt that fails before it reaches the keeper. `everywhere`: no other peer
    /// could start it either.
    std::function<void(const Fence&, Outcome, bool everywhere)> failed;
  };

  explicit Preparation(Dependencies deps);

  void begin(TasksOrder order);
  void job_ended() { locked_.release_pins(); }
  /// Nothing that was begun is started: the worker knows it no more, and could not stop it.
  void keeper_lost();
  /// A large tree is not brought and copied for nothing. False: it is with the keeper.
  bool stop(const Fence& attempt);
  /// Returns the attempts whose data is out of reach to the queue. Call it every few seconds.
  void give_back_stranded();

 private:
  struct Starting : PreparedAttempts {
    std::optional<Moment> secrets_due = {};  ///< they were not found yet
    std::optional<Moment> values_due = {};   ///< likewise, for encrypted values
    std::string fallback_warning = {};       ///< why it runs without its locked environment
    bool is_activated = false;
    bool has_arguments = false;
    std::uint64_t pin = 0;  ///< that they come under
    bool failed_once = false;
    bool has_tree = false;  ///< the order names the composed one
  };

  std::map<Fence, Starting>::iterator starting_with(const Fence& attempt);
  void fail(const Fence& attempt, const FailedToStart& failed, bool everywhere = false);
  void find_values(const Fence& attempt, Starting& starting);
  void find_account(const Fence& attempt, Starting& starting);
  void find_inputs(const Fence& attempt, Starting& starting);
  void find_arguments(const Fence& attempt, Starting& starting);
  void unpack_arguments(const Fence& attempt, const ContentId& tree);
  void fail_to_start(const Fence& attempt, Starting& starting, const std::string& what,
                     const Error& why);
  void fail_on_input(const Fence& attempt, Starting& starting, const std::string& what,
                     const Error& why);
  /// The attempts wait in the queue, without resources and without using a retry.
  void give_back(const Fence& attempt, const std::string& reason);
  void find_tools(const Fence& attempt, Starting& starting);
  void activate_tools(const Fence& attempt, Starting& starting, const std::string& root);
  void find_python(const Fence& attempt, Starting& starting);
  void find_locked(const Fence& attempt, Starting& starting);
  void use_locked(const Fence& attempt, Starting& starting, const LockedEnvironments::Found& found);
  void activate_python(const Fence& attempt, Starting& starting);
  void find_secrets(const Fence& attempt, Starting& starting);
  void start(const Fence& attempt, std::vector<wire::Secret> secrets);
  bool has_unprepared_predecessor(const Fence& attempt) const;
  void resume_awaiting();
  void retry(const Fence& attempt);
  void cancel_unwanted_inputs(JobId job);

  Dependencies deps_;
  std::optional<Pool> account_threads_;  ///< a hung user directory must not occupy the peer's pool
  std::optional<Strand> accounts_;       ///< a new owner's account is created once
  std::map<Fence, Starting> starting_;   ///< by what was the first of its attempts
  std::set<Fence> awaiting_turn_;        ///< prepared, but behind another job of their slot
  posix::Timer resumption_;
  std::optional<Strand> unpacking_;
  LockedEnvironments locked_{deps_.local, deps_.pool, deps_.replicated};
  RetryQueue retries_{deps_.local.loop, [this](const Fence& attempt) { retry(attempt); }};
  Ticket ticket_;
};

}  // namespace gpl::peer
