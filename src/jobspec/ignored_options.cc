#include "gpl/jobspec/ignored_options.h"

#include <algorithm>
#include <string_view>

#include "gpl/core/job_kind.h"
#include "gpl/core/text.h"
#include "gpl/jobspec/input_warnings.h"

namespace gpl::jobspec {
namespace {

struct IgnoredOptions {
  std::string_view names;
  bool applies;
  std::string condition;  ///< follows "--NAME has no effect"
};

/// Combinations that are refused need no row. The first row that applies to an option is printed.
std::vector<IgnoredOptions> ignored_options_of(const JobRequest& request, RunMode mode) {
  const JobDescription& job = request.job;
  const JobSpec& spec = job.spec;
  const bool is_in_place = spec.staging == StagingMode::none;
  JobKind kind = kind_of(job);
  if (!std::ranges::all_of(request.data, &std::string::empty, &client::DataWish::job))
    kind = kind.with({JobTrait::job_data});
  const KindRule* not_ahead = find_rule(KindRule::Effect::ignored, kind);
  return {
      {"data stage same-path no-same-path no-project-files", is_in_place,
       "on the job's files with --no-stage: the job sees this directory as it is"},
      {"out follow-links", is_in_place,
       "with --no-stage: output files stay where they are written"},
      {"peers", request.options.has("local"), "with --local"},
      {"gpu-idle-limit no-build-check", job.requirement.gpus == 0, "without --gpus"},
      {"max-failures", !std::holds_alternative<Array>(job.shape),
       "without --array, --each-line or --grid"},
      {"assign-ahead", not_ahead != nullptr,
       not_ahead != nullptr ? "with " + format_other_trait(*not_ahead, kind) : ""},
      {"output-dir", mode == RunMode::detached, "on a submitted job. Use 'gpl logs'"},
      {"forward", mode == RunMode::detached,
       "on this machine for a submitted job. Use 'gpl forward'"},
      {"dry-run worker-data", request.options.has("explain"), "with --explain"},
  };
}

}  // namespace

bool is_given_by_user(const JobRequest& request, std::string_view name) {
  const auto defaults = std::ranges::count_if(request.origins, [&](const OptionOrigin& each) {
    return each.is_default && each.option == name;
  });
  return request.options.has(name) &&
         (defaults == 0 || std::ssize(request.options.all(name)) > defaults);
}

void warn_of_ignored_options(const JobRequest& request, RunMode mode) {
  if (request.options.has("quiet")) return;
  std::vector<std::string_view> warned;
  for (const IgnoredOptions& row : ignored_options_of(request, mode)) {
    if (!row.applies) continue;
    for (const std::string_view name : split(row.names, ' ')) {
      if (!is_given_by_user(request, name) || std::ranges::count(warned, name) > 0) continue;
      warned.push_back(name);
      warn_once("--" + std::string(name) + " has no effect " + row.condition);
    }
  }
}

}  // namespace gpl::jobspec
