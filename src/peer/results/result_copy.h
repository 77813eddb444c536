#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <vector>

#include "gpl/core/attempt.h"
#include "gpl/core/id.h"
#include "gpl/core/result.h"
#include "gpl/wire/client_message.h"
#include "peer/base/disk_reserve.h"
#include "peer/base/pool.h"
#include "peer/results/result_download.h"
#include "peer/results/result_eviction.h"
#include "peer/results/result_store.h"

namespace gpl::peer {

/// Copies output files of some attempts from one of their holders to this peer. Each copy gets
/// the attempt's whole manifest, so that it can name the other files if the worker is lost. The
/// object lives on the loop's thread. Destroying it cancels the work and deletes unfinished copies.
class ResultCopy {
 public:
  struct Dependencies {
    ResultDownload::Dependencies download;
    ResultStore& results;
    const DiskReserve& disk;
  };
  enum class Kind : std::uint8_t {
    /// The declared files, and then the smallest others, within the disk budget for copies.
    /// Attempts for which the source lacks a declared file are skipped, and are no error.
    first,
    /// All files that the source still has, within the same budget.
    all,
    /// All files that the worker has, as long as the disk has room. They become the originals.
    adoption,
  };
  struct Origin {
    JobId job;
    PeerId worker;
    PeerId source;  ///< the worker, or the holder of a copy
  };
  /// Code::busy: the source did not respond. Code::too_large: some do not fit on the disk.
  using Done = std::function<void(Status)>;

  /// Starts at once. `done` is called once, later, and may destroy the object.
  ResultCopy(Dependencies dependencies, Kind kind, const Origin& origin, std::set<Fence> attempts,
             Done done);
  ~ResultCopy();
  ResultCopy(const ResultCopy&) = delete;
  ResultCopy& operator=(const ResultCopy&) = delete;

 private:
  void take(Result<wire::Answer> response);
  std::map<Fence, AttemptResults> group_by_attempt(const wire::Results& last_page);
  bool has_already(const wire::ResultFile& file) const;
  bool needs_download(const AttemptResults& copy, std::size_t file) const;
  bool has_lost_kept_files(const Fence& attempt);
  bool has_room(std::uint64_t bytes) const;
  void plan(const wire::Results& last_page);
  void add_small_files(std::uint64_t planned_bytes);
  void download();
  void seal(const transfer::Failures& failures);
  void finish(const Status& status);

  Dependencies deps_;
  Kind kind_;
  JobId job_;
  PeerId worker_;
  PeerId source_;
  std::set<Fence> attempts_;
  Done done_;
  FarSessions::Number listing_ = 0;
  std::vector<wire::ResultFile> listed_;
  std::uint64_t listed_bytes_ = 0;
  std::vector<AttemptResults> copies_;
  std::map<Fence, std::set<std::size_t>> kept_;  ///< the files that an existing copy provides
  std::map<Fence, std::vector<std::size_t>> optional_;  ///< undeclared, and at the source
  std::set<Fence> unfinished_;                   ///< may have a directory, and are not in the store
  Status status_ = success();
  std::optional<ResultDownload> download_;
  Ticket ticket_;
};

}  // namespace gpl::peer
