#include "gpl/dev/ssh_entry.h"

#include <fcntl.h>
#include <sys/file.h>
#include <sys/stat.h>

#include <algorithm>
#include <array>
#include <cstdio>
#include <filesystem>

#include "dev/small_files.h"
#include "gpl/core/service.h"
#include "gpl/posix/error.h"
#include "gpl/posix/file.h"
#include "gpl/posix/foreground_process.h"
#include "gpl/posix/this_process.h"

namespace gpl::dev {
namespace {

constexpr const char* ssh_settings = R"(  IdentitiesOnly yes
  PubkeyAuthentication yes
  PreferredAuthentications publickey
  StrictHostKeyChecking yes
  UpdateHostKeys no
  ServerAliveInterval 10
  ServerAliveCountMax 6
)";

bool has_only(std::string_view text, std::string_view punctuation) {
  return !text.empty() && std::ranges::all_of(text, [&](char c) {
    return is_alphanumeric(c) || punctuation.find(c) != punctuation.npos;
  });
}

/// An editor starts ssh without the variables of the user's shell.
std::vector<std::string> proxy_arguments(JobId job, const std::string& peers) {
  std::vector<std::string> arguments = {"env"};
  for (const char* name : {"XDG_CONFIG_HOME", "XDG_STATE_HOME"})
    if (!variable(name).empty()) arguments.push_back(std::string(name) + "=" + variable(name));
  arguments.insert(arguments.end(), {"GPL_PEERS=" + peers, posix::started_as(), "__dev", "proxy",
                                     std::to_string(job.value)});
  return arguments;
}

/// An Include after a Host line would apply only to that host. The file is often a symbolic link.
Status prepend_line(const std::string& path, const std::string& line) {
  struct stat status {};
  if (::lstat(path.c_str(), &status) != 0 && errno == ENOENT) return put_file(path, line + "\n");
  std::error_code ignored;
  const std::string real = std::filesystem::canonical(path, ignored);
  if (::stat(real.c_str(), &status) != 0 || ::access(real.c_str(), W_OK) != 0)
    return posix::io_error("cannot write " + path);
  const Result<std::string> text = read_file(real);
  return text.ok() ? put_file(real, line + "\n\n" + text.value(), status.st_mode & 0777U)
                   : text.error();
}

}  // namespace

std::vector<std::string> SshEntry::command(const std::string& remote) const {
  return {"ssh", "-F", file(), "-T", "-o", "BatchMode=yes", host(), remote};
}

Result<posix::Fd> SshEntry::lock() const {
  if (Status made = posix::make_folders(directory_, 0700); !made.ok()) return made.error();
  posix::Fd held(::open((directory_ + "/lock").c_str(), O_RDWR | O_CREAT | O_CLOEXEC, 0600));
  if (!held.valid()) return posix::io_error("cannot write to " + directory_);
  ::flock(held.get(), LOCK_EX);  // without locks, two commands can at worst start two sessions
  return held;
}

Result<std::string> SshEntry::public_key() const { return ensure_ssh_key(directory_ + "/key"); }

Status SshEntry::write(JobId job, const SessionLogin& login, const std::string& peers) const {
  // A worker must not be able to add directives, which could run commands here.
  if (!has_only(login.user, "._-@") || login.user.starts_with('-') ||
      !has_only(login.host_key, " +/=-"))
    return Error{Code::io,
                 "the session has an unusable host key or user name: " + in_quotes(login.user)};
  const std::vector<std::string> proxy = proxy_arguments(job, peers);
  if (const std::string all = directory_ + joined(proxy, " "); printable(all) != all)
    return Error{Code::io, "ssh cannot use a path with control characters: " + printable(all)};
  const std::string known_hosts = directory_ + "/" + name_ + ".known_hosts";
  if (Status put = put_file(known_hosts, host() + " " + login.host_key + "\n"); !put.ok())
    return put;
  return put_file(file(),
                  joined({"# Written by 'gpl dev', which replaces this file.", "Host " + host(),
                          "  User " + login.user, "  HostKeyAlias " + host(),
                          "  ProxyCommand " + escape_ssh_tokens(shell_words(proxy)),
                          "  IdentityFile " + quote_for_ssh(escape_ssh_tokens(directory_ + "/key")),
                          "  UserKnownHostsFile " + quote_for_ssh(escape_ssh_tokens(known_hosts)),
                          ssh_settings},
                         "\n"));
}

Status SshEntry::test(bool with_terminal) const {
  std::vector<std::string> login = command("true");
  if (with_terminal) *std::find(login.begin(), login.end(), "-T") = "-tt";
  const Result<posix::Fd> input = posix::make_stream_file();
  const Result<posix::Fd> output = input.ok() ? posix::make_stream_file() : input.error();
  if (!output.ok()) return output.error();
  const auto ssh = posix::ForegroundProcess::start(
      login, {input.value().get(), output.value().get(), output.value().get()});
  if (!ssh.ok()) return ssh.error();
  const std::optional<int> code = ssh.value()->wait_for(seconds(120));
  if (code == 0) return success();
  return Error{Code::io, (code ? "" : "no response for 2 minutes. ") +
                             std::string(trimmed(posix::read_stream_file(output.value())))};
}

bool SshEntry::ask_to_include(const std::string& line) const {
  const std::string refusal = directory_ + "/do-not-ask";
  if (::tcgetpgrp(STDIN_FILENO) != ::getpgrp() || ::isatty(STDERR_FILENO) == 0 ||
      ::access(refusal.c_str(), F_OK) == 0)
    return false;
  std::fprintf(stderr,
               "gpl: ssh and editors find your sessions through this line:\n  %s\ngpl: add it to "
               "~/.ssh/config? [y/N] ",
               line.c_str());
  std::array<char, 256> typed{};
  if (std::fgets(typed.data(), typed.size(), stdin) == nullptr) return false;
  const std::string response = to_lower(trimmed(typed.data()));
  if (response == "n" || response == "no") (void)put_file(refusal, "");
  return response == "y" || response == "yes";
}

bool SshEntry::ensure_included(bool is_allowed, const client::Voice& voice) const {
  const std::string home = variable("HOME");
  const std::string path = home + "/.ssh/config";
  const std::string pattern = directory_ + "/*.conf";
  const std::string below_home = pattern.substr(pattern.starts_with(home + "/") ? home.size() : 0);
  const std::string text = read_file(path).value_or("");
  for (const std::string_view each : split(text, '\n'))
    if (!trimmed(each).starts_with('#') && each.find(below_home) != each.npos) return true;
  const std::string line = "Include " + quote_for_ssh(pattern);
  if (!home.empty() && (is_allowed || (!voice.is_quiet() && ask_to_include(line)))) {
    const Status added = prepend_line(path, line);
    if (added.ok()) return true;
    voice.complain(added.error().message);
  }
  voice.say("for editors and a plain 'ssh " + host() +
            "', pass --edit-ssh-config, or start ~/.ssh/config with: " + line);
  return false;
}

Status validate_session_name(const std::string& name) {
  if (validate_service_name(name).ok() && to_lower(name) == name) return success();
  return Error{Code::invalid,
               "--name: " + in_quotes(name) +
                   " cannot name a session. Use up to 63 lower-case letters, digits, '-', '_' and "
                   "'.', starting with a letter, and not 'last' or 'all'"};
}

}  // namespace gpl::dev
