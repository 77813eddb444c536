#pragma once

#include <map>
#include <set>
#include <string>
#include <vector>

#include "peer/execution/checkpoint_snapshot.h"
#include "peer/storage/staged_files.h"

namespace gpl::peer {

/// Decides whether a job is in the middle of a save, for one snapshot. A *log* is a file whose
/// saved version is a prefix of it, and is never waited for. Paths are stored ones. All methods
/// block.
class CheckpointWriters {
 public:
  CheckpointWriters(const CheckpointOrder& order, const std::string& work,
                    const StagedFiles& staged, const artifact::Manifest& before)
      : order_(order), work_(work), staged_(staged), before_(before) {}

  /// Before the files are read.
  bool is_saving(const std::vector<artifact::Entry>& files);
  /// Afterwards: whether the job has done more than append meanwhile.
  bool has_interfered(const std::vector<artifact::Entry>& before,
                      const std::vector<artifact::Entry>& after, const artifact::Manifest& taken);
  /// Compares only the first and the last chunk of the saved version, unless `is_thorough`.
  bool is_log(const std::string& path, bool is_thorough = false) const;
  std::set<std::string> find_logs(const std::vector<artifact::Entry>& files) const;
  bool has_grown(const std::string& path) const;
  /// New files that are still open, and are left to the next checkpoint.
  const std::set<std::string>& postponed() const { return postponed_; }
  /// The files that were open or growing.
  const std::set<std::string>& written() const { return written_; }

 private:
  const artifact::TreeEntry* saved_version(const std::string& path) const;
  std::string real_path(const std::string& path) const;
  void wait_for(const std::string& path, std::uint64_t size_bytes);
  bool awaits_survival();
  bool may_be_between_files(const std::vector<artifact::Entry>& files);

  const CheckpointOrder& order_;
  const std::string& work_;
  const StagedFiles& staged_;
  const artifact::Manifest& before_;
  std::set<std::string> written_;
  std::set<std::string> postponed_;
  std::set<std::string> awaited_;
  bool is_disturbed_ = false;
};

}  // namespace gpl::peer
