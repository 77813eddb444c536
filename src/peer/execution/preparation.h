#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <utility>
#include <vector>

#include "gpl/artifact/unpacked_trees.h"
#include "gpl/core/attempt.h"
#include "gpl/core/result.h"
#include "gpl/core/worker.h"
#include "gpl/posix/loop.h"
#include "gpl/wire/keeper_message.h"
#include "peer/base/disk_reserve.h"
#include "peer/base/local_peer.h"
#include "peer/base/pool.h"
#include "peer/cluster/links/far_sessions.h"
#include "peer/cluster/links/mesh.h"
#include "peer/cluster/replicated_state.h"
#include "peer/execution/gang_keys.h"
#include "peer/execution/job_inputs.h"
#include "peer/execution/job_pythons.h"
#include "peer/execution/keeper_link.h"
#include "peer/execution/lender.h"
#include "peer/execution/neighbours.h"
#include "peer/execution/output/output_feed.h"
#include "peer/execution/services/service_addresses.h"
#include "peer/storage/data_sets.h"
#include "peer/storage/input_eviction.h"
#include "peer/storage/job_secrets.h"
#include "peer/storage/job_trees.h"
#include "peer/storage/staging.h"
#include "peer/storage/tree_pulls.h"

namespace gpl::peer {

/// Fetches an attempt's inputs, Python environment and secrets, from this peer or from others,
/// before the keeper starts the attempt. Its files are staged when the keeper requests them.
class Preparation {
 public:
  struct Dependencies {
    const LocalPeer& local;
    Pool& pool;
    DiskReserve& disk;
    ReplicatedState& replicated;
    const Mesh& mesh;
    FarSessions& far;
    artifact::UnpackedTrees& unpacked;
    Staging& staging;
    const JobSecrets& secrets;
    TreePulls& pulls;
    JobTrees& trees;
    DataSets& data;
    InputEviction& eviction;
    KeeperLink& keeper;
    OutputWatch& watch;
    Neighbours& neighbours;
    Lender& lender;
    JobPythons& pythons;
    JobInputs& inputs;
    ServiceAddresses& service_addresses;
    /// Called for an attempt that fails before it reaches the keeper. `everywhere`: no other peer
    /// could start it either.
    std::function<void(const Fence&, Outcome, bool everywhere)> failed;
    ResourceLimits limits = {};  ///< the memory limit comes from each job
    bool isolates_jobs = false;
  };

  /// `overlays`: the owner allows them.
  Preparation(Dependencies deps, bool overlays) : deps_(std::move(deps)), overlays_(overlays) {}

  void begin(TasksOrder order);
  /// Nothing that was begun is started: the worker knows it no more, and could not stop it.
  void keeper_lost();
  /// Attempts that come one after the other use the same files: the keeper knows what it has.
  void bring_files(const wire::from_keeper::NeedsFiles& needs);
  /// A large tree is not brought and copied for nothing. False: it is with the keeper.
  bool stop(const Fence& attempt);
  /// Returns the attempts whose data is out of reach to the queue. Call it every few seconds.
  void give_back_stranded();

 private:
  struct Starting {
    AttemptOrder order;
    std::vector<Fence> attempts;             ///< that are to be started by it, and were not stopped
    std::optional<Moment> secrets_due;       ///< they were not found yet
    std::optional<std::string> remark = {};  ///< nothing: its Python is not found yet
    bool is_activated = false;
    bool has_arguments = false;
    std::uint64_t pin = 0;     ///< that they come under
    Submitter submitter = {};  ///< of a function
    bool failed_once = false;
    std::optional<Isolation> isolation = {};
    bool has_tree = false;  ///< the order names the composed one
  };
  struct Bringing {
    JobId job;
    ContentId tree;
    std::optional<std::uint64_t> pin;  ///< that it comes under
    bool can_overlay = false;
    bool failed_once = false;
    std::string checkpoint = {};  ///< its folder
  };

  /// Calls `next` with the attempt's entry in `all` if it is still there, when something is done.
  template <class Entry, class F>
  static auto then(std::map<Fence, Entry>& all, const Fence& attempt, F&& next);

  std::map<Fence, Starting>::iterator starting_with(const Fence& attempt);
  void fail(const Fence& attempt, const FailedToStart& failed, bool everywhere = false);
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
  std::string unreachable_data(JobId id, TaskId task) const;
  void find_python(const Fence& attempt, Starting& starting);
  void activate_python(const Fence& attempt, Starting& starting);
  void find_secrets(const Fence& attempt, Starting& starting);
  /// Returns true once rootless podman is ready for a job.
  bool prepare_podman();
  void start(const Fence& attempt, std::vector<wire::Secret> secrets);
  void bring(const Fence& attempt, Bringing& bringing);
  void add_inputs(const Fence& attempt, const Bringing& bringing, bool is_short);
  void cancel_unwanted_inputs(JobId job);
  void stage(const Fence& attempt, const Bringing& bringing, bool is_short);
  /// What fails then goes back into the queue, for another machine or for later.
  bool is_disk_full_for_long() const;
  /// For a while where the disk is full: that is not the job's fault, and may be over by itself.
  bool tries_again(const Fence& attempt, const Error& why, bool& failed_once);
  void fail_to_bring(const Fence& attempt, Bringing& bringing, const Error& why);
  void put_off(const Fence& attempt, bool briefly = false);

  Dependencies deps_;
  bool overlays_;
  GangKeys gang_keys_{deps_.mesh, deps_.far};
  std::map<Fence, Starting> starting_;  ///< by what was the first of its attempts
  std::map<Fence, Bringing> bringing_;
  std::set<Fence> put_off_;
  std::optional<Strand> unpacking_;
  posix::Timer again_;
  Moment podman_ready_until_;
  Strand podman_start_{deps_.pool};
};

}  // namespace gpl::peer
