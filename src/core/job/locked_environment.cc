#include "gpl/core/locked_environment.h"

#include <algorithm>

#include "gpl/core/job.h"
#include "gpl/core/text.h"

namespace gpl {
namespace {

constexpr std::size_t max_lock_path_bytes = 1024;
constexpr std::size_t max_lock_options = 64;
constexpr std::size_t max_lock_option_bytes = 128;

/// The name of a pixi environment becomes part of a path.
bool is_lock_option(const std::string& option) {
  return option.starts_with("--") && option.size() <= max_lock_option_bytes &&
         is_alphanumeric(option.back()) && std::ranges::all_of(option, [](char c) {
           return is_alphanumeric(c) || c == '-' || c == '_' || c == '.' || c == '=';
         });
}

}  // namespace

bool is_lock_file(std::string_view path) {
  path.remove_prefix(path.rfind('/') + 1);
  return path == "uv.lock" || path == "pixi.lock";
}

std::string pixi_environment_name(const LockedEnvironment& locked) {
  constexpr std::string_view prefix = "--environment=";
  for (const std::string& option : locked.options)
    if (option.starts_with(prefix)) return option.substr(prefix.size());
  return "default";
}

Status validate_locked(const Requirement& requirement) {
  const LockedEnvironment* locked = requirement.locked->get();
  if (locked == nullptr) return success();
  const auto invalid = [&](const std::string& reason) {
    return Error{Code::invalid,
                 "--environment " + in_quotes(relative_path(locked->file)) + ": " + reason};
  };
  if (!is_lock_file(locked->file) || locked->file.size() > max_lock_path_bytes ||
      locked->file.find('\0') != std::string::npos)
    return invalid("expected the path of uv.lock or pixi.lock, of at most " +
                   counted(max_lock_path_bytes, "byte"));
  if (!lies_in_a_folder(locked->file))
    return invalid(
        "the lock file is outside the current directory, so the job would not have its project. "
        "Run gpl from the directory of the lock file");
  if (!requirement.environment.empty()) return invalid("the job also names another environment");
  if (locked->key.size() != locked_key_digits ||
      locked->key.find_first_not_of("0123456789abcdef") != std::string::npos)
    return invalid("invalid key");
  if (locked->options.size() > max_lock_options)
    return invalid("at most " + std::to_string(max_lock_options) +
                   " extras and groups are supported");
  for (const std::string& option : locked->options)
    if (!is_lock_option(option))
      return invalid("invalid name " + in_quotes(option.substr(option.find('=') + 1)));
  if (locked->activation.size() > JobPython::max_activation_bytes)
    return invalid("the activation scripts exceed " +
                   counted(JobPython::max_activation_bytes, "byte"));
  return success();
}

}  // namespace gpl
