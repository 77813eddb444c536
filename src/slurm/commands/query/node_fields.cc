#include "slurm/commands/query/node_fields.h"

#include <algorithm>
#include <set>
#include <tuple>

#include "gpl/core/maintenance.h"
#include "gpl/core/text.h"
#include "gpl/posix/clock.h"
#include "gpl/slurm/syntax/host_list.h"
#include "gpl/wire/client_message.h"
#include "slurm/commands/query/invocation.h"
#include "slurm/commands/query/job_fields.h"

namespace gpl::slurm_commands {
namespace {
namespace node_field {

using Row = const NodeRow&;
using std::to_string;

const PeerView& view(Row row) { return row.nodes.front()->view; }

bool is_down(const wire::PeerSummary& node) {
  const wire::PeerState state = node.state;
  return state == wire::PeerState::unreachable || state == wire::PeerState::given_up;
}

struct Counts {
  int allocated = 0;
  int idle = 0;
  int total = 0;

  std::string brief() const { return to_string(allocated) + "/" + to_string(idle); }
  std::string full() const {
    return brief() + "/" + to_string(total - allocated - idle) + "/" + to_string(total);
  }
};

Counts count(Row row, bool counts_cpus) {
  Counts counts;
  for (const wire::PeerSummary* node : row.nodes) {
    const int total = counts_cpus ? node->cpus_lent : 1;
    counts.total += total;
    if (is_down(*node)) continue;
    const int allocated = std::min(total, node->view.cpus_held);
    counts.allocated += allocated;
    if (node->view.closed.empty()) counts.idle += total - allocated;
  }
  return counts;
}

std::string node_list(Row row) {
  std::vector<std::string> names;
  names.reserve(row.nodes.size());
  for (const wire::PeerSummary* node : row.nodes) names.push_back(node->view.name);
  return slurm::compress_host_list(names);
}

std::size_t used_gpus(Row row) {
  std::set<std::pair<AcceleratorKind, int>> cards;
  for (const DeviceHold& hold : view(row).holds) cards.emplace(hold.kind, hold.index);
  return cards.size();
}

std::string gres(Row row, std::size_t gpus) {
  return view(row).accelerators.empty() ? "(null)" : "gpu:" + to_string(gpus);
}

std::string reason(Row row) {
  if (is_down(*row.nodes.front())) return "Not responding";
  return view(row).closed.empty() ? "none" : view(row).closed;
}

std::string timestamp(Row row) {
  return view(row).unreachable_since ? format_timestamp(*view(row).unreachable_since) : "Unknown";
}

std::string configured_tres(Row row) {
  return format_tres(static_cast<std::uint64_t>(row.nodes.front()->cpus_lent),
                     row.nodes.front()->memory_lent_bytes, 0, view(row).accelerators.size());
}

std::string allocated_tres(Row row) {
  return format_tres(static_cast<std::uint64_t>(view(row).cpus_held), view(row).memory_held_bytes,
                     0, used_gpus(row));
}

// clang-format off
constexpr NodeField table[] = {
    {{'P', "partition", "PARTITION"}, false,
     [](Row r) { return r.partition + (r.partition == default_partition ? "*" : ""); }},
    {{'R', "partitionname", "PARTITION"}, false, [](Row r) { return r.partition; }},
    {{'N', "nodelist", "NODELIST"}, true, node_list},
    {{'n', "nodehost", "HOSTNAMES"}, false, [](Row r) { return view(r).name; }},
    {{'D', "nodes", "NODES"}, true, [](Row r) { return to_string(r.nodes.size()); }},
    {{'A', "nodeai", "NODES(A/I)"}, true, [](Row r) { return count(r, false).brief(); }},
    {{'F', "nodeaiot", "NODES(A/I/O/T)"}, true, [](Row r) { return count(r, false).full(); }},
    {{'C', "cpusstate", "CPUS(A/I/O/T)"}, true, [](Row r) { return count(r, true).full(); }},
    {{'c', "cpus", "CPUS"}, false, [](Row r) { return to_string(r.nodes.front()->cpus_lent); }},
    {{'z', "socketcorethread", "S:C:T"}, false,
     [](Row r) { return to_string(r.nodes.front()->cpus_lent) + ":1:1"; }},
    {{'m', "memory", "MEMORY"}, false,
     [](Row r) { return to_string(r.nodes.front()->memory_lent_bytes >> 20U); }},
    {{0, "allocmem", "ALLOCMEM"}, false,
     [](Row r) { return to_string(view(r).memory_held_bytes >> 20U); }},
    {{'G', "gres", "GRES"}, false, [](Row r) { return gres(r, view(r).accelerators.size()); }},
    {{0, "gresused", "GRES_USED"}, false, [](Row r) { return gres(r, used_gpus(r)); }},
    {{'t', "statecompact", "STATE"}, false,
     [](Row r) { return std::string(node_state(*r.nodes.front()).abbreviation); }},
    {{'T', "statelong", "STATE"}, false,
     [](Row r) { return std::string(node_state(*r.nodes.front()).name); }},
    {{'E', "reason", "REASON"}, false, reason},
    {{'H', "timestamp", "TIMESTAMP"}, false, timestamp},
    // Settings that gpl does not have.
    {{'u', "user", "USER"}, false, [](Row) { return std::string("Unknown"); }},
    {{'a', "available", "AVAIL"}, false, [](Row) { return std::string("up"); }},
    {{'l', "time", "TIMELIMIT"}, false, [](Row) { return std::string("infinite"); }},
    {{'L', "defaulttime", "DEFAULTTIME"}, false, [](Row) { return std::string("n/a"); }},
    {{'s', "size", "JOB_SIZE"}, false, [](Row) { return std::string("1-infinite"); }},
    {{'r', "root", "ROOT"}, false, [](Row) { return std::string("no"); }},
    {{'h', "oversubscribe", "OVERSUBSCRIBE"}, false, [](Row) { return std::string("NO"); }},
    {{'g', "groups", "GROUPS"}, false, [](Row) { return std::string("all"); }},
    {{'d', "disk", "TMP_DISK"}, false, [](Row) { return std::string("0"); }},
    {{'p', "prioritytier", "PRIO_TIER"}, false, [](Row) { return std::string("1"); }},
    {{'w', "weight", "WEIGHT"}, false, [](Row) { return std::string("1"); }},
    {{'f', "features", "AVAIL_FEATURES"}, false, [](Row) { return std::string("(null)"); }},
    // For scontrol. --Format cannot name a field with a colon.
    {{0, ":arch"}, false, [](Row r) { return view(r).host.arch; }},
    {{0, ":state"}, false, [](Row r) { return std::string(node_state(*r.nodes.front()).flags); }},
    {{0, ":reason"}, false, [](Row r) { return reason(r) == "none" ? "" : reason(r); }},
    {{0, ":cpualloc"}, true, [](Row r) { return to_string(count(r, true).allocated); }},
    {{0, ":totalcpus"}, true, [](Row r) { return to_string(count(r, true).total); }},
    {{0, ":cfgtres"}, false, configured_tres},
    {{0, ":alloctres"}, false, allocated_tres},
    {{0, ":default"}, false,
     [](Row r) { return std::string(r.partition == default_partition ? "YES" : "NO"); }},
};
// clang-format on

}  // namespace node_field
}  // namespace

Result<wire::ClusterStatus> fetch_nodes() {
  // Job 0 never exists. Listing it waits until the peer's state is current.
  const Result<JobListing> listing = JobListing::fetch({{"0"}}, {});
  if (!listing.ok()) return listing.error();
  auto cluster = send_request<wire::ClusterStatus>(listing.value().session(), wire::AskCluster{});
  if (cluster.ok())
    std::ranges::sort(cluster.value().peers, is_host_before, [](const wire::PeerSummary& node) {
      return std::string_view(node.view.name);
    });
  return cluster;
}

bool is_host_before(std::string_view a, std::string_view b) {
  const auto key = [](std::string_view name) {
    return std::tuple(name.substr(0, name.find_last_not_of("0123456789") + 1), name.size(), name);
  };
  return key(a) < key(b);
}

NodeState node_state(const wire::PeerSummary& node) {
  const bool is_idle = node.view.cpus_held == 0;
  const bool is_full = node.view.cpus_held >= node.cpus_lent;
  if (node_field::is_down(node)) return {"down*", "down*", "DOWN+NOT_RESPONDING"};
  if (!node.view.closed.empty())
    return is_idle ? NodeState{"drained", "drain", "IDLE+DRAIN"}
                   : NodeState{"draining", "drng", is_full ? "ALLOCATED+DRAIN" : "MIXED+DRAIN"};
  if (is_in_maintenance(*node.view.rules, "", posix::wall_clock()))
    return {"maint", "maint", "IDLE+MAINTENANCE"};
  if (is_idle) return {"idle", "idle", "IDLE"};
  if (!is_full) return {"mixed", "mix", "MIXED"};
  return {"allocated", "alloc", "ALLOCATED"};
}

std::span<const NodeField> node_fields() { return node_field::table; }

}  // namespace gpl::slurm_commands
