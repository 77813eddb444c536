#include <algorithm>
#include <array>
#include <tuple>

#include "commands.h"
#include "gpl/client/text_table.h"
#include "gpl/client/version_findings.h"
#include "gpl/config/runtime_choice.h"
#include "gpl/config/set_up_check.h"
#include "gpl/config/system_worker.h"
#include "gpl/doctor/gpu_check.h"
#include "gpl/doctor/gpu_check_report.h"
#include "gpl/migrate/format_1.h"
#include "gpl/peer/device_health.h"
#include "gpl/peer/identity.h"
#include "gpl/posix/clock.h"
#include "gpl/probe/device_probe.h"
#include "gpl/probe/last_crash.h"
#include "gpl/probe/machine.h"
#include "gpl/probe/runtime_check.h"
#include "gpl/startup/unit_limits.h"
#include "gpl/views/json.h"

namespace gpl::cmd {
namespace {

using Level = Finding::Level;

constexpr OptionRow doctor_rows[] = {
    {"gpus", Kind::flag, "",
     "Options:", "test this machine's free GPUs with short jobs, and write a report"},
    {"environment", Kind::list, "DIR", "Options:",
     "with --gpus: test only the Python environment in DIR (repeatable; default: those that 'gpl "
     "devices' lists)"},
    {"timeout", Kind::value, "DUR",
     "Options:", "with --gpus: time limit for each step (default: 2m)"},
    {"units", Kind::flag, "",
     "Options:", "check only that the limits in the system worker's unit also restrict its jobs"},
    {"json", Kind::flag, "", "Options:", "print the results as JSON"},
    {"quiet", Kind::flag, "", "Options:", "print only warnings and failures"},
};

constexpr const char* doctor_help_head =
    R"(Check this machine's gpl setup and suggest a fix for each problem.

  gpl doctor
  gpl doctor --quiet && echo no failures
  gpl doctor --gpus

Usage: gpl doctor [OPTIONS]

Checks the configuration, cluster key, state directory, disk, clock, GPU driver
and container runtimes. If a worker runs here, also checks its job supervisor
(the keeper) and write-ahead log, and the links and gpl versions in its cluster.
Otherwise checks that the cluster responds. Reports a recent crash. Nothing is
changed.

With --gpus, it runs jobs instead. They check that each free GPU is the one that
its job sees, and compute on it with each installed framework. The results are
also written to gpl-gpu-report.json, which you can attach to a bug report.

Exit code: 0 if no check fails, 1 if one does or if --gpus could test no GPU,
2 for a usage error.
)";

constexpr std::array<client::Style, enumerator_count<Level>> level_styles = {
    client::Style::good, client::Style::warning, client::Style::bad};

std::vector<Finding> check_pools(client::Session& session) {
  std::vector<Finding> found;
  const wire::Pools list = session.ask_for<wire::Pools>(wire::AskPools{}).value_or({});
  for (const wire::PoolSummary& pool : list.pools)
    if (pool.record.failures > 0 || !pool.record.engine_problem.empty() || !pool.is_driver_up)
      found.push_back({Level::warn, "pool",
                       pool.record.definition.name + " cannot start workers. See 'gpl pool list'"});
  return found;
}

std::vector<Finding> check_driver() {
  constexpr Duration max_wait = seconds(10);
  constexpr Duration slow_from = seconds(5);
  probe::DeviceProbeOptions options;
  options.deadline_ms = max_wait.count_ms;
  options.reads_topology = false;
  const Instant started_at = posix::boot_clock();
  probe::DeviceReport report = probe::probe_devices(options);
  const Duration elapsed = posix::boot_clock() - started_at;
  PeerOffer offer;
  offer.accelerators = std::move(report.accelerators);
  offer.problems = std::move(report.problems);
  std::vector<Finding> found = peer::device_rows(offer);
  if (elapsed < slow_from || probe::find_nvidia_tool(options).path.empty()) return found;
  // A driver that has not responded may well have cards.
  if (offer.accelerators.empty())
    std::erase_if(found, [](const Finding& row) { return row.level == Level::ok; });
  found.push_back({Level::warn, "nvidia-smi",
                   "slow: gpl waited " + format_short(elapsed) +
                       " for it. Run nvidia-persistenced, which keeps the driver initialized"});
  return found;
}

/// The runtimes of the private queue.
std::vector<Finding> check_runtimes(const config::Configuration& configuration) {
  config::RuntimeChoice choice =
      config::choose_runtimes(configuration, config::RuntimeUser::private_queue);
  std::vector<Finding> found = std::move(choice.excluded);
  for (const ContainerRuntime runtime : choice.allowed) {
    found.push_back(probe::finding_of(probe::check_runtime(runtime, true)));
    // Many machines have a Docker that is not meant for their users.
    if (runtime == ContainerRuntime::docker && !configuration.container_runtimes)
      found.back().level = Level::ok;
  }
  return found;
}

bool uses_ssh(const config::Folders& folders) {
  return cluster_choice({}).peers.find("ssh://") != std::string::npos ||
         !own_configuration(folders).value_or({}).meeting.ssh_peers.empty();
}

/// Connects as other commands do, to a cluster on other machines. An ssh login could prompt.
std::vector<Finding> check_remote_cluster(const config::Folders& folders, bool has_own_peer) {
  const client::ClusterChoice choice = cluster_choice({});
  if (uses_ssh(folders) || (has_own_peer && choice.peers.empty())) return {};
  const auto session = client::find_cluster(choice, folders, client::Voice(true));
  if (session.ok() && session.value() == nullptr) return {};
  const Result<wire::ClusterStatus> status =
      session.ok() ? session.value()->ask_for<wire::ClusterStatus>(wire::AskCluster{})
                   : session.error();
  if (status.ok()) return {{Level::ok, "cluster", "responds"}};
  // Without named peers, commands run locally if the cluster is merely out of reach.
  const bool is_fatal = !choice.peers.empty() || status.error().code == Code::denied ||
                        status.error().code == Code::unsupported;
  return {{is_fatal ? Level::fail : Level::warn, "cluster", status.error().message}};
}

/// Only root and the user gpl can see the system worker's state directory.
std::optional<Error> find_restored_state(const config::Folders& folders) {
  if (config::uses_system_worker(folders))
    return peer::find_copy_error(
        config::find_state_folder(config::system_home, probe::this_machine(), false).path);
  return peer::find_copy_error(folders.state);
}

/// What the peer says, and that it answers; of a machine without one what this process finds.
std::vector<Finding> look(const client::Voice& voice) {
  std::vector<Finding> found;
  const auto add = [&](const std::vector<Finding>& more) {
    found.insert(found.end(), more.begin(), more.end());
  };
  Result<config::Folders> folders = own_folders();
  if (!folders.ok()) return {{Level::fail, "folders", folders.error().message}};
  client::ClusterChoice choice;
  choice.only_here = true;
  Result<std::unique_ptr<client::Session>> session =
      client::find_cluster(choice, folders.value(), voice);
  std::optional<Error> trouble;
  if (!session.ok()) {
    trouble = session.error();
  } else if (session.value() != nullptr) {
    Result<wire::Health> health = session.value()->ask_for<wire::Health>(wire::AskHealth{});
    if (health.ok())
      found = std::move(health.value().rows);
    else
      trouble = health.error();
    // A peer that cannot list its cluster has reported the reason in its own findings.
    const auto cluster = session.value()->ask_for<wire::ClusterStatus>(wire::AskCluster{});
    if (std::string advice = migrate::upgrade_advice(folders.value().state); !advice.empty())
      add({{Level::warn, "worker", std::move(advice)}});
    else if (health.ok())
      add(client::version_findings(GPL_VERSION, session.value()->peer_version(),
                                   cluster.ok() ? cluster.value() : wire::ClusterStatus()));
    if (health.ok() && cluster.ok()) add(check_pools(*session.value()));
  }
  const bool answers = !found.empty();
  if (!answers) {
    add({config::check_disk(folders.value().state)});
    add(check_driver());
    add(check_runtimes(own_configuration(folders.value()).value_or({})));
    add(config::check_process(probe::current_user(), posix::wall_clock()));
    // The system worker runs no job as this user.
    if (config::uses_system_worker(folders.value()))
      std::erase_if(found, [](const Finding& row) {
        return row.subject == "user" || row.subject == "lingering";
      });
    if (std::optional<Error> copy = find_restored_state(folders.value())) trouble = std::move(copy);
    if (auto crash = probe::check_last_crash(folders.value().state, posix::wall_clock()))
      add({*crash});
  }
  add(config::check_set_up(folders.value(), answers));
  for (const Finding& row : check_remote_cluster(folders.value(), answers))
    if (!trouble || (row.level == Level::fail && row.text != trouble->message)) add({row});
  for (Finding& row : found)
    if (!answers && row.subject == "peer" && row.level == Level::ok && uses_ssh(folders.value()))
      row.text = "none runs here, and commands connect through ssh. Test that with 'gpl status'";
  if (trouble) {
    // It says more than that none answers.
    std::erase_if(found, [](const Finding& row) { return row.subject == "peer"; });
    found.push_back({Level::fail, "peer", trouble->message});
  }
  return found;
}

std::string as_text(const std::vector<Finding>& found) {
  std::size_t width = 0;
  for (const Finding& row : found)
    width = std::max(width, client::shown_width(printable(row.subject)));
  const std::size_t indent = 4 + 2 + width + 2;
  const std::optional<std::size_t> columns = terminal_width();
  const bool coloured = takes_colour();
  std::string text;
  for (const Finding& row : found) {
    const std::string level(enumerator_name(row.level));
    const std::string subject = printable(row.subject);
    text += client::styled(level, level_styles[static_cast<std::size_t>(row.level)], coloured);
    text += std::string(6 - level.size(), ' ') + subject;
    text += std::string(width - client::shown_width(subject) + 2, ' ');
    // Too narrow a terminal for a column of text breaks it by itself.
    const bool wraps = columns && *columns >= indent + 20;
    text += (wraps ? client::wrapped(printable(row.text), indent, *columns) : printable(row.text)) +
            "\n";
  }
  return text;
}

/// Prints the findings and returns the exit code. `extra` has further keys for --json.
int show_findings(std::vector<Finding> found, const ParsedOptions& options,
                  const Json& extra = Json::object()) {
  const bool fine = std::ranges::count(found, Level::fail, &Finding::level) == 0;
  if (options.has("quiet"))
    std::erase_if(found, [](const Finding& row) { return row.level == Level::ok; });
  const auto of_row = [](const Finding& row) -> Json {
    return {{"level", enumerator_name(row.level)}, {"subject", row.subject}, {"text", row.text}};
  };
  Json json = {{"schema", 1}, {"fine", fine}, {"rows", list_of(found, of_row)}};
  json.update(extra);
  const int shown = print(options.has("json") ? to_text(json) : as_text(found));
  if (shown != 0) return shown;
  return fine ? 0 : 1;
}

int examine_gpus(const Call& call) {
  doctor::GpuCheckOptions options;
  options.environments = call.options.all("environment");
  if (call.options.has("timeout")) {
    const Result<Duration> timeout = parse_duration(call.options.last("timeout"));
    if (!timeout.ok()) return usage_error("doctor", "--timeout: " + timeout.error().message);
    if (timeout.value() < seconds(1) || timeout.value() > seconds(3600))
      return usage_error("doctor", "--timeout must be between 1s and 1h");
    options.step_timeout = timeout.value();
  }
  const Result<config::Folders> folders = own_folders();
  if (!folders.ok()) return complain_for("doctor", folders.error(), 1);
  const Result<doctor::GpuCheckResults> results =
      doctor::check_gpus(options, folders.value(), call.voice);
  if (!results.ok()) return complain_for("doctor", results.error(), 1);
  if (results.value().interrupted_by != 0) return 128 + results.value().interrupted_by;

  std::vector<Finding> found = doctor::gpu_findings(results.value());
  const Json report =
      doctor::gpu_report(results.value(), doctor::own_redactor(results.value().private_names));
  const Result<std::string> path = doctor::save_gpu_report(report, folders.value().state);
  if (path.ok())
    found.push_back({Level::ok, "report", path.value()});
  else
    found.push_back({Level::fail, "report", path.error().message});
  return show_findings(
      std::move(found), call.options,
      {{"checks", report.at("checks")}, {"report", path.ok() ? Json(path.value()) : Json()}});
}

int examine(Call& call) {
  if (call.options.has("gpus") && call.options.has("units"))
    return usage_error("doctor", "--gpus and --units cannot be combined");
  if (call.options.has("gpus")) return examine_gpus(call);
  if (call.options.has("environment") || call.options.has("timeout"))
    return usage_error("doctor", "--environment and --timeout need --gpus");
  std::vector<Finding> found;
  if (!call.options.has("units")) found = look(call.voice);
  if (std::optional<Finding> limits = startup::check_unit_limits()) found.push_back(*limits);
  const auto order = [](const Finding& row) { return std::tie(row.subject, row.level, row.text); };
  std::sort(found.begin(), found.end(),
            [&](const Finding& a, const Finding& b) { return order(a) < order(b); });
  return show_findings(std::move(found), call.options);
}

}  // namespace

const Command doctor_command = {.name = "doctor",
                                .summary = "check this machine's setup and suggest fixes",
                                .run = examine,
                                .options = doctor_rows,
                                .help = doctor_help_head};

}  // namespace gpl::cmd
