#include "gpl/doctor/gpu_check.h"

#include <algorithm>
#include <csignal>
#include <map>
#include <utility>

#include "doctor/gpu_check_round.h"
#include "gpl/attempt/device_ledger.h"
#include "gpl/attempt/temp_folder.h"
#include "gpl/cli/session.h"
#include "gpl/config/job_environment.h"
#include "gpl/core/text.h"
#include "gpl/core/visible_cards.h"
#include "gpl/peer/identity.h"
#include "gpl/probe/device_probe.h"
#include "gpl/probe/python_env.h"

namespace gpl::doctor {
namespace {

constexpr std::size_t max_checked_environments = 8;

Result<std::vector<PythonEnvironment>> environments_to_check(const GpuCheckOptions& options,
                                                             const config::Folders& folders) {
  probe::EnvironmentSearch search = probe::own_environment_search();
  std::vector<PythonEnvironment> environments;
  for (const std::string& path : options.environments) {
    std::optional<probe::LocalPython> python = probe::read_python(path, search);
    if (!python)
      return Error{Code::invalid, "--environment: no Python environment at " + in_quotes(path)};
    environments.push_back(std::move(python->environment));
  }
  if (!environments.empty()) return environments;
  search.configured = cli::own_configuration(folders).value_or({}).environments;
  if (std::string project = probe::project_venv(search); !project.empty())
    search.asked.push_back(std::move(project));
  environments = probe::find_environments(search).environments;
  std::erase_if(environments, [](const PythonEnvironment& environment) {
    return environment.python.empty() ||
           std::ranges::none_of(environment.frameworks, [](const auto& entry) {
             return probe::framework_probe(entry.first) != nullptr;
           });
  });
  return environments;
}

Result<PeerView> survey_without_worker(const config::Folders& folders) {
  probe::DeviceProbeOptions options;
  options.reads_topology = false;
  probe::DeviceReport report = probe::probe_devices(options);
  // The checks are local runs, which get only these cards.
  if (!cli::own_configuration(folders).value_or({}).has_devices)
    keep_visible_cards(config::inherited_visible_cards(), report.accelerators);
  PeerView machine;
  machine.host = std::move(report.host);
  machine.accelerators = std::move(report.accelerators);
  machine.problems = std::move(report.problems);
  if (machine.accelerators.empty()) return machine;
  const Result<attempt::DeviceLedger> ledger = attempt::DeviceLedger::open();
  if (!ledger.ok()) return ledger.error();
  machine.holds = ledger.value().holds(machine.accelerators);
  return machine;
}

/// Returns the present state of the machine. Its `id` is empty if it has no worker.
Result<PeerView> survey_machine(const config::Folders& folders, const client::Voice& voice,
                                std::vector<std::string>& peer_names) {
  client::ClusterChoice choice;
  choice.only_here = true;
  const auto session = client::find_cluster(choice, folders, voice);
  if (!session.ok()) return session.error();
  if (session.value() == nullptr) return survey_without_worker(folders);
  const auto cluster = session.value()->ask_for<wire::ClusterStatus>(wire::AskCluster{});
  if (!cluster.ok()) return cluster.error();
  // Users cannot read the identity of the system worker, so it is recognized by its host.
  const auto identity = peer::read_identity(folders.state).value_or(std::nullopt);
  const std::string host = probe::host_name();
  const PeerView* own = nullptr;
  peer_names.clear();
  for (const wire::PeerSummary& peer : cluster.value().peers) {
    peer_names.insert(peer_names.end(), {peer.view.name, peer.view.host.name});
    if ((identity && identity->peer == peer.id) ||
        (own == nullptr && peer.view.host.name == host && !peer.view.unreachable_since))
      own = &peer.view;
  }
  if (own == nullptr)
    return Error{Code::not_found, "this machine's worker has not reported yet. Try again shortly"};
  return *own;
}

void add_check(GpuCheck check, GpuCheckResults& results) {
  if (std::ranges::count(results.checks, check) == 0) results.checks.push_back(std::move(check));
}

/// Groups the free cards by the options that select them, and records the others as skipped.
std::map<std::vector<std::string>, std::vector<CheckedCard>> group_free_cards(
    const std::vector<CheckedCard>& cards, GpuCheckResults& results) {
  std::map<std::vector<std::string>, std::vector<CheckedCard>> groups;
  for (const CheckedCard& card : cards) {
    if (card.obstacle) {
      GpuCheck skipped = *card.obstacle;
      skipped.name = "job";
      skipped.cards = {card.id};
      add_check(std::move(skipped), results);
      continue;
    }
    std::vector<std::string> selection = {"--gpu", std::string(name_of(card.device.kind))};
    if (*card.device.integrated && !card.device.name.empty())
      selection.insert(selection.end(), {"--gpu-model", card.device.name});
    groups[selection].push_back(card);
  }
  return groups;
}

Status check_environment(const PeerView& machine, std::optional<std::size_t> index,
                         Duration step_timeout, const client::Voice& voice,
                         GpuCheckResults& results) {
  const std::vector<CheckedCard> cards = list_checked_cards(machine);
  const auto groups = group_free_cards(cards, results);
  if (groups.empty()) return success();
  Result<posix::Signals> signals = posix::Signals::create({SIGINT, SIGTERM, SIGHUP, SIGQUIT});
  if (!signals.ok()) return signals.error();
  const auto directory = attempt::TempFolder::make_at(attempt::TempFolder::plan());
  if (!directory.ok()) return directory.error();
  if (Status written = GpuCheckJob::write_files(directory.value().path()); !written.ok())
    return written;
  PythonEnvironment python;
  python.root = "none";
  if (index) python = results.environments[*index];
  for (const auto& [selection, group] : groups) {
    voice.say("testing " + counted(group.size(), "GPU") + (index ? " in " + python.name : ""));
    // Without the build check, the framework itself shows whether it supports the card.
    std::vector<std::string> options = {"--no-build-check", "--environment",
                                        python.name == "system" ? python.name : python.root};
    options.insert(options.end(), selection.begin(), selection.end());
    options.emplace_back(machine.id.empty() ? "--local" : "--on=" + machine.id);
    if (!machine.id.empty()) options.insert(options.end(), {"--notify", ""});
    GpuCheckRound round({group, cards.size(), python.frameworks, std::move(options),
                         directory.value().path(), step_timeout},
                        signals.value());
    for (GpuCheck& check : round.run()) {
      if (check.name != "identity" || check.status != GpuCheck::Status::passed)
        check.environment = index;
      add_check(std::move(check), results);
    }
    results.interrupted_by = round.interrupted_by();
    if (results.interrupted_by != 0) return success();
  }
  results.interrupted_by = signals.value().take_one();
  return success();
}

}  // namespace

Result<GpuCheckResults> check_gpus(const GpuCheckOptions& options, const config::Folders& folders,
                                   const client::Voice& voice) {
  ::signal(SIGPIPE, SIG_IGN);
  Result<std::vector<PythonEnvironment>> environments = environments_to_check(options, folders);
  if (!environments.ok()) return environments.error();
  GpuCheckResults results;
  results.environments = std::move(environments).value();
  const std::size_t count = results.environments.size();
  const std::size_t rounds = std::clamp<std::size_t>(count, 1, max_checked_environments);
  for (std::size_t i = 0; i < rounds && results.interrupted_by == 0; ++i) {
    // Other jobs may have taken cards during the previous round.
    const Result<PeerView> machine = survey_machine(folders, voice, results.private_names);
    if (!machine.ok()) return machine.error();
    if (i == 0) results.machine = machine.value();
    results.has_worker = !machine.value().id.empty();
    if (machine.value().accelerators.empty()) return results;
    if (Status checked =
            check_environment(machine.value(), i < count ? std::optional(i) : std::nullopt,
                              options.step_timeout, voice, results);
        !checked.ok())
      return checked.error();
  }
  for (std::size_t i = rounds; i < count; ++i)
    results.checks.push_back({GpuCheck::Status::skipped,
                              "too many environments. Select this one with --environment",
                              "",
                              "job",
                              {},
                              i});
  return results;
}

}  // namespace gpl::doctor
