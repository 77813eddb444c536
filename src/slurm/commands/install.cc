#include "gpl/slurm/commands/install.h"

#include <unistd.h>

#include <algorithm>
#include <cstdio>
#include <cstdlib>
#include <filesystem>

#include "gpl/core/text.h"
#include "gpl/posix/error.h"
#include "gpl/posix/file.h"
#include "gpl/posix/spawn.h"
#include "gpl/posix/this_process.h"
#include "gpl/slurm/syntax/command_links.h"

namespace gpl::slurm_commands {
namespace {

/// A tool that is polling never finds the command missing.
Status replace_link(const std::string& target, const std::string& path) {
  const std::string temporary = path + ".gpl-" + std::to_string(::getpid());
  if (::symlink(target.c_str(), temporary.c_str()) != 0)
    return posix::io_error("cannot create " + path);
  if (std::rename(temporary.c_str(), path.c_str()) == 0) return success();
  Error error = posix::io_error("cannot create " + path);
  ::unlink(temporary.c_str());
  return error;
}

/// The path as the user reached it, because an upgrade may point a link in it to a new directory.
std::string stable_program_path() {
  const std::filesystem::path path = posix::started_as();
  std::error_code ignored;
  return std::filesystem::equivalent(path, path.lexically_normal(), ignored)
             ? path.lexically_normal()
             : path;
}

void report_search_order(const std::filesystem::path& directory, const client::Voice& voice) {
  const posix::Command sbatch = posix::command_here({"sbatch"});
  const std::string_view search_path = posix::value_in(sbatch.environment, "PATH").value_or("");
  const bool is_searched = std::ranges::any_of(split(search_path, ':'), [&](auto entry) {
    std::error_code ignored;
    return std::filesystem::equivalent(entry, directory, ignored);
  });
  const std::string real = slurm::find_real_command("sbatch", search_path);
  const bool is_used = is_searched && slurm::is_link_to_gpl(posix::find_program(sbatch).path);
  if (!is_used)
    voice.say((is_searched ? real + " comes earlier on your PATH"
                           : directory.string() + " is not on your PATH") +
              ". To use the links, run: export PATH=" + shell_words({directory}) + ":\"$PATH\"");
  if (!real.empty())
    voice.say(std::string("warning: the links ") + (is_used ? "hide " : "would then hide ") + real +
              " and the other Slurm commands. Pools still use the real ones");
}

}  // namespace

Status install_links(const std::string& directory, const client::Voice& voice) {
  std::error_code error;
  const std::filesystem::path base = std::filesystem::absolute(directory, error);
  if (error) return Error{Code::io, "cannot use " + directory + ": " + error.message()};
  for (const char* name : slurm::command_names)
    if (std::filesystem::exists(std::filesystem::symlink_status(base / name, error)) &&
        !slurm::is_link_to_gpl(base / name))
      return Error{Code::denied, (base / name).string() +
                                     " exists and is not a link to gpl. Choose another directory"};
  if (Status made = posix::make_folders(base, 0777); !made.ok()) return made;
  const std::string program = stable_program_path();
  for (const char* name : slurm::command_names)
    if (Status linked = replace_link(program, base / name); !linked.ok()) return linked;
  voice.say("linked " +
            in_words({std::begin(slurm::command_names), std::end(slurm::command_names)}) + " to " +
            program);
  report_search_order(base, voice);
  voice.say("to remove the links, run: " + shell_words({"gpl", "slurm", "uninstall", base}));
  return success();
}

Status remove_links(const std::string& directory, const client::Voice& voice) {
  if (const auto opened = posix::open_folder(directory); !opened.ok()) return opened.error();
  std::uint64_t removed = 0;
  for (const char* name : slurm::command_names) {
    const std::string path = std::filesystem::path(directory) / name;
    if (!slurm::is_link_to_gpl(path)) continue;
    if (::unlink(path.c_str()) != 0) return posix::io_error("cannot remove " + path);
    ++removed;
  }
  voice.say("removed " + counted(removed, "link") + " from " + directory);
  return success();
}

}  // namespace gpl::slurm_commands
