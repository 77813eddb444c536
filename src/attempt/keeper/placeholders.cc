#include "attempt/keeper/placeholders.h"

#include <fcntl.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <filesystem>
#include <format>
#include <utility>

#include "gpl/core/command_line.h"
#include "gpl/core/job_paths.h"
#include "gpl/core/text.h"
#include "gpl/posix/clock.h"
#include "gpl/posix/descendants.h"
#include "gpl/posix/file.h"
#include "gpl/posix/file_events.h"
#include "gpl/posix/job_files.h"

namespace gpl::attempt {
namespace {

/// A file that no longer starts with these bytes has been overwritten.
std::string_view mark_of(const artifact::WithheldRow& row) {
  constexpr std::string_view mark("\0\xff withheld by gpl\n", 19);
  return mark.substr(0, std::min<std::uint64_t>(mark.size(), row.size_bytes));
}

bool has_mark(int file, const artifact::WithheldRow& row) {
  ::lseek(file, 0, SEEK_SET);
  return posix::read_bytes(file, mark_of(row).size()) == mark_of(row);
}

/// Unlike `has_mark`, this causes no event. The kernel copies from the mapping, because this
/// process would get SIGBUS if the job had truncated the file. Returns false if it cannot tell.
bool has_lost_mark(int file, const artifact::WithheldRow& row) {
  const std::string_view mark = mark_of(row);
  const Result<posix::Pipe> pipe = posix::make_pipe();
  if (!pipe.ok()) return false;
  void* const start = ::mmap(nullptr, mark.size(), PROT_READ, MAP_SHARED, file, 0);
  if (start == MAP_FAILED) return false;
  const ssize_t copied = ::write(pipe.value().write.get(), start, mark.size());
  ::munmap(start, mark.size());
  return std::cmp_less(copied, mark.size()) ||
         posix::read_bytes(pipe.value().read.get(), mark.size()) != mark;
}

struct stat status_of(int file) {
  struct stat status = {};
  ::fstat(file, &status);
  return status;
}

/// Follows no link, because one that an input has brought may lead out of `work`.
posix::Fd open_parent_in(int work, const std::string& path) {
  constexpr int flags = O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC;
  posix::Fd directory(::openat(work, ".", flags));
  for (const std::string_view name : split(ancestor_of(path, 1), '/'))
    if (directory.valid() && !name.empty())
      directory.reset(::openat(directory.get(), std::string(name).c_str(), flags));
  return directory;
}

/// Writes what follows the placeholder's own bytes to NAME.gpl-append-SIZE.
bool keep_appended(int work, const std::string& path, int file, std::uint64_t size_bytes) {
  const std::string name = std::format("{}.gpl-append-{}", base_name(path), size_bytes);
  const posix::Fd tail(::openat(open_parent_in(work, path).get(), name.c_str(),
                                O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0644));
  ::lseek(file, static_cast<off_t>(size_bytes), SEEK_SET);
  for (;;) {
    const std::optional<std::string> piece = posix::read_bytes(file, std::size_t{1} << 20U);
    if (!piece || !tail.valid() || !posix::write_all(tail.get(), *piece).ok()) return false;
    if (piece->empty()) return true;
  }
}

}  // namespace

bool PlaceholderEvents::take() {
  const std::vector<posix::UseEvent> events = posix::take_uses(descriptor.get());
  for (const posix::UseEvent& event : events)
    if (const auto kinds = by_watch.find(event.watch); kinds != by_watch.end())
      kinds->second.push_back(event.kind);
  return !events.empty();
}

Placeholders::Placeholders(AttemptSite& site, const std::string& work, const JobLayout& layout)
    : site_(site), work_path_(work), work_(posix::open_folder(work).value_or({})) {
  constexpr std::size_t max_list_bytes = artifact::max_withheld_rows * 4200;
  const posix::Fd list = posix::open_job_path(work_.get(), std::string(withheld_list),
                                              O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC);
  rows_ = artifact::decode_withheld(posix::read_bytes(list.get(), max_list_bytes).value_or(""));
  std::erase_if(rows_, [&](const Row& row) {
    return row.link > 0 && row.link <= layout.links->size() &&
           site.can_access(test_of((*layout.links)[row.link - 1]));
  });
  for (const Row& row : rows_)
    if (const auto path = placed_path(layout.directory, row.path); path && !create(row, *path)) {
      unwatched_ = &row;
      return;
    }
}

Placeholders::~Placeholders() {
  for (Item& item : items_) settle(item);
}

/// Returns false if the job could read the row unnoticed.
bool Placeholders::create(const Row& row, const std::string& path) {
  const posix::Fd parent = open_parent_in(work_.get(), path);
  // An input or a checkpoint has put something else there.
  if (!parent.valid()) return errno == ENOENT || errno == ENOTDIR || errno == ELOOP;
  const std::string name(base_name(path));
  if (struct stat old{}; ::fstatat(parent.get(), name.c_str(), &old, AT_SYMLINK_NOFOLLOW) == 0) {
    // A directory of which a part was sent still has to be watched.
    if (!artifact::is_placeholder(old) && !(S_ISLNK(old.st_mode) && row.link > 0) &&
        !(S_ISDIR(old.st_mode) && row.kind == Row::Kind::sample))
      return true;
    if (!S_ISDIR(old.st_mode)) ::unlinkat(parent.get(), name.c_str(), 0);
  }
  Item item{&row, path, {}};
  const bool is_file = row.kind == Row::Kind::file;
  if (!is_file) ::mkdirat(parent.get(), name.c_str(), 0700);
  item.file.reset(::openat(
      parent.get(), name.c_str(),
      (is_file ? O_RDWR | O_CREAT | O_EXCL : O_RDONLY | O_DIRECTORY) | O_NOFOLLOW | O_CLOEXEC,
      S_ISVTX | 0600));
  const int file = item.file.get();
  if (file < 0 ||
      ::fchmod(file, is_file ? S_ISVTX | 0600 | row.mode : artifact::withheld_directory_mode) != 0)
    return false;
  if (row.kind == Row::Kind::sample) return watch(items_.emplace_back(std::move(item)));
  if (!is_file) return true;
  const timespec times[] = {{0, UTIME_OMIT}, posix::to_timespec(row.mtime_ns)};
  if (!posix::write_all(file, mark_of(row)).ok() ||
      ::ftruncate(file, static_cast<off_t>(row.size_bytes)) != 0 || ::futimens(file, times) != 0)
    return false;
  items_.push_back(std::move(item));
  return posix::block_opens(file, placeholder_signal) || watch(items_.back());
}

bool Placeholders::watch(Item& item) {
  std::shared_ptr<PlaceholderEvents>& events = site_.placeholder_events;
  if (!events || !events->descriptor.valid()) {
    events = std::make_shared<PlaceholderEvents>();
    events->descriptor = posix::open_file_events();
    if (!events->descriptor.valid()) return false;
    events->readable = site_.watch(events->descriptor.get(), posix::Ready::read,
                                   [self = events.get()] { self->take(); });
  }
  item.state = State::watched;
  item.watch = posix::watch_uses(events->descriptor.get(), item.file.get());
  if (item.watch >= 0) events->by_watch[item.watch];
  return item.watch >= 0;
}

void Placeholders::settle(Item& item) {
  if (item.state == State::blocked) posix::unblock_opens(item.file.get());
  if (const int watch = std::exchange(item.watch, -1); watch >= 0) {
    posix::unwatch_file_events(site_.placeholder_events->descriptor.get(), watch);
    site_.placeholder_events->by_watch.erase(watch);
  }
  item.state = State::settled;
  are_intact_ = false;
}

const Placeholders::Row* Placeholders::incomplete() const {
  const auto found = std::ranges::find_if(rows_, [](const Row& row) {
    return row.kind == Row::Kind::excerpt || row.kind == Row::Kind::sample;
  });
  return found != rows_.end() ? &*found : nullptr;
}

void Placeholders::begin() {
  clean_until_ = posix::wall_clock();
  if (std::ranges::count(items_, State::watched, &Item::state) == 0) return;
  site_.placeholder_events->take();
  for (Item& item : items_)
    if (item.watch >= 0) site_.placeholder_events->by_watch[item.watch].clear();
}

/// Returns false if the writer would keep some of the content.
bool Placeholders::admit_writer(Item& item, pid_t command) {
  const pid_t guard = command > 0 ? posix::parent_of(command).value_or(0) : 0;
  std::vector<int> flags;
  // The signal may arrive before the writer has gone to sleep.
  for (int tries = 0; guard > 0 && flags.empty() && tries < 3; ++tries) {
    if (tries > 0) ::usleep(1000);
    flags = posix::waiting_open_flags(posix::descendants(false, guard));
  }
  const auto all_have = [&](int wanted) {
    return std::ranges::all_of(flags, [&](int each) { return (each & wanted) != 0; });
  };
  if (!all_have(O_TRUNC | O_APPEND)) return false;
  are_intact_ = false;
  if (!flags.empty() && all_have(O_TRUNC) && ::ftruncate(item.file.get(), 0) == 0) {
    ::fchmod(item.file.get(), item.row->mode);
    settle(item);
    return true;
  }
  item.is_appending = !flags.empty();
  if (!is_exposed()) clean_until_ = posix::wall_clock();
  const bool is_watched = watch(item);
  item.state = is_watched ? State::watched : State::blocked;
  if (is_watched) posix::unblock_opens(item.file.get());
  return is_watched;
}

void Placeholders::apply_events(Item& item) {
  using Kind = posix::UseEvent::Kind;
  const bool is_file = item.row->kind == Row::Kind::file;
  std::vector<Kind>& events = site_.placeholder_events->by_watch[item.watch];
  if (events.empty()) return;
  const int file = item.file.get();
  const bool is_replaced = is_file && has_lost_mark(file, *item.row);
  // The job may have read it since the events were taken.
  if (is_replaced && site_.placeholder_events->take()) site_.stir();
  bool has_read = false;
  for (const Kind kind : std::exchange(events, {})) {
    if (kind == (is_file ? Kind::opened : Kind::touched)) item.is_open = true;
    if (kind == Kind::closed && !is_file) item.is_open = false;
    // A reader that maps the file shows only by closing it.
    has_read = has_read || (is_file ? kind == Kind::read || kind == Kind::closed
                                    : kind == Kind::read && !item.is_open);
    // A write after the read may be the one that has removed the mark.
    item.is_read = item.is_read || (has_read && (!is_replaced || kind == Kind::written));
  }
  if (!is_replaced) return;
  ::fchmod(file, status_of(file).st_mode & 0777U);
  settle(item);
}

bool Placeholders::is_exposed() const {
  return std::ranges::any_of(items_, [](const Item& item) {
    return item.state == State::watched && item.row->kind == Row::Kind::file;
  });
}

bool Placeholders::has_leaked() {
  if (has_leaked_ || !is_exposed()) return has_leaked_;
  const Instant now = posix::wall_clock();
  if (site_.placeholder_events->take()) site_.stir();  // Some may be for other attempts.
  for (Item& item : items_) {
    if (item.state != State::watched || item.row->kind != Row::Kind::file) continue;
    apply_events(item);
    has_leaked_ = has_leaked_ || item.is_read;
  }
  if (!has_leaked_) clean_until_ = now;
  return has_leaked_;
}

void Placeholders::hide_leaks() {
  if (!has_leaked_) return;
  constexpr std::int64_t tick_ms = 20;  // by which the times of files lag
  const std::int64_t since_ns = (clean_until_.since_epoch_ms - tick_ms) * 1'000'000;
  std::error_code failure;
  for (std::filesystem::recursive_directory_iterator at(
           work_path_, std::filesystem::directory_options::skip_permission_denied, failure);
       at != std::default_sentinel; at.increment(failure))
    if (struct stat status{}; ::lstat(at->path().c_str(), &status) == 0 &&
                              S_ISREG(status.st_mode) && status.st_nlink == 1 &&
                              posix::ctime_ns(status) >= since_ns)
      ::chmod(at->path().c_str(), status.st_mode | S_ISVTX);
}

std::vector<const Placeholders::Row*> Placeholders::check(std::optional<pid_t> command) {
  const bool has_signal =
      std::exchange(signals_seen_, site_.placeholder_signals) != site_.placeholder_signals;
  has_leaked();
  std::vector<const Row*> read;
  for (Item& item : items_) {
    if (item.state == State::watched) apply_events(item);
    const posix::WaitingOpen open = has_signal && item.state == State::blocked
                                        ? posix::waiting_open(item.file.get())
                                        : posix::WaitingOpen::none;
    if (open == posix::WaitingOpen::for_writing && !command)
      signals_seen_ = site_.placeholder_signals - 1;  // The next call looks again.
    else if (open == posix::WaitingOpen::for_reading ||
             (open == posix::WaitingOpen::for_writing && !admit_writer(item, *command)) ||
             (item.is_read && !std::exchange(item.is_reported, true)))
      read.push_back(item.row);
  }
  are_intact_ = are_intact_ && read.empty();
  return read;
}

void Placeholders::abandon(const Row& row) {
  Item& item = *std::ranges::find(items_, &row, &Item::row);
  if (row.kind == Row::Kind::file && item.state == State::watched &&
      (item.is_appending || std::cmp_greater(status_of(item.file.get()).st_size, row.size_bytes)))
    return;
  if (row.kind == Row::Kind::file && ::ftruncate(item.file.get(), 0) == 0) {
    ::fchmod(item.file.get(), row.mode);
    // What a writer stores must not get lost in a file without a name.
    if (item.state == State::blocked &&
        posix::waiting_open(item.file.get()) == posix::WaitingOpen::for_reading)
      posix::unlink_job_path(work_.get(), item.path);
  }
  settle(item);
}

/// Whether the job depended on the content of a file in a way that shows only afterwards.
bool Placeholders::was_used(Item& item) {
  const Row& row = *item.row;
  const int file = item.file.get();
  const struct stat own = status_of(file);
  struct stat named = {};
  const bool is_named = ::fstatat(work_.get(), item.path.c_str(), &named, AT_SYMLINK_NOFOLLOW) == 0;
  const bool is_in_place = is_named && named.st_ino == own.st_ino;
  const bool is_moved = own.st_nlink != (is_in_place ? 1U : 0U);
  const bool has_new_mode = is_in_place && (own.st_mode & 0777U) != (0600U | row.mode);
  if (is_in_place && !is_moved && !has_new_mode && !item.is_open && artifact::is_placeholder(own))
    return false;
  are_intact_ = false;
  // A program that replaces a file may copy its mode.
  if (is_named && !is_in_place && S_ISREG(named.st_mode) && artifact::is_placeholder(named))
    posix::chmod_job_path(work_.get(), item.path, named.st_mode & 0777U);
  const bool is_marked = has_mark(file, row);
  const bool has_grown = std::cmp_greater(own.st_size, row.size_bytes);
  ::fchmod(file, (own.st_mode & 0777U) | (is_marked ? S_ISVTX : 0U));
  if (!is_marked) return false;
  if (is_moved || has_new_mode || (item.is_open && !item.is_appending && !has_grown)) return true;
  return is_in_place && has_grown && !keep_appended(work_.get(), item.path, file, row.size_bytes);
}

std::vector<const Placeholders::Row*> Placeholders::finish() {
  if (site_.placeholder_events) site_.placeholder_events->take();
  signals_seen_ = site_.placeholder_signals - 1;  // A signal may be on its way.
  std::vector<const Row*> read = check(0);
  for (Item& item : items_)
    if (item.row->kind == Row::Kind::file && item.state != State::settled && was_used(item))
      read.push_back(item.row);
  return read;
}

std::string Placeholders::pattern_for(const Row& row) const {
  const std::string_view path = ancestor_of(row.path, row.remedy_level);
  // Hiding a directory that is sent would hide the job's code too. Its row, if any, has no mode.
  const bool is_whole = std::ranges::any_of(
      rows_, [&](const Row& each) { return each.path == path && each.mode != 0; });
  const std::string siblings = is_whole ? "" : artifact::pattern_of_siblings(row.path);
  return relative_path(siblings.empty() || row.link > 0 ? path : siblings);
}

std::string format_unsent(const artifact::WithheldRow& row) {
  const std::string path = relative_path(ancestor_of(row.path, row.remedy_level));
  return std::format(
      "'{}', which was not sent. To send it, pass --data {}. To hide it from the job, list it in "
      ".gplignore",
      printable(relative_path(row.path)),
      printable(shell_words({(path.starts_with('-') ? "./" : "") + path})));
}

}  // namespace gpl::attempt
