#include "peer/execution/drain_deadlines.h"

#include <fcntl.h>

#include "gpl/core/text.h"
#include "gpl/posix/file.h"
#include "gpl/posix/record.h"

namespace gpl::peer {

static constexpr const char* deadlines_file_name = "deadlines";

Result<std::vector<DrainDeadline>> read_drain_deadlines(const std::string& state_directory) {
  const std::string path = state_directory + "/peer/" + deadlines_file_name;
  std::vector<DrainDeadline> deadlines;
  const Result<std::string> bytes = posix::read_file_at(AT_FDCWD, path, std::size_t{1} << 20U);
  if (!bytes.ok() && bytes.error().code == Code::not_found) return deadlines;
  if (!bytes.ok()) return bytes.error();
  const Error damaged{Code::invalid, path + " is damaged"};
  const Result<posix::Record> record = posix::Record::decode(bytes.value());
  if (!record.ok()) return damaged;
  for (const std::string& line : record.value().all("deadline")) {
    const std::vector<std::string_view> parts = split(line, ' ');
    const auto at = parts.size() == 3 ? number_in<std::int64_t>(parts[1]) : std::nullopt;
    if (!at || *at < 0) return damaged;
    deadlines.push_back({std::string(parts[0]), Instant{*at}, bytes_in_hex(parts[2])});
  }
  return deadlines;
}

Status write_drain_deadlines(const std::string& state_directory,
                             const std::vector<DrainDeadline>& deadlines) {
  posix::Record record;
  for (const DrainDeadline& each : deadlines)
    record.add(
        "deadline",
        joined({each.device, std::to_string(each.at.since_epoch_ms), hex_of_bytes(each.by)}, " "));
  const Result<posix::Fd> directory = posix::open_folder(state_directory + "/peer");
  if (!directory.ok()) return directory.error();
  return posix::replace_file_at(directory.value().get(), deadlines_file_name, record.encode(),
                                posix::Durability::synced);
}

}  // namespace gpl::peer
