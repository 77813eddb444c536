#include "gpl/cli/job_groups.h"

#include <algorithm>

#include "gpl/client/job_words.h"
#include "gpl/config/private_queue.h"

namespace gpl::cli {

void route_to_private_queue(ParsedOptions& options, std::span<const std::string> jobs) {
  if (jobs.empty() || !std::ranges::all_of(jobs, client::names_private_jobs)) return;
  options.values["peers"] = {config::private_queue_url};
  client::set_names_private_queue(true);
}

Result<std::vector<JobGroup>> choose_job_groups(const ParsedOptions& options,
                                                const client::Voice& voice,
                                                const std::vector<std::string>& arguments,
                                                client::JobScope scope) {
  scope.everyone = options.has("everyone");
  std::vector<JobGroup> groups(2);
  for (const std::string& each : arguments) {
    if (const auto valid = parse_job_selector(each); !valid.ok() && !client::is_job_name(each))
      return valid.error();
    groups[client::names_private_jobs(each) || options.has("local")].arguments.push_back(each);
  }
  groups.back().prefix = "L";
  std::erase_if(groups, [](const JobGroup& group) { return group.arguments.empty(); });
  for (JobGroup& group : groups) {
    ParsedOptions routed = options;
    route_to_private_queue(routed, group.arguments);
    auto session = open_session(routed, voice);
    if (!session.ok()) return session.error();
    group.session = std::move(session).value();
    auto jobs = client::choose_jobs(*group.session, group.arguments, scope);
    if (!jobs.ok()) return jobs.error();
    group.jobs = std::move(jobs).value();
  }
  return groups;
}

}  // namespace gpl::cli
