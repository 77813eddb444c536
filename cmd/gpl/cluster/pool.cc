#include <algorithm>
#include <utility>

#include "cluster/pool_output.h"
#include "commands.h"
#include "gpl/cli/user_files.h"
#include "gpl/core/text.h"
#include "gpl/posix/random.h"
#include "gpl/views/pools_json.h"

namespace gpl::cmd {
namespace {

constexpr OptionRow pool_rows[] = {
    {"name", Kind::value, "NAME",
     "Adding a pool:", "name of the pool (default: the engine's name)"},
    {"min", Kind::value, "N", "Adding a pool:", "keep N workers even without jobs (default: 0)"},
    {"max", Kind::value, "N",
     "Adding a pool:", "have at most N allocations (default: 1, or --min)"},
    {"time", Kind::value, "DUR",
     "Adding a pool:", "time limit of each allocation, such as 4h (default: the engine's)"},
    {"idle-timeout", Kind::value, "DUR",
     "Adding a pool:", "end an allocation after DUR without jobs (default: 5m)"},
    {"gpus", Kind::value, "N", "Adding a pool:", "GPUs in each allocation"},
    {"cpus", Kind::value, "N", "Adding a pool:", "CPUs in each allocation"},
    {"memory", Kind::value, "SIZE", "Adding a pool:", "memory in each allocation, such as 64Gi"},
    {"address", Kind::value, "HOST:PORT", "Adding a pool:",
     "address at which workers reach the pool's peer (default: its own addresses)"},
    {"gpl-path", Kind::value, "PATH",
     "Adding a pool:", "path of gpl on the compute nodes or in the image"},
    {"scratch-dir", Kind::value, "DIR",
     "Adding a pool:", "node-local directory for the files of jobs (default: $TMPDIR or /tmp)"},
    {"poll-interval", Kind::value, "DUR",
     "Adding a pool:", "time between queries to the engine (default: 30s)"},
    {"image", Kind::value, "IMAGE", "Kubernetes:", "container image in which jobs run"},
    {"gpl-image", Kind::value, "IMAGE",
     "Kubernetes:", "image from which to copy gpl, if --image does not contain it"},
    {"namespace", Kind::value, "NAME", "Kubernetes:", "namespace (default: that of the context)"},
    {"context", Kind::value, "NAME", "Kubernetes:", "kubectl context (default: the current one)"},
    {"pod-template", Kind::value, "FILE",
     "Kubernetes:", "Pod manifest with volumes, node selectors and other settings"},
    {"gpu-resource", Kind::value, "NAME",
     "Kubernetes:", "resource that --gpus requests (default: nvidia.com/gpu)"},
    {"force", Kind::flag, "", "Options:", "with remove: stop and requeue running jobs"},
    {"quiet", Kind::flag, "", "Options:", "do not confirm a change"},
    peers_row,
};

constexpr const char* pool_help =
    R"(Start workers on Slurm or Kubernetes while jobs need them.

  gpl pool add slurm --time 4h --max 8 --gpus 4 --cpus 16 -- --partition gpu
  gpl pool add kubernetes --max 8 --image IMAGE --gpus 1 --namespace ml
  gpl pool list

Usage: gpl pool add slurm [OPTIONS] [-- SBATCH-OPTION...]
       gpl pool add kubernetes [OPTIONS]
       gpl pool [list]
       gpl pool logs|pause|resume|remove [NAME]

  logs     print the stderr of the latest workers
  pause    request no more allocations, and cancel the pending ones
  resume   request allocations again, also after failed starts
  remove   end all allocations and delete the pool

The peer that this command connects to runs sbatch or kubectl. On a login node,
start one with 'gpl coordinator --detach'. Jobs need no option to use a pool;
'--label pool=NAME' selects one. NAME can be omitted if there is only one pool.
)";

std::string pool_action(const ParsedOptions& options) {
  const std::string action = options.rest.empty() ? "list" : options.rest.front();
  return action == "ls" ? "list" : action == "rm" ? "remove" : action;
}

Result<std::uint32_t> parse_pool_count(std::string_view text) {
  if (const auto count = number_in<std::uint32_t>(text)) return *count;
  return Error{Code::invalid, "expected a whole number, not " + in_quotes(text)};
}

/// Without the pod template, whose path stands in for its contents.
Result<PoolDefinition> parse_pool(const ParsedOptions& options) {
  const std::string engine = options.rest.size() > 1 ? options.rest[1] : "";
  if (engine != "slurm" && engine != "kubernetes" && engine != "k8s")
    return Error{Code::invalid, "add needs an engine: slurm or kubernetes"};
  PoolDefinition pool;
  pool.engine = engine == "slurm" ? EngineKind::slurm : EngineKind::kubernetes;
  pool.name = options.has("name") ? options.last("name") : engine;
  Status status = success();
  const auto read = [&](const std::string& name, auto parse, auto& target) {
    if (!options.has(name)) return;
    if (const auto value = parse(options.last(name)); value.ok())
      target = value.value();
    else
      status = Error{Code::invalid, "--" + name + ": " + value.error().message};
  };
  read("min", parse_pool_count, pool.min_workers);
  pool.max_workers = std::max(pool.max_workers, pool.min_workers);
  read("max", parse_pool_count, pool.max_workers);
  read("gpus", parse_pool_count, pool.size.gpus);
  read("cpus", parse_pool_count, pool.size.cpus);
  read("memory", parse_size, pool.size.memory_bytes);
  read("time", parse_duration, pool.time_limit);
  read("idle-timeout", parse_duration, pool.idle_timeout);
  read("poll-interval", parse_duration, pool.poll_interval);
  // sbatch would read minutes, and gpl seconds.
  if (number_in<std::uint64_t>(options.last("time")))
    status = Error{Code::invalid, "--time needs a unit, such as " + options.last("time") + "m"};
  pool.address = options.last("address");
  pool.program = options.last("gpl-path");
  pool.scratch_dir = options.last("scratch-dir");
  pool.sbatch_options.assign(options.rest.begin() + 2, options.rest.end());
  pool.kubernetes = {options.last("image"),     options.last("namespace"),
                     options.last("context"),   options.last("pod-template"),
                     options.last("gpl-image"), options.last("gpu-resource")};
  if (status.ok()) status = validate(pool);
  if (!status.ok()) return status.error();
  return pool;
}

std::string pool_fault(const ParsedOptions& options) {
  const std::string action = pool_action(options);
  if (std::ranges::count(split("add list logs pause resume remove", ' '), action) == 0)
    return "unknown action " + in_quotes(action) +
           ": expected add, list, logs, pause, resume or remove";
  for (const OptionRow& row : pool_rows) {
    if (!options.has(row.name) || row.name == "quiet" || row.name == "peers") continue;
    const std::string owner = row.name == "force" ? "remove" : "add";
    if (owner != action)
      return "--" + std::string(row.name) + " applies only to 'gpl pool " + owner + "'";
  }
  if (action != "add")
    return options.rest.size() > (action == "list" ? 1U : 2U)
               ? "unexpected argument: " + shell_words({options.rest.back()})
               : "";
  const Result<PoolDefinition> pool = parse_pool(options);
  return pool.ok() ? "" : pool.error().message;
}

int add_new_pool(Call& call) {
  PoolDefinition pool = parse_pool(call.options).value();
  if (std::string& pod = pool.kubernetes.pod_template; !pod.empty()) {
    Result<std::string> text = cli::read_text_file(pod, PoolDefinition::max_text_bytes);
    if (!text.ok()) return usage_error("pool", "--pod-template: " + text.error().message);
    pod = std::move(text).value();
  }
  const posix::Timer waiting =
      say_if_long(*call.session, call.voice, "checking the pool with a dry run");
  const auto added =
      call.session->ask_for<wire::PoolText>(wire::AddPool{posix::some_number(), pool});
  if (!added.ok()) return complain_of_answer(added.error(), *call.session);
  call.voice.say("added pool " + pool.name + ". It starts up to " +
                 counted(pool.max_workers, "worker") + " when jobs are queued" +
                 (pool.min_workers > 0 ? ", and keeps " + std::to_string(pool.min_workers) : ""));
  if (!added.value().text.empty()) call.voice.say(added.value().text);
  return 0;
}

Result<PoolRecord> choose_pool(const wire::Pools& list, const ParsedOptions& options) {
  std::vector<std::string> names;
  for (const wire::PoolSummary& pool : list.pools) {
    const std::string& name = names.emplace_back(pool.record.definition.name);
    if (options.rest.size() > 1 ? options.rest[1] == name : list.pools.size() == 1)
      return pool.record;
  }
  if (names.empty())
    return Error{Code::not_found, "there are no pools. Add one with 'gpl pool add'"};
  if (options.rest.size() == 1) return Error{Code::invalid, "name a pool: " + joined(names, ", ")};
  return Error{Code::not_found, "there is no pool " + in_quotes(options.rest[1]) +
                                    ". Pools: " + joined(names, ", ")};
}

int print_pool_logs(Call& call, const PoolRecord& pool) {
  const auto logs = call.session->ask_for<wire::PoolText>(wire::AskPoolLog{pool.id});
  if (!logs.ok()) return complain_of_answer(logs.error(), *call.session);
  std::string text = logs.value().text;
  if (!pool.last_error.empty()) text += "==> last failed start <==\n" + pool.last_error;
  if (!text.empty() || wants_json()) return print_result("text", printable_lines(text));
  call.voice.say("no worker of pool " + pool.definition.name + " has started yet");
  return 0;
}

/// The removal continues without this command.
int await_removal(Call& call, const PoolRecord& pool) {
  client::Session& session = *call.session;
  const std::string name = "pool " + pool.definition.name;
  const posix::Timer waiting =
      say_if_long(session, call.voice, "waiting for the allocations to end");
  for (const Moment deadline = session.loop().now() + seconds(60);
       session.loop().now() < deadline;) {
    const auto list = session.ask_for<wire::Pools>(wire::AskPools{});
    if (!list.ok()) return complain_of_answer(list.error(), session);
    const auto left = std::ranges::find(list.value().pools, pool.id,
                                        [](const auto& each) { return each.record.id; });
    if (left == list.value().pools.end()) {
      call.voice.say("removed " + name + ". Unfinished jobs stay queued");
      return 0;
    }
    if (!left->is_driver_up || !left->record.engine_problem.empty()) break;
    bool is_due = false;
    const posix::Timer pause = session.loop().after(milliseconds(200), [&] { is_due = true; });
    if (!session.run_until([&] { return is_due; }).ok()) break;
  }
  call.voice.say(name + " will be removed when its allocations have ended. See 'gpl pool list'");
  return 0;
}

int run_pool(Call& call) {
  using Control = wire::ControlPool::Action;
  const std::string action = pool_action(call.options);
  if (action == "add") return add_new_pool(call);
  const auto list = call.session->ask_for<wire::Pools>(wire::AskPools{});
  if (!list.ok()) return complain_of_answer(list.error(), *call.session);
  if (action == "list") {
    if (call.options.has("json")) return print(views::pools_json(list.value()));
    if (!list.value().pools.empty()) return print(format_pools(list.value()));
    call.voice.say("there are no pools. Add one with 'gpl pool add'");
    return 0;
  }
  const Result<PoolRecord> pool = choose_pool(list.value(), call.options);
  if (!pool.ok()) return complain_of(pool.error(), 1);
  if (action == "logs") return print_pool_logs(call, pool.value());
  const Control control = action == "pause"           ? Control::pause
                          : action == "resume"        ? Control::resume
                          : call.options.has("force") ? Control::force_remove
                                                      : Control::remove;
  const auto done = call.session->ask_for<wire::Done>(wire::ControlPool{pool.value().id, control});
  if (!done.ok()) return complain_of_answer(done.error(), *call.session);
  if (action == "remove") return await_removal(call, pool.value());
  const std::string& name = pool.value().definition.name;
  call.voice.say(action == "pause"
                     ? "paused pool " + name + ". Its running workers stay until they are idle"
                     : "resumed pool " + name);
  return 0;
}

}  // namespace

const Command pool_command = {.name = "pool",
                              .summary = "start workers on Slurm or Kubernetes on demand",
                              .run = run_pool,
                              .options = pool_rows,
                              .help = pool_help,
                              .takes = Takes::pool_word,
                              .needs = Needs::cluster,
                              .fault = pool_fault,
                              .queue = client::QueueUse::never};

}  // namespace gpl::cmd
