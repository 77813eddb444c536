#pragma once

#include <map>
#include <string>
#include <vector>

/// The text of a systemd user unit and of a launchd agent, made from the templates in share/.
namespace gpl::startup {

/// No string may contain a control character or invalid UTF-8.
struct WorkerCommand {
  std::string program;               ///< absolute
  std::vector<std::string> options;  ///< after "worker", each as --NAME or --NAME=VALUE
  std::map<std::string, std::string> environment;
};

/// With a `host`, the unit starts only on the machine of that name.
std::string format_user_unit(const WorkerCommand& command, const std::string& host);
std::string format_launchd_agent(const WorkerCommand& command);

}  // namespace gpl::startup
