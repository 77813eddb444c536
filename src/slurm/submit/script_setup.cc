#include "slurm/submit/script_setup.h"

#include <unistd.h>

#include <algorithm>
#include <cstdlib>
#include <filesystem>
#include <map>

#include "gpl/cli/user_files.h"
#include "gpl/core/command_line.h"
#include "gpl/core/shell_tokens.h"
#include "gpl/core/text.h"
#include "gpl/posix/spawn.h"
#include "gpl/probe/machine.h"
#include "gpl/slurm/submit/batch_export.h"

namespace gpl::slurm {
namespace {

using ShellWords = std::vector<std::string>;

/// `signs` are separated by "|".
bool has_any_sign(std::string_view text, std::string_view signs) {
  return std::ranges::any_of(split(signs, '|'),
                             [&](std::string_view sign) { return text.find(sign) != text.npos; });
}

std::string callers_variable(const std::string& name) {
  const char* value = std::getenv(name.c_str());
  return value != nullptr ? value : "";
}

bool caller_has_program(const std::string& name) {
  posix::Command command;
  command.argv = {name};
  command.environment = probe::own_environment();
  return posix::find_program(command).failure.errno_value == 0;
}

/// An approximation without quotes and leading keywords, which also sees into `bash -c '...'`.
ShellWords words_of_command(std::string_view text) {
  ShellWords words;
  for (const std::string& word :
       shell_tokens(text, {.comments = ShellSyntax::Comments::at_word_start})) {
    if (word == "-c" && !words.empty() && words.back().ends_with("sh"))
      words.clear();
    else if (!words.empty() || !has_word("then else do { (", word))
      words.emplace_back(word);
  }
  return words;
}

/// Returns the part of ~/.bashrc that precedes its usual test for an interactive shell.
std::string bashrc_for_scripts() {
  const std::string text = cli::read_file_head(cli::expand_home("~/.bashrc"));
  return text.substr(0, std::min(text.find("*) return"), text.find("&& return")));
}

/// On some systems /bin/sh is bash.
bool starts_bash(std::string_view first_line) {
  std::error_code ignored;
  return !first_line.starts_with("#!") || has_any_sign(first_line, "bash") ||
         (has_any_sign(first_line, "/sh| sh") &&
          std::filesystem::canonical("/bin/sh", ignored).filename() == "bash");
}

class SetupCheck {
 public:
  SetupCheck(ScriptSetting setting, std::string_view first_line)
      : setting_(setting),
        is_bash_(starts_bash(first_line)),
        has_profile_(first_line.starts_with("#!") && has_any_sign(first_line, " -l| -el|--login")) {
    if (has_profile_) note_definitions(bashrc_for_scripts());
  }

  /// `earlier` is the code that precedes the command.
  void read(std::string_view command, std::string_view earlier) {
    ShellWords words = words_of_command(command);
    if (!words.empty() && words[0] == "module")
      std::erase_if(words, [](const std::string& word) { return word.starts_with('-'); });
    const bool is_sourced = words.size() > 1 && has_word("source .", words[0]);
    if (words.size() > 1) {
      if ((words[0] == "ml" && words[1] != "=") ||
          (words[0] == "module" && has_word("load add purge restore swap switch use", words[1])))
        check_module(words);
      else if (words[1] == "activate" &&
               (is_sourced || has_word("conda mamba micromamba", words[0])))
        check_conda(words);
      else if (is_sourced)
        check_sourced(words[1], earlier);
    }
    note_definitions(command);
    if (is_sourced && words[1].ends_with(".bashrc")) note_definitions(bashrc_for_scripts());
    if (is_sourced && has_any_sign(words[1], "profile|bashrc")) has_profile_ = true;
    if (!words.empty() && has_word("cd pushd", words[0]) && !has_any_sign(command, "SUBMIT_DIR"))
      has_moved_ = true;
  }

  std::vector<std::string> warnings() const {
    std::vector<std::string> all;
    all.reserve(warnings_.size());
    for (const auto& [kind, text] : warnings_) all.push_back("warning: " + printable(text));
    return all;
  }

 private:
  static constexpr int max_checked_files = 100;

  void note_definitions(std::string_view code) {
    setting_.has_module_path = setting_.has_module_path || has_any_sign(code, "MODULEPATH=");
    has_module_ = has_module_ || has_any_sign(code, "/init/|modules.sh|lmod.sh|module()|module ()");
    has_conda_file_ = has_conda_file_ || has_any_sign(code, "conda.sh|mamba.sh|/bin/activate");
    has_conda_hook_ = has_conda_hook_ || has_any_sign(code, "shell.bash|shell.posix|shell hook");
    creates_venv_ = creates_venv_ || has_any_sign(code, "-m venv|virtualenv |uv venv|uv sync|tar ");
  }

  bool inherits_function(const std::string& name) const {
    return setting_.has_callers_variables && is_bash_ &&
           !callers_variable("BASH_FUNC_" + name + "%%").empty();
  }

  /// A site's module may put conda on the PATH, and may also load its shell set-up.
  void note_conda_module(const std::string& name) {
    has_conda_module_ = true;
    const std::string path = callers_variable("MODULEPATH");
    for (const std::string_view directory : split(path, ':'))
      for (const char* extension : {"", ".lua"})
        if (++checked_files_ <= max_checked_files)
          note_definitions(
              cli::read_file_head(joined({std::string(directory), "/", name, extension}, "")));
  }

  /// The job finds only the modules that the system's own configuration lists.
  void check_module_path(const std::string& home) {
    if (setting_.has_callers_variables || setting_.has_module_path) return;
    const std::string path = callers_variable("MODULEPATH");
    for (const std::string_view directory : split(path, ':'))
      if (!directory.empty() && !directory.starts_with("/etc/") &&
          !directory.starts_with("/usr/") && !directory.starts_with(home))
        warnings_.try_emplace(
            "module",
            joined({"the job may not find the modules in ", std::string(directory),
                    ". Add before the first 'module': export MODULEPATH=", shell_words({path})},
                   ""));
  }

  void check_module(const ShellWords& words) {
    for (const std::string& word : words)
      if (has_any_sign(to_lower(word), "conda|mamba|miniforge")) note_conda_module(word);
    if (words[1] == "use") setting_.has_module_path = true;
    const std::string home = callers_variable("MODULESHOME");
    if (has_module_ || inherits_function("module") || (has_profile_ && !home.empty()))
      return check_module_path(home);
    std::string advice = "Remove those lines, and activate an environment before you submit";
    if (setting_.has_callers_variables && !callers_variable("BASH_FUNC_module%%").empty()) {
      advice = "Only bash inherits it: start the script with #!/bin/bash";
    } else if (!home.empty()) {
      advice = "Add before its first use: " +
               shell_words({".", home + (is_bash_ ? "/init/bash" : "/init/sh")});
      if (const std::string path = callers_variable("MODULEPATH"); !path.empty())
        advice += "; export MODULEPATH=" + shell_words({path});
    }
    warnings_.try_emplace("module", std::string("the script uses 'module', which ") +
                                        (has_profile_ ? "may not be" : "is not") +
                                        " defined in the job. " + advice);
  }

  void check_conda(const ShellWords& words) {
    const bool is_sourced = has_word("source .", words[0]);
    const std::string line = in_quotes(words[0] + " activate");
    const bool has_program =
        has_conda_module_ || caller_has_program(is_sourced ? "activate" : words[0]);
    const bool is_defined = is_sourced ? has_program
                                       : has_conda_file_ || (has_conda_hook_ && has_program) ||
                                             inherits_function(words[0]);
    if (is_defined && (setting_.has_callers_variables || (has_conda_file_ && !setting_.is_staged)))
      return;
    std::string text =
        line + (is_defined ? " works only on a machine that has that installation and environment"
                           : " needs a shell set-up that the script does not seem to load");
    text += ". Remove the line, and activate the environment before you submit";
    if (!is_defined && !is_sourced && has_program && setting_.has_callers_variables)
      text += ", or add before it: eval \"$(" + words[0] +
              (words[0] == "conda" ? " shell.bash hook)\"" : " shell hook -s bash)\"");
    warnings_.try_emplace("conda", text);
  }

  void check_sourced(const std::string& written, std::string_view earlier) {
    constexpr std::string_view activate = "/bin/activate";
    if (++checked_files_ > max_checked_files) return;
    const std::string first = written.substr(0, written.find('/'));
    std::string path = written;
    if (has_word("~ $HOME ${HOME}", first))
      path.replace(0, first.size(), callers_variable("HOME"));
    else if (has_word("$SLURM_SUBMIT_DIR ${SLURM_SUBMIT_DIR} $PWD ${PWD}", first))
      path.replace(0, first.size(), ".");
    const bool is_environment = path.ends_with(activate);
    if (is_environment && creates_venv_) return;
    const bool is_known = path.find_first_of("$`*<(") == path.npos;
    const bool is_relative = is_known && !path.starts_with('/');
    // A relative file is part of the code already, and `read` handles ~/.bashrc.
    if (is_known && !is_relative && !path.ends_with(".bashrc"))
      note_definitions(cli::read_file_head(path));
    if (is_environment && setting_.is_staged) {
      const std::string root = is_known ? path.substr(0, path.size() - activate.size()) : "PATH";
      warnings_.try_emplace("environment",
                            written +
                                (is_relative ? " does not work in the job's copy of this directory"
                                             : " may not exist on the job's machine") +
                                ". Remove the line that sources it, and pass " +
                                shell_words({"--environment", root}));
    } else if (is_known && first != written && !(is_relative && has_moved_) &&
               ::access(path.c_str(), F_OK) != 0 &&
               earlier.find(base_name(written)) == earlier.npos) {  // else tested or created
      warnings_.try_emplace("file", "the script sources " + written +
                                        ", which does not exist on this machine. Correct the path, "
                                        "or remove the line");
    }
  }

  ScriptSetting setting_;
  bool is_bash_;
  bool has_profile_;
  bool has_module_ = false;
  bool has_conda_file_ = false;
  bool has_conda_hook_ = false;
  bool has_conda_module_ = false;
  bool creates_venv_ = false;
  bool has_moved_ = false;
  int checked_files_ = 0;
  std::map<std::string, std::string> warnings_;  ///< the first of each kind
};

}  // namespace

std::vector<std::string> setup_warnings(std::string_view script, ScriptSetting setting) {
  const std::string_view first_line = script.substr(0, script.find('\n'));
  if (first_line.starts_with("#!") && !has_any_sign(first_line, "sh")) return {};
  const std::string included = with_included_scripts(script);
  const std::string_view code = included;
  SetupCheck check(setting, first_line);
  for (std::size_t start = 0; start < code.size();) {
    const std::size_t end = std::min(code.find_first_of("\n;&|", start), code.size());
    check.read(code.substr(start, end - start), code.substr(0, start));
    start = end + 1;
  }
  return check.warnings();
}

}  // namespace gpl::slurm
