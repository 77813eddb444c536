#include "dev/sftp_server.h"

#include <filesystem>

#include "dev/small_files.h"
#include "gpl/core/command_line.h"
#include "gpl/core/shell_tokens.h"
#include "gpl/core/text.h"
#include "gpl/posix/spawn.h"

namespace gpl::dev {

std::string find_sftp_server(const std::string& sshd) {
  const std::string prefix = sshd.substr(0, sshd.rfind('/')) + "/../";
  std::string places;
  for (const char* place :
       {"lib/openssh:", "libexec/openssh:", "libexec/ssh:", "lib/ssh:", "libexec:"})
    places += prefix + place;
  return find_executable("sftp-server", places);
}

void lend_sftp_server(const std::string& server, const std::string& directory) {
  posix::ToolRun ldd(posix::command_here({"ldd", server}));
  if (ldd.failure() != 0 || ldd.wait_for_status() != 0) return;
  const std::filesystem::path copies = directory + "/sftp";
  std::error_code ignored;  // choose_sftp_server tests the result
  std::filesystem::create_directory(copies, ignored);
  std::filesystem::copy_file(server, copies / "server", ignored);
  for (const std::string& path : shell_tokens(ldd.out(), {}))
    if (const std::string_view name = base_name(path); path.starts_with('/'))
      std::filesystem::copy_file(path, copies / (name.starts_with("ld-") ? "loader" : name),
                                 ignored);
}

std::string choose_sftp_server(const std::string& directory) {
  const std::string copies = directory + "/sftp";
  const std::vector<std::string> commands[] = {
      {find_sftp_server("/usr/bin/sshd")},
      {copies + "/loader", "--library-path", copies, copies + "/server"}};
  for (const std::vector<std::string>& command : commands)
    if (!command.front().empty() && run_program(command).ok()) return shell_words(command);
  return "";
}

}  // namespace gpl::dev
