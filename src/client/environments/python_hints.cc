#include "gpl/client/python_hints.h"

#include <unistd.h>

#include <algorithm>
#include <cstdlib>

#include "gpl/client/project_layout.h"
#include "gpl/core/text.h"

namespace gpl::client {
namespace {

/// Whether an installer failed to write to an environment in a state directory.
bool wrote_to_shared_environment(std::string_view output) {
  return std::ranges::any_of(split(output, '\n'), [](std::string_view line) {
    const auto has = [&](std::string_view text) { return line.find(text) != line.npos; };
    return (has("Permission denied") || has("Read-only file system")) && has("/site-packages") &&
           (has("/unpacked/") || has("/files/environments/"));
  });
}

}  // namespace

std::string python_failure_hint(std::string_view output, const JobSpec& spec) {
  if (!spec.pass_stdin && !spec.calls &&
      (output.find("bdb.BdbQuit") != output.npos || output.find("(Pdb) ") != output.npos))
    return "the debugger quit because the job has no terminal. To stop at breakpoint(), use "
           "'gpl run -t'";
  if (wrote_to_shared_environment(output))
    return "the job's Python environment is read-only, because other jobs share it. Add the "
           "package to your own environment or lock file, and submit the job again. In a 'gpl dev' "
           "session, pip install works";
  return "";
}

bool localize_tracebacks(std::string& text, const std::string& directory) {
  constexpr std::string_view frame = "File \"";
  bool has_changed = false;
  for (std::size_t at = text.find(frame); at != text.npos; at = text.find(frame, at)) {
    at += frame.size();
    const std::size_t end = text.find_first_of("\"\n", at);
    if (end == text.npos || !std::string_view(text).substr(end).starts_with("\", line ")) continue;
    const std::string_view path = std::string_view(text).substr(at, end - at);
    const std::string local = path_at_home(path, directory);
    if (path.find("/gpl") == path.npos || ::access(local.c_str(), F_OK) != 0) continue;
    text.replace(at, end - at, printable(local));
    has_changed = true;
  }
  return has_changed;
}

}  // namespace gpl::client
