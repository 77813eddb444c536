#include "gpl/probe/package_queries.h"
#include <algorithm>
#include <filesystem>
#include <nlohmann/json.hpp>
#include "gpl/core/command_line.h"
#include "gpl/core/job_paths.h"
#include "gpl/core/requirement.h"
#include "gpl/core/text.h"
#include "gpl/probe/machine.h"
#include "gpl/probe/toml_table.h"
#include "probe/devices/probe_process.h"
#include "probe/devices/system_root.h"

namespace gpl::probe {
namespace {

/// uv starts each Python on PATH while it searches for a version.
std::string without_environments(std::string_view path) {
  std::vector<std::string> kept;
  for (const std::string_view entry : split(path, ':'))
    if (entry.starts_with('/') && !SystemRoot().exists(std::string(entry) + "/../pyvenv.cfg"))
      kept.emplace_back(entry);
  return kept.empty() ? "/usr/bin:/bin" : joined(kept, ":");
}

ProbeAnswer query_tool(std::vector<std::string> words, const std::string& directory,
                       std::vector<std::string> settings = {"NO_COLOR=1"}) {
  // uv takes a version that it cannot parse for a path, and starts the interpreter there.
  for (constexpr std::string_view option = "--python="; const std::string& word : words)
    if (word.starts_with(option) && word[option.size()] != '/' &&
        SystemRoot().exists(directory + "/" + word.substr(option.size())))
      return {};
  posix::Command command{std::move(words), own_environment(), directory};
  if (const posix::Program tool = posix::find_program(command); tool.failure.errno_value == 0)
    command.argv.front() = tool.path;
  const std::string path =
      without_environments(posix::value_in(command.environment, "PATH").value_or(""));
  std::erase_if(command.environment, [](std::string_view entry) {
    return has_word(
        "UV_PROJECT_ENVIRONMENT UV_FROZEN UV_LOCKED PIXI_FROZEN VIRTUAL_ENV PATH PYTHONHASHSEED",
        entry.substr(0, entry.find('=')));
  });
  settings.push_back("PATH=" + path);
  command.environment.insert(command.environment.end(), settings.begin(), settings.end());
  return run_probes({{command}}).front();
}

/// Has "NAME VERSION" for each package.
bool lists_package(const LocalPython& python, const std::string& package) {
  return std::ranges::count(split(python.package_list, '\n'), package) > 0;
}

/// Whether uv's settings give builds a variable that decides if or how their interpreter starts.
bool controls_build_interpreter(std::filesystem::path directory) {
  const auto has_such_variable = [](const std::string& path, std::vector<std::string> keys) {
    keys.emplace_back("extra-build-variables");
    const Result<std::string> text = read_toml_file(path);
    if (!text.ok()) return text.error().code == Code::too_large;
    const auto file = TomlTable::parse(text.value(), path);
    if (!file.ok()) return true;
    const auto packages = file.value().subtable(keys);
    for (const std::string& package : packages ? packages->keys() : std::vector<std::string>())
      if (const auto variables = packages->subtable({package}))
        for (const std::string& name : variables->keys())
          if (name.starts_with("PYTHON") || name.starts_with("LD_") || name.starts_with("DYLD_") ||
              name.find('=') != name.npos)
            return true;
    return false;
  };
  for (directory = directory.lexically_normal();; directory = directory.parent_path()) {
    if (has_such_variable(directory / "uv.toml", {}) ||
        has_such_variable(directory / "pyproject.toml", {"tool", "uv"}))
      return true;
    if (!directory.has_relative_path()) return false;
  }
}

}  // namespace

LockState check_uv_lock(const std::string& directory, const LockFile& lock) {
  // uv starts an interpreter, which the project must not choose.
  if (!SpecifierSet::parse(lock.python).ok() || lock.python.empty() ||
      lock.python.find('/') != std::string::npos)
    return LockState::unchecked;
  if (controls_build_interpreter(directory)) return LockState::needs_build;
  // Despite --no-build, uv runs the backend of an editable package whose metadata is dynamic. An
  // invalid seed stops that interpreter at once. uv's own queries of Python ignore the variable.
  const ProbeAnswer answer =
      query_tool({"uv", "lock", "--check", "--offline", "--no-build", "--python=" + lock.python},
                 directory, {"UV_PROJECT_ENVIRONMENT=/dev/fd/none", "PYTHONHASHSEED=none"});
  const auto says = [&](const char* text) { return answer.err.find(text) != std::string::npos; };
  if (says("needs to be updated") || says("No solution found")) return LockState::stale;
  if (says("PYTHONHASHSEED") && (says("build backend") || says("Build backend")))
    return LockState::needs_build;
  return answer.ending == ProbeAnswer::Ending::exited && answer.number == 0 ? LockState::current
                                                                            : LockState::unchecked;
}

Result<UvPlan> parse_uv_plan(std::string_view text) {
  UvPlan plan;
  bool has_plan = false;
  for (const std::string_view line : split(text, '\n')) {
    // An old uv lacks the option.
    if (line.starts_with("error: ") && line.find("'--dry-run'") == line.npos)
      return Error{Code::invalid, std::string(line)};
    has_plan = has_plan || line.starts_with("Would ");
    plan.replaces_python = plan.replaces_python || line.starts_with("Would replace");
    if (!line.starts_with(" + ") && !line.starts_with(" - ") && !line.starts_with(" ~ ")) continue;
    // NAME==VERSION or NAME, and perhaps the origin.
    const std::string_view package = line.substr(3, line.find(' ', 3) - 3);
    const std::size_t sign = package.find("==");
    const std::string name(package.substr(0, sign));
    if (line[1] != '+') plan.removals.insert(name);
    if (line[1] != '-') plan.additions[name] = sign != package.npos ? package.substr(sign + 2) : "";
  }
  if (!has_plan) return Error{Code::unsupported, "uv gave no answer"};
  for (const auto& [name, version] : plan.additions)
    if (plan.removals.erase(name) > 0) plan.replaced.insert(name);
  return plan;
}

Result<UvPlan> plan_uv_sync(const std::string& directory, const std::string& root,
                            const std::vector<std::string>& options) {
  std::vector<std::string> words = {
      "uv", "sync", "--frozen", "--dry-run", "--offline", "--no-python-downloads", "--color=never"};
  words.insert(words.end(), options.begin(), options.end());
  const ProbeAnswer answer =
      query_tool(std::move(words), directory, {"UV_PROJECT_ENVIRONMENT=" + root});
  Result<UvPlan> plan = parse_uv_plan(answer.err);
  if (plan.ok() && (answer.ending != ProbeAnswer::Ending::exited || answer.number != 0))
    return Error{Code::unsupported, "uv did not finish"};
  return plan;
}

PixiState ask_pixi(const std::string& root) {
  const ProbeAnswer answer = query_tool({"pixi", "list", "--locked", "--no-install", "--json",
                                         "--environment", std::string(base_name(root))},
                                        std::string(ancestor_of(root, 3)));
  PixiState state{answer.err.find("not up-to-date") != std::string::npos};
  const auto packages = nlohmann::json::parse(answer.out, nullptr, /*allow_exceptions=*/false);
  if (!packages.is_array()) return state;
  std::optional<LocalPython> python;
  for (const nlohmann::json& package : packages) {
    const auto text = [&](const char* key) {
      return package.contains(key) && package[key].is_string() ? package[key].get<std::string>()
                                                               : "";
    };
    const bool is_conda = text("kind") == "conda";
    if (text("version").empty()) continue;
    if (!is_conda && !python)
      python = read_python(root, own_environment_search()).value_or(LocalPython());
    const std::string record = joined({text("name"), text("version"), text("build")}, "-");
    if (is_conda ? !SystemRoot(root).exists("/conda-meta/" + record + ".json")
                 : !lists_package(*python,
                                  normalised_package_name(text("name")) + " " + text("version")))
      state.pending.push_back(text("name") + " " + text("version"));
  }
  return state;
}

}  // namespace gpl::probe
