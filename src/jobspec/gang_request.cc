#include "jobspec/gang_request.h"

#include <algorithm>

#include "gpl/cli/session.h"
#include "gpl/core/job_kind.h"
#include "gpl/core/members.h"
#include "gpl/core/text.h"
#include "gpl/gang/roles.h"
#include "gpl/probe/toml_table.h"

namespace gpl::jobspec {
namespace {

Result<Launcher> read_launcher(const std::string& path) {
  const Result<std::string> text = probe::read_toml_file(path);
  if (!text.ok()) return text.error();
  Result<probe::TomlTable> parsed = probe::TomlTable::parse(text.value(), path);
  if (!parsed.ok()) return parsed.error();
  probe::TomlTable& table = parsed.value();
  Launcher row;
  const std::string runs = table.string("runs").value_or("each node");
  if (runs == "each node")
    row.runs = Launcher::Runs::each_node;
  else if (runs == "first node")
    row.runs = Launcher::Runs::first_node;
  else if (runs != "each rank")
    table.refuse("runs", Code::invalid,
                 "'runs' must be \"each rank\", \"each node\" or \"first node\"");
  row.args = table.strings("args", "write [\"--nodes\", \"{nodes}\"]").value_or(row.args);
  if (const auto pairs = table.string_table("env", "write {NODES = \"{nodes}\"}"))
    for (const auto& [name, value] : *pairs) row.env.push_back({name, value});
  row.rank_variable = table.string("rank_variable").value_or("");
  if (Status known = table.finish(); !known.ok()) return known.error();
  return row;
}

/// A user's row comes before those that are built in, which the nodes find themselves.
Status find_launcher(const std::string& program, Gang& gang) {
  const Result<config::Folders> folders = cli::own_folders();
  if (!folders.ok()) return folders.error();
  const std::string name =
      gang.launcher.empty() ? program.substr(program.rfind('/') + 1) : gang.launcher;
  const std::string path = gang.launcher.ends_with(".toml")
                               ? name
                               : folders.value().configuration + "/launchers/" + name + ".toml";
  Result<Launcher> own = read_launcher(path);
  if (!own.ok() && own.error().code != Code::not_found) return own.error();
  if (own.ok()) gang.own = std::move(own).value();
  const std::vector<std::string> names = gang::launcher_names();
  if (gang.own || gang.launcher.empty() || std::count(names.begin(), names.end(), name) > 0)
    return success();
  return Error{Code::invalid,
               "unknown launcher " + in_quotes(name) +
                   ": it is not built in (plain, torchrun, accelerate, deepspeed, mpirun), and " +
                   path + " does not exist. See gpl-launcher(5)"};
}

/// 0: it is none.
std::uint32_t count_in(std::string_view text) {
  const std::uint32_t count = number_in<std::uint32_t>(text).value_or(0);
  return count <= Gang::most_of_any ? count : 0;
}

}  // namespace

Status read_gang(const cli::ParsedOptions& options, JobDescription& job, std::string& faulty) {
  const auto refused = [&](const char* option, const std::string& why) {
    faulty = option;
    return Error{Code::invalid, why};
  };
  if (!options.has("nodes")) {
    for (const char* option : {"launcher", "ranks-per-node", "start-timeout"})
      if (options.has(option)) return refused(option, "requires --nodes");
    return success();
  }
  faulty.clear();
  // The environment is read later. Until then, a rerun has "none", even with an image.
  const JobKind kind = kind_of(job).with({JobTrait::nodes}).without({JobTrait::environment});
  if (Status permitted = check_kind(kind); !permitted.ok()) return permitted;
  const std::string range = options.last("nodes");
  const std::string no_count = " is not a number from 1 to " + std::to_string(Gang::most_of_any);
  Gang gang{count_in(range.substr(0, range.find('-'))), options.last("launcher")};
  const std::uint32_t most = count_in(range.substr(range.find('-') + 1));
  if (gang.nodes == 0 || most < gang.nodes)
    return refused("nodes", in_quotes(range) +
                                " is not a valid node count. Use a number from 1 to " +
                                std::to_string(Gang::most_of_any) + ", or a range such as 2-4");
  gang.more_nodes = most - gang.nodes;
  gang.detects_newer_launchers = true;
  gang.is_one_world = gang.launcher.empty() || gang.launcher == "torchrun";
  gang.ranks_per_node = count_in(options.last("ranks-per-node"));
  if (options.has("ranks-per-node") && gang.ranks_per_node == 0)
    return refused("ranks-per-node", in_quotes(options.last("ranks-per-node")) + no_count);
  gang.extends_start_timeout = !options.has("start-timeout");
  if (options.has("start-timeout")) {
    const Result<Duration> timeout = parse_duration(options.last("start-timeout"));
    if (!timeout.ok()) return refused("start-timeout", timeout.error().message);
    gang.start_timeout = timeout.value();
  }
  if (Status found = find_launcher(options.rest.empty() ? "" : options.rest.front(), gang);
      !found.ok())
    return refused("launcher", found.error().message);
  set_gang(job.shape, std::move(gang));
  return success();
}

}  // namespace gpl::jobspec
