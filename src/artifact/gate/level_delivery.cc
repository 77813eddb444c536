#include "gpl/artifact/level_delivery.h"

#include <sys/stat.h>

#include <algorithm>
#include <cerrno>
#include <map>
#include <utility>

#include "gpl/artifact/appended_text.h"
#include "gpl/artifact/write_gate.h"
#include "gpl/core/job_paths.h"
#include "gpl/core/text.h"
#include "gpl/posix/error.h"

namespace gpl::artifact {
namespace {

std::vector<std::string> paths_at_level(const std::vector<std::string>& paths, std::size_t level) {
  std::vector<std::string> rebased;
  for (const std::string& path : paths)
    if (const LevelledPath parts = split_level(path); parts.level == level)
      rebased.emplace_back(parts.rest);
  std::ranges::sort(rebased);
  return rebased;
}

Sparing sparing_at_level(Sparing sparing, std::size_t level) {
  sparing.replaceable = paths_at_level(sparing.replaceable, level);
  // Level 0 includes the directories of tasks, which have files of every level.
  if (level == 0) return sparing;
  sparing.gate.typed_patterns = paths_at_level(sparing.gate.typed_patterns, level);
  sparing.links.own_patterns = paths_at_level(sparing.links.own_patterns, level);
  return sparing;
}

/// Removes and returns the entries that the ParentRules exclude. Where that depends on the content,
/// the WriteGate decides.
std::vector<Withheld> apply_parent_rules(DeliveryLevel& part, const Sparing& sparing) {
  const PathPatterns typed(sparing.gate.typed_patterns);
  const PathPatterns own(sparing.links.own_patterns);
  const bool is_in_project = part.level <= sparing.parents.project_levels;
  Sparing of_any_age = part.sparing;
  of_any_age.since = Instant{-1};
  std::vector<Withheld> withheld;
  std::erase_if(part.entries, [&](const Entry& entry) {
    const auto withhold = [&](Withheld::Cause cause) {
      withheld.push_back({entry, entry.path, cause});
      return true;
    };
    const std::string path = stored_path(part.level, changed_path(entry.path));
    if (typed.matches(path) || (is_in_project && own.matches(path))) return false;
    if (!is_in_project || !sparing.parents.creates) return withhold(Withheld::Cause::outside);
    struct stat status = {};
    if (sparing.parents.replaces || ::lstat((part.target + "/" + entry.path).c_str(), &status) != 0)
      return false;
    Entry local = entry_of(entry.path, status);
    local.ctime_ns = posix::ctime_ns(status);
    // A link cannot have a provisional time.
    const bool is_jobs_link = S_ISLNK(status.st_mode) && is_downloaded_link(status) &&
                              Instant{local.ctime_ns / 1'000'000} > sparing.since;
    if (is_jobs_link || sparing.parents.downloads.contains(download_stamp(status)) ||
        !of_any_age.protects(entry.path, local))
      return false;
    if (S_ISREG(status.st_mode) &&
        (local.size_bytes != entry.size_bytes || local.mode != entry.mode))
      return withhold(Withheld::Cause::exists);
    part.sparing.gate.kept_paths.insert(entry.path);
    return false;
  });
  return withheld;
}

Status make_enclosure(const std::string& target, const std::string& name, const GateRules& rules) {
  const std::string path = target + "/" + name;
  if (!WriteGate(target, rules).allows(name))
    return Error{Code::denied, path + " is part of a git repository"};
  if (::mkdir(path.c_str(), 0777) != 0 && errno != EEXIST)
    return posix::io_error("cannot create " + path);
  // The job may have made a link of this name.
  if (struct stat status{}; ::lstat(path.c_str(), &status) != 0 || !S_ISDIR(status.st_mode))
    return Error{Code::denied, path + " is not a directory"};
  return success();
}

void add_level(Delivered part, std::size_t level, const std::string& prefix, Delivered& all) {
  for (Entry& entry : part.done) all.done.emplace_back(std::move(entry)).path.insert(0, prefix);
  for (Undelivered& file : part.failed)
    all.failed.emplace_back(std::move(file)).entry.path.insert(0, prefix);
  for (const auto& [path, beside] : part.spared)
    all.spared.emplace_back(prefix + path, prefix + beside);
  for (const std::string& path : part.moved_aside) all.moved_aside.push_back(prefix + path);
  for (Withheld& file : part.withheld) {
    file.pattern = relative_path(stored_path(level, file.pattern));
    all.withheld.emplace_back(std::move(file)).entry.path.insert(0, prefix);
  }
}

}  // namespace

Result<Delivered> deliver_by_level(
    const std::vector<Entry>& entries, const std::string& target, const Sparing& sparing,
    const std::function<Result<Delivered>(const DeliveryLevel&)>& write) {
  std::map<std::size_t, std::vector<Entry>> levels;
  for (const Entry& entry : entries) {
    const auto [level, rest] = split_level(entry.path);
    levels[level].emplace_back(entry).path = rest;
  }
  const bool encloses = sparing.parents.encloses || sparing.gate.is_private_target;
  Delivered all;
  for (auto& [level, files] : levels) {
    DeliveryLevel part{level, target, sparing_at_level(sparing, level), std::move(files)};
    if (level == 0) {
      Result<Delivered> written = write(part);
      if (!written.ok()) return written;
      all = std::move(written).value();
      continue;
    }
    const std::string name = (encloses ? enclosed_path : relative_path)(stored_path(level, ""));
    part.target = target == "." ? name : joined({target, name}, "/");
    if (!encloses)
      add_level({{}, {}, {}, apply_parent_rules(part, sparing)}, level, name + "/", all);
    if (part.entries.empty()) continue;
    const Status ready = encloses ? make_enclosure(target, name, sparing.gate) : success();
    Result<Delivered> written = ready.ok() ? write(part) : ready.error();
    Delivered failure;
    if (!written.ok())
      for (const Entry& entry : part.entries)
        failure.failed.push_back({entry, "cannot be written: " + written.error().message});
    add_level(std::move(written).value_or(std::move(failure)), level, name + "/", all);
  }
  return all;
}

}  // namespace gpl::artifact
