#include "startup/service_files.h"

#include <algorithm>
#include <string_view>

namespace gpl::startup {
namespace {

#include "service_templates.inc"

/// Requires that `text` contains `old`.
void replace_first(std::string& text, std::string_view old, const std::string& replacement) {
  text.replace(text.find(old), old.size(), replacement);
}

/// systemd.syntax(7), "Quoting". % starts a specifier, and $ a variable in a command's arguments.
std::string unit_word(std::string_view word, bool is_argument) {
  std::string quoted = "\"";
  for (const char c : word) {
    if (c == '"' || c == '\\') quoted += '\\';
    if (c == '%' || (c == '$' && is_argument)) quoted += c;
    quoted += c;
  }
  return quoted + '"';
}

std::string plist_element(const std::string& tag, std::string_view text) {
  std::string element = "<" + tag + ">";
  for (const char c : text)
    element += c == '&' ? "&amp;" : c == '<' ? "&lt;" : c == '>' ? "&gt;" : std::string(1, c);
  return element + "</" + tag + ">";
}

}  // namespace

std::string format_user_unit(const WorkerCommand& command, const std::string& host) {
  std::string lines;
  for (const auto& [name, value] : command.environment)
    lines.append("Environment=").append(unit_word((name + '=').append(value), false)).append("\n");
  lines += "ExecStart=";
  // systemd refuses quotes and backslashes in a program's path, but not in an argument.
  if (command.program.find_first_of("\"'\\$") != std::string::npos)
    lines += R"(/bin/sh -c 'exec "$$0" "$$@"' )";
  lines += unit_word(command.program, true) + " worker";
  for (const std::string& option : command.options)
    lines.append(" ").append(unit_word(option, true));
  std::string unit(unit_template);
  if (!host.empty()) replace_first(unit, "\n[Unit]\n", "\n[Unit]\nConditionHost=" + host + "\n");
  replace_first(unit, "ExecStart=@GPL_PROGRAM@ worker", lines);
  return unit;
}

std::string format_launchd_agent(const WorkerCommand& command) {
  std::string agent(agent_template);
  for (const auto& [name, value] : command.environment) {
    const std::string key = plist_element("key", name) + "\n    ";
    if (const std::size_t at = agent.find(key); at != std::string::npos) {
      const std::size_t old = at + key.size();
      agent.replace(old, agent.find('\n', old) - old, plist_element("string", value));
    } else {
      agent.insert(agent.find("<key>PATH</key>"), key + plist_element("string", value) + "\n    ");
    }
  }
  if (std::ranges::any_of(command.options,
                          [](const std::string& option) { return option.starts_with("--log="); }))
    replace_first(agent, R"( --log "$log")", "");
  std::string arguments = "<string>worker</string>";
  for (const std::string& option : command.options)
    arguments.append("\n    ").append(plist_element("string", option));
  replace_first(agent, "<string>worker</string>", arguments);
  replace_first(agent, "<string>@GPL_PROGRAM@</string>", plist_element("string", command.program));
  return agent;
}

}  // namespace gpl::startup
