#include "peer/results/mirror_folders.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstdio>
#include <string_view>
#include <utility>
#include <variant>

#include "gpl/artifact/sync_batch.h"
#include "gpl/attempt/attempt_folder.h"
#include "gpl/attempt/kept_output.h"
#include "gpl/core/text.h"
#include "gpl/posix/error.h"
#include "gpl/posix/fd.h"
#include "gpl/posix/file.h"
#include "gpl/posix/record.h"
#include "gpl/wire/codec.h"

namespace gpl::peer {
namespace {

using attempt::AttemptFolder;

constexpr std::size_t most_subject_bytes = std::size_t{1} << 20U;
constexpr const char* about_file = "about";
constexpr const char* over_file = "over";
constexpr const char* removed_prefix = "removed-";
constexpr std::array<const char*, 2> stream_files = {"stdout", "stderr"};

posix::Record about_record(const MirrorSubject& subject, const std::string& boot_id) {
  posix::Record record;
  record.add("job", std::to_string(subject.job.value));
  record.add("task", std::to_string(subject.task.value));
  record.add("peer", std::to_string(subject.worker.value));
  if (subject.is_adopted) record.add("adopted", "1");
  record.add("boot", boot_id);
  return record;
}

Result<posix::Fd> create_mirror_directory(const std::string& path) {
  if (::mkdir(path.c_str(), 0700) != 0 && errno != EEXIST)
    if (Status made = posix::make_folders(path, 0700); !made.ok()) return std::move(made).error();
  return posix::open_folder(path);
}

Result<MirrorSubject> subject_in(const posix::Record& record, const Fence& fence) {
  const auto job = number_in<std::uint64_t>(record.get("job"));
  const auto task = number_in<std::uint64_t>(record.get("task"));
  const auto peer = number_in<std::uint64_t>(record.get("peer"));
  if (!job || !task || !peer)
    return Error{Code::invalid, "a copy of job output lacks its job, task or peer ID"};
  return MirrorSubject{fence, JobId{*job}, TaskId{*task}, PeerId{*peer},
                       !record.get("adopted").empty()};
}

}  // namespace

std::shared_ptr<StoredRecord> accept_record(const MirrorSubject& subject,
                                            wire::AttemptRecord received) {
  const auto output = attempt::OutputRecord::unpack(received.packed);
  if (!output || received.ended.fence != subject.fence ||
      wire::encode(received.ended).size() > most_subject_bytes)
    return nullptr;
  return std::make_shared<StoredRecord>(StoredRecord{subject.job, std::move(received.ended),
                                                     output->sizes, std::move(received.packed),
                                                     subject.worker, subject.is_adopted});
}

std::string MirrorFolders::path_of(const Fence& fence) const {
  return AttemptFolder::path_of(path_, fence);
}

Result<attempt::KeptOutput> MirrorFolders::open(const MirrorSubject& subject,
                                                std::uint64_t cap_bytes, bool resumable) const {
  const Result<posix::Fd> folder = create_mirror_directory(path_of(subject.fence));
  if (!folder.ok()) return folder.error();
  const int at = folder.value().get();
  if (resumable && ::faccessat(at, about_file, F_OK, 0) != 0) {
    Status written =
        posix::replace_file_at(at, about_file, about_record(subject, boot_id_).encode());
    if (!written.ok()) return std::move(written).error();
  }
  return attempt::KeptOutput::make(at, cap_bytes);
}

Result<MirrorFolders::Found> MirrorFolders::look(const std::string& name) const {
  const auto fence = AttemptFolder::fence_of(name);
  if (!fence) return Error{Code::invalid, "not a copy of job output"};
  const Result<posix::Fd> folder = posix::open_folder(path_ + "/" + name);
  if (!folder.ok()) return folder.error();
  const int at = folder.value().get();
  const Result<std::string> about = posix::read_file_at(at, about_file, most_subject_bytes);
  if (!about.ok()) return about.error();
  const Result<posix::Record> record = posix::Record::decode(about.value());
  if (!record.ok()) return record.error();
  Result<MirrorSubject> subject = subject_in(record.value(), *fence);
  if (!subject.ok()) return std::move(subject).error();
  const Result<attempt::SkippedOutput> skipped = attempt::read_skipped(at);
  if (!skipped.ok()) return skipped.error();
  Found found{subject.value(), {}, std::nullopt};
  for (std::size_t i = 0; i < stream_files.size(); ++i) {
    struct stat file;
    if (::fstatat(at, stream_files.at(i), &file, AT_SYMLINK_NOFOLLOW) != 0) continue;
    found.bytes.at(i) =
        std::max(static_cast<std::uint64_t>(file.st_size), skipped.value().of.at(i).to);
  }
  // A stored copy may have neither the length nor the boot ID.
  const auto length = number_in<std::uint64_t>(record.value().get("length"));
  found.may_be_damaged = length && *length != found.bytes[0] + found.bytes[1];
  if (found.may_be_damaged) return found;
  if (const Result<std::string> over = posix::read_file_at(at, over_file, most_subject_bytes);
      over.ok()) {
    Result<wire::PeerMessage> message = wire::decode<wire::PeerMessage>(over.value());
    if (auto* end = message.ok() ? std::get_if<wire::AttemptOver>(&message.value().body) : nullptr)
      found.over = std::move(*end);
  }
  const std::string_view boot_id = record.value().get("boot");
  found.may_be_damaged = !found.over && !boot_id.empty() && boot_id != boot_id_;
  return found;
}

Result<std::vector<MirrorFolders::Found>> MirrorFolders::list(
    std::vector<std::string>& leftovers) const {
  std::vector<Found> all;
  if (Status made = posix::make_folders(path_, 0700); !made.ok()) return std::move(made).error();
  const Result<posix::Fd> folder = posix::open_folder(path_);
  if (!folder.ok()) return folder.error();
  const Result<std::vector<std::string>> names = posix::names_in(folder.value().get());
  if (!names.ok()) return names.error();
  for (const std::string& name : names.value()) {
    if (name == records_directory) continue;
    Result<Found> found = look(name);
    if (found.ok()) {
      all.push_back(std::move(found).value());
    } else if (found.error().code == Code::not_found || found.error().code == Code::invalid) {
      // A new copy may take the name of an attempt at once.
      AttemptFolder::fence_of(name) ? remove(name) : leftovers.push_back(name);
    }
    // One that cannot be read now stays: the next process of this peer looks again.
  }
  return all;
}

Result<MirrorFolders::Sizes> MirrorFolders::write_rest(const FinishedMirror& copy,
                                                       std::uint64_t cap_bytes) const {
  const Result<posix::Fd> folder = create_mirror_directory(path_of(copy.subject.fence));
  if (!folder.ok()) return folder.error();
  Result<attempt::KeptOutput> opened = attempt::KeptOutput::make(folder.value().get(), cap_bytes);
  if (!opened.ok()) return std::move(opened).error();
  attempt::KeptOutput& output = opened.value();
  for (const wire::Output& piece : copy.unwritten) {
    output.pass_over(piece.at.stream, piece.skipped_bytes);
    if (output.put(piece.at.stream, piece.data, Moment{}, piece.written_at) < piece.data.size())
      return Error{Code::io, "cannot write to " + path_of(copy.subject.fence)};
  }
  const Sizes sizes = {output.bytes(wire::OutputStream::out),
                       output.bytes(wire::OutputStream::err)};
  posix::Record about = about_record(copy.subject, boot_id_);
  about.add("length", std::to_string(sizes[0] + sizes[1]));
  Status written = posix::replace_file_at(folder.value().get(), about_file, about.encode());
  if (!written.ok()) return std::move(written).error();
  return sizes;
}

Status MirrorFolders::write_over(const FinishedMirror& copy) const {
  const Result<posix::Fd> folder = posix::open_folder(path_of(copy.subject.fence));
  if (!folder.ok()) return folder.error();
  return posix::replace_file_at(folder.value().get(), over_file,
                                wire::encode(wire::PeerMessage{0, copy.over}));
}

std::vector<Result<MirrorFolders::Sizes>> MirrorFolders::complete(
    const std::vector<FinishedMirror>& copies, std::uint64_t cap_bytes) const {
  std::vector<Result<Sizes>> results;
  results.reserve(copies.size());
  const auto add_file = [&](artifact::SyncBatch& batch, std::size_t index, const char* file) {
    if (results[index].ok() && results[index].value() != Sizes{})
      batch.add_file(path_, AttemptFolder::name_of(copies[index].subject.fence) + "/" + file);
  };
  const auto sync = [&](const artifact::SyncBatch& batch) {
    const Status synced = batch.sync();
    if (!synced.ok()) results.assign(copies.size(), synced.error());
  };

  artifact::SyncBatch contents;
  for (std::size_t i = 0; i < copies.size(); ++i) {
    results.push_back(write_rest(copies[i], cap_bytes));
    for (const char* file : {about_file, stream_files[0], stream_files[1], "skipped", "times"})
      add_file(contents, i, file);
  }
  sync(contents);

  artifact::SyncBatch markers;
  for (std::size_t i = 0; i < copies.size(); ++i) {
    if (!results[i].ok()) continue;
    if (Status written = write_over(copies[i]); !written.ok())
      results[i] = std::move(written).error();
    add_file(markers, i, over_file);
  }
  sync(markers);
  return results;
}

std::string MirrorFolders::move_away(const Fence& fence) const {
  std::string name = removed_prefix + AttemptFolder::name_of(fence);
  if (::rename(path_of(fence).c_str(), (path_ + "/" + name).c_str()) == 0) return name;
  return errno == ENOENT ? std::string() : AttemptFolder::name_of(fence);
}

void MirrorFolders::remove(const std::string& name) const {
  const Result<posix::Fd> folder = posix::open_folder(path_);
  if (folder.ok()) (void)posix::remove_tree_at(folder.value().get(), name);
}

}  // namespace gpl::peer
