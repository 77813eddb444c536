#include "peer/results/task_metrics.h"

#include <algorithm>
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

namespace gpl::peer {
namespace {

bool is_checkpoint_file(const wire::ResultFile& file) {
  return *file.stored && file.stored->value().is_from_checkpoint;
}

/// Reads a checkpoint's file from the chunk store, which verifies it.
wire::TaskMetrics read_saved_metrics(const artifact::ChunkStore& store, views::MetricsSource source,
                                     const std::string& hash, std::uint32_t points) {
  const auto read_chunk = [&](std::uint64_t index) -> Result<std::string> {
    const auto read = store.chunk(artifact::chunk_id_at(hash, index).value_or(artifact::Digest()));
    if (!read.ok()) return Error{Code::io, "its checkpoint is damaged, or has just been replaced"};
    return std::string(read.value().chunk.bytes());
  };
  return views::read_chunked_metrics(std::move(source), read_chunk, points);
}

/// Reads the metrics of one request, on the pool.
struct MetricsBatch {
  const artifact::ChunkStore& store;
  wire::AskTasks request;
  wire::Results listing;
  std::map<Fence, std::string> directories = {};
  JobLayout layout = {};

  wire::TaskReport operator()() {
    wire::TaskReport report;
    const std::vector<wire::ResultFile> files = reduce_listing();
    for (const wire::ResultFile& file : files) {
      report.rows.push_back({.attempt = file.attempt, .metrics = read(file, files.size())});
      report.rows.back().metrics.mtime_ns = file.mtime_ns;
    }
    report.listing = std::move(listing);
    return report;
  }

  /// Keeps enough matches of each attempt to show an ambiguity, and one other file, which shows
  /// that the attempt is stored. Returns each task's newest match that this peer has, and the other
  /// event files of that attempt.
  std::vector<wire::ResultFile> reduce_listing() {
    const auto rank = [](const wire::ResultFile& file) {
      return std::tuple(file.attempt, !is_checkpoint_file(file), file.mtime_ns);
    };
    const artifact::PathPatterns pattern({request.metrics});
    std::map<std::tuple<Fence, bool, std::size_t>, std::size_t> counts;
    std::map<TaskId, wire::ResultFile> newest;
    std::vector<wire::ResultFile> selected;
    for (wire::ResultFile& file : std::exchange(listing.files, {})) {
      const bool matches = !file.is_folder && !*file.is_removed && pattern.matches(file.path);
      const bool is_event = views::is_event_file(file.path);
      const std::size_t limit = !matches ? 1 : is_event ? views::max_event_files + 1 : 2;
      if (!request.tasks.contains(file.task) ||
          ++counts[{file.attempt, is_checkpoint_file(file), limit}] > limit)
        continue;
      if (matches && (!*file.stored || !file.stored->value().holders.empty())) {
        wire::ResultFile& kept = newest.try_emplace(file.task, file).first->second;
        if (rank(kept) < rank(file)) kept = file;
        if (is_event) selected.push_back(file);
      }
      if (!matches && *file.stored) (*file.stored)->content.clear();
      listing.files.push_back(std::move(file));
    }
    std::erase_if(selected, [&](const wire::ResultFile& file) {
      return file.attempt != newest.at(file.task).attempt;
    });
    for (auto& [task, file] : newest)
      if (!views::is_event_file(file.path)) selected.push_back(std::move(file));
    return selected;
  }

  wire::TaskMetrics read(const wire::ResultFile& file, std::size_t file_count) const {
    if (file.is_link)
      return {.path = file.path, .problem = file.path + " is a symbolic link. Name its target"};
    const views::MetricsSource source{
        .path = file.path,
        .size_bytes = file.size_bytes,
        .is_growing = !has_task(request.succeeded, file.task),
        .max_parsed_bytes = views::max_parsed_metrics_bytes / file_count + 1};
    const std::string hash = *file.stored ? file.stored->value().content : "";
    if (is_checkpoint_file(file)) return read_saved_metrics(store, source, hash, request.points);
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
    return views::read_metrics_file(opened.get(), source, hash, request.points);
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
  if (const JobRecord* job = sources.replicated.known_job(batch.request.job))
    batch.layout = layout_of(job->description->spec);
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

wire::TaskMetrics take_readings(const MetricReadings& readings,
                                const std::vector<const wire::ResultFile*>& files,
                                bool has_points) {
  if (files.size() == 1) return take_reading(readings, *files[0]);
  std::vector<std::string> paths(files.size());
  std::ranges::transform(files, paths.begin(), &wire::ResultFile::path);
  if (std::string problem = views::find_metrics_ambiguity(paths); !problem.empty())
    return {.problem = std::move(problem)};
  std::vector<wire::TaskMetrics> parts;
  parts.reserve(files.size());
  for (const wire::ResultFile* file : files) parts.push_back(take_reading(readings, *file));
  return views::merge_event_files(std::move(parts), has_points);
}

}  // namespace

void read_own_metrics(const LooseFileSources& sources, ResultReader& reader,
                      const wire::AskTasks& request, const Ticket& guard,
                      const std::function<void(Result<wire::TaskReport>)>& done) {
  const auto list_stored = [&sources, &reader, request, &guard,
                            done](const Result<std::vector<wire::ResultFile>>& running) {
    if (!running.ok()) return done(running.error());
    reader.list(
        request.job, request.tasks, guard,
        [&sources, request, &guard, done, files = running.value()](wire::Results listing) {
          std::ranges::copy(files, std::back_inserter(listing.files));
          start_metrics_batch(sources, {sources.store, request, std::move(listing)}, guard, done);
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
  ResultListings listings;
  MetricReadings readings;
  for (auto& [peer, report] : reports) {
    if (report.listing) listings.emplace(peer, std::move(*report.listing));
    for (wire::TaskRow& row : report.rows) readings.emplace(row.attempt, &row.metrics);
  }
  const wire::Results merged = merge_results(query, listings).results;

  const artifact::PathPatterns patterns({request.metrics});
  std::map<TaskId, std::vector<const wire::ResultFile*>> matches;
  for (const wire::ResultFile& file : merged.files) {
    if (file.is_folder || !rows.contains(file.task) || !patterns.matches(file.path)) continue;
    std::vector<const wire::ResultFile*>& newest = matches[file.task];
    if (!newest.empty() && newest.front()->attempt < file.attempt) newest.clear();
    if (newest.empty() || newest.front()->attempt == file.attempt) newest.push_back(&file);
  }
  std::set<TaskId> current;
  for (const auto& [task, files] : matches) {
    wire::TaskRow& row = rows.at(task);
    row.metrics = take_readings(readings, files, request.points > 0);
    if (files[0]->attempt == row.attempt && !is_checkpoint_file(*files[0])) current.insert(task);
  }
  for (const wire::MissingFiles& missing : *merged.missing)
    for (auto& [task, row] : rows)
      if (row.metrics.problem.empty() && (missing.tasks.empty() || has_task(missing.tasks, task)) &&
          (!current.contains(task) || missing.cause == wire::MissingFiles::Cause::unverified))
        row.metrics.problem = missing.message;
}

}  // namespace gpl::peer
