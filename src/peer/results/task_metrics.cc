#include "peer/results/task_metrics.h"

#include <sys/stat.h>

#include <algorithm>
#include <format>
#include <iterator>
#include <set>
#include <tuple>
#include <utility>

#include "gpl/artifact/file_hashes.h"
#include "gpl/artifact/path_patterns.h"
#include "gpl/attempt/attempt_folder.h"
#include "gpl/attempt/lent_work.h"
#include "gpl/posix/file.h"
#include "gpl/views/metrics_file.h"
#include "peer/results/log_metrics.h"
#include "peer/results/metrics_cache.h"

namespace gpl::peer {
namespace {

bool is_checkpoint_file(const wire::ResultFile& file) {
  return *file.stored && file.stored->value().is_from_checkpoint;
}

using RunFiles = std::vector<const wire::ResultFile*>;

bool matches_metrics(const artifact::PathPatterns& pattern, const wire::ResultFile& file) {
  const std::string set_aside = attempt::AttemptFolder::interrupted_directory;
  return !file.is_folder && !*file.is_removed && pattern.matches(file.path) &&
         (!file.path.starts_with(set_aside) || pattern.names_literally(set_aside));
}

/// Sorts a task's matching files by age, and keeps those that count. Earlier attempts do only if
/// the job `resumes`. Returns the task's problem, or "".
std::string select_run_files(RunFiles& files, bool resumes) {
  if (files.size() == 1) return "";
  std::ranges::sort(files, {}, [](const wire::ResultFile* file) {
    return std::tuple(file->attempt, file->mtime_ns, file->path.size(),
                      std::string_view(file->path));
  });
  const auto find_ambiguity = [&] {
    std::vector<std::string> paths(files.size());
    std::ranges::transform(files, paths.begin(), &wire::ResultFile::path);
    return views::find_metrics_ambiguity(paths);
  };
  if (!resumes || !find_ambiguity().empty())
    files.erase(files.begin(),
                std::ranges::find(files, files.back()->attempt, &wire::ResultFile::attempt));
  std::string problem = find_ambiguity();
  // Each state of Hugging Face's Trainer has the whole history.
  std::map<std::string, const wire::ResultFile*> states;
  const auto is_state = [](const auto* file) { return file->path.ends_with("trainer_state.json"); };
  for (const wire::ResultFile* file : files)
    if (is_state(file)) states[views::series_path(file->path)] = file;
  std::erase_if(files, [&](const wire::ResultFile* file) {
    return is_state(file) && states.at(views::series_path(file->path)) != file;
  });
  return problem;
}

/// Reads a checkpoint's file from the chunk store, which verifies it.
wire::TaskMetrics read_saved_metrics(const artifact::ChunkStore& store, views::MetricsSource source,
                                     const std::string& hash) {
  const auto read_chunk = [&](std::uint64_t index) -> Result<std::string> {
    const auto read = store.chunk(artifact::chunk_id_at(hash, index).value_or(artifact::Digest()));
    if (!read.ok()) return Error{Code::io, "its checkpoint is damaged, or has just been replaced"};
    return std::string(read.value().chunk.bytes());
  };
  return views::read_chunked_metrics(std::move(source), read_chunk);
}

/// Reads the metrics of one request, on the pool.
struct MetricsBatch {
  const artifact::ChunkStore& store;
  wire::AskTasks request;
  wire::Results listing;
  std::map<Fence, std::string> directories = {};
  JobLayout layout = {};
  bool resumes = false;
  MetricsBudget budget = {};

  wire::TaskReport operator()() {
    wire::TaskReport report;
    std::map<TaskId, RunFiles> runs = reduce_listing();
    for (auto& [task, files] : runs) {
      if (!select_run_files(files, resumes).empty()) continue;
      std::vector<wire::TaskMetrics> readings =
          read_once(key_of(files), budget, [&] { return read_run(files, runs.size()); });
      for (std::size_t i = 0; i < files.size(); ++i) {
        readings[i].mtime_ns = files[i]->mtime_ns;
        report.rows.push_back({.attempt = files[i]->attempt, .metrics = std::move(readings[i])});
      }
    }
    report.listing = std::move(listing);
    return report;
  }

  /// Keeps the matches of each attempt, and one other file, which shows that the attempt is stored.
  /// Returns the newest version that this peer has of each match.
  std::map<TaskId, RunFiles> reduce_listing() {
    const artifact::PathPatterns pattern({request.metrics});
    std::map<std::tuple<Fence, bool, bool>, std::size_t> counts;
    std::map<std::pair<TaskId, std::string>, std::size_t> newest;
    const auto rank = [](const wire::ResultFile& file) {
      return std::tuple(file.attempt, !is_checkpoint_file(file), file.mtime_ns);
    };
    for (wire::ResultFile& file : std::exchange(listing.files, {})) {
      const bool matches = request.tasks.contains(file.task) && matches_metrics(pattern, file);
      if (!request.tasks.contains(file.task) ||
          counts[{file.attempt, is_checkpoint_file(file), matches}]++ >
              (matches ? views::max_metrics_files : 0))
        continue;
      if (matches && (!*file.stored || !file.stored->value().holders.empty())) {
        const auto [at, is_new] = newest.try_emplace({file.task, file.path}, listing.files.size());
        if (!is_new && rank(listing.files[at->second]) < rank(file))
          at->second = listing.files.size();
      }
      if (!matches && *file.stored) (*file.stored)->content.clear();
      listing.files.push_back(std::move(file));
    }
    std::map<TaskId, RunFiles> runs;
    for (const auto& [key, position] : newest) runs[key.first].push_back(&listing.files[position]);
    return runs;
  }

  /// Returns "" while a file may change. The ctime reveals later damage.
  std::string key_of(const RunFiles& files) const {
    std::string key =
        std::format("{} {}", request.points, has_task(request.succeeded, files[0]->task));
    for (const wire::ResultFile* file : files) {
      if (!*file->stored) return "";
      struct stat status = {};
      const std::string path = directories.at(file->attempt) + "/files/" + file->path;
      key += std::format(" {} {} {}",
                         ::lstat(path.c_str(), &status) == 0 ? posix::ctime_ns(status) : 0,
                         file->path, file->stored->value().content);
    }
    return key;
  }

  std::vector<wire::TaskMetrics> read_run(const RunFiles& files, std::size_t run_count) const {
    std::vector<wire::TaskMetrics> readings(files.size());
    std::set<std::string> later;
    for (std::size_t i = files.size(); i-- > 0;) {
      const bool was_resumed = !later.insert(views::series_path(files[i]->path)).second;
      readings[i] = read(*files[i],
                         {.path = files[i]->path,
                          .size_bytes = files[i]->size_bytes,
                          .is_growing = was_resumed || !has_task(request.succeeded, files[i]->task),
                          .max_parsed_bytes = budget.max_bytes(run_count * files.size()),
                          .needs_curves = request.points > 0});
    }
    views::trim_metrics(readings, request.points);
    return readings;
  }

  wire::TaskMetrics read(const wire::ResultFile& file, const views::MetricsSource& source) const {
    if (file.is_link)
      return {.path = file.path, .problem = file.path + " is a symbolic link. Name its target"};
    const std::string hash = *file.stored ? file.stored->value().content : "";
    if (is_checkpoint_file(file)) return read_saved_metrics(store, source, hash);
    const Result<posix::Fd> directory = posix::open_folder(directories.at(file.attempt));
    posix::Fd opened;
    // Collection moves a file from the first place to the second.
    if (directory.ok() && !*file.stored)
      opened = attempt::read_work(directories.at(file.attempt), [&](const std::string& work) {
        return artifact::open_own_file(
            AT_FDCWD, work + "/" + placed_path(layout.directory, file.path).value_or(""));
      });
    if (directory.ok() && !opened.valid())
      opened = artifact::open_own_file(directory.value().get(), "files/" + file.path);
    return views::read_metrics_file(opened.get(), source, hash);
  }
};

void start_metrics_batch(const LooseFileSources& sources, MetricsBatch batch, const Ticket& guard,
                         const std::function<void(Result<wire::TaskReport>)>& done) {
  for (const wire::ResultFile& file : batch.listing.files) {
    const auto [at, is_new] = batch.directories.try_emplace(file.attempt);
    if (!is_new) continue;
    const AttemptResults* stored = sources.results.find(batch.request.job, file.attempt);
    at->second = stored != nullptr ? sources.results.directory_of(*stored)
                                   : attempt::AttemptFolder::path_of(
                                         sources.local.attempts_folder(), file.attempt);
  }
  if (const JobRecord* job = sources.replicated.known_job(batch.request.job)) {
    batch.layout = layout_of(job->description->spec);
    batch.resumes = job->description->checkpoint.has_value();
  }
  sources.pool.ask(guard, std::move(batch), done, Pool::Length::lengthy);
}

using MetricReadings = std::multimap<Fence, wire::TaskMetrics*>;

/// Prefers a holder that could read the file, because another one's may be damaged.
wire::TaskMetrics take_reading(const MetricReadings& readings, const wire::ResultFile& file) {
  if (*file.stored && file.stored->value().holders.empty())
    return {.path = file.path, .problem = file.path + " " + file.stored->value().unavailable};
  wire::TaskMetrics* best = nullptr;
  for (auto [at, end] = readings.equal_range(file.attempt); at != end; ++at)
    if (at->second->path == file.path && at->second->mtime_ns == file.mtime_ns &&
        (best == nullptr || !best->problem.empty()))
      best = at->second;
  if (best != nullptr) return std::move(*best);
  return {.path = file.path,
          .problem = file.path + " has conflicting versions. Download it with 'gpl get'"};
}

}  // namespace

void read_own_metrics(const LooseFileSources& sources, ResultReader& reader,
                      const wire::AskTasks& request, const Ticket& guard,
                      const std::function<void(Result<wire::TaskReport>)>& done) {
  if (request.metrics == wire::AskTasks::log_pattern)
    return read_own_log_metrics(sources, request, guard, done);
  const auto list_stored = [&sources, &reader, request, &guard,
                            done](const Result<std::vector<wire::ResultFile>>& running) {
    if (!running.ok()) return done(running.error());
    reader.list(request.job, request.tasks, guard,
                [&sources, request, &guard, done, files = running.value()](wire::Results listing) {
                  std::ranges::copy(files, std::back_inserter(listing.files));
                  start_metrics_batch(sources, {sources.store, request, std::move(listing)}, guard,
                                      done);
                });
  };
  // Listing the files of running attempts walks their directories.
  if (std::ranges::any_of(sources.attempts.of(request.job), [&](const Fence& fence) {
        return request.tasks.contains(fence.task) && !sources.attempts.find(fence)->collected;
      }))
    return list_uncollected_files(sources, request.job, guard, list_stored);
  list_stored(std::vector<wire::ResultFile>());
}

void select_metrics(const ResultQuery& query, const wire::AskTasks& request,
                    std::map<PeerId, wire::TaskReport>& reports,
                    std::map<TaskId, wire::TaskRow>& rows) {
  if (request.metrics == wire::AskTasks::log_pattern)
    return select_log_metrics(query.job, request, reports, rows);
  ResultListings listings;
  MetricReadings readings;
  for (auto& [peer, report] : reports) {
    if (report.listing) listings.emplace(peer, std::move(*report.listing));
    for (wire::TaskRow& row : report.rows) readings.emplace(row.attempt, &row.metrics);
  }
  const wire::Results merged = merge_results(query, listings).results;

  const artifact::PathPatterns patterns({request.metrics});
  std::map<TaskId, RunFiles> matches;
  for (const wire::ResultFile& file : merged.files)
    if (rows.contains(file.task) && matches_metrics(patterns, file))
      matches[file.task].push_back(&file);
  std::set<TaskId> current;
  for (auto& [task, files] : matches) {
    wire::TaskRow& row = rows.at(task);
    row.metrics.problem = select_run_files(files, query.job.description->checkpoint.has_value());
    if (!row.metrics.problem.empty()) continue;
    std::vector<wire::TaskMetrics> parts;
    for (const wire::ResultFile* file : files) parts.push_back(take_reading(readings, *file));
    row.metrics = views::join_metrics(std::move(parts), request.points);
    if (files.back()->attempt == row.attempt && !is_checkpoint_file(*files.back()))
      current.insert(task);
  }
  for (const wire::MissingFiles& missing : *merged.missing)
    for (auto& [task, row] : rows)
      if (row.metrics.problem.empty() && (missing.tasks.empty() || has_task(missing.tasks, task)) &&
          (!current.contains(task) || missing.cause == wire::MissingFiles::Cause::unverified))
        row.metrics.problem = missing.message;
}

}  // namespace gpl::peer
