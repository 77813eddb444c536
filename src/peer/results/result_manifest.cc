#include "peer/results/result_manifest.h"

#include <fcntl.h>
#include <unistd.h>

#include <algorithm>
#include <string_view>
#include <utility>
#include <variant>

#include "gpl/artifact/appended_text.h"
#include "gpl/artifact/chunk.h"
#include "gpl/artifact/file_hashes.h"
#include "gpl/artifact/made_directories.h"
#include "gpl/artifact/path_patterns.h"
#include "gpl/artifact/unnamed_environments.h"
#include "gpl/attempt/attempt_folder.h"
#include "gpl/core/bytes.h"
#include "gpl/core/text.h"
#include "gpl/posix/clock.h"
#include "gpl/posix/error.h"
#include "gpl/posix/file.h"
#include "gpl/posix/record.h"
#include "gpl/wire/codec.h"
#include "peer/storage/edit_selection.h"
#include "peer/storage/staging.h"

namespace gpl::peer {
namespace {

constexpr const char* manifest_file = "manifest";
constexpr const char* marks_file = "marks";
constexpr std::size_t max_result_manifest_bytes = std::size_t{2} << 30U;
constexpr Duration min_retention = seconds(std::int64_t{7} * 24 * 3600);
/// The checksum of all that follows, and the size of the Record.
constexpr std::size_t manifest_head_bytes = sizeof(std::uint64_t) + sizeof(std::uint32_t);

void read_marks(const std::string& directory, AttemptResults& results) {
  const Result<std::string> text =
      posix::read_file_at(AT_FDCWD, directory + "/" + marks_file, max_result_manifest_bytes);
  if (!text.ok()) return;
  std::string_view rest = text.value();
  for (std::size_t end = rest.find('\n'); end != std::string_view::npos; end = rest.find('\n')) {
    const auto file = end > 0 ? number_in<std::size_t>(rest.substr(1, end - 1)) : std::nullopt;
    if (file && *file < results.files.size()) results.apply(FileMark{rest.front()}, *file);
    rest.remove_prefix(end + 1);
  }
}

}  // namespace

std::optional<std::size_t> AttemptResults::find(const std::string& path) const {
  const auto at = std::ranges::lower_bound(files, path, {}, &wire::ResultFile::path);
  if (at == files.end() || at->path != path) return std::nullopt;
  return static_cast<std::size_t>(at - files.begin());
}

void AttemptResults::list_changes(std::vector<wire::ResultFile>& listing) const {
  for (const std::string& path : removed) {
    wire::ResultFile& file = listing.emplace_back(wire::ResultFile{attempt.task, path});
    file.attempt = attempt;
    file.stored->emplace();
    file.is_removed = true;
  }
  listing.insert(listing.end(), directories.begin(), directories.end());
}

wire::FileUse AttemptResults::use_of(std::size_t file) const {
  const std::optional<wire::StoredFile>& stored = *files[file].stored;
  return stored ? stored->use : wire::FileUse::none;
}

void AttemptResults::apply(FileMark mark, std::size_t file) {
  std::optional<wire::StoredFile>& stored = *files[file].stored;
  switch (mark) {
    case FileMark::fetched:
      if (stored) stored->use = std::max(stored->use, wire::FileUse::fetched);
      break;
    case FileMark::delivered:
      if (stored) stored->use = wire::FileUse::delivered;
      break;
    case FileMark::evicted:
      presence[file] = FilePresence::evicted;
      break;
    case FileMark::damaged:
      if (presence[file] == FilePresence::stored) presence[file] = FilePresence::damaged;
      break;
  }
}

Status write_manifest(const std::string& directory, const AttemptResults& results) {
  posix::Record subject;
  subject.add("job", std::to_string(results.job.value));
  subject.add("attempt", attempt::AttemptFolder::name_of(results.attempt));
  subject.add("worker", std::to_string(results.worker.value));
  if (results.is_adopted) subject.add("adopted", "1");
  if (results.has_all_files) subject.add("all", "1");
  // A partial copy has the undeclared files that are smaller than this.
  std::uint64_t lacks_from = max_output_file_bytes;
  for (std::size_t file = 0; file < results.presence.size(); ++file)
    if (results.presence[file] == FilePresence::not_copied)
      lacks_from = std::min(lacks_from, results.files[file].size_bytes);
  if (results.is_copy()) subject.add("lacks", std::to_string(lacks_from));
  const std::string record = subject.encode();
  std::string body;
  append_big_endian(body, static_cast<std::uint32_t>(record.size()));
  body += record;
  wire::Results listing{results.files, results.kept_until, "", results.problems};
  results.list_changes(listing.files);
  body += wire::encode(wire::PeerMessage{0, std::move(listing)});
  std::string bytes;
  append_big_endian(bytes, artifact::quick_sum(body));
  bytes += body;
  const Result<posix::Fd> opened = posix::open_folder(directory);
  if (!opened.ok()) return opened.error();
  ::unlinkat(opened.value().get(), marks_file, 0);
  return posix::replace_file_at(opened.value().get(), manifest_file, bytes);
}

Result<AttemptResults> read_manifest(const std::string& directory, const Fence& attempt) {
  const std::string path = directory + "/" + manifest_file;
  const Result<std::string> read = posix::read_file_at(AT_FDCWD, path, max_result_manifest_bytes);
  if (!read.ok()) return read.error();
  const Error damaged{Code::invalid, "the manifest " + path + " is damaged"};
  std::string_view bytes = read.value();
  if (bytes.size() < manifest_head_bytes ||
      read_big_endian<std::uint64_t>(bytes, 0) !=
          artifact::quick_sum(bytes.substr(sizeof(std::uint64_t))))
    return damaged;
  const std::size_t record_bytes = read_big_endian<std::uint32_t>(bytes, sizeof(std::uint64_t));
  bytes.remove_prefix(manifest_head_bytes);
  if (record_bytes > bytes.size()) return damaged;
  const Result<posix::Record> subject = posix::Record::decode(bytes.substr(0, record_bytes));
  Result<wire::PeerMessage> message = wire::decode<wire::PeerMessage>(bytes.substr(record_bytes));
  auto* listing = message.ok() ? std::get_if<wire::Results>(&message.value().body) : nullptr;
  if (!subject.ok() || listing == nullptr ||
      attempt::AttemptFolder::fence_of(std::string(subject.value().get("attempt"))) != attempt)
    return damaged;
  const auto job = number_in<std::uint64_t>(subject.value().get("job"));
  const auto worker = number_in<std::uint64_t>(subject.value().get("worker"));
  const auto first_directory =
      std::ranges::find(listing->files, true, &wire::ResultFile::is_folder);
  std::vector<wire::ResultFile> directories(first_directory, listing->files.end());
  listing->files.erase(first_directory, listing->files.end());
  const auto is_hashed = [](const wire::ResultFile& file) { return file.stored->has_value(); };
  if (!job || !worker || !std::ranges::all_of(listing->files, is_hashed)) return damaged;

  AttemptResults results{JobId{*job},
                         attempt,
                         PeerId{*worker},
                         std::move(listing->files),
                         {},
                         std::move(*listing->missing),
                         listing->kept_until.value_or(Instant{}),
                         true,
                         !subject.value().get("adopted").empty(),
                         !subject.value().get("all").empty()};
  results.directories = std::move(directories);
  for (; !results.files.empty() && *results.files.back().is_removed; results.files.pop_back())
    results.removed.push_back(results.files.back().path);
  const auto lacks_from = number_in<std::uint64_t>(subject.value().get("lacks")).value_or(0);
  for (const wire::ResultFile& file : results.files)
    results.presence.push_back(results.is_copy() && !results.has_all_files &&
                                       file.size_bytes >= lacks_from &&
                                       !file.stored->value().is_declared
                                   ? FilePresence::not_copied
                                   : FilePresence::stored);
  read_marks(directory, results);
  return results;
}

Result<AttemptResults> read_without_manifest(const std::string& directory, const Fence& attempt) {
  const Result<attempt::AttemptFolder> folder = attempt::AttemptFolder::open(directory);
  if (!folder.ok()) return folder.error();
  const Result<std::optional<attempt::CollectedMark>> mark = folder.value().collected();
  if (!mark.ok()) return mark.error();
  if (!mark.value()) return Error{Code::not_found, directory + " has not been collected"};
  Result<std::vector<wire::ResultFile>> files = result_files(folder.value(), attempt.task);
  if (!files.ok()) return std::move(files).error();
  AttemptResults results;
  results.job = mark.value()->job;
  results.attempt = attempt;
  results.files = std::move(files).value();
  for (wire::ResultFile& file : results.files) file.attempt = attempt;
  results.presence.assign(results.files.size(), FilePresence::stored);
  results.kept_until = mark.value()->at + min_retention;
  return results;
}

Result<AttemptResults> create_manifest(const std::string& directory, const ManifestRequest& request,
                                       const std::function<bool()>& interrupted) {
  Result<AttemptResults> existing = read_manifest(directory, request.attempt);
  if (existing.ok() ||
      (existing.error().code != Code::not_found && existing.error().code != Code::invalid))
    return existing;
  const Result<attempt::AttemptFolder> folder = attempt::AttemptFolder::open(directory);
  if (!folder.ok()) return folder.error();
  Result<std::vector<artifact::Entry>> entries = folder.value().files();
  if (!entries.ok()) return entries.error();
  Result<std::vector<std::string>> left_out = folder.value().left_out();
  if (!left_out.ok()) return std::move(left_out).error();
  std::erase_if(entries.value(), [&](const artifact::Entry& entry) {
    if (entry.size_bytes <= max_output_file_bytes) return false;
    left_out.value().push_back("output file " + entry.path +
                               " exceeds the limit of 1 TiB. It is in " +
                               folder.value().files_path() + " on its worker");
    return true;
  });
  Result<std::vector<std::string>> hashes =
      artifact::hash_files(folder.value().files_path(), entries.value(), true, interrupted);
  if (!hashes.ok()) return std::move(hashes).error();

  const TaskId task = request.attempt.task;
  AttemptResults results;
  results.job = request.job;
  results.attempt = request.attempt;
  results.kept_until = posix::wall_clock() + min_retention;
  const artifact::PathPatterns declared(request.declared);
  const artifact::UnnamedEnvironments environments(entries.value(), request.declared);
  const std::set<std::string> edits =
      request.declares_edits ? select_edits(entries.value()) : std::set<std::string>();
  for (std::size_t i = 0; i < entries.value().size(); ++i) {
    const artifact::Entry& entry = entries.value()[i];
    wire::StoredFile stored;
    stored.content = std::move(hashes.value()[i]);
    stored.is_declared =
        edits.contains(entry.path) || (declared.matches(artifact::changed_path(entry.path)) &&
                                       !environments.contains(entry.path));
    results.files.push_back({task, entry.path, entry.size_bytes, entry.mode, entry.mtime_ns,
                             entry.type == artifact::EntryType::symlink, false, request.attempt,
                             std::optional(std::move(stored))});
  }
  results.presence.assign(results.files.size(), FilePresence::stored);
  using Cause = wire::MissingFiles::Cause;
  for (std::string& message : left_out.value())
    results.problems.push_back(
        {{{task, task}}, Cause::left_out, std::move(message), request.attempt});
  if (!request.doubt.empty())
    results.problems.push_back({{{task, task}}, Cause::unverified, request.doubt, request.attempt});
  Result<std::vector<std::string>> removed = folder.value().removed();
  if (!removed.ok()) return removed.error();
  results.removed = std::move(removed).value();
  for (const artifact::Entry& entry : artifact::read_made_directories(folder.value().descriptor()))
    results.directories.push_back(
        {task, entry.path, 0, entry.mode, entry.mtime_ns, false, true, request.attempt});
  if (results.is_empty()) return results;
  if (Status written = write_manifest(directory, results); !written.ok())
    return std::move(written).error();
  results.has_manifest = true;
  return results;
}

Status append_marks(const std::string& directory, FileMark mark,
                    const std::vector<std::size_t>& files) {
  // The first line break ends a line that a crash cut short. Its dash makes that line invalid.
  std::string lines = "-\n";
  for (const std::size_t file : files) {
    lines += static_cast<char>(mark);
    lines += std::to_string(file);
    lines += '\n';
  }
  const std::string path = directory + "/" + marks_file;
  const posix::Fd marks(::open(path.c_str(), O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC, 0600));
  if (!marks.valid()) return posix::io_error("cannot open " + path);
  return posix::write_all(marks.get(), lines);
}

}  // namespace gpl::peer
