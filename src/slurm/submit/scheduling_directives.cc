#include "slurm/submit/scheduling_directives.h"

#include <algorithm>
#include <set>
#include <utility>

#include "gpl/cli/user_files.h"
#include "gpl/core/text.h"
#include "gpl/posix/clock.h"
#include "gpl/slurm/syntax/batch_values.h"
#include "gpl/slurm/syntax/begin_time.h"
#include "gpl/slurm/syntax/host_list.h"

namespace gpl::slurm {
namespace {

/// A value with a slash names a file that contains the list.
Result<std::vector<std::string>> read_host_names(const std::string& value) {
  const Result<std::string> text = value.find('/') == value.npos
                                       ? Result<std::string>(value)
                                       : cli::read_text_file(value, HostSelection::max_bytes);
  if (!text.ok()) return text.error();
  Result<std::vector<std::string>> names = expand_host_list(text.value());
  if (!names.ok()) return names;
  const std::set<std::string> distinct(names.value().begin(), names.value().end());
  names.value().assign(distinct.begin(), distinct.end());
  if (joined(names.value(), ",").size() <= HostSelection::max_bytes) return names;
  return Error{Code::invalid,
               "the names exceed " + std::to_string(HostSelection::max_bytes) + " bytes"};
}

Status read_host_directive(const Option& option, BatchOptions& to) {
  Result<std::vector<std::string>> names = read_host_names(option.value);
  if (!names.ok()) return Error{Code::invalid, "--" + option.name + ": " + names.error().message};
  (option.name == "exclude" ? to.hosts.excluded : to.hosts.allowed) = std::move(names).value();
  return success();
}

Status read_begin_directive(const std::string& value, BatchScript& batch) {
  const Instant now = posix::wall_clock();
  const Result<Instant> time = parse_slurm_time(value, now);
  if (!time.ok()) return Error{Code::invalid, "--begin: " + time.error().message};
  batch.begin = time.value() > now ? std::optional(time.value()) : std::nullopt;
  return success();
}

Status read_dependency_directive(const std::string& value, BatchOptions& to) {
  std::vector<std::string_view> items = split(value, ',');
  to.batch.is_singleton = std::erase(items, "singleton") > 0;
  to.options.values.erase("after");
  if (items.empty() || (value.empty() && *to.batch.is_in_place)) return success();
  auto after = parse_slurm_dependencies(joined({items.begin(), items.end()}, ","));
  if (!after)
    return Error{Code::invalid,
                 "--dependency: expected singleton, or after, afterok, afterany, afternotok or "
                 "aftercorr with job "
                 "numbers, as in afterok:12:13, not " +
                     in_quotes(value)};
  to.options.values["after"] = *std::move(after);
  return success();
}

}  // namespace

std::optional<Status> read_scheduling_directive(const Option& option, BatchOptions& to) {
  const auto& [name, value] = option;
  if (name == "begin") return read_begin_directive(value, to.batch);
  if (name == "dependency") return read_dependency_directive(value, to);
  if (name == "exclude" || (name == "nodelist" && *to.batch.is_in_place))
    return read_host_directive(option, to);
  if (name == "requeue" || name == "no-requeue") {
    to.batch.requeue = name == "requeue" ? RequeuePolicy::allowed : RequeuePolicy::refused;
    to.asks_for_requeue = name == "requeue";
    return success();
  }
  if (name != "exclusive") return std::nullopt;
  if (!value.empty() && value != "user" && value != "mcs")
    return Error{Code::invalid,
                 "--exclusive: expected no value, user or mcs, not " + in_quotes(value)};
  to.is_exclusive = true;
  return success();
}

void settle_scheduling(BatchOptions& result) {
  if (result.batch.requeue.is_default()) result.batch.requeue = RequeuePolicy::allowed;
  if (result.options.has("on")) result.hosts = {};
}

Status apply_scheduling(const BatchOptions& from, JobDescription& job) {
  if (const std::size_t listed = from.hosts.allowed.size();
      listed > 0 && listed < least_peers(job.shape))
    return Error{Code::invalid,
                 "--nodelist must name at least as many machines as --nodes requests"};
  if (from.asks_for_requeue && job.on_loss == OnLoss::wait && !from.options.has("on-loss") &&
      !job.spec.pass_stdin)
    job.on_loss = OnLoss::restart;
  job.requirement.is_exclusive = from.is_exclusive;
  if (from.hosts != HostSelection{}) job.requirement.hosts = Boxed<HostSelection>(from.hosts);
  return success();
}

}  // namespace gpl::slurm
