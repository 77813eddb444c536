#include "gpl/probe/program_check.h"
#include <sys/stat.h>
#include <cerrno>
#include <filesystem>
#include "gpl/core/command_line.h"
#include "gpl/core/job_paths.h"
#include "gpl/core/text.h"
#include "gpl/posix/clock.h"
#include "gpl/probe/elf_file.h"
#include "probe/devices/probe_process.h"
#include "probe/devices/system_root.h"

namespace gpl::probe {
namespace {

/// The program that the kernel, or env(1), starts for a script.
std::string interpreter_of_script(std::string_view start) {
  std::vector<std::string_view> words =
      split(start.substr(2, start.find_first_of("\t\r\n") - 2), ' ');
  std::erase(words, "");
  if (words.empty()) return "";
  return std::string(
      words[words.size() == 2 && words[0].ends_with("/env") && !words[1].starts_with('-') ? 1 : 0]);
}

/// The loader's complaint about a missing library or symbol version, or "".
std::string ask_loader(posix::Command job, const std::string& loader, const std::string& path) {
  // The loader would take $ORIGIN from the link.
  std::error_code error;
  const std::string real = std::filesystem::is_symlink(path, error)
                               ? std::filesystem::canonical(path, error).string()
                               : "";
  job.argv = {loader, "--list", real.empty() ? path : real};
  const ProbeAnswer answer = run_probes({{job}}).front();
  if (answer.ending == ProbeAnswer::Ending::not_started && answer.number == ENOENT)
    return loader + " does not exist";
  for (const std::string_view line : lines_with_text(answer.err))
    if (line.find("loading shared librar") != line.npos || line.find(": version `") != line.npos)
      return std::string(line.substr(line.find(": ") + 2));
  return "";
}

}  // namespace

ProgramCheck::Finding ProgramCheck::check(posix::Command job, const std::string& name,
                                          bool follows_script) {
  job.argv = {name};
  const posix::Program program = posix::find_program(job);
  // Every machine has the same staged files.
  const bool is_staged = !name.starts_with('/') && name.find('/') != std::string::npos;
  if (program.failure.errno_value != 0) return {is_staged ? "" : "is not installed"};
  const std::string path = std::filesystem::path(job.working_folder) / program.path;
  const std::string visible = posix::seen_in(job.view, path);
  struct stat status = {};
  if (::stat(visible.c_str(), &status) != 0) return {};
  const std::string size = std::to_string(status.st_size);
  const std::string key =
      joined({program.path, size, std::to_string(posix::mtime_ns(status)),
              std::string(posix::value_in(job.environment, "LD_LIBRARY_PATH").value_or(""))},
             " ");
  if (const auto known = passed_.find(key); known != passed_.end()) return {"", known->second};

  const ElfFile file(visible);
  if (const std::string start = file.read(0, 256); start.starts_with("#!")) {
    const std::string interpreter = interpreter_of_script(start);
    const std::string lack =
        follows_script && !interpreter.empty() ? check(job, interpreter, false).lack : "";
    return {lack.empty() ? "" : "needs " + interpreter + ", which " + lack};
  }
  if (const std::string loader = file.interpreter(); base_name(loader).starts_with("ld-"))
    if (const std::string error = ask_loader(job, loader, path); !error.empty())
      return {"cannot be loaded (" + error + ")"};
  constexpr std::size_t max_remembered = 256;
  if (passed_.size() == max_remembered) passed_.clear();
  std::uint32_t& build = passed_[key];
  // A shell only starts the programs that matter.
  if (!has_word("sh bash dash zsh env", base_name(name)))
    for (const char c : file.build_id() + size) build = build * 31 + static_cast<unsigned char>(c);
  return {"", build};
}

}  // namespace gpl::probe
