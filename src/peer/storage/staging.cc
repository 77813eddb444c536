#include "peer/storage/staging.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <iterator>
#include <optional>
#include <tuple>
#include <utility>

#include "gpl/artifact/chunk.h"
#include "gpl/artifact/folder.h"
#include "gpl/artifact/made_files.h"
#include "gpl/artifact/materialise.h"
#include "gpl/artifact/placed_entries.h"
#include "gpl/attempt/attempt_folder.h"
#include "gpl/attempt/lent_work.h"
#include "gpl/core/text.h"
#include "gpl/posix/clock.h"
#include "gpl/posix/error.h"
#include "gpl/posix/file.h"
#include "gpl/posix/file_system.h"
#include "gpl/posix/job_files.h"
#include "peer/storage/layered_trees.h"
#include "peer/storage/paged_tree.h"
#include "peer/storage/staged_files.h"
#include "peer/storage/tree_listings.h"

namespace gpl::peer {
namespace {

using attempt::AttemptFolder;

wire::ResultFile result_file(const artifact::Entry& entry, TaskId task) {
  wire::ResultFile file;
  file.task = task;
  file.path = entry.path;
  file.size_bytes = entry.size_bytes;
  file.mode = entry.mode;
  file.mtime_ns = entry.mtime_ns;
  file.is_link = entry.type == artifact::EntryType::symlink;
  file.is_folder = entry.type == artifact::EntryType::directory;
  return file;
}

/// A download must create these before their files.
std::vector<wire::ResultFile> find_private_directories(const std::string& work,
                                                       const std::vector<std::string>& paths,
                                                       const JobLayout& layout, TaskId task) {
  std::vector<wire::ResultFile> directories;
  for (const std::string& path : paths) {
    const std::string names = "/" + path + "/";
    if (names.ends_with("/__pycache__/") || names.contains("/.git/")) continue;
    const std::string placed = work + "/" + placed_path(layout.directory, path).value_or(path);
    if (struct stat status{}; ::lstat(placed.c_str(), &status) == 0 && S_ISDIR(status.st_mode) &&
                              (status.st_mode & 0055U) != 0055U)
      directories.push_back(result_file(artifact::entry_of(path, status), task));
  }
  return directories;
}

/// What one asking is about; goes to the pool with the work.
struct Subject {
  JobId job;
  TaskId task;
  Fence fence;
  std::string path;  ///< of the attempt's folder
  JobLayout layout;
};

Result<artifact::Digest> digest_of_tree(const ContentId& tree) {
  const auto id = artifact::Digest::from_bytes(tree);
  if (!id)
    return Error{Code::invalid,
                 "invalid tree ID: expected 32 bytes, found " + std::to_string(tree.size())};
  return *id;
}

/// Returns null if the tree is no longer in the store.
std::shared_ptr<const TreeListing> listing_of(TreeListings& listings,
                                              const std::optional<ContentId>& tree) {
  if (!tree) return nullptr;
  if (tree->empty()) return std::make_shared<TreeListing>();
  const Result<artifact::Digest> id = digest_of_tree(*tree);
  return id.ok() ? listings.load(id.value()) : nullptr;
}

const artifact::TreeEntry* find_entry(const TreeListing* tree, const std::string& path) {
  return tree != nullptr ? tree->manifest.find(path) : nullptr;
}

/// Returns `never` or `gladly`. `whole` and `base` are as for Staging::prepare.
Staging::Overlay choose_overlay(TreeListings& listings, const ContentId& tree,
                                Staging::Overlay wanted, const std::string& whole,
                                const ContentId& base = {}) {
  if (!whole.empty() && find_entry(listing_of(listings, tree).get(), whole) != nullptr)
    return Staging::Overlay::never;
  if (wanted != Staging::Overlay::unless_shared) return wanted;
  const Result<artifact::Digest> lower = digest_of_tree(base.empty() ? tree : base);
  const auto is_shareable = lower.ok() ? listings.is_shareable(lower.value()) : nullptr;
  return is_shareable && !*is_shareable ? Staging::Overlay::gladly : Staging::Overlay::never;
}

/// What cannot be made whole is removed. It may be whole already: the word of it was lost with the
/// keeper.
Status stage_copy(const std::string& path, const ContentId& tree,
                  const std::function<Status(const std::string& work)>& fill,
                  const std::vector<std::string>& upper = {}) {
  if (const Result<AttemptFolder> there = AttemptFolder::open(path); there.ok()) {
    const Result<std::optional<attempt::StagedMark>> mark = there.value().staged();
    if (mark.ok() && mark.value() && mark.value()->tree == tree && mark.value()->upper.empty() &&
        upper.empty())
      return success();
    if (Status removed = posix::remove_tree_at(AT_FDCWD, path); !removed.ok())
      return removed.error();
  }
  const Result<AttemptFolder> made = AttemptFolder::make(path);
  if (!made.ok()) return made.error();
  Status staged = fill(made.value().work_path());
  if (staged.ok()) staged = made.value().write_staged(tree, upper);
  if (staged.ok()) return success();
  (void)posix::remove_tree_at(AT_FDCWD, path);
  return staged.error();
}

/// One call of Staging::prepare, on the pool.
struct StageWork {
  const artifact::ChunkStore& store;
  artifact::UnpackedTrees& unpacked;
  LayeredTrees& layered;
  TreeListings& listings;
  const std::string& path;
  const ContentId& tree;
  const Staging::Usage& usage;
  const std::string& directory;
  std::function<bool()> interrupted;

  Result<Staging::Files> run(bool overlays, const std::optional<ContentId>& base) const {
    const Result<artifact::Digest> id = digest_of_tree(tree);
    if (!id.ok()) return id.error();
    const bool trusts_unpacked = overlays && !store.has_missed_content();
    if (trusts_unpacked) {
      if (auto lower = unpacked.find(id.value(), directory))
        return Staging::Files{false, std::move(*lower)};
      if (auto files = write_upper(base ? layered.find({id.value(), directory}) : nullptr))
        return *files;
      if (auto files = write_upper(on_unpacked_base(base.value_or("")), true)) return *files;
    }
    Result<artifact::Manifest> loaded = store.tree(id.value());
    if (!loaded.ok()) return loaded.error();
    const bool is_small = can_be_shared(loaded.value());
    const bool is_large = is_worth_unpacking(loaded.value());
    artifact::place_entries(loaded.value().entries, directory);
    const auto manifest = std::make_shared<const artifact::Manifest>(std::move(loaded).value());
    if (base && !base->empty()) return on_base(*manifest, trusts_unpacked ? *base : "");
    if (trusts_unpacked && is_large && base)
      if (auto files = write_upper(layered.on_similar({id.value(), directory}, *manifest, usage)))
        return *files;
    const bool is_damaged =
        store.has_missed_content() && unpacked.is_damaged(id.value(), *manifest, directory);
    const bool unpacks = !is_damaged && is_large &&
                         (overlays || posix::can_clone_ranges(path.substr(0, path.rfind('/'))));
    const Result<std::string> lower =
        unpacks ? unpacked.unpack(id.value(), manifest, usage, interrupted, directory)
                : std::string();
    if (!lower.ok()) return lower.error();
    if (unpacks && overlays) return Staging::Files{false, lower.value(), true};
    return copy(*manifest, lower.value(), is_small);
  }

  /// Like `on_base`, but reads only the pages that differ. Returns null if that is impossible.
  std::shared_ptr<const LayeredTrees::Layers> on_unpacked_base(const ContentId& base) const {
    const std::optional<PagedTree> from = PagedTree::open(listings, base);
    const std::optional<PagedTree> to = from ? PagedTree::open(listings, tree) : std::nullopt;
    if (!from || !to) return nullptr;
    const artifact::Digest id = digest_of_tree(base).value();
    const std::optional<std::string> lower = unpacked.find(id, directory);
    if (!lower) return nullptr;
    const Result<std::set<std::string>> paths = from->differences(*to);
    if (!paths.ok()) return nullptr;
    Result<artifact::Manifest> before = from->slice(paths.value(), false);
    Result<artifact::Manifest> after = to->slice(paths.value(), false);
    if (!before.ok() || !after.ok()) return nullptr;
    for (auto* part : {&before, &after}) artifact::place_entries(part->value().entries, directory);
    return LayeredTrees::on(
        {id, *lower, std::make_shared<const artifact::Manifest>(std::move(before).value())},
        after.value(), directory);
  }

  /// Only one attempt has this tree, so it is never unpacked itself.
  Result<Staging::Files> on_base(const artifact::Manifest& manifest, const ContentId& base) const {
    const auto listing = listing_of(listings, base);
    if (!listing || !is_worth_unpacking(listing->manifest)) return copy(manifest, "", false);
    const auto placed = std::make_shared<artifact::Manifest>(listing->manifest);
    artifact::place_entries(placed->entries, directory);
    const artifact::Digest id = digest_of_tree(base).value();
    const Result<std::string> lower = unpacked.unpack(id, placed, usage, interrupted, directory);
    if (!lower.ok()) return lower.error();
    if (auto files =
            write_upper(LayeredTrees::on({id, lower.value(), placed}, manifest, directory), true))
      return *files;
    return copy(manifest, "", false);
  }

  /// After a failure, the caller's next method reports any error that it shares.
  std::optional<Staging::Files> write_upper(
      const std::shared_ptr<const LayeredTrees::Layers>& layers, bool is_on_base = false) const {
    const auto fill = [&](const std::string& work) -> Status {
      if (Status written = layers->upper.write(store, work, interrupted); !written.ok())
        return written;
      // The job's own tree is in use anyway. A reservation would keep the next job from updating
      // it.
      return is_on_base || unpacked.reserve(layers->lower_path)
                 ? success()
                 : Error{Code::busy, "the lower layer is gone"};
    };
    if (!layers || layers->upper_paths.empty() ||
        !stage_copy(path, tree, fill, layers->upper_paths).ok())
      return std::nullopt;
    return Staging::Files{false, layers->lower_path, false, ContentId(layers->lower_tree.bytes())};
  }

  Result<Staging::Files> copy(const artifact::Manifest& manifest, const std::string& from,
                              bool is_shareable) const {
    const Status staged = stage_copy(path, tree, [&](const std::string& work) -> Status {
      if (from.empty()) return artifact::materialise_tree(manifest, store, work, interrupted);
      const auto made = artifact::materialise(from, entries_of(manifest), work, interrupted);
      if (!made.ok()) return made.error();
      if (made.value().entries.size() == manifest.entries.size()) return success();
      return Error{Code::io, "cannot read some files in " + from};
    });
    if (!staged.ok()) return staged.error();
    return Staging::Files{is_shareable, "", !from.empty()};
  }
};

/// Sets `copy` to the tree's ID and JobLayout::directory if another attempt can use the copy now.
Result<std::vector<wire::ResultFile>> gather(TreeListings& listings, const Subject& subject,
                                             StagingMode mode, bool without_tree, ContentId& copy) {
  const Result<AttemptFolder> opened = AttemptFolder::open(subject.path);
  if (!opened.ok()) return opened.error();
  const AttemptFolder& attempt = opened.value();
  if (mode == StagingMode::none) return std::vector<wire::ResultFile>();
  const Result<std::optional<attempt::CollectedMark>> collected = attempt.collected();
  if (!collected.ok()) return collected.error();
  if (!collected.value()) {
    if (Status back = attempt::reclaim_work(subject.path); !back.ok()) return back.error();
    Result<std::optional<attempt::StagedMark>> mark = attempt.staged();
    if (!mark.ok()) return mark.error();
    if (!mark.value() && without_tree) mark = std::optional(attempt::StagedMark{ContentId(), 0});
    // Without it the command had not begun, and has made nothing.
    if (mark.value()) {
      // The cluster may no longer know the job.
      const JobLayout layout =
          subject.layout.directory.empty() && without_tree ? attempt.read_layout() : subject.layout;
      const std::string& directory = layout.directory;
      const StagedFiles staged(listings, attempt, *mark.value(), directory);
      const Result<bool> is_as_staged =
          attempt.collect(staged.start_mark(attempt.work_path()), layout);
      if (!is_as_staged.ok()) return is_as_staged.error();
      const TreeListing* tree = is_as_staged.value() ? staged.tree() : nullptr;
      if (tree != nullptr && tree->can_be_shared && !mark.value()->tree->empty())
        copy = *mark.value()->tree + directory;
    }
    Status written = attempt.write_collected({subject.job, subject.task, posix::wall_clock()});
    if (!written.ok()) return written.error();
  }
  return result_files(attempt, subject.task);
}

// Whatever cannot be removed, the keeper will try to.
void clear(const Subject& subject) {
  const Result<AttemptFolder> attempt = AttemptFolder::open(subject.path);
  if (attempt.ok()) (void)attempt.value().remove_work();
}

}  // namespace

Result<std::vector<wire::ResultFile>> result_files(const AttemptFolder& attempt, TaskId task) {
  const Result<std::vector<artifact::Entry>> entries = attempt.files();
  if (!entries.ok()) return entries.error();
  std::vector<wire::ResultFile> files;
  for (const artifact::Entry& entry : entries.value()) files.push_back(result_file(entry, task));
  return files;
}

Result<std::vector<wire::ResultFile>> made_so_far(const artifact::ChunkStore& store,
                                                  const std::string& path, TaskId task,
                                                  const JobLayout& layout) {
  const Result<AttemptFolder> folder = AttemptFolder::open(path);
  const auto mark = folder.ok() ? folder.value().staged() : folder.error();
  if (!mark.ok()) return mark.error();
  TreeListings listings(store);
  // A job without files has no mark.
  const StagedFiles staged(listings, folder.value(),
                           mark.value().value_or(attempt::StagedMark{ContentId(), 0}),
                           layout.directory);
  std::vector<wire::ResultFile> private_directories;
  const auto made = attempt::read_work(path, [&](const std::string& work) {
    artifact::StartMark start = staged.start_mark(work);
    start.was_rewritten = nullptr;  // a listing is polled, and must not read large files
    Result<artifact::MadeFiles> found = artifact::made_files(work, start, layout.directory);
    if (found.ok())
      private_directories = find_private_directories(work, found.value().folders, layout, task);
    return found;
  });
  if (!made.ok()) return made.error();
  std::vector<wire::ResultFile> files = std::move(private_directories);
  for (const artifact::Entry& entry : made.value().files) files.push_back(result_file(entry, task));
  return files;
}

Staging::Staging(Pool& pool, const artifact::ChunkStore& store, artifact::UnpackedTrees& unpacked,
                 std::string attempts_folder)
    : pool_(pool),
      store_(store),
      unpacked_(unpacked),
      listings_(std::make_shared<TreeListings>(store)),
      layered_(std::make_shared<LayeredTrees>(unpacked)),
      attempts_folder_(std::move(attempts_folder)) {
  remove_old();
}

/// What an earlier peer had staged, and whose keeper has not taken it, is staged anew: it goes
/// under names that are no attempt's.
void Staging::remove_old() {
  const Result<posix::Fd> folder = posix::open_folder(attempts_folder_);
  if (!folder.ok()) return;
  const Result<std::vector<std::string>> names = posix::names_in(folder.value().get());
  if (!names.ok()) return;
  for (const std::string& name : names.value()) {
    if (!name.starts_with(AttemptFolder::staged_prefix)) continue;
    const std::string old = attempts_folder_ + "/" + name + "-old";
    (void)::rename((attempts_folder_ + "/" + name).c_str(), old.c_str());
    pool_.submit([old] { (void)posix::remove_tree_at(AT_FDCWD, old); }, Pool::Length::lengthy);
  }
}

Staging::~Staging() {
  for (const auto& [fence, attempt] : attempts_) {
    if (attempt->interrupted) *attempt->interrupted = true;
  }
}

Staging::Attempt& Staging::attempt(const Fence& fence) {
  std::unique_ptr<Attempt>& found = attempts_[fence];
  if (!found) found = std::make_unique<Attempt>(pool_);
  return *found;
}

void Staging::settle(const Fence& fence) {
  const auto found = attempts_.find(fence);
  if (found != attempts_.end() && found->second->strand.pending() == 0) attempts_.erase(found);
}

void Staging::prepare(const Fence& fence, ContentId tree, Prepared done, Overlay overlay,
                      std::string whole, Usage usage, std::string directory,
                      std::optional<ContentId> base, RestoredFiles restored) {
  Attempt& asked = attempt(fence);
  asked.interrupted = std::make_shared<std::atomic<bool>>(false);
  asked.strand.ask(
      [path = AttemptFolder::staged_path_of(attempts_folder_, fence), tree = std::move(tree),
       interrupted = asked.interrupted, overlay, whole = std::move(whole), usage = std::move(usage),
       directory = std::move(directory), &store = store_, &unpacked = unpacked_,
       listings = listings_, layered = layered_, base = std::move(base),
       restored = std::move(restored)] {
        const StageWork work{store,     unpacked,  *layered,
                             *listings, path,      tree,
                             usage,     directory, [&] { return interrupted->load(); }};
        const Overlay chosen = choose_overlay(*listings, tree, overlay, whole, base.value_or(""));
        const Result<Files> files = work.run(chosen == Overlay::gladly, base);
        const Status ordered =
            files.ok() ? restore_time_order(path, directory, restored) : success();
        return ordered.ok() ? files : ordered.error();
      },
      [this, fence, interrupted = asked.interrupted,
       done = std::move(done)](const Result<Files>& staged) {
        settle(fence);
        if (!*interrupted) done(staged);
      },
      Pool::Length::lengthy);
}

void Staging::unpack_ahead(const Ticket& ticket, DiskSpace disk, ContentId tree, Overlay overlay,
                           std::string whole, std::string directory, std::function<void()> done) {
  pool_.submit(
      ticket,
      [tree = std::move(tree), overlay, whole = std::move(whole), directory = std::move(directory),
       wanted = ticket.watch(), disk, &unpacked = unpacked_, listings = listings_,
       layered = layered_] {
        const Result<artifact::Digest> id = digest_of_tree(tree);
        if (!id.ok() || unpacked.find(id.value(), directory)) return;
        const auto listing = listing_of(*listings, tree);
        if (!listing || !is_worth_unpacking(listing->manifest) ||
            choose_overlay(*listings, tree, overlay, whole) != Overlay::gladly)
          return;
        std::uint64_t bytes = 0;
        for (const artifact::TreeEntry& entry : listing->manifest.entries)
          bytes += entry.size_bytes;
        if (!disk.has_room_for_prefetch(bytes)) return;
        const auto placed = std::make_shared<artifact::Manifest>(listing->manifest);
        artifact::place_entries(placed->entries, directory);
        if (layered->on_similar({id.value(), directory}, *placed, std::nullopt)) return;
        (void)unpacked.unpack(
            id.value(), placed, std::nullopt, [&] { return wanted.expired(); }, directory);
      },
      std::move(done), Pool::Length::lengthy);
}

bool Staging::made_nothing(const Fence& fence, const std::string& directory) const {
  const std::string folder = AttemptFolder::path_of(attempts_folder_, fence);
  if (::access((folder + "/files").c_str(), F_OK) == 0 || errno != ENOENT) return false;
  Result<artifact::Folder> level = artifact::Folder::read(AT_FDCWD, folder + "/work");
  if (!level.ok()) return ::access((folder + "/work").c_str(), F_OK) != 0 && errno == ENOENT;
  for (const std::string_view name : split(directory, '/'))
    if (level.ok() && level.value().names.size() == 1)
      level = artifact::Folder::read(level.value().fd.get(), std::string(name));
  return level.ok() && level.value().names.empty();
}

void Staging::cancel(const Fence& fence) {
  Attempt& asked = attempt(fence);
  if (asked.interrupted) *asked.interrupted = true;
  asked.strand.submit(
      [path = AttemptFolder::staged_path_of(attempts_folder_, fence)] {
        (void)posix::remove_tree_at(AT_FDCWD, path);
      },
      [this, fence] { settle(fence); }, Pool::Length::lengthy);
}

void Staging::collect(JobId job, TaskId task, Fence fence, StagingMode mode, Found found,
                      Cleared cleared, bool without_tree, JobLayout layout) {
  const Subject subject{job, task, fence, AttemptFolder::path_of(attempts_folder_, fence),
                        std::move(layout)};
  struct Gathered {
    Result<std::vector<wire::ResultFile>> files;
    ContentId copy;
  };
  attempt(fence).strand.ask(
      [subject, mode, without_tree, listings = listings_] {
        Gathered gathered{std::vector<wire::ResultFile>(), {}};
        gathered.files = gather(*listings, subject, mode, without_tree, gathered.copy);
        return gathered;
      },
      [this, subject, found = std::move(found), cleared = std::move(cleared)](Gathered gathered) {
        const auto is_clear = [this, fence = subject.fence, cleared] {
          settle(fence);
          if (cleared) cleared();
        };
        const bool is_done = gathered.files.ok() && gathered.copy.empty();
        if (is_done)
          attempt(subject.fence)
              .strand.submit([subject] { clear(subject); }, is_clear, Pool::Length::lengthy);
        else
          settle(subject.fence);
        const bool is_shared = gathered.files.ok() && !gathered.copy.empty();
        found(std::move(gathered.files), gathered.copy);
        if (is_shared && cleared) cleared();
      },
      Pool::Length::lengthy);
}

}  // namespace gpl::peer
