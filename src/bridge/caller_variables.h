#pragma once

#include <cstdlib>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "gpl/core/text.h"

namespace gpl::bridge {

/// Gives this process the calling program's current variables for as long as it lives. Options such
/// as --env NAME and --secret read them, whether a call or a project names those options.
class CallerVariables {
 public:
  /// Each change is NAME=VALUE, or NAME for a variable that was removed, in hex.
  explicit CallerVariables(const std::vector<std::string>& changes) {
    for (const std::string& change : changes) {
      const std::string entry = bytes_in_hex(change);
      const std::size_t equals = entry.find('=');
      const std::string name = entry.substr(0, equals);
      const char* own = std::getenv(name.c_str());
      own_.try_emplace(name, own != nullptr ? Value(own) : std::nullopt);
      set(name, equals != entry.npos ? Value(entry.substr(equals + 1)) : std::nullopt);
    }
  }
  CallerVariables(const CallerVariables&) = delete;
  CallerVariables& operator=(const CallerVariables&) = delete;
  ~CallerVariables() {
    for (const auto& [name, value] : own_) set(name, value);
  }

 private:
  using Value = std::optional<std::string>;

  static void set(const std::string& name, const Value& value) {
    value ? ::setenv(name.c_str(), value->c_str(), 1) : ::unsetenv(name.c_str());
  }

  std::map<std::string, Value> own_;
};

}  // namespace gpl::bridge
