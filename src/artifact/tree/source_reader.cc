#include "artifact/tree/source_reader.h"

#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <string>
#include <thread>
#include <utility>

#include "artifact/tree/positional_io.h"
#include "gpl/posix/error.h"
#include "gpl/posix/file_system.h"

namespace gpl::artifact {
namespace {

/// Starts a thread if the system allows one, and otherwise runs the task when its result is needed.
constexpr std::launch in_background = std::launch::async | std::launch::deferred;

std::uint64_t size_at_open(const SourceFile& source) {
  return static_cast<std::uint64_t>(source.before.st_size);
}

/// Whether the full chunk at `offset` is a hole, and the file still reaches beyond it.
bool is_hole_at(const SourceFile& source, std::uint64_t offset) {
  if (static_cast<std::uint64_t>(source.before.st_blocks) * 512 >= size_at_open(source) ||
      offset + chunk_size_bytes > size_at_open(source))
    return false;
  const auto end = static_cast<off_t>(offset + chunk_size_bytes);
  const off_t data = posix::seek_data(source.file.get(), static_cast<off_t>(offset));
  if (data < 0 ? errno != ENXIO : data < end) return false;
  struct stat status;
  return ::fstat(source.file.get(), &status) == 0 && status.st_size >= end;
}

Status read_piece(const SourceFile& source, SourceReader::Piece& piece) {
  const std::uint64_t offset = piece.index * chunk_size_bytes;
  std::optional<SharedBytes> bytes =
      read_at(source.file.get(), offset, std::min(chunk_size_bytes, size_at_open(source) - offset));
  if (!bytes) return Error{Code::io, posix::errno_text(errno)};
  if (!bytes->empty()) piece.chunk = Chunk::of(std::move(*bytes));
  return success();
}

}  // namespace

SourceReader::SourceReader(int root, std::vector<const Entry*> files)
    : root_(root), files_(std::move(files)) {}

Error SourceReader::failure(std::size_t file, const Error& error) const {
  return {error.code, "cannot stage " + files_[file]->path + ": " + error.message};
}

Result<std::vector<SourceReader::Piece>> SourceReader::next() {
  for (start_tasks(); !tasks_.empty(); start_tasks()) {
    Task task = tasks_.front().get();
    tasks_.pop_front();
    if (task.error) return std::move(*task.error);
    grown_.insert(grown_.end(), task.grown.begin(), task.grown.end());
    if (task.pieces.empty()) continue;
    // Only now have all earlier chunks of the file been read.
    Piece& last = task.pieces.back();
    if (task.finished) note_if_changed(*files_[last.file], *task.finished, last.notes);
    return std::move(task.pieces);
  }
  return std::vector<Piece>();
}

void SourceReader::start_tasks() {
  static const std::size_t max_tasks = std::min(std::thread::hardware_concurrency(), 7U) + 2;
  while (tasks_.size() < max_tasks) {
    if (large_) {
      start_next_chunk();
    } else if (!grown_.empty()) {
      open_large_file(grown_.back());
      grown_.pop_back();
    } else if (next_file_ == files_.size()) {
      return;
    } else if (files_[next_file_]->size_bytes > chunk_size_bytes) {
      open_large_file(next_file_++);
    } else {
      start_small_files();
    }
  }
}

void SourceReader::start_small_files() {
  constexpr std::size_t max_files = 512;
  const std::size_t first = next_file_;
  std::uint64_t bytes = 0;
  for (; next_file_ < files_.size() && next_file_ - first < max_files; ++next_file_) {
    bytes += files_[next_file_]->size_bytes;
    if (bytes > chunk_size_bytes) break;
  }
  const bool is_only_task = first == 0 && next_file_ == files_.size();
  tasks_.push_back(
      std::async(is_only_task ? std::launch::deferred : in_background,
                 [this, first, end = next_file_] { return read_small_files(first, end); }));
}

SourceReader::Task SourceReader::read_small_files(std::size_t first, std::size_t end) const {
  Task task;
  task.pieces.reserve(end - first);
  std::uint64_t bytes = 0;
  for (std::size_t file = first; file < end && !task.error; ++file) {
    Piece piece{file};
    const Result<std::optional<SourceFile>> opened = open_source(root_, *files_[file], piece.notes);
    if (!opened.ok()) {
      task.error = failure(file, opened.error());
    } else if (const std::optional<SourceFile>& source = opened.value()) {
      if (bytes + size_at_open(*source) > chunk_size_bytes) {
        task.grown.push_back(file);
        continue;
      }
      bytes += size_at_open(*source);
      piece.status = source->before;
      if (const Status read = read_piece(*source, piece); !read.ok())
        task.error = failure(file, read.error());
      note_if_changed(*files_[file], *source, piece.notes);
    }
    task.pieces.push_back(std::move(piece));
  }
  return task;
}

void SourceReader::open_large_file(std::size_t file) {
  large_piece_ = Piece{file};
  Result<std::optional<SourceFile>> opened = open_source(root_, *files_[file], large_piece_.notes);
  if (opened.ok() && opened.value()) {
    large_ = std::make_shared<const SourceFile>(std::move(*opened.value()));
    large_piece_.status = large_->before;
    return;
  }
  Task task;
  if (!opened.ok()) task.error = failure(file, opened.error());
  task.pieces.push_back(large_piece_);
  tasks_.push_back(std::async(std::launch::deferred, [task = std::move(task)] { return task; }));
}

void SourceReader::start_next_chunk() {
  Piece piece = large_piece_;
  const std::uint64_t offset = large_piece_.index++ * chunk_size_bytes;
  piece.is_hole = is_hole_at(*large_, offset);
  piece.is_last = offset + chunk_size_bytes >= size_at_open(*large_);
  tasks_.push_back(std::async(
      piece.is_hole ? std::launch::deferred : in_background, [this, piece, source = large_] {
        Task task;
        Piece& result = task.pieces.emplace_back(piece);
        const Status read = result.is_hole ? success() : read_piece(*source, result);
        if (!read.ok()) task.error = failure(result.file, read.error());
        if (result.is_last) task.finished = source;
        return task;
      }));
  if (piece.is_last) large_.reset();
}

}  // namespace gpl::artifact
