#include "gpl/artifact/delivery.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <iterator>
#include <map>
#include <optional>

#include "gpl/artifact/extendable_file.h"
#include "gpl/artifact/folder.h"
#include "gpl/artifact/materialise.h"
#include "gpl/artifact/name_collisions.h"
#include "gpl/artifact/sync_batch.h"
#include "gpl/artifact/upload_gate.h"
#include "gpl/core/text.h"
#include "gpl/core/utf8.h"
#include "gpl/posix/clock.h"
#include "gpl/posix/error.h"
#include "gpl/posix/fd.h"
#include "gpl/posix/file.h"
#include "gpl/posix/file_system.h"
#include "gpl/posix/job_files.h"

namespace gpl::artifact {
namespace {

constexpr int folder_flags = O_RDONLY | O_DIRECTORY | O_CLOEXEC;
constexpr std::string_view aside_suffix = "-local";

// The folder `root`/`prefix`, whose last name is `name` in the folder `at`.
int open_step(int root, const std::string& prefix, int at, const std::string& name) {
  const int fd = posix::open_directory_beneath(root, prefix).release();
  // A container's filter of system calls (seccomp) says EPERM of those that it does not know.
  if (fd >= 0 || (errno != ENOSYS && errno != EPERM)) return fd;
  return ::openat(at, name.c_str(), folder_flags | O_NOFOLLOW);  // no link at all, to be safe
}

posix::Fd make_folder_path(int root, const std::string& path) {
  posix::Fd at(::openat(root, ".", folder_flags));
  for (std::size_t begin = 0; at.valid() && begin < path.size();) {
    const std::size_t end = std::min(path.find('/', begin), path.size());
    const std::string name = path.substr(begin, end - begin);
    if (::mkdirat(at.get(), name.c_str(), 0777) != 0 && errno != EEXIST) return posix::Fd();
    at.reset(open_step(root, path.substr(0, end), at.get(), name));
    begin = end + 1;
  }
  return at;
}

posix::Fd open_parent(int root, const std::string& path) {
  const std::size_t slash = path.rfind('/');
  if (slash == std::string::npos) return posix::Fd(::openat(root, ".", folder_flags));
  const std::string parent = path.substr(0, slash);
  posix::Fd fd = posix::open_directory_beneath(root, parent);
  if (fd.valid() || errno == EXDEV) return fd;
  return make_folder_path(root, parent);
}

std::string last_name(const std::string& path) { return path.substr(path.rfind('/') + 1); }

bool has_same_content_at(int folder, const std::string& path, int other_folder,
                         const std::string& other_path) {
  constexpr int flags = O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC;
  constexpr std::size_t piece_bytes = std::size_t{1} << 20U;
  const posix::Fd one(::openat(folder, path.c_str(), flags));
  const posix::Fd other(::openat(other_folder, other_path.c_str(), flags));
  if (!one.valid()) {
    const std::string target = read_link(folder, path.c_str()).value_or("");
    return !target.empty() && target == read_link(other_folder, other_path.c_str()).value_or("");
  }
  for (;;) {
    const std::optional<std::string> piece = posix::read_bytes(one.get(), piece_bytes);
    if (!piece || piece != posix::read_bytes(other.get(), piece_bytes)) return false;
    if (piece->empty()) return true;
  }
}

/// What happens to the local file that has the path of a delivered one.
enum class LocalFile { replaced, spared, moved_aside };

class Delivery {
 public:
  Delivery(posix::Fd from, posix::Fd to, Handover handover, bool marks_links)
      : from_(std::move(from)),
        to_(std::move(to)),
        handover_(handover),
        marks_links_(marks_links),
        copy_(nullptr) {}

  /// `path` is the entry's own, or the one beside a spared file.
  LocalFile decide(const Entry& entry, const std::string& path, const std::string& to,
                   const Sparing& sparing) const {
    struct stat status;
    if (sparing.suffix.empty() ||
        ::fstatat(to_.get(), path.c_str(), &status, AT_SYMLINK_NOFOLLOW) != 0 ||
        S_ISDIR(status.st_mode))
      return LocalFile::replaced;
    // The time of a link holds its mark, so it cannot be a provisional one.
    const bool is_jobs_link = S_ISLNK(status.st_mode) && is_downloaded_link(status);
    if (is_jobs_link && entry.type == EntryType::symlink) return LocalFile::replaced;
    Entry local = entry_of(path, status);
    local.ctime_ns = posix::ctime_ns(status);
    const bool is_changed = path == entry.path && sparing.protects(path, local);
    const bool is_replaceable =
        !is_changed &&
        (sparing.replaces_unknown || !sparing.is_known || is_jobs_link ||
         (local.type == EntryType::file && local.size_bytes == 0) ||
         local.mtime_ns == sparing.provisional(local.mtime_ns) ||
         std::ranges::binary_search(sparing.replaceable, path) || sparing.is_known(to, local));
    if (is_replaceable || has_same_content_at(from_.get(), entry.path, to_.get(), path))
      return LocalFile::replaced;
    return is_changed ? LocalFile::spared : LocalFile::moved_aside;
  }

  /// Like `put`, but first moves the local file aside, and adds its new path to `moved`. That file
  /// keeps its name if the entry cannot be written.
  Status put_after_moving(const Entry& entry, const std::string& suffix, const Sparing& sparing,
                          std::vector<std::string>& moved) {
    const posix::Fd parent = open_parent(to_.get(), entry.path);
    if (!parent.valid()) return refuse_parent();
    const std::string name = last_name(entry.path) + suffix;
    const Result<std::string> aside =
        set_aside(parent.get(), name, std::string(aside_suffix).insert(0, sparing.suffix));
    if (!aside.ok())
      return Error{aside.error().code, "would replace a local file: " + aside.error().message};
    Status written = put(entry, suffix);
    if (written.ok())
      moved.push_back(entry.path + suffix + aside.value().substr(name.size()));
    else if (::renameat(parent.get(), aside.value().c_str(), parent.get(), name.c_str()) == 0)
      ::unlinkat(parent.get(), aside.value().c_str(), 0);  // a rename keeps both links of one file
    return written;
  }

  void set_time(const std::string& path, std::int64_t mtime_ns) const {
    const timespec times[] = {{0, UTIME_OMIT}, posix::to_timespec(mtime_ns)};
    ::utimensat(to_.get(), path.c_str(), times, AT_SYMLINK_NOFOLLOW);
  }

  /// Returns the target's file if the entry only adds to it.
  std::optional<ExtendableFile> find_prefix(const Entry& entry, const std::string& to) const {
    if (entry.type != EntryType::file) return std::nullopt;
    std::optional<ExtendableFile> file = ExtendableFile::open(to, entry.path);
    if (file && !file->is_prefix_of(open_entry(entry).get())) file.reset();
    return file;
  }

  Status extend(const ExtendableFile& file, const Entry& entry) {
    const posix::Fd from = open_entry(entry);
    if (!from.valid()) return posix::io_error("cannot be read");
    Status extended = file.append(from.get(), file.entry().size_bytes, entry.mode, entry.mtime_ns);
    if (extended.ok()) copied_.emplace_back(entry.path, entry.path);
    return extended;
  }

  Status put(const Entry& entry, const std::string& suffix) {
    const posix::Fd parent = open_parent(to_.get(), entry.path);
    if (!parent.valid()) return refuse_parent();
    const std::string name = last_name(entry.path) + suffix;
    if (handover_ == Handover::move) {
      if (marks_links_ && entry.type == EntryType::symlink)
        mark_downloaded_link(from_.get(), entry.path);
      if (posix::rename_job_path(from_.get(), entry.path, parent.get(), name)) {
        return success();
      }
      // Another file system, or a folder that the command made read-only.
      if (errno != EXDEV && errno != EACCES) return posix::io_error("cannot be written");
    }
    Status put = entry.type == EntryType::symlink ? put_link(entry, parent.get(), name)
                                                  : put_file(entry, parent.get(), name);
    if (put.ok()) copied_.emplace_back(entry.path, entry.path + suffix);
    return put;
  }

  /// Syncs the names of the delivered entries, and the content of those that were copied.
  Status sync(const std::string& to, const std::vector<Entry>& delivered) const {
    SyncBatch batch;
    for (const Entry& entry : delivered) batch.add_name(to, entry.path);
    // A copied file may be on another file system, which is mounted below the target.
    for (const auto& [source, target] : copied_)
      batch.add_file(to + "/" + target.substr(0, target.rfind('/') + 1), last_name(target));
    return batch.sync();
  }

  /// Completes the moves that had to copy.
  void remove_copied() const {
    if (handover_ != Handover::move) return;
    for (const auto& [source, target] : copied_) posix::unlink_job_path(from_.get(), source);
  }

 private:
  posix::Fd open_entry(const Entry& entry) const {
    return posix::open_job_path(from_.get(), entry.path,
                                O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC);
  }

  static Status refuse_parent() {
    if (errno == EXDEV || errno == ELOOP) {
      return Error{
          Code::denied,
          "would be written through a symbolic link that points outside the destination directory"};
    }
    return posix::io_error("needs a parent directory that cannot be created");
  }

  // A name beside the last one, so that a reader never sees half a file.
  static std::string part_name(const std::string& name) {
    // APFS refuses a name that ends inside a UTF-8 sequence.
    return std::string(partial_prefix) + std::to_string(::getpid()) + "-" +
           std::string(utf8_prefix(name, 200));
  }

  static Status take_place(int parent, const std::string& part, const std::string& name) {
    if (::renameat(parent, part.c_str(), parent, name.c_str()) == 0) return success();
    Error error = posix::io_error("cannot be written");
    ::unlinkat(parent, part.c_str(), 0);
    return error;
  }

  Status put_link(const Entry& entry, int parent, const std::string& name) const {
    const std::string part = part_name(name);
    // The entries of a download do not have their targets.
    const std::string target = !entry.link_target.empty()
                                   ? entry.link_target
                                   : read_link(from_.get(), entry.path.c_str()).value_or("");
    if (::symlinkat(target.c_str(), parent, part.c_str()) != 0) {
      return posix::io_error("cannot be written");
    }
    if (marks_links_) mark_downloaded_link(parent, part);
    return take_place(parent, part, name);
  }

  Status put_file(const Entry& entry, int parent, const std::string& name) {
    const posix::Fd from = open_entry(entry);
    struct stat status;
    if (!from.valid() || ::fstat(from.get(), &status) != 0)
      return posix::io_error("cannot be read");
    const std::string part = part_name(name);
    const posix::Fd to(::openat(parent, part.c_str(),
                                O_WRONLY | O_CREAT | O_TRUNC | O_NOFOLLOW | O_CLOEXEC, 0600));
    if (!to.valid()) return posix::io_error("cannot be written");
    Status copied = copy_.copy(from.get(), to.get(), status.st_size);
    if (copied.ok()) copied = set_attributes(to.get(), status.st_mode, posix::mtime_ns(status));
    if (copied.ok()) return take_place(parent, part, name);
    ::unlinkat(parent, part.c_str(), 0);
    return copied;
  }

  posix::Fd from_;
  posix::Fd to_;
  Handover handover_;
  bool marks_links_;
  FileCopy copy_;
  std::vector<std::pair<std::string, std::string>> copied_;  ///< source and target paths
};

Result<Delivered> deliver_beneath(const std::string& from, const std::vector<Entry>& entries,
                                  const std::string& to, Handover handover, const Sparing& sparing,
                                  posix::Durability durability, NameCheck name_check) {
  Result<posix::Fd> source = posix::open_job_directory(from);
  if (!source.ok()) return std::move(source).error();
  Result<posix::Fd> target = posix::open_folder(to);
  if (!target.ok()) return std::move(target).error();
  std::optional<CollisionGuard> guard;
  if (name_check == NameCheck::needed && !entries.empty() &&
      posix::may_fold_names(target.value().get()))
    guard.emplace(target.value().get());
  Delivery delivery(std::move(source).value(), std::move(target).value(), handover,
                    name_check == NameCheck::needed);
  const bool syncs = durability == posix::Durability::synced;
  if (syncs && handover == Handover::move) {
    // Otherwise a power loss could leave an empty file in place of the one that it replaced.
    SyncBatch content;
    for (const Entry& entry : entries) content.add_file(from, entry.path);
    if (Status synced = content.sync(); !synced.ok()) return std::move(synced).error();
  }
  Delivered delivered;
  for (const Entry& entry : entries) {
    LocalFile local = delivery.decide(entry, entry.path, to, sparing);
    const bool spares = local == LocalFile::spared;
    const std::string suffix = spares ? sparing.suffix : "";
    if (spares) local = delivery.decide(entry, entry.path + suffix, to, sparing);
    const auto prefix = sparing.extends && !spares ? delivery.find_prefix(entry, to) : std::nullopt;
    Status put = guard ? guard->claim(entry.path) : success();
    if (put.ok() && guard && spares) put = guard->claim(entry.path + sparing.suffix);
    if (put.ok())
      put = prefix ? delivery.extend(*prefix, entry)
            : local == LocalFile::moved_aside
                ? delivery.put_after_moving(entry, suffix, sparing, delivered.moved_aside)
                : delivery.put(entry, suffix);
    if (put.ok()) {
      delivered.done.push_back(entry);
      if (!spares && sparing.is_provisional && entry.type != EntryType::symlink)
        delivery.set_time(entry.path, sparing.provisional(entry.mtime_ns));
      if (!spares && name_check == NameCheck::needed) mark_if_declaration(to + "/" + entry.path);
      if (!spares) continue;
      delivered.done.back().path += sparing.suffix;
      delivered.spared.emplace_back(entry.path, entry.path + sparing.suffix);
    } else {
      delivered.failed.push_back({entry, put.error().message});
    }
  }
  if (syncs)
    if (Status synced = delivery.sync(to, delivered.done); !synced.ok())
      return std::move(synced).error();
  delivery.remove_copied();
  return delivered;
}

void add_below(const std::string& link, Delivered part, Delivered& all) {
  for (Entry& entry : part.done) all.done.emplace_back(std::move(entry)).path.insert(0, link + "/");
  for (Undelivered& each : part.failed)
    all.failed.emplace_back(std::move(each)).entry.path.insert(0, link + "/");
  for (const auto& [path, beside] : part.spared)
    all.spared.emplace_back(joined({link, path}, "/"), joined({link, beside}, "/"));
  for (const std::string& path : part.moved_aside)
    all.moved_aside.push_back(joined({link, path}, "/"));
}

}  // namespace

Result<std::string> set_aside(int directory, const std::string& path, const std::string& suffix) {
  std::string name = path + suffix;
  for (int number = 2; posix::exists_at(directory, name).value_or(false); ++number)
    name = path + suffix + std::to_string(number);
  if (::linkat(directory, path.c_str(), directory, name.c_str(), 0) != 0 &&
      (errno == EEXIST || ::renameat(directory, path.c_str(), directory, name.c_str()) != 0))
    return posix::io_error("cannot rename it to " + printable(name));
  return name;
}

bool is_moved_aside(std::string_view name) {
  const auto remove_number = [&] {
    name = name.substr(0, name.find_last_not_of("0123456789") + 1);
  };
  remove_number();
  if (!name.ends_with(aside_suffix)) return false;
  name.remove_suffix(aside_suffix.size());
  remove_number();
  return name.ends_with(".gpl-");
}

Status set_attributes(int file, std::uint32_t mode, std::int64_t mtime_ns) {
  const auto has_failed = [](int result) {
    return result != 0 &&
           !std::ranges::contains(std::array{EPERM, EACCES, ENOSYS, ENOTSUP, EOPNOTSUPP}, errno);
  };
  const timespec times[] = {{0, UTIME_OMIT}, posix::to_timespec(mtime_ns)};
  if (has_failed(::fchmod(file, mode & 0777U)) || has_failed(::futimens(file, times)))
    return posix::io_error("cannot be written");
  return success();
}

bool has_same_content(const std::string& one, const std::string& other) {
  return has_same_content_at(AT_FDCWD, one, AT_FDCWD, other);
}

bool Sparing::protects(const std::string& path, const Entry& local) const {
  return !suffix.empty() && local.ctime_ns / 1'000'000 > since.since_epoch_ms &&
         local.mtime_ns != provisional(local.mtime_ns) &&
         (local.ctime_ns / 1'000'000 > replaceable_at.since_epoch_ms ||
          !std::ranges::binary_search(replaceable, path));
}

std::int64_t Sparing::provisional(std::int64_t mtime_ns) const {
  constexpr std::int64_t second_ns = 1'000'000'000;
  constexpr std::int64_t step_ns = 100;  // NTFS has no finer times
  const std::int64_t second = mtime_ns / second_ns;
  const auto drawn = static_cast<std::int64_t>(quick_sum(std::to_string(second) + suffix) >> 1U);
  return second * second_ns + drawn % (second_ns / step_ns) * step_ns;
}

Result<Delivered> deliver(const std::string& from, const std::vector<Entry>& entries,
                          const std::string& to, Handover handover, const Sparing& sparing,
                          posix::Durability durability, NameCheck name_check) {
  if (name_check == NameCheck::skipped)
    return deliver_beneath(from, entries, to, handover, sparing, durability, name_check);
  Delivered all;
  std::vector<Entry> direct;
  std::map<std::string, std::vector<Entry>> by_link;
  DestinationLinks links(to, sparing.links);
  for (const Entry& entry : entries) {
    if (const std::optional<DestinationLinks::Link>& link = links.on_way_to(entry.path); !link)
      direct.push_back(entry);
    else if (link->refusal.empty())
      by_link[link->path].emplace_back(entry).path.erase(0, link->path.size() + 1);
    else
      all.failed.push_back({entry, link->refusal, true});
  }
  for (const auto& [link, below] : by_link) {
    Sparing inner = sparing;
    inner.replaceable.clear();
    inner.links = sparing.links.below(link);
    Result<Delivered> part = deliver(joined({from, link}, "/"), below, joined({to, link}, "/"),
                                     handover, inner, durability);
    Delivered failed;
    if (!part.ok())
      for (const Entry& entry : below)
        failed.failed.push_back({entry, "cannot be written: " + part.error().message});
    add_below(link, std::move(part).value_or(std::move(failed)), all);
  }
  Result<Delivered> rest =
      deliver_beneath(from, direct, to, handover, sparing, durability, name_check);
  if (!rest.ok() || direct.size() == entries.size()) return rest;
  std::ranges::move(rest.value().done, std::back_inserter(all.done));
  std::ranges::move(rest.value().failed, std::back_inserter(all.failed));
  std::ranges::move(rest.value().spared, std::back_inserter(all.spared));
  std::ranges::move(rest.value().moved_aside, std::back_inserter(all.moved_aside));
  std::ranges::stable_sort(all.done, {}, &Entry::path);
  return all;
}

}  // namespace gpl::artifact
