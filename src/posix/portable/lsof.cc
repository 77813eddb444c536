#include <charconv>
#include <string_view>
#include <utility>

#include "gpl/core/text.h"
#include "posix/portable/lsof.h"
#include "posix/portable/utility.h"

namespace gpl::posix {
namespace {

/// Leaves caret notation, such as ^A, as it is, because lsof does not escape a literal caret.
std::string unescape_lsof_name(std::string_view text) {
  constexpr std::string_view letters = "\\bfnrt";
  constexpr std::string_view meanings = "\\\b\f\n\r\t";
  std::string name;
  while (!text.empty()) {
    const char* at = text.data();
    unsigned char byte = 0;
    if (text.size() >= 4 && text.starts_with("\\x") &&
        std::from_chars(at + 2, at + 4, byte, 16).ptr == at + 4) {
      name += static_cast<char>(byte);
      text.remove_prefix(4);
    } else if (text.size() >= 2 && text[0] == '\\' && letters.find(text[1]) != letters.npos) {
      name += meanings[letters.find(text[1])];
      text.remove_prefix(2);
    } else {
      name += text[0];
      text.remove_prefix(1);
    }
  }
  return name;
}

void set_lsof_field(LsofFile& file, char field, std::string_view value) {
  if (field == 'f') file.descriptor = value;
  if (field == 't') file.type = value;
  if (field == 'd') file.device = value;
  if (field == 'n') file.name = unescape_lsof_name(value);
  if (field == 's') file.size_bytes = number_in<std::uint64_t>(value).value_or(0);
  if (field == 'a') file.is_writable = value == "w" || value == "u";
  if (field == 'k') file.is_unlinked = value == "0";
  if (field == 'T' && value == "ST=LISTEN") file.is_listening = true;
}

}  // namespace

std::vector<LsofFile> run_lsof(const std::vector<std::string>& selection) {
  // These options avoid name lookups, warnings, and calls that can block on a mount.
  std::vector<std::string> arguments{"lsof", "-blnPw", "-F", "puftdnsakT", "-a"};
  arguments.insert(arguments.end(), selection.begin(), selection.end());
  // Exit code 1 includes the case that one of the processes has no matching file.
  const std::string text = read_utility(std::move(arguments), 1);
  std::vector<LsofFile> files;
  LsofFile process;
  for (const std::string_view line : split(text, '\n')) {
    if (line.empty()) continue;
    const std::string_view value = line.substr(1);
    if (line[0] == 'p') process.pid = number_in<pid_t>(value).value_or(0);
    if (line[0] == 'u') process.user = value;
    if (line[0] == 'f') files.push_back(process);
    if (!files.empty()) set_lsof_field(files.back(), line[0], value);
  }
  return files;
}

}  // namespace gpl::posix
