#include "dev/session_shell.h"

#include <string_view>
#include <utility>

#include "dev/session_notices.h"
#include "dev/small_files.h"
#include "gpl/core/text.h"
#include "gpl/posix/spawn.h"
#include "gpl/probe/machine.h"

namespace gpl::dev {
namespace {

// A login shell would skip the --rcfile.
constexpr std::string_view bash_wrapper = R"sh(
while :; do case ${1-} in -l | --login) shift ;; *) break ;; esac; done
exec "$shell" --rcfile "$GPL_SESSION/shell/bashrc" "$@"
)sh";
constexpr std::string_view zsh_wrapper = R"sh(
ZDOTDIR=$GPL_SESSION/shell exec "$shell" "$@"
)sh";
constexpr std::string_view fish_wrapper = R"sh(
exec "$shell" --init-command 'source "$GPL_SESSION/shell/restore"' "$@"
)sh";
constexpr std::string_view other_wrapper = "\nexec \"$shell\" \"$@\"\n";

constexpr std::string_view bash_start = R"sh([ ! -r /etc/profile ] || . /etc/profile
[ ! -r ~/.bashrc ] || . ~/.bashrc
. "$GPL_SESSION/shell/restore"
gpl_restored=1
PS1='$GPL_SESSION_HOST:${PWD/#"$GPL_SESSION_WORK"/.}\$ '
)sh";
constexpr std::string_view zsh_start = R"sh(unset ZDOTDIR
[ ! -r ~/.zshenv ] || . ~/.zshenv
[ ! -r "${ZDOTDIR:-$HOME}/.zshrc" ] || . "${ZDOTDIR:-$HOME}/.zshrc"
. "$GPL_SESSION/shell/restore"
hash -d job=$GPL_SESSION_WORK
)sh";

/// The syntax is common to sh, zsh and fish.
std::string format_restoring_commands() {
  std::string text = "export PATH=" + shell_words({variable("PATH")}) + ":\"$PATH\"\n";
  for (const std::string& entry : probe::own_environment()) {
    const std::string_view name = std::string_view(entry).substr(0, entry.find('='));
    if (name.ends_with("_VISIBLE_DEVICES") || name == "ZE_AFFINITY_MASK" ||
        name == "CUDA_DEVICE_ORDER" || name == "DRI_PRIME" || name == "VIRTUAL_ENV" ||
        name == "TMUX_TMPDIR")
      text += shell_words({"export", entry}) + "\n";
  }
  return text;
}

}  // namespace

Result<std::string> install_shell(const std::string& directory) {
  std::string shell = variable("SHELL");
  // Generated accounts have /bin/sh, which may lack line editing.
  if (shell.empty() || shell.ends_with("/sh")) {
    const posix::Program bash = posix::find_program(posix::command_here({"bash"}));
    shell = bash.failure.errno_value == 0 ? bash.path : "/bin/sh";
  }
  const std::string name = shell.substr(shell.rfind('/') + 1);
  const std::string_view wrapper = name == "bash"   ? bash_wrapper
                                   : name == "zsh"  ? zsh_wrapper
                                   : name == "fish" ? fish_wrapper
                                                    : other_wrapper;
  const std::string prefix = directory + "/shell/";
  const std::pair<std::string, std::string> files[] = {
      {name, "#!/bin/sh\nshell=" + shell_words({shell}) + std::string(wrapper)},
      {"restore", std::string(register_terminal_command) + format_restoring_commands()},
      {"bashrc", std::string(bash_start)},
      {".zshrc", std::string(zsh_start)}};
  for (const auto& [file, text] : files)
    if (Status put = put_file(prefix + file, text, 0700); !put.ok()) return put.error();
  // This reaches the terminals of editors, which start bash with their own start-up file.
  ::setenv("PROMPT_COMMAND",
           R"([ "${gpl_restored-}" ] || . "$GPL_SESSION/shell/restore"; gpl_restored=1)", 1);
  // The file system may be mounted with noexec.
  return ::access((prefix + name).c_str(), X_OK) == 0 ? prefix + name : shell;
}

}  // namespace gpl::dev
