#include "peer/results/loose_files.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <filesystem>

#include "gpl/artifact/checkpoint_paths.h"
#include "gpl/artifact/file_hashes.h"
#include "gpl/artifact/folder.h"
#include "gpl/attempt/attachments.h"
#include "gpl/attempt/lent_work.h"
#include "gpl/posix/clock.h"
#include "gpl/posix/error.h"
#include "gpl/posix/file.h"
#include "peer/storage/staging.h"

namespace gpl::peer {
namespace {

using ResultFiles = std::vector<wire::ResultFile>;

/// Oldest first.
std::vector<Fence> uncollected_here(const LooseFileSources& sources, JobId job) {
  std::vector<Fence> fences = sources.attempts.of(job);
  std::erase_if(fences, [&](const Fence& fence) {
    const LocalAttempt& attempt = *sources.attempts.find(fence);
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
    return Error{Code::not_found, "'" + asked.path + "' of " + name_of_job(asked.job) +
                                      " is not stored on this peer"};
  if (asked.offset >= file->size_bytes)
    return wire::FilePiece{file->link_target, true, file->mtime_ns};
  const auto stored = store.chunk(file->chunks[asked.offset / artifact::chunk_size_bytes]);
  if (!stored.ok()) return stored.error();
  const std::string_view bytes = stored.value().chunk.bytes();
  const std::string data(
      bytes.substr(std::min<std::uint64_t>(bytes.size(), asked.offset % artifact::chunk_size_bytes),
                   asked.size_bytes));
  return wire::FilePiece{data, asked.offset + data.size() >= file->size_bytes, file->mtime_ns};
}

/// Reads at most `size_bytes` of a file from `offset` on, or the target of a link.
Result<wire::FilePiece> read_piece(const std::string& path, std::uint64_t offset,
                                   std::uint32_t size_bytes) {
  struct stat status;
  if (::lstat(path.c_str(), &status) != 0)
    return posix::io_error("cannot access output file " + path);
  if (S_ISLNK(status.st_mode)) {
    const auto target = artifact::read_link(AT_FDCWD, path.c_str());
    if (!target) return Error{Code::not_found, "output file " + path + " no longer exists"};
    return wire::FilePiece{*target, true};
  }
  const posix::Fd file = artifact::open_own_file(AT_FDCWD, path);
  if (!file.valid()) return posix::io_error("cannot open output file " + path);
  std::optional<std::string> data;
  if (::lseek(file.get(), static_cast<off_t>(offset), SEEK_SET) >= 0)
    data = posix::read_bytes(file.get(), size_bytes);
  if (!data || ::fstat(file.get(), &status) != 0)
    return posix::io_error("cannot read output file " + path);
  const bool is_last = data->size() < size_bytes ||
                       offset + size_bytes >= static_cast<std::uint64_t>(status.st_size);
  return wire::FilePiece{*std::move(data), is_last, posix::mtime_ns(status), status.st_ino};
}

/// A client that reads pieces cannot verify them, so each chunk that starts in the piece is
/// verified here, and the manifest decides where the file ends.
Result<wire::FilePiece> read_collected_piece(const std::string& directory,
                                             const wire::ResultFile& file,
                                             const wire::FetchFile& asked) {
  const std::string path = directory + "/files/" + file.path;
  if (!*file.stored) return read_piece(path, asked.offset, asked.size_bytes);
  const std::string& content = file.stored->value().content;
  if (file.is_link) return wire::FilePiece{content, true};
  const std::uint64_t start = std::min(asked.offset, file.size_bytes);
  const std::uint64_t end = std::min(start + asked.size_bytes, file.size_bytes);
  const Error damaged{Code::io, "the stored copy of " + file.path + " is damaged"};
  for (std::uint64_t index = artifact::chunk_count(start); index < artifact::chunk_count(end);
       ++index) {
    const auto bytes = artifact::read_chunk_at(artifact::open_own_file(AT_FDCWD, path).get(),
                                               file.size_bytes, index);
    if (!bytes || artifact::digest_of(*bytes) != artifact::chunk_id_at(content, index))
      return damaged;
  }
  Result<wire::FilePiece> piece = read_piece(path, start, static_cast<std::uint32_t>(end - start));
  if (!piece.ok()) return piece;
  if (piece.value().data.size() != end - start) return damaged;
  piece.value().last = end == file.size_bytes;
  return piece;
}

/// No link on the way is followed.
Result<wire::FilePiece> read_in_work(const std::string& work, const wire::FetchFile& asked,
                                     const std::string& directory = {}) {
  std::error_code failed;
  const std::filesystem::path root = std::filesystem::canonical(work, failed);
  const std::filesystem::path path = root / placed_path(directory, asked.path).value_or(asked.path);
  if (failed || !lies_in_a_folder(asked.path) ||
      std::filesystem::canonical(path.parent_path(), failed) != path.parent_path())
    return Error{Code::not_found, "the path is not inside the job's working directory"};
  return read_piece(path, asked.offset, asked.size_bytes);
}

/// Reads a collected file, or that of a newer checkpoint.
void read_kept_file(const LooseFileSources& sources, const wire::FetchFile& asked,
                    const Ticket& asker, std::function<void(Result<wire::FilePiece>)> told) {
  const JobRecord* job = sources.replicated.known_job(asked.job);
  const command::Checkpoint* saved = job != nullptr ? job->checkpoint_of(asked.task) : nullptr;
  const AttemptResults* kept = sources.results.newest_with(asked.job, asked.task, asked.path);
  ContentId tree;
  if (saved != nullptr && sources.trees.is_pinned(saved->tree) &&
      artifact::covers(*job->description->checkpoint, asked.path) &&
      (kept == nullptr || kept->attempt < saved->attempt))
    tree = saved->tree;
  if (job != nullptr &&
      std::ranges::count(attempt::attachments_of(*job->description), asked.path) > 0)
    tree = job->description->tree;
  if (tree.empty() && kept == nullptr)
    return told(Error{Code::not_found, "output file '" + asked.path + "' of " +
                                           name_of_job(asked.job) + " is not stored on this peer"});
  if (tree.empty())
    return sources.pool.ask(
        asker,
        [directory = sources.results.directory_of(*kept),
         file = kept->files[*kept->find(asked.path)],
         asked] { return read_collected_piece(directory, file, asked); },
        std::move(told));
  sources.pool.ask(
      asker, [tree, asked, &store = sources.store] { return read_stored(store, tree, asked); },
      std::move(told));
}

}  // namespace

void list_uncollected_files(const LooseFileSources& sources, JobId id, const Ticket& asker,
                            std::function<void(Result<ResultFiles>)> told) {
  const JobRecord* job = sources.replicated.known_job(id);
  if (job == nullptr || job->description->spec.staging == StagingMode::none)
    return told(ResultFiles());
  const std::vector<Fence> running = uncollected_here(sources, id);
  if (running.empty()) return told(ResultFiles());
  const auto list = [running, layout = layout_of(job->description->spec),
                     attempts = sources.local.attempts_folder(),
                     &store = sources.store]() -> Result<ResultFiles> {
    ResultFiles files;
    for (const Fence& fence : running) {
      const std::string directory = attempt::AttemptFolder::path_of(attempts, fence);
      // Files move from the first place to the second while the attempt is being collected.
      Result<ResultFiles> made = made_so_far(store, directory, fence.task, layout);
      const Result<attempt::AttemptFolder> opened = attempt::AttemptFolder::open(directory);
      Result<ResultFiles> moved =
          opened.ok() ? result_files(opened.value(), fence.task) : opened.error();
      for (Result<ResultFiles>* some : {&made, &moved}) {
        if (!some->ok() && some->error().code == Code::not_found) continue;
        if (!some->ok()) return some->error();
        for (wire::ResultFile& file : some->value())
          files.emplace_back(std::move(file)).attempt = fence;
      }
    }
    return files;
  };
  sources.pool.ask(asker, list, std::move(told));
}

void read_job_file(const LooseFileSources& sources, const wire::FetchFile& asked,
                   const Ticket& asker, std::function<void(Result<wire::FilePiece>)> told) {
  const ClusterState* state = sources.replicated.known_state();
  if (state == nullptr) return read_kept_file(sources, asked, asker, std::move(told));
  std::string folder;
  for (const AttemptId id : state->placed_of(asked.job))
    if (const PlacedTasks& placed = *state->find_placed(id);
        placed.peer == sources.local.identity.peer && has_task(placed.tasks, asked.task))
      folder = attempt::AttemptFolder::path_of(sources.local.attempts_folder(),
                                               placed.attempt_at(asked.task));
  if (folder.empty()) return read_kept_file(sources, asked, asker, std::move(told));
  sources.pool.ask(
      asker,
      [folder, asked,
       directory = layout_of(state->find_job(asked.job)->description->spec).directory,
       is_sealed = sources.results.newest_with(asked.job, asked.task, asked.path) != nullptr] {
        Result<wire::FilePiece> piece = attempt::read_work(
            folder, [&](const std::string& work) { return read_in_work(work, asked, directory); });
        // It may have been collected since it was listed.
        return piece.ok() || is_sealed || piece.error().code != Code::not_found
                   ? piece
                   : read_in_work(folder + "/files", asked);
      },
      [&sources, asked, &asker, told = std::move(told)](Result<wire::FilePiece> piece) {
        if (piece.ok() || piece.error().code != Code::not_found) return told(std::move(piece));
        read_kept_file(sources, asked, asker, told);
      });
}

}  // namespace gpl::peer
