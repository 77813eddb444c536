#include "bridge/package_channel.h"

#include <unistd.h>

#include "gpl/core/bytes.h"
#include "gpl/posix/file.h"

namespace gpl::bridge {

std::vector<std::string> PackageChannel::read() {
  constexpr std::size_t size_bytes = 8;
  const std::string size = posix::read_bytes(STDIN_FILENO, size_bytes).value_or("");
  if (size.size() < size_bytes) return {};
  const std::string body = posix::read_bytes(STDIN_FILENO, read_u64(size, 0)).value_or("");
  std::vector<std::string> records;
  for (std::size_t at = 0; body.size() == read_u64(size, 0) && at + size_bytes <= body.size();
       at += size_bytes + records.back().size())
    records.push_back(body.substr(at + size_bytes, read_u64(body, at)));
  return records;
}

void PackageChannel::send(std::uint64_t id, PackageEvent event, std::uint64_t number,
                          std::string_view data) {
  constexpr std::size_t max_buffered_bytes = 65536;
  if (loop_ != nullptr && unwritten_.empty()) loop_->at_end_of_turn([this] { flush(); });
  for (const std::uint64_t field :
       {id, static_cast<std::uint64_t>(event), number, std::uint64_t{data.size()}})
    append_le(unwritten_, field, sizeof field);
  if (unwritten_.size() + data.size() > max_buffered_bytes) {
    flush();
    (void)posix::write_all(STDOUT_FILENO, data);
    return;
  }
  unwritten_ += data;
  if (loop_ == nullptr) flush();
}

void PackageChannel::flush() {
  (void)posix::write_all(STDOUT_FILENO, unwritten_);
  unwritten_.clear();
}

}  // namespace gpl::bridge
