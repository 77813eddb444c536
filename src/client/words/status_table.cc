#include "gpl/client/status_table.h"

#include <algorithm>
#include <cmath>
#include <functional>
#include <initializer_list>
#include <map>
#include <set>
#include <span>
#include <tuple>
#include <utility>

#include "gpl/client/job_choice.h"
#include "gpl/client/job_search.h"
#include "gpl/client/job_words.h"
#include "gpl/client/service_status.h"
#include "gpl/client/text_table.h"
#include "gpl/client/voice.h"
#include "gpl/core/gpu_idle.h"
#include "gpl/core/short_list.h"
#include "gpl/core/text.h"
#include "gpl/wire/client_message.h"

namespace gpl::client {
namespace {

constexpr std::size_t most_places_shown = 3;
constexpr std::size_t max_gpus_named = 2;
/// A screen that cannot show every job still shows this many waiting and ended ones, unless running
/// jobs need the space.
constexpr std::size_t min_rows_of_each_kind = 3;

/// The number of screen lines that `text` takes. It ends with a newline.
std::size_t lines_in(std::string_view text, const Screen& screen) {
  text.remove_suffix(1);
  std::size_t count = 0;
  for (const std::string_view line : split(text, '\n'))
    count +=
        screen.width && !line.empty() ? (shown_width(line) + *screen.width - 1) / *screen.width : 1;
  return count;
}

void remove_column(TextTable& table, std::string_view column) {
  const auto found = std::ranges::find(table.header, column);
  if (found == table.header.end()) return;
  const auto at = found - table.header.begin();
  table.header.erase(found);
  for (TextTable::Row& row : table.rows) row.cells.erase(row.cells.begin() + at);
}

/// Removes `columns`, in that order, until the table fits the screen's width.
void fit_width(TextTable& table, std::initializer_list<std::string_view> columns,
               const Screen& screen) {
  if (!screen.width) return;
  for (const std::string_view column : columns)
    if (table_width(table) > *screen.width) remove_column(table, column);
}

std::size_t max_rows_on(const Screen& screen) {
  return screen.height ? std::max<std::size_t>(*screen.height / 3, 3) - 1 : SIZE_MAX;
}

/// In a third of the screen.
std::string short_text(TextTable table, const Screen& screen) {
  const std::size_t all = table.rows.size();
  const std::size_t most = max_rows_on(screen);
  if (all <= most) return all == 0 ? "" : to_text(table, screen.width, screen.has_colour);
  table.rows.resize(most - 1);
  return to_text(table, screen.width, screen.has_colour) + "... and " +
         std::to_string(all - table.rows.size()) + " more (gpl peers)\n";
}

/// "31/125 GiB", "0.4/1.9 GiB".
std::string memory_cell(const wire::PeerSummary& peer) {
  constexpr double gib = 1024.0 * 1024 * 1024;
  if (peer.memory_lent_bytes == 0) return "-";
  const double lent = static_cast<double>(peer.memory_lent_bytes) / gib;
  const double held = static_cast<double>(peer.view.memory_held_bytes) / gib;
  const auto shown = [&](double value) {
    const auto tenths = static_cast<std::uint64_t>(std::llround(value * 10));
    std::string whole = std::to_string(lent < 10 ? tenths / 10 : (tenths + 5) / 10);
    return lent < 10 && tenths > 0 ? whole + "." + std::to_string(tenths % 10) : whole;
  };
  return shown(held) + "/" + shown(lent) + " GiB";
}

/// What there is of one kind; a card that is cut into slices counts as these.
struct DeviceCount {
  std::size_t all = 0;
  std::size_t held = 0;
  std::size_t shared = 0;  // of them, by parts of their memory
  std::map<std::string_view, std::size_t> by_obstacle;
};

/// Why the card takes no new jobs, or is the last choice for them; "" if neither is the case.
std::string_view obstacle_name(const Accelerator& device) {
  if (!is_serviceable(device)) return "unusable";
  if (is_withdrawn(device)) return withdrawal_name(device);
  return is_busy(device) ? "busy" : "";
}

/// Why the peer takes no jobs, or else the reason for its first GPU outage.
std::string peer_problem(const PeerView& view) {
  constexpr std::size_t max_reason_width = 100;
  if (!view.closed.empty()) return printable(view.closed);
  for (const Accelerator& device : view.accelerators)
    if (*device.outage != DeviceOutage::none && !device.problems.empty())
      return shortened(printable(device.id + ": " + device.problems.front()), max_reason_width);
  return "";
}

/// `gpl peers` lists the rules in a table of their own.
std::string peer_note(const wire::PeerSummary& peer, Instant now, bool with_rules) {
  constexpr std::size_t max_rules = 2;
  std::vector<std::string> parts = {peer.state == wire::PeerState::up ? peer_problem(peer.view)
                                                                      : ""};
  const auto add = [&](const std::string& device, const std::string& text) {
    parts.push_back(printable((device.empty() ? "" : device + " ") + text));
  };
  for (const DrainDeadline& deadline : *peer.view.deadlines)
    if (deadline.at > now)
      add(deadline.device,
          "deadline in " + format_short(deadline.at - now) + ", set by " + deadline.by);
  AccessRules rules = with_rules ? *peer.view.rules : AccessRules();
  // Those that override others come first.
  std::ranges::stable_sort(rules, {}, [&](const AccessRule& rule) {
    return std::tuple(!rule.is_maintenance(), std::max(rule.from, now), !rule.until);
  });
  for (const AccessRule& rule : std::span(rules).first(std::min(rules.size(), max_rules)))
    add(rule.device, format_rule(rule, now));
  if (rules.size() > max_rules)
    add("", std::to_string(rules.size() - max_rules) + " more: gpl peers");
  std::erase(parts, "");
  return parts.empty() ? "" : "(" + joined(parts, "; ") + ")";
}

void count_holds(const PeerView& view, const Accelerator& device, DeviceCount& count) {
  std::set<std::string> held;  // slices; "" the card
  bool is_shared = false;
  for (const DeviceHold& hold : view.holds) {
    if (hold.kind != device.kind || hold.index != device.index) continue;
    held.insert(hold.slice);
    is_shared = is_shared || hold.shared_memory_bytes.has_value();
  }
  count.held += held.size();
  if (is_shared) ++count.shared;
}

std::string device_cell(const PeerView& view) {
  std::map<AcceleratorKind, DeviceCount> kinds;
  for (const Accelerator& device : view.accelerators) {
    DeviceCount& count = kinds[device.kind];
    count.all += std::max<std::size_t>(1, device.partitions.size());
    if (const std::string_view name = obstacle_name(device); !name.empty())
      ++count.by_obstacle[name];
    count_holds(view, device, count);
  }
  std::string cell;
  for (const auto& [kind, count] : kinds) {
    std::vector<std::string> remarks;
    if (count.shared > 0) remarks.push_back(std::to_string(count.shared) + " shared");
    for (const auto& [name, cards] : count.by_obstacle)
      remarks.push_back(std::to_string(cards) + " " + std::string(name));
    if (!cell.empty()) cell += ", ";
    cell += std::to_string(count.held) + "/" + std::to_string(count.all) + " " +
            std::string(name_of(kind));
    if (!remarks.empty()) cell += " (" + joined(remarks, ", ") + ")";
  }
  if (*view.awaits_gpus) cell += cell.empty() ? "waiting for driver" : ", waiting for driver";
  return cell.empty() ? "-" : cell;
}

std::string peer_state_cell(const wire::PeerSummary& peer, Instant now) {
  const PeerView& view = peer.view;
  const wire::PeerState state = peer.state;
  std::string cell = state == wire::PeerState::given_up ? "being removed" : wire::name_of(state);
  if (state == wire::PeerState::given_up) return cell;
  if (view.unreachable_since) return cell + " " + format_short(now - *view.unreachable_since);
  if (state != wire::PeerState::up) return cell;
  cell += " " + format_short(now - peer.up_at);
  return view.closed.empty() ? cell : cell + ", closed";
}

Style style_of_peer(const wire::PeerSummary& peer) {
  if (!is_reachable(peer)) return Style::bad;
  return peer.state == wire::PeerState::up && peer.view.closed.empty() ? Style::good
                                                                       : Style::warning;
}

std::string label_cell(const PeerView& peer) {
  std::string cell;
  for (const Label& label : peer.labels)
    cell += (cell.empty() ? "" : ", ") + printable(label.key + "=" + label.value);
  return cell.empty() ? "-" : cell;
}

std::string version_cell(const wire::PeerSummary& peer) {
  if (peer.version->empty()) return "-";
  const bool differs = !peer.keeper_version->empty() && peer.keeper_version != peer.version;
  return printable(*peer.version + (differs ? " (keeper " + *peer.keeper_version + ")" : ""));
}

std::string command_cell(const wire::JobSummary& job) {
  return printable(job.name.empty() ? shell_words(job.command) : job.name);
}

/// One place whole; of several the peers.
std::string place_cell(const std::vector<std::string>& places) {
  if (places.empty()) return "-";
  if (places.size() == 1) {
    // A place is a peer's name followed by its GPUs.
    const std::vector<std::string_view> parts = split(places.front(), ' ');
    const auto gpus = static_cast<std::size_t>(std::ranges::count_if(
        parts, [](std::string_view part) { return part.find(':') != part.npos; }));
    return gpus > max_gpus_named ? printable(parts.front()) + " (" + counted(gpus, "GPU") + ")"
                                 : printable(places.front());
  }
  std::vector<std::string> peers;
  for (const std::string& place : places) {
    std::string peer = place.substr(0, place.find(' '));
    if (std::find(peers.begin(), peers.end(), peer) == peers.end())
      peers.push_back(std::move(peer));
  }
  std::string cell;
  for (std::size_t i = 0; i < std::min(most_places_shown, peers.size()); ++i)
    cell += (i == 0 ? "" : ", ") + printable(peers[i]);
  if (peers.size() > most_places_shown)
    cell += " +" + std::to_string(peers.size() - most_places_shown);
  return cell;
}

/// The cause of an outcome that the STATE column does not explain.
std::string reason_of_end(const wire::JobSummary& job) {
  if (!job.outcome) return "";
  if (const auto* failed = std::get_if<FailedToStart>(&*job.outcome))
    return printable(failed->message);
  if (const auto* timed_out = std::get_if<TimedOut>(&*job.outcome))
    return timeout_reason(*timed_out);
  if (std::holds_alternative<Cancelled>(*job.outcome))
    return std::string(trimmed(format_author(job.oversight->get(), "cancel")));
  const auto* lost = std::get_if<Lost>(&*job.outcome);
  return lost != nullptr ? printable(lost->why) : "";
}

std::string note_of(const wire::JobSummary& job, const Screen& screen) {
  std::vector<std::string> parts = {format_ended_tasks(job)};
  const std::string id = job_argument(job.id);
  if (job.tasks > 1 && job.failed > 0)
    parts.push_back(std::to_string(job.failed) +
                    (has_ended(job) ? " of " + std::to_string(job.tasks) : "") + " failed");
  const JobOversight* oversight = job.oversight->get();
  if (job.status.state != JobState::held)
    parts.push_back(printable(job.why));
  else if (oversight != nullptr && oversight->is_hold_locked)
    parts.push_back("locked" + format_author(oversight, "hold"));
  else
    parts.push_back("until gpl release " + id);
  parts.push_back(reason_of_end(job));
  if (*job.service) parts.push_back(format_service_note(job));
  if (job.tasks > 1) parts.push_back(rate_words(job, screen.now));
  if (job.client_gone && !has_ended(job)) parts.push_back("detached: gpl attach " + id);
  // The count includes files that have been downloaded, so a terminal does not ask for that again.
  if (job.kept_files > 0)
    parts.push_back(screen.width ? counted(job.kept_files, "output file")
                                 : counted(job.kept_files, "file") + " kept: gpl get " + id);
  if (*job.copies && job.copies->value().files == 0U) parts.emplace_back("files lost");
  std::erase(parts, "");
  return parts.empty() ? "" : "(" + joined(parts, "; ") + ")";
}

Style style_of_job(const wire::JobSummary& job) {
  if (has_ended(job))
    return has_failed(job)                     ? Style::bad
           : job.outcome == Outcome{Exited{0}} ? Style::plain
                                               : Style::dim;
  if (const wire::ServiceSummary* service = job.service->get();
      service != nullptr && service->ready == 0)
    return service->phase == wire::ServicePhase::failing ? Style::bad : Style::warning;
  return is_waiting(job) ? Style::warning : Style::good;
}

TextTable::Row job_table_row(const wire::JobSummary& job, const Screen& screen) {
  const std::optional<Duration> time = elapsed_time(job, screen.now);
  return {{std::to_string(job.id.value),
           styled(format_ended_tasks(job).empty() ? state_words(job)
                                                  : std::string(enumerator_name(job.status.state)),
                  style_of_job(job), screen.has_colour),
           time ? format_short(*time) : "-", place_cell(job.where), format_user(job),
           command_cell(job)},
          note_of(job, screen)};
}

/// Removes `columns`, in that order, until the commands have a useful width.
void make_room_for_commands(TextTable& table, std::initializer_list<std::string_view> columns,
                            const Screen& screen) {
  constexpr std::size_t min_command_width = 16;
  if (!screen.width) return;
  for (const std::string_view column : columns) {
    TextTable narrowest = table;
    for (TextTable::Row& row : narrowest.rows)
      row.cells.back() = shortened(row.cells.back(), min_command_width);
    if (table_width(narrowest) <= *screen.width) return;
    remove_column(table, column);
  }
}

/// A terminal shows only the last component.
std::string directory_cell(const wire::JobSummary& job, const Screen& screen) {
  constexpr std::size_t max_width = 20;
  const std::string path = printable(directory_of(job));
  if (path.empty()) return "-";
  return screen.width && path != "/" ? shortened(path.substr(path.rfind('/') + 1), max_width)
                                     : path;
}

/// The number of successful Python calls from one directory with which `jobs` begins.
std::size_t count_leading_calls(std::span<const wire::JobSummary> jobs) {
  const auto is_alike = [&](const wire::JobSummary& job) {
    return *job.is_call && job.outcome == Outcome{Exited{0}} && job.name == jobs.front().name &&
           job.submitter == jobs.front().submitter && job.folder == jobs.front().folder;
  };
  return static_cast<std::size_t>(std::ranges::find_if_not(jobs, is_alike) - jobs.begin());
}

/// What happens if a machine fails, given that the cluster has a leader.
std::string fault_tolerance(const wire::ClusterStatus& status) {
  if (std::ranges::count_if(status.peers, [](const auto& peer) { return !*peer.is_ephemeral; }) <=
      1)
    return "The queue has no second copy.";
  if (status.unprotected)
    return "The queue has no current second copy, because the other peer is down or behind.";
  if (status.can_lose == 0)
    return std::ranges::all_of(status.peers, wire::is_reachable)
               ? "Cannot tolerate the loss of a machine."
               : "Cannot tolerate the loss of another machine.";
  if (status.voters == 1) return "The queue is on two machines.";
  return "Tolerates the loss of " + counted(status.can_lose, "machine") + ".";
}

std::string single_copies_line(const wire::ClusterStatus& status) {
  if (*status.single_copies == 0) return "";
  return "Inputs, checkpoints and results with only one copy: " +
         std::to_string(*status.single_copies) + ".\n";
}

/// Removes the least important job from a listing that is too long. Running jobs go last.
void drop_one(std::span<const wire::JobSummary>& active, std::span<const wire::JobSummary>& ended) {
  const auto waiting = static_cast<std::size_t>(std::ranges::count_if(active, is_waiting));
  const bool drops_ended =
      ended.size() > min_rows_of_each_kind || (!ended.empty() && waiting <= min_rows_of_each_kind);
  auto& jobs = drops_ended ? ended : active;
  jobs = jobs.first(jobs.size() - 1);
}

}  // namespace

std::string lost_leader_advice(const wire::ClusterStatus& status) {
  if (!status.leader.empty() || status.voters != 1 || status.peers.size() <= 1 ||
      *status.cannot_recover)
    return "";
  const auto voter = std::ranges::find_if(status.peers, [](const wire::PeerSummary& peer) {
    return peer.part == "voter" || peer.part == "leader";
  });
  return (voter != status.peers.end() ? printable(voter->view.name) : "the previous leader") +
         " is unreachable. Start it, or run 'gpl peers recover' to continue without it, which can "
         "lose or repeat the latest jobs";
}

/// Names the unreachable peers that run another version than this command, or returns "".
static std::string other_versions_line(const wire::ClusterStatus& status) {
  std::vector<std::string> peers;
  for (const wire::PeerSummary& peer : status.peers)
    if (peer.state == wire::PeerState::unreachable && !peer.version->empty() &&
        *peer.version != GPL_VERSION)
      peers.push_back(printable(peer.view.name + " (gpl " + *peer.version + ")"));
  if (peers.empty()) return "";
  return "Unreachable, with another version than " GPL_VERSION ": " + short_list(peers) +
         ".\nRun 'gpl init --upgrade', or install the newest version on each machine and run "
         "'gpl worker restart' there.\n";
}

std::string cluster_line(const wire::ClusterStatus& status) {
  const auto up = std::ranges::count_if(status.peers, wire::is_reachable);
  const std::string line =
      (status.cluster.empty() ? "New cluster" : "Cluster " + printable(status.cluster)) + ": " +
      (*status.is_incomplete
           ? ""
           : std::to_string(up) + " of " + counted(status.peers.size(), "peer") + " up, ");
  if (!status.leader.empty())
    return line + "leader " + printable(status.leader) + ". " + fault_tolerance(status) + "\n" +
           single_copies_line(status) + other_versions_line(status);
  if (const std::string others = other_versions_line(status); !others.empty())
    return line + "no leader. No job starts here until the others are upgraded.\n" + others;
  if (status.peers.size() <= 1 && !*status.is_incomplete)
    return line + "no leader. No job starts until one is elected.\n";
  if (const std::string advice = lost_leader_advice(status); !advice.empty())
    return line + "no leader. No job starts, because " + advice + ".\n";
  const std::string remedy = *status.cannot_recover
                                 ? "an administrator must recover the cluster; see gpl-peers(1).\n"
                                 : "run 'gpl peers recover'.\n";
  if (status.voters > 1)
    return line + "no leader. No job starts until " + std::to_string(status.voters / 2 + 1) +
           " of the " + std::to_string(status.voters) +
           " voters are up. If they are permanently lost, " + remedy;
  return line +
         "no leader. No job starts until the previous leader is back. If it is permanently lost, " +
         remedy;
}

std::string format_cluster_summary(const wire::ClusterStatus& status, const Screen& screen) {
  std::string lines = cluster_line(status);
  if (!screen.width) return lines;
  const Style style = status.leader.empty() ? Style::bad
                      : status.unprotected || !std::ranges::all_of(status.peers, wire::is_reachable)
                          ? Style::warning
                          : Style::plain;
  std::string text;
  for (const std::string_view line : split(trimmed(lines), '\n'))
    text += styled(wrapped(line, 0, *screen.width), style, screen.has_colour) + "\n";
  return text;
}

std::string peers_text(const std::vector<wire::PeerSummary>& peers, const Screen& screen,
                       bool with_links, bool with_versions) {
  const std::string memory = screen.width ? "RESERVED MEM" : "MEMORY";
  TextTable table{{"PEER", "STATE", "CPUS", memory, "GPUS IN USE"}, {}, false, {"CPUS", memory}};
  if (with_links)
    table.header = {"PEER", "STATE", "PART", "ADDRESS", "CPUS", memory, "GPUS IN USE", "LABELS"};
  if (with_versions) table.header.emplace_back("VERSION");
  std::vector<std::reference_wrapper<const wire::PeerSummary>> ordered(peers.begin(), peers.end());
  if (peers.size() > max_rows_on(screen)) std::ranges::stable_sort(ordered, {}, wire::is_reachable);
  for (const wire::PeerSummary& peer : ordered) {
    const bool answers = is_reachable(peer);
    std::vector<std::string> cells = {
        printable(peer.view.name),
        styled(peer_state_cell(peer, screen.now), style_of_peer(peer), screen.has_colour)};
    if (with_links) {
      cells.push_back(peer.part.empty() ? "-" : printable(peer.part));
      cells.push_back(!peer.address.empty() ? printable(peer.address)
                      : is_reachable(peer)  ? "no direct link"
                                            : "not connected");
    }
    cells.push_back(
        answers ? std::to_string(peer.view.cpus_held) + "/" + std::to_string(peer.cpus_lent) : "-");
    cells.push_back(answers ? memory_cell(peer) : "-");
    cells.push_back(answers ? device_cell(peer.view) : "-");
    if (with_links) cells.push_back(label_cell(peer.view));
    if (with_versions) cells.push_back(version_cell(peer));
    table.rows.push_back({std::move(cells), peer_note(peer, screen.now, !with_versions)});
  }
  if (with_links)
    fit_width(table, {memory, "CPUS", "GPUS IN USE", "VERSION"}, screen);
  else
    fit_width(table, {memory}, screen);
  return short_text(std::move(table), screen);
}

TextTable make_jobs_table(const std::vector<wire::JobSummary>& jobs, const Screen& screen) {
  TextTable table{{"JOB", "STATE", "TIME", "WHERE", "USER", "COMMAND"}, {}, true, {"TIME"}};
  for (const wire::JobSummary& job : jobs) table.rows.push_back(job_table_row(job, screen));
  make_room_for_commands(table, {"USER", "WHERE"}, screen);
  return table;
}

std::string format_more_jobs(std::uint64_t count) {
  return "... and " + std::to_string(count) + " more (gpl status --all --everyone)";
}

std::string jobs_text(const std::vector<wire::JobSummary>& jobs, const Screen& screen) {
  return jobs.empty() ? ""
                      : to_text(make_jobs_table(jobs, screen), screen.width, screen.has_colour);
}

std::string job_history_text(const std::vector<wire::JobSummary>& jobs, const Screen& screen,
                             bool folds_calls) {
  constexpr std::size_t min_folded = 4;
  constexpr std::size_t wide_width = 120;
  TextTable table;
  table.header = {"JOB", "STATE", "TIME", "WHERE", "USER", "SUBMITTED", "DIRECTORY", "COMMAND"};
  table.last_may_be_cut = true;
  table.numbers = {"TIME"};
  for (std::size_t at = 0; at < jobs.size(); ++at) {
    const wire::JobSummary& job = jobs[at];
    TextTable::Row row = job_table_row(job, screen);
    if (!job.name.empty()) row.cells.back() += ": " + printable(shell_words(job.command));
    if (const std::size_t calls =
            folds_calls ? count_leading_calls(std::span(jobs).subspan(at)) : 0;
        calls >= min_folded) {
      at += calls - 1;
      row = {{row.cells[0] + "-" + std::to_string(jobs[at].id.value), "succeeded", "-", "-",
              format_user(job), counted(calls, "Python job") + ", such as " + row.cells.back()}};
    }
    row.cells.insert(row.cells.end() - 1,
                     {local_time(job.submitted_at), directory_cell(job, screen)});
    table.rows.push_back(std::move(row));
  }
  if (screen.width.value_or(wide_width) < wide_width)
    remove_column(table,
                  std::ranges::all_of(jobs, &wire::JobSummary::is_own) ? "USER" : "DIRECTORY");
  make_room_for_commands(table, {"WHERE", "DIRECTORY", "USER"}, screen);
  return table.rows.empty() ? "" : to_text(table, screen.width, screen.has_colour);
}

std::string cluster_text(const wire::ClusterStatus& status, const Screen& screen,
                         const std::string& between) {
  std::string head = format_cluster_summary(status, screen);
  if (*status.is_incomplete)
    return head + "\nThe jobs and machines are unknown until this peer has reached a leader.\n";
  head += "\n" + peers_text(status.peers, screen) + "\n" + between;
  std::span active(status.active);
  std::span ended(status.ended);
  const std::size_t all = active.size() + status.more_active + ended.size() + status.more_ended;
  if (all == 0) return head + "No jobs.\n";
  if (screen.height)
    active = active.first(std::min(active.size(), std::max<std::size_t>(*screen.height, 1)));
  for (;;) {
    std::vector<wire::JobSummary> jobs(active.begin(), active.end());
    jobs.insert(jobs.end(), ended.begin(), ended.end());
    if (!screen.is_live) std::ranges::sort(jobs, {}, &wire::JobSummary::id);
    std::string text = head + jobs_text(jobs, screen);
    if (jobs.size() < all) text += format_more_jobs(all - jobs.size()) + "\n";
    for (const wire::JobSummary& job : jobs)
      if (const std::string lines = format_last_lines(job); !lines.empty()) text += "\n" + lines;
    if (!screen.height || jobs.size() <= 1 || lines_in(text, screen) <= *screen.height) return text;
    drop_one(active, ended);
  }
}

}  // namespace gpl::client
