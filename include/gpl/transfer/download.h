#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "gpl/core/id.h"
#include "gpl/core/result.h"
#include "gpl/core/time.h"
#include "gpl/posix/loop.h"
#include "gpl/transfer/download_target.h"
#include "gpl/transfer/fetch_scheduler.h"
#include "gpl/wire/client_message.h"

namespace gpl::transfer {

/// Downloads output files from the peers that hold them, for a client or for another peer.
///
/// A chunk that one holder cannot send is requested from the next. The object lives on the loop's
/// thread. Destroying it cancels the download, and no callback is called afterwards.
class Download {
 public:
  using Task = FetchScheduler::Task;
  using Response = FetchScheduler::Response;

  struct Dependencies {
    posix::Loop& loop;
    /// Sends a request to the holder that it names, and calls back once, later, on the loop.
    std::function<void(wire::FetchChunks, Response)> request;
    /// Runs `work` on another thread, and then `done` on the loop.
    std::function<void(Task work, Task done)> offload;
    /// Reports a recently written file, and the bytes done and needed. May be empty.
    std::function<void(const std::string&, std::uint64_t, std::uint64_t)> progress = {};
    /// How long a holder may fail to respond before the files that only it has are given up.
    Duration holder_timeout = seconds(60);
  };

  /// Starts at once. `done` is called once, later, and may destroy the download.
  Download(Dependencies dependencies, JobId job, Files files,
           std::shared_ptr<DownloadTarget> target, std::function<void(Failures)> done);

  Download(const Download&) = delete;
  Download& operator=(const Download&) = delete;

  /// The only request that a download of these files makes, if it is likely to need just one.
  static std::optional<wire::FetchChunks> sole_request(JobId job, const Files& files);

 private:
  struct Wanted {
    FileChunk chunk;
    std::vector<PeerId> lacking = {};  ///< holders that have no intact copy of it
  };
  struct Batch {
    PeerId holder;
    bool verify = false;
    std::vector<Wanted> chunks;
  };
  struct Holder {
    std::deque<Wanted> queue;
    std::optional<Moment> failing_since;
    std::optional<Error> given_up;
    posix::Timer pause;
  };

  template <class Work, class Done>
  void offload(Work work, Done done);

  void assign(Wanted wanted);
  void request_more();
  std::optional<BundleOrder> next_order();
  Batch next_batch(PeerId peer, Holder& holder);
  void holder_failed(Batch batch, const Error& error);
  void fetched(Batch batch, const FetchedBundle& result);
  void finish();

  Dependencies dependencies_;
  JobId job_;
  std::shared_ptr<const Files> files_;
  std::shared_ptr<DownloadTarget> target_;
  std::function<void(Failures)> done_;
  Failures failures_;
  std::map<PeerId, Holder> holders_;
  PeerId last_asked_;
  std::deque<Batch> to_verify_;  ///< they arrived damaged, and are requested again
  std::uint64_t done_bytes_ = 0;
  std::uint64_t needed_bytes_ = 0;
  FetchScheduler scheduler_;
  std::shared_ptr<char> alive_ = std::make_shared<char>();
};

}  // namespace gpl::transfer
