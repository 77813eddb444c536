#include "peer/results/result_reader.h"

#include <fcntl.h>

#include <algorithm>
#include <cerrno>
#include <cstddef>
#include <cstdint>
#include <iterator>
#include <string>
#include <utility>
#include <vector>

#include "gpl/artifact/file_hashes.h"
#include "gpl/core/job_paths.h"
#include "gpl/core/text.h"
#include "gpl/posix/error.h"
#include "gpl/posix/file.h"
#include "peer/results/result_merge.h"
#include "peer/results/tree_files.h"
#include "peer/storage/checkpoint_tree.h"

namespace gpl::peer {
namespace {

std::string absence_reason(FilePresence presence, const std::string& peer) {
  switch (presence) {
    case FilePresence::evicted:
      return "was downloaded before, and then deleted from " + peer + " to free disk space";
    case FilePresence::damaged:
      return "is damaged or missing on " + peer;
    case FilePresence::stored:
    case FilePresence::not_copied:
      break;
  }
  return "";
}

/// Where one requested chunk may be. A checkpoint is tried if the collected file fails.
struct ChunkSource {
  artifact::Digest id;
  std::string directory;  ///< of the collected files; empty if the file is not among them
  std::uint64_t file_bytes = 0;
  ContentId tree;                ///< a checkpoint, or the submitted files
  bool is_saved_output = false;  ///< it is not in the checkpoint directory
  ContentId of_tasks = {};
};

/// Reads the chunks of one request, on the pool.
class BundleReading {
 public:
  BundleReading(const artifact::ChunkStore& store, ContentId tree,
                std::shared_ptr<const artifact::Manifest> manifest)
      : last_tree(std::move(tree)), last_manifest(std::move(manifest)), store_(&store) {}

  Status add(std::uint32_t position, const ChunkSource& source, const wire::ChunkLocation& location,
             bool verify) {
    std::optional<artifact::Chunk> chunk;
    if (!source.directory.empty()) {
      Result<artifact::Chunk> read = read_collected(source, location, verify);
      if (read.ok())
        chunk = std::move(read).value();
      else if (read.error().code == Code::not_found || read.error().code == Code::invalid)
        damaged.push_back(position);
      else
        return std::move(read).error();
    }
    if (!chunk && !source.tree.empty()) chunk = read_from_tree(source, location);
    if (!chunk)
      unreadable_.push_back(position);
    else if (bundle_.has_room_for(*chunk))
      bundle_.add(*chunk);
    else
      return Error{Code::too_large, "the requested chunks do not fit into one bundle"};
    return success();
  }

  void close(bool compress) {
    response = {bundle_.close(compress), std::move(unreadable_)};
    directory_.reset();
  }

  wire::ChunksAre response;
  std::vector<std::uint32_t> damaged;
  ContentId last_tree;
  std::shared_ptr<const artifact::Manifest> last_manifest;

 private:
  Result<artifact::Chunk> read_collected(const ChunkSource& source,
                                         const wire::ChunkLocation& location, bool verify) {
    if (directory_path_ != source.directory) {
      Result<posix::Fd> opened = posix::open_folder(source.directory);
      if (!opened.ok()) return std::move(opened).error();
      directory_ = std::move(opened).value();
      directory_path_ = source.directory;
    }
    const posix::Fd file = artifact::open_own_file(directory_.get(), location.path);
    if (!file.valid()) return posix::io_error("cannot open output file " + location.path);
    std::optional<SharedBytes> bytes =
        artifact::read_chunk_at(file.get(), source.file_bytes, location.index);
    if (!bytes) return Error{Code::invalid, "cannot read output file " + location.path};
    // The receiver verifies every chunk anyway.
    if (!verify) return artifact::Chunk::verified_before(source.id, *std::move(bytes));
    return artifact::Chunk::verified(source.id, *std::move(bytes));
  }

  std::optional<artifact::Chunk> read_from_tree(const ChunkSource& source,
                                                const wire::ChunkLocation& location) {
    if (last_tree != source.tree + source.of_tasks) {
      Result<artifact::Manifest> tree = load_source(*store_, source.tree, source.of_tasks);
      if (!tree.ok()) return std::nullopt;
      last_tree = source.tree + source.of_tasks;
      last_manifest = std::make_shared<const artifact::Manifest>(std::move(tree).value());
    }
    // The store also has the chunks of other users' jobs.
    const artifact::TreeEntry* entry = last_manifest->find(
        source.is_saved_output ? tree_path_of({location.attempt, location.path}) : location.path);
    if (entry == nullptr || location.index >= entry->chunks.size() ||
        entry->chunks[location.index] != source.id)
      return std::nullopt;
    Result<artifact::StoredChunk> stored = store_->chunk(source.id);
    return stored.ok() ? std::optional(std::move(stored).value().chunk) : std::nullopt;
  }

  const artifact::ChunkStore* store_;
  artifact::Bundle bundle_;
  std::vector<std::uint32_t> unreadable_;
  std::string directory_path_;
  posix::Fd directory_;
};

}  // namespace

void ResultReader::list(JobId id, std::optional<TaskRange> tasks, const Ticket& guard,
                        std::function<void(wire::Results)> done) {
  const PeerId self = deps_.local.identity.peer;
  const ClusterState* state = deps_.replicated.known_state();
  wire::Results listing;
  std::vector<const AttemptResults*> selected;
  for (const TaskRange& ids : selected_ids(tasks))
    std::ranges::copy(deps_.results.of_job(id, ids), std::back_inserter(selected));
  for (const AttemptResults* results : selected) {
    for (std::size_t i = 0; i < results->files.size(); ++i) {
      const bool is_here = results->presence[i] == FilePresence::stored;
      if (!is_here && !results->has_manifest) continue;
      std::optional<wire::StoredFile>& stored =
          *listing.files.emplace_back(results->files[i]).stored;
      if (stored && is_here) stored->holders = {self};
      // The fate of a copy matters only once the original is gone.
      if (stored && (!results->is_copy() ||
                     (state != nullptr && state->find_peer(results->worker) == nullptr)))
        stored->unavailable = absence_reason(results->presence[i], deps_.local.identity.name);
    }
    results->list_changes(listing.files);
    std::ranges::copy(results->problems, std::back_inserter(*listing.missing));
    listing.kept_until =
        std::min(listing.kept_until.value_or(results->kept_until), results->kept_until);
  }

  for (const Fence& fence : tasks ? std::vector<Fence>() : deps_.attempts.of(id))
    if (const LocalAttempt& attempt = *deps_.attempts.find(fence);
        attempt.not_collected && !attempt.collected)
      listing.missing->push_back({{{attempt.task, attempt.task}},
                                  wire::MissingFiles::Cause::unreachable,
                                  "the output files on " + deps_.local.identity.name +
                                      " are not yet collected: " + attempt.not_collected->message,
                                  fence});

  const JobRecord* job = deps_.replicated.known_job(id);
  if (job == nullptr || job->description->spec.staging == StagingMode::none)
    return done(std::move(listing));
  std::vector<command::Checkpoint> checkpoints = job->checkpoints;
  std::erase_if(checkpoints, [&](const command::Checkpoint& each) {
    return !deps_.trees.is_pinned(each.tree) || (tasks && !selects_id(*tasks, each.attempt.task));
  });
  if (checkpoints.empty()) return done(std::move(listing));
  deps_.pool.ask(
      guard,
      [&store = deps_.store, description = job->description, checkpoints = std::move(checkpoints),
       listing = std::move(listing), self]() mutable {
        Result<artifact::Manifest> input = load_or_empty(store, description->tree);
        if (!input.ok()) input = artifact::Manifest();
        for (const command::Checkpoint& checkpoint : checkpoints) {
          for (wire::ResultFile& file :
               list_checkpoint(store, *description, checkpoint, input.value(), self))
            listing.files.push_back(std::move(file));
          list_removals(store, *description, checkpoint, input.value(), listing.files);
        }
        return std::move(listing);
      },
      std::move(done));
}

void ResultReader::list_source(const JobRecord& job, const wire::AskResults& request,
                               const Ticket& guard,
                               std::function<void(Result<wire::Results>)> done) {
  const ContentId& id = job.description->tree;
  const ContentId of_tasks = tree_of(*job.description, DataSet::Kind::task_files);
  const bool is_kept =
      deps_.trees.is_pinned(id) && (of_tasks.empty() || deps_.trees.is_pinned(of_tasks));
  const Error absence = deps_.trees.is_restored()
                            ? Error{Code::not_found, "the source is not stored on this peer"}
                            : Error{Code::busy, "the peer is still starting"};
  deps_.pool.ask(
      guard,
      [&store = deps_.store, id, description = job.description, is_kept, absence, request,
       self = deps_.local.identity.peer]() -> Result<wire::Results> {
        if (!is_kept && !id.empty()) return absence;
        return list_source_files(store, *description, request, self);
      },
      std::move(done));
}

void ResultReader::read(wire::FetchChunks request, bool compress, const Ticket& guard,
                        std::function<void(Result<wire::ChunksAre>)> done) {
  for (wire::ChunkLocation& location : request.results->value().locations)
    if (const std::string prefix = earlier_prefix(location.attempt);
        !*request.results->value().source && location.path.starts_with(prefix))
      location.path.erase(0, prefix.size());
  const auto wanted = std::make_shared<const wire::ResultChunks>(std::move(**request.results));
  const auto refuse = [&](const char* reason) {
    deps_.local.loop.post(
        guard.guard([done = std::move(done), reason] { done(Error{Code::invalid, reason}); }));
  };
  if (wanted->locations.size() != request.chunks.size() ||
      request.chunks.size() > artifact::Bundle::most_chunks)
    return refuse("invalid request: it needs one location for each of at most 4096 chunks");
  const JobRecord* job = deps_.replicated.known_job(wanted->job);
  std::vector<ChunkSource> sources;
  std::uint64_t bytes = 0;
  for (std::size_t i = 0; i < request.chunks.size(); ++i) {
    const auto& [attempt, path, index] = wanted->locations[i];
    const std::optional<artifact::Digest> id = artifact::Digest::from_bytes(request.chunks[i]);
    if (!id) return refuse("invalid chunk hash");
    ChunkSource& source = sources.emplace_back(ChunkSource{*id, "", 0, ""});
    const AttemptResults* results = deps_.results.find(wanted->job, attempt);
    const auto file =
        results != nullptr && results->has_manifest ? results->find(path) : std::nullopt;
    if (file && results->presence[*file] == FilePresence::stored &&
        !results->files[*file].is_link &&
        artifact::chunk_id_at(results->files[*file].stored->value().content, index) == id) {
      source.directory = deps_.results.directory_of(*results) + "/files";
      source.file_bytes = results->files[*file].size_bytes;
    }
    bytes += source.directory.empty() ? artifact::chunk_size_bytes : source.file_bytes;
    if (job != nullptr && *wanted->source) {
      source.tree = job->description->tree;
      source.of_tasks = tree_of(*job->description, DataSet::Kind::task_files);
    }
    const command::Checkpoint* saved = job != nullptr ? job->latest_save_of(attempt.task) : nullptr;
    if (saved == nullptr || *wanted->source) continue;
    source.tree = saved->tree;
    source.is_saved_output = !is_in_checkpoint_directory(*job->description, path);
  }
  const auto reading = std::make_shared<BundleReading>(deps_.store, cached_tree_, cached_manifest_);
  deps_.pool.ask(
      guard,
      [reading, wanted, sources = std::move(sources), compress]() -> Status {
        for (std::uint32_t i = 0; i < sources.size(); ++i)
          if (Status added = reading->add(i, sources[i], wanted->locations[i], wanted->verify);
              !added.ok())
            return added;
        reading->close(compress);
        return success();
      },
      ticket_.guard([this, reading, wanted, done = std::move(done)](const Status& status) {
        cached_tree_ = reading->last_tree;
        cached_manifest_ = reading->last_manifest;
        for (const std::uint32_t i : reading->damaged)
          deps_.results.mark_damaged(wanted->job, wanted->locations[i].attempt,
                                     wanted->locations[i].path);
        status.ok() ? done(std::move(reading->response)) : done(status.error());
      }),
      Pool::length_of(bytes));
}

}  // namespace gpl::peer
