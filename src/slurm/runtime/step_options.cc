// From srun's command line to a Step.
#include <algorithm>
#include <map>

#include "gpl/core/text.h"
#include "gpl/slurm/syntax/host_list.h"
#include "gpl/slurm/syntax/slurm_options.h"
#include "slurm/runtime/multi_program.h"
#include "slurm/runtime/step.h"

namespace gpl::slurm {
namespace {

class StepReader {
 public:
  StepReader(const BatchContext& context, const JobResources& job, const posix::Command& caller)
      : context_(context), job_(job), caller_(caller) {
    step_.appends = variable_of(caller, "SLURM_OPEN_MODE").starts_with('a');
    step_.overlaps = variable_of(caller, "SLURM_OVERCOMMIT") == "1" ||
                     variable_of(caller, "SLURM_OVERLAP") == "1";
  }

  Status read(const Option& option) {
    const auto& [name, value] = option;
    if (has_word("ntasks nodes ntasks-per-node ntasks-per-gpu cpus-per-task", name)) {
      const Result<std::uint32_t> count = parse_count(option);
      if (!count.ok()) return count.error();
      counts_[name] = count.value();
    } else if (has_word("gres gpus gpus-per-node gpus-per-task", name)) {
      const Result<GpuRequest> gpus = parse_gpus(option);
      if (!gpus.ok()) return gpus.error();
      counts_[name == "gres" ? "gpus-per-node" : name] = gpus.value().count;
    } else if (name == "relative" || name == "wait") {
      const auto number = number_in<std::uint32_t>(value);
      if (!number)
        return Error{Code::invalid, "--" + name + ": expected a number, not " + in_quotes(value)};
      counts_[name] = *number;
    } else if (name == "time") {
      const Result<std::uint64_t> limit = parse_minutes(option);
      if (!limit.ok()) return limit.error();
      constexpr std::uint64_t max_minutes = std::uint64_t{10} * 365 * 24 * 60;
      step_.time_limit =
          seconds(60 * static_cast<std::int64_t>(std::min(limit.value(), max_minutes)));
    } else if (name == "nodelist" || name == "exclude") {
      return read_nodes(option);
    } else if (name == "jobid") {
      if (is_in_place(caller_) && value != batch_job_id(caller_) &&
          value != variable_of(caller_, "GPL_JOB_ID"))
        return Error{Code::invalid, "--jobid: a step can run only in its own job. See 'gpl exec'"};
    } else if (!read_setting(name, value)) {
      return Error{Code::invalid, "--" + name + " is not supported under gpl. Remove the option"};
    }
    return success();
  }

  Result<Step> finish(std::vector<std::string> command) && {
    step_.command = std::move(command);
    if (step_.command.empty()) return Error{Code::invalid, "missing command"};
    step_.wait = seconds(count_or("wait", 0));
    if (Status settled = settle_nodes(); !settled.ok()) return settled.error();
    if (Status settled = settle_resources(); !settled.ok()) return settled.error();
    if (has_many_programs_) {
      auto programs = read_multi_program(step_.command, step_.tasks);
      if (!programs.ok()) return programs.error();
      step_.programs = std::move(programs).value();
      step_.command = step_.programs.front();
    }
    return std::move(step_);
  }

 private:
  std::uint32_t count_or(const char* name, std::uint32_t otherwise) const {
    return counts_.contains(name) ? counts_.at(name) : otherwise;
  }

  /// Reads an option that has no invalid values. Returns false if it is not one.
  bool read_setting(const std::string& name, const std::string& value) {
    const std::string file = value == "all" ? "" : value == "none" ? "/dev/null" : value;
    if (name == "output")
      step_.output = file;
    else if (name == "error")
      step_.error = file;
    else if (name == "input")
      step_.input = file;
    else if (name == "open-mode")
      step_.appends = value == "append";
    else if (name == "chdir")
      step_.directory = value;
    else if (name == "job-name")
      step_.name = value;
    else if (name == "export")
      read_exports(value);
    else if (name == "label")
      step_.labels = true;
    else if (name == "overlap" || name == "overcommit")
      step_.overlaps = true;
    else if (name == "kill-on-bad-exit")
      step_.kills_on_failure = value != "0";
    else if (name == "mpi")
      step_.mpi = value != "none" ? StepMpi::requested : StepMpi::none;
    else if (name == "multi-prog")
      has_many_programs_ = true;
    else if (name == "preserve-env")
      step_.preserves_counts = true;
    else if (name == "distribution")
      step_.is_cyclic = is_in_place(caller_) && value.starts_with("cyclic");
    else
      return is_site_option(name) ||
             has_word(
                 "accel-bind cpus-per-gpu disable-status exact exclusive gpu_bind mem mem_bind "
                 "mem-per-cpu mem-per-gpu no-requeue quit-on-interrupt requeue resv-ports "
                 "slurmd-debug unbuffered whole",
                 name);
    return true;
  }

  void read_exports(const std::string& list) {
    // Under `gpl run`, a list of names adds to the other variables.
    bool exports_all = !is_in_place(caller_);
    std::set<std::string> names;
    for (const std::string_view item : split(list, ',')) {
      const std::size_t equals = item.find('=');
      if (equals != item.npos)
        step_.variables.push_back(
            {std::string(item.substr(0, equals)), std::string(item.substr(equals + 1))});
      else if (has_word("all none", to_lower(item)))
        exports_all = to_lower(item) == "all";
      else
        names.emplace(item);
    }
    step_.exported = exports_all ? std::nullopt : std::optional(names);
  }

  Status read_nodes(const Option& option) {
    const std::string prefix = "--" + option.name + ": ";
    const auto names = expand_host_list(option.value);
    if (!names.ok()) return Error{Code::invalid, prefix + names.error().message};
    const bool is_required = option.name == "nodelist";
    if ((is_required && names.value().empty()) || option.value.find('/') != std::string::npos)
      return Error{Code::invalid, prefix + "expected node names, not " + in_quotes(option.value)};
    std::set<std::uint32_t>& nodes = is_required ? step_.required_nodes : step_.excluded_nodes;
    nodes.clear();
    for (const std::string& name : names.value()) {
      if (job_.node_numbers.contains(name))
        nodes.insert(job_.node_numbers.at(name));
      else if (is_required)
        return Error{Code::invalid, prefix + in_quotes(name) +
                                        " is not a node of this job, which runs on " +
                                        in_words(batch_nodes(caller_))};
    }
    return success();
  }

  std::uint64_t task_count() const {
    const std::uint64_t nodes = step_.nodes;
    if (counts_.contains("ntasks")) return counts_.at("ntasks");
    if (counts_.contains("ntasks-per-node")) return counts_.at("ntasks-per-node") * nodes;
    if (counts_.contains("ntasks-per-gpu"))
      return counts_.at("ntasks-per-gpu") * (counts_.contains("gpus")
                                                 ? counts_.at("gpus")
                                                 : count_or("gpus-per-node", job_.gpus) * nodes);
    return context_.tasks == job_.nodes ? nodes : context_.tasks;
  }

  Status settle_nodes() {
    std::set<std::uint32_t>& required = step_.required_nodes;
    std::set<std::uint32_t>& excluded = step_.excluded_nodes;
    const bool is_relative = counts_.contains("relative");
    if (is_relative && !(required.empty() && excluded.empty()))
      return Error{Code::invalid, "--relative cannot be combined with --nodelist or --exclude"};
    if (std::ranges::find_first_of(required, excluded) != required.end())
      return Error{Code::invalid, "--nodelist and --exclude name the same node"};
    const std::uint32_t first = std::min(count_or("relative", 0), job_.nodes);
    const auto available = static_cast<std::uint32_t>(job_.nodes - first - excluded.size());
    step_.nodes = count_or("nodes", std::max(available, 1U));
    if (step_.nodes > available)
      return Error{Code::invalid,
                   "the step needs " + counted(step_.nodes, "node") + ", but the job has " +
                       std::to_string(available) +
                       (available < job_.nodes ? " after --exclude or --relative" : "")};
    const std::uint64_t tasks = task_count();
    if (tasks == 0) return Error{Code::invalid, "--ntasks-per-gpu: the step has no GPUs"};
    if (tasks > BatchScript::max_tasks)
      return Error{Code::invalid,
                   "a step can have at most " + counted(BatchScript::max_tasks, "task")};
    step_.tasks = static_cast<std::uint32_t>(tasks);
    step_.nodes = std::min(step_.nodes, step_.tasks);
    for (std::uint32_t i = 0; is_relative && i < step_.nodes; ++i) required.insert(first + i);
    if (required.size() <= step_.nodes) return success();
    // A longer list is one to choose from.
    for (std::uint32_t node = 0; node < job_.nodes; ++node)
      if (required.erase(node) == 0) excluded.insert(node);
    return success();
  }

  Status settle_resources() {
    const std::uint32_t per_node = (step_.tasks + step_.nodes - 1) / step_.nodes;
    // A step with more tasks than the job's own shares the CPUs out.
    step_.cpus_per_task = count_or(
        "cpus-per-task", std::max(std::min(job_.cpus / per_node, context_.cpus_per_task), 1U));
    const std::uint32_t sharing = count_or(
        "ntasks-per-gpu",
        number_in<std::uint16_t>(variable_of(caller_, "SLURM_NTASKS_PER_GPU")).value_or(0));
    const std::uint32_t usual_gpus = sharing > 0 ? 1 : context_.gpus_per_task;
    step_.gpus_per_task = count_or(
        "gpus-per-task",
        step_.tasks == 1 ? count_or("gpus", count_or("gpus-per-node", usual_gpus)) : usual_gpus);
    if (sharing > 0 && !counts_.contains("gpus-per-task")) step_.tasks_per_gpu = sharing;
    const std::uint64_t cpus = std::uint64_t{per_node} * step_.cpus_per_task;
    const std::uint64_t gpus = std::uint64_t{per_node + step_.tasks_per_gpu - 1} /
                               step_.tasks_per_gpu * step_.gpus_per_task;
    if (cpus > job_.cpus && !step_.overlaps)
      return Error{Code::invalid, "the step needs " + counted(cpus, "CPU") +
                                      " on a node, but the job has " + std::to_string(job_.cpus) +
                                      ". Raise --ntasks in the #SBATCH lines"};
    if (gpus > job_.gpus)
      return Error{Code::invalid, "the step needs " + counted(gpus, "GPU") +
                                      " on a node, but the job has " + std::to_string(job_.gpus)};
    return success();
  }

  const BatchContext& context_;
  const JobResources& job_;
  const posix::Command& caller_;
  Step step_;
  std::map<std::string, std::uint32_t> counts_;
  bool has_many_programs_ = false;
};

}  // namespace

Result<Step> parse_step(const std::vector<std::string>& arguments, const BatchContext& context,
                        const JobResources& job, const posix::Command& caller) {
  Result<Arguments> parsed = parse_arguments(Program::srun, arguments);
  if (!parsed.ok()) return parsed.error();
  StepReader reader(context, job, caller);
  for (const Option& option : parsed.value().options)
    if (Status read = reader.read(option); !read.ok()) return read.error();
  return std::move(reader).finish(std::move(parsed.value().rest));
}

}  // namespace gpl::slurm
