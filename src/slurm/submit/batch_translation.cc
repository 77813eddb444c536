// From #SBATCH options to gpl's own.
#include <algorithm>
#include <cstdlib>
#include <filesystem>
#include <map>
#include <optional>
#include <utility>

#include "gpl/cli/user_files.h"
#include "gpl/core/text.h"
#include "gpl/probe/machine.h"
#include "gpl/slurm/submit/batch_translation.h"
#include "gpl/slurm/syntax/batch_directives.h"
#include "gpl/slurm/syntax/batch_values.h"
#include "gpl/slurm/syntax/slurm_variables.h"
#include "slurm/submit/batch_export.h"
#include "slurm/submit/scheduling_directives.h"

namespace gpl::slurm {
namespace {

/// What to do instead of an option that gpl refuses.
std::string advice_on(const std::string& name) {
  if (name == "hold") return "Remove it, and use 'gpl hold'";
  if (name == "wait") return "Remove it, and use 'gpl run', which waits";
  return "Remove the line, or disable it by writing ##SBATCH";
}

/// squeue and sacct show the values of these options.
constexpr std::pair<std::string_view, std::string BatchLabels::*> listed_options[] = {
    {"partition", &BatchLabels::partition},
    {"account", &BatchLabels::account},
    {"qos", &BatchLabels::qos},
    {"comment", &BatchLabels::comment}};

std::uint64_t divided_up(std::uint64_t total, std::uint64_t parts) {
  return (total + parts - 1) / parts;
}

bool differs_by_task(std::string_view pattern) {
  for (TextCursor in(pattern); !in.at_end();) {
    in.take_while([](char c) { return c != '%'; });
    if (!in.take('%') || in.take('%')) continue;
    in.take_while(is_digit);
    if (in.take('a') || in.take('j') || in.take('J')) return true;
  }
  return false;
}

class BatchTranslation {
 public:
  /// In Dialect::slurm, the caller passes the job's variables itself.
  BatchTranslation(const cli::ParsedOptions& flags, const std::string& here, Dialect dialect)
      : flags_(flags), here_(here), dialect_(dialect) {
    result_.batch.is_in_place = dialect == Dialect::slurm;
  }

  Status read(const Option& option) {
    const auto& [name, value] = option;
    if (const std::string variable = variable_for_option(name); !variable.empty())
      variables_[variable] = value;
    for (const auto& [listed, label] : listed_options) {
      if (name != listed) continue;
      (*result_.batch.labels).*label = value.substr(0, BatchLabels::max_bytes);
      if (dialect_ == Dialect::slurm) return success();
    }
    if (name == "job-name") return set("name", value);
    if (name == "array") return read_array(value);
    if (name == "signal") return read_signal(option);
    if (name == "overcommit") {
      variables_["SLURM_OVERCOMMIT"] = "1";
      return success();
    }
    if (name == "time") return read_time(option);
    if (std::optional<Status> read = read_scheduling_directive(option, result_)) return *read;
    if (name == "mem" || name == "mem-per-cpu" || name == "mem-per-gpu") return read_memory(option);
    if (name == "gres" || name == "gpus" || name == "gpus-per-node" || name == "gpus-per-task")
      return read_gpus(option);
    if (name == "nodes" || name == "ntasks" || name == "ntasks-per-node" ||
        name == "cpus-per-task" || name == "cpus-per-gpu" || name == "ntasks-per-gpu")
      return read_count(option);
    if (name == "output" || name == "error" || name == "input" || name == "chdir" ||
        name == "export" || (name == "open-mode" && (value == "append" || value == "truncate"))) {
      if (value.empty()) return Error{Code::invalid, "--" + name + " needs a value"};
      texts_[name] = value;
      return success();
    }
    if (!is_site_option(name))
      return Error{Code::invalid, "gpl does not support --" + name + ". " + advice_on(name)};
    // Tools set these labels on every job.
    if (dialect_ == Dialect::slurm &&
        std::ranges::count(split("account comment partition qos wckey", ' '), name) > 0)
      return success();
    if (std::ranges::count(skipped_, "--" + name) == 0) skipped_.push_back("--" + name);
    return success();
  }

  BatchOptions finish() && {
    settle_variables();
    settle_resources();
    if (dialect_ == Dialect::slurm) export_task_counts();
    settle_files();
    cli::ParsedOptions& options = result_.options;
    result_.inherits = exports_all(text_of("export").value_or("all"));
    if (dialect_ == Dialect::gpl)
      options.add(options_for_export(text_of("export").value_or(""), flags_));
    if (!flags_.has("out") && !flags_.has("no-stage")) options.values["out"] = {"."};
    if (flags_.has("after")) options.values.erase("after");
    options.add(flags_);
    settle_scheduling(result_);
    if (options.last("nodes") == "1")
      for (const char* name : {"nodes", "ranks-per-node", "launcher"}) options.values.erase(name);
    if (!skipped_.empty())
      result_.notes.push_back("skipped #SBATCH options that only apply to a Slurm site: " +
                              joined(skipped_, ", "));
    if (options.has("after") && !options.has("data") && !options.has("no-stage"))
      result_.notes.emplace_back(
          "this job does not see the output files of the jobs that it depends on. To use them, "
          "pass --data JOB:PATH, or --no-stage on a shared file system");
    return std::move(result_);
  }

 private:
  Status set(const char* name, const std::string& value) {
    result_.options.values[name] = {value};
    return success();
  }

  std::optional<std::string> text_of(const char* name) const {
    return texts_.contains(name) ? std::optional(texts_.at(name)) : std::nullopt;
  }

  /// A flag overrides the directive. An invalid flag is reported later, by read_job.
  std::optional<std::uint64_t> count_of(const char* name, const char* flag = "") const {
    const std::string given = flags_.last(flag);
    if (const auto number = number_in<std::uint16_t>(given.substr(0, given.find('-'))))
      return *number;
    return counts_.contains(name) ? std::optional(counts_.at(name)) : std::nullopt;
  }

  Status read_count(const Option& option) {
    const Result<std::uint32_t> count = parse_count(option);
    if (!count.ok()) return count.error();
    counts_[option.name] = count.value();
    return success();
  }

  Status read_array(const std::string& value) {
    // Slurm also accepts the brackets that squeue prints.
    std::string range = value;
    std::erase_if(range, [](char c) { return c == '[' || c == ']'; });
    if (const Result<Array> array = parse_array(range); !array.ok())
      return Error{Code::invalid, "--array: " + array.error().message};
    return set("array", range);
  }

  Status read_time(const Option& option) {
    const Result<std::uint64_t> limit = parse_minutes(option);
    if (!limit.ok()) return limit.error();
    result_.options.values.erase("time-limit");
    return limit.value() == 0 ? success() : set("time-limit", std::to_string(limit.value()) + "m");
  }

  Status read_signal(const Option& option) {
    const Result<StopOptions> stop = parse_signal_option(option);
    if (!stop.ok()) return stop.error();
    result_.stop = stop.value();
    return success();
  }

  Status read_memory(const Option& option) {
    constexpr std::uint64_t max_bytes = std::uint64_t{1} << 46U;
    const std::optional<std::uint64_t> bytes = parse_slurm_memory(option.value);
    if (!bytes || *bytes > max_bytes)
      return Error{Code::invalid, "--" + option.name +
                                      ": expected a size such as 500M or 16G, not " +
                                      in_quotes(option.value)};
    memory_ = {option.name, *bytes};
    return success();
  }

  Status read_gpus(const Option& option) {
    const Result<GpuRequest> gpus = parse_gpus(option);
    if (!gpus.ok()) return gpus.error();
    counts_[option.name == "gres" ? "gpus-per-node" : option.name] = gpus.value().count;
    // A site's name for a model, such as rtx_3090, must match "NVIDIA GeForce RTX 3090".
    std::string glob = "*";
    for (const char c : gpus.value().model) {
      if (is_digit(c) && glob.size() > 3 && !is_digit(glob.back()) && glob.back() != '*')
        glob += '*';
      glob += is_alphanumeric(c) ? c : '*';
    }
    return gpus.value().model.empty() ? success() : set("gpu-model", glob + "*");
  }

  /// Leaves out the values that a flag has overridden.
  void settle_variables() {
    if (dialect_ == Dialect::slurm) variables_.try_emplace("SLURM_JOB_PARTITION", "main");
    variables_["SLURM_SUBMIT_HOST"] = probe::host_name();
    variables_["SLURM_JOB_USER"] = probe::current_user().name;
    if (memory_.first.starts_with("mem-per-") && !flags_.has("memory"))
      variables_[memory_.first == "mem-per-cpu" ? "SLURM_MEM_PER_CPU" : "SLURM_MEM_PER_GPU"] =
          std::to_string(memory_.second >> 20U);
    for (const auto& [name, value] : variables_)
      if (!name.starts_with("SLURM_GPUS") || !flags_.has("gpus"))
        result_.options.values["env"].push_back(joined({name, value}, "="));
  }

  /// Derives the counts that other counts imply.
  void complete_counts() {
    const auto tasks = count_of("ntasks");
    if (dialect_ == Dialect::slurm && tasks && counts_.contains("ntasks-per-node"))
      counts_.try_emplace("nodes", divided_up(*tasks, counts_.at("ntasks-per-node")));
    const auto per_gpu = count_of("ntasks-per-gpu");
    if (!per_gpu) return;
    const std::uint64_t gpus = count_of("gpus").value_or(count_of("gpus-per-node").value_or(0) *
                                                         count_of("nodes", "nodes").value_or(1));
    if (gpus == 0) counts_["gpus"] = divided_up(tasks.value_or(1), *per_gpu);
    counts_.try_emplace("ntasks", std::max<std::uint64_t>(gpus, 1) * *per_gpu);
  }

  /// As in Slurm, a script has these only if it has asked for tasks. Without them, Lightning starts
  /// its own process for each GPU.
  void export_task_counts() {
    std::vector<std::string>& env = result_.options.values["env"];
    const auto per_node = count_of("ntasks-per-node");
    if (per_node) env.push_back("SLURM_NTASKS_PER_NODE=" + std::to_string(*per_node));
    if (!per_node && !counts_.contains("ntasks")) return;
    for (const char* name : {"SLURM_NTASKS=", "SLURM_NPROCS="})
      env.push_back(name + std::to_string(result_.batch.tasks));
  }

  /// Whether the number of nodes is left to the cluster.
  bool may_span_machines() const {
    return counts_.contains("ntasks") && !counts_.contains("nodes") &&
           std::ranges::none_of(
               split("nodes ranks-per-node cpus allow-pending", ' '),
               [&](std::string_view flag) { return flags_.has(std::string(flag)); });
  }

  void settle_resources() {
    if (const std::uint64_t listed = result_.hosts.allowed.size(); listed > 0)
      counts_.try_emplace("nodes", std::min(listed, count_of("ntasks").value_or(listed)));
    complete_counts();
    const std::uint64_t nodes = std::max<std::uint64_t>(count_of("nodes", "nodes").value_or(1), 1);
    const auto per_node = count_of("ntasks-per-node", "ranks-per-node");
    const std::uint64_t tasks =
        std::max(nodes, counts_.contains("ntasks") && !flags_.has("ranks-per-node")
                            ? counts_.at("ntasks")
                            : per_node.value_or(1) * nodes);
    const std::uint64_t local_tasks = divided_up(tasks, nodes);
    const std::uint64_t gpus_per_task = count_of("gpus-per-task").value_or(0);
    const std::uint64_t gpus =
        count_of("gpus-per-node", "gpus")
            .value_or(std::max(divided_up(count_of("gpus").value_or(0), nodes),
                               gpus_per_task * local_tasks));
    if (!flags_.has("gpus") &&
        gpus * nodes < std::max(count_of("gpus").value_or(0), gpus_per_task * tasks))
      result_.notes.push_back("warning: the GPU options disagree. The job gets " +
                              counted(gpus, "GPU") + " on each node");
    const std::uint64_t cpu_sets = variables_.contains("SLURM_OVERCOMMIT") ? 1 : local_tasks;
    const std::uint64_t cpus =
        count_of("", "cpus")
            .value_or(std::max(cpu_sets * count_of("cpus-per-task").value_or(1),
                               gpus * count_of("cpus-per-gpu").value_or(0)));
    const auto narrow = [](std::uint64_t count) {
      return static_cast<std::uint32_t>(std::min<std::uint64_t>(count, BatchScript::max_tasks + 1));
    };
    result_.batch.tasks = narrow(tasks);
    result_.batch.cpus_per_task = narrow(std::max<std::uint64_t>(cpus / cpu_sets, 1));
    result_.batch.gpus_per_task = narrow(std::min(gpus_per_task, gpus / local_tasks));
    auto& values = result_.options.values;
    values["cpus"] = {std::to_string(cpus)};
    if (local_tasks > 1 &&
        (std::getenv("OMP_NUM_THREADS") == nullptr || std::getenv("GPL_JOB_ID") != nullptr))
      values["env"].push_back("OMP_NUM_THREADS=" + std::to_string(result_.batch.cpus_per_task));
    const bool declines_gpus =
        result_.is_exclusive && (count_of("gpus") || count_of("gpus-per-node"));
    if (gpus > 0 || declines_gpus) values["gpus"] = {std::to_string(gpus)};
    if (gpus == 0) values.erase("gpu-model");
    const auto& [scope, bytes] = memory_;
    const std::uint64_t memory = bytes * narrow(scope == "mem-per-cpu"   ? cpus
                                                : scope == "mem-per-gpu" ? gpus
                                                                         : 1);
    if (memory > 0) values["memory"] = {std::to_string(divided_up(memory, 1024)) + "Ki"};
    if (tasks > 1 && may_span_machines())
      result_.min_nodes = narrow(divided_up(tasks, per_node.value_or(tasks)));
    if (nodes == 1 && !flags_.has("nodes")) return;
    values["nodes"] = {std::to_string(nodes)};
    values["ranks-per-node"] = {std::to_string(local_tasks)};
    // Like mpirun, the script runs on the first node only.
    values["launcher"] = {"mpirun"};
  }

  /// A path inside the current directory refers to the job's copy. Returns it relative to `base`.
  std::string path_in_job(const std::filesystem::path& path,
                          const std::filesystem::path& base) const {
    const auto is_inside = [&](const std::filesystem::path& absolute) {
      return *absolute.lexically_relative(here_).begin() != "..";
    };
    const std::filesystem::path absolute = (base / path).lexically_normal();
    return is_inside(absolute) && is_inside(base) ? absolute.lexically_relative(base) : absolute;
  }

  /// Each task has its own copy of the directory, so only one version of a shared name could be
  /// downloaded.
  void separate_by_task(std::string& pattern) {
    if (pattern.empty() || pattern.starts_with('/') || differs_by_task(pattern)) return;
    const std::string shared = pattern;
    pattern.insert(pattern.size() - std::filesystem::path(pattern).extension().string().size(),
                   "_%a");
    result_.notes.push_back("the tasks of an array cannot share " + shared + ", so they write " +
                            pattern + " (%a is the task number)");
  }

  void settle_files() {
    BatchScript& batch = result_.batch;
    const bool is_array = result_.options.has("array") || flags_.has("array") ||
                          flags_.has("each-line") || flags_.has("each-file") ||
                          flags_.has("grid") || flags_.has("grid-file");
    const std::string directory = cli::expand_home(text_of("chdir").value_or("."));
    const std::filesystem::path base =
        (std::filesystem::path(here_) / directory).lexically_normal();
    batch.directory = path_in_job(directory, here_);
    batch.output = path_in_job(
        cli::expand_home(text_of("output").value_or(is_array ? "slurm-%A_%a.out" : "slurm-%j.out")),
        base);
    if (const auto input = text_of("input"))
      batch.input = *input == "none" ? "" : path_in_job(cli::expand_home(*input), base);
    if (const auto error = text_of("error"))
      batch.error = path_in_job(cli::expand_home(*error), base);
    if (is_array && !flags_.has("no-stage")) {
      if (batch.error == batch.output) batch.error.clear();
      separate_by_task(batch.output);
      separate_by_task(batch.error);
    }
    batch.appends = text_of("open-mode") == "append";
    for (const std::string& path : {batch.directory, batch.output, batch.error}) {
      if (!path.starts_with('/') || path.starts_with("/dev/") || flags_.has("no-stage")) continue;
      result_.notes.push_back(
          path +
          " is outside this directory, so it refers to the job's machine. Files "
          "there are neither uploaded nor downloaded. If the path is in the project and that "
          "machine lacks it, the job's copy is used");
      break;
    }
  }

  const cli::ParsedOptions& flags_;
  const std::string& here_;
  Dialect dialect_;
  BatchOptions result_;
  std::map<std::string, std::uint64_t> counts_;
  std::map<std::string, std::string> texts_;
  std::map<std::string, std::string> variables_;
  std::pair<std::string, std::uint64_t> memory_;  ///< the option's name, and bytes
  std::vector<std::string> skipped_;
};

}  // namespace

Result<BatchOptions> translate_batch_script(std::string_view text, const std::string& file,
                                            const cli::ParsedOptions& flags,
                                            const std::string& here) {
  const Result<BatchDirectives> directives = parse_batch_directives(text, file);
  if (!directives.ok()) return directives.error();
  BatchTranslation translation(flags, here, Dialect::gpl);
  for (const auto& [option, line] : directives.value().active)
    if (Status read = translation.read(option); !read.ok())
      return Error{Code::invalid,
                   file + ":" + std::to_string(line) + ": #SBATCH: " + read.error().message};
  BatchOptions result = std::move(translation).finish();
  if (const std::vector<std::size_t>& ignored = directives.value().ignored_lines; !ignored.empty())
    result.notes.push_back(
        file + ", " + cli::format_line_numbers(ignored) +
        ": as in Slurm, #SBATCH is ignored if it is indented or follows a command");
  return result;
}

Result<BatchOptions> translate_in_place(const InPlaceJob& job, std::string& faulty) {
  cli::ParsedOptions flags = job.flags;
  flags.values["no-stage"] = flags.values["no-git"] = {};
  BatchTranslation translation(flags, job.directory, Dialect::slurm);
  for (const Option& option : job.options) {
    if (Status read = translation.read(option); !read.ok()) {
      faulty = option.name;
      return read.error();
    }
  }
  return std::move(translation).finish();
}

}  // namespace gpl::slurm
