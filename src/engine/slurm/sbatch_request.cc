#include "engine/slurm/sbatch_request.h"

#include <algorithm>
#include <map>

#include "gpl/core/text.h"
#include "gpl/slurm/syntax/slurm_options.h"

namespace gpl::engine {
namespace {

/// The last value of each option, by its long name.
using SbatchValues = std::map<std::string, std::string, std::less<>>;

Result<SbatchValues> read_sbatch_options(const std::vector<std::string>& words) {
  SbatchValues values;
  for (std::size_t i = 0; i < words.size(); ++i) {
    const std::string& word = words[i];
    if (!word.starts_with('-') || word == "-" || word == "--")
      return Error{Code::invalid, "unexpected argument " + in_quotes(word) +
                                      " among the sbatch options: a pool submits its own script"};
    if (word == "-h" || word == "--help" || word == "--usage" || word == "-V" ||
        word == "--version")
      return Error{Code::invalid, "sbatch submits no job with " + word};
    auto parsed = slurm::parse_arguments(slurm::Program::sbatch, {word});
    if (!parsed.ok() && i + 1 < words.size() && word.find('=') == std::string::npos) {
      parsed = slurm::parse_arguments(slurm::Program::sbatch, {word, words[i + 1]});
      if (parsed.ok() || !words[i + 1].starts_with('-')) ++i;
    }
    if (parsed.ok()) {
      for (const slurm::Option& option : parsed.value().options) values[option.name] = option.value;
    } else if (word.starts_with("--tres-per-task")) {
      values["tres-per-task"] = words[i];
    }
  }
  return values;
}

std::string_view conflict_of(const PoolDefinition& pool, std::string_view name,
                             std::string_view value) {
  if (name == "array") return "use --max to set the number of workers";
  if (name == "wrap" || name == "input") return "the pool submits its own script";
  if (name == "job-name") return "the pool finds its jobs by name. Use --name before '--'";
  if (name == "output" || name == "error") return "'gpl pool logs' shows the workers' output";
  if (name == "signal") return "the pool sets the warning signal";
  if (name == "time-min") return "the pool must know which jobs fit. Use a shorter --time";
  if (name == "requeue") return "a worker's ticket works only once";
  if (name == "hold" || name == "test-only") return "no worker would start";
  if (name == "wait" || name == "quiet") return "sbatch must print the job's ID and exit";
  if (name == "uid") return "workers run as the account of the peer";
  if (name == "nodes" && value != "1" && value != "1-1")
    return "each allocation has one node. Use --max to set the number of workers";
  if (name == "clusters" && (value == "all" || value.find(',') != value.npos))
    return "add one pool for each cluster";
  if (pool.size.cpus && name.starts_with("cpus-per-")) return "--cpus is also set";
  if (pool.size.memory_bytes && (name == "mem" || name.starts_with("mem-per-")))
    return "--memory is also set";
  if (pool.size.gpus && (name == "gres" || name.starts_with("gpus"))) return "--gpus is also set";
  return "";
}

std::string value_of(const SbatchValues& values, std::string_view name) {
  const auto found = values.find(name);
  return found == values.end() ? "" : found->second;
}

std::optional<std::uint32_t> requested_gpus(const SbatchValues& values, std::uint32_t tasks) {
  for (const std::string name : {"gres", "gpus", "gpus-per-node", "gpus-per-task"}) {
    std::uint32_t count = 0;
    const std::string list = value_of(values, name);
    for (std::string_view item : split(list, ',')) {
      if (item.starts_with("gres/") || item.starts_with("gres:")) item.remove_prefix(5);
      const std::string_view type = item.substr(0, item.find(':'));
      if (type == "shard" || type == "mps") return std::nullopt;
      if (item.empty() || (name == "gres" && type != "gpu")) continue;
      const Result<slurm::GpuRequest> gpus = slurm::parse_gpus({name, std::string(item)});
      if (!gpus.ok()) return std::nullopt;
      count += gpus.value().count;
    }
    if (count > 0) return name == "gpus-per-task" ? count * tasks : count;
  }
  for (const char* name : {"exclusive", "gpus-per-socket", "ntasks-per-gpu", "tres-per-task"})
    if (values.contains(name)) return std::nullopt;
  return 0;
}

/// Slurm's units are powers of 1024, and the default is M. Returns 0 for anything else.
std::uint64_t slurm_bytes(std::string text) {
  if (text.ends_with('B') || text.ends_with('b')) text.pop_back();
  return text.empty() ? 0 : parse_size(text + (is_digit(text.back()) ? "Mi" : "i")).value_or(0);
}

WorkerSize requested_size(const SbatchValues& values) {
  const auto count = [&](const char* name) {
    return number_in<std::uint32_t>(value_of(values, name)).value_or(0);
  };
  const std::uint32_t tasks = std::max({1U, count("ntasks"), count("ntasks-per-node")});
  WorkerSize size;
  size.gpus = requested_gpus(values, tasks);
  const std::uint32_t gpus = size.gpus.value_or(0);
  const std::uint32_t cpus = std::max(count("cpus-per-task") * tasks, count("cpus-per-gpu") * gpus);
  if (cpus > 0 && !values.contains("exclusive")) size.cpus = std::max(cpus, count("mincpus"));
  const std::uint64_t bytes =
      std::max({slurm_bytes(value_of(values, "mem")),
                slurm_bytes(value_of(values, "mem-per-cpu")) * size.cpus.value_or(0),
                slurm_bytes(value_of(values, "mem-per-gpu")) * gpus});
  if (bytes > 0) size.memory_bytes = bytes;
  return size;
}

Result<std::optional<Duration>> requested_time(const PoolDefinition& pool,
                                               const SbatchValues& values) {
  if (!values.contains("time")) return pool.time_limit;
  const Result<std::uint64_t> minutes = slurm::parse_minutes({"time", values.at("time")});
  if (!minutes.ok()) return minutes.error();
  std::optional<Duration> limit;
  if (minutes.value() > 0) limit = seconds(static_cast<std::int64_t>(minutes.value()) * 60);
  if (pool.time_limit && pool.time_limit != limit)
    return Error{Code::invalid, "--time has different values before and after '--'. Remove one"};
  return limit;
}

}  // namespace

Result<SbatchRequest> make_sbatch_request(const PoolDefinition& pool) {
  Result<SbatchValues> read = read_sbatch_options(pool.sbatch_options);
  if (!read.ok()) return read.error();
  SbatchValues& values = read.value();
  for (const auto& [name, value] : values) {
    if (const std::string_view why = conflict_of(pool, name, value); !why.empty())
      return Error{Code::invalid,
                   "cannot use the sbatch option --" + name + ": " + std::string(why)};
  }
  const auto limit = requested_time(pool, values);
  if (!limit.ok()) return limit.error();
  SbatchRequest request{{"--no-requeue"}, {}, limit.value(), value_of(values, "clusters")};
  const auto add = [&](const std::string& name, const std::string& value) {
    if (values.emplace(name, value).second) request.options.push_back("--" + name + "=" + value);
  };
  add("nodes", "1");
  add("chdir", "/");
  if (pool.size.cpus) add("cpus-per-task", std::to_string(*pool.size.cpus));
  if (pool.size.memory_bytes)
    add("mem", std::to_string(((*pool.size.memory_bytes - 1) >> 20U) + 1) + "M");
  if (const std::uint32_t gpus = pool.size.gpus.value_or(0); gpus > 0)
    add("gres", "gpu:" + std::to_string(gpus));
  if (const std::optional<Duration> time = request.time_limit) {
    add("time", std::to_string((time->count_ms + 59'999) / 60'000));
    // The signal can come 60 s early, which would waste much of a short allocation.
    if (*time >= seconds(1200))
      add("signal", "B:USR1@" + std::to_string(handover_time(*time).count_ms / 1000));
  }
  request.options.insert(request.options.end(), pool.sbatch_options.begin(),
                         pool.sbatch_options.end());
  request.expected = requested_size(values);
  return request;
}

}  // namespace gpl::engine
