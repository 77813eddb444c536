#include "client/downloads/known_files.h"

#include <algorithm>
#include <map>
#include <memory>
#include <optional>
#include <ranges>
#include <string>

#include "gpl/artifact/file_hashes.h"
#include "gpl/client/delivered_files.h"
#include "gpl/client/fetch.h"

namespace gpl::client {
namespace {

/// A download may go to any directory, so files are matched by their last name.
class SourceContents {
 public:
  SourceContents(Session& session, JobId job) : session_(session), job_(job) {}

  bool contains(const std::string& directory, const artifact::Entry& local) {
    if (!contents_) load();
    const auto [first, last] = contents_->equal_range(
        key(local.path, local.type == artifact::EntryType::symlink, local.size_bytes));
    if (first == last) return false;
    const auto hash = artifact::hash_files(directory, {local});
    return hash.ok() &&
           std::ranges::contains(std::ranges::subrange(first, last) | std::views::values,
                                 hash.value().front());
  }

 private:
  static std::string key(const std::string& path, bool is_link, std::uint64_t size_bytes) {
    return path.substr(path.rfind('/') + 1) + "/" + (is_link ? "" : std::to_string(size_bytes));
  }

  void load() {
    contents_.emplace();
    const Result<JobFiles> source =
        JobFiles::ask(session_, {.job = job_, .task = std::nullopt, .source = true});
    if (!source.ok()) return;
    for (const wire::ResultFile& file : source.value().listed())
      if (const std::optional<wire::StoredFile>& stored = *file.stored)
        contents_->emplace(key(file.path, file.is_link, file.size_bytes), stored->content);
  }

  Session& session_;
  JobId job_;
  std::optional<std::multimap<std::string, std::string>> contents_;
};

}  // namespace

IsKnown known_to_job(Session& session, JobId job) {
  return [delivered = std::make_shared<DeliveredFiles>(),
          source = std::make_shared<SourceContents>(session, job)](const std::string& directory,
                                                                   const artifact::Entry& local) {
    return delivered->contains(local) || source->contains(directory, local);
  };
}

IsKnown known_to_local_run(JobId run) {
  return [run, delivered = std::make_shared<DeliveredFiles>()](const std::string& /*directory*/,
                                                               const artifact::Entry& local) {
    return delivered->contains(local) || delivered->was_received(run, local);
  };
}

}  // namespace gpl::client
