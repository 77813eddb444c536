#pragma once

#include <string>
#include <string_view>
#include <vector>

namespace gpl::doctor {

/// Removes private details from another program's message, so that it can be published.
class Redactor {
 public:
  /// `names` are those of users and hosts. `environment` holds "NAME=VALUE".
  Redactor(const std::vector<std::string>& names, const std::vector<std::string>& environment);

  /// Replaces names, values of variables, paths outside the system's directories, network
  /// addresses, and long words that could be keys.
  std::string redact(std::string text) const;

 private:
  std::string redact_word(std::string_view word) const;

  std::vector<std::string> names_;   ///< in lower case
  std::vector<std::string> values_;  ///< the longest first
};

/// For this process's user, host and environment, and for further names.
Redactor own_redactor(std::vector<std::string> names);

}  // namespace gpl::doctor
