
#include <algorithm>
#include <cstdio>
#include <iterator>
#include <string>
#include <vector>

#include "commands.h"
#include "gpl/cli/job_groups.h"
#include "gpl/client/current_queue.h"
#include "gpl/client/job_words.h"
#include "gpl/config/private_queue.h"
#include "gpl/core/text.h"
#include "gpl/jobspec/job_request.h"
#include "gpl/posix/crash_report.h"
#include "gpl/posix/fd.h"
#include "gpl/posix/this_process.h"
#include "gpl/slurm/commands/dispatch.h"
#include "help.h"

namespace gpl::cmd {
namespace {

constexpr const char* usage_head =
    R"(gpl is a peer-to-peer job runner for GPU machines. It copies your working
directory to a machine with the resources you request, runs your command there,
and returns its stdout, stderr, output files and exit code.

A cluster is a group of machines that share a key and a job queue. Each runs one
gpl daemon, called a peer. A peer is either a worker, which runs jobs, or a
coordinator, which does not.

  gpl run --gpus 1 -- python train.py     run a command and wait for it
  gpl run --out 'out/*.png' -- ./render   also download the matching files
  gpl worker --detach                     start a worker, so that jobs can queue

Usage: gpl COMMAND [OPTIONS] [ARG...]
       gpl --help | --version

Commands:
)";
constexpr const char* brief_usage_head =
    R"(gpl runs your command on a machine with a free GPU, and returns its results.

  gpl run --gpus 1 python train.py
  gpl run --gpus 1 --data ~/images --out model.pt python train.py

Usage: gpl COMMAND [OPTIONS] [ARG...]

)";
constexpr const char* usage_tail =
    R"(
Run 'gpl COMMAND --help' for examples and options. The reference is 'man gpl'.
)";

// clang-format off
constexpr const Command* command_table[] = {
    &run_command, &submit_command, &call_command, &map_command, &dev_command, &serve_command,
    &forward_command, &status_command, &top_command, &web_command, &metrics_command,
    &compare_command,
    &explain_command, &wait_command, &logs_command, &attach_command, &cancel_command, &hold_command,
    &release_command, &modify_command, &exec_command, &rsh_command, &rerun_command, &get_command,
    &ls_command,
    &forget_command, &history_command, &data_command, &init_command, &worker_command,
    &coordinator_command, &peers_command, &pool_command, &leave_command, &key_command,
    &invite_command, &join_command, &members_command, &revoke_command, &usage_command,
    &quota_command, &doctor_command, &devices_command, &match_command, &python_command,
    &slurm_command,
    &completion_command, &wal_command, &keeper_command, &helper_command, &complete_command,
    &node_command, &terminal_command, &batch_command, &build_environment_command,
    &ssh_relay_command, &docker_command, &container_init_command, &service_step_command,
    &session_process_command,
};
// clang-format on
constexpr const Command* everyday_commands[] = {
    &run_command,  &submit_command, &serve_command,   &top_command,    &status_command,
    &logs_command, &get_command,    &compare_command, &cancel_command, &rerun_command,
    &dev_command,  &init_command,   &doctor_command};
/// The headings of gpl --help, each with the first command of its group.
constexpr std::pair<const Command*, const char*> command_groups[] = {
    {&run_command, "Run jobs"},
    {&status_command, "Monitor jobs"},
    {&cancel_command, "Control jobs"},
    {&get_command, "Manage files"},
    {&init_command, "Manage the cluster"},
    {&invite_command, "Share the cluster"},
    {&doctor_command, "Set up and diagnose"},
};
/// What people say who come from docker, Slurm, kubectl or a shell.
constexpr std::pair<const char*, const char*> other_words[] = {
    {"stop kill abort scancel qdel terminate", "cancel"},
    {"ps list jobs queue squeue sacct qstat show info", "status"},
    {"rm remove delete clean prune gc", "forget"},
    {"tail cat output", "logs"},
    {"fetch pull download cp results", "get"},
    {"sbatch qsub batch", "submit"},
    {"srun launch", "run"},
    {"shell salloc", "run -t -- bash"},
    {"ssh", "exec -t JOB bash' or 'dev"},
    {"retry restart requeue resubmit", "rerun"},
    {"update edit rename scontrol", "modify"},
    {"nodes sinfo hosts machines", "peers"},
    {"alloc autoscale", "pool"},
    {"gpus", "devices"},
    {"sshare sreport", "usage"},
    {"sacctmgr limits", "quota"},
    {"watch htop nvtop gpustat", "top"},
    {"dashboard ui gui", "web"},
    {"prometheus exporter", "metrics"},
    {"why", "explain"},
    {"pause", "hold"},
    {"start", "worker --detach"},
    {"setup bootstrap", "init"},
    {"deploy service", "serve"},
    {"port-forward tunnel", "forward"},
    {"scale", "modify --replicas"},
    {"users whoami", "members"},
    {"audit", "members --history"},
    {"version", "--version"},
};

bool is_for_people(const Command& command) { return *command.summary != '\0'; }

std::string command_line(const Command& command) {
  std::string name = command.name;
  name.resize(11, ' ');
  return "  " + name + "  " + command.summary + "\n";
}

std::string usage() {
  std::string text = usage_head;
  for (const Command* command : command_table) {
    if (!is_for_people(*command)) continue;
    for (const auto& [first, heading] : command_groups)
      if (first == command) text += std::string("\n") + heading + "\n";
    text += command_line(*command);
  }
  return text + usage_tail;
}

std::string brief_usage() {
  std::string text = brief_usage_head;
  for (const Command* command : everyday_commands) text += command_line(*command);
  return text + "\nRun 'gpl COMMAND -h' for its options, and 'gpl --help' for all commands.\n";
}

int unknown_command(const std::string& name) {
  std::vector<std::string> names = {"help"};
  for (const Command* command : command_table)
    if (is_for_people(*command)) names.emplace_back(command->name);
  std::optional<std::string> near = nearest(name, names);
  for (const auto& [words, ours] : other_words)
    if (std::ranges::count(split(words, ' '), name) > 0) near = ours;
  const std::string advice =
      near ? "; did you mean '" + *near + "'?" : ". Run 'gpl --help' to list the commands";
  complain_of({Code::invalid, "unknown command '" + printable(name) + "'" + advice}, exit_usage);
  if (std::ranges::count(split("sbatch srun squeue sacct scancel sinfo scontrol", ' '), name) > 0)
    complain("to get a command named " + name + ", run 'gpl slurm install DIR'");
  return 2;
}

/// One in 64 keys begins with a dash, and is then taken for an option that nobody knows. It is not
/// repeated, as others can see what is printed.
bool has_key(const Command& command, const std::vector<std::string>& words) {
  return command.takes == Takes::key_word &&
         std::any_of(words.begin(), words.end(),
                     [](const auto& word) { return word.size() >= 40; });
}

int complain_of_jobs(const Command& command, const Call& call, const Error& error) {
  return complain_of(error, call.session->connected() ? command.no_job : command.no_peer);
}

/// Which jobs the words name: with the descriptions for who looks at them.
client::JobScope scope_of(const Command& command, const ParsedOptions& options) {
  client::JobScope scope;
  scope.everyone = options.has("everyone");
  scope.active = command.needs == Needs::active_jobs;
  scope.details = command.needs == Needs::job || command.needs == Needs::jobs;
  scope.has_earlier_runs = &command == &cancel_command;
  // An extension repeats one job with other tasks.
  const bool extends = options.has("grid") || options.has("grid-file") ||
                       options.has("each-line") || options.has("array");
  scope.whole_sweep = (command.takes_sweeps && !extends) || scope.has_earlier_runs;
  return scope;
}

/// `all` must not select too few jobs because the peer is behind. Returns 0 or an exit code.
int confirm_queue(const Command& command, Call& call) {
  const bool is_wait = &command == &wait_command;
  std::optional<Duration> timeout;
  if (!is_wait) timeout = seconds(60);
  // A script that polls with a very short timeout still needs its result.
  if (is_wait && call.options.has("timeout"))
    timeout = std::max(seconds(3), parse_duration(call.options.last("timeout")).value());
  const Moment started = call.session->loop().now();
  const Result<bool> is_current = client::await_current_queue(*call.session, timeout);
  call.waited = call.session->loop().now() - started;
  if (!is_current.ok()) return complain_of_jobs(command, call, is_current.error());
  if (is_current.value()) return 0;
  return complain_for(
      command.name,
      {Code::timeout, "timed out. No leader is reachable, so the list of jobs may be incomplete"},
      is_wait ? 1 : command.no_peer);
}

int run_in_cluster(const Command& command, Call& call) {
  std::vector<std::string>& words = call.options.rest;
  if (command.place == OptionPlace::before_dashes) {
    // A leading `--` only ends the options, as in `gpl rerun -- 12`.
    if (!words.empty() && words.front() == "--") words.erase(words.begin());
    if (const auto dashes = std::ranges::find(words, "--"); dashes != words.end()) {
      // So does one before job numbers, as in `gpl rerun 11 -- 12`.
      const bool are_jobs = !call.options.has("append") &&
                            std::all_of(dashes + 1, words.end(), [](const std::string& word) {
                              return word.find_first_not_of("0123456789.,-") == std::string::npos;
                            });
      if (!are_jobs) call.command.assign(dashes + 1, words.end());
      words.erase(dashes, are_jobs ? dashes + 1 : words.end());
    }
  }
  if (command.needs == Needs::job && words.size() != 1)
    return usage_error(
        command.name,
        "expected exactly one job: a number, a name or 'last'. Run 'gpl status' to list jobs");
  if (command.needs != Needs::cluster && words.empty())
    return usage_error(command.name, missing_job_message);
  const bool adds_peer = &command == &peers_command && !words.empty() && words.front() == "add";
  Result<std::unique_ptr<client::Session>> session =
      open_session(call.options, call.voice, adds_peer ? client::QueueUse::never : command.queue,
                   &command == &peers_command && words.size() == 1);
  if (!session.ok()) return complain_of(session.error(), command.no_peer);
  call.session = std::move(session).value();
  if (command.needs == Needs::cluster) return command.run(call);
  client::JobScope scope = scope_of(command, call.options);
  if (scope.active && std::ranges::count(words, "all") > 0)
    if (const int code = confirm_queue(command, call); code != 0) return code;
  // Names after `--` are jobs too, as in `gpl rerun 11 -- train`.
  if (!call.command.empty() && !call.options.has("append") &&
      client::choose_jobs(*call.session, call.command, scope).ok())
    for (std::string& word : std::exchange(call.command, {})) words.push_back(std::move(word));
  std::vector<Error> missing;
  if (command.tries_each_job) scope.missing = &missing;
  if (command.needs == Needs::job) {
    Result<client::ChosenJob> job = client::choose_job(*call.session, words.front(), scope);
    if (!job.ok()) return complain_of_jobs(command, call, job.error());
    call.jobs.push_back(std::move(job).value());
  } else {
    Result<std::vector<client::ChosenJob>> jobs = client::choose_jobs(*call.session, words, scope);
    if (!jobs.ok()) return complain_of_jobs(command, call, jobs.error());
    call.jobs = std::move(jobs).value();
  }
  int worst = 0;
  for (const Error& none : missing) worst = std::max(worst, complain_of_jobs(command, call, none));
  return std::max(worst, command.run(call));
}

/// Whether `words` have a --json that is gpl's and not the job's. They may be invalid otherwise.
bool asks_for_json(const Command& command, const std::vector<std::string>& words) {
  const auto flag = std::ranges::find(words, "--json");
  if (flag == words.end() || std::ranges::find(words, "--") < flag) return false;
  if (command.place != OptionPlace::before_words) return true;
  const auto arguments_from = [&](std::vector<std::string>::const_iterator first) {
    return parse_options(command.options, {first, flag}, command.place).value_or({}).rest;
  };
  const std::vector<std::string> before = arguments_from(words.begin());
  if (before.empty()) return true;
  // Options may follow a job file or a batch script.
  return command.takes == Takes::job_file_or_command &&
         (jobspec::is_job_file(before.front()) ||
          (jobspec::is_batch_script(before.front()) &&
           arguments_from(flag - std::ssize(before) + 1).empty()));
}

int run(const Command& command, const std::vector<std::string>& words, unsigned closed_stdio) {
  if (!is_for_people(command)) {
    Call call{{{}, words}, closed_stdio, client::Voice(false), nullptr, {}};
    return command.run(call);
  }
  Result<ParsedOptions> options = parse_options(command.options, words, command.place);
  const std::string name = command.name;
  if (options.ok() && options.value().has("help"))
    return print(std::ranges::count(words, "--help") > 0 ? full_help(command)
                                                         : brief_help(command));
  if ((options.ok() && options.value().has("json")) || asks_for_json(command, words)) begin_json();
  if (!options.ok()) {
    const std::string fault = has_key(command, words)
                                  ? "the key must be passed on standard input, not as an argument"
                                  : options.error().message;
    complain_for(name, {options.error().code, fault + help_hint(name)}, exit_usage);
    if (&command == &pool_command && std::ranges::count(words, "slurm") > 0 &&
        std::ranges::count(words, "--") == 0)
      complain("options for sbatch go after '--'");
    const bool may_run = command.takes == Takes::job_file_or_command;
    return may_run && options.error().code == Code::unsupported ? exit_failed : exit_usage;
  }
  if (command.takes == Takes::nothing && !options.value().rest.empty())
    return usage_error(name, "unexpected argument: " + shell_words(options.value().rest));
  if (command.fault != nullptr)
    if (const std::string fault = command.fault(options.value()); !fault.empty())
      return usage_error(name, fault + help_hint(name));
  client::set_names_private_queue(options.value().has("local"));
  if (command.takes == Takes::job || command.takes == Takes::job_and_command) {
    const std::vector<std::string>& rest = options.value().rest;
    const bool takes_one = command.takes == Takes::job_and_command || &command == &forward_command;
    route_to_private_queue(options.value(), {rest.begin(), takes_one && !rest.empty()
                                                               ? rest.begin() + 1
                                                               : std::ranges::find(rest, "--")});
  }
  const client::Voice voice(options.value().has("quiet"));
  Call call{std::move(options).value(), closed_stdio, voice, nullptr, {}};
  return command.needs == Needs::nothing ? command.run(call) : run_in_cluster(command, call);
}

int dispatch(const std::vector<std::string>& words, unsigned closed_stdio) {
  if (words.empty()) {
    std::fputs(brief_usage().c_str(), stderr);
    return 2;
  }
  const std::string& name = words.front();
  if (name == "--version") return print(std::string("gpl ") + GPL_VERSION + "\n");
  if (name == "help" && words.size() > 1) return dispatch({words[1], "-h"}, closed_stdio);
  if (name == "--help" || name == "help") return print(usage());
  if (name == "-h") return print(brief_usage());
  for (const Command* command : command_table)
    if (name == command->name) return run(*command, {words.begin() + 1, words.end()}, closed_stdio);
  if (std::ranges::find(words, "--json") < std::ranges::find(words, "--")) begin_json();
  return unknown_command(name);
}

}  // namespace

std::span<const Command* const> commands() { return command_table; }

}  // namespace gpl::cmd

int main(int argc, char** argv) {
  gpl::posix::install_crash_handler();
  gpl::posix::initialize_process(argc, argv);
  const unsigned closed_stdio = gpl::posix::open_missing_stdio();
  if (const auto code = gpl::cmd::run_for_launcher(argv[0], {argv + 1, argv + argc})) return *code;
  gpl::config::follow_queue_of_job();
  if (const auto code = gpl::slurm_commands::run_by_name(argv[0], {argv + 1, argv + argc}))
    return *code;
  return gpl::cli::end_json(gpl::cmd::dispatch({argv + 1, argv + argc}, closed_stdio));
}
