#include "gpl/core/service.h"

#include <algorithm>
#include <set>
#include <utility>

#include "gpl/core/job_selector.h"
#include "gpl/core/text.h"

namespace gpl {
namespace {

Status validate_service_uses(const JobDescription& job) {
  if (job.services->size() > ServiceUse::max_count)
    return Error{Code::invalid,
                 "service: a job can use at most " + counted(ServiceUse::max_count, "service")};
  std::set<std::string> variables;
  for (const ServiceUse& use : *job.services) {
    if (Status valid = validate_service_name(use.name); !valid.ok()) return valid;
    if (!variables.insert(service_variable(use.name)).second)
      return Error{Code::invalid, "service: two services would set " + service_variable(use.name)};
    if (is_service(job) && use.name == job.spec.name)
      return Error{Code::invalid, "service: a service cannot use itself"};
  }
  return success();
}

Status validate_health_options(const ServiceOptions& service) {
  const std::string& path = service.ready_path;
  const auto is_visible = [](char c) { return c > ' ' && c < '\x7f'; };
  if (!path.empty() && (path.front() != '/' || path.size() > ServiceOptions::max_ready_path_bytes ||
                        !std::ranges::all_of(path, is_visible)))
    return Error{Code::invalid, "ready: expected a URL path such as /health, of at most " +
                                    std::to_string(ServiceOptions::max_ready_path_bytes) +
                                    " ASCII characters and without spaces"};
  for (const auto& [option, time] :
       {std::pair("start-timeout", std::optional(service.start_timeout)),
        std::pair("idle", service.idle), std::pair("update-timeout", *service.update_timeout)})
    if (time && (*time < seconds(1) || *time > longest_duration))
      return Error{Code::invalid, std::string(option) + ": must be between 1s and " +
                                      format_duration(longest_duration)};
  const Duration min_ready = service.min_ready->value_or(ServiceOptions::default_min_ready);
  if (min_ready < Duration{} || min_ready > seconds(3600))
    return Error{Code::invalid, "min-ready: must be at most 1h"};
  if (*service.update_timeout && **service.update_timeout <= min_ready)
    return Error{Code::invalid, "update-timeout: must be longer than --min-ready, which is " +
                                    format_duration(min_ready)};
  return success();
}

}  // namespace

Status validate_service_name(std::string_view name) {
  const auto is_allowed = [](char c) {
    return is_alphanumeric(c) || c == '-' || c == '_' || c == '.';
  };
  if (name.empty() || name.size() > Service::max_name_bytes || !is_lower(to_lower(name.front())) ||
      !std::ranges::all_of(name, is_allowed))
    return Error{Code::invalid, in_quotes(name) + " is not a valid service name. Use at most " +
                                    std::to_string(Service::max_name_bytes) +
                                    " letters, digits, '-', '_' and '.', starting with a letter"};
  if (parse_job_selector(name).ok() || name.find_first_not_of("L0123456789.-") == name.npos)
    return Error{
        Code::invalid,
        in_quotes(name) + " cannot be a service name, because commands read it as a job ID"};
  return success();
}

Status validate_service_options(const JobDescription& job) {
  if (Status uses = validate_service_uses(job); !uses.ok()) return uses;
  const std::optional<JobPort>& port = *job.spec.port;
  if (port && port->is_fixed && port->number == 0)
    return Error{Code::invalid, "port: must be between 1 and 65535"};
  if (*job.spec.is_session && !port) return Error{Code::invalid, "a session needs a port"};
  const ServiceOptions* service = service_of(job);
  if (!is_service(job)) return success();
  if (Status named = validate_service_name(job.spec.name); !named.ok()) return named;
  if (!port || service == nullptr)
    return Error{Code::invalid, "a service needs a port and options"};
  return validate_health_options(*service);
}

std::string service_variable(std::string_view name) {
  std::string variable = "GPL_SERVICE_";
  for (const char c : name)
    variable += is_lower(c) ? static_cast<char>(c - 'a' + 'A') : is_alphanumeric(c) ? c : '_';
  return variable;
}

std::uint16_t fixed_port_of(const JobDescription& job) {
  const std::optional<JobPort>& port = *job.spec.port;
  return port && port->is_fixed ? port->number : std::uint16_t{0};
}

bool is_active_service(const JobRecord* job) {
  return job != nullptr && job->service->has_value() && !job->has_ended() && !job->cancelled &&
         !job->service_state().ending;
}

std::vector<const JobRecord*> active_versions(const ClusterState& state, const std::string& name) {
  std::vector<const JobRecord*> versions;
  const auto& all = state.services();
  for (auto at = all.lower_bound({name, JobId{}}); at != all.end() && at->first == name; ++at)
    if (const JobRecord* job = state.find_job(at->second); is_active_service(job))
      versions.push_back(job);
  return versions;
}

}  // namespace gpl
