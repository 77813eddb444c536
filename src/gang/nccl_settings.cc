#include "gang/nccl_settings.h"

#include <fcntl.h>

#include <algorithm>
#include <filesystem>
#include <string>

#include "gpl/core/text.h"
#include "gpl/posix/file.h"

namespace gpl::gang {

bool is_set_in_nccl_files(const posix::Command& command, std::string_view name) {
  constexpr std::size_t max_file_bytes = std::size_t{1} << 20U;
  const auto value = [&](std::string_view variable) {
    return std::string(posix::value_in(command.environment, variable).value_or(""));
  };
  const auto is_set_in = [&](const std::string& file) {
    const std::string path = std::filesystem::path(command.working_folder) / file;
    const std::string text = posix::read_file_at(AT_FDCWD, path, max_file_bytes).value_or("");
    return std::ranges::any_of(split(text, '\n'), [&](std::string_view line) {
      return line.starts_with(name) && line.substr(name.size()).starts_with('=');
    });
  };
  const std::string named = value("NCCL_CONF_FILE");
  return is_set_in(named.empty() ? value("HOME") + "/.nccl.conf" : named) ||
         is_set_in("/etc/nccl.conf");
}

}  // namespace gpl::gang
