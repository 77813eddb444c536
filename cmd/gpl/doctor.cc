#include <algorithm>
#include <array>
#include <tuple>

#include "commands.h"
#include "gpl/client/text_table.h"
#include "gpl/client/version_findings.h"
#include "gpl/migrate/format_1.h"
#include "gpl/posix/clock.h"
#include "gpl/probe/last_crash.h"
#include "gpl/probe/machine.h"
#include "gpl/probe/set_up_check.h"
#include "json.h"

namespace gpl::cmd {
namespace {

using Level = Finding::Level;

constexpr OptionRow doctor_rows[] = {
    {"json", Kind::flag, "", "Options:", "print the results as JSON"},
    {"quiet", Kind::flag, "", "Options:", "print only warnings and failures"},
};

constexpr const char* doctor_help_head =
    R"(Check this machine's gpl setup and suggest a fix for each problem.

  gpl doctor
  gpl doctor --quiet && echo no failures

Usage: gpl doctor [OPTIONS]

Checks the configuration, cluster key, state directory, disk and clock. If a
worker runs here, also checks its job supervisor (the keeper), write-ahead log
and devices, and the gpl versions in its cluster. Reports a recent crash of the
worker or the keeper. Nothing is changed.

Exit code: 0 if no check fails, 1 if one does, 2 for a usage error.
)";

constexpr std::array<const char*, enumerator_count<Level>> colours = {"\x1b[32m", "\x1b[33m",
                                                                      "\x1b[31m"};

std::vector<Finding> check_pools(client::Session& session) {
  std::vector<Finding> found;
  const wire::Pools list = session.ask_for<wire::Pools>(wire::AskPools{}).value_or({});
  for (const wire::PoolSummary& pool : list.pools)
    if (pool.record.failures > 0 || !pool.record.engine_problem.empty() || !pool.is_driver_up)
      found.push_back({Level::warn, "pool",
                       pool.record.definition.name + " cannot start workers. See 'gpl pool list'"});
  return found;
}

bool uses_ssh(const probe::Folders& folders) {
  return cluster_choice({}).peers.find("ssh://") != std::string::npos ||
         !own_configuration(folders).value_or({}).meeting.ssh_peers.empty();
}

/// What the peer says, and that it answers; of a machine without one what this process finds.
std::vector<Finding> look(const client::Voice& voice) {
  std::vector<Finding> found;
  const auto add = [&](const std::vector<Finding>& more) {
    found.insert(found.end(), more.begin(), more.end());
  };
  Result<probe::Folders> folders = own_folders();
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
    if (health.ok() && cluster.ok() && *cluster.value().feature_level >= wire::AskPools::added_in)
      add(check_pools(*session.value()));
  }
  const bool answers = !found.empty();
  if (!answers) {
    add({probe::check_disk(folders.value().state)});
    add(probe::check_process(probe::current_user(), posix::wall_clock()));
    if (auto crash = probe::check_last_crash(folders.value().state, posix::wall_clock()))
      add({*crash});
  }
  add(probe::check_set_up(folders.value(), answers));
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
    text += coloured ? colours[static_cast<std::size_t>(row.level)] + level + "\x1b[0m" : level;
    text += std::string(6 - level.size(), ' ') + subject;
    text += std::string(width - client::shown_width(subject) + 2, ' ');
    // Too narrow a terminal for a column of text breaks it by itself.
    const bool wraps = columns && *columns >= indent + 20;
    text += (wraps ? client::wrapped(printable(row.text), indent, *columns) : printable(row.text)) +
            "\n";
  }
  return text;
}

std::string rows_json(const std::vector<Finding>& found, bool fine) {
  const auto of_row = [](const Finding& row) -> Json {
    return {{"level", enumerator_name(row.level)}, {"subject", row.subject}, {"text", row.text}};
  };
  return to_text({{"schema", 1}, {"fine", fine}, {"rows", list_of(found, of_row)}});
}

int examine(Call& call) {
  const ParsedOptions& options = call.options;
  std::vector<Finding> found = look(call.voice);
  const bool fine = std::none_of(found.begin(), found.end(),
                                 [](const Finding& row) { return row.level == Level::fail; });
  if (options.has("quiet"))
    std::erase_if(found, [](const Finding& row) { return row.level == Level::ok; });
  const auto order = [](const Finding& row) { return std::tie(row.subject, row.level, row.text); };
  std::sort(found.begin(), found.end(),
            [&](const Finding& a, const Finding& b) { return order(a) < order(b); });
  const int shown = print(options.has("json") ? rows_json(found, fine) : as_text(found));
  if (shown != 0) return shown;
  return fine ? 0 : 1;
}

}  // namespace

const Command doctor_command = {.name = "doctor",
                                .summary = "check this machine's setup and suggest fixes",
                                .run = examine,
                                .options = doctor_rows,
                                .help = doctor_help_head};

}  // namespace gpl::cmd
