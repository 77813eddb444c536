#include "gpl/slurm/submit/batch_export.h"

#include <algorithm>
#include <set>
#include <utility>

#include "gpl/cli/user_files.h"
#include "gpl/config/caller_variables.h"
#include "gpl/core/job.h"
#include "gpl/core/shell_tokens.h"
#include "gpl/core/text.h"
#include "gpl/core/user_text.h"
#include "gpl/probe/machine.h"
#include "gpl/slurm/syntax/slurm_variables.h"

namespace gpl::slurm {
namespace {

using VariableNames = std::set<std::string, std::less<>>;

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

bool exports_all(std::string_view list) {
  return std::ranges::any_of(split(list, ','), [](auto item) { return to_lower(item) == "all"; });
}

cli::ParsedOptions options_for_export(std::string_view list, const cli::ParsedOptions& flags) {
  cli::ParsedOptions options;
  const std::vector<std::string_view> items = split(list, ',');
  for (const std::string_view item : items)
    if (item.contains('=')) options.values["env"].emplace_back(item);
  VariableNames assigned;
  for (const auto& entries : {options.all("env"), flags.all("env"), flags.all("secret")})
    for (const std::string& entry : entries) assigned.insert(entry.substr(0, entry.find('=')));
  for (const std::string& entry : probe::own_environment()) {
    const std::string name = entry.substr(0, entry.find('='));
    if (!is_variable_name(name) || name == entry || assigned.contains(name)) continue;
    const std::string value = entry.substr(name.size() + 1);
    const bool is_secret = config::is_credential(name, value);
    if (std::ranges::count(items, name) > 0 ||
        (is_secret && exports_all(list) && !config::describes_session(name, value)))
      options.values[is_secret ? "secret" : "env"].push_back(name);
  }
  return options;
}

}  // namespace gpl::slurm
