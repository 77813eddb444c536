#include "peer/results/result_copy.h"

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <map>
#include <string>
#include <utility>
#include <variant>

#include "gpl/attempt/attempt_folder.h"
#include "gpl/core/job.h"
#include "gpl/core/text.h"
#include "gpl/posix/clock.h"
#include "gpl/posix/file.h"
#include "gpl/transfer/directory_target.h"

namespace gpl::peer {
namespace {

constexpr Duration copy_source_timeout = seconds(60);
constexpr std::uint64_t max_copy_listing_bytes = std::uint64_t{2} << 30U;
/// Larger files wait for the next transfer, so that they do not delay the others.
constexpr std::uint64_t max_small_files_bytes = std::uint64_t{256} << 20U;

bool is_valid_listing(const AttemptResults& copy) {
  const auto is_valid = [&](const wire::ResultFile& file) {
    return file.task == copy.attempt.task && lies_in_a_folder(file.path) &&
           file.size_bytes <= max_output_file_bytes;
  };
  return std::ranges::all_of(copy.files, is_valid) &&
         std::ranges::adjacent_find(copy.files, std::greater_equal<>(), &wire::ResultFile::path) ==
             copy.files.end();
}

}  // namespace

ResultCopy::ResultCopy(Dependencies dependencies, Kind kind, const Origin& origin,
                       std::set<Fence> attempts, Done done)
    : deps_(dependencies),
      kind_(kind),
      job_(origin.job),
      worker_(origin.worker),
      source_(origin.source),
      attempts_(std::move(attempts)),
      done_(std::move(done)) {
  const auto [first, last] = std::ranges::minmax(attempts_, {}, &Fence::task);
  wire::AskResults request{job_, std::nullopt, false, true};
  request.tasks = std::optional(TaskRange{first.task, last.task});
  request.only_stored = true;
  listing_ = deps_.download.bulk.ask(
      source_, request, [this](Result<wire::Answer> response) { take(std::move(response)); });
}

ResultCopy::~ResultCopy() {
  deps_.download.bulk.forget(listing_);
  download_.reset();
  for (const Fence& attempt : unfinished_) deps_.results.remove_copy(JobId{}, attempt);
}

void ResultCopy::take(Result<wire::Answer> response) {
  auto* page = response.ok() ? std::get_if<wire::Results>(&response.value()) : nullptr;
  if (page == nullptr) return finish(Error{Code::busy, "the other peer did not list its files"});
  for (wire::ResultFile& file : page->files) {
    if (file.is_folder) file.stored->emplace();
    if (!attempts_.contains(file.attempt) || !*file.stored ||
        file.stored->value().is_from_checkpoint)
      continue;
    listed_bytes_ += sizeof file + file.path.size() + file.stored->value().content.size();
    listed_.push_back(std::move(file));
  }
  if (listed_bytes_ > max_copy_listing_bytes) {
    deps_.download.bulk.forget(listing_);
    return finish(Error{Code::too_large, "the list of files exceeds the limit of 2 GiB"});
  }
  if (*page->has_more) return;
  plan(*page);
  if (copies_.empty()) return finish(status_);
  deps_.results.after_removals(ticket_.guard([this] { download(); }));
}

/// Whether an existing copy, which is partial or damaged, has this file intact.
bool ResultCopy::has_already(const wire::ResultFile& file) const {
  const AttemptResults* old = deps_.results.find(job_, file.attempt);
  const std::optional<std::size_t> at = old != nullptr ? old->find(file.path) : std::nullopt;
  return at && old->presence[*at] == FilePresence::stored &&
         old->files[*at].stored->value().content == file.stored->value().content;
}

bool ResultCopy::needs_download(const AttemptResults& copy, std::size_t file) const {
  const auto kept = kept_.find(copy.attempt);
  return copy.presence[file] == FilePresence::stored &&
         (kept == kept_.end() || !kept->second.contains(file));
}

std::map<Fence, AttemptResults> ResultCopy::group_by_attempt(const wire::Results& last_page) {
  std::map<Fence, AttemptResults> by_attempt;
  for (wire::ResultFile& file : std::exchange(listed_, {})) {
    wire::StoredFile& stored = file.stored->value();
    AttemptResults& copy = by_attempt[file.attempt];
    if (file.is_folder) {
      copy.directories.emplace_back(std::move(file)).stored->reset();
      continue;
    }
    if (*file.is_removed) {
      copy.removed.push_back(std::move(file.path));
      continue;
    }
    const AttemptResults* old = deps_.results.find(job_, file.attempt);
    copy.has_all_files = kind_ == Kind::all || (old != nullptr && old->has_all_files);
    const bool is_kept = has_already(file);
    if (is_kept) kept_[file.attempt].insert(copy.files.size());
    const bool can_wait = !stored.is_declared && kind_ == Kind::first && !copy.has_all_files;
    if (can_wait && !is_kept && !stored.holders.empty())
      optional_[file.attempt].push_back(copy.files.size());
    if (can_wait && !is_kept)
      copy.presence.push_back(FilePresence::not_copied);
    else if (is_kept || !stored.holders.empty())
      copy.presence.push_back(FilePresence::stored);
    else
      copy.presence.push_back(copy.has_all_files ? FilePresence::evicted : FilePresence::damaged);
    stored.holders.clear();
    stored.unavailable.clear();
    copy.files.push_back(std::move(file));
  }
  for (const wire::MissingFiles& problem : *last_page.missing)
    if (problem.attempt && attempts_.contains(*problem.attempt))
      by_attempt[*problem.attempt].problems.push_back(problem);
  for (auto& [attempt, copy] : by_attempt) {
    copy.job = job_;
    copy.attempt = attempt;
    copy.is_adopted = kind_ == Kind::adoption;
    copy.has_all_files = copy.has_all_files || kind_ == Kind::all;
    copy.worker = copy.is_adopted ? PeerId{} : worker_;
    copy.kept_until = last_page.kept_until.value_or(Instant{});
    copy.has_manifest = true;
  }
  return by_attempt;
}

bool ResultCopy::has_room(std::uint64_t bytes) const {
  if (kind_ == Kind::adoption) return !deps_.disk.lacks_room(bytes);
  return DiskSpace::of(deps_.download.local.state_folder).has_room_for_copy(bytes);
}

void ResultCopy::plan(const wire::Results& last_page) {
  std::map<Fence, AttemptResults> by_attempt = group_by_attempt(last_page);
  if (kind_ != Kind::adoption) {
    // An expired copy would be evicted again at once.
    if (last_page.kept_until && *last_page.kept_until < posix::wall_clock() &&
        DiskSpace::of(deps_.download.local.state_folder).is_short()) {
      status_ = Error{Code::too_large, "they have expired, and disk space is short"};
      return;
    }
    std::erase_if(by_attempt, [this](const auto& each) {
      return std::ranges::count(each.second.presence, FilePresence::damaged) > 0 ||
             (!each.second.files.empty() &&
              std::ranges::count(each.second.presence, FilePresence::stored) == 0 &&
              !optional_.contains(each.first));
    });
  } else if (by_attempt.size() != attempts_.size()) {
    status_ = Error{Code::not_found, "the worker did not list the files of every attempt"};
  }
  std::uint64_t planned_bytes = 0;
  for (auto& [attempt, copy] : by_attempt) {
    std::uint64_t bytes = 0;
    for (std::size_t file = 0; file < copy.files.size(); ++file)
      if (needs_download(copy, file)) bytes += copy.files[file].size_bytes;
    if (!is_valid_listing(copy)) {
      status_ = Error{Code::invalid, "the other peer sent an invalid list of files"};
    } else if (!has_room(planned_bytes + bytes)) {
      status_ = Error{Code::too_large,
                      "there is not enough free disk space for " + format_file_size(bytes)};
    } else {
      planned_bytes += bytes;
      copies_.push_back(std::move(copy));
    }
  }
  if (kind_ == Kind::first) add_small_files(planned_bytes);
}

void ResultCopy::add_small_files(std::uint64_t planned_bytes) {
  std::vector<std::pair<std::uint64_t, FilePresence*>> by_size;
  for (AttemptResults& copy : copies_)
    for (const std::size_t file : optional_[copy.attempt])
      by_size.emplace_back(copy.files[file].size_bytes, &copy.presence[file]);
  std::ranges::stable_sort(by_size, {}, [](const auto& each) { return each.first; });
  const DiskSpace space = DiskSpace::of(deps_.download.local.state_folder);
  for (std::uint64_t added = 0; const auto& [bytes, presence] : by_size) {
    added += bytes;
    if (added > max_small_files_bytes || !space.has_room_for_copy(planned_bytes + added)) break;
    *presence = FilePresence::stored;
  }
  for (AttemptResults& copy : copies_)
    copy.has_all_files = !std::ranges::contains(copy.presence, FilePresence::not_copied);
}

void ResultCopy::download() {
  const std::string& directory = deps_.results.copies_directory();
  // On a stalled disk, mkdir waits even if the directory exists.
  Result<posix::Fd> root = posix::open_folder(directory);
  if (!root.ok()) {
    const Status made = posix::make_folders(directory, 0700);
    root = made.ok() ? posix::open_folder(directory) : made.error();
  }
  if (!root.ok()) return finish(Error{Code::io, root.error().message});
  transfer::Files files;
  std::vector<std::string> paths;
  for (const AttemptResults& copy : copies_) {
    // An existing copy stays in use, and only gains files.
    if (deps_.results.find(job_, copy.attempt) == nullptr) unfinished_.insert(copy.attempt);
    const std::string prefix = attempt::AttemptFolder::name_of(copy.attempt) + "/files/";
    for (std::size_t i = 0; i < copy.files.size(); ++i) {
      if (!needs_download(copy, i)) continue;
      const wire::ResultFile& file = copy.files[i];
      files.emplace_back(file).stored->value().holders = {source_};
      paths.push_back(prefix + file.path);
    }
  }
  download_.emplace(
      deps_.download, job_, std::move(files),
      std::make_shared<transfer::DirectoryTarget>(std::move(root).value(), std::move(paths), true),
      copy_source_timeout, [this](const transfer::Failures& failures) { seal(failures); });
}

/// The existing copy may be evicted during the download. What has arrived is then deleted too.
bool ResultCopy::has_lost_kept_files(const Fence& attempt) {
  if (!kept_.contains(attempt) || deps_.results.find(job_, attempt) != nullptr) return false;
  unfinished_.insert(attempt);
  return true;
}

void ResultCopy::seal(const transfer::Failures& failures) {
  const auto whole = std::make_shared<std::vector<AttemptResults>>();
  std::size_t next = 0;
  for (AttemptResults& copy : std::exchange(copies_, {})) {
    bool is_whole = true;
    for (std::size_t i = 0; i < copy.files.size(); ++i) {
      if (!needs_download(copy, i)) continue;
      const std::optional<Error>& failure = failures[next++];
      if (!failure) continue;
      is_whole = false;
      status_ = Error{failure->code, copy.files[i].path + " " + failure->message};
    }
    if (is_whole && !has_lost_kept_files(copy.attempt)) whole->push_back(std::move(copy));
  }
  if (whole->empty()) return finish(status_);
  deps_.results.seal_copies(whole, ticket_.guard([this, whole](const Status& sealed) {
    if (!sealed.ok()) return finish(sealed);
    for (AttemptResults& copy : *whole) {
      if (has_lost_kept_files(copy.attempt)) continue;
      unfinished_.erase(copy.attempt);
      deps_.results.add(std::move(copy));
    }
    finish(status_);
  }));
}

void ResultCopy::finish(const Status& status) { std::exchange(done_, nullptr)(status); }

}  // namespace gpl::peer
