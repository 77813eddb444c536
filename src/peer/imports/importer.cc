#include "peer/imports/importer.h"

#include <fcntl.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstdio>
#include <utility>

#include "gpl/artifact/hard_links.h"
#include "gpl/artifact/sync_batch.h"
#include "gpl/attempt/attempt_folder.h"
#include "gpl/config/job_numbers.h"
#include "gpl/posix/error.h"
#include "gpl/probe/machine.h"

namespace gpl::peer {
namespace {

using attempt::AttemptFolder;

artifact::Pin import_pin(const ContentId& tree) {
  return {artifact::Digest::from_bytes(tree).value_or(artifact::Digest()), "import"};
}

/// Copies the chunks that `to` lacks. A tree or a chunk that `from` has lost stays missing.
Status copy_tree(const artifact::ChunkStore& from, const artifact::ChunkStore& to,
                 const artifact::Pin& pin, bool prefers_links) {
  const auto unless_lost = [](const Error& error) {
    return error.code == Code::not_found ? success() : Status(error);
  };
  const Result<artifact::Manifest> tree = from.tree(pin.id);
  if (!tree.ok()) return unless_lost(tree.error());
  if (Status pinned = to.pin(pin, posix::Durability::synced); !pinned.ok()) return pinned;
  Result<artifact::Intake> intake = to.intake();
  if (!intake.ok()) return intake.error();
  // Earlier releases stored large trees flat, and the ID must stay.
  const Result<std::string> root = from.encoded_tree(pin.id);
  if (!root.ok()) return unless_lost(root.error());
  const auto kept = artifact::decode_manifest(root.value()).ok()
                        ? intake.value().put_encoded_tree(root.value())
                        : intake.value().put_tree(tree.value());
  if (!kept.ok()) return kept.error();
  if (prefers_links)
    if (Status linked = to.link_chunks_of(from, tree.value()); !linked.ok()) return linked;
  const auto missing = artifact::missing(tree.value(), intake.value());
  if (!missing.ok()) return missing.error();
  artifact::OpenObject pack;
  for (const artifact::Digest& id : missing.value()) {
    const Result<artifact::StoredChunk> chunk = from.chunk(id, pack);
    if (Status put =
            chunk.ok() ? intake.value().put(chunk.value().chunk) : unless_lost(chunk.error());
        !put.ok())
      return put;
  }
  const auto committed = intake.value().commit();
  return committed.ok() ? success() : committed.error();
}

/// Returns the trees that are whole afterwards. They keep their `import_pin`.
Result<std::set<ContentId>> copy_trees(const ImportSource& source, const artifact::ChunkStore& to) {
  std::map<ContentId, bool> is_checkpoint;
  for (const SourceJob& job : source.jobs) {
    for (const ContentId& tree : trees_of(job.record.job)) is_checkpoint[tree];
    for (const command::Checkpoint& saved : job.record.checkpoints)
      is_checkpoint[saved.tree] = true;
  }
  is_checkpoint.erase(command::Import::lost_tree());
  std::set<ContentId> whole;
  if (is_checkpoint.empty()) return whole;
  const auto from = artifact::ChunkStore::open(source.path + "/store");
  if (!from.ok()) return from.error();
  for (const auto& [tree, is_needed] : is_checkpoint) {
    Status copied = copy_tree(from.value(), to, import_pin(tree), is_needed);
    // Links do not share chunks with earlier jobs, but fit on a full disk.
    if (!copied.ok()) copied = copy_tree(from.value(), to, import_pin(tree), true);
    if (!copied.ok() && (is_needed || copied.error().code == Code::io)) return copied.error();
    if (is_needed || to.is_whole(import_pin(tree).id).value_or(false))
      whole.insert(tree);
    else
      (void)to.unpin(import_pin(tree));
  }
  return whole;
}

/// Only a directory with a manifest survives a restart in STATE/copies, so the files move last.
Status move_files(const ImportSource& source, const std::string& copies) {
  std::vector<const SourceAttempt*> attempts;
  artifact::SyncBatch manifests;
  for (const SourceJob& job : source.jobs)
    for (const auto& [fence, found] : job.attempts) {
      if (found.results.is_empty()) continue;
      const std::string target = AttemptFolder::path_of(copies, fence);
      Status status = posix::make_folders(target, 0700);
      if (status.ok()) status = write_manifest(target, found.results);
      if (!status.ok()) return status;
      // Without the marks, files only count as not downloaded.
      (void)!::link((found.directory + "/marks").c_str(), (target + "/marks").c_str());
      manifests.add_file(copies + "/..", "copies/" + AttemptFolder::name_of(fence) + "/manifest");
      attempts.push_back(&found);
    }
  if (Status synced = manifests.sync(); !synced.ok()) return synced;
  artifact::SyncBatch files;
  for (const SourceAttempt* found : attempts) {
    const std::string name = AttemptFolder::name_of(found->results.attempt) + "/files";
    if (std::rename((found->directory + "/files").c_str(), joined({copies, name}, "/").c_str()) !=
            0 &&
        errno != ENOENT)
      return posix::io_error("cannot move the files in " + found->directory);
    for (const wire::ResultFile& file : found->results.files)
      files.add_file(copies, name + "/" + file.path);
  }
  return files.sync();
}

Result<FinishedMirror> link_output(const MirrorFolders& mirrors, const MirrorSubject& subject,
                                   const SourceAttempt& found) {
  FinishedMirror copy{subject, found.over};
  const std::string target = mirrors.path_of(subject.fence);
  Status status = posix::remove_tree_at(AT_FDCWD, target);
  if (status.ok()) status = posix::make_folders(target, 0700);
  const Result<posix::Fd> to = status.ok() ? posix::open_folder(target) : status.error();
  if (!to.ok()) return to.error();
  if (found.record) {
    for (const attempt::RecordPiece& piece : found.record->pieces) {
      wire::Output& output = copy.unwritten.emplace_back();
      output.at.stream = piece.stream;
      output.data = piece.data;
      output.written_at = piece.written_at;
    }
    return copy;
  }
  const Result<posix::Fd> from = posix::open_folder(found.directory);
  if (!from.ok()) return from.error();
  for (const char* name : {"stdout", "stderr", "skipped", "times"})
    if (status.ok())
      status = artifact::link_or_copy(from.value().get(), name, to.value().get(), name);
  if (!status.ok()) return status.error();
  return copy;
}

struct Installed {
  std::set<ContentId> trees;
  std::vector<FinishedMirror> output;
  std::vector<Result<MirrorFolders::Sizes>> sizes;
};

Result<Installed> install_source(const ImportSource& source, const LocalPeer& local,
                                 const artifact::ChunkStore& store, const MirrorFolders& mirrors,
                                 std::uint64_t cap_bytes) {
  Installed installed;
  for (const SourceJob& job : source.jobs)
    for (const auto& [fence, found] : job.attempts) {
      if (!found.has_output) continue;
      auto copy = link_output(mirrors,
                              {fence, job.record.id, fence.task, local.identity.peer, true}, found);
      if (!copy.ok()) return copy.error();
      installed.output.push_back(std::move(copy).value());
    }
  installed.sizes = mirrors.complete(installed.output, cap_bytes);
  for (const auto& sizes : installed.sizes)
    if (!sizes.ok()) return sizes.error();
  if (Status moved = move_files(source, local.state_folder + "/copies"); !moved.ok())
    return moved.error();
  auto trees = copy_trees(source, store);
  if (!trees.ok()) return trees.error();
  installed.trees = std::move(trees).value();
  // A source that was deleted in part must not be read again.
  const std::string trash = local.state_folder + "/peer/imported";
  if (Status removed = posix::remove_tree_at(AT_FDCWD, trash); !removed.ok())
    return removed.error();
  if (std::rename(source.path.c_str(), trash.c_str()) != 0)
    return posix::io_error("cannot remove " + source.path);
  artifact::SyncBatch name;
  name.add_name(source.path.substr(0, source.path.rfind('/')), "");
  if (name.sync().ok()) (void)posix::remove_tree_at(AT_FDCWD, trash);
  return installed;
}

/// Gives the attempts the names under which the state has recorded them.
void renumber_attempts(SourceJob& job, const JobRecord& imported, std::uint64_t epoch) {
  job.record.id = imported.id;
  for (auto& [relative, found] : std::exchange(job.attempts, {})) {
    const Fence fence{epoch, {relative.attempt.value + *imported.import_offset}, relative.task};
    AttemptResults& results = found.results;
    results.job = imported.id;
    results.attempt = fence;
    results.is_adopted = results.has_all_files = true;
    for (wire::ResultFile& file : results.files) file.attempt = fence;
    for (wire::MissingFiles& problem : results.problems) problem.attempt = fence;
    job.attempts[fence] = std::move(found);
  }
}

}  // namespace

Importer::Importer(const LocalPeer& local, Cluster& cluster, Storage& storage, ResultStore& results,
                   Execution& execution, std::string user_state_directory)
    : local_(local),
      replicated_(cluster.replicated()),
      storage_(storage),
      results_(results),
      execution_(execution),
      user_state_directory_(std::move(user_state_directory)) {}

bool Importer::start(std::function<void()> done) {
  if (!is_busy() && !config::has_jobs_to_import(user_state_directory_)) return false;
  waiting_.push_back(std::move(done));
  if (waiting_.size() == 1) retry_ = local_.loop.after({}, [this] { start_round(); });
  return true;
}

void Importer::start_round() {
  // A new queue has yet to record its own peer.
  constexpr Duration start_timeout = seconds(30);
  const ClusterState* state = replicated_.known_state();
  const bool is_ready = state != nullptr && state->find_peer(local_.identity.peer) != nullptr;
  if (!is_ready && state != nullptr && local_.loop.now() < created_at_ + start_timeout) {
    retry_ = local_.loop.after(milliseconds(2), [this] { start_round(); });
    return;
  }
  served_count_ = waiting_.size();
  if (is_ready) paths_.assign_range(config::list_jobs_to_import(user_state_directory_));
  import_next();
}

void Importer::import_next() {
  // A queue that is being deleted keeps its own results among the sources.
  if (execution_.lender().is_leaving()) paths_.clear();
  if (paths_.empty()) {
    const auto end = waiting_.begin() + static_cast<std::ptrdiff_t>(served_count_);
    const std::vector<std::function<void()>> served(waiting_.begin(), end);
    waiting_.erase(waiting_.begin(), end);
    if (is_busy()) retry_ = local_.loop.after({}, [this] { start_round(); });
    for (const std::function<void()>& done : served) done();
    return;
  }
  storage_.pool().ask(
      ticket_, [path = paths_.front()] { return read_import_source(path); },
      [this](Result<ImportSource> source) {
        source.ok() ? record(std::make_shared<ImportSource>(std::move(source).value()))
                    : finish(source.error());
      },
      Pool::Length::lengthy);
}

void Importer::record(const Source& source) {
  const ClusterState* state = replicated_.known_state();
  if (state == nullptr) return finish(Error{Code::io, "the queue's log is not open"});
  const std::string user = probe::user_name(::geteuid());
  std::deque<command::Import> parts;
  for (const SourceJob& job : source->jobs) {
    command::Import record = job.record;
    record.submitter = {"", local_.identity.peer, ::geteuid()};
    record.job.submitted_by = user.substr(0, JobDescription::max_submitted_by_bytes);
    // Builds and notifications do not take their numbers from the counter.
    if (!state->find_request(record.request) && state->find_job(record.id) != nullptr) {
      const auto id = config::JobNumbers(user_state_directory_).take(state->next_job());
      if (!id.ok()) return finish(id.error());
      record.id = id.value();
    }
    parts.append_range(split_for_log(std::move(record)));
  }
  propose(source, std::move(parts));
}

void Importer::propose(const Source& source, std::deque<command::Import> parts) {
  constexpr std::size_t max_batch = 64;
  if (parts.empty()) return install(source);
  if (!replicated_.is_open()) return finish(Error{Code::io, "the queue's log is not open"});
  struct Batch {
    std::deque<command::Import> rest;
    std::size_t pending = 0;
    Status status = success();
  };
  const std::size_t count = std::min(max_batch, parts.size());
  const auto batch = std::make_shared<Batch>(std::move(parts), count);
  for (std::size_t i = 0; i < count; ++i) {
    command::Import part = std::move(batch->rest.front());
    batch->rest.pop_front();
    replicated_.propose(
        std::move(part), ticket_.guard([this, source, batch](const Result<Applied>& applied) {
          if (batch->status.ok() && (!applied.ok() || applied.value().refused))
            batch->status = applied.ok() ? *applied.value().refused : applied.error();
          if (--batch->pending > 0) return;
          // The consensus is applying an entry right now.
          retry_ = local_.loop.after({}, [this, source, batch] {
            batch->status.ok() ? propose(source, std::move(batch->rest)) : finish(batch->status);
          });
        }));
  }
}

void Importer::install(const Source& source) {
  const ClusterState* state = replicated_.known_state();
  Mirrors& mirrors = execution_.mirrors();
  for (SourceJob& job : source->jobs) {
    const auto id = state != nullptr ? state->find_request(job.record.request) : std::nullopt;
    if (!id || !state->find_job(*id)->has_ended())
      return finish(Error{Code::io, "the queue has not recorded " + name_of_job(job.record.id)});
    renumber_attempts(job, *state->find_job(*id), state->epoch());
    for (const auto& [fence, found] : job.attempts)
      if (mirrors.has(fence)) mirrors.discard(fence);
  }
  storage_.pool().ask(
      ticket_,
      [source, &local = local_, &store = storage_.store(), folders = mirrors.folders(),
       cap_bytes = mirrors.cap_bytes()] {
        return install_source(*source, local, store, folders, cap_bytes);
      },
      [this, source, &mirrors](const Result<Installed>& result) {
        if (!result.ok()) return finish(result.error());
        const auto& [trees, output, sizes] = result.value();
        for (std::size_t i = 0; i < output.size(); ++i)
          mirrors.add_complete(output[i].subject, output[i].over, sizes[i].value());
        for (SourceJob& job : source->jobs) {
          for (auto& [fence, found] : job.attempts) results_.add(std::move(found.results));
          std::vector<ContentId> used = trees_of(job.record.job);
          for (const command::Checkpoint& saved : job.record.checkpoints)
            used.push_back(saved.tree);
          for (const ContentId& tree : used)
            if (trees.contains(tree)) storage_.trees().pin(job.record.id, tree);
        }
        for (const ContentId& tree : trees) storage_.pins().unpin(import_pin(tree));
        finish(success());
      },
      Pool::Length::lengthy);
}

void Importer::finish(const Status& status) {
  if (!status.ok() && status.error().code != Code::busy && reported_.insert(paths_.front()).second)
    local_.note("cannot import " + paths_.front() + " (will retry): " + status.error().message);
  paths_.pop_front();
  import_next();
}

}  // namespace gpl::peer
