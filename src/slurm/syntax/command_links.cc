#include "gpl/slurm/syntax/command_links.h"

#include <unistd.h>

#include <filesystem>

#include "gpl/core/text.h"
#include "gpl/posix/this_process.h"

namespace gpl::slurm {

bool is_link_to_gpl(const std::string& path) {
  std::error_code error;
  const std::filesystem::path target = std::filesystem::read_symlink(path, error);
  return !error && (target.filename() == "gpl" ||
                    std::filesystem::canonical(path, error).filename() == "gpl" ||
                    std::filesystem::equivalent(path, posix::own_program(), error) ||
                    std::filesystem::equivalent(path, posix::installed_program(), error));
}

std::string find_real_command(std::string_view name, std::string_view search_path) {
  for (const std::string_view directory : split(search_path, ':')) {
    std::string path = std::filesystem::path(directory.empty() ? "." : directory) / name;
    std::error_code ignored;
    if (std::filesystem::is_regular_file(path, ignored) && ::access(path.c_str(), X_OK) == 0 &&
        !is_link_to_gpl(path))
      return path;
  }
  return "";
}

}  // namespace gpl::slurm
