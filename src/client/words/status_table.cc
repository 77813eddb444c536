#include "gpl/client/status_table.h"

#include <algorithm>
#include <cmath>
#include <map>
#include <set>
#include <span>
#include <utility>

#include "gpl/client/job_words.h"
#include "gpl/client/text_table.h"
#include "gpl/client/voice.h"
#include "gpl/core/text.h"

namespace gpl::client {
namespace {

constexpr std::size_t most_places_shown = 3;
constexpr std::size_t narrow_width = 70;  ///< below it a column is left out

std::size_t lines_in(const std::string& text, const Screen& screen) {
  std::size_t count = 0;
  for (const std::string_view line : split(text, '\n'))
    count += screen.width ? (shown_width(line) + *screen.width - 1) / *screen.width : !line.empty();
  return count;
}

void leave_out_if_narrow(TextTable& table, std::string_view column, const Screen& screen) {
  if (screen.width.value_or(narrow_width) >= narrow_width) return;
  const auto at =
      std::find(table.header.begin(), table.header.end(), column) - table.header.begin();
  table.header.erase(table.header.begin() + at);
  for (TextTable::Row& row : table.rows) row.cells.erase(row.cells.begin() + at);
}

/// In a third of the screen.
std::string short_text(TextTable table, const Screen& screen, const char* all_are_in) {
  const std::size_t all = table.rows.size();
  const std::size_t most = screen.height ? std::max<std::size_t>(*screen.height / 3, 3) - 1 : all;
  if (all <= most) return all == 0 ? "" : to_text(table, screen.width);
  table.rows.resize(most - 1);
  return to_text(table, screen.width) + "and " + std::to_string(all - table.rows.size()) +
         " more: " + all_are_in + "\n";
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
  std::size_t unusable = 0;
};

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

std::string device_cell(const PeerView& view, bool answers) {
  std::map<AcceleratorKind, DeviceCount> kinds;
  for (const Accelerator& device : view.accelerators) {
    DeviceCount& count = kinds[device.kind];
    count.all += std::max<std::size_t>(1, device.partitions.size());
    if (!device.usable) ++count.unusable;
    count_holds(view, device, count);
  }
  std::string cell;
  for (const auto& [kind, count] : kinds) {
    cell += (cell.empty() ? "" : "; ") + std::string(name_of(kind)) + " ";
    if (!answers) {
      cell += std::to_string(count.all);
      continue;
    }
    cell += std::to_string(count.held) + "/" + std::to_string(count.all) + " held";
    if (count.shared > 0) cell += ", " + std::to_string(count.shared) + " shared";
    if (count.unusable > 0) cell += ", " + std::to_string(count.unusable) + " unusable";
  }
  return cell.empty() ? "-" : cell;
}

std::string peer_state_cell(const wire::PeerSummary& peer, Instant now) {
  const PeerView& view = peer.view;
  if (view.unreachable_since)
    return printable(peer.state) + " " + format_short(now - *view.unreachable_since);
  std::string cell = printable(peer.state);
  if (peer.state != "up") return cell;
  cell += " " + format_short(now - peer.up_at);
  return view.closed.empty() ? cell : cell + ", " + printable(view.closed);
}

std::string label_cell(const PeerView& peer) {
  std::string cell;
  for (const Label& label : peer.labels)
    cell += (cell.empty() ? "" : ", ") + printable(label.key + "=" + label.value);
  return cell.empty() ? "-" : cell;
}

Instant since_when(const wire::JobSummary& job) {
  if (job.ended_at) return *job.ended_at;
  return job.started_at.value_or(job.submitted_at);
}

/// One place whole; of several the peers.
std::string place_cell(const std::vector<std::string>& places) {
  if (places.empty()) return "-";
  if (places.size() == 1) return printable(places.front());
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

/// Why it did not start, or is lost: the table's word for it says no reason.
std::string reason_of_end(const wire::JobSummary& job) {
  if (!job.outcome) return "";
  const bool needs_words = std::holds_alternative<FailedToStart>(*job.outcome) ||
                           std::holds_alternative<Lost>(*job.outcome);
  return needs_words ? outcome_words(*job.outcome) : "";
}

std::string note_of(const wire::JobSummary& job, Instant now) {
  std::string note;
  const auto add = [&](const std::string& words) {
    if (!words.empty()) note += (note.empty() ? "" : "; ") + words;
  };
  const std::string id = std::to_string(job.id.value);
  if (job.state == "held")
    add("until gpl release " + id);
  else
    add(printable(job.why));
  add(reason_of_end(job));
  if (job.tasks > 1) add(rate_words(job, now));
  if (job.client_gone && job.state != "ended") add("client is gone: gpl attach " + id);
  add(kept_words(job));
  return note;
}

}  // namespace

std::string cluster_line(const wire::ClusterStatus& status) {
  std::string line = status.cluster.empty() ? "no cluster yet" : "cluster " + status.cluster;
  const std::size_t peers = status.peers.size();
  if (status.leader.empty() && peers > 1)
    return line + " · no leader: nothing new starts until " +
           (status.voters > 1 ? "most of its " + std::to_string(status.voters) + " voters answer"
                              : "the peer that led is back") +
           "; if they are gone for good: gpl peers recover\n";
  line += status.leader.empty() ? " · no leader: nothing new starts until there is one"
                                : " · leader " + printable(status.leader);
  if (peers <= 1) return line + " · this machine alone: not protected against its loss\n";
  line += " · " + std::to_string(status.voters) + (status.voters == 1 ? " voter" : " voters") +
          " of " + std::to_string(peers) + " peers";
  if (status.unprotected)
    return line + " · unprotected: the second peer does not keep up, or is away\n";
  if (status.can_lose == 0) return line + " · unprotected: no machine may be lost\n";
  if (status.voters == 1)
    return line + " · no job is lost with one machine; without " + printable(status.leader) +
           " new jobs wait for gpl peers recover\n";
  return line + " · protected against the loss of " + std::to_string(status.can_lose) +
         (status.can_lose == 1 ? " machine\n" : " machines\n");
}

std::string peers_text(const std::vector<wire::PeerSummary>& peers, const Screen& screen,
                       bool with_links) {
  TextTable table;
  table.header = {"PEER", "STATE", "CPUS", "MEMORY", "DEVICES"};
  if (with_links)
    table.header = {"PEER", "STATE", "PART", "ADDRESS", "CPUS", "MEMORY", "DEVICES", "LABELS"};
  for (const wire::PeerSummary& peer : peers) {
    const bool answers = !peer.view.unreachable_since;
    std::vector<std::string> cells = {printable(peer.view.name), peer_state_cell(peer, screen.now)};
    if (with_links) {
      cells.push_back(peer.part.empty() ? "-" : printable(peer.part));
      cells.push_back(peer.address.empty() ? "not linked" : printable(peer.address));
    }
    cells.push_back(
        answers ? std::to_string(peer.view.cpus_held) + "/" + std::to_string(peer.cpus_lent) : "-");
    cells.push_back(answers ? memory_cell(peer) : "-");
    cells.push_back(device_cell(peer.view, answers));
    if (with_links) cells.push_back(label_cell(peer.view));
    table.rows.push_back({std::move(cells)});
  }
  leave_out_if_narrow(table, "MEMORY", screen);
  return short_text(std::move(table), screen, "gpl peers");
}

std::string jobs_text(const std::vector<wire::JobSummary>& jobs, const Screen& screen) {
  TextTable table;
  table.header = {"JOB", "STATE", "FOR", "WHERE", "BY", "COMMAND"};
  table.last_may_be_cut = true;
  for (const wire::JobSummary& job : jobs) {
    const std::string command = printable(job.name.empty() ? shell_words(job.command) : job.name);
    table.rows.push_back({{std::to_string(job.id.value), state_words(job),
                           format_short(screen.now - since_when(job)), place_cell(job.where),
                           printable(job.submitter_name), command},
                          note_of(job, screen.now)});
  }
  leave_out_if_narrow(table, "BY", screen);
  return table.rows.empty() ? "" : to_text(table, screen.width);
}

std::string held_devices_text(const std::vector<wire::PeerSummary>& peers, const Screen& screen) {
  TextTable table{{"DEVICE", "HELD BY", "FOR", "MEMORY", "NAME"}, {}, true};
  for (const wire::PeerSummary& peer : peers) {
    for (const DeviceHold& hold : peer.view.holds) {
      const DeviceChoice choice{hold.kind, hold.index, hold.slice};
      const Accelerator* device = find_device(peer.view.accelerators, choice);
      table.rows.push_back(
          {{printable(peer.view.name + " " + shown_name(choice, peer.view.accelerators)),
            printable(hold.holder), hold.since ? format_short(screen.now - *hold.since) : "-",
            hold.shared_memory_bytes ? format_memory_size(*hold.shared_memory_bytes) : "all",
            device != nullptr ? printable(device->name) : "-"}});
    }
  }
  return short_text(std::move(table), screen, "gpl status --running");
}

/// Where not all fit: those that run, the front of the queue, and a few that have just ended.
std::string cluster_text(const wire::ClusterStatus& status, const Screen& screen,
                         const std::string& between) {
  std::string head = cluster_line(status);
  if (screen.width) head = wrapped(trimmed(head), 0, *screen.width) + "\n";
  head += peers_text(status.peers, screen) + between;
  std::span active(status.active);
  std::span ended(status.ended);
  const std::size_t all = active.size() + status.more_active + ended.size() + status.more_ended;
  if (all == 0) return head + "no jobs\n";
  for (;;) {
    std::vector<wire::JobSummary> jobs(active.begin(), active.end());
    jobs.insert(jobs.end(), ended.begin(), ended.end());
    std::ranges::sort(jobs, {}, &wire::JobSummary::id);
    std::string text = head + jobs_text(jobs, screen);
    if (jobs.size() < all)
      text += "and " + std::to_string(all - jobs.size()) + " more: gpl status --all --everyone\n";
    if (!screen.height || jobs.size() <= 1 || lines_in(text, screen) <= *screen.height) return text;
    auto& longer = ended.size() * 3 > active.size() ? ended : active;
    longer = longer.first(std::min(longer.size() - 1, *screen.height));
  }
}

}  // namespace gpl::client
