#pragma once

#include <atomic>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "gpl/artifact/unpacked_trees.h"
#include "gpl/attempt/isolation.h"
#include "gpl/core/held_attempts.h"
#include "gpl/probe/conda_environment.h"
#include "peer/base/local_peer.h"
#include "peer/base/pool.h"
#include "peer/cluster/replicated_state.h"
#include "peer/execution/lender.h"
#include "peer/storage/job_trees.h"
#include "peer/storage/tree_pulls.h"

namespace gpl::peer {

/// Where on this machine a job's own Python environment is: in a folder that has the same packages,
/// or unpacked from its tree, under an interpreter of its minor version.
class JobPythons {
 public:
  struct Dependencies {
    const LocalPeer& local;
    Pool& pool;
    ReplicatedState& replicated;
    artifact::UnpackedTrees& unpacked;
    TreePulls& pulls;
    JobTrees& trees;
    Lender& lender;
    std::vector<std::string> forward_env;  ///< of the configuration
  };

  struct Found {
    std::string root;
    std::string remark = {};   ///< a line that its submitter must see; "": none
    bool is_unpacked = false;  ///< from the job's own tree
  };
  using Told = std::function<void(const Result<Found>&)>;

  explicit JobPythons(Dependencies deps) : deps_(std::move(deps)) {}
  ~JobPythons() { *ends_ = true; }

  /// Finds the environment of a job that requires Python. Its tasks share one search, and their
  /// callbacks run in order. For a function call that closely follows an equal one, the callback
  /// may run at once. For `again`, see JobTrees::bring.
  void find(const AttemptOrder& order, bool again, Told told);
  /// Requires that the tree is stored. Code::busy: it is being unpacked already.
  /// Dropping the ticket interrupts the work.
  void unpack(const Ticket& ticket, const JobPython& python, const ContentId& tree,
              const Told& told);
  /// Requires that the tree is stored. Callbacks run in the order of the calls.
  void unpack_tools(const ToolEnvironment& tools, const ContentId& tree, Told told);

  using Activated = std::function<void(const probe::Activation&)>;
  /// Runs probe::activate_conda off the loop, in the order of the calls. For an environment that is
  /// not conda's, calls `activated` at once. A function call may overtake in the same way.
  void activate(std::string root, std::string extra_script,
                const std::optional<Isolation>& isolation, bool is_call, Activated activated);
  /// Whether this machine offers the environment to all jobs.
  bool is_offered(const std::string& root) const;
  /// Nobody waits for that job's any more.
  void give_up(JobId job);
  using Read = std::function<void(const std::optional<PythonEnvironment>&)>;
  /// Tells the environment in that folder, if there is one.
  void read(const std::string& folder, Read told);

 private:
  /// The result of a search for a function call, which equal calls share for a moment.
  struct RecentSearch {
    JobPython python;
    std::string offered;  ///< the environment of the allocation
    ContentId tree;
    Moment at;
    Found found = {};
  };
  struct Search {
    std::vector<Told> waiters;
    std::optional<RecentSearch> to_share;
    std::uint64_t pin = 0;  ///< that its tree comes under
    Ticket ticket;
  };
  struct Reading {
    std::string folder;
    Moment at;
    attempt::PythonReading python = {};
  };
  struct LastActivation {
    std::string root;
    std::string script;
    std::string stamp;  ///< probe::activation_stamp
    probe::Activation activation;
    Instant at;
    std::optional<JobAccount> account;
  };
  struct ActivationBatch {
    std::string root;
    std::string script;
    std::optional<Isolation> isolation;
    std::vector<Activated> waiters;

    bool is_for(const std::string& other_root, const std::string& other_script,
                const std::optional<Isolation>& other_isolation) const {
      return root == other_root && script == other_script && isolation == other_isolation;
    }
  };
  struct RecentActivation {
    ActivationBatch request;  ///< without waiters
    Moment at;
    probe::Activation activation = {};
  };
  void activate_batch();
  void start_reading(const std::string& folder);
  /// With `unpacked`, the job only needs its pin of the tree.
  void bring(JobId job, bool again, const std::optional<Found>& unpacked = {});
  void tell(JobId job, const Result<Found>& found);

  Dependencies deps_;
  std::map<JobId, Search> searches_;
  std::optional<RecentSearch> recent_search_;
  std::optional<RecentActivation> recent_activation_;
  Reading last_read_;
  std::map<std::string, std::vector<Read>> waiting_reads_;  ///< has each folder that is being read
  /// Only the work of `activating_` uses it.
  std::shared_ptr<LastActivation> last_activation_ = std::make_shared<LastActivation>();
  std::optional<ActivationBatch> batch_;  ///< the latest equal requests of this turn
  std::optional<Strand> activating_;
  std::optional<Strand> unpacking_tools_;
  std::shared_ptr<std::atomic<bool>> ends_ = std::make_shared<std::atomic<bool>>(false);
  Ticket ticket_;
};

}  // namespace gpl::peer
