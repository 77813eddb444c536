#include "peer/storage/stored_record.h"

#include <fcntl.h>
#include <unistd.h>

#include <optional>
#include <string_view>
#include <utility>

#ifndef __clang_analyzer__  // it takes the library's check for null as a sign that there is one
#define XXH_INLINE_ALL
#endif
#include <xxhash.h>

#include "gpl/core/bytes.h"
#include "gpl/core/text.h"
#include "gpl/posix/error.h"
#include "gpl/posix/file.h"
#include "gpl/posix/file_system.h"
#include "gpl/wire/codec.h"

namespace gpl::peer {
namespace {

constexpr std::size_t record_alignment = 16;
constexpr std::size_t record_header_bytes = 33;
constexpr std::size_t max_record_segment_bytes = std::size_t{64} << 20U;

std::uint64_t aligned_for_record(std::uint64_t bytes) {
  return (bytes + record_alignment - 1) / record_alignment * record_alignment;
}

struct RecordFrame {
  std::string_view ended;
  attempt::OutputRecord output;
  std::uint64_t bytes = 0;
};

std::optional<RecordFrame> parse_record_frame(std::string_view bytes, std::uint64_t seed) {
  if (bytes.size() < record_header_bytes) return std::nullopt;
  const std::uint64_t ended_bytes = read_u32(bytes, 8);
  const std::uint64_t packed_bytes = read_u32(bytes, 12);
  const std::uint64_t size = record_header_bytes + ended_bytes + packed_bytes;
  if (ended_bytes == 0 || size > bytes.size() ||
      XXH3_64bits_withSeed(bytes.data() + 8, size - 8, seed) != read_u64(bytes, 0))
    return std::nullopt;
  auto output = attempt::OutputRecord::unpack(bytes.substr(size - packed_bytes, packed_bytes));
  if (!output) return std::nullopt;
  return RecordFrame{bytes.substr(record_header_bytes, ended_bytes), *std::move(output),
                     aligned_for_record(size)};
}

posix::Fd open_record_segment(const std::string& path) {
  return posix::Fd(::open(path.c_str(), O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC));
}

}  // namespace

std::string record_segment_path(const std::string& directory, std::uint64_t segment) {
  return directory + "/" + std::to_string(segment);
}

std::string StoredRecord::frame() const {
  const std::string outcome = wire::encode(ended);
  std::string rest;
  append_le(rest, outcome.size(), 4);
  append_le(rest, packed.size(), 4);
  append_le(rest, job.value, 8);
  append_le(rest, worker.value, 8);
  append_le(rest, is_adopted ? 1 : 0, 1);
  rest.append(outcome).append(packed);
  std::string bytes;
  append_le(bytes, XXH3_64bits_withSeed(rest.data(), rest.size(), segment + offset), 8);
  bytes += rest;
  bytes.resize(aligned_for_record(bytes.size()));
  return bytes;
}

Result<attempt::OutputRecord> StoredRecord::read() const {
  if (sizes == attempt::StreamSizes{}) return attempt::OutputRecord();
  if (path.empty()) {
    auto output = attempt::OutputRecord::unpack(packed);
    if (output && output->sizes == sizes) return *std::move(output);
    return Error{Code::io, "its record in the state directory is damaged or missing"};
  }
  const posix::Fd file = open_record_segment(path);
  std::string bytes(frame_bytes, '\0');
  if (!file.valid() ||
      ::pread(file.get(), bytes.data(), bytes.size(), static_cast<off_t>(offset)) < 0)
    return posix::io_error("cannot read " + path);
  std::optional<RecordFrame> parsed = parse_record_frame(bytes, segment + offset);
  if (!parsed) return Error{Code::io, "its record in " + path + " is damaged"};
  return std::move(parsed->output);
}

bool StoredRecord::is_cold() const {
  if (path.empty()) return false;
  const posix::Fd file = open_record_segment(path);
  return file.valid() && !(posix::is_cached(file.get(), offset) &&
                           posix::is_cached(file.get(), offset + frame_bytes - 1));
}

Status scan_segments(
    const std::string& directory, const std::function<void(StoredRecord)>& found,
    const std::function<void(std::uint64_t, std::uint64_t, std::uint64_t)>& damaged) {
  const Result<posix::Fd> opened = posix::open_folder(directory);
  const auto names = opened.ok() ? posix::names_in(opened.value().get()) : opened.error();
  if (!names.ok()) return names.error().code == Code::not_found ? success() : Status(names.error());
  Status status = success();
  for (const std::string& name : names.value()) {
    const auto segment = number_in<std::uint64_t>(name);
    if (!segment) continue;
    const std::string path = record_segment_path(directory, *segment);
    const Result<std::string> bytes = posix::read_file_at(AT_FDCWD, path, max_record_segment_bytes);
    if (!bytes.ok() && bytes.error().code != Code::not_found) status = bytes.error();
    for (std::uint64_t offset = 0; bytes.ok() && offset < bytes.value().size();) {
      const std::string_view rest = std::string_view(bytes.value()).substr(offset);
      const std::optional<RecordFrame> frame = parse_record_frame(rest, *segment + offset);
      if (frame) {
        if (auto ended = wire::decode<EndedAttempt>(frame->ended); ended.ok())
          found({JobId{read_u64(rest, 16)}, std::move(ended).value(), frame->output.sizes, "",
                 PeerId{read_u64(rest, 24)}, rest[32] != 0, path, *segment, offset, frame->bytes});
      } else if (damaged && rest.substr(0, record_alignment).find_first_not_of('\0') !=
                                std::string_view::npos) {
        damaged(*segment, offset, offset + record_alignment);
      }
      offset += frame ? frame->bytes : record_alignment;
    }
  }
  return status;
}

}  // namespace gpl::peer
