#include "gpl/dev/session_host.h"

#include <fcntl.h>
#include <grp.h>
#include <sys/stat.h>

#include <algorithm>
#include <cerrno>
#include <cstdlib>
#include <filesystem>
#include <vector>

#include <poll.h>
#include "dev/image_commands.h"
#include "dev/session_notices.h"
#include "dev/session_shell.h"
#include "dev/sftp_server.h"
#include "dev/small_files.h"
#include "dev/sync_receiver.h"
#include "gpl/attempt/temp_folder.h"
#include "gpl/core/text.h"
#include "gpl/posix/clock.h"
#include "gpl/posix/error.h"
#include "gpl/posix/file.h"
#include "gpl/posix/mount_namespace.h"
#include "gpl/posix/privileges.h"
#include "gpl/posix/process_info.h"
#include "gpl/posix/spawn.h"
#include "gpl/posix/this_process.h"
#include "gpl/probe/machine.h"
#include "gpl/python/package.h"

namespace gpl::dev {
namespace {

// StrictModes would reject any directory below /tmp. This one has mode 0700.
constexpr const char* sshd_settings = R"(AuthenticationMethods publickey
PasswordAuthentication no
StrictModes no
PidFile none
PrintMotd no
PermitUserRC no
GatewayPorts no
MaxSessions 100
ClientAliveInterval 60
ClientAliveCountMax 10
AcceptEnv COLORTERM
)";

std::string format_sshd_config(const std::string& directory, const std::string& sshd,
                               const char* role) {
  // A forced command cannot start internal-sftp.
  const std::string sftp = find_sftp_server(sshd);
  return joined(
      {sshd_settings, "ListenAddress 127.0.0.1:" + variable("GPL_PORT"),
       "HostKey " + quote_for_ssh(directory + "/host_key"),
       "AuthorizedKeysFile " + quote_for_ssh(escape_ssh_tokens(directory) + "/authorized_keys"),
       "ForceCommand exec " +
           shell_words({posix::own_program_for_others(), "__dev", role, directory}),
       sftp.empty() ? "" : "Subsystem sftp " + sftp, ""},
      "\n");
}

/// All logins come from 127.0.0.1, so a penalty for anyone's wrong key would lock out the owner.
/// OpenSSH before 9.8 has no penalties, and rejects the option.
std::vector<std::string> sshd_command(const std::string& sshd, const std::string& config) {
  constexpr const char* no_penalties = "-oPerSourcePenalties=no";
  std::vector<std::string> command = {sshd, "-D", "-e", "-f", config};
  if (run_program({sshd, "-t", "-f", config, no_penalties}).ok())
    command.emplace_back(no_penalties);
  return command;
}

/// sshd ends a login unless the terminal belongs to the group tty, or can be given to it. A job's
/// user namespace lacks that group, so sshd gets a group file with the number that it will see.
Status adapt_terminal_group(const std::string& directory) {
  const posix::Fd terminal(::posix_openpt(O_RDWR | O_NOCTTY));
  const char* device = terminal.valid() ? ::ptsname(terminal.get()) : nullptr;
  const group* tty = ::getgrnam("tty");
  struct stat status {};
  if (::geteuid() == 0 || device == nullptr || tty == nullptr || ::stat(device, &status) != 0 ||
      status.st_gid == tty->gr_gid)
    return success();
  const std::string groups =
      "tty:x:" + std::to_string(status.st_gid) + ":\n" + read_file("/etc/group").value_or("");
  if (Status put = put_file(directory + "/group", groups); !put.ok()) return put;
  Status mounted =
      posix::enter_mount_namespace() && posix::bind_mount(directory + "/group", "/etc/group")
          ? success()
          : posix::io_error("cannot mount a private /etc/group");
  posix::drop_privileges();  // those of the new namespace would hide this process from logins
  return mounted;
}

Status activate_python_layer(const std::string& directory) {
  if (find_executable("python3", variable("PATH")).empty()) return success();
  const std::string layer = directory + "/python";
  const std::string script = directory + "/make_layer.py";
  if (Status put = put_file(script, python::package_file("_session_layer.py")); !put.ok())
    return put;
  if (Status made = run_program({"python3", script, layer}); !made.ok()) return made;
  if (::access((layer + "/bin/pip").c_str(), X_OK) != 0)
    return posix::io_error("cannot run programs in " + layer);
  ::setenv("PATH", (layer + "/bin:" + variable("PATH")).c_str(), 1);
  ::setenv("VIRTUAL_ENV", layer.c_str(), 1);
  return success();
}

/// Prepares the variables, the shell and Python. Returns `warnings` and its own as one text.
Result<std::string> prepare_logins(const std::string& name, const std::string& directory,
                                   std::vector<std::string> warnings = {}) {
  if (const Status layer = activate_python_layer(directory); !layer.ok())
    warnings.push_back("pip has no private layer in this session: " + layer.error().message);

  std::error_code failure;
  const std::string work = std::filesystem::current_path(failure);
  if (failure) return posix::io_error("cannot find the job's directory", failure.value());
  ::setenv("GPL_SESSION_HOST", (name + ".gpl").c_str(), 1);
  ::setenv("GPL_SESSION_WORK", work.c_str(), 1);
  ::setenv("TMUX_TMPDIR", directory.c_str(), 1);  // the user's usual server runs outside the job
  for (const char* port : {"PORT", "GPL_PORT"}) ::unsetenv(port);  // sshd has it
  const Result<std::string> shell = install_shell(directory);
  if (!shell.ok()) return shell.error();
  ::setenv("SHELL", shell.value().c_str(), 1);
  if (Status put = put_file(directory + "/pid", std::to_string(::getpid())); !put.ok())
    return put.error();
  // The initial variables can hold secrets, so logins read them from this process if possible.
  const std::vector<std::string> initial = posix::process_environment(::getpid()).value_or({});
  std::vector<std::string> changed = probe::own_environment();
  std::erase_if(changed, [&](const auto& entry) { return std::ranges::count(initial, entry) > 0; });
  if (Status put = put_file(directory + "/variables", joined(changed, std::string(1, '\0')));
      !put.ok())
    return put.error();
  return joined(warnings, ". ");
}

/// The file `ready` comes last. `gpl dev` reads its fields.
Status prepare_session(const std::string& name, const std::string& directory,
                       const std::string& sshd, bool has_image) {
  if (Status put = put_file(directory + "/sshd_config",
                            format_sshd_config(directory, sshd, has_image ? "enter" : "login"));
      !put.ok())
    return put;
  const Result<std::string> host_key = ensure_ssh_key(directory + "/host_key");
  if (!host_key.ok()) return host_key.error();
  posix::ToolRun id(posix::command_here({"/usr/bin/id", "-un"}));  // it also knows directory users
  const std::string user = id.failure() == 0 && id.wait_for_status() == 0
                               ? std::string(trimmed(id.out()))
                               : variable("USER");
  std::vector<std::string> warnings;
  if (const Status adapted = adapt_terminal_group(directory); !adapted.ok())
    warnings.push_back("logins with a terminal may fail: " + adapted.error().message);
  const Result<std::string> more =
      has_image ? read_file(directory + "/image_ready") : prepare_logins(name, directory);
  if (!more.ok()) return more.error();
  if (!more.value().empty()) warnings.push_back(more.value());
  const std::string work = posix::command_here({}).working_folder;
  const std::string nul(1, '\0');
  return put_file(directory + "/ready",
                  joined({user, host_key.value(), work, joined(warnings, ". ")}, nul));
}

Status restore_job_variables(const std::string& directory, bool needs_all = true) {
  const Result<std::string> variables = read_file(directory + "/variables");
  if (!variables.ok()) return variables.error();
  const std::string own_path = variable("PATH");
  // The account's shell has run this process, possibly after reading its start-up files.
  for (const std::string& entry : probe::own_environment())
    if (const std::string name = entry.substr(0, entry.find('='));
        name.ends_with("_VISIBLE_DEVICES"))
      ::unsetenv(name.c_str());
  const auto host = number_in<pid_t>(read_file(directory + "/pid").value_or(""));
  auto initial = posix::process_environment(host.value_or(0));
  if (!initial.ok() && initial.error().code != Code::unsupported && needs_all)
    return Error{Code::io, "cannot read the session's variables: " + initial.error().message};
  std::vector<std::string> entries = std::move(initial).value_or({});
  std::erase_if(entries, [](const std::string& entry) {
    return entry.starts_with("PORT=") || entry.starts_with("GPL_PORT=");
  });
  for (const std::string_view entry : split(variables.value(), '\0')) entries.emplace_back(entry);
  for (const std::string_view entry : entries) {
    const std::string name(entry.substr(0, entry.find('=')));
    if (name != entry && name != "TERM" && !name.starts_with("SSH_"))
      ::setenv(name.c_str(), std::string(entry.substr(name.size() + 1)).c_str(), 1);
  }
  std::string path = variable("PATH");
  for (const std::string_view each : split(own_path, ':'))
    if (!each.empty() && std::ranges::count(split(path, ':'), each) == 0)
      path.append(":").append(each);
  ::setenv("PATH", path.c_str(), 1);
  return success();
}

/// Returns the runtime's process once the container accepts commands.
Result<pid_t> start_container(const std::vector<std::string>& runtime, const std::string& directory,
                              const std::string& sshd) {
  constexpr int poll_ms = 30;
  if (Status made = posix::make_folders(directory, 0700); !made.ok()) return made.error();
  lend_sftp_server(find_sftp_server(sshd), directory);
  posix::SpawnFailure failure;
  const pid_t pid = posix::spawn(runtime.front(), posix::command_here(runtime), {0, 1, 2}, failure,
                                 posix::signals_not_by_default());
  if (pid < 0) return posix::io_error("cannot run " + runtime.front(), failure.errno_value);
  for (; ::access((directory + "/image_ready").c_str(), F_OK) != 0; ::poll(nullptr, 0, poll_ms))
    if (::waitpid(pid, nullptr, WNOHANG) == pid)
      return Error{Code::io, "the session's container did not start"};
  return pid;
}

/// The runtime dies with this process, which must therefore outlast a SIGTERM.
Error await_container(pid_t runtime) {
  Result<posix::Signals> signals = posix::Signals::create({SIGTERM});
  if (!signals.ok()) return signals.error();
  const bool has_ended = ::wait(nullptr) == runtime;
  if (signals.value().take().empty())
    return {Code::io,
            has_ended ? "the session's container has ended" : "the session's sshd has exited"};
  if (!has_ended) ::waitpid(runtime, nullptr, 0);
  ::_exit(128 + SIGTERM);
}

}  // namespace

Error host_session(const std::string& name, const std::vector<std::string>& runtime) {
  const std::string directory = variable("GPL_SESSION");
  if (directory.empty()) return {Code::invalid, "this is not a job of 'gpl dev'"};
  const std::string sshd = find_executable("sshd", "/usr/sbin:/usr/local/sbin:" + variable("PATH"));
  if (sshd.empty())
    return {Code::not_found, "sshd is not installed on " + variable("GPL_PEER") +
                                 ". Install openssh-server there, whose service need not run, or "
                                 "choose another machine with --on"};
  const bool has_image = !runtime.empty();
  const Result<pid_t> container = has_image ? start_container(runtime, directory, sshd) : 0;
  if (!container.ok()) return container.error();
  if (Status prepared = prepare_session(name, directory, sshd, has_image); !prepared.ok())
    return prepared.error();
  const posix::Fd protection = attempt::protect_from_cleaning(directory);
  if (::geteuid() == 0) ::mkdir("/run/sshd", 0755);  // root's sshd confines its children there
  posix::SpawnFailure failure;
  const pid_t pid =
      posix::spawn(sshd, posix::command_here(sshd_command(sshd, directory + "/sshd_config")),
                   {0, 1, 2}, failure, posix::signals_not_by_default());
  if (pid < 0) return posix::io_error("cannot run " + sshd, failure.errno_value);
  if (has_image) return await_container(container.value());
  start_relaying_notices(directory);
  // Logins run this process's binary, so they keep working when gpl is upgraded.
  while (::waitpid(pid, nullptr, 0) < 0 && errno == EINTR) {
  }
  return {Code::io, "the session's sshd has exited"};
}

Result<int> serve_image(const std::string& name) {
  const std::string directory = variable("GPL_SESSION");
  if (directory.empty()) return Error{Code::invalid, "this is not a job of 'gpl dev'"};
  if (!run_program({"/bin/sh", "-c", "PATH=/usr/bin:/bin:$PATH; cat"}).ok())
    return Error{Code::not_found, "a session needs an image with /bin/sh and cat"};
  const std::string sftp = choose_sftp_server(directory);
  if (Status put = put_file(directory + "/sftp_command", sftp); !put.ok()) return put.error();
  std::vector<std::string> warnings;
  if (sftp.empty())
    warnings.emplace_back(
        "sftp cannot run in this image, so sftp and scp use the worker's files. Copy only to the "
        "job's directory or the home directory");
  const Result<std::string> warning = prepare_logins(name, directory, warnings);
  if (!warning.ok()) return warning.error();
  const Result<posix::Fd> listener = listen_for_commands(directory);
  if (!listener.ok()) return listener.error();
  Result<posix::Signals> signals = posix::Signals::create({SIGCHLD, SIGTERM});
  if (!signals.ok()) return signals.error();
  start_relaying_notices(directory);
  if (Status put = put_file(directory + "/image_ready", warning.value()); !put.ok())
    return put.error();
  serve_commands(listener.value().get(), signals.value());
  return 0;
}

Result<int> enter_image(const std::string& directory, const std::vector<std::string>& arguments) {
  ImageCommand command{arguments, {}, arguments.empty()};
  if (command.is_login) command.arguments = {posix::own_program(), "__dev", "login", directory};
  if (const std::string server(trimmed(variable("SSH_ORIGINAL_COMMAND")));
      command.is_login && server.ends_with("/sftp-server") && ::access(server.c_str(), X_OK) == 0) {
    const std::string inside = read_file(directory + "/sftp_command").value_or("");
    if (inside.empty()) {
      if (restore_job_variables(directory, false).ok() &&
          ::chdir(variable("GPL_SESSION_WORK").c_str()) == 0) {
        char* no_variables[] = {nullptr};  // the image's would select its libraries
        ::execle(server.c_str(), server.c_str(), nullptr, no_variables);
      }
      return posix::io_error("cannot run " + server);
    }
    ::setenv("SSH_ORIGINAL_COMMAND", inside.c_str(), 1);
  }
  for (const std::string& entry : probe::own_environment())
    if (has_word(
            "TERM COLORTERM LOGNAME SSH_AUTH_SOCK SSH_CLIENT SSH_CONNECTION SSH_ORIGINAL_COMMAND",
            entry.substr(0, entry.find('='))))
      command.variables.push_back(entry);
  return run_in_image(directory, std::move(command));
}

Result<int> log_in(const std::string& directory) {
  if (Status restored = restore_job_variables(directory); !restored.ok()) return restored.error();
  const std::string work = variable("GPL_SESSION_WORK");
  if (::chdir(work.c_str()) != 0) return posix::io_error("cannot enter " + work);
  ::setenv("PWD", work.c_str(), 1);
  const std::string command = variable("SSH_ORIGINAL_COMMAND");
  ::unsetenv("SSH_ORIGINAL_COMMAND");
  ::setenv("SHLVL", "1", 1);  // otherwise bash, under any name, reads ~/.bashrc again for a command
  if (command == sync_command) {
    struct stat ready {};
    if (::stat((directory + "/ready").c_str(), &ready) != 0)
      return posix::io_error("cannot read " + directory);
    return receive_edits(posix::mtime_ns(ready));
  }
  const std::string shell = variable("SHELL");
  ::execl(shell.c_str(), shell.c_str(), command.empty() ? nullptr : "-c", command.c_str(), nullptr);
  return posix::io_error("cannot run " + shell);
}

}  // namespace gpl::dev
