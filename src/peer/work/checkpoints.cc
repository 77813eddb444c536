#include "peer/work/checkpoints.h"

#include <fcntl.h>
#include <sys/stat.h>

#include <algorithm>
#include <filesystem>
#include <set>

#include "gpl/artifact/folder.h"
#include "gpl/artifact/intake.h"
#include "gpl/artifact/tree_snapshot.h"
#include "gpl/posix/clock.h"
#include "gpl/posix/file.h"
#include "peer/parts.h"

namespace gpl::peer {
namespace {

constexpr Duration save_again_after = seconds(1);
constexpr int most_quick_saves = 120;
/// A file that was being written in so many tries, and is no larger, is a log: no checkpoint half
/// written.
constexpr int most_waits_for_writers = 20;
constexpr std::uint64_t most_log_bytes = std::uint64_t{256} << 20U;

std::vector<std::string> names_at(const std::string& path) {
  const Result<posix::Fd> folder = posix::open_folder(path);
  const auto names = folder.ok() ? posix::names_in(folder.value().get()) : folder.error();
  return names.ok() ? names.value() : std::vector<std::string>();
}

/// What some process has open for writing below this folder, by the paths in it.
std::set<std::string> open_for_writing(const std::string& path) {
  std::set<std::string> open;
  std::error_code gone;
  const std::string real = std::filesystem::weakly_canonical(path, gone).string() + "/";
  for (const std::string& process : names_at("/proc")) {
    if (!is_digit(process.front())) continue;
    const std::string files = "/proc/" + process + "/fd/";
    for (const std::string& number : names_at(files)) {
      const std::string link = files + number;
      struct stat status;
      const std::string file = artifact::read_link(AT_FDCWD, link.c_str()).value_or("");
      if (file.starts_with(real) && ::lstat(link.c_str(), &status) == 0 &&
          (status.st_mode & S_IWUSR) != 0)
        open.insert(file.substr(real.size()));
    }
  }
  return open;
}

/// Goes to the pool.
struct CheckpointOrder {
  JobId job;
  std::shared_ptr<const JobDescription> description;
  std::string attempt_folder;
  std::shared_ptr<std::map<std::string, int>> written;
};

/// The job's own tree, with `taken` in place of what that has of the folder.
Result<artifact::Manifest> with_checkpoint(const artifact::ChunkStore& store,
                                           const JobDescription& job,
                                           const artifact::Manifest& taken) {
  const auto id = artifact::Digest::from_bytes(job.tree);
  Result<artifact::Manifest> tree = id ? store.tree(*id) : artifact::Manifest();
  if (!tree.ok()) return tree;
  std::vector<artifact::TreeEntry>& all = tree.value().entries;
  std::erase_if(all, [&](const auto& entry) {
    return job.checkpoint->covers(entry.path) || taken.find(entry.path) != nullptr;
  });
  const auto added = all.insert(all.end(), taken.entries.begin(), taken.entries.end());
  std::inplace_merge(all.begin(), added, all.end(),
                     [](const auto& a, const auto& b) { return a.path < b.path; });
  return tree;
}

/// Whole in the store, and pinned for the job. "": the folder has no file, which replaces nothing.
/// Code::busy: the job was writing.
Result<ContentId> store_checkpoint(const artifact::ChunkStore& store, const CheckpointOrder& order,
                                   const std::atomic<bool>& interrupted) {
  const Error disturbed{Code::busy, "the job writes to it all the time"};
  const std::string work = order.attempt_folder + "/work";
  const CheckpointWish& wish = *order.description->checkpoint;
  artifact::SelectionOptions folder;
  folder.always = {wish.folder};
  folder.only_always = true;
  const Result<artifact::Selection> before = artifact::select(work, folder);
  if (before.ok() ? before.value().files == 0 : before.error().code == Code::not_found)
    return ContentId();
  if (!before.ok()) return before.error();
  bool is_disturbed = false;
  const auto note_writing = [&](const artifact::Entry& file) {
    if (++(*order.written)[file.path] <= most_waits_for_writers || file.size_bytes > most_log_bytes)
      is_disturbed = true;
  };
  const std::set<std::string> open = open_for_writing(work);
  for (const artifact::Entry& file : before.value().entries)
    if (open.contains(file.path)) note_writing(file);
  if (is_disturbed) return disturbed;
  Result<artifact::Intake> intake = store.intake();
  if (!intake.ok()) return intake.error();
  artifact::StatCache cache = artifact::StatCache::load(order.attempt_folder + "/checkpoint", work);
  const auto taken =
      artifact::snapshot_tree(work, before.value().entries, &cache, intake.value(),
                              posix::wall_clock(), [&] { return interrupted.load(); });
  if (!taken.ok()) return taken.error();
  const Result<artifact::Selection> after = artifact::select(work, folder);
  (void)cache.save(posix::wall_clock());
  if (!after.ok() || after.value().entries.size() != before.value().entries.size())
    return disturbed;
  for (auto was = before.value().entries.begin();
       const artifact::Entry& is : after.value().entries) {
    if (is.path != was->path || is.inode != was->inode) return disturbed;
    if (is.size_bytes > was->size_bytes)
      note_writing(is);
    else if (is.ctime_ns != was->ctime_ns)
      return disturbed;
    ++was;
  }
  if (is_disturbed) return disturbed;
  for (const artifact::Note& note : taken.value().notes)
    if (note.kind == artifact::Note::Kind::left_out)
      return Error{Code::io, note.path + " " + note.reason};
  const Result<artifact::Manifest> tree =
      with_checkpoint(store, *order.description, taken.value().manifest);
  const Result<artifact::Digest> id =
      tree.ok() ? intake.value().put_tree(tree.value()) : tree.error();
  if (!id.ok()) return id.error();
  if (const auto kept = intake.value().commit(); !kept.ok()) return kept.error();
  const ContentId name(id.value().bytes());
  if (Status pinned = store.pin(job_pin(order.job, name), posix::Durability::none); !pinned.ok())
    return pinned.error();
  return name;
}

}  // namespace

void Checkpoints::look() {
  const ClusterState* state = parts_.known_state();
  if (state == nullptr) return;
  for (const AttemptId id : state->placed_on(parts_.identity.peer)) {
    const PlacedTasks& placed = *state->find_placed(id);
    const Boxed<CheckpointWish>& wish = state->find_job(placed.job)->description->checkpoint;
    if (!wish || !placed.begun) continue;
    const Fence attempt = placed.attempt_at(placed.begun->task);
    if (saving_.try_emplace(attempt, Saving{placed.job, {}}).second)
      save_after(attempt, wish->every);
  }
}

void Checkpoints::save_last(const Fence& attempt) {
  Saving& saving = saving_[attempt];
  saving.job = parts_.known_state()->find_under_way(attempt)->job;
  saving.has_ended = true;
  if (!saving.is_under_way) save_after(attempt, {});
}

void Checkpoints::save_after(const Fence& attempt, Duration pause) {
  saving_.at(attempt).due = parts_.loop.after(pause, [this, attempt] { take(Fence(attempt)); });
}

void Checkpoints::take(const Fence& attempt) {
  const ClusterState* state = parts_.known_state();
  if (state == nullptr) return save_after(attempt, save_again_after);
  if (state->find_under_way(attempt) == nullptr) return static_cast<void>(saving_.erase(attempt));
  Saving& saving = saving_.at(attempt);
  saving.is_under_way = true;
  if (saving.disturbed == 0) saving.written = std::make_shared<std::map<std::string, int>>();
  saving.is_last = saving.has_ended;
  const CheckpointOrder order{saving.job, state->find_job(saving.job)->description,
                              parts_.attempt_folder(attempt), saving.written};
  parts_.pool->ask(
      ticket_,
      [order, interrupted = interrupted_, &store = *parts_.store] {
        return store_checkpoint(store, order, *interrupted);
      },
      [this, attempt](const Result<ContentId>& tree) {
        tree.ok() ? copy(attempt, tree.value()) : finish(attempt, tree.error());
      },
      Pool::Length::lengthy);
}

/// To who has the one before, and so most of this one; else to the leader: it stays.
void Checkpoints::copy(const Fence& attempt, const ContentId& tree) {
  const JobRecord* job = parts_.known_job(saving_.at(attempt).job);
  if (job == nullptr) return finish(attempt, Error{Code::busy, "the log is closed"});
  const command::Checkpoint* before = job->checkpoint_of(attempt.task);
  const auto is_there = [&](PeerId peer) {
    const PeerRecord* record = parts_.known_state()->find_peer(peer);
    return record != nullptr && !record->down_at;
  };
  const bool lacks_holder = before != nullptr && before->attempt.task == attempt.task &&
                            std::ranges::count_if(before->holders, is_there) < 2 &&
                            !parts_.mesh->up().empty();
  if (tree.empty() || (tree == job->tree_of(attempt.task) && !lacks_holder))
    return finish(attempt, success());
  parts_.trees->pin(job->id, tree);
  const PeerId self = parts_.identity.peer;
  const bool was_safe =
      before != nullptr &&
      std::any_of(before->holders.begin(), before->holders.end(), [&](PeerId peer) {
        return peer != self && parts_.known_state()->find_peer(peer) != nullptr;
      });
  parts_.far->ask_in_turn<wire::Done>(
      parts_.linked(before != nullptr ? before->holders.back() : parts_.consensus->facts().leader),
      wire::KeepCopy{job->request, self, {tree}, {}},
      ticket_.guard([this, was_safe,
                     made = command::Checkpoint{attempt,
                                                tree,
                                                job->tree_of(attempt.task),
                                                {self},
                                                posix::wall_clock()}](
                        PeerId peer, const Result<wire::Done>& kept) mutable {
        const Saving& saving = saving_.at(made.attempt);
        if (kept.ok()) made.holders.push_back(peer);
        // While the job runs this machine has the newest anyway: the old copy elsewhere is worth
        // more.
        if (kept.ok() || !was_safe || (saving.is_last && made.tree != made.was))
          return record(made);
        free_unless_needed(saving.job, made.tree);
        finish(made.attempt, Error{Code::io, "no second peer takes it: " + kept.error().message});
      }));
}

/// What was not seen to be applied may be so later: it is said until that is known.
void Checkpoints::record(command::Checkpoint checkpoint) {
  parts_.consensus->propose(
      checkpoint, ticket_.guard([this, checkpoint](const Result<Applied>& applied) {
        Saving& saving = saving_.at(checkpoint.attempt);
        if (!applied.ok()) {
          saving.due =
              parts_.loop.after(save_again_after, [this, checkpoint] { record(checkpoint); });
          return;
        }
        const std::optional<Error>& refused = applied.value().refused;
        if (refused) free_unless_needed(saving.job, checkpoint.tree);
        finish(checkpoint.attempt, refused ? Status(*refused) : success());
      }));
}

void Checkpoints::finish(const Fence& attempt, const Status& how) {
  Saving& saving = saving_.at(attempt);
  saving.is_under_way = false;
  if (saving.has_ended && !saving.is_last) return save_after(attempt, {});
  if (!how.ok() && how.error().code == Code::busy && ++saving.disturbed < most_quick_saves)
    return save_after(attempt, save_again_after);
  saving.disturbed = 0;
  std::erase_if(troubles_, [&](const auto& each) {
    return each.first == saving.job || parts_.known_job(each.first) == nullptr;
  });
  if (!how.ok()) troubles_[saving.job] = how.error().message;
  if (!how.ok())
    parts_.note("the checkpoint of " + name_of_job(saving.job) +
                " is not saved, the one before stays: " + how.error().message);
  const JobRecord* job = parts_.known_job(saving.job);
  if (!saving.is_last)
    return save_after(attempt,
                      job != nullptr ? job->description->checkpoint->every : save_again_after);
  saving_.erase(attempt);
  parts_.assignments->tell_worker().saved(attempt);
}

std::string Checkpoints::trouble_of(JobId job) const {
  const auto found = troubles_.find(job);
  return found != troubles_.end() ? found->second : "";
}

void Checkpoints::applied(const command::Checkpoint& checkpoint) {
  const PlacedTasks* placed = parts_.known_state()->find_under_way(checkpoint.attempt);
  if (placed == nullptr) return;
  if (std::ranges::count(checkpoint.holders, parts_.identity.peer) > 0)
    parts_.trees->pin(placed->job, checkpoint.tree);
  free_unless_needed(placed->job, checkpoint.was);
}

void Checkpoints::free_unless_needed(JobId id, const ContentId& tree) {
  const JobRecord* job = parts_.known_job(id);
  if (job != nullptr && job->description->tree != tree &&
      std::ranges::count(job->checkpoints, tree, &command::Checkpoint::tree) == 0)
    parts_.trees->free(id, {tree}, [] {});
}

}  // namespace gpl::peer
