#include <algorithm>
#include "gpl/core/text.h"
#include "gpl/posix/machine_info.h"
#include "gpl/probe/conda_environment.h"
#include "gpl/probe/machine.h"
#include "probe/devices/system_root.h"

namespace gpl::probe {

std::optional<ToolEnvironment> read_tool_environment(const std::string& path,
                                                     bool may_have_python) {
  // A record has its dependencies before its long list of files.
  constexpr std::size_t record_start_bytes = 8192;
  constexpr std::string_view dependency = "\"__glibc >=2.";
  const SystemRoot files;
  const std::string records = path + "/conda-meta/";
  if (path.empty() || !files.is_folder(records) ||
      (!may_have_python &&
       (files.exists(path + "/bin/python3") || files.exists(path + "/bin/python"))))
    return std::nullopt;
  int minor = 0;
  for (const std::string& name : files.names(records)) {
    const std::string text = files.read(records + name, record_start_bytes).value_or("");
    if (const std::size_t at = text.find(dependency); at != std::string::npos)
      minor = std::max(
          minor, number_in<int>(TextCursor(std::string_view(text).substr(at + dependency.size()))
                                    .take_while(is_digit))
                     .value_or(0));
  }
  return ToolEnvironment{files.real_path(path).value_or(path),
                         make_platform(posix::is_macos() ? "macos" : "linux", architecture()),
                         minor > 0 ? "2." + std::to_string(minor) : ""};
}

}  // namespace gpl::probe
