#include "gpl/client/ssh_host.h"

#include <unistd.h>

#include <functional>
#include <optional>
#include <utility>

#include "gpl/config/folders.h"
#include "gpl/core/text.h"
#include "gpl/posix/error.h"
#include "gpl/posix/foreground_process.h"

namespace gpl::client {
namespace {

/// Returns a value from the output of `ssh -G`, or "" if it is not set.
std::string_view ssh_setting(std::string_view settings, const std::string& name) {
  for (const std::string_view line : split(settings, '\n'))
    if (line.starts_with(name + " ") && line != name + " none") return line.substr(name.size() + 1);
  return "";
}

/// The name covers all settings: ssh's own %C is the same for hosts behind different proxies.
std::optional<std::string> private_control_path(const std::string& state,
                                                const std::string& settings) {
  if (!config::use_state_folder(state).ok()) return std::nullopt;
  // ssh first binds the socket under a name with a random suffix of this length.
  const std::string suffix(17, 'x');
  const Result<std::string> path =
      config::socket_path(state, "ssh-" + hex(std::hash<std::string>()(settings)) + suffix);
  if (!path.ok()) return std::nullopt;
  std::string escaped;
  for (const char c : path.value()) escaped.append(c == '%' ? 2 : 1, c);
  return escaped.substr(0, escaped.size() - suffix.size());
}

}  // namespace

Result<SshHost> SshHost::configure(SshAddress address, const std::string& state_directory,
                                   bool may_log_in) {
  SshHost host;
  const auto add = [&](std::initializer_list<std::string> more) {
    host.arguments_.insert(host.arguments_.end(), more);
  };
  add({"ssh", "-T", "-oClearAllForwardings=yes", "-oPermitLocalCommand=no"});
  if (!address.user.empty()) add({"-l", address.user});
  if (address.port != 0) add({"-p", std::to_string(address.port)});
  host.address_ = std::move(address);

  posix::Command query = posix::command_here(host.arguments_);
  query.argv.insert(query.argv.end(), {"-G", "--", host.address_.host});
  if (query.working_folder.empty()) query.working_folder = "/";
  posix::ToolRun ssh(query);
  if (ssh.failure() != 0)
    return Error{Code::not_found, host.address_.url() + ": cannot run ssh (" +
                                      posix::errno_text(ssh.failure()) +
                                      "). Install the OpenSSH client, or add it to PATH"};
  if (int status = ssh.wait_for_status(); status != 0)
    return host.failure(WEXITSTATUS(status), ssh.err());
  const std::string settings = ssh.out();
  host.destination_ = {std::string(ssh_setting(settings, "user")),
                       std::string(ssh_setting(settings, "hostname")),
                       number_in<std::uint16_t>(ssh_setting(settings, "port")).value_or(0)};
  const auto has = [&](const char* name) { return !ssh_setting(settings, name).empty(); };

  if (has("remotecommand")) add({"-oRemoteCommand=none"});
  if (ssh_setting(settings, "serveraliveinterval") == "0") add({"-oServerAliveInterval=10"});
  // With a jump host, the timeout would include the time spent at its password prompt.
  const bool has_proxy = has("proxyjump") || has("proxycommand");
  if (!has("connecttimeout") && !has_proxy)
    add({"-oConnectTimeout=" + std::to_string(connect_timeout_seconds)});
  host.is_direct_ = may_log_in && !has_proxy && !has("bindaddress") && !has("bindinterface");
  if (!has("controlpath"))
    if (const auto path = private_control_path(state_directory, settings))
      add({"-S", *path, "-oControlMaster=auto", "-oControlPersist=600"});
  if (!may_log_in) add({"-oProxyCommand=false", "-oLogLevel=QUIET"});
  return host;
}

std::vector<std::string> SshHost::command(const std::string& script) const {
  std::vector<std::string> arguments = arguments_;
  arguments.insert(arguments.end(), {"--", address_.host, shell_words({"sh", "-c", script})});
  return arguments;
}

Result<std::string> SshHost::run(const std::string& script, std::string_view input) const {
  const Result<posix::Fd> in = posix::make_stream_file(input);
  const Result<posix::Fd> out = posix::make_stream_file();
  const Result<posix::Fd> errors = posix::make_stream_file();
  for (const auto* file : {&in, &out, &errors})
    if (!file->ok()) return file->error();
  const auto ssh = posix::ForegroundProcess::start(
      command("exec 2>&1; echo " + std::string(ssh_marker) + "; " + script),
      {in.value().get(), out.value().get(),
       ::isatty(STDERR_FILENO) != 0 ? STDERR_FILENO : errors.value().get()});
  if (!ssh.ok()) return ssh.error();
  const int exit_code = ssh.value()->wait();
  const std::string output = posix::read_stream_file(out.value());
  const std::size_t start = output.find(ssh_marker);
  if (start == std::string::npos || exit_code == 255)
    return failure(exit_code,
                   output.substr(0, start) + "\n" + posix::read_stream_file(errors.value()));
  std::string text(trimmed(std::string_view(output).substr(start + ssh_marker.size())));
  if (exit_code == 0) return text;
  return Error{Code::io, text.empty() ? "exit code " + std::to_string(exit_code) : text};
}

Error SshHost::failure(int exit_code, std::string_view errors) const {
  constexpr std::size_t max_lines = 3;
  constexpr std::size_t max_line_bytes = 300;
  std::vector<std::string> lines;
  for (const std::string_view line : split(errors, '\n')) {
    if (!trimmed(line).empty()) lines.emplace_back(trimmed(line).substr(0, max_line_bytes));
    if (lines.size() > max_lines) lines.erase(lines.begin());
  }
  Error error{Code::not_found, address_.url() + ": ssh exited with code " +
                                   std::to_string(exit_code) +
                                   (lines.empty() ? "" : " (" + joined(lines, "; ") + ")")};
  // ssh has one exit code for all of its own failures.
  for (const char* text :
       {"Permission denied (", "Host key verification failed", "Too many authentication failures"})
    if (errors.find(text) != std::string_view::npos) error.code = Code::denied;
  return error;
}

}  // namespace gpl::client
