#include "gpl/core/packed_environment.h"

#include "gpl/core/text.h"

namespace gpl {

std::string pack_environment(const std::vector<std::string>& entries) {
  std::string packed;
  for (const std::string& entry : entries)
    packed.append(std::to_string(entry.size())).append(":").append(entry);
  return packed;
}

Result<std::vector<EnvironmentVariable>> unpack_environment(std::string_view packed) {
  const Error damaged{Code::invalid, "the job's environment variables are damaged"};
  std::vector<EnvironmentVariable> variables;
  for (TextCursor in(packed); !in.at_end();) {
    const auto size = number_in<std::size_t>(in.take_while(is_digit));
    if (!size || !in.take(':')) return damaged;
    const std::string_view entry = in.take_while([](char c) { return c != '\0'; }, *size);
    const std::size_t equals = entry.find('=');
    if (entry.size() != *size || equals == 0 || equals == entry.npos) return damaged;
    variables.push_back(
        {std::string(entry.substr(0, equals)), std::string(entry.substr(equals + 1))});
  }
  return variables;
}

}  // namespace gpl
