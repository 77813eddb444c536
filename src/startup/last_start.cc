#include "startup/last_start.h"

#include <fcntl.h>
#include <unistd.h>

#include <cstdlib>
#include <filesystem>

#include "gpl/core/text.h"
#include "gpl/posix/error.h"
#include "gpl/posix/file.h"
#include "gpl/posix/this_process.h"

namespace gpl::startup {

std::vector<std::string> format_worker_options(const cli::ParsedOptions& options,
                                               const std::string& directory) {
  std::vector<std::string> arguments;
  for (const auto& [name, values] : options.values) {
    if (name == "detach") continue;
    if (values.empty()) arguments.push_back("--" + name);
    for (const std::string& value : values) {
      std::string& option = arguments.emplace_back("--" + name);
      if (value.empty()) continue;
      option += '=';
      option += name == "log" ? (std::filesystem::path(directory) / value).string() : value;
    }
  }
  return arguments;
}

/// The file has CUDA_VISIBLE_DEVICES and then the arguments, separated by null bytes.
Status record_last_start(const Service& service) {
  std::string text = service.options.visible_cards;
  for (const std::string& argument : service.arguments)
    if (!argument.starts_with("--join")) text += '\0' + argument;
  const std::string& state = service.folders.state;
  if (posix::read_file_at(AT_FDCWD, state + "/peer/command", text.size()).value_or("") == text)
    return success();
  const Result<posix::Fd> directory = posix::open_folder(state + "/peer");
  if (!directory.ok()) return directory.error();
  return posix::replace_file_at(directory.value().get(), "command", text,
                                posix::Durability::synced);
}

Status repeat_last_start(const std::string& state_directory) {
  const Result<std::string> text =
      posix::read_file_at(AT_FDCWD, state_directory + "/peer/command", std::size_t{1} << 20U);
  if (!text.ok()) return text.error().code == Code::not_found ? success() : text.error();
  std::vector<std::string> arguments;
  for (const std::string_view each : split(text.value(), '\0')) arguments.emplace_back(each);
  if (arguments.size() < 2 || arguments == std::vector<std::string>{"", "worker"}) return success();
  if (!arguments.front().empty()) ::setenv("CUDA_VISIBLE_DEVICES", arguments.front().c_str(), 1);
  arguments.front() = posix::started_as();
  arguments.emplace_back("--detach");
  (void)posix::write_all(STDOUT_FILENO, shell_words(arguments) + "\n");
  std::vector<char*> pointers(arguments.size() + 1);
  for (std::size_t i = 0; i < arguments.size(); ++i) pointers[i] = arguments[i].data();
  ::execv(pointers.front(), pointers.data());
  return posix::io_error("cannot execute " + arguments.front());
}

}  // namespace gpl::startup
