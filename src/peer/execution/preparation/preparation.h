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
/// and passes the attempt to AttemptStarts. `run_step` lists the steps. Used on the loop's thread.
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
    std::size_t step = 0;    ///< the index of the current step
    bool is_paused = false;  ///< it waits for `retry`, and no callback is pending
    bool failed_once = false;
    std::uint64_t pin = 0;              ///< of the tree that is being fetched
    std::optional<Moment> values_due;   ///< the deadline, set when a search has failed
    std::optional<Moment> secrets_due;  ///< likewise
    std::string fallback_warning;       ///< why it runs without its locked environment
    Ticket ticket;                      ///< guards every callback that refers to this entry
  };

  void run_step(Starting& entry);
  void next_step(Starting& entry);
  void retry_later(Starting& entry, bool is_brief = false);
  /// Returns false if the error is final.
  bool retry_after_error(Starting& entry, const Error& why);
  void retry(const Fence& attempt);

  // A step ends by calling next_step, by pausing or by failing, possibly from a callback. That may
  // destroy the entry, so it must be the step's last action.
  void find_sealed_values(Starting& entry);
  void find_stored_values(Starting& entry);
  void find_account(Starting& entry);
  void find_inputs(Starting& entry);
  void find_arguments(Starting& entry);
  void find_tools(Starting& entry);
  void activate_tools(Starting& entry);
  void find_locked(Starting& entry);
  void find_python(Starting& entry);
  void activate_python(Starting& entry);
  void find_secrets(Starting& entry);
  void start(Starting& entry);

  void find_values(Starting& entry, bool is_sealed);
  void unpack_arguments(Starting& entry, const ContentId& tree);
  void use_locked(Starting& entry, const LockedEnvironments::Found& found);
  void handle_unbuilt(Starting& entry, const std::string& build_error);
  bool has_unprepared_predecessor(const Fence& attempt) const;
  void resume_awaiting();
  void fail(Starting& entry, const FailedToStart& failed, bool everywhere = false);
  void retry_or_fail(Starting& entry, const std::string& what, const Error& why);
  void fail_on_input(Starting& entry, const std::string& what, const Error& why);
  /// The attempts wait in the queue, without resources and without using a retry.
  void give_back(const Starting& entry, const std::string& reason);
  std::map<Fence, Starting>::iterator starting_with(const Fence& attempt);
  void cancel_unwanted_inputs(JobId job);

  Dependencies deps_;
  std::optional<Pool> account_threads_;  ///< a hung user directory must not occupy the peer's pool
  std::optional<Strand> accounts_;       ///< a new owner's account is created once
  std::map<Fence, Starting> starting_;   ///< by `order.fence`
  std::set<Fence> awaiting_turn_;        ///< prepared, but behind another job of their slot
  posix::Timer resumption_;
  std::optional<Strand> unpacking_;
  LockedEnvironments locked_{deps_.local, deps_.pool, deps_.replicated};
  RetryQueue retries_{deps_.local.loop, [this](const Fence& attempt) { retry(attempt); }};
  Ticket ticket_;
};

}  // namespace gpl::peer
