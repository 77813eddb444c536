#include "gpl/gang/program_scan.h"

#include <fcntl.h>

#include <algorithm>
#include <filesystem>
#include <vector>

#include "gpl/core/shell_tokens.h"
#include "gpl/core/text.h"
#include "gpl/posix/file.h"

namespace gpl::gang {
namespace {

constexpr std::size_t max_scanned_files = 200;
constexpr std::size_t max_scanned_bytes = std::size_t{4} << 20U;

/// A job's batch script has a fixed name, attempt::script_path.
bool is_shell_file(std::string_view path) {
  return path.ends_with(".sh") || path.ends_with("/.gpl/script");
}

}  // namespace

ProgramScan::ProgramScan(const posix::Command& command) : top_(command.working_folder) {
  scan_shell(joined(command.argv, " "));
  for (const std::string& word : command.argv) scan_python(word, top_);  // python -c CODE
}

bool ProgramScan::mentions(std::string_view text) const {
  return python_.find(text) != std::string::npos || shell_.find(text) != std::string::npos;
}

void ProgramScan::scan_shell(std::string_view code) {
  for (const std::string_view line : split(code, '\n')) {
    if (trimmed(line).starts_with('#')) continue;
    const std::vector<std::string> words =
        shell_tokens(line, {.separators = " \t\r\"';", .removed = ""});
    shell_.append(joined(words, " ")).push_back('\n');
    for (std::size_t i = 0; i < words.size(); ++i) {
      if (i > 0 && words[i - 1] == "-m")
        scan_module(words[i], top_);
      else if (words[i].ends_with(".py") || is_shell_file(words[i]) || words[i].starts_with("./"))
        scan_file(std::filesystem::path(top_) / words[i]);
    }
  }
}

void ProgramScan::scan_python(std::string_view code, const std::string& folder) {
  python_.append(code).push_back('\n');
  for (const std::string& statement : shell_tokens(code, {.separators = "\n;", .removed = ""})) {
    const std::vector<std::string> words =
        shell_tokens(statement, {.separators = " \t\r,()", .removed = ""});
    const bool is_from = words.size() > 3 && words[0] == "from" && words[2] == "import";
    if (is_from) scan_module(words[1], folder);
    if (!is_from && (words.empty() || words[0] != "import")) continue;
    // A name after `from PACKAGE import` may be a module too.
    const std::string package = is_from ? words[1] + (words[1].ends_with('.') ? "" : ".") : "";
    for (std::size_t i = is_from ? 3 : 1; i < words.size() && !words[i].starts_with('#'); ++i)
      if (words[i] != "as" && words[i - 1] != "as") scan_module(package + words[i], folder);
  }
}

void ProgramScan::scan_module(std::string_view module, const std::string& folder) {
  const std::size_t dots = std::min(module.find_first_not_of('.'), module.size());
  if (dots == 0) imports_.emplace(module.substr(0, module.find('.')));
  std::string path(module.substr(dots));
  std::ranges::replace(path, '.', '/');
  for (std::size_t up = 1; up < dots; ++up) path.insert(0, "../");
  for (const std::string& base : {folder, top_, top_ + "/src"})
    for (const char* ending : {".py", "/__init__.py", "/__main__.py"})
      scan_file(joined({base, path}, "/") + ending);
}

void ProgramScan::scan_file(const std::string& path) {
  const std::filesystem::path normal = std::filesystem::path(path).lexically_normal();
  const std::size_t scanned = python_.size() + shell_.size();
  std::error_code none;
  if (files_.size() >= max_scanned_files || scanned >= max_scanned_bytes ||
      !std::filesystem::is_regular_file(normal, none) || !files_.insert(normal).second)
    return;
  const std::string text =
      posix::read_file_at(AT_FDCWD, normal, max_scanned_bytes - scanned).value_or("");
  const std::string_view first_line = std::string_view(text).substr(0, text.find('\n'));
  const bool has_interpreter = first_line.starts_with("#!");
  if (normal.extension() == ".py" || (has_interpreter && first_line.find("python") != text.npos))
    scan_python(text, normal.parent_path());
  else if (is_shell_file(path) || has_interpreter)
    scan_shell(text);
}

}  // namespace gpl::gang
