#include <csignal>
#include <string>

#include "commands.h"
#include "gpl/attempt/job_port.h"
#include "gpl/client/job_words.h"
#include "gpl/client/service_start.h"
#include "gpl/core/service.h"
#include "gpl/jobspec/job_request.h"
#include "gpl/jobspec/service_request.h"
#include "gpl/views/json.h"

namespace gpl::cmd {
namespace {

constexpr const char* serve_help_head =
    R"(Run a server as a named service, and restart it whenever it fails.

  gpl serve --name web -- python3 -m http.server --bind 127.0.0.1 {port}
  gpl serve --name llm --gpus 1 --ready /health -- llama-server --port {port}
  gpl forward llm 8000              connect localhost:8000 to the service

Usage: gpl serve --name NAME [OPTIONS] [--] COMMAND [ARG...]
       gpl serve [OPTIONS] FILE.toml

Without a cluster, this starts a private queue on this machine. gpl picks a
port for the server and passes it as {port}, $PORT and $GPL_PORT. The command
returns once a replica is ready, and the service runs until 'gpl cancel NAME'.
Serving the same name again updates the service, and rolls back if the new
version does not become ready. FILE.toml is a job file; see gpl-job(5).
)";
constexpr const char* serve_help_tail =
    R"(
Exit code: 0 ready; 1 the service did not become ready; 125 service rejected or
cluster unreachable; 130 interrupted; 2 usage error.
)";

/// Suggests a local port that is free on this machine.
std::string format_forward_command(const JobDescription& job, const ParsedOptions& options) {
  std::uint16_t port = fixed_port_of(job) >= 1024 ? fixed_port_of(job) : std::uint16_t{8000};
  for (int tries = 0; tries < 20 && attempt::is_port_taken(port); ++tries) ++port;
  std::vector<std::string> words = {"gpl", "forward", job.spec.name, std::to_string(port)};
  if (options.has("peers")) words.insert(words.end(), {"--peers", options.last("peers")});
  return shell_words(words);
}

void warn_of_old_checkpoint(client::Session& session, JobId update, const std::string& name) {
  const auto jobs =
      client::list_jobs(session, {{wire::JobQuery::Which::all, {}, {}, false}}, false);
  if (!jobs.ok()) return;
  for (const wire::JobSummary& old : jobs.value())
    if (old.id < update && old.name == name && *old.service &&
        (!old.ended_at || (*old.service)->replaced_by == update))
      complain(
          "warning: the update starts without a checkpoint. To download the files of the previous "
          "version, run 'gpl get " +
          client::job_argument(old.id) + "'");
}

int start_service(Call& call) {
  jobspec::mark_as_service(call.options);
  const Result<jobspec::JobRequest> asked =
      jobspec::read_job_request("serve", jobspec::serve_options, call.options);
  if (!asked.ok()) return complain_of(asked.error(), exit_failed);
  const ParsedOptions& options = asked.value().options;
  const std::string& name = asked.value().job.spec.name;
  if (name.empty())
    return usage_error("serve", "missing --name, as in 'gpl serve --name llm -- COMMAND'");
  if (Status valid = validate_service_options(asked.value().job); !valid.ok())
    return usage_error("serve", valid.error().message);
  const client::Voice voice(options.has("quiet"));  // it may follow the job file
  const Result<jobspec::SubmittedJob> submitted = jobspec::submit_request(asked.value(), voice);
  if (!submitted.ok()) return complain_of(submitted.error(), exit_failed);
  const auto& [session, job] = submitted.value();
  if (asked.value().job.checkpoint) warn_of_old_checkpoint(*session, job, name);
  const std::string number = options.has("json")     ? to_text({{"schema", 1}, {"job", job}})
                             : options.has("detach") ? std::to_string(job.value) + "\n"
                                                     : "";
  if (const int code = print(number, exit_failed); code != 0 || options.has("detach")) return code;
  if (const int code = flush_json(); code != 0) return code;

  session->set_job(job);
  const Result<client::ServiceStart> start = client::await_service(*session, job, voice);
  if (!start.ok()) return complain_of(start.error(), exit_failed);
  switch (start.value()) {
    case client::ServiceStart::ready:
      voice.say(name +
                " is ready. Connect with: " + format_forward_command(asked.value().job, options));
      return 0;
    case client::ServiceStart::interrupted:
      voice.say(name + " keeps starting. See 'gpl status " + name +
                "', or stop it with 'gpl cancel " + client::job_argument(job) + "'");
      return 128 + SIGINT;
    case client::ServiceStart::failed:
      break;
  }
  return 1;
}

}  // namespace

const Command serve_command = {.name = "serve",
                               .summary = "run a server as a service that is kept running",
                               .run = start_service,
                               .options = jobspec::serve_options,
                               .help = serve_help_head,
                               .more_help = serve_help_tail,
                               .takes = Takes::job_file_or_command,
                               .place = OptionPlace::before_words};

}  // namespace gpl::cmd
