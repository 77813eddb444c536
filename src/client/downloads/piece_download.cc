#include "client/downloads/piece_download.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <optional>
#include <utility>
#include <variant>

#include "gpl/artifact/delivery.h"
#include "gpl/core/job.h"
#include "gpl/core/job_paths.h"
#include "gpl/posix/clock.h"
#include "gpl/posix/error.h"
#include "gpl/posix/file.h"

namespace gpl::client {
namespace {

constexpr std::uint64_t piece_window_bytes = std::uint64_t{16} << 20U;
/// A small file may have grown since it was listed.
constexpr std::uint64_t min_piece_bytes = std::uint64_t{64} << 10U;

Error changes_too_fast() {
  return {Code::busy,
          "changes faster than it can be downloaded. Try again, or wait until the job ends"};
}

}  // namespace

PieceDownload::PieceDownload(Session& session, JobId job, std::span<const WantedFile> files,
                             TransferLine& line, const bool& interrupted)
    : session_(session), job_(job), files_(files), line_(line), interrupted_(interrupted) {
  for (const WantedFile& file : files_) all_bytes_ += file.listed->size_bytes - file.offset;
}

void PieceDownload::send(Request& request) {
  request.asked = session_.ask(
      wire::FetchFile{job_, request.file->listed->task, request.file->listed->path,
                      request.file->offset + request.offset, request.size_bytes},
      [&request](wire::Answer&& answer) { request.response.emplace(std::move(answer)); });
}

void PieceDownload::request_ahead() {
  while (next_file_ < files_.size() && ahead_bytes_ < piece_window_bytes && !interrupted_) {
    const WantedFile& file = files_[next_file_];
    const std::uint64_t bytes = file.listed->size_bytes - file.offset;
    const auto size = static_cast<std::uint32_t>(
        std::clamp<std::uint64_t>(bytes - next_offset_, min_piece_bytes, wire::piece_limit_bytes));
    send(ahead_.emplace_back(Request{&file, next_offset_, size}));
    ahead_bytes_ += size;
    next_offset_ += size;
    if (next_offset_ < bytes) continue;
    ++next_file_;
    next_offset_ = 0;
  }
}

void PieceDownload::drop_requests_of(const WantedFile& file) {
  for (; !ahead_.empty() && ahead_.front().file == &file; ahead_.pop_front())
    ahead_bytes_ -= ahead_.front().size_bytes;
  if (next_file_ == files_.size() || &files_[next_file_] != &file) return;
  ++next_file_;
  next_offset_ = 0;
}

Status PieceDownload::bring(const WantedFile& file, const std::string& directory) {
  Status brought = bring_with_retries(file, directory);
  drop_requests_of(file);
  return brought;
}

Status PieceDownload::bring_with_retries(const WantedFile& file, const std::string& directory) {
  if (!lies_in_a_folder(file.path))
    return Error{Code::denied, "has a path that leads out of the target directory"};
  const std::string path = directory + "/" + file.path;
  if (Status made = posix::make_folders(path.substr(0, path.rfind('/')), 0777); !made.ok())
    return made;
  was_changing_ = false;
  ::unlink(path.c_str());
  Status brought = file.listed->is_link ? bring_link(file, path) : bring_file(file, path);
  for (int again = 0; again < 2 && !brought.ok() && was_changing_ && !interrupted_; ++again) {
    ::unlink(path.c_str());
    brought = bring_file(file, path);
  }
  if (!brought.ok()) ::unlink(path.c_str());  // it may be what fills the disk
  return brought;
}

Result<wire::FilePiece> PieceDownload::piece(const WantedFile& file, std::uint64_t offset) {
  request_ahead();
  std::list<Request> taken;
  if (!ahead_.empty() && ahead_.front().file == &file && ahead_.front().offset == offset) {
    ahead_bytes_ -= ahead_.front().size_bytes;
    taken.splice(taken.end(), ahead_, ahead_.begin());
  } else {
    // The file has changed since it was listed, so what was requested of it is out of date.
    drop_requests_of(file);
    send(taken.emplace_back(Request{&file, offset, wire::piece_limit_bytes}));
  }
  std::optional<wire::Answer>& response = taken.front().response;
  Status waited = session_.run_until([&] { return response || interrupted_; });
  if (!waited.ok()) return std::move(waited).error();
  if (interrupted_) return Error{Code::busy, "was not downloaded: interrupted"};
  if (auto* data = std::get_if<wire::FilePiece>(&*response)) return std::move(*data);
  if (const auto* refused = std::get_if<wire::Refused>(&*response))
    return Error{Code::io, "cannot be downloaded: " + refused->message};
  return Error{Code::io, "cannot be downloaded: unexpected response from the peer"};
}

Status PieceDownload::bring_link(const WantedFile& file, const std::string& path) {
  Result<wire::FilePiece> target = piece(file, 0);
  if (!target.ok()) return std::move(target).error();
  if (::symlink(target.value().data.c_str(), path.c_str()) != 0)
    return posix::io_error("cannot be written");
  return success();
}

Status PieceDownload::bring_file(const WantedFile& file, const std::string& path) {
  const posix::Fd to(
      ::open(path.c_str(), O_WRONLY | O_CREAT | O_EXCL | O_NOFOLLOW | O_CLOEXEC, 0600));
  if (!to.valid()) return posix::io_error("cannot be written");
  std::uint64_t offset = 0;
  wire::FilePiece first;
  for (bool last = false; !last;) {
    Result<wire::FilePiece> got = piece(file, offset);
    if (!got.ok()) return std::move(got).error();
    last = got.value().last;
    if (offset == 0) first = got.value();
    // The peer may read the pieces in any order.
    was_changing_ = (offset > 0 && was_changing_) || got.value().changed_ns != first.changed_ns;
    if (got.value().inode != first.inode) return changes_too_fast();
    if (!last && got.value().data.empty())
      return Error{Code::io, "cannot be downloaded: the peer sent an empty block"};
    if (Status put = posix::write_all(to.get(), got.value().data); !put.ok())
      return Error{put.error().code, "cannot be written: " + put.error().message};
    offset += got.value().data.size();
    here_bytes_ += got.value().data.size();
    line_.show(relative_path(file.listed->path), here_bytes_, all_bytes_);
  }
  if (was_changing_)
    if (const auto now = piece(file, 0); !now.ok() || !now.value().data.starts_with(first.data))
      return changes_too_fast();
  return artifact::set_attributes(to.get(), file.listed->mode, file.listed->mtime_ns);
}

}  // namespace gpl::client
