#include <sys/stat.h>

#include <algorithm>
#include <map>
#include <nlohmann/json.hpp>

#include "gpl/core/text.h"
#include "gpl/posix/clock.h"
#include "gpl/probe/conda_environment.h"
#include "gpl/probe/glob.h"
#include "gpl/probe/machine.h"
#include "probe/devices/probe_process.h"
#include "probe/devices/system_root.h"

namespace gpl::probe {
namespace {

using ShellVariables = std::map<std::string, std::string>;

constexpr std::int64_t activation_timeout_ms = 30'000;
constexpr std::size_t max_activation_output_bytes = std::size_t{128} << 10U;

/// Arguments: the extra script, then the files. Scripts see no arguments, and what they print must
/// not mix with the variables.
constexpr const char* activation_program = R"(
gpl_extra=$1 gpl_files=("${@:2}")
set --
{ for gpl_file in "${gpl_files[@]}"; do . "$gpl_file"; done; eval "$gpl_extra"; } >&2
exec /usr/bin/env -0
)";

/// The first lines of pixi's hook name an environment inside the workspace, where a job has none.
constexpr const char* pixi_activation_program = R"sh(
gpl_top=$(cd "$1" && pwd) gpl_name=$2 gpl_script=$3 gpl_names=("${@:4}")
gpl_kept=$(declare -p -- "${gpl_names[@]}" 2>/dev/null)
gpl_libraries=$LD_LIBRARY_PATH gpl_imports=${PYTHONPATH%%:*}
set --
gpl_new=()
for gpl_file in "$gpl_top"/.pixi{/.gitignore,/.condapackageignore,}; do [ -e "$gpl_file" ] || gpl_new+=("$gpl_file"); done
gpl_hook=$(PATH=$PATH:~/.local/bin:~/.pixi/bin:~/.cargo/bin pixi shell-hook --as-is --shell bash \
  --no-completions --change-ps1 false --manifest-path "$gpl_top" --environment "$gpl_name" 2>&1) || gpl_hook=
/bin/rm -fd -- "${gpl_new[@]}" 2>/dev/null
if [[ $gpl_hook = *'export CONDA_PREFIX='* && $gpl_hook != *'Could not find activation scripts'* ]]; then
  gpl_script=${gpl_hook#*export CONDA_PREFIX=*$'\n'}
else
  export PIXI_PROJECT_ROOT=$gpl_top PIXI_ENVIRONMENT_NAME=$gpl_name
  gpl_script=${gpl_script#export PIXI_PROJECT_ROOT=*$'\n'}
fi
eval "$gpl_script" >&2
# The GPU driver and gpl's import hook must stay reachable.
[[ $LD_LIBRARY_PATH = *"$gpl_libraries"* ]] || export LD_LIBRARY_PATH=${LD_LIBRARY_PATH:+$LD_LIBRARY_PATH:}$gpl_libraries
[[ $gpl_imports != */.gpl/python ]] || export PYTHONPATH=$gpl_imports${PYTHONPATH:+:$PYTHONPATH}
unset -v PIXI_IN_SHELL "${gpl_names[@]}" 2>/dev/null
eval "$gpl_kept"
exec /usr/bin/env -0
)sh";

void add_stored(const nlohmann::json& object, ShellVariables& variables) {
  if (!object.is_object()) return;
  for (const auto& entry : object.items()) {
    const std::string& name = entry.key();
    if (!entry.value().is_string() || name.empty() || name.find('=') != std::string::npos) continue;
    const auto value = entry.value().get<std::string>();
    if (value == "***unset***")  // written by `conda env config vars unset`
      variables.erase(name);
    else if ((name + value).find('\0') == std::string::npos)
      variables[name] = value;
  }
}

/// The variables of packages, overridden by those of `conda env config vars set`.
ShellVariables stored_variables(const SystemRoot& files, const std::string& root) {
  const auto read = [&](const std::string& path) {
    return nlohmann::json::parse(files.read(path, max_activation_output_bytes).value_or(""),
                                 nullptr, /*allow_exceptions=*/false);
  };
  ShellVariables variables;
  const std::string folder = root + "/etc/conda/env_vars.d/";
  for (const std::string& name : files.names(folder)) add_stored(read(folder + name), variables);
  if (const auto state = read(root + "/conda-meta/state"); state.contains("env_vars"))
    add_stored(state["env_vars"], variables);
  return variables;
}

/// The variables that a job has in any case, as far as scripts commonly read them.
ShellVariables base_variables(const std::string& root,
                              const std::vector<std::string>& forward_env) {
  const std::vector<std::string> own = own_environment();
  const User user = current_user();
  ShellVariables base = {
      {"PATH",
       root + "/bin:" +
           std::string(posix::value_in(own, "PATH").value_or("/usr/local/bin:/usr/bin:/bin"))},
      {"HOME", user.home},
      {"USER", user.name}};
  for (const std::string& entry : own) {
    const std::string name = entry.substr(0, entry.find('='));
    const auto is_match = [&](const std::string& glob) { return matches(glob, name); };
    if (name != entry && std::ranges::any_of(forward_env, is_match))
      base.emplace(name, entry.substr(name.size() + 1));
  }
  return base;
}

Result<ShellVariables> variables_printed_by(const posix::Command& command) {
  const ProbeAnswer answer = run_probes({{command, activation_timeout_ms}}).front();
  if (answer.ending == ProbeAnswer::Ending::not_started)
    return Error{Code::not_found, "bash cannot be started"};
  if (answer.ending == ProbeAnswer::Ending::timed_out)
    return Error{Code::io, "its activation scripts did not finish within 30s"};
  if (answer.out.size() > max_activation_output_bytes)
    return Error{Code::too_large, "its variables exceed 128 KiB"};
  if (!answer.out.ends_with('\0')) {
    const std::vector<std::string_view> lines = lines_with_text(answer.err);
    return Error{Code::io, "an activation script exited" +
                               (lines.empty() ? "" : " after printing " + in_quotes(lines.back()))};
  }
  ShellVariables after;
  for (const std::string_view entry : split(answer.out, '\0'))
    if (const std::size_t equals = entry.find('='); equals != std::string_view::npos && equals > 0)
      after.emplace(entry.substr(0, equals), entry.substr(equals + 1));
  for (const char* of_shell : {"PWD", "OLDPWD", "SHLVL", "_"}) after.erase(of_shell);
  return after;
}

Result<ShellVariables> run_scripts(const std::vector<std::string>& scripts,
                                   const std::string& extra_script, const ShellVariables& before,
                                   const std::optional<JobAccount>& account) {
  posix::Command command{
      {"bash", "--norc", "-c", activation_program, "bash", extra_script}, {}, "/"};
  command.account = account;
  command.argv.insert(command.argv.end(), scripts.begin(), scripts.end());
  for (const auto& [name, value] : before)
    command.environment.push_back(joined({name, value}, "="));
  return variables_printed_by(command);
}

}  // namespace

Status activate_pixi(posix::Command& job, const std::vector<std::string>& arguments) {
  posix::Command command = job;
  command.argv = {"bash", "--norc", "-c", pixi_activation_program, "bash"};
  command.argv.insert(command.argv.end(), arguments.begin(), arguments.end());
  const Result<ShellVariables> variables = variables_printed_by(command);
  if (!variables.ok()) return variables.error();
  job.environment.clear();
  for (const auto& [name, value] : variables.value())
    job.environment.push_back(joined({name, value}, "="));
  return success();
}

Activation activate_conda(const std::string& root, const std::string& extra_script,
                          const std::vector<std::string>& forward_env,
                          const std::optional<JobAccount>& account) {
  const SystemRoot files;
  if (root.empty() || !files.is_folder(root + "/conda-meta")) return {};
  ShellVariables base = base_variables(root, forward_env);
  if (account) {
    base["HOME"] = account->home;
    base["USER"] = account->name;
  }
  ShellVariables variables = stored_variables(files, root);
  variables.insert(base.begin(), base.end());
  variables["CONDA_PREFIX"] = root;

  std::vector<std::string> scripts;
  const std::string folder = root + "/etc/conda/activate.d/";
  for (const std::string& name : files.names(folder))
    if (name.ends_with(".sh")) scripts.push_back(folder + name);
  Activation activation;
  if (!scripts.empty() || !extra_script.empty()) {
    Result<ShellVariables> after = run_scripts(scripts, extra_script, variables, account);
    if (after.ok())
      variables = std::move(after).value();
    else
      activation.warning = "warning: cannot fully activate " + root + ": " + after.error().message;
  }
  for (const auto& [name, value] : variables)
    if (const auto same = base.find(name); same == base.end() || same->second != value)
      activation.variables.push_back({name, value});
  return activation;
}

std::string activation_stamp(const std::string& root) {
  std::string stamp;
  const auto add = [&](const std::string& path) {
    if (struct stat file{}; ::stat(path.c_str(), &file) == 0)
      stamp += path + ":" + std::to_string(file.st_size) + ":" +
               std::to_string(posix::ctime(file).tv_sec) + "." +
               std::to_string(posix::ctime(file).tv_nsec);
  };
  add(root + "/conda-meta/state");
  for (const std::string& folder :
       {root + "/etc/conda/activate.d/", root + "/etc/conda/env_vars.d/"})
    for (const std::string& name : SystemRoot().names(folder)) add(folder + name);
  return stamp;
}

void add_activation(const Activation& activation, JobSpec& spec) {
  // gpl decides which GPUs a job sees, and the user may have stored another machine's numbers.
  const auto selects_devices = [](const EnvironmentVariable& each) {
    return each.name.ends_with("_VISIBLE_DEVICES") || each.name == "ZE_AFFINITY_MASK";
  };
  std::vector<EnvironmentVariable> variables = activation.variables;
  std::erase_if(variables, selects_devices);
  std::stable_partition(variables.begin(), variables.end(), [](const EnvironmentVariable& each) {
    return each.name != "CONDA_PREFIX";
  });
  spec.env.insert(spec.env.begin(), variables.begin(), variables.end());
}

}  // namespace gpl::probe
