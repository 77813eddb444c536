#include "gpl/probe/editable_paths.h"

#include "gpl/core/job_paths.h"
#include "gpl/core/text.h"

namespace gpl::probe {

void replace_each(std::string& text, const std::string& old, const std::string& with) {
  for (std::size_t at = text.find(old); at != text.npos; at = text.find(old, at + with.size()))
    text.replace(at, old.size(), with);
}

std::string python_literal(std::string text) {
  replace_each(text, "\\", "\\\\");
  replace_each(text, "'", "\\'");
  return "'" + text + "'";
}

std::string in_job_directory(const std::string& suffix) {
  return "__import__('os').path.abspath(__import__('os').environ.get('GPL_FOLDER', '.') + " +
         python_literal(suffix) + ")";
}

bool may_locate_sources(std::string_view file_name) {
  return file_name.ends_with(".pth") ||
         (file_name.ends_with(".py") && file_name.find("editable") != file_name.npos);
}

std::string with_moved_sources(const std::string& text, const MovedSources& moved) {
  std::vector<std::string> lines;
  for (const std::string_view line : split(text, '\n')) {
    std::string& code = lines.emplace_back(line);
    // setuptools' finders and the package `editables` have paths in string literals.
    for (const auto& [source, place] : moved)
      for (const std::string quote : {"'", "\""})
        for (const std::string& next : {std::string("/"), quote})
          replace_each(code, joined({quote, source, next}, ""),
                       joined({place, " + ", quote, next}, ""));
    for (const auto& [source, place] : moved)
      if (const std::string path(trimmed(line)); is_at_or_below(path, source))
        code = joined({"import sys; sys.path.append(", place, " + ",
                       python_literal(path.substr(source.size())), ")"},
                      "");
  }
  return joined(lines, "\n");
}

}  // namespace gpl::probe
