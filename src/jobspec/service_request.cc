#include "gpl/jobspec/service_request.h"

#include <utility>

#include "gpl/core/service.h"
#include "gpl/core/text.h"

namespace gpl::jobspec {

Result<std::uint32_t> parse_replicas(const std::string& text) {
  const std::uint32_t count = number_in<std::uint32_t>(text).value_or(0);
  if (count > 0 && count <= gpl::Service::max_replicas) return count;
  return Error{Code::invalid, in_quotes(text) + " is not a number from 1 to " +
                                  std::to_string(gpl::Service::max_replicas)};
}

Result<std::uint16_t> parse_port(const std::string& text) {
  if (const std::uint16_t port = number_in<std::uint16_t>(text).value_or(0); port > 0) return port;
  return Error{Code::invalid, in_quotes(text) + " is not a port from 1 to 65535"};
}

static Result<Duration> parse_duration_or_zero(const std::string& text) {
  return text == "0" || text == "0s" ? Duration{} : parse_duration(text);
}

Status read_service_options(const cli::ParsedOptions& options, JobRequest& asked,
                            std::string& faulty) {
  Status status = success();
  const auto read = [&](const char* name, auto parse, auto& target) {
    if (!status.ok() || !options.has(name)) return;
    faulty = name;
    auto value = parse(options.last(name));
    if (value.ok())
      target = std::move(value).value();
    else
      status = value.error();
  };
  JobDescription& job = asked.job;
  for (const std::string& name : options.all("service")) {
    faulty = "service";
    if (Status valid = validate_service_name(name); !valid.ok()) return valid;
    if (std::ranges::count(*job.services, name, &ServiceUse::name) == 0)
      job.services->push_back({name});
  }
  read("forward", net::parse_forward_address, asked.forward);
  if (asked.forward) job.spec.port = std::optional(JobPort{asked.forward->port});
  if (!is_marked_as_service(options)) return status;

  auto& shape = job.shape.emplace<gpl::Service>();
  ServiceOptions& service = shape.options->emplace();
  service.ready_path = options.last("ready");
  service.has_loss_policy = options.has("on-loss");
  service.updates_any_owner = options.has("everyone");
  job.spec.port = std::optional(JobPort{0, options.has("port")});
  read("port", parse_port, job.spec.port->value().number);
  read("replicas", parse_replicas, shape.replicas);
  read("start-timeout", parse_duration, service.start_timeout);
  read("idle", parse_duration, service.idle);
  read("min-ready", parse_duration_or_zero, *service.min_ready);
  read("update-timeout", parse_duration, *service.update_timeout);
  return status;
}

}  // namespace gpl::jobspec
