#include <algorithm>
#include <map>

#include "gpl/cli/output.h"
#include "gpl/core/text.h"
#include "gpl/slurm/syntax/host_list.h"
#include "slurm/commands/commands.h"
#include "slurm/commands/query/invocation.h"
#include "slurm/commands/query/node_fields.h"

namespace gpl::slurm_commands {
namespace {

/// The default formats widen their columns for the longest names.
Result<Layout> sinfo_layout(const cli::ParsedOptions& options, const std::vector<NodeRow>& rows) {
  const std::vector<FieldName> fields = field_names(node_fields());
  if (options.has("Format")) return parse_long_format(options.last("Format"), fields, "node");
  std::size_t node_width = 9;
  std::size_t partition_width = 9;
  for (const NodeRow& row : rows) {
    node_width = std::max(node_width, row.nodes.front()->view.name.size());
    partition_width = std::max(partition_width, row.partition.size());
  }
  const std::string partition = std::to_string(partition_width) + "P ";
  std::string format;
  if (options.has("format"))
    format = options.last("format");
  else if (options.has("summarize"))
    format = "%" + partition + "%.5a %.10l %.16F %N";
  else if (options.has("Node"))
    format = "%" + std::to_string(node_width) + "N %.6D %." + partition +
             (options.has("long") ? "%.11T %4c %.8z %.6m %.8d %.6w %.8f %20E" : "%6t");
  else if (options.has("list-reasons"))
    format = "%20E %9u %19H %N";
  else if (options.has("long"))
    format = "%" + partition + "%.5a %.10l %.10s %.4r %.8h %.10g %.6D %.11T %N";
  else
    format = option_or_variable(options, "format", "SINFO_FORMAT")
                 .value_or("%" + partition + "%.5a %.10l %.6D %.6t %N");
  return parse_short_format(format, fields, "node");
}

/// Returns one row for each selected node in each partition.
Result<std::vector<NodeRow>> select_nodes(const cli::ParsedOptions& options,
                                          const wire::ClusterStatus& cluster) {
  std::vector<std::string> states = list_option(options, "states");
  if (states.empty() && options.has("list-reasons")) states = {"down", "drain"};
  constexpr std::string_view known_states =
      "all alloc allocated comp completing down drain drained draining drng fail idle maint mix "
      "mixed reserved resv unknown";
  for (const std::string& state : states)
    if (std::ranges::count(split(known_states, ' '), to_lower(state)) == 0)
      return Error{Code::invalid, "Bad state string: \"" + state + "\""};
  Result<std::vector<std::string>> names = std::vector<std::string>();
  if (options.has("nodes")) names = slurm::expand_host_list(options.last("nodes"));
  if (!names.ok()) return names.error();
  std::vector<std::string> partitions = list_option(options, "partitions");
  if (partitions.empty()) partitions = {default_partition};
  std::vector<NodeRow> rows;
  for (const wire::PeerSummary& node : cluster.peers) {
    const NodeState state = node_state(node);
    const auto is_in = [&](const std::string& given) {
      const std::string name = to_lower(given);
      return name == "all" || name == state.abbreviation || state.name.starts_with(name) ||
             (name.starts_with("alloc") && state.name == "mixed");
    };
    if ((options.has("nodes") && std::ranges::count(names.value(), node.view.name) == 0) ||
        (!states.empty() && std::ranges::none_of(states, is_in)) ||
        options.has(is_in("down") ? "responding" : "dead"))
      continue;
    for (const std::string& partition : partitions) rows.push_back({partition, {&node}});
  }
  return rows;
}

std::vector<NodeRow> merge_equal_nodes(const std::vector<NodeRow>& rows, const Layout& layout) {
  std::vector<NodeRow> merged;
  std::map<std::vector<std::string>, std::size_t> positions;
  for (const NodeRow& row : rows) {
    std::vector<std::string> key;
    for (const Column& column : layout.columns)
      if (const NodeField& field = node_fields()[column.field]; !field.is_total)
        key.push_back(field.format(row));
    const auto [position, is_new] = positions.try_emplace(std::move(key), merged.size());
    if (is_new)
      merged.push_back(row);
    else if (auto& nodes = merged[position->second].nodes; nodes.back() != row.nodes.front())
      nodes.push_back(row.nodes.front());
  }
  return merged;
}

Result<int> sinfo(const cli::ParsedOptions& options) {
  const auto keys =
      parse_sort_keys(options.has("sort") || options.has("Node") ? options.last("sort") : "P",
                      field_names(node_fields()));
  if (!keys.ok()) return keys.error();
  const Result<wire::ClusterStatus> cluster = fetch_nodes();
  if (!cluster.ok()) return cluster.error();
  const Result<std::vector<NodeRow>> nodes = select_nodes(options, cluster.value());
  if (!nodes.ok()) return nodes.error();
  const Result<Layout> layout = sinfo_layout(options, nodes.value());
  if (!layout.ok()) return layout.error();
  const std::vector<NodeRow> rows =
      options.has("Node") ? nodes.value() : merge_equal_nodes(nodes.value(), layout.value());
  const auto value_of = [&](std::size_t row, std::size_t field) {
    return node_fields()[field].format(rows[row]);
  };
  std::string text;
  if (!options.has("noheader"))
    text = (options.has("long") ? long_listing_date() : "") + layout.value().header();
  for (const std::size_t row : sorted_rows(rows.size(), keys.value(), value_of))
    text += layout.value().line([&](std::size_t field) { return value_of(row, field); });
  return cli::print(text);
}

}  // namespace

int run_sinfo(const std::vector<std::string>& arguments) {
  return run_query_command(
      "sinfo",
      {"all dead exact format= Format= list-reasons local long Node nodes= noheader partitions= "
       "responding sort= states= summarize",
       "aall ddead eexact oformat OFormat Rlist-reasons llong NNode nnodes hnoheader ppartitions "
       "rresponding Ssort tstates ssummarize"},
      "", arguments, sinfo);
}

}  // namespace gpl::slurm_commands
