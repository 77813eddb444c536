#include "migrate/attempts.h"

#include <array>
#include <cstdio>
#include <functional>
#include <optional>
#include <set>
#include <utility>

#include "gpl/attempt/attempt_folder.h"
#include "gpl/core/bytes.h"
#include "gpl/posix/error.h"
#include "gpl/wire/codec.h"
#include "migrate/frames.h"
#include "migrate/pending_files.h"
#include "migrate/records.h"

namespace gpl::migrate {
namespace {

constexpr const char* journal_path = "/attempts/exits";
constexpr std::string_view journal_magic = "gplexit1";
constexpr std::size_t journal_header_bytes = 16;
/// A journal record starts with its kind and two numbers: job and task in an outcome ('E'), epoch
/// and attempt in an acknowledgement ('A') or a removal ('D').
constexpr std::size_t record_prefix_bytes = 17;

std::vector<std::string> decode_journal(std::string_view bytes) {
  if (!bytes.starts_with(journal_magic) || bytes.size() < journal_header_bytes) return {};
  std::vector<std::string> records =
      decode_frames(bytes.substr(journal_header_bytes), read_u64(bytes, journal_magic.size()));
  std::erase_if(records, [](const auto& record) { return record.size() < record_prefix_bytes; });
  return records;
}

Result<std::string> convert_journal(std::string_view bytes) {
  constexpr std::size_t size_step_bytes = std::size_t{64} * 1024;
  std::vector<std::string> records = decode_journal(bytes);
  for (std::string& record : records) {
    if (record.front() != 'E') {
      append_le(record, /*task*/ 0, 8);
      continue;
    }
    const Result<EndedAttempt> ended = decode_old_ended_attempt(record.substr(record_prefix_bytes));
    if (!ended.ok()) return ended.error();
    record.resize(record_prefix_bytes);
    record += wire::encode(ended.value());
  }
  std::string journal(journal_magic);
  append_le(journal, /*seed*/ 0, 8);
  journal += encode_frames(records, 0);
  // The keeper takes a journal of any other size for a truncated one.
  journal.resize((journal.size() / size_step_bytes + 1) * size_step_bytes);
  return journal;
}

Result<std::string> convert_order(std::string_view bytes) {
  std::vector<std::string> frames = decode_frames(bytes, 0);
  if (frames.empty())
    return Error{Code::invalid, "the launch specification (file 'order') is incomplete"};
  const Result<AttemptOrder> order = decode_old_order(frames.front());
  if (!order.ok()) return order.error();
  frames.front() = wire::encode(order.value());
  return encode_frames(frames, 0);
}

/// A directory that holds one subdirectory for each attempt, and the file to convert in each.
struct AttemptArea {
  const char* directory;
  const char* file;
  Result<std::string> (*convert)(std::string_view);
};
constexpr std::array<AttemptArea, 2> attempt_areas = {
    {{"/attempts", "/order", convert_order}, {"/mirrors", "/over", convert_attempt_over}}};

std::optional<Fence> current_fence(const std::string& path) {
  return attempt::AttemptFolder::fence_of(path.substr(path.rfind('/') + 1));
}
std::optional<Fence> old_fence(const std::string& path) { return current_fence(path + ".0"); }

/// Visits the directory of each attempt, whether or not it has been renamed.
Status for_each_attempt(
    const std::string& state_directory,
    const std::function<Status(const AttemptArea&, const std::string&)>& visit) {
  for (const AttemptArea& area : attempt_areas) {
    const Result<std::vector<std::string>> paths = list_paths(state_directory + area.directory);
    if (!paths.ok()) return paths.error();
    for (const std::string& path : paths.value()) {
      if (!old_fence(path) && !current_fence(path)) continue;
      if (Status visited = visit(area, path); !visited.ok()) return visited;
    }
  }
  return success();
}

}  // namespace

Result<std::vector<std::string>> read_journal(const std::string& state_directory) {
  const auto journal = read_if_present(state_directory + journal_path);
  if (!journal.ok()) return journal.error();
  return decode_journal(journal.value().value_or(""));
}

Result<UnfinishedAttempts> find_unfinished_attempts(const std::string& state_directory) {
  const Result<std::vector<std::string>> journal = read_journal(state_directory);
  if (!journal.ok()) return journal.error();
  std::set<PlacingName> finished;
  for (const std::string& record : journal.value()) {
    if (record.front() != 'E') continue;
    const Result<EndedAttempt> ended = decode_old_ended_attempt(record.substr(record_prefix_bytes));
    if (ended.ok()) finished.insert(ended.value().fence.placing());
  }
  const Result<std::vector<std::string>> paths = list_paths(state_directory + "/attempts");
  if (!paths.ok()) return paths.error();
  UnfinishedAttempts unfinished;
  for (const std::string& path : paths.value()) {
    const std::optional<Fence> fence = old_fence(path);
    if (!fence || finished.contains(fence->placing())) continue;
    const auto file = read_if_present(path + "/order");
    if (!file.ok()) return file.error();
    const std::vector<std::string> frames = decode_frames(file.value().value_or(""), 0);
    if (const auto order = decode_old_order(frames.empty() ? "" : frames.front()); order.ok())
      unfinished.started.push_back(order.value().job);
    else
      unfinished.has_unstarted = true;
  }
  return unfinished;
}

Status prepare_attempts(const std::string& state_directory) {
  const std::string path = state_directory + journal_path;
  const auto old_journal = read_if_present(path);
  if (!old_journal.ok()) return old_journal.error();
  if (old_journal.value()) {
    const Result<std::string> journal = convert_journal(*old_journal.value());
    if (!journal.ok())
      return Error{Code::invalid, path + " cannot be read: " + journal.error().message};
    if (Status written = write_pending(path, journal.value()); !written.ok()) return written;
  }
  return for_each_attempt(
      state_directory, [](const AttemptArea& area, const std::string& directory) -> Status {
        const auto old = read_if_present(directory + area.file);
        if (!old.ok()) return old.error();
        const Result<std::string> converted = area.convert(old.value().value_or(""));
        return converted.ok() ? write_pending(directory + area.file, converted.value()) : success();
      });
}

Status install_attempts(const std::string& state_directory) {
  if (Status installed = install_pending(state_directory + journal_path); !installed.ok())
    return installed;
  return for_each_attempt(
      state_directory, [](const AttemptArea& area, const std::string& directory) -> Status {
        if (Status installed = install_pending(directory + area.file); !installed.ok())
          return installed;
        if (old_fence(directory) && std::rename(directory.c_str(), (directory + ".0").c_str()) != 0)
          return posix::io_error("cannot rename " + directory);
        return success();
      });
}

Status discard_attempts(const std::string& state_directory) {
  if (Status discarded = discard_pending(state_directory + journal_path); !discarded.ok())
    return discarded;
  return for_each_attempt(state_directory,
                          [](const AttemptArea& area, const std::string& directory) {
                            return discard_pending(directory + area.file);
                          });
}

}  // namespace gpl::migrate
