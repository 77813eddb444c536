#include "gpl/probe/package_queries.h"
#include <algorithm>
#include <map>
#include <nlohmann/json.hpp>
#include "gpl/core/command_line.h"
#include "gpl/core/job_paths.h"
#include "gpl/core/requirement.h"
#include "gpl/core/text.h"
#include "gpl/posix/machine_info.h"
#include "gpl/probe/machine.h"
#include "probe/devices/probe_process.h"
#include "probe/devices/system_root.h"

namespace gpl::probe {
namespace {

ProbeAnswer query_tool(std::vector<std::string> words, const std::string& directory,
                       const std::string& setting = "NO_COLOR=1") {
  posix::Command command{std::move(words), own_environment(), directory};
  std::erase_if(command.environment, [](std::string_view entry) {
    return has_word("UV_PROJECT_ENVIRONMENT UV_FROZEN UV_LOCKED PIXI_FROZEN VIRTUAL_ENV",
                    entry.substr(0, entry.find('=')));
  });
  command.environment.push_back(setting);
  return run_probes({{command}}).front();
}

bool comparison_holds(std::string_view name, std::string_view sign, std::string_view value,
                      const std::string& python_version) {
  if (name == "python_full_version") {
    const Result<SpecifierSet> range = SpecifierSet::parse(std::string(sign).append(value));
    const Result<Version> version = Version::parse(python_version);
    return range.ok() && version.ok() && range.value().contains(version.value());
  }
  const std::map<std::string_view, std::string> facts = {
      {"os_name", "posix"},
      {"sys_platform", posix::is_macos() ? "darwin" : "linux"},
      {"platform_system", posix::is_macos() ? "Darwin" : "Linux"},
      {"platform_machine",
       posix::is_macos() && architecture() != "x86_64" ? "arm64" : architecture()},
      {"implementation_name", "cpython"},
      {"platform_python_implementation", "CPython"}};
  return facts.contains(name) && sign == (facts.at(name) == value ? "==" : "!=");
}

/// Has "NAME VERSION" for each package.
bool lists_package(const LocalPython& python, const std::string& package) {
  return std::ranges::count(split(python.package_list, '\n'), package) > 0;
}

/// Returns the path of the package's .dist-info directory, or "".
std::string find_dist_info(const LocalPython& python, const std::string& name) {
  for (const std::string& site : python.sites)
    for (const std::string& entry : SystemRoot().names(site))
      if (entry.ends_with(".dist-info") &&
          normalised_package_name(entry.substr(0, entry.find('-'))) == name)
        return joined({site, entry}, "/");
  return "";
}

/// Whether the package's record of its origin (PEP 610) contains this text.
bool has_origin(const LocalPython& python, const std::string& name, const std::string& text) {
  const std::string info = find_dist_info(python, name);
  return !info.empty() &&
         SystemRoot().read(info + "/direct_url.json", 4096).value_or("").find(text) != text.npos;
}

/// Takes a line of `uv export` without its marker. Returns "NAME VERSION" unless it is installed.
std::optional<std::string> pending_package(std::string line, const LocalPython& python) {
  if (const std::size_t at = line.find(" @ "); at != line.npos) {
    const std::string name = line.substr(0, at);
    const std::string url = line.substr(at + 3, line.find('#', at) - at - 3);
    if (url.starts_with("git+")) {
      const std::string commit = url.substr(url.rfind('@') + 1, 12);
      if (has_origin(python, name, commit)) return std::nullopt;
      return joined({name, commit}, " ");
    }
    // The record omits a login, so the comparison starts at the URL's path.
    const std::size_t path = url.find('/', url.find("://") + 3);
    if (!url.starts_with("http") || path == url.npos || has_origin(python, name, url.substr(path)))
      return std::nullopt;
    return joined({name, "from", url.substr(url.rfind('/') + 1)}, " ");
  }
  if (line.ends_with(".whl")) {
    const std::vector<std::string_view> parts = split(base_name(line), '-');
    if (parts.size() < 2) return std::nullopt;
    line = joined({normalised_package_name(parts[0]), std::string(parts[1])}, " ");
  } else if (const std::size_t sign = line.find("=="); sign != line.npos) {
    line.replace(sign, 2, " ");
  } else {
    return std::nullopt;
  }
  return lists_package(python, line) ? std::nullopt : std::optional(line);
}

}  // namespace

bool marker_applies(std::string_view marker, const std::string& python_version) {
  std::string plain(trimmed(marker));
  std::erase_if(plain, [](char c) { return c == '(' || c == ')' || c == '\''; });
  const std::vector<std::string_view> words = split(plain, ' ');
  bool holds = true;
  for (std::size_t at = 0; at + 2 < words.size(); at += 4) {
    if (at > 0 && words[at - 1] == "or" && std::exchange(holds, true)) return true;
    holds = holds && comparison_holds(words[at], words[at + 1], words[at + 2], python_version);
  }
  return holds;
}

bool is_uv_lock_stale(const std::string& directory, const LockFile& lock) {
  // uv starts an interpreter, which the project must not choose.
  if (!SpecifierSet::parse(lock.python).ok() || lock.python.empty() ||
      lock.python.find('/') != std::string::npos)
    return false;
  const std::string said =
      query_tool({"uv", "lock", "--check", "--offline", "--no-build", "--python=" + lock.python},
                 directory, "UV_PROJECT_ENVIRONMENT=/dev/fd/none")
          .err;
  return said.find("needs to be updated") != said.npos ||
         said.find("No solution found") != said.npos;
}

Result<std::vector<std::string>> pending_uv_packages(const std::string& directory,
                                                     const std::vector<std::string>& options,
                                                     const LocalPython& python) {
  std::vector<std::string> words = {"uv", "export", "--frozen", "--no-hashes", "--color=never"};
  words.insert(words.end(), options.begin(), options.end());
  const ProbeAnswer answer = query_tool(std::move(words), directory);
  if (answer.ending != ProbeAnswer::Ending::exited || answer.number != 0) {
    for (const std::string_view line : lines_with_text(answer.err))
      if (line.starts_with("error: ")) return Error{Code::invalid, std::string(line)};
    return Error{Code::unsupported, "uv gave no answer"};
  }
  std::vector<std::string> pending;
  for (const std::string_view line : lines_with_text(answer.out)) {
    const std::size_t marker = line.find(" ; ");
    if (std::string_view("#- ").find(line.front()) != line.npos ||
        (marker != line.npos &&
         !marker_applies(line.substr(marker + 3), python.environment.python_version)))
      continue;
    if (auto package = pending_package(std::string(line.substr(0, marker)), python))
      pending.push_back(std::move(*package));
  }
  return pending;
}

std::optional<std::filesystem::file_time_type> installed_at(const LocalPython& python,
                                                            const std::string& name) {
  std::error_code error;
  const auto time = std::filesystem::last_write_time(find_dist_info(python, name), error);
  return error ? std::nullopt : std::optional(time);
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
