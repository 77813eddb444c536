#include <unistd.h>

#include <algorithm>
#include <cstdlib>

#include "gpl/cli/output.h"
#include "gpl/core/text.h"
#include "gpl/posix/clock.h"
#include "gpl/slurm/syntax/begin_time.h"
#include "slurm/commands/commands.h"
#include "slurm/commands/query/invocation.h"
#include "slurm/commands/query/job_fields.h"
#include "slurm/commands/query/job_usage.h"

namespace gpl::slurm_commands {
namespace {

/// Parses NAME[%[-]WIDTH]. An abbreviation selects the first field that starts with it.
Result<Column> sacct_column(std::string_view item) {
  const std::size_t percent = item.find('%');
  const std::string wanted = to_lower(item.substr(0, percent));
  for (std::size_t field = 0; field < job_fields().size() && !wanted.empty(); ++field)
    for (const std::string_view name : split(job_fields()[field].sacct_names, ' ')) {
      if (!to_lower(name).starts_with(wanted)) continue;
      const int width = percent == item.npos
                            ? job_fields()[field].sacct_width
                            : number_in<std::int16_t>(item.substr(percent + 1)).value_or(INT16_MAX);
      const auto size = static_cast<std::size_t>(std::abs(width));
      if (size <= max_column_width) return Column{field, name, size, width > 0, false, " "};
    }
  return Error{Code::invalid, "Invalid field requested: \"" + std::string(item) + "\""};
}

Result<Layout> sacct_layout(const cli::ParsedOptions& options) {
  std::vector<std::string> lists = list_option(options, "format");
  if (options.has("brief")) lists.insert(lists.begin(), "JobID,State,ExitCode");
  const std::string format =
      !lists.empty() ? joined(lists, ",")
                     : option_or_variable(options, "format", "SACCT_FORMAT")
                           .value_or("JobID,JobName,Partition,Account,AllocCPUS,State,ExitCode");
  Layout layout{.marks_cuts = !options.has("parsable") && !options.has("parsable2")};
  for (const std::string_view item : split(format, ',')) {
    Result<Column> column = sacct_column(trimmed(item));
    if (!column.ok()) return column.error();
    if (!layout.marks_cuts) {
      column.value().width = 0;
      column.value().suffix = options.has("delimiter") ? options.last("delimiter") : "|";
    }
    layout.columns.push_back(std::move(column).value());
  }
  if (options.has("parsable2")) layout.columns.back().suffix.clear();
  return layout;
}

std::string sacct_header(const Layout& layout) {
  std::string text = layout.header();
  if (!layout.marks_cuts) return text;
  for (const Column& column : layout.columns) text.append(column.width, '-').append(" ");
  return text + "\n";
}

/// The selection by time and state: sacct(1), "DEFAULT TIME WINDOW". The present is open-ended, so
/// that differences between clocks cannot hide a job.
struct AccountingWindow {
  static constexpr Instant present{INT64_MAX};
  Instant start = {};
  Instant end = present;
  std::vector<std::string_view> states = {};

  bool contains(const JobRow& row) const {
    const auto overlaps = [&](Instant from, Instant to) { return from <= end && start <= to; };
    const Instant ended = row.ended_at.value_or(present);
    if (states.empty()) return overlaps(row.job->submitted_at, ended);
    const Instant started = row.started_at.value_or(ended);
    return std::ranges::any_of(states, [&](std::string_view code) {
      if (code == "PD") return overlaps(row.job->submitted_at, started);
      if (code == "R") return !row.status->peers.empty() && overlaps(started, ended);
      return code == row.state->code && overlaps(ended, ended);
    });
  }
};

Result<AccountingWindow> accounting_window(const cli::ParsedOptions& options, Instant now) {
  AccountingWindow window;
  for (const std::string& name : list_option(options, "state")) {
    const SlurmState* state = find_slurm_state(name);
    if (state == nullptr) return Error{Code::invalid, "Invalid job state specified: " + name};
    window.states.push_back(state->code);
  }
  const auto parse = [&](const std::string& text) -> Result<Instant> {
    if (to_lower(text) == "now") return AccountingWindow::present;
    return slurm::parse_slurm_time(text, now, slurm::TimeDirection::past);
  };
  if (options.has("starttime") || !options.has("jobs")) {
    const Result<Instant> start = parse(options.has("starttime") ? options.last("starttime")
                                        : window.states.empty()  ? "today"
                                                                 : "now");
    if (!start.ok()) return start.error();
    window.start = start.value();
    if (!window.states.empty()) window.end = window.start;
  }
  if (options.has("endtime")) {
    const Result<Instant> end = parse(options.last("endtime"));
    if (!end.ok()) return end.error();
    window.end = end.value() < now ? end.value() + milliseconds(999) : AccountingWindow::present;
  }
  if (window.end < window.start)
    return Error{Code::invalid, "the start time is after the end time"};
  return window;
}

int print_sacct_fields() {
  std::vector<std::string> names;
  for (const JobField& field : job_fields())
    for (const std::string_view name : split(field.sacct_names, ' '))
      if (!name.empty()) names.emplace_back(name);
  std::ranges::sort(names);
  return cli::print(joined(names, "\n") + "\n");
}

Result<int> sacct(const cli::ParsedOptions& options) {
  if (options.has("helpformat")) return print_sacct_fields();
  const Result<Layout> layout = sacct_layout(options);
  if (!layout.ok()) return layout.error();
  const Instant now = posix::wall_clock();
  const Result<AccountingWindow> window = accounting_window(options, now);
  if (!window.ok()) return window.error();
  cli::ParsedOptions filters = options;
  if (options.has("allusers"))
    filters.values.erase("users");
  else if (!options.has("users") && !options.has("jobs") && ::getuid() != 0)
    filters.values["me"] = {};
  const Result<RowFilter> matches = row_filter(filters);
  if (!matches.ok()) return matches.error();
  const auto references = parse_job_references(options.all("jobs"), true);
  if (!references.ok())
    return Error{Code::invalid, "Bad job/step specified: " + references.error().message};

  wire::AskQueue request;
  // The additional hour allows for a peer whose clock is ahead.
  request.ended_within = (now + seconds(3600)) - std::min(window.value().start, now);
  request.details = any_field_needs(layout.value().columns, JobField::Needs::details);
  Result<JobListing> listing = JobListing::fetch(references.value(), request);
  if (!listing.ok()) return listing.error();
  std::vector<JobRow> rows = listing.value().rows();
  std::erase_if(rows, [&](const JobRow& row) {
    return !window.value().contains(row) || !matches.value()(row);
  });
  const bool needs_usage = any_field_needs(layout.value().columns, JobField::Needs::usage);
  if (Status added = add_job_usage(listing.value().session(), rows, needs_usage); !added.ok())
    return added.error();
  if (options.has("array"))
    for (JobRow& row : rows) row.is_group = false;
  return listing.value().print(options.has("noheader") ? "" : sacct_header(layout.value()), rows,
                               any_field_needs(layout.value().columns, JobField::Needs::times),
                               [&](const JobRow& row) {
                                 return layout.value().line([&](std::size_t field) {
                                   return job_fields()[field].value(row, Dialect::sacct);
                                 });
                               });
}

}  // namespace

int run_sacct(const std::vector<std::string>& arguments) {
  return run_query_command(
      "sacct",
      {"accounts= allclusters allocations allusers array brief delimiter= endtime= format= "
       "helpformat jobs= local names= nodelist= noheader parsable parsable2 partitions= starttime= "
       "state= users=",
       "Aaccounts Lallclusters Xallocations aallusers bbrief Eendtime oformat hhelp ehelpformat "
       "jjobs Nnodelist nnoheader pparsable Pparsable2 rpartitions Sstarttime sstate uusers"},
      "", arguments, sacct);
}

}  // namespace gpl::slurm_commands
