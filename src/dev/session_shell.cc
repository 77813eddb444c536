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

// A login bash would skip the --rcfile, and a login zsh would read ~/.zlogin after the restoration.
constexpr std::string_view remove_login_option = R"sh(
gpl_next=option gpl_login=
for gpl_word do
  shift
  case $gpl_next:$gpl_word in
    value:*) gpl_next=option ;;
    option:-l | option:-login | option:--login) gpl_login=1; continue ;;
    option:--rcfile | option:--init-file) gpl_next=value ;;
    option:--?*) ;;
    option:[-+][!-]*)
      case $gpl_word in -*l*) gpl_login=1 gpl_word=${gpl_word%%l*}${gpl_word#*l} ;; esac
      case $gpl_word in *[oO]) gpl_next=value ;; esac ;;
    *) gpl_next=operand ;;
  esac
  set -- "$@" "$gpl_word"
done)sh";
// A bash that is not interactive reads only BASH_ENV.
constexpr std::string_view bash_wrapper = R"sh(
[ -z "$gpl_login" ] || export gpl_bash_env="${BASH_ENV-}" BASH_ENV='$GPL_SESSION/shell/bashrc'
exec "$shell" --rcfile "$GPL_SESSION/shell/bashrc" "$@"
)sh";
constexpr std::string_view zsh_wrapper = R"sh(
ZDOTDIR=$GPL_SESSION/shell exec "$shell" "$@"
)sh";
constexpr std::string_view fish_wrapper = R"sh(
exec "$shell" --init-command 'source "$GPL_SESSION/shell/restore"' "$@"
)sh";
constexpr std::string_view other_wrapper = "\nexec \"$shell\" \"$@\"\n";

constexpr std::string_view bash_start = R"sh(
[ -z "${gpl_bash_env+set}" ] || { BASH_ENV=$gpl_bash_env; unset gpl_bash_env; }
[ ! -r /etc/profile ] || . /etc/profile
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
  const std::string filter(name == "bash" || name == "zsh" ? remove_login_option : "");
  const std::string prefix = directory + "/shell/";
  const std::pair<std::string, std::string> files[] = {
      {name, "#!/bin/sh\nshell=" + shell_words({shell}) + filter + std::string(wrapper)},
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
