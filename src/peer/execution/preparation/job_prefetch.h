#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <vector>

#include "peer/execution/job_inputs.h"
#include "peer/execution/job_pythons.h"
#include "peer/storage/storage.h"

namespace gpl::peer {

/// Fetches and unpacks the files and environments of one queued job in the background. It only
/// fills the caches in which an attempt looks anyway. The object lives on the loop's thread.
/// Destroying it cancels the work and unpins the files.
class JobPrefetch {
 public:
  struct Dependencies {
    const LocalPeer& local;
    ReplicatedState& replicated;
    Storage& storage;
    JobInputs& inputs;
    JobPythons& pythons;
    bool allows_overlays = false;
  };

  /// `done` is called once, possibly from here, and must not destroy the object.
  JobPrefetch(const Dependencies& deps, const JobRecord& job, const PeerView& self,
              std::function<void(const Status&)> done);
  ~JobPrefetch() {
    deps_.storage.pulls().release(pin_);
    deps_.storage.data().release_prefetched(pin_);
  }
  JobPrefetch(const JobPrefetch&) = delete;
  JobPrefetch& operator=(const JobPrefetch&) = delete;

 private:
  void add_inputs();
  void unpack_environments();
  void unpack_tree();

  Dependencies deps_;
  JobId id_;
  std::shared_ptr<const JobDescription> job_;
  std::function<void(const Status&)> done_;
  Staging::Overlay overlay_;
  std::uint64_t pin_ = deps_.storage.pulls().background_pin();
  ContentId tree_;                     ///< that an attempt will stage
  std::vector<DataSet> environments_;  ///< still to be unpacked
  std::unique_ptr<InputResolution> inputs_;
  Ticket ticket_;
};

}  // namespace gpl::peer
