#include "gpl/slurm/submit/batch_export.h"

#include <algorithm>
#include <set>
#include <utility>

#include "gpl/cli/user_files.h"
#include "gpl/config/configuration.h"
#include "gpl/core/job.h"
#include "gpl/core/shell_tokens.h"
#include "gpl/core/short_list.h"
#include "gpl/core/text.h"
#include "gpl/core/user_text.h"
#include "gpl/probe/glob.h"
#include "gpl/probe/machine.h"
#include "gpl/slurm/syntax/slurm_variables.h"

namespace gpl::slurm {
namespace {

using VariableNames = std::set<std::string, std::less<>>;

/// The submitter's values would be wrong on a worker, or would override what gpl sets.
bool describes_machine(std::string_view name) {
  constexpr std::string_view globs =
      "PATH HOME USER LOGNAME SHELL PWD OLDPWD TMPDIR TMP TEMP HOST HOSTNAME DISPLAY MAIL TERM "
      "SHLVL _ ENV BASH_ENV PS1 LS_COLORS TMUX* SSH_* XDG_* DBUS_* LD_* GPL_* SLURM* PYTHONHOME "
      "VIRTUAL_ENV* CONDA_* _CE_* *_VISIBLE_DEVICES ZE_AFFINITY_MASK MASTER_ADDR MASTER_PORT RANK "
      "LOCAL_RANK WORLD_SIZE DRI_PRIME MESA_VK_DEVICE_SELECT_FORCE_DEFAULT_DEVICE";
  return is_of_other_launcher(name) ||
         std::ranges::any_of(split(globs, ' '), [&](std::string_view glob) {
           return probe::matches(std::string(glob), name);
         });
}

VariableNames variables_in(std::string_view script) {
  VariableNames names;
  for (TextCursor in(script); !in.at_end();) {
    in.take_while([](char c) { return c != '$'; });
    if (!in.take('$')) break;
    in.take('{');
    names.emplace(in.take_while([](char c) { return is_alphanumeric(c) || c == '_'; }));
  }
  return names;
}

/// Also finds the Slurm variables in arithmetic, which need no dollar sign.
VariableNames variables_read_in(std::string_view script) {
  VariableNames names = variables_in(script);
  for (std::size_t start = script.find("(("); start != script.npos;) {
    const std::size_t end = std::min(script.find_first_of(")\n", start), script.size());
    for (TextCursor in(script.substr(start, end - start)); !in.at_end();) {
      in.take_while([](char c) { return !is_alphanumeric(c); });
      names.emplace(in.take_while([](char c) { return is_alphanumeric(c) || c == '_'; }));
    }
    start = script.find("((", end);
  }
  return names;
}

/// A line such as `echo NAME=$NAME` does not count.
bool assigns_variable(std::string_view script, const std::string& name) {
  const std::string start = name + "=";
  for (std::size_t at = script.find(start); at != script.npos; at = script.find(start, at + 1)) {
    const std::string_view value = script.substr(at, script.find_first_of(";\n", at) - at);
    if (!variables_in(value).contains(name)) return true;
  }
  return false;
}

/// Slurm does not show a job's environment to other users, but gpl's listings do.
void copy_variable(const std::string& name, std::string_view value, cli::ParsedOptions& options) {
  const bool has_login = value.find("://") < value.find('@') && value.find('@') != value.npos;
  options.values[looks_secret(name) || has_login ? "secret" : "env"].push_back(name);
}

void append_script(std::string_view script, std::set<std::string>& files, std::string& code) {
  constexpr std::size_t max_files = 100;
  for (const std::string_view line : split(script, '\n')) {
    if (trimmed(line).starts_with('#')) continue;
    code.append(line).push_back('\n');
    bool is_sourced = false;
    for (std::string_view word : shell_tokens(line, {.separators = " \t\v\f\r;"})) {
      const bool is_script =
          std::exchange(is_sourced, word == "." || word == "source") || word.ends_with(".sh");
      // As in $SLURM_SUBMIT_DIR/config.sh. An absolute path belongs to the job's machine.
      if (word.starts_with('$')) word.remove_prefix(word.find('/') + 1);
      if (is_script && !word.starts_with('/') && files.size() < max_files &&
          files.emplace(word).second)
        append_script(cli::read_file_head(std::string(word)), files, code);
    }
  }
}

}  // namespace

std::string with_included_scripts(std::string_view script) {
  std::set<std::string> files;
  std::string code;
  append_script(script, files, code);
  return code;
}

std::vector<std::string> unset_slurm_variables(std::string_view script,
                                               const std::vector<std::string>& env,
                                               Dialect dialect) {
  std::vector<std::string> unset;
  for (const std::string& name : variables_read_in(script)) {
    const auto sets_it = [&](const std::string& entry) {
      return entry.substr(0, entry.find('=')) == name;
    };
    if (name.starts_with("SLURM_") && !name.starts_with("SLURM_ARRAY_") &&
        !is_provided(name, dialect) && std::ranges::none_of(env, sets_it) &&
        !assigns_variable(script, name))
      unset.push_back(name);
  }
  return unset;
}

std::vector<std::string> unset_slurm_variables(std::string_view script, const JobDescription& job) {
  VariableNames provided(job.spec.secrets.begin(), job.spec.secrets.end());
  for (const auto& variables : {job.spec.env, slurm_variables(job, "", "", "")})
    for (const EnvironmentVariable& each : variables) provided.insert(each.name);
  const bool is_array = std::holds_alternative<Array>(job.shape);
  std::vector<std::string> unset;
  for (const std::string& name : variables_read_in(script)) {
    if (!name.starts_with("SLURM") || provided.contains(name) ||
        (is_array && name.starts_with("SLURM_ARRAY_")))
      continue;
    // The script sets it, or has a default for it.
    const auto follows = [&](std::string_view sign) {
      return script.find(joined({"${", name, std::string(sign)}, "")) != script.npos;
    };
    if (std::ranges::none_of(split("= :- := - + :+", ' '), follows) &&
        !assigns_variable(script, name))
      unset.push_back(name);
  }
  return unset;
}

cli::ParsedOptions options_for_export(const std::optional<std::string>& list,
                                      std::string_view script, const cli::ParsedOptions& flags) {
  cli::ParsedOptions options;
  VariableNames named;
  VariableNames assigned;
  bool exports_all = false;
  const std::string items = list.value_or("");
  for (const std::string_view item : split(items, ',')) {
    const std::string keyword = to_lower(item);
    exports_all = exports_all || keyword == "all";
    if (const std::size_t equals = item.find('='); equals != item.npos) {
      options.values["env"].emplace_back(item);
      assigned.emplace(item.substr(0, equals));
    } else if (keyword != "all" && keyword != "none" && keyword != "nil") {
      named.emplace(item);
    }
  }
  for (const char* option : {"env", "secret"})
    for (const std::string& entry : flags.all(option))
      assigned.insert(entry.substr(0, entry.find('=')));
  const VariableNames mentioned = list ? VariableNames() : variables_in(script);
  for (const std::string& entry : probe::own_environment()) {
    const std::string name = entry.substr(0, entry.find('='));
    if (!is_variable_name(name) || name == entry || assigned.contains(name)) continue;
    if (named.contains(name) ||
        ((exports_all || mentioned.contains(name)) && !describes_machine(name)))
      copy_variable(name, std::string_view(entry).substr(name.size() + 1), options);
  }
  return options;
}

std::string withheld_variables_note(const JobSpec& spec) {
  // Nearly every session has some of these. PYTHONPATH is handled with the Python environment.
  const std::vector<std::string_view> usual = split(
      "LANG LANGUAGE LC_* TERM_* COLORTERM EDITOR VISUAL PAGER LESS* MOTD_SHOWN DOCKER_HOST "
      "PYTHONPATH",
      ' ');
  std::vector<std::string> names;
  for (const std::string& entry : probe::own_environment()) {
    std::string name = entry.substr(0, entry.find('='));
    const auto matches_name = [&](std::string_view glob) { return probe::matches(glob, name); };
    if (is_variable_name(name) && !describes_machine(name) &&
        std::ranges::none_of(usual, matches_name) &&
        std::ranges::count(spec.env, name, &EnvironmentVariable::name) == 0 &&
        std::ranges::count(spec.secrets, name) == 0)
      names.push_back(std::move(name));
  }
  if (names.empty()) return "";
  return "variables that the script does not mention are not passed: " + short_list(names) +
         ". If a program reads them, pass --env NAME or add '#SBATCH --export=ALL'";
}

}  // namespace gpl::slurm
