#include "gpl/core/command_line.h"

#include <algorithm>

#include "gpl/core/text.h"

namespace gpl {

std::string_view base_name(std::string_view path) { return path.substr(path.rfind('/') + 1); }

std::size_t program_index(const std::vector<std::string>& command) {
  constexpr std::string_view options_with_names =
      "--extra --no-extra --group --no-group --only-group --package --with -w --with-editable "
      "--with-requirements --env-file --project --directory --python --unset -u --signal";
  std::size_t program = 0;
  for (;;) {
    const std::string_view name = base_name(command[program]);
    std::size_t next = program + 1;
    if (name == "uv" && next < command.size() && command[next] == "run")
      ++next;
    else if (!has_word("env time nice timeout stdbuf numactl", name))
      return program;
    for (; next < command.size(); ++next) {
      const std::string& word = command[next];
      if (word == "-m" && name == "uv") return program;
      if (has_word(options_with_names, word))
        ++next;
      else if (!word.empty() && !word.starts_with('-') && !is_digit(word[0]) &&
               word.find('=') == std::string::npos)
        break;
    }
    if (next >= command.size()) return program;
    program = next;
  }
}

}  // namespace gpl
