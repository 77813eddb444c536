#include "client/environments/python_path_scan.h"

#include <fcntl.h>

#include <algorithm>
#include <array>
#include <cstddef>
#include <filesystem>
#include <set>
#include <string_view>
#include <utility>

#include "gpl/core/shell_tokens.h"
#include "gpl/core/text.h"
#include "gpl/posix/file.h"

namespace gpl::client {
namespace {

constexpr std::size_t max_script_bytes = std::size_t{256} * 1024;
constexpr ShellSyntax script_syntax{.separators = " \t;&|",
                                    .comments = ShellSyntax::Comments::at_word_start};

bool replaces_python_path(const std::vector<std::string>& words) {
  for (auto word = words.begin(); word != words.end(); ++word) {
    // It may follow "(" or "@", and a makefile may have blanks around the operator.
    const bool is_assignment =
        word->find("PYTHONPATH=") < 2 || word->starts_with("PYTHONPATH:=") ||
        (*word == "PYTHONPATH" && word + 1 != words.end() && (word[1] == "=" || word[1] == ":="));
    const auto keeps = [](const std::string& each) {
      return std::ranges::any_of(
          std::array{"$PYTHONPATH", "${PYTHONPATH", "$(PYTHONPATH"},
          [&](const char* use) { return each.find(use) != std::string::npos; });
    };
    if (is_assignment) return std::none_of(word, words.end(), keeps);
  }
  return false;
}

bool ignores_python_path(const std::vector<std::string>& words) {
  std::string_view program;  // whose options follow
  std::string_view previous;
  for (const std::string_view word : words) {
    const bool is_value = previous == "-X" || previous == "-W" || previous == "-u";
    if (word == "PYTHONPATH" && (program == "unset" || program == "env")) return true;
    if (word.starts_with('-')) {
      if (program == "env" && word == "-i") return true;
      if (program.starts_with("python") &&
          word.find_first_of("IE") < word.find_first_of("cmWX-", 1))
        return true;
    } else if (program != "unset" && (!is_value || (previous == "-u" && program != "env"))) {
      program = word.substr(word.rfind('/') + 1);
    }
    previous = word;
  }
  return false;
}

/// Looks for a line that sets the variable for a child process and does not use its old value.
bool python_script_sets_python_path(const std::filesystem::path& path) {
  std::error_code missing;
  if (path.extension() != ".py" || !std::filesystem::is_regular_file(path, missing)) return false;
  const std::string text =
      posix::read_file_at(AT_FDCWD, path.c_str(), max_script_bytes).value_or("");
  return std::ranges::any_of(split(text, '\n'), [](std::string_view line) {
    const std::string code = joined(shell_tokens(line, script_syntax), "");
    const std::size_t at = code.find("PYTHONPATH");
    if (at == std::string::npos || at != code.rfind("PYTHONPATH") || at == 0) return false;
    const std::string_view rest = std::string_view(code).substr(at - 1);
    return rest.starts_with("[PYTHONPATH]=") || rest.substr(1).starts_with("PYTHONPATH:") ||
           rest.starts_with(",PYTHONPATH=");
  });
}

/// Returns "" for anything but a shell script or a makefile.
std::string read_shell_code(const std::filesystem::path& path) {
  std::error_code missing;
  if (!std::filesystem::is_regular_file(path, missing)) return "";
  Result<std::string> text = posix::read_file_at(AT_FDCWD, path.c_str(), max_script_bytes);
  if (!text.ok()) return "";
  const std::string_view first_line =
      std::string_view(text.value()).substr(0, text.value().find('\n'));
  const bool is_code =
      path.extension() == ".sh" || path.filename() == "Makefile" ||
      (first_line.starts_with("#!") && first_line.find("sh") != std::string_view::npos);
  return is_code ? std::move(text).value() : "";
}

}  // namespace

bool drops_python_path(const std::vector<std::string>& command, const std::string& directory) {
  constexpr std::size_t max_scripts = 32;
  constexpr std::size_t max_names = 2000;
  std::vector<std::string> texts = {joined(command, " ")};
  std::set<std::string> names;
  for (std::size_t i = 0; i < texts.size(); ++i) {
    const std::string text = std::move(texts[i]);
    for (const std::string_view line : split(text, '\n')) {
      const std::vector<std::string> words = shell_tokens(line, script_syntax);
      if (replaces_python_path(words) || ignores_python_path(words)) return true;
      for (const std::string& word : words) {
        if (texts.size() > max_scripts || names.size() >= max_names || !names.insert(word).second)
          continue;
        if (python_script_sets_python_path(std::filesystem::path(directory) / word)) return true;
        std::string code = read_shell_code(std::filesystem::path(directory) /
                                           (word == "make" ? "Makefile" : word));
        if (!code.empty()) texts.push_back(std::move(code));
      }
    }
  }
  return false;
}

}  // namespace gpl::client
