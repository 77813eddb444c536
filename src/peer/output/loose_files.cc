#include "peer/output/loose_files.h"

#include <algorithm>
#include <filesystem>

#include "gpl/attempt/task_lines.h"
#include "peer/parts.h"

namespace gpl::peer {
namespace {

using ResultFiles = std::vector<wire::ResultFile>;

/// Oldest first.
std::vector<Fence> uncollected_here(const Parts& parts, JobId job) {
  std::vector<Fence> fences = parts.attempts->of(job);
  std::erase_if(fences, [&](const Fence& fence) {
    const LocalAttempt& attempt = *parts.attempts->find(fence);
    return attempt.ran_on != PeerId{} || attempt.collected || !(attempt.running || attempt.outcome);
  });
  return fences;
}

Result<artifact::Manifest> stored_tree(const artifact::ChunkStore& store, const ContentId& tree) {
  return store.tree(artifact::Digest::from_bytes(tree).value_or(artifact::Digest()));
}

Result<wire::FilePiece> read_stored(const artifact::ChunkStore& store, const ContentId& tree,
                                    const wire::FetchFile& asked) {
  const Result<artifact::Manifest> manifest = stored_tree(store, tree);
  const artifact::TreeEntry* file = manifest.ok() ? manifest.value().find(asked.path) : nullptr;
  if (file == nullptr)
    return Error{Code::not_found,
                 "'" + asked.path + "' of " + name_of_job(asked.job) + " is not here (any more)"};
  if (asked.offset >= file->size_bytes)
    return wire::FilePiece{file->link_target, true, file->mtime_ns};
  const auto stored = store.chunk(file->chunks[asked.offset / artifact::chunk_size_bytes]);
  if (!stored.ok()) return stored.error();
  const std::string_view bytes = stored.value().chunk.bytes();
  const std::string data(bytes.substr(
      std::min(bytes.size(), asked.offset % artifact::chunk_size_bytes), asked.size_bytes));
  return wire::FilePiece{data, asked.offset + data.size() >= file->size_bytes, file->mtime_ns};
}

/// No link on the way is followed.
Result<wire::FilePiece> read_in_work(const std::string& work, const wire::FetchFile& asked) {
  std::error_code failed;
  const std::filesystem::path root = std::filesystem::canonical(work, failed);
  const std::filesystem::path path = root / asked.path;
  if (failed || !lies_in_a_folder(asked.path) ||
      std::filesystem::canonical(path.parent_path(), failed) != path.parent_path())
    return Error{Code::not_found, "it is not in the job's folder"};
  return read_result(path, asked.offset, asked.size_bytes);
}

/// Of the Results, or of a checkpoint that is newer.
void read_kept_file(Parts& parts, const wire::FetchFile& asked, const Ticket& asker,
                    std::function<void(Result<wire::FilePiece>)> told) {
  const JobRecord* job = parts.known_job(asked.job);
  const command::Checkpoint* saved = job != nullptr ? job->checkpoint_of(asked.task) : nullptr;
  const std::optional<Fence> kept = parts.results->newest_with(asked.job, asked.task, asked.path);
  ContentId tree;
  if (saved != nullptr && parts.trees->is_pinned(saved->tree) &&
      job->description->checkpoint->covers(asked.path) && (!kept || *kept < saved->attempt))
    tree = saved->tree;
  if (job != nullptr && job->description->has_lines && asked.path == attempt::lines_path)
    tree = job->description->tree;
  if (tree.empty())
    return parts.results->read(asked.job, asked.task, asked.path, asked.offset, asked.size_bytes,
                               asker.guard(std::move(told)));
  parts.pool->ask(
      asker, [tree, asked, &store = *parts.store] { return read_stored(store, tree, asked); },
      std::move(told));
}

}  // namespace

void list_loose_files(Parts& parts, JobId id, const Ticket& asker,
                      std::function<void(Result<ResultFiles>)> told) {
  const JobRecord* job = parts.known_job(id);
  if (job == nullptr || job->description->spec.staging == StagingMode::none)
    return told(ResultFiles());
  std::vector<command::Checkpoint> saved = job->checkpoints;
  std::erase_if(
      saved, [&](const command::Checkpoint& each) { return !parts.trees->is_pinned(each.tree); });
  const std::vector<Fence> running = uncollected_here(parts, id);
  if (saved.empty() && running.empty()) return told(ResultFiles());
  const auto list = [saved, running, description = job->description,
                     attempts = parts.attempts_folder(),
                     &store = *parts.store]() -> Result<ResultFiles> {
    ResultFiles files;
    for (const command::Checkpoint& each : saved) {
      const Result<artifact::Manifest> tree = stored_tree(store, each.tree);
      if (!tree.ok()) continue;  // a newer one has just taken its place
      for (const artifact::TreeEntry& entry : tree.value().entries)
        if (entry.type != artifact::EntryType::directory &&
            description->checkpoint->covers(entry.path))
          files.push_back({each.attempt.task, entry.path, entry.size_bytes, entry.mode,
                           entry.mtime_ns, entry.type == artifact::EntryType::symlink, false,
                           each.attempt});
    }
    for (const Fence& fence : running) {
      Result<ResultFiles> made =
          made_so_far(store, attempt::AttemptFolder::path_of(attempts, fence), fence.task);
      if (!made.ok() && made.error().code == Code::not_found) continue;  // it has just ended
      if (!made.ok()) return made;
      for (wire::ResultFile& file : made.value())
        files.emplace_back(std::move(file)).attempt = fence;
    }
    return files;
  };
  parts.pool->ask(asker, list, std::move(told));
}

void read_job_file(Parts& parts, const wire::FetchFile& asked, const Ticket& asker,
                   std::function<void(Result<wire::FilePiece>)> told) {
  const ClusterState* state = parts.known_state();
  if (state == nullptr) return read_kept_file(parts, asked, asker, std::move(told));
  std::string folder;
  for (const AttemptId id : state->placed_of(asked.job))
    if (const PlacedTasks& placed = *state->find_placed(id);
        placed.peer == parts.identity.peer && has_task(placed.tasks, asked.task))
      folder = parts.attempt_folder(placed.attempt_at(asked.task));
  if (folder.empty()) return read_kept_file(parts, asked, asker, std::move(told));
  parts.pool->ask(
      asker, [folder, asked] { return read_in_work(folder + "/work", asked); },
      [&parts, asked, &asker, told = std::move(told)](Result<wire::FilePiece> piece) {
        if (piece.ok() || piece.error().code != Code::not_found) return told(std::move(piece));
        read_kept_file(parts, asked, asker, told);
      });
}

}  // namespace gpl::peer
